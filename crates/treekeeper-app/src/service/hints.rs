//! Collects the facts from which the next steps after a command follow: one plan, and the cluster's conditions.

use treekeeper_controller::admission::{SyncRequest, sync_request};
use treekeeper_controller::{foresight, rollback};
use treekeeper_model::{Intent, ZnodePath};
use treekeeper_status::outcome::reasons::needs_another_commit;
use treekeeper_status::{Attempt, Kind, next};
use treekeeper_sync::action::{Overrides, SyncBody};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{FollowUpEnd, Outcome, Receipt};
use treekeeper_sync::remedies::safe_steps::push_fix;
use treekeeper_sync::remedies::{Command, SyncCommand};

use super::{ClusterService, Run};

impl ClusterService {
    /// Adds the operator's options to a receipt, and the next steps if it was refused or its commit has failed.
    pub(super) async fn add_next_steps(
        &self,
        receipt: &mut Receipt,
        command: Command,
        requested: SyncBody,
        run: &mut Run<'_>,
    ) {
        receipt.guidance.requested = requested;
        if !receipt.found_blockers().is_empty() {
            let attempt = self.with_all_blockers(receipt, command, run).await;
            let conditions = Box::pin(self.incident(run)).await.map(|status| status.conditions);
            receipt.guidance.next_steps = Some(next::after_refusal(attempt, &conditions.unwrap_or_default()));
        } else if receipt.preview.needs_repair && command == Command::Plan {
            self.add_drift_steps(receipt, SyncCommand::of(receipt, command), run)
                .await;
        } else if command == Command::Plan {
            self.add_steps_of_plan(receipt, run).await;
        } else if matches!(receipt.follow_up.end, FollowUpEnd::Owed(_)) {
            let status = Box::pin(self.incident(run))
                .await
                .filter(|status| status.has(Kind::SearchFails));
            receipt.guidance.next_steps = status.map(|status| status.steps());
        } else if matches!(receipt.follow_up.end, FollowUpEnd::Refused(_)) && command != Command::Rollback {
            receipt.guidance.next_steps = Box::pin(self.incident(run)).await.map(|status| status.steps());
        }
    }

    /// Returns the facts of a refusal. A sync ends at the first gates that refuse it, so a plan shows the others.
    async fn with_all_blockers(&self, receipt: &mut Receipt, command: Command, run: &mut Run<'_>) -> Attempt {
        let refused = Attempt::of(receipt, command);
        if receipt.plan.is_some() {
            return refused;
        }
        let Some(mut planned) = self.plan_again(receipt, command, run).await else {
            return refused;
        };

        let is_known = |blocker: &Blocker| {
            refused
                .blockers
                .iter()
                .any(|known| known.lift() == blocker.lift())
        };
        receipt.guidance.later_blockers = planned
            .blockers
            .iter()
            .filter(|blocker| !is_known(blocker))
            .cloned()
            .collect();
        planned.blockers = [&refused.blockers[..], &receipt.guidance.later_blockers].concat();
        planned.guidance.requested = receipt.guidance.requested.clone();
        Attempt::of(&planned, command)
    }

    async fn plan_again(&self, receipt: &Receipt, command: Command, run: &mut Run<'_>) -> Option<Receipt> {
        let SyncBody {
            revision, overrides, ..
        } = &receipt.guidance.requested;
        let request = match (command, revision) {
            (Command::Rollback, Some(target)) => {
                let (revision, _) = rollback::resolve(target, run.connection.session()).await.ok()?;
                sync_request(Intent::Rollback, Some(revision), overrides)
            }
            _ => sync_request(Intent::Deploy, revision.clone(), overrides),
        };
        self.plan_briefly(request.ok()?, run).await
    }

    async fn plan_briefly(&self, request: SyncRequest, run: &mut Run<'_>) -> Option<Receipt> {
        let overrides = request.overrides.clone();
        let plan = async |run: &mut Run<'_>| Ok(foresight::plan(self, request, &self.operator, run).await);
        let planned = self.adopting(&overrides, run, plan).await.ok()??;
        matches!(planned.outcome, Outcome::Planned).then_some(planned)
    }

    /// Adds the blockers of a repair and the next steps to the comparison of the whole tree or of one subtree.
    pub(super) async fn add_repair(
        &self,
        comparison: &mut Receipt,
        within: Option<&ZnodePath>,
        run: &mut Run<'_>,
    ) {
        let (Some(plan), Some(deployed)) = (
            comparison.plan.as_ref().filter(|plan| !plan.is_empty()),
            &comparison.revision,
        ) else {
            return;
        };
        let mut repair = Some(SyncCommand::repair(deployed));

        // A comparison of the whole tree has met all gates except those of verdicts and of Solr's deleted files.
        let has_other_gates = within.is_some() || plan.counts().delete > 0 || comparison.has_verdicts;
        if has_other_gates || !comparison.blockers.is_empty() {
            let request = SyncRequest {
                intent: Intent::Repair,
                revision: Some(deployed.to_string()),
                ..SyncRequest::default()
            };
            let blockers = self
                .plan_briefly(request, run)
                .await
                .map(|planned| planned.blockers);
            repair = repair.and_then(|repair| repair.overriding(blockers.as_ref()?));
            comparison.guidance.later_blockers = blockers.unwrap_or_default();
        }
        self.add_drift_steps(comparison, repair, run).await;
    }

    /// Adds the choice between git and the drift that a receipt shows.
    async fn add_drift_steps(&self, receipt: &mut Receipt, repair: Option<SyncCommand>, run: &mut Run<'_>) {
        // Without verdicts, no commit is known to have failed because of its tree.
        let is_sound = !receipt.has_verdicts
            || Box::pin(self.incident(run))
                .await
                .is_some_and(|status| status.failed_tree().is_none());
        let repair = if is_sound { repair } else { None };
        let steps = next::for_drift(&receipt.preview.ignorable, repair);
        receipt.guidance.next_steps = Some(steps);
    }

    /// Adds the step after a plan without blockers, unless it is of a commit under review.
    async fn add_steps_of_plan(&self, receipt: &mut Receipt, run: &mut Run<'_>) {
        if receipt.guidance.requested.revision.is_some() || receipt.fetched.is_of_other_branch {
            return;
        }
        if needs_another_commit(&receipt.outcome) {
            receipt.guidance.next_steps = Some(vec![push_fix()]);
        } else if matches!(receipt.outcome, Outcome::Planned)
            && let Some(status) = Box::pin(self.incident(run)).await
        {
            receipt.guidance.next_steps = Some(next::after_plan(receipt, &status.conditions));
        }
    }
}

/// Returns an operator's options, which hints repeat with those that would override the blockers.
pub(super) fn requested(revision: Option<String>, overrides: &Overrides) -> SyncBody {
    SyncBody {
        commit: None,
        revision,
        overrides: overrides.clone(),
    }
}
