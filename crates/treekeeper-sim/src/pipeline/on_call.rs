//! The law of next steps: after any sequence of ordinary events, an operator who does what the screen says is safe.
//!
//! - N1: the status and the fleet show the same word and the same first step.
//! - N2: every state but `ok` has a step, and at most five steps lead to `ok`, a wait or a decision.
//! - N3: no step deploys a value that has failed in the cluster.
//! - N4: a step with an override names its commit and a consequence.
//! - N5: no step lifts a stop and leaves a failed value live.
//! - N6: with the decisions taken and git back, every cluster ends at `ok`.

use std::collections::BTreeSet;
use std::rc::Rc;

use treekeeper_core::action::{
    Action, HealBody, PauseBody, RollbackBody, Step, StepAction, StepKind, Subject,
};
use treekeeper_core::controller::store::pauses;
use treekeeper_core::controller::{Connection as _, Runtime as _, Service as _};
use treekeeper_core::intervention::Command;
use treekeeper_core::model::Revision;
use treekeeper_core::model::pauses::{Hold, Pause};
use treekeeper_core::promotion::VerdictState;
use treekeeper_core::report::fleet::FleetReport;
use treekeeper_core::report::hint::Invocation;
use treekeeper_core::report::status::{ClusterCondition, ClusterStatus, Kind};

use super::{author, operator};
use crate::actors::{self, Fleet, Plain, Scene, Service};
use crate::checker::Who;
use crate::planted::{Harm, Planted};
use crate::process::Clock;
use crate::time::{MILLISECOND, Micros, SECOND};

/// The time in which a deployment gets its verdict and its response.
const SETTLE: Micros = 4 * SECOND;
const ACTS_MAX: usize = 5;
const ROUNDS_MAX: usize = 15;

/// The operator, and what has been seen to fail.
struct OnCall {
    fleet: Rc<Fleet>,
    /// The clusters and the numbers of the bad values that have failed in them.
    failed: BTreeSet<(usize, u64)>,
}

/// Deploys a first commit, causes a few events, and follows the steps.
pub(super) async fn story(fleet: Rc<Fleet>) {
    let world = fleet.clusters[0].scene.world.clone();
    world.spawn("replica", actors::replica(Rc::clone(&fleet), 0));
    let mut on_call = OnCall {
        fleet,
        failed: BTreeSet::new(),
    };

    on_call.follow_to_the_end().await;
    for _ in 0..world.between(1, 6) {
        Box::pin(on_call.cause_event()).await;
        on_call.settle().await;
    }
    on_call.follow_to_the_end().await;
}

impl OnCall {
    fn scene(&self, cluster: usize) -> Rc<Scene> {
        Rc::clone(&self.fleet.clusters[cluster].scene)
    }

    fn status(&self, cluster: usize) -> ClusterStatus {
        self.scene(0).daemons.statuses.borrow()[&cluster].clone()
    }

    fn blame(&self, invariant: &'static str, cluster: usize, what: &str) {
        let status = self.status(cluster);
        let kinds: Vec<Kind> = status.conditions.iter().map(Kind::from).collect();
        let steps: Vec<String> = status
            .steps()
            .iter()
            .map(|step| step.phrase().to_string())
            .collect();
        self.scene(0).world.with_checker(|checker| {
            checker.blame(
                invariant,
                format!("cluster {cluster}: {what}: {kinds:?} {steps:?}"),
            )
        });
    }

    /// Returns the numbers of a commit's bad values.
    fn bad_values(&self, commit: &str) -> Vec<u64> {
        let commit = self.scene(0).repository.get(commit);
        commit
            .iter()
            .flat_map(|commit| commit.desired.nodes.values())
            .filter_map(Planted::among)
            .map(|planted| planted.number)
            .collect()
    }

    /// Waits for the daemon, and then notes the failures and checks N1.
    async fn settle(&mut self) {
        let scene = self.scene(0);
        scene.world.sleep(SETTLE).await;
        for cluster in 0..self.fleet.clusters.len() {
            let status = self.status(cluster);
            if let Some(verdict) = status
                .verdict()
                .filter(|verdict| verdict.state == VerdictState::Failed)
            {
                self.failed.extend(
                    self.bad_values(verdict.commit.as_str())
                        .into_iter()
                        .map(|value| (cluster, value)),
                );
            }
        }

        // A daemon publishes a decision of the stage a moment after the fleet has it.
        for _ in 0..10 {
            if self.disagreement().is_none() {
                return;
            }
            scene.world.sleep(130 * MILLISECOND).await;
        }
        if let Some(cluster) = self.disagreement() {
            self.blame("N1", cluster, "the fleet shows something else");
        }
    }

