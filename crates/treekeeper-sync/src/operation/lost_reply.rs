//! Recovery from lost replies: the outcome is read from the cluster, never guessed (docs/internals/protocol.md, "Lost
//! replies").

use super::{Failure, FailureKind, Goal, Operation, OperationStep, Outcome, Request, Scope, Timestamp};
use crate::code::Code;
use crate::model::cluster::{ClusterReading, OUTCOMES_MAX, Phase};
use crate::model::remedy::{Inspect, Retry};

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

impl Operation {
    /// Determines from a new reading of the state how many of our transactions were applied.
    fn commit_outcome(&self, cluster: &ClusterReading) -> CommitOutcome {
        let Some(state) = cluster.state.state() else {
            return CommitOutcome::Unknown;
        };

        let ours = |id: &str| id == self.context.sync_id;
        if state.outcomes.iter().any(|outcome| ours(&outcome.sync_id)) {
            return CommitOutcome::Whole;
        }
        if ours(&state.sync_id) && state.phase == Phase::Applying {
            return CommitOutcome::Part(state.step, state.steps);
        }

        // The state does not mention this sync, so compare it with the state that the plan was based on.
        let Some(read) = self.cluster.state.state() else {
            return CommitOutcome::Nothing;
        };
        if (state.created, state.generation, &state.sync_id) == (read.created, read.generation, &read.sync_id)
        {
            return CommitOutcome::Nothing;
        }

        let is_recreated = state.created != read.created || state.generation <= read.generation;
        // Another sync has written; within this many generations our outcome would still be kept.
        let is_kept = state.generation.saturating_sub(read.generation) <= OUTCOMES_MAX as u64;
        // Only a finished sync leaves an outcome. If this plan or an earlier one had batches, some of them
        // may have been applied without a trace in the state.
        let sent = self
            .attempt
            .commitment
            .as_ref()
            .map_or(0, |sent| sent.transactions().len());
        if is_recreated {
            CommitOutcome::Unknown
        } else if sent > 1 || self.attempt.progress.is_some() {
            CommitOutcome::Superseded
        } else if is_kept {
            CommitOutcome::Nothing
        } else {
            CommitOutcome::Unknown
        }
    }

    /// Continues after the barrier on the same session, when none of our transactions is in flight any more.
    pub(super) fn barrier_answered(
        &mut self,
        holds_lock: bool,
        cluster: ClusterReading,
        now: Timestamp,
    ) -> Request {
        if !holds_lock {
            self.candidates.clear();
        }

        if matches!(self.goal, Goal::Edit(_)) {
            self.attempt.is_unanswered = true;
            // An edit records no progress in the state, so assume that its backup is needed by now.
            self.store_changes.has_overwritten |=
                self.attempt.commitment.is_some() && self.store_changes.is_ahead;
            return if holds_lock {
                self.not_all_applied(holds_lock, cluster, now)
            } else {
                self.verify_edit(cluster)
            };
        }

        match self.commit_outcome(&cluster) {
            CommitOutcome::Whole => {
                self.cluster = cluster;
                self.applied()
            }
            CommitOutcome::Part(step, steps) => {
                self.record_applied(self.landed_since(&cluster, step));
                self.attempt.progress = Some((step, steps));
                self.not_all_applied(holds_lock, cluster, now)
            }
            // A lock that was still held at the barrier was taken away before the state was read.
            CommitOutcome::Superseded => self.superseded("the cluster lock was lost"),
            CommitOutcome::Unknown if holds_lock => self.end_unknown("a reply was lost"),
            CommitOutcome::Unknown => self.end_unknown("the cluster lock was lost"),
            CommitOutcome::Nothing => self.not_all_applied(holds_lock, cluster, now),
        }
    }

    /// Returns how many transactions of the current commitment were applied, given that the state records `step` of our
    /// batches.
    fn landed_since(&self, cluster: &ClusterReading, step: usize) -> usize {
        let generation = |reading: &ClusterReading| reading.state.state().map(|state| state.generation);
        // Each marker increments the generation: if it is unchanged, the state describes an earlier commitment.
        if generation(cluster) == generation(&self.cluster) {
            0
        } else {
            step + 1
        }
    }

    /// Ends a sync that others have superseded.
    fn superseded(&mut self, why: &str) -> Request {
        self.attempt.progress = None;
        self.receipt.is_superseded = true;
        self.fail(
            Failure::new(format!(
                "{why} while the plan was being applied, and another sync has written since"
            ))
            .with_code(Code::SESSION_LOST)
            .with_remedy(Retry::AtOnce),
        )
    }

