//! The core's [`controller::Service`] on the simulated servers, repository and application.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, stream};
use treekeeper_controller::admission::{ServiceRules, Trigger, sync_request};
use treekeeper_controller::{
    self as controller, Connection as _, Membership, Round, Run, Runtime, Task, Written, deploy, restore,
    rollback,
};
use treekeeper_model::cluster::{ClusterReading, Meaning};
use treekeeper_model::follow_up::{FollowUpStep, Owed, StepResult};
use treekeeper_model::skipped::SkippedReplicas;
use treekeeper_model::{DesiredTree, Failure, GitFailure, Intent, OnDrift, Problem, Revision, ZnodePath};
use treekeeper_plan::TreeDigest;
use treekeeper_promotion::{Comparison, Divergence, Facts, FailedChange, Member, short_digest};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_solr as solr;
use treekeeper_status::drift::Compared;
use treekeeper_sync::action::{Action, ActionRequest};
use treekeeper_sync::gate::{Admission, Recurrence};
use treekeeper_sync::intervention::{Command, Ending};
use treekeeper_sync::operation::{Edit, Event, Mode, Outcome, Receipt, Restore, Timestamp};
use treekeeper_sync::remedies;

use super::super::operator::act;
use super::super::treekeeper::{Again, Ask, access, begin_edit, drive, sync};
use super::{ClusterSettings, Fleet, Scene, backups};
use crate::actors::Configuration;
use crate::checker::{self, DaemonId, Who};
use crate::driver::{Connection, run_on};
use crate::git;
use crate::planted::{Harm, Planted, SOLR_FILE};
use crate::process::{Clock, Session, Token};
use crate::repository::Mirror;
use crate::sabotage::{Bug, Tampering};
use crate::time::MILLISECOND;
use crate::world::World;

/// The service of one cluster in one process.
#[derive(Clone)]
pub struct Service {
    fleet: Rc<Fleet>,
    cluster: usize,
    clock: Clock,
    rules: ServiceRules,
    configuration: Configuration,
    daemon: Option<DaemonId>,
    membership: Option<Membership>,
    /// The id of the queued action that it carries out.
    action: Option<String>,
    mirror: Rc<RefCell<Mirror>>,
    /// A bug's: the commit that could not be deployed.
    failed: Rc<Cell<Option<String>>>,
}

/// Tells the checker of an operation that is dropped before its end.
struct Running<'a>(&'a World, checker::Operation);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.with_checker(|checker| checker.crashed(self.1));
    }
}

impl Service {
    /// Returns the service of a command whose configuration has only the connection and the repository.
    pub fn of_command(fleet: &Rc<Fleet>, cluster: usize) -> Service {
        let ClusterSettings { scene, rules, .. } = &fleet.clusters[cluster];
        Service {
            fleet: Rc::clone(fleet),
            cluster,
            clock: Clock::of(&scene.world),
            rules: ServiceRules {
                lock: rules.lock,
                ..ServiceRules::default()
            },
            configuration: Configuration::OnlyUrl,
            daemon: None,
            membership: None,
            action: None,
            mirror: Rc::default(),
            failed: Rc::default(),
        }
    }

    /// Returns the service of a command that has the daemon's configuration.
    pub fn of_configured_command(fleet: &Rc<Fleet>, cluster: usize) -> Service {
        let ClusterSettings { scene, rules, .. } = &fleet.clusters[cluster];
        let promoter = scene.daemons.promoter.borrow().clone();
        let membership = rules
            .stage
            .as_ref()
            .zip(promoter)
            .map(|(stage, promoter)| Membership {
                name: stage.cluster.clone(),
                promoter,
                source: None,
                stage: Some(stage.name.clone()),
            });
        Service {
            rules: rules.clone(),
            configuration: Configuration::Full,
            membership,
            ..Service::of_command(fleet, cluster)
        }
    }

    pub(super) fn of_daemon(
        fleet: &Rc<Fleet>,
        cluster: usize,
        (daemon, clock): (DaemonId, Clock),
        membership: Option<Membership>,
    ) -> Service {
        Service {
            clock,
            rules: fleet.clusters[cluster].rules.clone(),
            configuration: Configuration::Full,
            daemon: Some(daemon),
            membership,
            ..Service::of_command(fleet, cluster)
        }
    }

