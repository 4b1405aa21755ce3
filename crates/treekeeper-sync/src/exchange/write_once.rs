//! One transaction that is sent once: the writes of an intervention.

use super::{Fault, Multi, Transport, ZkReply, ZkRequest};
use crate::intervention::Answer;
use crate::operation::Op;

/// Sends the writes once and returns their outcome, as far as it is known.
///
/// # Errors
/// A lost session or the request deadline: the outcome is unknown.
pub async fn write_once<T: Transport>(session: &T, ops: Vec<Op>) -> Result<Answer, T::Error> {
    let request = ZkRequest::Write(Multi::of_ops(ops));
    match session.send_until(&request, session.deadline()).await? {
        ZkReply::Applied(_) => Ok(Answer::Written),
        ZkReply::Refused(_, cause) => Ok(Answer::Refused(cause)),
        ZkReply::Lost(_) => Ok(Answer::Lost),
        reply => Err(session.error_of(Fault::unexpected("writing", "/hosts", &reply))),
    }
}
