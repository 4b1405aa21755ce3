//! The cluster lock: compatible with zktools (`/ZktoolsLocks/,hosts`), kazoo (`/hosts-lock`), or both.
//!
//! The lock alone protects nothing: every transaction checks the candidates created here (the fence). No client is ever
//! preempted: the first candidate, in the order that the other clients use, holds the lock.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;

use super::candidate::create_candidate;
use super::turn::wait_for_turn;
use super::{Transport, ZkReply, ZkRequest, refusal};
use crate::operation::{LockHeld, OpFault};

/// The lock, or the part of it that was taken before another candidate was found ahead.
#[derive(Debug, Default)]
pub struct HeldLock {
    /// Our candidates, in the order in which they were created.
    pub candidates: Vec<ZnodePath>,
    /// When the first candidate was created, in milliseconds since 1970 by the server's clock.
    pub since_ms: i64,
}

impl HeldLock {
    /// Takes the lock, waiting up to `wait` for other clients. Returns `None` if the lock was acquired, else its
    /// holder; our candidates are then deleted again.
    ///
    /// `owner` is the data of the candidates; `ids` are unique, one for each queue of the style.
    ///
    /// # Errors
    /// NoAuth, a lost session, the request deadline. The candidates that exist are kept, so that they can be released.
    pub async fn acquire<T: Transport>(
        &mut self,
        session: &T,
        style: LockStyle,
        owner: &str,
        ids: &[String],
        wait: Duration,
    ) -> Result<Option<LockHeld>, T::Error> {
        debug_assert!(
            ids.len() >= Queue::of(style).len(),
            "each queue needs an id of its own"
        );
        let deadline = session.now() + wait;
        for (queue, id) in Queue::of(style).iter().zip(ids) {
            let candidate = create_candidate(session, *queue, id, owner).await?;
            if self.candidates.is_empty() {
                self.since_ms = candidate.ctime_ms;
            }
            self.candidates.push(candidate.path.clone());

            if let Some(held) = wait_for_turn(session, *queue, candidate, deadline, wait).await? {
                // A candidate that can't be deleted now disappears with the session.
                let _ = self.release(session).await;
                return Ok(Some(held));
            }
        }
        Ok(None)
    }

    /// Deletes the candidates, the last one first; one that is already gone is fine.
    ///
    /// # Errors
    /// A lost session or the request deadline: the server then deletes them with the session.
    pub async fn release<T: Transport>(&mut self, session: &T) -> Result<(), T::Error> {
        for candidate in std::mem::take(&mut self.candidates).into_iter().rev() {
            let request = ZkRequest::Delete(candidate);
            match session.send(&request).await? {
                ZkReply::Done | ZkReply::Refused(_, OpFault::NoNode) => {}
                reply => return Err(refusal(session, &request, reply)),
            }
        }
        Ok(())
    }
}
