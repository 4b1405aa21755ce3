//! The barrier: once it is answered, the outcome of every earlier request of this session is final.

use std::time::Duration;

use super::{Delivery, Exchange, Fault, Multi, Step, ZkReply, ZkRequest};
use crate::model::{DataVersion, ZnodePath};
use crate::operation::{Op, OpFault};

/// The maximum number of attempts while the connection keeps breaking.
const TRIES_MAX: usize = 50;
/// Pause before the next try.
const PAUSE: Duration = Duration::from_millis(50);

/// An exchange that writes a barrier after all requests in flight, and returns whether all candidates still exist.
///
/// A transaction of checks alone is a logged write, so it has a place in the total order of transactions.
#[derive(Debug)]
pub struct Barrier {
    checks: Vec<Op>,
    request_timeout: Duration,
    deadline: Option<Duration>,
    tries: usize,
    last: String,
}

impl Barrier {
    /// Returns the barrier of the client that holds the lock through these candidates.
    pub fn new(candidates: &[ZnodePath], request_timeout: Duration) -> Barrier {
        debug_assert!(
            !candidates.is_empty(),
            "without a lock there is nothing to wait for"
        );
        let check = |path: &ZnodePath| Op::Check(path.clone(), DataVersion(0));
        Barrier {
            checks: candidates.iter().map(check).collect(),
            request_timeout,
            deadline: None,
            tries: 0,
            last: String::new(),
        }
    }

    fn write(&mut self, now: Duration) -> Step<bool> {
        let deadline = *self.deadline.get_or_insert(now + self.request_timeout);
        if self.tries == TRIES_MAX {
            return Step::End(Err(Fault::Interrupted {
                action: "writing a barrier".to_owned(),
                tries: TRIES_MAX,
            }));
        }
        self.tries += 1;
        Step::Ask(
            ZkRequest::Write(Multi::of_ops(self.checks.clone())),
            Delivery::Once { deadline },
        )
    }
}

impl Exchange for Barrier {
    type Output = bool;

    fn next(&mut self, heard: ZkReply, now: Duration) -> Step<bool> {
        match heard {
            ZkReply::Nothing => self.write(now),
            ZkReply::Applied(_) => Step::End(Ok(true)),
            ZkReply::Refused(Some(_), OpFault::NoNode | OpFault::BadVersion) => Step::End(Ok(false)),
            ZkReply::Refused(_, cause) => Step::End(Err(Fault::SessionUnusable {
                action: format!("writing a barrier: {cause}"),
            })),
            ZkReply::Lost(reason) => {
                self.last = reason;
                Step::Wait {
                    at_most: PAUSE,
                    watched: None,
                }
            }
            heard => Step::End(Err(Fault::unexpected("writing", "a barrier", &heard))),
        }
    }
}
