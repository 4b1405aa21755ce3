//! Recovery from lost replies: the outcome is read from the cluster, never guessed (docs/internals/protocol.md, "Lost
//! replies").

use treekeeper_model::Failure;
use treekeeper_model::cluster::{ClusterReading, OUTCOMES_MAX, Phase};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{Inspect, Retry};

use crate::operation::lock::Lock;
use crate::operation::progress::Progress;
use crate::operation::read::Reading;
use crate::operation::run::{End, Run, Setback};
use crate::operation::{BarrierAnswer, EditOptions, Goal, Outcome, Receipt, planning};

/// The outcome of this operation's transactions, according to the state.
enum CommitOutcome {
    /// All transactions were applied.
    Whole,
    /// The number of applied batches, and the total.
    Part(usize, usize),
    /// No transaction was applied.
    Nothing,
    /// Another sync has written since: ours did not finish, and how far it came is no longer recorded.
    Superseded,
    /// The outcome cannot be determined: the state is gone or was recreated, or too many other syncs have written
    /// since.
    Unknown,
}

/// Finds out which transactions were applied after a reply was lost, and plans the rest again if the lock is still ours.
///
/// The barrier is a write on the same session: once it is answered, nothing is in flight, and the state shows the outcome.
pub(crate) async fn read_after_barrier(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    let BarrierAnswer { holds_lock, cluster } = run
        .shell
        .online()?
        .barrier()
        .await
        .map_err(|_| Setback::SessionLost)?;
    lock.is_lost = !holds_lock;

    if let Goal::Edit(edit) = &reading.operation.goal {
        progress.landed.is_unanswered = true;
        // An edit records no progress in the state, so assume that its backup is needed by now.
        progress.store_changes.has_overwritten |= progress.sent.is_some() && progress.store_changes.is_ahead;
        if !holds_lock {
            reading.finish_with(&mut run.receipt, cluster);
            return Err(verify_edit(run, reading, edit, progress).await.into());
        }
    } else {
        match commit_outcome(&reading.cluster, &cluster, progress) {
            CommitOutcome::Whole => {
                reading.finish_with(&mut run.receipt, cluster);
                return Ok(());
            }
            CommitOutcome::Part(step, steps) => {
                progress.record_applied(landed_since(&reading.cluster, &cluster, step), &run.receipt);
                progress.batches = Some((step, steps));
            }
            CommitOutcome::Nothing => {}
            // A lock that was still held at the barrier was taken away before the state was read.
            CommitOutcome::Superseded => {
                return Err(superseded("the cluster lock was lost", &mut run.receipt, progress).into());
            }
            CommitOutcome::Unknown if holds_lock => return Err(end_unknown("a reply was lost").into()),
            CommitOutcome::Unknown => return Err(end_unknown("the cluster lock was lost").into()),
        }
    }

    if !holds_lock {
        return Err(lock.lose(progress).into());
    }
    progress.count_lost_reply()?;
    // The reading after a barrier has neither the roster nor the rollout.
    if !reading.operation.context.hosts.need_host_records() {
        lock.barrier_reading = Some(cluster);
    }
    Err(Setback::Replan)
}

/// Finds out the same on a new session, once the old candidates are gone and no transaction can still be applied.
pub(crate) async fn read_on_new_session(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    lock.is_lost = true;
    let cluster = run.shell.online()?.reopen().await.map_err(|failure| {
        End::with(Outcome::Unknown(
            Failure::new(format!("it is unknown whether the plan was applied: {failure}"))
                .with_code(Code::OUTCOME_UNKNOWN)
                .with_remedy(Inspect::ClusterLater)
                .with_cause(failure),
        ))
    })?;

    if let Goal::Edit(edit) = &reading.operation.goal {
        progress.landed.is_unanswered = true;
        reading.finish_with(&mut run.receipt, cluster);
        return Err(verify_edit(run, reading, edit, progress).await.into());
    }

    let end = match commit_outcome(&reading.cluster, &cluster, progress) {
        CommitOutcome::Whole => {
            reading.finish_with(&mut run.receipt, cluster);
            run.receipt
                .warn_once("the session was lost after everything had been applied".to_owned());
            return Ok(());
        }
        CommitOutcome::Part(step, steps) => {
            progress.batches = Some((step, steps));
            End::Failed(
                Failure::new("the session was lost while the plan was being applied")
                    .with_code(Code::SESSION_LOST),
            )
        }
        CommitOutcome::Superseded => superseded("the session was lost", &mut run.receipt, progress),
        CommitOutcome::Unknown => end_unknown("the session was lost"),
        CommitOutcome::Nothing => End::with(Outcome::Failed(
            Failure::new("the session was lost before anything was written")
                .with_code(Code::SESSION_LOST)
                .with_remedy(Retry::AtOnce),
        )),
    };
    Err(end.into())
}

