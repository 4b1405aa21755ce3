//! One transaction that is sent once: the writes of an intervention.

use super::{Fault, Multi, Transport, ZkReply, ZkRequest};
use crate::operation::{Op, OpFault};

/// The outcome of a transaction that was sent once.
#[derive(Debug)]
pub enum WriteOutcome {
    /// The transaction was applied.
    Written,
    /// The server refused the transaction.
    Refused(OpFault),
    /// It is unknown whether the transaction was applied; the session may live.
    Lost,
}

/// Sends the writes once and returns their outcome, as far as it is known.
///
/// # Errors
/// A lost session or the request deadline: the outcome is unknown.
pub async fn write_once<T: Transport>(session: &T, ops: Vec<Op>) -> Result<WriteOutcome, T::Error> {
    let request = ZkRequest::Write(Multi::of_ops(ops));
    match session.send_until(&request, session.deadline()).await? {
        ZkReply::Applied(_) => Ok(WriteOutcome::Written),
        ZkReply::Refused(_, cause) => Ok(WriteOutcome::Refused(cause)),
        ZkReply::Lost(_) => Ok(WriteOutcome::Lost),
        reply => Err(session.error_of(Fault::unexpected("writing", "/hosts", &reply))),
    }
}
