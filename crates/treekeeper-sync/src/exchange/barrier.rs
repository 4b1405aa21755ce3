//! The barrier: once it is answered, the outcome of every earlier request of this session is final.

use treekeeper_model::{DataVersion, ZnodePath};

use super::transport::send_until_answered;
use super::{Fault, Multi, Transport, ZkReply};
use crate::operation::{Op, OpFault};

/// The maximum number of attempts while the connection keeps breaking.
const TRIES_MAX: usize = 50;

/// Writes a barrier after all requests in flight, and returns whether all of our candidates still exist.
///
/// A transaction of checks alone is a logged write, so it has a place in the total order of transactions.
///
/// # Errors
/// A lost session or the request deadline: then only a new session can determine the outcome.
pub async fn barrier<T: Transport>(session: &T, candidates: &[ZnodePath]) -> Result<bool, T::Error> {
    debug_assert!(
        !candidates.is_empty(),
        "without a lock there is nothing to wait for"
    );
    let check = |path: &ZnodePath| Op::Check(path.clone(), DataVersion(0));
    let checks = Multi::of_ops(candidates.iter().map(check).collect());

    match send_until_answered(session, checks, "writing a barrier", TRIES_MAX).await? {
        ZkReply::Applied(_) => Ok(true),
        ZkReply::Refused(Some(_), OpFault::NoNode | OpFault::BadVersion) => Ok(false),
        ZkReply::Refused(_, cause) => Err(session.error_of(Fault::SessionUnusable {
            action: format!("writing a barrier: {cause}"),
        })),
        reply => Err(session.error_of(Fault::unexpected("writing", "a barrier", &reply))),
    }
}
