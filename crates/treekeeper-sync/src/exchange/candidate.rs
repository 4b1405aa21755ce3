//! The creation of our candidate in a lock queue: it is created once, and found again if the reply was lost. The first
//! candidate creates the queue.
//!
//! A candidate is ours by its id, which no other client can know, and by its owning session: after a broken
//! connection we look for it before creating another one.

use treekeeper_model::lock_queue::{CandidateStat, Contender, Queue};
use treekeeper_model::{Observed, RecordFault, SharedBytes, ZnodePath, printable};
use treekeeper_secrets::SecretNames;

use super::transport::list;
use super::{Created, Fault, NewNode, Stat, Transport, ZkReply, ZkRequest, prepare_queue, refusal};
use crate::operation::OpFault;

/// The maximum number of attempts to create a candidate while the connection keeps breaking.
const TRIES_MAX: usize = 20;
/// The maximum number of characters shown of a candidate's data.
const DATA_SHOWN_MAX: usize = 200;
/// The number of bytes searched for secrets: a secret may begin before the point of truncation.
const DATA_BYTES_MAX: usize = 4 << 10;

/// Returns the candidate at `path` as it was read.
pub fn contender(queue: Queue, path: String, data: &SharedBytes, stat: &Stat) -> Contender {
    let text = String::from_utf8_lossy(&data[..data.len().min(DATA_BYTES_MAX)]);
    let shown: String = SecretNames::built_in()
        .mask(&text)
        .chars()
        .take(DATA_SHOWN_MAX)
        .collect();
    Contender {
        queue,
        path,
        data: printable(&shown).into_owned(),
        stat: Observed::Known(CandidateStat {
            session: (stat.ephemeral_owner != 0).then_some(stat.ephemeral_owner),
            created_ms: stat.ctime_ms,
            czxid: stat.czxid,
            data_version: stat.version,
        }),
    }
}

/// Returns a candidate whose data may not be read; newer servers hide its stat too.
pub fn unread_contender(queue: Queue, path: String, stat: Option<Stat>) -> Contender {
    let data = "(no permission to read its data)";
    match stat {
        Some(stat) => contender(queue, path, &data.as_bytes().into(), &stat),
        None => Contender {
            queue,
            stat: RecordFault::denied(&path).into(),
            path,
            data: data.to_owned(),
        },
    }
}

/// Creates a candidate and returns it. `id` is unique and has 32 hexadecimal digits.
pub(super) async fn create_candidate<T: Transport>(
    session: &T,
    queue: Queue,
    id: &str,
    owner: &str,
) -> Result<Created, T::Error> {
    debug_assert!(id.len() == 32, "an id is long enough to be unique");
    let action = "creating a candidate in";
    let directory = queue.directory();
    let request = ZkRequest::Create(NewNode::EphemeralSequential {
        prefix: format!("{directory}/{}", queue.prefix(id)),
        data: owner.as_bytes().to_vec(),
    });

    let deadline = session.deadline();
    for _ in 0..TRIES_MAX {
        match session.send_until(&request, deadline).await? {
            ZkReply::Created(created) => {
                debug_assert!(
                    created.path.name().starts_with(id),
                    "the server only adds a number to the name"
                );
                return Ok(created);
            }
            // The candidate may exist, so look for our id in the queue before creating a second one.
            ZkReply::Lost(_) => {
                if let Some(created) = find_candidate(session, directory, id).await? {
                    return Ok(created);
                }
            }
            // The queue's directory is missing and has to be created first.
            ZkReply::Refused(_, OpFault::NoNode) => prepare_queue(session, queue).await?,
            ZkReply::Refused(_, cause) => {
                return Err(session.error_of(Fault::refused(action, directory, cause)));
            }
            reply => return Err(refusal(session, &request, reply)),
        }
    }
    Err(session.error_of(Fault::Interrupted {
        action: format!("{action} {directory}"),
        tries: TRIES_MAX,
    }))
}

/// Returns the candidate that has our id and belongs to this session, if there is one.
async fn find_candidate<T: Transport>(
    session: &T,
    directory: &'static str,
    id: &str,
) -> Result<Option<Created>, T::Error> {
    let mut names = list(session, directory).await?;
    names.retain(|name| name.starts_with(id));
    while let Some(name) = names.pop() {
        let path = ZnodePath::fixed(directory).join(&name);
        let request = ZkRequest::Stat(path.clone());
        match session.send(&request).await? {
            ZkReply::Stat(Some(stat), session_id) if stat.ephemeral_owner == session_id => {
                return Ok(Some(Created {
                    path,
                    ctime_ms: stat.ctime_ms,
                    siblings: None,
                }));
            }
            ZkReply::Stat(..) => {}
            ZkReply::Refused(_, cause) => {
                return Err(session.error_of(Fault::refused("listing", directory, cause)));
            }
            reply => return Err(refusal(session, &request, reply)),
        }
    }
    Ok(None)
}