    fn scene(&self) -> &Rc<Scene> {
        &self.fleet.clusters[self.cluster].scene
    }

    fn has_bug(&self, bug: Bug) -> bool {
        self.scene().setting.bug == Some(bug)
    }

    fn drift_policy(&self) -> OnDrift {
        match self.configuration {
            Configuration::Full => self.fleet.clusters[self.cluster].on_drift,
            Configuration::OnlyUrl => OnDrift::Keep,
        }
    }

    /// Returns whether the cluster's daemon has a stage or a safeguard that this service lacks.
    pub fn is_unguarded(&self) -> bool {
        let rules = &self.fleet.clusters[self.cluster].rules;
        self.configuration == Configuration::OnlyUrl
            && (rules.is_in_stage || !rules.safeguards.list.is_empty())
    }

    async fn open(&self, scene: &Rc<Scene>) -> Result<Connection, Problem> {
        let mut access = access(scene, Who::OtherClient, !scene.is_calm.get());
        if self.daemon.is_some() && (self.has_bug(Bug::StagesBypassed) || self.has_bug(Bug::SafeguardsUnread))
        {
            access.tampering = Tampering::default();
        }
        Ok(Connection::open(&access).await?)
    }

    fn ask(&self, task: &Task<'_>) -> Ask {
        let again = |deployed: &Compared, within, reverts| {
            Some(Again {
                deployed: deployed.clone(),
                within,
                reverts,
            })
        };
        let mut ask = match task {
            Task::Restore(_) => Ask::default(),
            Task::Compare(deployed, within) => Ask {
                mode: Some(Mode::Plan),
                on_drift: OnDrift::Overwrite,
                again: again(deployed, within.clone(), None),
                ..Ask::default()
            },
            Task::Heal(deployed, reverts, automatic) => Ask {
                admission: Admission {
                    automatic: automatic.clone(),
                    ..Admission::default()
                },
                repair: true,
                on_drift: OnDrift::Overwrite,
                again: again(deployed, None, Some(reverts.clone())),
                ..Ask::default()
            },
            Task::Sync(request, clearance) => Ask {
                mode: Some(request.mode),
                rollback: clearance
                    .revision
                    .clone()
                    .filter(|_| request.intent == Intent::Rollback),
                named: clearance.revision.clone().or(self.failed.take()),
                follows: clearance.revision.is_none(),
                overrides: clearance.overrides.clone(),
                on_drift: self.drift_policy(),
                admission: clearance.gates.clone(),
                held: clearance.held.paths.clone(),
                lock_wait: Clock::in_world(request.lock_wait_min),
                ..Ask::default()
            },
        };
        if self.has_bug(Bug::PauseUnchecked) {
            ask.admission.automatic = None;
        }
        if self.has_bug(Bug::ReloadNotLeft) {
            ask.admission.lacking.clear();
        }
        Ask {
            configuration: self.configuration,
            is_unguarded: self.is_unguarded(),
            daemon: self.daemon,
            action: self.action.clone(),
            is_faulty: !self.scene().is_calm.get(),
            ..ask
        }
    }

    fn tree(&self, commit: &Revision) -> Option<DesiredTree> {
        git::tree(&self.scene().repository, commit)
    }

    fn digest(&self, commit: &Revision) -> Option<String> {
        let nodes = &self.scene().repository.get(commit.as_str())?.desired.nodes;
        let is_bad = nodes.values().any(|it| Planted::among(it).is_some());
        if self.has_bug(if is_bad {
            Bug::FailedTreeRetried
        } else {
            Bug::RevertUnnoticed
        }) {
            return Some(commit.to_string());
        }
        Some(short_digest(TreeDigest::of(&self.tree(commit)?).force()))
    }

