//! The server-side dry run, which sends transactions in a form that cannot be applied.
//!
//! Each ends with a check of a znode that does not exist. A server validates operations in order, so if that
//! check is the first to fail, everything before it would have been applied, and nothing was. The check is
//! added here and nowhere else.

use std::sync::Arc;

use treekeeper_model::{DataVersion, ZnodePath};
use treekeeper_plan::Plan;

use super::multi::Body;
use super::prepare::{absent_nodes, exists};
use super::transport::send_until_answered;
use super::{Fault, Multi, Transport, ZkReply};
use crate::operation::{AbsentNodes, Commitment, Op, ServerCheckAnswer};

/// How often one transaction is sent while the connection keeps breaking: nothing is applied, so retrying is
/// safe.
const TRIES_MAX: usize = 20;

/// Checks the transactions of a commitment one after another, until one would be refused.
///
/// The first transaction is checked as if it created the absent znodes. `id` is unique.
///
/// # Errors
/// A lost session, the request deadline, a server that applies a transaction that it must refuse.
pub async fn check_commitment<T: Transport>(
    session: &T,
    commitment: &Arc<Commitment>,
    absent: &AbsentNodes,
    id: &str,
) -> Result<ServerCheckAnswer, T::Error> {
    let mut creates = Vec::new();
    for (path, data) in absent_nodes(absent) {
        if !exists(session, &path).await? {
            creates.push(Op::Create(path, data));
        }
    }

    for index in 0..commitment.transactions().len() {
        let body = Body::Planned(Arc::clone(commitment), index);
        let answer = check(session, index, &std::mem::take(&mut creates), body, id).await?;
        if !matches!(answer, ServerCheckAnswer::Accepted) {
            return Ok(answer);
        }
    }
    Ok(ServerCheckAnswer::Accepted)
}

/// Returns whether the server would accept the changes of a plan, and nothing else, as one transaction.
///
/// # Errors
/// See [`check_commitment`].
pub async fn check_changes<T: Transport>(session: &T, plan: Arc<Plan>, id: &str) -> Result<bool, T::Error> {
    let answer = check(session, 0, &[], Body::Changes(plan), id).await?;
    Ok(matches!(answer, ServerCheckAnswer::Accepted))
}

/// Checks one transaction, which `creates` precede.
async fn check<T: Transport>(
    session: &T,
    transaction: usize,
    creates: &[Op],
    body: Body,
    id: &str,
) -> Result<ServerCheckAnswer, T::Error> {
    let never = ZnodePath::root().join(&format!("treekeeper-server-check-{id}"));
    let last = creates.len() + body.len();
    let multi = Multi::surrounded(creates.to_vec(), body, vec![Op::Check(never, DataVersion(0))]);

    match send_until_answered(session, multi, "checking the plan", TRIES_MAX).await? {
        // Only the deliberately failing check was rejected, so this transaction would be accepted.
        ZkReply::Refused(Some(operation), _) if operation == last => Ok(ServerCheckAnswer::Accepted),
        ZkReply::Refused(Some(operation), cause) if operation < creates.len() => Ok(
            ServerCheckAnswer::Unprepared(creates[operation].path().clone(), cause),
        ),
        ZkReply::Refused(operation, cause) => Ok(ServerCheckAnswer::Rejected {
            transaction,
            operation: operation.map(|operation| operation - creates.len()),
            cause,
        }),
        // Every transaction ends with a check that must fail, so a correct server never applies one.
        ZkReply::Applied(_) => {
            let reason = "the server applied a transaction that should have failed its check on a missing \
                          znode; do not trust this server";
            Err(session.error_of(Fault::other("checking the plan", reason)))
        }
        reply => Err(session.error_of(Fault::unexpected("checking", "the plan", &reply))),
    }
}
