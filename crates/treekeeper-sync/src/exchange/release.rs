//! Releasing the lock: deletes our candidates, last one first.

use std::time::Duration;

use treekeeper_model::ZnodePath;

use super::{Delivery, Exchange, ExchangeStep, Fault, ZkReply, ZkRequest};
use crate::operation::OpFault;

/// An exchange that deletes candidates, and ignores candidates that are already gone.
#[derive(Debug)]
pub struct Release {
    left: Vec<ZnodePath>,
    delivery: Delivery,
}

impl Release {
    /// Returns the release of these candidates.
    pub fn new(candidates: Vec<ZnodePath>) -> Release {
        Release {
            left: candidates,
            delivery: Delivery::Repeat,
        }
    }

    /// Returns a best-effort release: a candidate that can't be deleted now disappears with the session.
    pub(crate) fn best_effort(candidates: Vec<ZnodePath>) -> Release {
        Release {
            left: candidates,
            delivery: Delivery::Try,
        }
    }
}

impl Exchange for Release {
    type Output = ();

    fn next(&mut self, reply: ZkReply, _now: Duration) -> ExchangeStep<()> {
        match reply {
            ZkReply::Nothing => {}
            ZkReply::Done | ZkReply::Refused(_, OpFault::NoNode) => drop(self.left.pop()),
            // A candidate that can't be deleted disappears with the session.
            ZkReply::Lost(_) | ZkReply::Refused(..) if self.delivery == Delivery::Try => {
                return ExchangeStep::End(Ok(()));
            }
            ZkReply::Refused(_, cause) => {
                let path = self.left.last().map_or("/", ZnodePath::as_str);
                return ExchangeStep::End(Err(Fault::refused("deleting", path, cause)));
            }
            reply => {
                return ExchangeStep::End(Err(Fault::unexpected(
                    "deleting",
                    "the lock's candidates",
                    &reply,
                )));
            }
        }
        match self.left.last() {
            Some(candidate) => ExchangeStep::Ask(ZkRequest::Delete(candidate.clone()), self.delivery),
            None => ExchangeStep::End(Ok(())),
        }
    }
}