    /// Ends a sync whose outcome cannot be determined.
    fn end_unknown(&mut self, why: &str) -> Request {
        self.end(Outcome::Unknown(
            Failure::new(format!(
                "{why}, and /treekeeper/state no longer records what was written"
            ))
            .with_code(Code::OUTCOME_UNKNOWN)
            .with_remedy(Inspect::Difference),
        ))
    }

    /// Continues a partly applied plan from the current live tree, if the lock is still ours.
    fn not_all_applied(&mut self, holds_lock: bool, cluster: ClusterReading, now: Timestamp) -> Request {
        if !holds_lock {
            return self.lock_lost();
        }
        match self.count_lost_reply() {
            Some(request) => request,
            // The reading after a barrier has neither the roster nor the rollout.
            None if self.context.hosts.need_fleet() => self.reread_under_lock(),
            None => self.read_locked(cluster, now),
        }
    }

    /// Continues on a new session after the old candidates are gone, when no transaction can still be applied.
    pub(super) fn reopened(&mut self, cluster: ClusterReading) -> Request {
        self.candidates.clear();
        if matches!(self.goal, Goal::Edit(_)) {
            self.attempt.is_unanswered = true;
            return self.verify_edit(cluster);
        }

        match self.commit_outcome(&cluster) {
            CommitOutcome::Whole => {
                self.cluster = cluster;
                self.receipt
                    .warnings
                    .push("the session was lost after everything had been applied".to_owned());
                self.applied()
            }
            CommitOutcome::Part(step, steps) => {
                self.attempt.progress = Some((step, steps));
                self.fail(
                    Failure::new("the session was lost while the plan was being applied")
                        .with_code(Code::SESSION_LOST),
                )
            }
            CommitOutcome::Superseded => self.superseded("the session was lost"),
            CommitOutcome::Unknown => self.end_unknown("the session was lost"),
            CommitOutcome::Nothing => self.end(Outcome::Failed(
                Failure::new("the session was lost before anything was written")
                    .with_code(Code::SESSION_LOST)
                    .with_remedy(Retry::AtOnce),
            )),
        }
    }

    /// An edit changes no state: only the tree can show whether it was applied.
    fn verify_edit(&mut self, cluster: ClusterReading) -> Request {
        self.is_verifying_edit = true;
        self.candidates.clear();
        self.cluster = cluster;
        self.observe()
    }

    pub(super) fn edit_verified(&mut self) -> Request {
        let applied = self.plan.as_ref().is_some_and(|plan| plan.is_empty());
        if applied {
            self.note_applied_backup();
            return self.end(Outcome::Applied);
        }
        self.end(Outcome::Failed(
            Failure::new("the lock or the session was lost, and the edit was not applied, or only in part")
                .with_code(Code::SESSION_LOST)
                .with_remedy(Retry::ForTheRest),
        ))
    }

    /// Handles a failure of the shell, whose meaning depends on the pending request.
    pub(super) fn failed(&mut self, failure: Failure) -> Request {
        match self.step {
            // A write may have been applied, so read the outcome on a new session.
            OperationStep::AwaitingBarrier
            | OperationStep::Committing
            | OperationStep::BackingUp
            | OperationStep::Discarding => self.request(OperationStep::Reopening, Request::Reopen),
            OperationStep::Reopening => {
                self.candidates.clear();
                self.end(Outcome::Unknown(
                    Failure::new(format!("it is unknown whether the plan was applied: {failure}"))
                        .with_code(Code::OUTCOME_UNKNOWN)
                        .with_remedy(Inspect::ClusterLater)
                        .with_cause(failure),
                ))
            }
            OperationStep::VerifyingAcls => {
                self.receipt.warnings.push(format!(
                    "the plan was applied, but could not be verified: {failure}"
                ));
                self.finish()
            }
            // A failure to clean up an unused backup or to release the lock does not change the outcome.
            OperationStep::ListingLeftovers | OperationStep::Sweeping => {
                self.request(OperationStep::Releasing, Request::Release)
            }
            OperationStep::Releasing => self.finish(),
            _ => {
                if failure.kind == FailureKind::SessionLost {
                    self.candidates.clear();
                }
                if self.is_verifying_edit {
                    return self.end(Outcome::Unknown(failure));
                }
                self.fail(failure)
            }
        }
    }
}

impl Scope {
    /// Returns whether there is nothing to read.
    pub fn is_empty(&self) -> bool {
        self.subtrees.is_empty() && self.nodes.is_empty()
    }
}