/// Ends an edit that has lost its lock. It changes no state, so only the tree can show whether it was applied.
async fn verify_edit(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    edit: &EditOptions,
    progress: &mut Progress<'_>,
) -> End {
    match planning::is_edit_applied(run, reading, edit, progress).await {
        Ok(true) => {
            progress.note_applied_backup();
            End::with(Outcome::Applied)
        }
        Ok(false) => End::with(Outcome::Failed(
            Failure::new(
                "the lock or the session was lost, and the edit was applied only partially or not at all",
            )
            .with_code(Code::SESSION_LOST)
            .with_remedy(Retry::ForTheRest),
        )),
        Err(End::RequestFailed(failure)) => End::with(Outcome::Unknown(failure)),
        Err(end) => end,
    }
}

/// Determines from a new reading of the state how many of our transactions were applied.
fn commit_outcome(
    before: &ClusterReading,
    cluster: &ClusterReading,
    progress: &Progress<'_>,
) -> CommitOutcome {
    let Some(state) = cluster.known_state() else {
        return CommitOutcome::Unknown;
    };

    let ours = |id: &str| id == progress.operation.context.sync_id;
    if state.outcomes.iter().any(|outcome| ours(&outcome.sync_id)) {
        return CommitOutcome::Whole;
    }
    if ours(&state.sync_id) && state.phase == Phase::Applying {
        return CommitOutcome::Part(state.step, state.steps);
    }

    // The state does not mention this sync, so compare it with the state that the plan was based on.
    let Some(read) = before.state.state() else {
        return CommitOutcome::Nothing;
    };
    if (state.created, state.generation, &state.sync_id) == (read.created, read.generation, &read.sync_id) {
        return CommitOutcome::Nothing;
    }

    let is_recreated = state.created != read.created || state.generation <= read.generation;
    // Another sync has written; within this many generations our outcome would still be kept.
    let is_kept = state.generation.saturating_sub(read.generation) <= OUTCOMES_MAX as u64;
    // Only a finished sync leaves an outcome. If this plan or an earlier one had batches, some of them
    // may have been applied without a trace in the state.
    let sent = progress.sent.as_ref().map_or(0, |sent| sent.transactions().len());
    if is_recreated {
        CommitOutcome::Unknown
    } else if sent > 1 || progress.batches.is_some() {
        CommitOutcome::Superseded
    } else if is_kept {
        CommitOutcome::Nothing
    } else {
        CommitOutcome::Unknown
    }
}

/// Returns how many transactions of the current commitment were applied, given that the state records `step` of our
/// batches.
fn landed_since(before: &ClusterReading, cluster: &ClusterReading, step: usize) -> usize {
    let generation = |reading: &ClusterReading| reading.state.state().map(|state| state.generation);
    // Each marker increments the generation: if it is unchanged, the state describes an earlier commitment.
    if generation(cluster) == generation(before) {
        0
    } else {
        step + 1
    }
}

/// Ends a sync that others have superseded.
fn superseded(why: &str, receipt: &mut Receipt, progress: &mut Progress<'_>) -> End {
    progress.batches = None;
    receipt.writes.is_superseded = true;
    End::Failed(
        Failure::new(format!(
            "{why} while the plan was being applied, and another sync has since written to the cluster"
        ))
        .with_code(Code::SESSION_LOST)
        .with_remedy(Retry::AtOnce),
    )
}

/// Ends a sync whose outcome cannot be determined.
fn end_unknown(why: &str) -> End {
    End::with(Outcome::Unknown(
        Failure::new(format!(
            "{why}, and /treekeeper/state no longer records what was written"
        ))
        .with_code(Code::OUTCOME_UNKNOWN)
        .with_remedy(Inspect::Difference),
    ))
}
