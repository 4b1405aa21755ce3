//! Implements the `Service` trait of the core's controller for the cluster service.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use tokio_util::sync::CancellationToken;
use treekeeper_controller::admission::{ServiceRules, SyncRequest};
use treekeeper_controller::store::records;
use treekeeper_controller::{ClusterClient, LastState, Mirrored, Round, Service, Task, Written};
use treekeeper_engine::solr::Solr;
use treekeeper_engine::{self as engine, Connection, ConnectionOptions, Job, Updates};
use treekeeper_git::GitError;
use treekeeper_model::cluster::{ClusterReading, Meaning};
use treekeeper_model::follow_up::Owed;
use treekeeper_model::skipped::SkippedReplicas;
use treekeeper_model::{Failure, GitFailure, OnDrift, Ownership, Problem, Revision, ZnodePath, json_object};
use treekeeper_promotion::{Comparison, Divergence, Facts, FailedChange, Member};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_session::Session;
use treekeeper_session::runtime::Tokio;
use treekeeper_session::short_lived::with_short_connect_timeout;
use treekeeper_solr::{self as solr, CatchUp, DueReindex, ReindexResults, ReindexTerms};
use treekeeper_status::observation::Records;
use treekeeper_sync::action::{Action, ActionRequest};
use treekeeper_sync::gate::{Recurrence, SeenGenerations};
use treekeeper_sync::intervention::{Command, Ending};
use treekeeper_sync::operation::{Depth, Event, Mode, Outcome, Receipt, Restore, Timestamp};

use super::{ClusterService, Detail, FleetGates, Run};
use crate::deploy::follow_up::{self, run_optional};
use crate::deploy::syncer::Syncer;
use crate::deploy::{restore, sync};
use crate::inspect::trees::TreeReader;
use crate::operate::{intervene, status};
use crate::repository::Repository;
use crate::repository::memory::GenerationRecord;

/// The longest that an action may keep a daemon waiting for the lock.
const DAEMON_LOCK_WAIT_MAX: Duration = Duration::from_secs(3_600);

impl Service for ClusterService {
    type Runtime = Tokio;
    type Connection = Connection;
    type Updates = Updates;

    fn runtime(&self) -> &Tokio {
        &Tokio
    }

    fn rules(&self) -> ServiceRules {
        let syncer = self.syncer.as_ref().ok();
        let check = self.health().ok().flatten();
        ServiceRules {
            actor: self.actor.clone(),
            lock: self.lock,
            hosts: syncer.map(|it| it.policy.hosts.clone()).unwrap_or_default(),
            watch: check.map(|it| it.rules),
            is_of_worktree: self.is_of_worktree,
            has_probe: check.is_some_and(|it| !it.is_of_hosts()),
            safeguards: syncer.map(Syncer::safeguards).unwrap_or_default(),
            has_steps: syncer
                .is_some_and(|it| it.policy.follow_ups.are_any() || !it.optional_hooks.is_empty()),
            on_refusal: syncer.and_then(|it| it.on_refusal),
            is_in_stage: syncer.is_some_and(|it| it.is_in_stage),
            stage: self.stage(),
            section: self.gates.as_ref().map(|it| it.cluster.clone()),
            newest: self.newest.clone(),
        }
    }

    fn check_settings(&self) -> Result<(), Problem> {
        self.repository().and(self.health()).and(self.syncer()).map(drop)
    }

    fn meaning(&self) -> Option<Meaning> {
        let rules = &self.syncer().ok()?.policy.rules;
        let repository = self.repository().ok()?;
        Some(Meaning::new(repository.path(), rules.overlay).with_mounts(rules.mounts.clone()))
    }

    fn on_drift(&self, repository: OnDrift) -> OnDrift {
        let syncer = self.syncer.as_ref();
        syncer.map_or(repository, |it| {
            it.policy.on_drift(&SyncRequest::default(), repository)
        })
    }

    fn with_cache(self) -> ClusterService {
        ClusterService {
            repository: self.repository.map(Repository::with_cache),
            ..self
        }
    }

