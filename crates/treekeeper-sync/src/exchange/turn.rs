//! Waiting in a lock queue until our candidate is first, in the order the other clients use.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::lock_queue::Queue;

use super::{Exchange, ExchangeStep, Fault, Found, Read, ZkReply, ZkRequest, contender, unread_contender};
use crate::operation::{LockHeld, OpFault};

/// While waiting, the queue is read this often even if no watch fires (a watch is a hint).
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// An exchange that waits for our turn, and returns the lock holder if the deadline passes first.
#[derive(Debug)]
pub(crate) struct Turn {
    queue: Queue,
    ours: String,
    /// The deadline, by the exchange's clock.
    deadline: Duration,
    /// The total wait.
    wait: Duration,
    /// The first in the queue, while its data is being read.
    holder: Option<String>,
    is_listing: bool,
    /// When our candidate was created, in milliseconds since 1970 by the server's clock and by the exchange's.
    joined: (i64, Duration),
}

impl Turn {
    /// Returns the wait of the candidate `ours` until `deadline`, `wait` after the lock was first requested.
    pub fn new(queue: Queue, ours: &ZnodePath, deadline: Duration, wait: Duration) -> Turn {
        Turn {
            queue,
            ours: ours.name().to_owned(),
            deadline,
            wait,
            holder: None,
            // The list may come with the candidate.
            is_listing: true,
            joined: (0, Duration::ZERO),
        }
    }

    /// Adds when our candidate was created, by both clocks: the holder's age is by the server's.
    pub fn joined(mut self, created_ms: i64, now: Duration) -> Turn {
        self.joined = (created_ms, now);
        self
    }

    /// Returns how long a candidate has been there.
    fn age(&self, created_ms: i64, now: Duration) -> Duration {
        let (joined_ms, joined) = self.joined;
        let before_ours = joined_ms.saturating_sub(created_ms);
        let before_ours = Duration::from_millis(u64::try_from(before_ours).unwrap_or(0));
        before_ours.saturating_add(now.saturating_sub(joined))
    }

    fn list(&mut self) -> ExchangeStep<Option<LockHeld>> {
        self.is_listing = true;
        ExchangeStep::repeat(ZkRequest::Read(vec![Read::Children(ZnodePath::fixed(
            self.queue.directory(),
        ))]))
    }

    fn listed(&mut self, names: Vec<String>, now: Duration) -> ExchangeStep<Option<LockHeld>> {
        self.is_listing = false;
        let directory = self.queue.directory();
        let mut names = self.queue.sorted(names);
        let Some(place) = names.iter().position(|name| *name == self.ours) else {
            return ExchangeStep::End(Err(Fault::CandidateGone {
                path: format!("{directory}/{}", self.ours),
            }));
        };
        let Some(before) = place.checked_sub(1) else {
            return ExchangeStep::End(Ok(None));
        };
        let left = self.deadline.saturating_sub(now);
        if left.is_zero() {
            let path = ZnodePath::fixed(directory).join(&names[0]);
            self.holder = Some(path.as_str().to_owned());
            return ExchangeStep::repeat(ZkRequest::Read(vec![Read::Data(path)]));
        }
        // Watch the candidate right before ours: watching the first would wake all waiters at once.
        ExchangeStep::Wait {
            at_most: left.min(POLL_INTERVAL),
            watched: Some(format!("{directory}/{}", names.swap_remove(before))),
        }
    }

    fn held(&self, found: Option<Found>, now: Duration) -> ExchangeStep<Option<LockHeld>> {
        let path = self.holder.clone().unwrap_or_default();
        let holder = match found {
            Some(Found::Data(data, stat)) => Some(contender(self.queue, path, &data, &stat)),
            Some(Found::Absent) => None,
            Some(Found::Refused(OpFault::NoAuth)) => Some(unread_contender(self.queue, path, None)),
            Some(Found::Refused(cause)) => {
                return ExchangeStep::End(Err(Fault::refused("reading", path, cause)));
            }
            other => return ExchangeStep::End(Err(Fault::unexpected("reading", path, &other))),
        };
        ExchangeStep::End(Ok(Some(LockHeld {
            held_for: holder
                .as_ref()
                .and_then(|holder| holder.stat.known().ok())
                .map_or(Duration::ZERO, |stat| self.age(stat.created_ms, now)),
            holder,
            waited: self.wait,
        })))
    }
}

impl Exchange for Turn {
    type Output = Option<LockHeld>;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<Self::Output> {
        let directory = self.queue.directory();
        match reply {
            ZkReply::Nothing => self.list(),
            ZkReply::Found(found) if self.is_listing => match found.into_iter().next() {
                Some(Found::Children(names)) => self.listed(names, now),
                Some(Found::Refused(cause)) => {
                    ExchangeStep::End(Err(Fault::refused("listing", directory, cause)))
                }
                other => ExchangeStep::End(Err(Fault::unexpected("listing", directory, &other))),
            },
            ZkReply::Found(found) => self.held(found.into_iter().next(), now),
            ZkReply::Refused(_, cause) if !self.is_listing => self.held(Some(Found::Refused(cause)), now),
            reply => ExchangeStep::End(Err(Fault::unexpected("waiting in", directory, &reply))),
        }
    }
}
