//! The step that an operator takes from a screen: the first one that acts, after those that only show something.

use treekeeper_core::status::{Attempt, next};
use treekeeper_sync::action::{Action, RollbackBody, Step, StepAction, StepKind, Subject};
use treekeeper_sync::operation::Outcome;
use treekeeper_sync::remedies::{Command, safe_steps};

use super::operator::OnCall;
use crate::sabotage::Bug;

impl OnCall {
    /// Returns the steps of the screen on which the operator ends: the status, or the plan that it asks for first.
    pub(super) async fn read_screen(&mut self, cluster: usize) -> Vec<Step> {
        let decision = self.status(cluster).decision();
        let Some(first) = decision.first() else {
            return decision;
        };
        if first.kind != StepKind::Inspect || first.action != Some(StepAction::Show(Subject::Plan)) {
            return decision;
        }
        let Some(planned) = self.steps_after_plan(cluster).await else {
            return decision;
        };
        self.scene(0).world.count("on call: plans");
        if first_action(&planned).is_some() {
            return planned;
        }

        // The plan has nothing to offer if the daemon has deployed the commit meanwhile.
        self.settle().await;
        let later = self.status(cluster).decision();
        if later.first() == Some(first) {
            self.blame("N17", cluster, "the plan offers no action");
        }
        Vec::new()
    }

    /// Returns the steps that `plan` prints, if it succeeds.
    async fn steps_after_plan(&self, cluster: usize) -> Option<Vec<Step>> {
        let mut receipt = self.plan(cluster).await?;
        if self.scene(0).setting.bug == Some(Bug::PlanOffersNoSync) {
            receipt.is_undeployed = false;
        }
        let conditions = self.status(cluster).conditions;
        if !receipt.found_blockers().is_empty() {
            return Some(next::after_refusal(
                Attempt::of(&receipt, Command::Plan),
                &conditions,
            ));
        }
        matches!(receipt.outcome, Outcome::Planned).then(|| next::after_plan(&receipt, &conditions))
    }
}

/// Returns the first step of a screen that does more than show something.
pub(super) fn first_action(screen: &[Step]) -> Option<Step> {
    screen.iter().find_map(after_looking)
}

/// Returns the step of a screen that accepts a force push.
pub(super) fn rewind(screen: &[Step]) -> Option<(&Step, &Action)> {
    let mut actions = screen.iter().filter_map(|step| Some((step, step.run()?)));
    actions.find(|(_, action)| action.overrides().allow_rewind)
}

/// Returns a step unless it only shows something. The preview of a rollback that no other step offers ends in that
/// rollback: it prunes, or only the history knows its target. The drift's screen offers the capture.
fn after_looking(step: &Step) -> Option<Step> {
    match &step.action {
        Some(StepAction::Show(Subject::Rollback(rollback)))
            if rollback.prune_roots || step.commit.is_none() =>
        {
            let rollback = RollbackBody {
                allow_delete: Some(1_000),
                ..RollbackBody::clone(rollback)
            };
            Some(Step {
                kind: StepKind::Decide,
                ..step.clone().running(Action::Rollback(rollback))
            })
        }
        Some(StepAction::Show(Subject::Drift)) => Some(safe_steps::capture(&[], false)),
        _ => (step.kind != StepKind::Inspect).then(|| step.clone()),
    }
}
