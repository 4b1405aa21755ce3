//! Sends transactions, several in flight; the core's commit pipeline determines their outcomes.

use std::sync::Arc;
use std::time::Instant;

use futures_util::stream::{FuturesOrdered, StreamExt};
use tokio_util::sync::CancellationToken;
use treekeeper_plan::Plan;
use treekeeper_sync::exchange::{Client as _, Pipeline, ZkReply, check_commitment};
use treekeeper_sync::operation::{
    AbsentNodes, CommitAnswer, Commitment, OpFault, Restricted, ServerCheckAnswer,
};

use super::acl_calls::set_acls;
use super::guard::Guards;
use super::lock::unique_id;
use super::{Session, ZkError};

/// Applies the commitment's transactions in order: the first alone, then as many at once as the commitment allows. Also
/// returns the new znodes that have a restricted ACL.
///
/// All transactions are sent on the same connection. When `halt` is cancelled, no more are sent, and those in flight
/// are awaited.
pub async fn commit(
    session: &Session,
    commitment: &Arc<Commitment>,
    connection: u64,
    halt: &CancellationToken,
) -> (CommitAnswer, Vec<Restricted>) {
    let plan = commitment.plan();
    let rejected = |why: String| CommitAnswer::Rejected {
        transaction: 0,
        operation: None,
        cause: OpFault::Other(why),
    };
    if let Some(scheme) = dropped_scheme(session, plan) {
        let why = format!("ClickHouse Keeper would silently drop the `{scheme}` entries of an ACL");
        return (rejected(why), Vec::new());
    }
    let acls = match session.acls_for(commitment).await {
        Ok(acls) => acls,
        Err(error) if Session::is_refused(&error) => return (rejected(error.to_string()), Vec::new()),
        // The session is in doubt, and the operation settles that as for a lost reply.
        Err(error) => return (CommitAnswer::Unknown(error.to_string()), Vec::new()),
    };

    let mut pipeline = Pipeline::new(Arc::clone(commitment));
    let mut in_flight = FuturesOrdered::new();
    let guards = Guards::new(session, plan);
    loop {
        if halt.is_cancelled() {
            pipeline.halt();
        }

        while let Some(multi) = pipeline.send() {
            // A znode that receives decrypted data must not be replaced meanwhile; see `guard`.
            let refusal = guards.place(&multi).await;
            let deadline = Instant::now() + session.request_timeout;
            // This sends the request; the future only waits for the reply.
            let sent = match refusal {
                None => Ok(session.write(&multi, &acls, Some(connection))),
                Some(refusal) => {
                    pipeline.halt();
                    Err(refusal)
                }
            };
            // A refusal is queued like a reply, so that the pipeline gets the outcomes in order.
            in_flight.push_back(async move {
                let reply = match sent {
                    Ok(reply) => reply,
                    Err(refusal) => return refusal,
                };
                match session.once("applying", "the plan", deadline, reply).await {
                    Ok(Ok(reply)) => reply,
                    Ok(Err(error)) => ZkReply::Lost(error.to_string()),
                    Err(deadline) => ZkReply::Lost(deadline.to_string()),
                }
            });
        }

        // ZooKeeper cannot set an ACL within a transaction.
        if let Some(calls) = pipeline.acl_calls() {
            let replies = set_acls(session, calls).await;
            pipeline.handle_acl_replies(replies);
            continue;
        }

        let Some(reply) = in_flight.next().await else {
            guards.remove().await;
            return (pipeline.end(), acls.restricted_of(plan));
        };
        session.progress().advance(pipeline.record_reply(reply));
    }
}

/// Returns a scheme in the ACLs of a plan that the server would accept, but not store.
fn dropped_scheme(session: &Session, plan: &Plan) -> Option<&'static str> {
    if !session.is_keeper() {
        return None;
    }
    let changed = plan.acls.changes.iter().map(|change| &change.new);
    let entries = plan.acls.created.values().chain(changed).flat_map(|acl| &acl.0);
    ["ip", "sasl", "x509"]
        .into_iter()
        .find(|scheme| entries.clone().any(|entry| entry.scheme == *scheme))
}

/// Runs the server check: whether the server would accept every transaction.
///
/// # Errors
/// A lost session, the request deadline, a server that applies a transaction that it must refuse.
pub async fn check_on_server(
    session: &Session,
    absent: &AbsentNodes,
    commitment: &Arc<Commitment>,
) -> Result<ServerCheckAnswer, ZkError> {
    check_commitment(session, commitment, absent, &unique_id()).await
}
