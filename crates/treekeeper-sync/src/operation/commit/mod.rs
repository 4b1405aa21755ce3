//! Step 8: the plan's transactions are sent, and a rejection is traced to its cause.

mod applied;
pub(crate) mod lost_reply;

use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{Failure, ZnodePath, printable};
use treekeeper_plan::acls::AclFault;

use super::lock::Lock;
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run, Setback};
use super::transactions::acl_phase::is_probe;
use super::{CommitAnswer, Commitment, Denial, OpFault, Right};
use crate::gate::Blocker;

pub(crate) use applied::report_applied;

/// Sends the transactions.
pub(crate) async fn send(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    commitment: Arc<Commitment>,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    progress.sent = Some(Arc::clone(&commitment));
    let answer = run
        .shell
        .online()?
        .commit(Arc::clone(&commitment))
        .await
        .map_err(|_| Setback::SessionLost)?;

    match answer {
        CommitAnswer::Applied { zxid } => {
            run.receipt.writes.zxid = zxid;
            run.receipt.writes.written_generation = commitment.generation();
            Ok(())
        }
        CommitAnswer::Unknown(_) => Err(Setback::ReplyLost),
        CommitAnswer::Halted { transactions } => {
            progress.advance(transactions, &run.receipt);
            Err(End::Failed(Failure::interrupted()).into())
        }
        CommitAnswer::AclRejected {
            transactions,
            path,
            cause,
        } => {
            progress.advance(transactions, &run.receipt);
            check_conflict("set the ACL of", path, cause, progress)?;
            Err(Setback::Replan)
        }
        CommitAnswer::Rejected {
            transaction,
            operation,
            cause,
        } => {
            progress.advance(transaction, &run.receipt);
            if operation.is_some_and(|operation| lock.has_failed_fence(operation, &cause)) {
                return Err(lock.lose(progress).into());
            }
            check_rejection(run, reading, &commitment, transaction, operation, cause, progress).await?;
            Err(Setback::Replan)
        }
    }
}

/// Ends the operation unless a new plan can avoid the rejection of a transaction.
///
/// `operation` is `None` if the request was refused as a whole.
async fn check_rejection(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    commitment: &Commitment,
    transaction: usize,
    operation: Option<usize>,
    cause: OpFault,
    progress: &mut Progress<'_>,
) -> Result<(), End> {
    let plan = Arc::clone(commitment.plan());
    let Some(operation) = operation else {
        // ClickHouse Keeper can deny a transaction without saying which operation is at fault.
        if cause == OpFault::NoAuth {
            return Err(progress.denied(&run.shell.online()?.check_access(plan, 0).await?));
        }
        return Err(server_refusal("the plan", &cause));
    };

    // A rejected write to the history or the backups is left out of the next attempt.
    let place = commitment
        .action_at(transaction, operation)
        .map_or_else(ZnodePath::root, |(_, path)| path);
    if progress
        .entry
        .is_undeletable(commitment.tail_op(transaction, operation))
        || progress.is_backup_refused(&place, &cause)
    {
        return progress.count_conflict(place.as_str());
    }

    match cause {
        // Another client could replace this znode while decrypted data are written to it.
        OpFault::Unguarded => Err(Blocker::Acl {
            fault: AclFault::Replaceable(place),
            more: 0,
        }
        .into()),
        OpFault::NoAuth => {
            run.receipt.warnings.clear();
            // Listing the plan's denials would add nothing for a later batch, whose permissions were checked
            // in advance, or for the cluster's own znodes, which are not in the plan.
            let is_known = transaction > 0
                || place.is_within(reading.cluster.hosts_path.path())
                || place.names().next() == Some("treekeeper");
            let mut denied = if is_known {
                Vec::new()
            } else {
                run.shell.online()?.check_access(plan, 0).await?
            };
            if denied.is_empty() {
                denied.push(Denial::of(Right::Write, &place));
            }
            Err(progress.denied(&denied))
        }
        cause => check_conflict("write", place, cause, progress),
    }
}

/// Records a conflict at `place`, and fails after any other rejection.
fn check_conflict(
    action: &str,
    place: ZnodePath,
    cause: OpFault,
    progress: &mut Progress<'_>,
) -> Result<(), End> {
    if cause.is_conflict() {
        return progress.note_conflict(place, cause);
    }
    if is_probe(&place) {
        return Err(server_refusal("an ACL from the rules", &cause));
    }
    Err(server_refusal(
        &format!("to {action} {}", printable(place.as_str())),
        &cause,
    ))
}

fn server_refusal(subject: &str, cause: &OpFault) -> End {
    End::Failed(
        Failure::new(format!("the server refused {subject}: {cause}"))
            .with_code(Code::SERVER_REFUSED)
            .with_remedy(cause.remedy()),
    )
}