    /// Returns a cluster whose status differs from its row in the fleet.
    fn disagreement(&self) -> Option<usize> {
        let scene = self.scene(0);
        let facts = scene.daemons.promoter.borrow().as_ref()?.facts();
        let statuses = facts
            .members
            .iter()
            .enumerate()
            .map(|(cluster, member)| (member.name.clone(), self.status(cluster)))
            .collect();
        let report = FleetReport::of(&facts, &statuses, Clock::of(&scene.world).time());
        let mut rows = report.stages.iter().flat_map(|stage| &stage.clusters);
        let differing = rows.find(|row| {
            let status = &statuses[&row.name];
            row.state != status.word() || row.next_steps != status.next_steps(&Invocation::default())
        })?;
        facts
            .members
            .iter()
            .position(|member| member.name == differing.name)
    }

    async fn cause_event(&self) {
        let fleet = &self.fleet;
        let cluster = self.scene(0).world.below(fleet.clusters.len() as u64) as usize;
        let scene = &self.scene(cluster);
        match scene.world.below(12) {
            0 => drop(author::push_good(scene)),
            1..=3 => author::push_bad(fleet, Harm::Unhealthy),
            4 => author::push_quiet(scene),
            5 => {
                let client = Plain::open(scene, Who::OtherClient, SECOND).await;
                client.set(author::PATHS[0], br#"{"value":"by hand"}"#, -1).await;
                client.close().await;
            }
            6 => drop(actors::act(scene, Who::Operator, Command::Stop { reason: None }, false).await),
            7 => self.pause_syncs(cluster).await,
            8 => {
                self.run(
                    cluster,
                    Action::Rollback(RollbackBody::new("1".to_owned(), Default::default())),
                )
                .await
            }
            9 => self.run(cluster, Action::Sync(Default::default())).await,
            10 => scene.world.with(|inner| inner.rates.git = 1_000),
            _ => self.interrupt_sync(cluster).await,
        }
    }

    /// Kills the daemon between two batches, and keeps its successor from finishing them.
    async fn interrupt_sync(&self, cluster: usize) {
        let scene = self.scene(cluster);
        author::push_large(&scene);
        for _ in 0..1_000 {
            scene.world.sleep(MILLISECOND).await;
            if scene.world.with_checker(|checker| checker.is_held()) {
                scene.daemons.kills.set(Some(0));
                self.pause_syncs(cluster).await;
                // The sessions of the old process have to expire.
                return scene.world.sleep(2 * SETTLE).await;
            }
        }
    }

    async fn pause_syncs(&self, cluster: usize) {
        let until = Clock::of(&self.scene(0).world).time() + std::time::Duration::from_secs(24 * 60 * 60);
        self.run(cluster, Action::Pause(PauseBody(Hold::Sync { until })))
            .await;
    }

    /// Runs an action as the API would.
    async fn run(&self, cluster: usize, action: Action) {
        let scene = self.scene(cluster);
        match action {
            Action::Resume(_) => drop(
                actors::act(
                    &scene,
                    Who::Resume,
                    Command::Resume {
                        version: None,
                        force: false,
                    },
                    false,
                )
                .await,
            ),
            Action::Unpin => {
                // The step says to unpin once the branch has a fix.
                author::push_good(&scene);
                actors::unpin(&scene).await;
            }
            Action::Approve(_) => operator::approve(&self.fleet).await,
            Action::Pause(PauseBody(hold)) => {
                let at = Clock::of(&scene.world).time();
                let pause = Pause {
                    hold,
                    by: "operator".to_owned(),
                    reason: None,
                    at,
                };
                if let Ok(connection) = Service::of_command(&self.fleet, cluster).connect().await {
                    let _ =
                        pauses::update(connection.session(), |stored| stored.with(pause.clone(), at)).await;
                    connection.close().await;
                }
            }
            queued => drop(operator::submit(&self.fleet, cluster, queued).await),
        }
    }

    /// Follows each cluster's steps, and takes its decisions, until all are `ok`.
    async fn follow_to_the_end(&mut self) {
        let world = self.scene(0).world.clone();
        let mut open = 0;
        for round in 0..ROUNDS_MAX {
            self.settle().await;
            let mut clusters = 0..self.fleet.clusters.len();
            let Some(first) = clusters.find(|cluster| self.status(*cluster).word() != ClusterCondition::Ok)
            else {
                return;
            };
            open = first;
            for cluster in first..self.fleet.clusters.len() {
                Box::pin(self.follow(cluster)).await;
            }
            if round == 1 {
                world.with(|inner| inner.rates.git = 0);
            }
        }
        self.blame("N6", open, "the steps do not lead to ok");
    }

    /// Follows the first step that acts until there is a wait or a decision, and takes that decision.
    async fn follow(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        for _ in 0..=ACTS_MAX {
            let status = self.status(cluster);
            let steps = status.steps();
            if status.has(Kind::Applying) {
                scene.world.count("on call: incomplete syncs");
            }
            let Some(step) = steps.iter().find_map(after_looking) else {
                if steps.is_empty() && status.word() != ClusterCondition::Ok {
                    self.blame("N2", cluster, "there is no step");
                }
                return;
            };

            scene
                .world
                .trace(|| format!("cluster {cluster} follows: {}", step.phrase()));
            match (step.kind, &step.action) {
                (StepKind::Override, _) => return self.blame("N2", cluster, "an override comes first"),
                (_, Some(StepAction::Run(action))) => self.take(cluster, &step, action).await,
                (_, Some(StepAction::Capture(_))) => {
                    self.run(cluster, Action::Heal(HealBody::default())).await
                }
                (_, Some(StepAction::Show(Subject::NewStatus))) => drop(author::push_good(&scene)),
                // A step outside treekeeper names the znodes that a rollback has left.
                (StepKind::Decide, None) => drop(operator::recover(&self.fleet, false).await),
                _ => scene.world.count("on call: waits"),
            }
            if step.kind != StepKind::Act {
                return;
            }
        }
        self.blame("N2", cluster, "five steps were not enough");
    }

    /// Runs the action of a step, and checks N3 to N5.
    async fn take(&mut self, cluster: usize, step: &Step, action: &Action) {
        let world = self.scene(cluster).world.clone();
        let before = self.status(cluster);
        let (named, count) = match action {
            Action::Rollback(rollback) => (Some(rollback.target.as_str()), "on call: rollbacks"),
            Action::Sync(sync) => (sync.revision.as_deref(), "on call: syncs"),
            _ => (None, "on call: decisions"),
        };
        world.count(count);
        let has_failed = |commit: &str| {
            self.bad_values(commit)
                .iter()
                .any(|value| self.failed.contains(&(cluster, *value)))
        };
        if action.takes_lock()
            && named
                .or(before.target().map(Revision::as_str))
                .is_some_and(has_failed)
        {
            self.blame("N3", cluster, "the step deploys a failed value");
        }
        let is_bound = named.is_some()
            && named == step.commit.as_ref().map(Revision::as_str)
            && !step.consequences.is_empty();
        if action.overrides().overrides_anything() && !is_bound {
            self.blame("N4", cluster, "the override is not bound to its commit");
        }

        let was_failed =
            before.has(Kind::Stopped) && before.commit().is_some_and(|commit| has_failed(commit.as_str()));
        let harmful = world.with_checker(|checker| checker.harmful());
        self.run(cluster, action.clone()).await;
        self.settle().await;
        if was_failed && !self.status(cluster).has(Kind::Stopped) {
            world.count("on call: stops over failed trees lifted");
            if world
                .with_checker(|checker| checker.harmful())
                .iter()
                .any(|live| harmful.contains(live))
            {
                self.blame("N5", cluster, "the stop is lifted, and the failed value is live");
            }
        }
    }
}

/// Returns a step unless it only shows something. The preview of a rollback that prunes ends in that rollback.
fn after_looking(step: &Step) -> Option<Step> {
    match &step.action {
        Some(StepAction::Show(Subject::Rollback(rollback))) if rollback.prune_roots => {
            let rollback = RollbackBody {
                allow_delete: Some(1_000),
                ..RollbackBody::clone(rollback)
            };
            Some(Step {
                kind: StepKind::Decide,
                ..step.clone().running(Action::Rollback(rollback))
            })
        }
        _ => (step.kind != StepKind::Inspect).then(|| step.clone()),
    }
}