    /// Asks the application, which takes time, and returns the first of its bad values that does one of these harms.
    async fn probe(&self, harms: &[Harm]) -> Option<String> {
        let world = &self.scene().world;
        world.sleep(world.between(MILLISECOND, 20 * MILLISECOND)).await;
        let found = world.with_checker(|checker| checker.harmful());
        found
            .into_iter()
            // Only Solr refuses its own file.
            .find(|(path, harm)| harms.contains(harm) && (path != SOLR_FILE || *harm != Harm::Refused))
            .inspect(|(path, _)| world.with_checker(|checker| checker.note_complaint(path)))
            .map(|(path, _)| format!("{path} is bad"))
    }
}

impl controller::Service for Service {
    type Runtime = Clock;
    type Connection = Connection;
    type Updates = ();

    fn runtime(&self) -> &Clock {
        &self.clock
    }

    fn rules(&self) -> ServiceRules {
        self.rules.clone()
    }

    fn check_settings(&self) -> Result<(), Problem> {
        Ok(())
    }

    fn meaning(&self) -> Option<Meaning> {
        None
    }

    fn on_drift(&self, _: OnDrift) -> OnDrift {
        self.drift_policy()
    }

    fn with_cache(self) -> Service {
        self
    }

    fn acting(&self, request: &ActionRequest, id: Option<&str>) -> Service {
        if matches!(request.action, Action::Heal(_)) {
            self.scene()
                .world
                .with_checker(|checker| checker.heal_requested());
        }
        let mut service = self.clone();
        service.action = id.map(str::to_owned);
        service
    }

    fn has_same_connection(&self, _: &Service) -> bool {
        true
    }

    async fn connect(&self) -> Result<Connection, Problem> {
        self.open(self.scene()).await
    }

    async fn connect_to(&self, cluster: &str) -> Result<Connection, Problem> {
        let mut all = self.fleet.clusters.iter();
        let found = all.find(|it| it.rules.section.as_deref() == Some(cluster));
        let scene = &found.ok_or_else(|| Problem::error("no such cluster"))?.scene;
        scene.world.count("promotion: turns stored");
        let opened = self.clock.within(Duration::from_secs(3), self.open(scene)).await;
        opened.ok_or_else(|| Problem::error("no answer"))?
    }

    fn updates() -> ((), impl Stream<Item = Event> + Unpin) {
        ((), stream::pending())
    }

    async fn show_wait(&self, (): &(), _: &'static str, span: Duration) {
        self.clock.sleep(span).await;
    }

    async fn drive(&self, task: Task<'_>, run: &mut Run<'_, Service>) -> Receipt {
        let (scene, ask, mut mirror) = (self.scene(), self.ask(&task), self.mirror.borrow().clone());
        let (operation, number) = match task {
            Task::Restore(saved) => begin_edit(
                scene,
                self.rules.lock,
                ZnodePath::root(),
                Edit::Restore(saved.into()),
                Mode::Apply,
            ),
            _ => sync(scene, self.rules.lock, &ask),
        };
        let _running = Running(&scene.world, number);
        let drive = drive(scene, self.rules.lock, &ask, number, &mut mirror);
        let driven = run
            .connection
            .lend(async |session| Box::pin(run_on(Some(session), operation, number, drive)).await);
        let mut receipt = driven.await.receipt;
        self.mirror.replace(mirror);
        if ask.follows && !receipt.outcome.is_success() && self.has_bug(Bug::OvertakenRetried) {
            self.failed
                .set(receipt.revision.as_ref().map(ToString::to_string));
        }
        if ask.repair && self.has_bug(Bug::HealsForEver) {
            receipt.writes.transactions = 0;
        }
        receipt
    }

    fn remember(&self, _: &mut Receipt) {}

    fn last_state(&self) -> controller::LastState {
        let kept = self.scene().daemons.last_states.borrow();
        kept.as_ref()
            .and_then(|kept| kept.get(&self.cluster))
            .cloned()
            .unwrap_or_default()
    }

    fn store_last_state(&self, state: &controller::LastState) {
        if let Some(kept) = &mut *self.scene().daemons.last_states.borrow_mut() {
            let mut state = state.clone();
            if self.has_bug(Bug::DaemonForgetsHosts) {
                state.hosts_data_version = None;
            }
            kept.insert(self.cluster, state);
        }
    }

