//! The outcome and the receipt of an operation, including the writes that preceded an early end.

use std::mem::take;

use treekeeper_model::code::Code;
use treekeeper_model::remedy::{Fix, Retry};
use treekeeper_model::{Failure, FailureKind, Intent, TargetBranch, phrase};
use treekeeper_plan::Plan;

use super::Progress;
use crate::operation::fetch::versions::Versions;
use crate::operation::run::End;
use crate::operation::types::denial;
use crate::operation::{Backup, Denial, Goal, Mode, Outcome, Receipt};

/// The change of the recorded branch that a sync makes.
#[derive(Default)]
pub(crate) struct BranchChange {
    /// The former branch and the new one.
    branches: Option<(String, TargetBranch)>,
    /// Whether the commit is deployed already, so that nothing else changes.
    is_all: bool,
}

impl Progress<'_> {
    /// Completes the receipt.
    pub fn conclude(mut self, result: Result<Outcome, End>, mut receipt: Receipt) -> Receipt {
        let operation = self.operation;
        receipt.outcome = match result {
            Ok(outcome) => outcome,
            Err(End::With(outcome)) => *outcome,
            Err(End::Failed(failure) | End::RequestFailed(failure)) => {
                Outcome::Failed(self.with_applied_part(failure, &mut receipt))
            }
        };
        if matches!(receipt.outcome, Outcome::Refused(_) | Outcome::Stale(_)) {
            let applied = self.report_applied_part(&mut receipt);
            receipt.warn_all(applied);
        }

        // The first transaction records a new branch. For the deployed commit, that is a write, but not a deployment.
        let is_applied = matches!(receipt.outcome, Outcome::Applied);
        if is_applied || self.batches.is_some() {
            receipt.fetched.branch_change = self.branch.branches.take();
        }
        if is_applied && self.branch.is_all {
            receipt.outcome = Outcome::InSync;
            self.plan = None;
        }

        if let Some(plan) = &mut self.plan {
            take(&mut self.landed).complete(plan, &mut receipt, &self.limits);
        }
        self.report_unsaved(&mut receipt);

        receipt.secrets = operation.context.secrets.clone();
        receipt.is_restore = operation.restored().is_some();
        receipt.is_rollback = operation.options.policy.intent == Intent::Rollback;
        receipt.follow_up.sync_id = (operation.options.mode == Mode::Apply && operation.is_followed_up())
            .then(|| operation.context.sync_id.clone());
        receipt.follow_up.is_left_to_others = !operation.left_steps.is_empty();
        // Decrypted data must not leave the operation with the plan.
        receipt.plan = self.plan.as_ref().map(Plan::concealed);
        receipt
    }

    /// Notes whether the sync will record another branch.
    pub(crate) fn note_branch(&mut self, versions: &Versions<'_>) {
        if versions.changes_branch() {
            let former = versions
                .cluster
                .known_state()
                .and_then(|state| state.branch.clone());
            self.branch.branches = former.zip(versions.target.branch.clone());
        }
        self.branch.is_all = versions.only_notes() && versions.stays_at().is_none();
    }

    /// Returns the end of an operation whose writes ZooKeeper denies.
    pub fn denied(&self, denied: &[Denial]) -> End {
        let actions = match denied {
            [] => "writing a znode in the plan, the cluster version or treekeeper's state".to_owned(),
            known => denial::list(known),
        };
        let nothing = if self.batches.is_none() {
            "; nothing was written"
        } else {
            ""
        };
        let failure = Failure::new(format!("ZooKeeper denies {actions}{nothing}"))
            .with_code(Code::DENIED)
            .with_remedy(Fix::GrantAccess);
        End::Failed(failure)
    }

    /// Adds the applied batches to a failure.
    fn with_applied_part(&self, mut failure: Failure, receipt: &mut Receipt) -> Failure {
        let Some(landed) = self.report_applied_part(receipt) else {
            return match failure.kind {
                FailureKind::Interrupted => {
                    Failure::interrupted_before_writing().with_remedy(Retry::FromTheStart)
                }
                FailureKind::Error | FailureKind::SessionLost | FailureKind::ConnectionBreaks => failure,
            };
        };

        let repair = match self.operation.goal {
            // The cluster is already pinned, so a plain sync would be refused.
            Goal::Sync if self.operation.options.policy.intent == Intent::Rollback => Retry::ForTheRest,
            Goal::Sync => Retry::BySync,
            Goal::Edit(_) => Retry::ForTheRest,
        };
        failure.message = phrase!("{}; {}", failure.message, landed);
        failure.with_remedy(repair)
    }

    /// Records and describes the part of the plan that was applied, for an operation that ends early.
    fn report_applied_part(&self, receipt: &mut Receipt) -> Option<String> {
        receipt.writes.applied_part = self.batches;
        let (step, steps) = self.batches?;
        let marked = match self.operation.goal {
            Goal::Sync => ", and the sync is marked as incomplete",
            Goal::Edit(_) => "",
        };
        Some(format!("{step} of {steps} batches were applied{marked}"))
    }

    /// Adds the znodes that were, or would be, overwritten without a backup to the receipt.
    fn report_unsaved(&mut self, receipt: &mut Receipt) {
        let may_have_written = self.batches.is_some()
            || receipt.writes.is_superseded
            || matches!(receipt.outcome, Outcome::Unknown(_));
        let counts = receipt.outcome.is_success() || may_have_written;
        let evicted = self.store_changes.evicted.iter().copied().collect();
        let backup = self
            .backup
            .report
            .take()
            .map(|backup| Backup { evicted, ..backup });
        receipt.backup = backup.filter(|backup| backup.number.is_some() || counts);
        if counts && let Some(backup) = &receipt.backup {
            receipt.warn_all(backup.warning());
        }
    }
}
