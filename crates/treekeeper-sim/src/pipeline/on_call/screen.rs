//! How the operator follows a screen: by its first step that acts, after those that only show something.

use treekeeper_controller::{Connection as _, Service as _, rollback};
use treekeeper_model::code::Code;
use treekeeper_promotion::{Cause, Wait};
use treekeeper_status::{Attempt, ClusterStatus, Kind, State, next};
use treekeeper_sync::action::{
    Action, Deployer, HealBody, RollbackBody, Step, StepAction, StepKind, Subject,
};
use treekeeper_sync::operation::Outcome;
use treekeeper_sync::remedies::{Command, SyncCommand, safe_steps};

use super::operator::OnCall;
use crate::actors::Service;
use crate::pipeline::{author, operator};
use crate::sabotage::Bug;

const ACTS_MAX: usize = 5;
const ROUNDS_MAX: usize = 15;

impl OnCall {
    /// Follows each cluster's steps, and takes its decisions, until all are `ok`.
    pub(super) async fn follow_to_the_end(&mut self) {
        let world = self.scene(0).world.clone();
        let mut open = 0;
        for round in 0..ROUNDS_MAX {
            self.settle().await;
            let mut clusters = 0..self.fleet.clusters.len();
            let Some(first) = clusters.find(|cluster| self.status(*cluster).state() != State::Ok) else {
                return;
            };
            open = first;
            for cluster in first..self.fleet.clusters.len() {
                Box::pin(self.follow(cluster)).await;
            }
            if round == 1 {
                world.with(|inner| inner.rates.git = 0);
                self.fleet
                    .clusters
                    .iter()
                    .for_each(|cluster| cluster.scene.machines.repair());
            }
        }
        self.blame("N6", open, "the steps do not lead to ok");
    }

    /// Follows the first step that acts until there is a wait or a decision, and takes that decision.
    pub(super) async fn follow(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        for _ in 0..=ACTS_MAX {
            let steps = self.read_screen(cluster).await;
            let status = self.status(cluster);
            for (kind, count) in [
                (Kind::Applying, "on call: incomplete syncs"),
                (Kind::HostsBroken, "on call: broken hosts"),
                (Kind::HostsAbsent, "on call: absent hosts"),
                (Kind::HostsHolding, "on call: holding hosts"),
            ] {
                if status.has(kind) {
                    scene.world.count(count);
                }
            }
            let Some(mut step) = first_action(&steps) else {
                if status.decision().is_empty() && status.state() != State::Ok {
                    self.blame("N2", cluster, "there is no step");
                }
                return;
            };

            scene
                .world
                .trace(|| format!("cluster {cluster} follows: {}", step.phrase()));
            self.name_target(cluster, &mut step).await;
            match (step.kind, &step.action) {
                (StepKind::Override, _) => return self.blame("N2", cluster, "an override comes first"),
                (_, Some(StepAction::Run(action))) => self.take(cluster, &step, action).await,
                (_, Some(StepAction::Capture(_) | StepAction::CaptureDrift)) => {
                    self.run(cluster, Action::Heal(HealBody::default())).await
                }
                (_, Some(StepAction::Show(Subject::NewStatus))) => {
                    author::push_good(&scene);
                    // The last fix was not near the failed change, which is therefore in the other service.
                    if holds_failed_change(&status) {
                        author::push_other_service(&scene);
                    }
                }
                (StepKind::Decide, None) => match rewind(&steps) {
                    // The simulated repository has no merges, so the operator accepts a force push.
                    Some((rewind, action)) => self.take(cluster, rewind, action).await,
                    None if steps.iter().any(|step| step.text.contains("--allow-rewind")) => {
                        self.accept_force_push(cluster).await
                    }
                    // A step outside treekeeper names the znodes that a rollback has left.
                    None => drop(operator::recover(&self.fleet, false).await),
                },
                _ => scene.world.count("on call: waits"),
            }
            if step.kind != StepKind::Act {
                return;
            }
        }
        self.blame("N2", cluster, "five steps were not enough");
    }

    /// Replaces the number in a rollback by its commit, as its preview does.
    async fn name_target(&self, cluster: usize, step: &mut Step) {
        if let Some(Action::Rollback(body)) = step.run().cloned()
            && step.commit.is_none()
            && let Ok(connection) = Service::of_command(&self.fleet, cluster).connect().await
        {
            if let Ok((commit, _)) = rollback::resolve(&body.target, connection.session()).await {
                let command = SyncCommand::new(
                    Deployer::Rollback,
                    &crate::git::revision(&commit),
                    body.overrides(),
                );
                *step = command.step(step.kind, "roll back to");
            }
            connection.close().await;
        }
    }

    /// Returns the steps of the screen on which the operator ends: the status, or the plan that it asks for first.
    async fn read_screen(&mut self, cluster: usize) -> Vec<Step> {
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
            receipt.preview.is_undeployed = false;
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
fn first_action(screen: &[Step]) -> Option<Step> {
    screen.iter().find_map(after_looking)
}

/// Returns the step of a screen that accepts a force push.
fn rewind(screen: &[Step]) -> Option<(&Step, &Action)> {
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
        Some(StepAction::Show(Subject::Drift)) => Some(safe_steps::capture(&[])),
        _ => (step.kind != StepKind::Inspect).then(|| step.clone()),
    }
}

/// Returns whether a stage, or else the gate for failed commits, holds the next commit for an earlier one's change.
fn holds_failed_change(status: &ClusterStatus) -> bool {
    let is_same_change = |wait: &Wait| match wait {
        Wait::Rejected(rejection) => matches!(rejection.cause, Cause::SameChange { .. }),
        _ => false,
    };
    status
        .known
        .stage
        .held_back
        .iter()
        .any(|held| is_same_change(&held.wait))
        || (status.holds_successor() && status.codes().contains(&Code::FAILED_COMMIT))
}