    async fn run_action(
        &self,
        request: &ActionRequest,
        id: &str,
        run: &mut Run<'_, Service>,
    ) -> Result<(Conclusion, Option<Receipt>), Problem> {
        let service = &self.acting(request, Some(id));
        let trigger = &Trigger::DaemonRequest;
        let (receipt, count) = match &request.action {
            Action::Sync(body) => {
                let asked = sync_request(Intent::Deploy, body.revision.clone(), &body.overrides)?;
                (
                    deploy::sync(service, &asked, trigger, run).await?,
                    "daemon: queued syncs",
                )
            }
            Action::Rollback(body) => (
                rollback::run(service, body, trigger, run).await?,
                "daemon: queued rollbacks",
            ),
            Action::Restore(body) => {
                let saved = self.read_backup(run.connection.session(), body.number).await?;
                (
                    restore::run(service, saved, run).await?.0,
                    "daemon: queued restores",
                )
            }
            _ => unreachable!("the daemon heals by itself, and no other action is queued"),
        };
        if matches!(receipt.outcome, Outcome::Applied) {
            self.scene().world.count(count);
        }
        Ok((
            Conclusion::of_receipt(&receipt, remedies::Command::Sync, "Synced"),
            Some(receipt),
        ))
    }

    async fn read_backup(&self, session: &Session, number: u64) -> Result<Restore, Problem> {
        backups::read(session, number)
            .await
            .ok_or_else(|| Problem::absent("the backup cannot be read"))
    }

    async fn intervene(&self, _: &mut Connection, command: Command, _: &Token) -> Ending {
        if matches!(command, Command::Stop { .. }) {
            self.scene().world.count("promotion: automatic stops");
        }
        let ending = act(self.scene(), Who::Operator, command, !self.scene().is_calm.get()).await;
        ending.unwrap_or_else(|| Ending::Failed(Failure::new("cannot reach ZooKeeper")))
    }

    async fn resolve(&self, revision: Option<&str>, _: &Token) -> Result<Revision, Problem> {
        let scene = self.scene();
        git::reach(&scene.world, !scene.is_calm.get()).await?;
        Ok(git::revision(
            revision.unwrap_or(&scene.repository.tip().revision),
        ))
    }

    async fn behind(&self, _: &ClusterReading) -> Option<usize> {
        None
    }

    fn git_failure(since: Timestamp, failure: &Failure) -> GitFailure {
        GitFailure {
            since,
            reason: failure.message.to_string(),
            fix: None,
            is_denied: false,
        }
    }

    fn has_git_failed(receipt: &Receipt) -> bool {
        matches!(&receipt.outcome, Outcome::Failed(failure) if failure.message == git::UNREACHABLE)
    }

    async fn digests(&self, commits: Vec<Revision>) -> BTreeMap<Revision, Option<String>> {
        let scene = self.scene();
        if git::reach(&scene.world, !scene.is_calm.get()).await.is_err() {
            return BTreeMap::new();
        }
        commits
            .into_iter()
            .map(|commit| (commit.clone(), self.digest(&commit)))
            .collect()
    }

    async fn recurrence(
        &self,
        Comparison { commit, change }: &Comparison,
    ) -> Result<Option<Recurrence>, Problem> {
        let next = self.tree(commit);
        Ok(next.and_then(|next| {
            change.recurrence(&self.tree(&change.since)?, &self.tree(&change.failed)?, &next)
        }))
    }

    async fn divergence(&self, removed: &Revision, tip: &Revision) -> Result<Divergence, Problem> {
        let repository = &self.scene().repository;
        let mut newer = repository.line(tip.as_str());
        if !self.has_bug(Bug::AncestorOutlivesForcePush) {
            let ancestors = repository.line(removed.as_str());
            newer.retain(|commit| !ancestors.contains(commit));
        }
        Ok(Divergence {
            tip: tip.clone(),
            newer: newer.iter().map(|commit| git::revision(commit)).collect(),
        })
    }

