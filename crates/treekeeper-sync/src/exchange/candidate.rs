//! The creation of our candidate in a lock queue: it is created once, and found again if the reply was lost. The first
//! candidate creates the queue.
//!
//! A candidate is ours by its id, which no other client can know, and by its owning session: after a broken
//! connection we look for it before creating another one.

use std::time::Duration;

use treekeeper_model::lock_queue::{CandidateStat, Contender, Queue};
use treekeeper_model::{Observed, RecordFault, SharedBytes, ZnodePath, printable};
use treekeeper_secrets::SecretNames;

use super::{
    Created, Delivery, Exchange, ExchangeStep, Fault, Found, NewNode, Prepare, Read, Stat, ZkReply, ZkRequest,
};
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

/// An exchange that creates a candidate and returns it.
#[derive(Debug)]
pub(crate) struct NewCandidate {
    queue: Queue,
    id: String,
    owner: String,
    request_timeout: Duration,
    deadline: Option<Duration>,
    tries: usize,
    step: CandidateStep,
}

#[derive(Debug)]
enum CandidateStep {
    Creating,
    /// There is no queue yet.
    Preparing(Prepare),
    Listing,
    /// Checks the nodes that carry our id, last one first.
    Judging(Vec<ZnodePath>),
}

impl NewCandidate {
    /// Returns the exchange, not started yet. `id` is unique and has 32 hexadecimal digits.
    pub fn new(queue: Queue, id: String, owner: String, request_timeout: Duration) -> NewCandidate {
        debug_assert!(id.len() == 32, "an id is long enough to be unique");
        NewCandidate {
            queue,
            id,
            owner,
            request_timeout,
            deadline: None,
            tries: 0,
            step: CandidateStep::Creating,
        }
    }

    fn create(&mut self, now: Duration) -> ExchangeStep<Created> {
        let deadline = *self.deadline.get_or_insert(now + self.request_timeout);
        if self.tries == TRIES_MAX {
            return ExchangeStep::End(Err(Fault::Interrupted {
                action: format!("creating a candidate in {}", self.queue.directory()),
                tries: TRIES_MAX,
            }));
        }
        self.tries += 1;
        self.step = CandidateStep::Creating;
        let node = NewNode::EphemeralSequential {
            prefix: format!("{}/{}", self.queue.directory(), self.queue.prefix(&self.id)),
            data: self.owner.clone().into_bytes(),
        };
        ExchangeStep::Ask(ZkRequest::Create(node), Delivery::Once { deadline })
    }

    /// Continues to create the queue, and then the candidate.
    fn prepare(&mut self, mut queue: Prepare, reply: ZkReply, now: Duration) -> ExchangeStep<Created> {
        match queue.next(reply, now).ended() {
            Err(step) => {
                self.step = CandidateStep::Preparing(queue);
                step
            }
            Ok(Err(fault)) => ExchangeStep::End(Err(fault)),
            Ok(Ok(())) => self.create(now),
        }
    }

    fn list(&mut self) -> ExchangeStep<Created> {
        self.step = CandidateStep::Listing;
        ExchangeStep::repeat(ZkRequest::Read(vec![Read::Children(ZnodePath::fixed(
            self.queue.directory(),
        ))]))
    }

    /// Checks the next node that carries our id; creates a candidate if none is left.
    fn judge(&mut self, left: Vec<ZnodePath>, now: Duration) -> ExchangeStep<Created> {
        let Some(next) = left.last().cloned() else {
            return self.create(now);
        };
        self.step = CandidateStep::Judging(left);
        ExchangeStep::repeat(ZkRequest::Stat(next))
    }

    fn listed(&mut self, names: &[String], now: Duration) -> ExchangeStep<Created> {
        let directory = ZnodePath::fixed(self.queue.directory());
        let ours = names.iter().filter(|name| name.starts_with(&self.id));
        let ours = ours.map(|name| directory.join(name)).collect();
        self.judge(ours, now)
    }

    fn judged(
        &mut self,
        mut left: Vec<ZnodePath>,
        stat: Option<Stat>,
        session: i64,
        now: Duration,
    ) -> ExchangeStep<Created> {
        let looked_at = left.pop();
        match (looked_at, stat.filter(|stat| stat.ephemeral_owner == session)) {
            (Some(path), Some(stat)) => ExchangeStep::End(Ok(Created {
                path,
                ctime_ms: stat.ctime_ms,
                siblings: None,
            })),
            _ => self.judge(left, now),
        }
    }
}

impl Exchange for NewCandidate {
    type Output = Created;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<Self::Output> {
        let directory = self.queue.directory();
        let step = std::mem::replace(&mut self.step, CandidateStep::Creating);
        match (step, reply) {
            (CandidateStep::Creating, ZkReply::Nothing) => self.create(now),
            (CandidateStep::Creating, ZkReply::Created(created)) => {
                debug_assert!(
                    created.path.name().starts_with(&self.id),
                    "the server only adds a number to the name"
                );
                ExchangeStep::End(Ok(created))
            }
            // The candidate may exist, so look for our id in the queue before creating a second one.
            (CandidateStep::Creating, ZkReply::Lost(_)) => self.list(),
            // The queue's directory is missing and has to be created first.
            (CandidateStep::Creating, ZkReply::Refused(_, OpFault::NoNode)) => {
                self.prepare(Prepare::queue(self.queue), ZkReply::Nothing, now)
            }
            (CandidateStep::Preparing(queue), reply) => self.prepare(queue, reply, now),
            (CandidateStep::Creating, ZkReply::Refused(_, cause)) => {
                ExchangeStep::End(Err(Fault::refused("creating a candidate in", directory, cause)))
            }
            (CandidateStep::Listing, ZkReply::Found(found)) => match found.into_iter().next() {
                Some(Found::Children(names)) => self.listed(&names, now),
                Some(Found::Absent) => self.create(now),
                other => ExchangeStep::End(Err(Fault::unexpected("listing", directory, &other))),
            },
            // A listed znode with our id is our candidate only if this session owns it.
            (CandidateStep::Judging(left), ZkReply::Stat(stat, session)) => {
                self.judged(left, stat, session, now)
            }
            (_, ZkReply::Refused(_, cause)) => {
                ExchangeStep::End(Err(Fault::refused("listing", directory, cause)))
            }
            (_, reply) => ExchangeStep::End(Err(Fault::unexpected(
                "creating a candidate in",
                directory,
                &reply,
            ))),
        }
    }
}
