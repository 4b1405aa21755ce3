//! The operator's actions, and the checks of N1 to N7 on each of them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use treekeeper_controller::store::pauses;
use treekeeper_controller::{Connection as _, Runtime as _, Service as _};
use treekeeper_convergence::roster::remember_host;
use treekeeper_model::cluster::{Drained, RosterEntry, StateNode};
use treekeeper_model::pauses::{Hold, Pause};
use treekeeper_model::{Observed, Revision};
use treekeeper_promotion::{LedgerChange, VerdictState};
use treekeeper_report::fleet::FleetReport;
use treekeeper_report::hint::Invocation;
use treekeeper_report::status::next_steps;
use treekeeper_status::{ClusterStatus, Kind, State};
use treekeeper_sync::action::{Action, Override, Overrides, PauseBody, Step, StepKind, SyncBody};
use treekeeper_sync::gate::Blame;
use treekeeper_sync::intervention::Command;

use crate::actors::{self, Fleet, Hardware, Scene, Service};
use crate::checker::Who;
use crate::pipeline::incident::change_ledger;
use crate::pipeline::{author, operator};
use crate::planted::Planted;
use crate::process::Clock;
use crate::repository::Ancestry;
use crate::sabotage::Bug;
use crate::time::{MILLISECOND, Micros, SECOND};

/// The time in which a deployment gets its verdict and its response.
pub(super) const SETTLE: Micros = 4 * SECOND;

/// The operator, and what has been seen to fail.
pub(super) struct OnCall {
    pub fleet: Rc<Fleet>,
    /// The clusters and the numbers of the bad values that have failed in them.
    failed: BTreeSet<(usize, u64)>,
    /// The commits that have failed in any cluster, and are therefore suspect in the others.
    suspects: BTreeSet<Revision>,
    /// By cluster: the last commit with which it was `ok`, unless an operator or a restore has gone back since.
    pub proven: BTreeMap<usize, Revision>,
}

impl OnCall {
    /// Returns an operator who has seen nothing yet.
    pub(super) fn new(fleet: Rc<Fleet>) -> OnCall {
        OnCall {
            fleet,
            failed: BTreeSet::new(),
            suspects: BTreeSet::new(),
            proven: BTreeMap::new(),
        }
    }

    pub(super) fn scene(&self, cluster: usize) -> Rc<Scene> {
        Rc::clone(&self.fleet.clusters[cluster].scene)
    }

    pub(super) fn status(&self, cluster: usize) -> ClusterStatus {
        let status = self.scene(0).daemons.statuses.borrow()[&cluster].clone();
        match self.scene(0).setting.bug {
            Some(Bug::CommitBlamedForHost) => status.amended(|known| {
                if let Some((reading, _)) = &mut known.cluster
                    && let Some(failure) = &mut Arc::make_mut(&mut reading.observation).convergence.failure
                {
                    failure.blame = Blame::Commit;
                }
            }),
            Some(Bug::HostsBlamedForCommit) => status.amended(|known| {
                if let Some((reading, _)) = &mut known.cluster
                    && let Observed::Known(StateNode::Present(state, _)) =
                        &mut Arc::make_mut(&mut reading.observation).cluster.state
                    && let Some(undone) = &mut state.undone
                {
                    undone.have_hosts_failed_again = true;
                }
            }),
            _ => status,
        }
    }