    fn acting(&self, request: &ActionRequest, id: Option<&str>) -> ClusterService {
        let wait_max = if self.is_daemon {
            DAEMON_LOCK_WAIT_MAX
        } else {
            Duration::MAX
        };
        let wait = request
            .action
            .overrides()
            .lock_wait_ms
            .map(|wait| Duration::from_millis(wait).min(wait_max));

        let mut service = ClusterService {
            actor: request.by.clone(),
            ..self.clone()
        }
        .waiting(wait)
        .declining_backups(matches!(&request.action, Action::Restore(restore) if restore.no_backup));
        if let Ok(syncer) = &mut service.syncer {
            syncer.actor = request.by.clone();
            syncer.policy.reason = request.reason.clone();
            syncer.policy.reviewed.clone_from(&request.reviewed);
            syncer.order = id.map(str::to_owned);
        }
        service
    }

    fn has_same_connection(&self, other: &ClusterService) -> bool {
        self.connection == other.connection
    }

    async fn connect(&self) -> Result<Connection, Problem> {
        Ok(Connection::open(self.connection_options()).await?)
    }

    async fn connect_to(&self, cluster: &str) -> Result<Connection, Problem> {
        let connection = self.gates()?.fleet.connection(cluster);
        let connection = connection.ok_or_else(|| Problem::error(format!("cannot connect to {cluster}")))?;
        Ok(Connection::open(ConnectionOptions::new(
            with_short_connect_timeout(connection),
            self.lock,
            &self.actor,
        ))
        .await?)
    }

    fn updates() -> (Updates, impl Stream<Item = Event> + Unpin) {
        let (updates, stream) = engine::updates();
        (updates, stream.events())
    }

    async fn show_wait(&self, updates: &Updates, name: &'static str, span: Duration) {
        updates.while_waiting(name, span).await;
    }

    async fn drive(&self, task: Task<'_>, run: &mut Run<'_>) -> Receipt {
        match self.job(task) {
            Ok(job) => self.run_job(job, run).await,
            Err(problem) => engine::failed(problem.into()),
        }
    }

    fn remember(&self, receipt: &mut Receipt) {
        if let Ok(syncer) = &self.syncer {
            syncer.remember(receipt);
        }
    }

    fn seen_generations(&self, records: &Records) -> SeenGenerations {
        self.memory()
            .map(|memory| memory.seen_generations(records))
            .unwrap_or_default()
    }

    fn notice_restore(&self, generation: u64, records: &Records) {
        if let Some(memory) = self.memory() {
            memory.notice_restore(generation, records);
        }
    }

    fn notice_rebuild(&self, built: Timestamp) {
        if let Some(memory) = self.memory() {
            memory.notice_rebuild(built.into());
        }
    }

    fn last_generation(&self) -> u64 {
        self.memory().map_or(0, GenerationRecord::last_generation)
    }

    fn last_state(&self) -> LastState {
        self.memory()
            .map(GenerationRecord::last_state)
            .unwrap_or_default()
    }

    fn all_last_states(&self) -> Vec<LastState> {
        self.memory()
            .map(GenerationRecord::all_last_states)
            .unwrap_or_default()
    }

    fn store_last_state(&self, state: &LastState) {
        if let Some(memory) = self.memory() {
            memory.store_last_state(state);
        }
    }

    async fn run_action(
        &self,
        request: &ActionRequest,
        id: &str,
        run: &mut Run<'_>,
    ) -> Result<(Conclusion, Option<Receipt>), Problem> {
        let performed = self.perform(request, Some(id), run).await?;
        Ok(match performed.detail {
            Detail::Operation(receipt, _) => (performed.conclusion, Some(*receipt)),
            Detail::Reply(_) => (performed.conclusion, None),
        })
    }

    async fn read_backup(&self, session: &Session, number: u64) -> Result<Restore, Problem> {
        self.read_restore(session, number, &[]).await
    }

