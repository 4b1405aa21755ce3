//! One transaction that is sent once: the writes of an intervention.

use std::time::Duration;

use super::{Delivery, Exchange, ExchangeStep, Fault, Multi, ZkReply, ZkRequest};
use crate::intervention::Answer;
use crate::operation::Op;

/// An exchange that sends the writes once and returns their outcome, as far as it is known.
#[derive(Debug)]
pub struct WriteOnce {
    ops: Vec<Op>,
    request_timeout: Duration,
}

impl WriteOnce {
    /// Returns the exchange, not started yet.
    pub fn new(ops: Vec<Op>, request_timeout: Duration) -> WriteOnce {
        WriteOnce { ops, request_timeout }
    }
}

impl Exchange for WriteOnce {
    type Output = Answer;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<Answer> {
        ExchangeStep::End(match reply {
            ZkReply::Nothing => {
                let deadline = now + self.request_timeout;
                let ops = std::mem::take(&mut self.ops);
                return ExchangeStep::Ask(ZkRequest::Write(Multi::of_ops(ops)), Delivery::Once { deadline });
            }
            ZkReply::Applied(_) => Ok(Answer::Written),
            ZkReply::Refused(_, cause) => Ok(Answer::Refused(cause)),
            ZkReply::Lost(_) => Ok(Answer::Lost),
            reply => Err(Fault::unexpected("writing", "/hosts", &reply)),
        })
    }
}
