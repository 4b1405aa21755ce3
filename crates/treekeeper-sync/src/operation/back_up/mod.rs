//! Step 7: backups of overwritten data that cannot be recovered from git (docs/internals/protocol.md, "Backups").
//!
//! The backup is part of the plan's transaction if both fit into one, and otherwise is written ahead of it. The plan
//! expects the data versions that were saved, so nothing else can be overwritten.

mod writes;

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::Failure;
use treekeeper_model::backup::{self, BACKUPS_PATH};
use treekeeper_model::deleted_acls::ACLS_PATH;
use treekeeper_plan::{self as plan, Plan};

use super::evaluate::Subject;
use super::lock::Lock;
use super::planning::CheckedPlan;
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run, Setback};
use super::transactions::Assembler;
use super::transactions::acl_phase::probes;
use super::{Backup, CommitAnswer, Commitment, Event, Op, Outcome, Unsaved};

/// Backs up the data that the plan overwrites, and returns the plan's transactions, which may include that backup.
pub(crate) async fn save(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    subject: &Subject<'_>,
    checked: &CheckedPlan,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<Arc<Commitment>, Setback> {
    remember_acls(run, checked, lock, progress).await?;
    writes::prepare(run, reading, subject, progress).await?;
    // The ACLs of the originals, which no plan knows, can make the backup too large.
    if progress.limit_rollback() {
        return Err(Setback::Replan);
    }

    // After a backup that is written ahead, a second round assembles the plan without it.
    let plan = &checked.plan;
    let mut is_permitted = false;
    loop {
        let assembler = Assembler::new(reading, subject, checked, lock, progress, run.shell.now());
        let with_backup = in_one_transaction(&assembler, progress);
        let mut writes_ahead = with_backup.is_none() && !progress.backup.ops.is_empty();
        let commitment = with_backup
            .map_or_else(|| assembler.assemble(&[]), Ok)
            .map_err(End::Failed)?;
        let largest_request = assembler.largest_request(&commitment);
        let is_batched = commitment.transactions().len() > 1;

        run.receipt.writes.transactions = progress.landed.transactions + commitment.transactions().len();
        if commitment.transactions().is_empty() {
            // Another client has made the changes, so do not report the batches of an earlier plan.
            run.receipt.writes.batches.clear();
            return Err(End::with(Outcome::Applied).into());
        }
        run.receipt.writes.batches = plan::batches(plan, &progress.limits).unwrap_or_default();

        // If batches will overwrite data without a backup, the history must record that first.
        let is_unsaved = announce_unsaved(run, progress);
        writes_ahead |= is_unsaved && is_batched && progress.entry.can_reserve(&reading.cluster);

        // A denial between batches would leave the plan half applied; a single transaction fails atomically.
        if (writes_ahead || is_batched) && !is_permitted {
            check_access(run, plan, largest_request, progress).await?;
            is_permitted = true;
        }

        if !writes_ahead {
            let mut acls = progress.backup.acls.clone();
            acls.extend(checked.restored_acls.clone());
            // Probes are temporary znodes that test whether the server accepts each new ACL.
            acls.extend(probes(plan));
            return Ok(Arc::new(commitment.with_acls(acls)));
        }

        let entry =
            Assembler::new(reading, subject, checked, lock, progress, run.shell.now()).reserving_ops();
        write_ahead(run, entry, lock, progress).await?;
        progress.entry.note_reserved(&mut reading.cluster);
        progress.note_saved();
    }
}

/// Stores the ACLs of the znodes that the plan deletes. An entry does no harm while its znode exists, so nothing undoes
/// these writes if the plan fails.
async fn remember_acls(
    run: &mut Run<'_>,
    checked: &CheckedPlan,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    let writes = &checked.deleted_acls;
    if writes.ops.is_empty() {
        return Ok(());
    }

    // A plan that an ACL denies must write nothing at all.
    check_access(run, &checked.plan, 0, progress).await?;
    let sent = progress.own_transactions(lock, writes.ops.clone(), writes.acls.clone());
    let CommitAnswer::Rejected { cause, .. } = send_own(run, sent, lock, progress).await? else {
        return Ok(());
    };
    if cause.is_conflict() {
        progress.count_conflict(ACLS_PATH)?;
    } else {
        progress.backup.acl_refusal = Some(cause.to_string());
    }
    Err(Setback::Replan)
}

/// Returns the plan together with its backup, if it has one, and both fit into one transaction.
fn in_one_transaction(assembler: &Assembler<'_>, progress: &Progress<'_>) -> Option<Commitment> {
    if progress.backup.ops.is_empty() || !progress.is_backup_small() {
        return None;
    }
    assembler
        .assemble(&progress.backup.ops)
        .ok()
        .filter(|commitment| commitment.transactions().len() == 1)
}

/// Warns of the znodes that the plan is about to overwrite without a backup, and returns whether there are any.
fn announce_unsaved(run: &mut Run<'_>, progress: &mut Progress<'_>) -> bool {
    let failed = |backup: &&Backup| backup.reason.as_ref().is_some_and(Unsaved::is_failure);
    let Some(backup) = progress.backup.report.as_ref().filter(failed) else {
        return false;
    };
    if progress.backup.announced < backup.not_saved {
        progress.backup.announced = backup.not_saved;
        run.shell.log(Event::Unsaved(backup.clone()));
    }
    true
}

async fn check_access(
    run: &mut Run<'_>,
    plan: &Arc<Plan>,
    request_bytes: usize,
    progress: &Progress<'_>,
) -> Result<(), End> {
    let mut denied = run
        .shell
        .online()?
        .check_access(Arc::clone(plan), request_bytes)
        .await?;
    // These znodes get an ACL that lets us write before their data are written.
    denied.retain(|denial| plan.acls.change_at(&denial.path).is_none());
    if denied.is_empty() {
        Ok(())
    } else {
        Err(progress.denied(&denied))
    }
}

/// Writes the backup in transactions of its own, after the history `entry` that reserves its number.
async fn write_ahead(
    run: &mut Run<'_>,
    entry: Vec<Op>,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    let mut ops = std::mem::take(&mut progress.backup.ops);

    // The pending mark precedes the parts, so that a later lock holder can discard an abandoned backup.
    if let Some(number) = progress.entry.number
        && progress.store_changes.is_whole
        && !progress.store_changes.is_pending
    {
        let after_directory = usize::from(ops.first().is_some_and(|op| op.path().as_str() == BACKUPS_PATH));
        ops.insert(
            after_directory,
            Op::Create(backup::pending_path(number), Vec::new()),
        );
        progress.store_changes.is_pending = true;
    }

    progress.store_changes.is_ahead = true;
    let sent = progress.own_transactions(lock, [entry, ops].concat(), progress.backup.acls.clone());
    let CommitAnswer::Rejected {
        transaction, cause, ..
    } = send_own(run, Arc::clone(&sent), lock, progress).await?
    else {
        return Ok(());
    };

    // If the backup was already given up, only the history entry was sent, so that is unwritable too.
    progress.entry.is_unrecordable |= matches!(progress.unsaved(), Some(Unsaved::Unwritable(_)));
    progress.backup.refusal = Some(Unsaved::Unwritable(cause.to_string()));

    // Remove the incomplete backup that the earlier transactions wrote, but keep the directories.
    let landed = sent.transactions()[..transaction].iter();
    let created = landed
        .flat_map(|it| &it.tail)
        .filter(|op| matches!(op, Op::Create(..)));
    // Parts and entries have three names, as in `/treekeeper/backups/PART`.
    let leaves = created.map(Op::path).filter(|path| path.names().count() == 3);
    let mut deletes: Vec<Op> = leaves.cloned().map(Op::delete_any).collect();
    deletes.reverse();
    if !deletes.is_empty() {
        send_own(
            run,
            progress.own_transactions(lock, deletes, BTreeMap::new()),
            lock,
            progress,
        )
        .await?;
    }
    Err(Setback::Replan)
}

/// Sends writes to the store. It returns only if they were applied, or rejected for another reason than the fence.
async fn send_own(
    run: &mut Run<'_>,
    commitment: Arc<Commitment>,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<CommitAnswer, Setback> {
    progress.sent = Some(Arc::clone(&commitment));
    let answer = run
        .shell
        .online()?
        .commit(commitment)
        .await
        .map_err(|_| Setback::SessionLost)?;
    progress.sent = None;

    match answer {
        CommitAnswer::AclRejected { .. } => unreachable!("a backup sets no ACL"),
        CommitAnswer::Halted { .. } => Err(End::Failed(Failure::interrupted()).into()),
        CommitAnswer::Unknown(_) => Err(Setback::ReplyLost),
        CommitAnswer::Rejected {
            operation: Some(operation),
            cause,
            ..
        } if lock.has_failed_fence(operation, &cause) => Err(lock.lose(progress).into()),
        CommitAnswer::Applied { .. } | CommitAnswer::Rejected { .. } => Ok(answer),
    }
}
