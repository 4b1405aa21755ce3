//! Waiting in a lock queue until our candidate is first, in the order the other clients use.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::lock_queue::{Contender, Queue};

use super::transport::{list, read_one};
use super::{Created, Fault, Found, Read, Transport, contender, unread_contender};
use crate::operation::{LockHeld, OpFault};

/// While waiting, the queue is read this often even if no watch fires (a watch is a hint).
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Waits until the new candidate `ours` is first, and returns the lock holder if the deadline passes before that.
///
/// `deadline` is `wait` after the lock was first requested.
pub(super) async fn wait_for_turn<T: Transport>(
    session: &T,
    queue: Queue,
    mut ours: Created,
    deadline: Duration,
    wait: Duration,
) -> Result<Option<LockHeld>, T::Error> {
    let directory = queue.directory();
    let joined = session.now();
    let first = loop {
        // The first list may have come with the candidate.
        let names = match ours.siblings.take() {
            Some(names) => names,
            None => list(session, directory).await?,
        };
        let names = queue.sorted(names);
        let Some(place) = names.iter().position(|name| name == ours.path.name()) else {
            let reason = format!(
                "another client deleted this client's lock entry {}",
                ours.path.as_str()
            );
            return Err(session.error_of(Fault::other("taking the lock", reason)));
        };
        if place == 0 {
            return Ok(None);
        }

        let left = deadline.saturating_sub(session.now());
        if left.is_zero() {
            break ZnodePath::fixed(directory).join(&names[0]);
        }
        // Watch the candidate right before ours: watching the first would wake all waiters at once.
        let before = format!("{directory}/{}", names[place - 1]);
        session.wait(left.min(POLL_INTERVAL), Some(&before)).await?;
    };

    // Only the server's clock knows how much earlier than our candidate the holder was created.
    let holder = read_holder(session, queue, first).await?;
    let mut held_for = Duration::ZERO;
    if let Some(stat) = holder.as_ref().and_then(|holder| holder.stat.known().ok()) {
        let before_ours = ours.ctime_ms.saturating_sub(stat.created_ms);
        let before_ours = Duration::from_millis(u64::try_from(before_ours).unwrap_or(0));
        held_for = before_ours.saturating_add(session.now().saturating_sub(joined));
    }
    Ok(Some(LockHeld {
        holder,
        held_for,
        waited: wait,
    }))
}

/// Reads the first candidate of a queue; `None` if it is gone.
async fn read_holder<T: Transport>(
    session: &T,
    queue: Queue,
    candidate: ZnodePath,
) -> Result<Option<Contender>, T::Error> {
    let path = candidate.as_str().to_owned();
    match read_one(session, Read::Data(candidate)).await? {
        Found::Data(data, stat) => Ok(Some(contender(queue, path, &data, &stat))),
        Found::Refused(OpFault::NoAuth) => Ok(Some(unread_contender(queue, path, None))),
        Found::Refused(cause) => Err(session.error_of(Fault::refused("reading", path, cause))),
        Found::Absent | Found::Children(_) => Ok(None),
    }
}
