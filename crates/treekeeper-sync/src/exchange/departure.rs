//! The wait for the candidates of a lost session to disappear.
//!
//! While one of them exists, a transaction that was in flight could still be applied. Once the server has
//! ended the session it cannot, so its outcome is decided.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;

use super::{Exchange, ExchangeStep, Fault, Found, Read, ZkReply, ZkRequest};

/// Pause between two reads.
const PAUSE: Duration = Duration::from_millis(200);

/// An exchange that waits until none of our candidates is in any queue, and returns whether that happened before the
/// deadline.
#[derive(Debug)]
pub struct AwaitLockExpiry {
    queues: &'static [Queue],
    /// Index of the queue being read.
    place: usize,
    ours: Vec<ZnodePath>,
    wait: Duration,
    deadline: Option<Duration>,
}

impl AwaitLockExpiry {
    /// Waits up to `wait` for the departure of these candidates.
    pub fn new(style: LockStyle, candidates: &[ZnodePath], wait: Duration) -> AwaitLockExpiry {
        AwaitLockExpiry {
            // A sync that changes the lock style has taken both locks, regardless of the configuration.
            queues: Queue::of(if candidates.len() > 1 {
                LockStyle::Both
            } else {
                style
            }),
            place: 0,
            ours: candidates.to_vec(),
            wait,
            deadline: None,
        }
    }

    fn list(&mut self) -> ExchangeStep<bool> {
        match self.queues.get(self.place) {
            None => ExchangeStep::End(Ok(true)),
            Some(queue) => {
                let directory = ZnodePath::fixed(queue.directory());
                ExchangeStep::repeat(ZkRequest::Read(vec![Read::Children(directory)]))
            }
        }
    }

    fn listed(&mut self, names: &[String], now: Duration) -> ExchangeStep<bool> {
        let directory = self.queues[self.place].directory();
        let is_leftover = |candidate: &ZnodePath| {
            let name = candidate.as_str().strip_prefix(directory);
            let name = name.and_then(|rest| rest.strip_prefix('/'));
            name.is_some_and(|name| names.iter().any(|listed| listed == name))
        };
        if !self.ours.iter().any(is_leftover) {
            self.place += 1;
            return self.list();
        }
        if self.deadline.is_some_and(|deadline| now > deadline) {
            return ExchangeStep::End(Ok(false));
        }
        self.place = 0;
        ExchangeStep::Wait {
            at_most: PAUSE,
            watched: None,
        }
    }
}

impl Exchange for AwaitLockExpiry {
    type Output = bool;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<bool> {
        self.deadline.get_or_insert(now + self.wait);
        let directory = self.queues.get(self.place).map_or("/", |queue| queue.directory());
        match reply {
            ZkReply::Nothing => self.list(),
            ZkReply::Found(found) => match found.into_iter().next() {
                Some(Found::Children(names)) => self.listed(&names, now),
                Some(Found::Absent) => self.listed(&[], now),
                Some(Found::Refused(cause)) => {
                    ExchangeStep::End(Err(Fault::refused("listing", directory, cause)))
                }
                other => ExchangeStep::End(Err(Fault::unexpected("listing", directory, &other))),
            },
            ZkReply::Refused(_, cause) => ExchangeStep::End(Err(Fault::refused("listing", directory, cause))),
            reply => ExchangeStep::End(Err(Fault::unexpected("listing", directory, &reply))),
        }
    }
}