    async fn intervene(
        &self,
        connection: &mut Connection,
        command: Command,
        cancel: &CancellationToken,
    ) -> Ending {
        intervene::intervene(connection, command, None, &self.actor, cancel).await
    }

    /// Waits at most 10 s for the remote.
    async fn resolve(&self, revision: Option<&str>, cancel: &CancellationToken) -> Result<Revision, Problem> {
        Ok(engine::resolve(self.repository()?.source(revision).with_quick_fetch(), cancel).await?)
    }

    async fn mirrored(&self, id: &str, cancel: &CancellationToken) -> Option<Mirrored> {
        engine::mirrored(self.repository().ok()?.source(Some(id)), cancel).await
    }

    async fn behind(&self, cluster: &ClusterReading) -> Option<usize> {
        let ahead = status::ahead(cluster, self.repository().ok()?).await?;
        Some(ahead.commits)
    }

    fn has_git_failed(receipt: &Receipt) -> bool {
        matches!(&receipt.outcome, Outcome::Failed(failure) if failure.source().is_some_and(|it| it.is::<GitError>()))
    }

    fn git_failure(since: Timestamp, failure: &Failure) -> GitFailure {
        let error = failure.source().and_then(|it| it.downcast_ref::<GitError>());
        GitFailure {
            since,
            reason: failure.message.to_string(),
            fix: error.and_then(GitError::fix),
            is_denied: error.is_some_and(GitError::is_denied),
        }
    }

    async fn digests(&self, commits: Vec<Revision>) -> BTreeMap<Revision, Option<String>> {
        match self.trees() {
            Ok(reader) => reader.digests(commits).await,
            Err(_) => BTreeMap::new(),
        }
    }

    async fn recurrence(&self, comparison: &Comparison) -> Result<Option<Recurrence>, Problem> {
        self.trees()?.recurrence(comparison.clone()).await
    }

    async fn divergence(&self, removed: &Revision, tip: &Revision) -> Result<Divergence, Problem> {
        self.trees()?.divergence(removed.clone(), tip.clone()).await
    }

    async fn failed_change(&self, since: &Revision, failed: &Revision) -> Option<FailedChange> {
        self.trees().ok()?.failed_change(since, failed).await
    }

    async fn ignored_znodes(&self, commit: &Revision) -> Option<Vec<ZnodePath>> {
        self.trees().ok()?.ignored_znodes(commit.clone()).await
    }

    async fn written(&self, commit: &Revision, before: Option<&Revision>) -> Result<Arc<Written>, Problem> {
        let unwatched = || Problem::error("the cluster does not record verdicts");
        let mut known = self.health()?.ok_or_else(unwatched)?.written.lock().await;
        let written = match known.take().filter(|it| it.commit == *commit) {
            Some(written) => written,
            None => Arc::new(self.trees()?.written(commit.clone(), before.cloned()).await?),
        };
        Ok(Arc::clone(known.insert(written)))
    }

    async fn facts(&self, tip: Option<&Revision>, cancel: &CancellationToken) -> Result<Facts, Problem> {
        self.gates()?
            .fleet
            .facts(super::NeededStages::UpToOwn, tip, cancel)
            .await
    }

    async fn members(&self, cancel: &CancellationToken) -> Vec<Member> {
        match &self.gates {
            Some(gates) => gates.fleet.members(cancel).await,
            None => Vec::new(),
        }
    }

    async fn check_health(&self, commit: &Revision, before: Option<&Revision>) -> Result<(), String> {
        let check = self.health().ok().flatten();
        // The check's output may quote decrypted data, unless the commit is known to have written none.
        let is_secret = async {
            self.repository().is_ok_and(Repository::decrypts)
                && !self
                    .written(commit, before)
                    .await
                    .is_ok_and(|written| !written.has_decrypted)
        };
        check
            .ok_or("the cluster does not record verdicts")?
            .run(commit, is_secret)
            .await
    }

    async fn run_steps(
        &self,
        session: &Session,
        updates: &Updates,
        owed: &Owed,
        cluster: &ClusterReading,
        receipt: &mut Receipt,
    ) -> Round {
        let Ok(syncer) = &self.syncer else {
            unreachable!("without a syncer, no step is owed");
        };
        follow_up::run(syncer, session, updates, owed, cluster, receipt).await
    }