    async fn failed_change(&self, since: &Revision, failed: &Revision) -> Option<FailedChange> {
        let repository = &self.scene().repository;
        let older = repository.line(since.as_str());
        let line = std::iter::successors(repository.get(failed.as_str()), |commit| {
            repository.get(commit.parent.as_ref()?)
        });

        let mut candidates = Vec::new();
        for commit in line.take_while(|commit| !older.contains(&commit.revision)) {
            let parents = commit.parent.iter().map(|parent| git::revision(parent));
            candidates.insert(0, (git::revision(&commit.revision), parents.collect()));
        }
        FailedChange::attribute(since, failed, &candidates, |commit| {
            self.tree(commit).map(Arc::new)
        })
    }

    async fn written(&self, commit: &Revision, before: Option<&Revision>) -> Result<Arc<Written>, Problem> {
        let before = if self.has_bug(Bug::HandEditPasses) {
            Some(commit)
        } else {
            before
        };
        let after = self
            .tree(commit)
            .ok_or_else(|| Problem::error("the commit's files have errors"))?;
        Ok(Arc::new(Written::between(
            commit.clone(),
            before.and_then(|it| self.tree(it)),
            &after,
        )))
    }

    async fn facts(&self, tip: Option<&Revision>, cancel: &Token) -> Result<Facts, Problem> {
        let membership = self
            .membership
            .as_ref()
            .ok_or_else(|| Problem::error("it is in no stage"))?;
        let mut facts = membership.facts(&self.clock, tip, cancel).await?;
        if tip.is_some() && self.has_bug(Bug::TurnNotClaimed) {
            Arc::make_mut(&mut facts.stages)
                .iter_mut()
                .for_each(|stage| stage.max_parallel = None);
        }
        Ok(facts)
    }

    async fn members(&self, _: &Token) -> Vec<Member> {
        self.membership
            .iter()
            .flat_map(|it| it.promoter.facts().members)
            .collect()
    }

    async fn check_health(&self, _: &Revision, _before: Option<&Revision>) -> Result<(), String> {
        let world = &self.scene().world;
        world.count("promotion: health checks");
        // A result that was not recorded is repeated, or luck could hide every failure.
        let is_flapping = world
            .with_checker(|checker| checker.checks_recorded())
            .is_multiple_of(4);
        let harms = [Harm::Unhealthy, Harm::Flapping];
        self.probe(&harms[..=usize::from(is_flapping)])
            .await
            .map_or(Ok(()), Err)
    }

    async fn run_steps(
        &self,
        _: &Session,
        (): &(),
        owed: &Owed,
        _: &ClusterReading,
        receipt: &mut Receipt,
    ) -> Round {
        let scene = self.scene();
        scene.world.count("promotion: reloads");
        let reloads = solr::reload(Some(&*scene.solr), &*scene.solr, &owed.reloads()).await;
        let mut round = Round::of_reloads(reloads, receipt);
        if self.has_bug(Bug::ReplicaForgotten) {
            round.replicas.skipped.clear();
        }
        if self.has_bug(Bug::ReloadForgotten) {
            round
                .results
                .retain(|(_, result)| !matches!(result, StepResult::NoVerdict(_)));
        }

        for step in owed
            .steps
            .iter()
            .filter(|step| matches!(step, FollowUpStep::Hook { .. }))
        {
            let result = match self.probe(&[Harm::Refused]).await {
                _ if !scene.is_calm.get() && scene.world.below(8) == 0 => {
                    StepResult::NoVerdict("no answer".to_owned())
                }
                Some(why) => StepResult::Refused(why),
                None => StepResult::Done,
            };
            round.results.push((step.clone(), result));
        }
        round
    }

    async fn catch_up(&self, _: &Session, skipped: &SkippedReplicas, _: &ClusterReading) -> solr::CatchUp {
        let scene = self.scene();
        let result = solr::catch_up(&*scene.solr, &*scene.solr, skipped).await;
        if !result.reloaded.is_empty() {
            scene.world.count("solr: caught up");
        }
        result
    }

    async fn check_reindexes(
        &self,
        _: &Session,
        due: &[solr::DueReindex],
        terms: solr::ReindexTerms,
        _: &ClusterReading,
    ) -> solr::ReindexResults {
        let solr = &*self.scene().solr;
        solr::check_reindexes(solr, solr, due, terms).await
    }

    async fn run_optional(&self, _: &mut Receipt) -> Vec<(String, Option<String>)> {
        Vec::new()
    }
}
