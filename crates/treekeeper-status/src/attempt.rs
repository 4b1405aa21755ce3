//! The facts about a sync or a rollback that was tried or planned, without its plan.

use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{AllowKind, Phrase, Revision, Withhold};
use treekeeper_plan::{Origin, OrphanReason};
use treekeeper_sync::gate::{Asked, Blocker};
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::{Command, SyncCommand};

use crate::outcome::{OutcomeWord, reasons};
use crate::reading::ReadingWithDrift;

/// A sync or a rollback that was tried or planned.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct Attempt {
    #[public]
    pub command: Command,
    #[public]
    pub outcome: OutcomeWord,
    pub commit: Option<Revision>,
    /// The deployed commit, if it has the same tree and stays.
    pub stays_at: Option<Revision>,
    #[public]
    pub branch: Option<String>,
    /// See [`CommitOrigin::unfollowed`](treekeeper_sync::operation::CommitOrigin::unfollowed).
    #[public]
    pub unfollowed: Option<String>,
    /// See [`CommitOrigin::is_of_other_branch`](treekeeper_sync::operation::CommitOrigin::is_of_other_branch).
    pub is_of_other_branch: bool,
    /// The command with the operator's own options.
    #[public]
    pub requested: Option<SyncCommand>,
    /// All blockers if `plan` is known, and otherwise the first ones.
    pub blockers: Vec<Blocker>,
    /// See [`Gates::asked`](treekeeper_sync::operation::Gates::asked).
    #[public]
    pub asked: Arc<Asked>,
    #[public]
    pub plan: Option<PlanFacts>,
    /// The cluster's commit when it began, unless it could not read the cluster.
    pub found: Option<Option<Revision>>,
    /// Why it has failed, unless a gate has refused it.
    #[public]
    pub errors: Vec<Phrase>,
    /// The codes of the blockers or the errors.
    #[public]
    pub codes: Vec<Code>,
    /// Whether only another commit can fix the error.
    pub needs_another_commit: bool,
}

/// The facts about a plan on which a next step depends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanFacts {
    /// In how many znodes the commit differs from the deployed one.
    pub changes: usize,
    /// How many top-level znodes stay only because `--prune-roots` is not given.
    pub orphans: usize,
    /// Whether it can harm a Solr index.
    pub has_index_findings: bool,
    /// Whether it deletes or overwrites data that other clients have written.
    pub destroys_other_data: bool,
    /// Whether it is known to revert no change of another client.
    pub spares_drift: bool,
    /// Whether an `[[allow]]` entry that the cluster accepts would lift a blocker.
    pub lacks_allowance: bool,
}

impl Attempt {
    /// Returns the facts of an operation.
    pub fn of(receipt: &Receipt, command: Command) -> Attempt {
        Attempt {
            command,
            outcome: reasons::word(&receipt.outcome),
            commit: receipt.revision.clone(),
            stays_at: receipt.stays_at.clone(),
            branch: receipt.fetched.branch.clone(),
            unfollowed: receipt.fetched.unfollowed.clone(),
            is_of_other_branch: receipt.fetched.is_of_other_branch,
            requested: SyncCommand::of(receipt, command),
            blockers: receipt.found_blockers().to_vec(),
            asked: Arc::clone(&receipt.gates.asked),
            plan: PlanFacts::of(receipt),
            found: receipt
                .before
                .from
                .as_ref()
                .map(|_| receipt.before.last_synced.clone()),
            errors: match receipt.outcome {
                Outcome::Planned | Outcome::Refused(_) => Vec::new(),
                _ => reasons::sentences(receipt),
            },
            codes: reasons::codes(receipt),
            needs_another_commit: reasons::needs_another_commit(&receipt.outcome),
        }
    }

    /// Returns whether it was refused, would be, or has failed.
    pub fn has_obstacle(&self) -> bool {
        self.is_gated() || !self.errors.is_empty()
    }

    /// Returns the messages about the errors, or else about the blockers.
    pub fn reasons(&self) -> Vec<Phrase> {
        if self.errors.is_empty() {
            return reasons::of_blockers(&self.blockers);
        }
        self.errors.clone()
    }

    /// Returns whether a gate has refused it, or would.
    pub fn is_gated(&self) -> bool {
        !self.blockers.is_empty()
    }

    /// Returns whether it has failed for causes that a later reading of the cluster no longer has.
    pub fn is_lifted(&self, reading: &ReadingWithDrift, now: Timestamp) -> bool {
        if self.outcome == OutcomeWord::LockHeld {
            return reading.observation.contenders.is_empty() && reading.denied().is_empty();
        }

        let remaining = self.asked.again(&self.blockers, reading.cluster(), now);
        self.is_gated()
            && remaining
                .iter()
                .all(|blocker| !self.codes.contains(&blocker.code()))
    }

    /// Returns whether it is blocked, and only by blockers of this kind.
    pub(super) fn is_blocked_only_by(&self, is_of_kind: impl Fn(&Blocker) -> bool) -> bool {
        self.is_gated() && self.blockers.iter().all(is_of_kind)
    }

    /// Returns whether the commit is known to have the deployed tree.
    pub(super) fn keeps_tree(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.changes == 0)
    }

    /// Returns the command that passes every gate; `None` if there is none, or not all gates are known.
    pub fn accepted(&self) -> Option<SyncCommand> {
        self.plan.as_ref()?;
        self.requested.clone()?.overriding(&self.blockers)
    }
}

impl PlanFacts {
    fn of(receipt: &Receipt) -> Option<PlanFacts> {
        if !matches!(receipt.outcome, Outcome::Planned | Outcome::Refused(_)) {
            return None;
        }
        let plan = receipt.plan.as_ref()?;
        let is_drift = |place| {
            receipt
                .preview
                .origins
                .as_ref()
                .and_then(|origins| origins.at(place))
                == Some(Origin::Drift)
        };
        let of_commit = (0..plan.changes.len()).filter(|place| !is_drift(*place));

        // A backup holds exactly the data that git cannot restore.
        let destroys_other_data = receipt
            .backup
            .as_ref()
            .is_some_and(|backup| backup.znodes + backup.not_saved > 0);
        let is_of_commit =
            plan.changes.is_empty() || receipt.preview.origins.as_ref().is_some_and(|it| !it.has_drift());

        Some(PlanFacts {
            changes: of_commit.count() + plan.acls.changes.len(),
            orphans: plan
                .orphans
                .iter()
                .filter(|orphan| orphan.stays == OrphanReason::NotRequested)
                .count(),
            lacks_allowance: receipt
                .acceptable_allowances()
                .iter()
                .any(|entry| entry.kind() != AllowKind::Prune),
            has_index_findings: receipt
                .checks
                .schema_findings
                .iter()
                .any(|finding| !finding.is_note()),
            destroys_other_data,
            spares_drift: is_of_commit && !destroys_other_data && plan.acls.changes.is_empty(),
        })
    }
}