    async fn catch_up(
        &self,
        session: &Session,
        skipped: &SkippedReplicas,
        cluster: &ClusterReading,
    ) -> CatchUp {
        let Some((syncer, nodes)) = self.solr() else {
            return CatchUp::default();
        };
        let updates = &Self::unread_updates();
        let configsets = follow_up::configsets(syncer, session, updates, cluster);
        solr::catch_up(nodes, &configsets, skipped).await
    }

    async fn check_reindexes(
        &self,
        session: &Session,
        due: &[DueReindex],
        terms: ReindexTerms,
        cluster: &ClusterReading,
    ) -> ReindexResults {
        let Some((syncer, nodes)) = self.solr() else {
            return ReindexResults::default();
        };
        let updates = &Self::unread_updates();
        let configsets = follow_up::configsets(syncer, session, updates, cluster);
        solr::check_reindexes(nodes, &configsets, due, terms).await
    }

    async fn run_optional(&self, receipt: &mut Receipt) -> Vec<(String, Option<String>)> {
        match &self.syncer {
            Ok(syncer) => run_optional(syncer, receipt).await,
            Err(_) => Vec::new(),
        }
    }
}

impl ClusterService {
    fn job(&self, task: Task<'_>) -> Result<Job, Problem> {
        let syncer = self.syncer()?;
        Ok(match task {
            Task::Sync(request, clearance) => sync::sync(syncer, self.repository()?, request, clearance),
            Task::Compare(deployed, within) => sync::drift(syncer, self.repository()?, deployed, within),
            Task::Heal(deployed, reverts, automatic) => sync::heal(
                syncer,
                self.repository()?,
                deployed,
                reverts,
                automatic,
                Mode::Apply,
            ),
            Task::Restore(saved) => restore::restore(syncer, saved, Mode::Apply),
        })
    }

    pub(super) fn memory(&self) -> Option<&GenerationRecord> {
        self.syncer.as_ref().ok()?.memory.as_ref()
    }

    fn solr(&self) -> Option<(&Syncer, &Solr)> {
        let syncer = self.syncer.as_ref().ok()?;
        Some((syncer, syncer.solr.as_ref()?))
    }

    /// Reads a backup, the safeguards to honor, and the ownership rules if it has a znode that may be shared as JSON.
    pub(super) async fn read_restore(
        &self,
        session: &Session,
        number: u64,
        paths: &[ZnodePath],
    ) -> Result<Restore, Problem> {
        let mut saved = restore::originals(session, number, paths).await?;
        saved.lacking = self.rules().safeguards_to_honor(&records::read(session).await?);
        if saved
            .znodes
            .iter()
            .any(|znode| json_object(&znode.data).is_some())
        {
            saved.ownership = Box::pin(self.deployed_ownership(session))
                .await
                .map_err(|problem| problem.message().to_owned());
        }
        Ok(saved)
    }

    /// Returns the ownership rules of the deployed commit, and of the commits that were rolled back to it.
    async fn deployed_ownership(&self, session: &Session) -> Result<Ownership, Problem> {
        let cluster = ClusterClient::read_cluster(session, Depth::Versions).await?;
        let left = cluster.state.state().and_then(|state| state.left.clone());
        let mut ownership = Ownership::default();
        for commit in cluster
            .current()
            .into_iter()
            .chain(left.into_iter().flat_map(|left| left.commits))
        {
            ownership = ownership.with(&self.trees()?.ownership(commit).await?);
        }
        Ok(ownership)
    }

    pub(super) fn trees(&self) -> Result<TreeReader, Problem> {
        Ok(TreeReader::new(self.repository()?, &self.syncer()?.policy.rules))
    }

    fn gates(&self) -> Result<&FleetGates, Problem> {
        self.gates
            .as_ref()
            .ok_or_else(|| Problem::error("the cluster is not part of a fleet"))
    }
}
