//! The ordinary events after which an operator follows the steps.

use std::rc::Rc;
use std::time::Duration;

use memkeeper::database::Restored;
use treekeeper_model::pauses::Hold;
use treekeeper_promotion::VerdictState;
use treekeeper_status::Kind;
use treekeeper_sync::action::{Action, DrainBody, PauseBody, PauseEnd, ResumeBody, RollbackBody};
use treekeeper_sync::gate::Expected;

use super::operator::{OnCall, SETTLE};
use crate::actors::{self, Hardware, Plain, Scene};
use crate::checker::{Limits, Who};
use crate::pipeline::author;
use crate::planted::{Harm, Planted};
use crate::time::{MILLISECOND, SECOND};

/// The hosts that a cluster with hosts begins with. Only the last one meets faults.
pub(in crate::pipeline) const HOSTS: [&str; 2] = ["web-1", "web-2"];

/// Starts the agent of a host on a machine that has never deployed.
pub(super) fn start_host(scene: &Rc<Scene>, name: &str, hardware: Hardware) {
    let place = scene.machines.add(name, hardware);
    let host = actors::host(
        Rc::clone(scene),
        name.to_owned(),
        place.clone(),
        Limits::default(),
    );
    scene.world.spawn(&place, host);
}

impl OnCall {
    /// Causes a random event in a random cluster.
    pub(super) async fn cause_event(&mut self) {
        let fleet = &Rc::clone(&self.fleet);
        let cluster = self.scene(0).world.below(fleet.clusters.len() as u64) as usize;
        let scene = &self.scene(cluster);
        let event = scene.world.below(if scene.machines.is_empty() { 22 } else { 30 });
        scene
            .world
            .trace(|| format!("event {event} in cluster {cluster}"));

        match event {
            1..=3 if fleet.clusters[cluster].rules.has_probe => author::push_bad(fleet, Harm::Unhealthy),
            0..=3 => drop(author::push_good(scene)),
            4 => author::push_quiet(scene),
            5 => {
                let client = Plain::open(scene, Who::OtherClient, SECOND).await;
                client.set(author::PATHS[0], br#"{"value":"by hand"}"#, -1).await;
                client.close().await;
            }
            6 => self.run(cluster, Action::Stop).await,
            7 => self.run(cluster, self.pause_of_syncs()).await,
            8 if scene.world.below(2) == 0 => self.roll_back_with_only_the_url(cluster).await,
            8 => {
                self.proven.remove(&cluster);
                let rollback = RollbackBody::new("1".to_owned(), Default::default());
                self.run(cluster, Action::Rollback(rollback)).await;
            }
            9 if scene.world.below(2) == 0 => self.sync_with_only_the_url(cluster).await,
            9 => self.run(cluster, Action::Sync(Default::default())).await,
            10 => scene.world.with(|inner| inner.rates.git = 1_000),
            11 => self.interrupt_sync(cluster).await,
            12 => author::push_amended(scene),
            13 => author::push_other_service(scene),
            14 => self.hold_during_fetch(cluster).await,
            15 => self.restore_servers(cluster).await,
            16 => self.fail_among_other_commits().await,
            17 => self.push_several(),
            18 => self.roll_back_needlessly(cluster).await,
            19 => self.remove_key_beside_another(cluster).await,
            20 => self.amend_deployed_commit(cluster).await,
            21 => self.push_over_manual_rollback(cluster).await,
            22 | 23 => self.join_broken(cluster).await,
            24 | 25 => {
                scene.machines.set(HOSTS[1], Hardware::Broken);
                author::push_good(scene);
            }
            26 => {
                scene.machines.set(HOSTS[1], Hardware::Dying);
                author::push_good(scene);
            }
            27 => {
                author::push_bad_for(fleet, Harm::Undeployable, 0);
                self.follow_to_the_end().await;
            }
            28 => self.fail_for_different_causes().await,
            _ => {
                let host = HOSTS[1].to_owned();
                self.run(cluster, Action::Drain(DrainBody { host, end: false }))
                    .await;
            }
        }
    }

    /// Pushes up to five commits at once. With a health check, any of them is bad.
    fn push_several(&self) {
        let scene = self.scene(0);
        for _ in 0..scene.world.below(3) {
            author::push_good(&scene);
        }
        if self.fleet.clusters[0].rules.has_probe {
            author::push_bad(&self.fleet, Harm::Unhealthy);
        }
        for _ in 0..scene.world.below(3) {
            author::push_other_service_over(&scene, &scene.repository.tip());
        }
    }

    /// N12: after the rollback of a good commit, the steps offer a way to deploy that commit again.
    async fn roll_back_needlessly(&mut self, cluster: usize) {
        author::push_good(&self.scene(cluster));
        self.follow_to_the_end().await;
        self.proven.remove(&cluster);
        self.run(
            cluster,
            Action::Rollback(RollbackBody::new("1".to_owned(), Default::default())),
        )
        .await;
        self.settle().await;

        let status = self.status(cluster);
        if !status.has(Kind::Pinned) {
            return;
        }
        self.scene(0).world.count("on call: needless rollbacks");
        let offers_retry = status
            .decision()
            .iter()
            .any(|step| matches!(step.run(), Some(Action::Retry(_))));
        if self.fleet.clusters[cluster].rules.is_in_stage && !offers_retry {
            self.blame(
                "N12",
                cluster,
                "the stage keeps the commit out, and no retry is offered",
            );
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
                self.run(cluster, self.pause_of_syncs()).await;
                // The sessions of the old process have to expire.
                return scene.world.sleep(2 * SETTLE).await;
            }
        }
    }