    pub(super) fn blame(&self, invariant: &'static str, cluster: usize, what: &str) {
        let status = self.status(cluster);
        let kinds: Vec<Kind> = status.conditions.iter().map(Kind::from).collect();
        let steps: Vec<String> = status
            .decision()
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

    /// Returns the clusters of a cluster's stage.
    fn stage_of(&self, cluster: usize) -> Vec<usize> {
        let stage = |cluster: usize| Some(&self.fleet.clusters[cluster].rules.stage.as_ref()?.name);
        let clusters = 0..self.fleet.clusters.len();
        clusters.filter(|other| stage(*other) == stage(cluster)).collect()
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

    /// N7: returns whether a commit is an ancestor of the last one that has passed and is not suspect.
    fn is_behind_proven(&self, cluster: usize, commit: &str) -> bool {
        self.proven.get(&cluster).is_some_and(|proven| {
            let ancestry = self.scene(0).repository.ancestry(commit, proven.as_str());
            ancestry == Ancestry::Ancestor && !self.suspects.contains(proven)
        })
    }

    /// Waits for the daemon, and then notes the failures and checks N1 and N7.
    pub(super) async fn settle(&mut self) {
        let scene = self.scene(0);
        scene.world.sleep(SETTLE).await;
        for cluster in 0..self.fleet.clusters.len() {
            let status = self.status(cluster);
            self.check_attribution(cluster, &status);
            if let Some(verdict) = status
                .verdict()
                .filter(|verdict| verdict.state == VerdictState::Failed)
            {
                self.suspects.insert(verdict.commit.clone());
                for value in self.bad_values(verdict.commit.as_str()) {
                    self.failed.insert((cluster, value));
                }
            }
        }

        for cluster in 0..self.fleet.clusters.len() {
            let status = self.status(cluster);
            let Some(commit) = status.commit() else {
                continue;
            };
            if self.is_behind_proven(cluster, commit.as_str()) {
                self.blame(
                    "N7",
                    cluster,
                    "the cluster has gone behind a commit that has passed",
                );
            }
            if status.state() == State::Ok {
                self.proven.insert(cluster, commit.clone());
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

    /// N11: a failure names a commit for a znode only if the commit has changed that znode.
    fn check_attribution(&self, cluster: usize, status: &ClusterStatus) {
        let scene = self.scene(0);
        let changes = status
            .failed_change()
            .into_iter()
            .flat_map(|change| change.changes.iter().flatten());
        for change in changes {
            let Some(commit) = change
                .commit
                .as_ref()
                .and_then(|id| scene.repository.get(id.as_str()))
            else {
                continue;
            };
            let parent = commit.parent.as_ref().and_then(|id| scene.repository.get(id));
            let is_unchanged = |path: &String| {
                parent.as_ref().and_then(|parent| parent.desired.nodes.get(path))
                    == commit.desired.nodes.get(path)
            };
            scene.world.count("on call: attributed commits");
            if change.znodes.iter().any(is_unchanged) {
                self.blame(
                    "N11",
                    cluster,
                    "a commit is named for a znode that it has not changed",
                );
            }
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
        let now = scene.daemons.clock.borrow().as_ref()?.time();
        let report = FleetReport::of(&facts, &statuses, now);
        let mut rows = report.stages.iter().flat_map(|stage| &stage.clusters);
        let differing = rows.find(|row| {
            let status = &statuses[&row.name];
            row.state != status.state() || row.next_steps != next_steps(status, &Invocation::default())
        })?;
        facts
            .members
            .iter()
            .position(|member| member.name == differing.name)
    }

    /// Runs an action as the API would.
    pub(super) async fn run(&self, cluster: usize, action: Action) {
        let scene = self.scene(cluster);
        scene.world.change_machine();
        match action {
            Action::Stop => {
                drop(actors::act(&scene, Who::Operator, Command::Stop { reason: None }, false).await)
            }
            Action::Pause(PauseBody(Hold::Hosts)) => {
                drop(actors::act(&scene, Who::Operator, Command::Pause { reason: None }, false).await)
            }
            Action::Resume(body) => {
                let resume = Command::of(&Action::Resume(body), None).expect("a resume is an intervention");
                actors::act(&scene, Who::Resume, resume, false).await;
            }
            Action::Drain(body) => {
                // The operator first stops the agent, also before replacing its machine.
                scene.machines.set(&body.host, Hardware::Off);
                scene.world.sleep(2 * SECOND).await;
                if let Ok(connection) = Service::of_command(&self.fleet, cluster).connect().await {
                    let drain = |entry: Option<RosterEntry>, _| {
                        Some(RosterEntry {
                            drained: (!body.end).then(Drained::default),
                            ..entry?
                        })
                    };
                    let _ = remember_host(connection.session(), &body.host, drain).await;
                    connection.close().await;
                }
            }
            Action::Retry(body) => {
                let retry = LedgerChange::Retry(vec![crate::git::revision(&body.commit)]);
                let now = Clock::of(&scene.world).time();
                self.fleet
                    .checker
                    .iter()
                    .for_each(|checker| checker.borrow_mut().retry(&body.commit));
                for member in self.stage_of(cluster) {
                    change_ledger(&self.fleet, member, |ledger, reading| {
                        ledger.apply("", &retry, reading, now)
                    })
                    .await;
                }
            }
            Action::Unpin => {
                // The step says to unpin once the branch has a fix.
                author::push_good(&scene);
                actors::unpin(&scene).await;
            }
            Action::Approve(_) => operator::approve(&self.fleet).await,
            Action::Pause(PauseBody(hold)) => {
                let at = Clock::of(&scene.world).time();
                let pause = Pause {
                    hold: hold.map_end(|end| end.time(at)),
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

    /// Syncs with `--allow-rewind` as the manual says, whatever the screen offers.
    pub(super) async fn accept_force_push(&mut self, cluster: usize) {
        // During a pause, only a sync that names its commit runs.
        let status = self.status(cluster);
        let is_paused = status.has(Kind::SyncsPaused) || status.has(Kind::HostsPaused);
        let named = if is_paused { status.target() } else { None };
        let accept = SyncBody {
            revision: named.map(ToString::to_string),
            overrides: Overrides::from_iter([Override::AllowRewind]),
            ..SyncBody::default()
        };
        let of_manual = Step::new(StepKind::Decide, "accept the force push");
        self.take(cluster, &of_manual, &Action::Sync(accept)).await
    }

    /// N3: a retry in `cluster` lifts the failures of a commit in its whole stage. Only the machines that the story has
    /// broken can excuse a failure, or elsewhere a value that has done no harm there.
    fn check_retry(&mut self, cluster: usize, commit: &str) {
        for member in self.stage_of(cluster) {
            let scene = self.scene(member);
            let is_explained = member != cluster || scene.machines.are_at_fault_for(commit);
            let is_live = scene.world.with_checker(|checker| checker.is_at(commit));
            for value in self.bad_values(commit) {
                if is_explained && !scene.world.with_checker(|checker| checker.has_complaint(value)) {
                    self.failed.remove(&(member, value));
                } else if self.failed.contains(&(member, value)) && !is_live {
                    self.blame("N3", member, "the retry deploys a failed value");
                }
            }
        }
    }

    /// Runs the action of a step, and checks N3 to N5, N7 and N16.
    pub(super) async fn take(&mut self, cluster: usize, step: &Step, action: &Action) {
        let world = self.scene(cluster).world.clone();
        let before = self.status(cluster);
        let (named, count) = match action {
            Action::Rollback(rollback) => (Some(rollback.target.as_str()), "on call: rollbacks"),
            Action::Sync(sync) => (sync.revision.as_deref(), "on call: syncs"),
            _ => (None, "on call: decisions"),
        };
        world.count(count);
        if let Action::Retry(retry) = action {
            self.check_retry(cluster, &retry.commit);
        }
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
        if named.is_some_and(|commit| self.is_behind_proven(cluster, commit)) {
            self.blame("N7", cluster, "the step goes behind a commit that has passed");
        }
        let is_bound = named.is_some()
            && named == step.commit.as_ref().map(Revision::as_str)
            && !step.consequences.is_empty();
        if step
            .run()
            .is_some_and(|offered| offered.overrides().overrides_anything())
            && !is_bound
        {
            self.blame("N4", cluster, "the override is not bound to its commit");
        }

        let was_failed =
            before.has(Kind::Stopped) && before.commit().is_some_and(|commit| has_failed(commit.as_str()));
        let harmful = world.with_checker(|checker| checker.harmful());
        self.run(cluster, action.clone()).await;
        self.settle().await;
        // Some decisions follow a repair, which this operator leaves to the end of the story.
        let is_same = self.status(cluster).decision().first() == Some(step);
        if is_same && !before.has(Kind::HostsBroken) {
            self.blame("N16", cluster, "the first step is back after it was followed");
        }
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
