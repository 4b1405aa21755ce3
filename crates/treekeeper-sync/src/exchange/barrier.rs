//! The barrier: once it is answered, the outcome of every earlier request of this session is final.

use std::time::Duration;

use treekeeper_model::{DataVersion, ZnodePath};

use super::{Delivery, Exchange, ExchangeStep, Fault, Multi, ZkReply, ZkRequest};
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

    fn write(&mut self, now: Duration) -> ExchangeStep<bool> {
        let deadline = *self.deadline.get_or_insert(now + self.request_timeout);
        if self.tries == TRIES_MAX {
            return ExchangeStep::End(Err(Fault::Interrupted {
                action: "writing a barrier".to_owned(),
                tries: TRIES_MAX,
            }));
        }
        self.tries += 1;
        ExchangeStep::Ask(
            ZkRequest::Write(Multi::of_ops(self.checks.clone())),
            Delivery::Once { deadline },
        )
    }
}

impl Exchange for Barrier {
    type Output = bool;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<bool> {
        match reply {
            ZkReply::Nothing => self.write(now),
            ZkReply::Applied(_) => ExchangeStep::End(Ok(true)),
            ZkReply::Refused(Some(_), OpFault::NoNode | OpFault::BadVersion) => ExchangeStep::End(Ok(false)),
            ZkReply::Refused(_, cause) => ExchangeStep::End(Err(Fault::SessionUnusable {
                action: format!("writing a barrier: {cause}"),
            })),
            ZkReply::Lost(reason) => {
                self.last = reason;
                ExchangeStep::Wait {
                    at_most: PAUSE,
                    watched: None,
                }
            }
            reply => ExchangeStep::End(Err(Fault::unexpected("writing", "a barrier", &reply))),
        }
    }
}
