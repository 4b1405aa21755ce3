//! The events after which the story knows the truth of a verdict, a warning, a manual edit or a colleague's command
//! (N13 to N15, N18).

use memkeeper::database::CreateMode;
use treekeeper_controller::admission::{SyncRequest, Trigger};
use treekeeper_controller::{Connection as _, Run, Service as _, deploy};
use treekeeper_model::OnDrift;
use treekeeper_status::Kind;
use treekeeper_sync::action::{Action, Overrides, RollbackBody};
use treekeeper_sync::operation::{Mode, Outcome, Receipt};

use super::events::HOSTS;
use super::operator::OnCall;
use crate::actors::{Hardware, Plain, Service};
use crate::checker::{Checker, Who};
use crate::pipeline::{author, colleague, operator};
use crate::planted::Harm;
use crate::process::Token;
use crate::time::SECOND;

/// A znode that every commit defines, and that none changes.
const UNCHANGED: &str = "/app/configs";

impl OnCall {
    /// N13: a commit removes a group in which another client has a key. Nobody writes after its sync.
    pub(super) async fn remove_key_beside_another(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        author::push_group(&scene);
        self.follow_to_the_end().await;

        let client = Plain::open(&scene, Who::OtherClient, SECOND).await;
        let theirs = format!("{}/theirs", author::GROUP);
        client.create(&theirs, b"{}", CreateMode::Persistent).await;
        client.close().await;
        author::push_without_group(&scene);
        self.settle().await;

        let status = self.status(cluster);
        if status
            .commit()
            .is_some_and(|commit| commit.as_str() == scene.repository.tip().revision)
        {
            scene.world.count("on call: removed keys");
            if status.verdict().is_some_and(|verdict| verdict.differs.is_some()) {
                self.blame("N13", cluster, "the verdict waits for a write that nobody made");
            }
        }
    }

    /// N14: the deployed commit is amended. Its changes are still told from a manual edit, which `keep` spares.
    pub(super) async fn amend_deployed_commit(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        author::push_good(&scene);
        self.follow_to_the_end().await;

        let client = Plain::open(&scene, Who::OtherClient, SECOND).await;
        client.set(UNCHANGED, br#"{"value":"by hand"}"#, -1).await;
        client.close().await;
        author::push_amended(&scene);
        self.settle().await;
        self.accept_force_push(cluster).await;
        self.settle().await;

        let amended = scene.repository.tip();
        if self.fleet.clusters[cluster].on_drift == OnDrift::Keep
            && scene
                .world
                .with_checker(|checker| checker.is_at(&amended.revision))
        {
            scene.world.count("on call: amended commits");
            if !self.status(cluster).has(Kind::Drifted) {
                self.blame("N14", cluster, "the sync has overwritten a manual edit");
            }
        }
    }

    /// N15: after a rollback by hand, the plan of an unrelated commit warns that the change returns.
    pub(super) async fn push_over_manual_rollback(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        author::push_good(&scene);
        self.follow_to_the_end().await;
        let undone = author::push_good(&scene);
        self.follow_to_the_end().await;
        if scene.repository.tip().revision != undone.revision {
            return;
        }

        self.proven.remove(&cluster);
        let rollback = RollbackBody::new("1".to_owned(), Overrides::default());
        self.run(cluster, Action::Rollback(rollback)).await;
        self.settle().await;
        author::push_other_service_over(&scene, &undone);
        self.settle().await;

        if self.status(cluster).has(Kind::Pinned)
            && let Some(plan) = self.plan(cluster).await
        {
            scene.world.count("on call: plans after a rollback by hand");
            if !plan.warnings.iter().any(|warning| warning.contains("/app/")) {
                self.blame("N15", cluster, "the plan brings a change back without a warning");
            }
        }
    }

    /// P15: a colleague with only the URL syncs a new commit before the daemon has seen it.
    pub(super) async fn sync_with_only_the_url(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        author::push_good(&scene);
        scene.world.change_machine();
        colleague::sync(&self.fleet, cluster).await;
    }

    /// N18, P12: a colleague with only the URL can roll back, and the daemon then reloads Solr.
    pub(super) async fn roll_back_with_only_the_url(&mut self, cluster: usize) {
        let scene = self.scene(cluster);
        self.follow_to_the_end().await;
        let commit = author::push_for_solr(&scene);
        self.follow_to_the_end().await;
        let is_deployed = scene
            .world
            .with_checker(|checker| checker.is_at(&commit.revision));
        if !is_deployed || scene.world.with(|inner| inner.rates.git) > 0 {
            return;
        }

        self.proven.remove(&cluster);
        scene.world.change_machine();
        let outcome = colleague::roll_back(&self.fleet, cluster)
            .await
            .map(|it| it.outcome);
        if !matches!(outcome, Some(Outcome::Applied)) {
            return self.blame("N18", cluster, &format!("the rollback ends with {outcome:?}"));
        }

        self.settle().await;
        if scene.setting.reloads {
            scene
                .world
                .count("on call: reloads after a rollback with only the URL");
            scene.world.with_checker(Checker::judge_reloads);
        }
    }

    /// A bad commit meets a broken machine in one cluster of the first stage, and the health check in the other.
    pub(super) async fn fail_for_different_causes(&mut self) {
        if self.fleet.clusters.len() < 2 || !self.fleet.clusters[0].rules.has_probe {
            return;
        }
        self.follow_to_the_end().await;

        let scene = self.scene(0);
        scene.machines.set(HOSTS[1], Hardware::Broken);
        author::push_bad_for(&self.fleet, Harm::Unhealthy, 0);
        self.settle().await;
        operator::approve(&self.fleet).await;
        self.settle().await;

        // The operator sees to the hosts before anybody pushes a fix.
        scene.machines.repair();
        for _ in 0..3 {
            Box::pin(self.follow(0)).await;
        }
        scene.world.count("on call: failures with two causes");
    }

    /// Returns the plan of the newest commit, if one can be made.
    pub(super) async fn plan(&self, cluster: usize) -> Option<Receipt> {
        let service = Service::of_configured_command(&self.fleet, cluster);
        let mut connection = service.connect().await.ok()?;
        let request = SyncRequest {
            mode: Mode::Plan,
            ..SyncRequest::default()
        };
        let mut run = Run {
            connection: &mut connection,
            updates: &(),
            cancel: &Token::default(),
        };
        let planned = Box::pin(deploy::sync(&service, &request, &Trigger::Command, &mut run)).await;
        connection.close().await;
        planned.ok().filter(|receipt| receipt.plan.is_some())
    }
}