    /// Adds a broken host, or replaces a listed one by a broken machine.
    async fn join_broken(&self, cluster: usize) {
        let scene = &self.scene(cluster);
        let is_listed = matches!(scene.setting.hosts.expected, Expected::Listed(_));
        let name = if is_listed { HOSTS[1] } else { "web-3" };
        self.run(
            cluster,
            Action::Drain(DrainBody {
                host: name.to_owned(),
                end: true,
            }),
        )
        .await;
        start_host(scene, name, Hardware::Broken);
    }

    /// N8: sets a hold while the daemon waits for git, and then pushes a commit.
    async fn hold_during_fetch(&mut self, cluster: usize) {
        self.follow_to_the_end().await;
        let scene = self.scene(cluster);
        scene.daemons.hooks.set(());
        scene.world.sleep(scene.world.between(1, 40) * MILLISECOND).await;

        let (hold, kind) = self.any_hold();
        self.run(cluster, hold).await;
        let later = author::push_good(&scene);
        self.settle().await;

        scene.world.count("on call: holds during a fetch");
        if scene.world.with_checker(|checker| checker.is_at(&later.revision))
            || !self.status(cluster).has(kind)
        {
            self.blame("N8", cluster, "a confirmed hold did not hold");
        }
    }

    /// N9: restores a copy that lacks a hold, and often a sync. The daemon and the agents may restart meanwhile.
    async fn restore_servers(&mut self, cluster: usize) {
        self.follow_to_the_end().await;
        let scene = self.scene(cluster);
        let world = &scene.world;
        let copy = world.back_up();
        if world.below(3) > 0 {
            author::push_good(&scene);
            self.follow_to_the_end().await;
        }
        self.run(cluster, self.any_hold().0).await;
        self.settle().await;

        let deploys = scene.machines.deploys();
        if world.below(2) == 0 {
            scene.daemons.kills.set(Some(0));
            scene.machines.set(HOSTS[0], Hardware::Restarting);
        }
        world.restore(&copy, Restored::Ensemble, 2 * SECOND).await;
        self.proven.remove(&cluster);
        world.sleep(3 * SETTLE).await;
        self.run(cluster, Action::Resume(ResumeBody::default())).await;
        self.settle().await;

        world.count("on call: restores");
        if scene.machines.deploys() != deploys {
            self.blame("N9", cluster, "a host has deployed the version of the copy");
        }
        if !self.status(cluster).has(Kind::SyncsPaused) {
            self.blame("N9", cluster, "the daemon has not noticed the restore");
        }
    }

    /// N10: a bad commit is deployed with a quiet one. An unrelated commit follows its rollback, and then its revert.
    async fn fail_among_other_commits(&mut self) {
        self.follow_to_the_end().await;
        let scene = self.scene(0);
        let good = scene.repository.tip();
        if !self.fleet.clusters[0].rules.has_probe
            || good
                .desired
                .nodes
                .values()
                .any(|node| Planted::among(node).is_some())
        {
            return;
        }
        author::push_bad(&self.fleet, Harm::Unhealthy);
        let bad = scene.repository.tip();
        author::push_quiet(&scene);
        self.settle().await;
        self.settle().await;

        let status = self.status(0);
        let Some(failed) = status
            .verdict()
            .filter(|verdict| verdict.state == VerdictState::Failed)
        else {
            return;
        };
        if status
            .failed_change()
            .is_none_or(|change| !change.commits.contains(&crate::git::revision(&bad.revision)))
        {
            self.blame("N10", 0, "the failure does not name the bad commit");
        }
        if failed
            .rolled_back_to
            .as_ref()
            .is_some_and(|target| target.as_str() == good.revision)
        {
            scene
                .world
                .count("on call: unrelated commits over a failed change");
            author::push_other_service_over(&scene, &bad);
            self.settle().await;
            if self
                .status(0)
                .verdict()
                .is_none_or(|verdict| verdict.commit != failed.commit)
            {
                self.blame("N10", 0, "an unrelated commit has brought the failed change back");
            }
        }

        author::push_other_service_over(&scene, &good);
        self.follow_to_the_end().await;
    }

    /// Draws a hold, and returns it with the condition that shows it.
    fn any_hold(&self) -> (Action, Kind) {
        match self.scene(0).world.below(3) {
            0 => (Action::Stop, Kind::Stopped),
            1 => (Action::Pause(PauseBody(Hold::Hosts)), Kind::HostsPaused),
            _ => (self.pause_of_syncs(), Kind::SyncsPaused),
        }
    }

    fn pause_of_syncs(&self) -> Action {
        let until = PauseEnd::After(Duration::from_secs(24 * 60 * 60));
        Action::Pause(PauseBody(Hold::Sync { until }))
    }
}
