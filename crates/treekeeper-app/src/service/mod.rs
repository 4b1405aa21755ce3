//! The cluster service: the one entry point for actions and queries.
//!
//! Commands, the API, the pages and the daemon's automatic work all call it. It applies admission, holds, the steps after a
//! write, the audit log and masking itself, so that no caller can forget one of them.

mod action;
mod answer;
pub mod check;
mod controlled;
mod deploy;
pub mod fleet;
mod hints;
mod observe;
mod offline;
mod own_znodes;
mod past;
mod performed;
mod query;
mod retry;
mod review;
pub mod several;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use tokio_util::sync::CancellationToken;
use treekeeper_controller::admission::Trigger;
use treekeeper_engine::{self as engine, ConnectionOptions, Updates};
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{Failure, Problem, Revision};
use treekeeper_promotion::{Facts, Member, StageRecord};
use treekeeper_report::summary::CHANGES_SHOWN_MAX;
use treekeeper_session::SessionOptions;

use super::actor::actor;
use super::repository::Repository;
use super::settings::Settings;
use crate::deploy::syncer::Syncer;
use crate::promotion::health_check::HealthCheck;
use crate::worker::blocking;

pub use crate::operate::audit::new_id as new_action_id;
pub use action::{check_action, own_request};
pub use answer::{Answer, Format, Output, Printed, StatusAnswer, View, WithCommits};
pub use performed::{ActionResult, Detail};
pub use query::{Preview, Purpose, Query, SyncPreview};

/// The service of one cluster. A part that cannot be used fails only the requests that need it, so that an error in
/// `[solr]` never blocks a stop.
#[derive(Clone)]
pub struct ClusterService {
    connection: SessionOptions,
    lock: LockStyle,
    actor: String,
    syncer: Result<Syncer, Problem>,
    repository: Result<Repository, Problem>,
    has_repository: bool,
    health: Result<Option<HealthCheck>, Problem>,
    gates: Option<FleetGates>,
    /// The tip of the branch, if the caller has fetched it.
    newest: Option<Revision>,
    /// Whether the service runs in a daemon, which limits waits and caches commits.
    is_daemon: bool,
    /// The trigger of an operator's syncs and rollbacks.
    operator: Trigger,
    /// How many of the znodes that an action has changed are listed.
    changes_max: usize,
    /// Whether the action also runs on other clusters, so that a resume succeeds if there is no stop.
    is_one_of_several: bool,
    is_of_worktree: bool,
    /// Whether a sync gives up at once if the cluster has recorded other layers or another lock.
    pub lacks_recorded: bool,
}

/// A cluster's membership in a fleet, and the source of the facts for the fleet's gates.
#[derive(Clone)]
pub struct FleetGates {
    pub cluster: String,
    pub stage: Option<String>,
    pub fleet: Arc<dyn FleetFacts>,
}

/// The stages whose clusters must be read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NeededStages {
    /// The cluster's own and the earlier ones, which decide its next commit.
    UpToOwn,
    All,
}

/// The source of the facts by which stages decide.
pub trait FleetFacts: Send + Sync {
    /// Returns the facts; without a known tip of the branch, after a fetch.
    fn facts<'a>(
        &'a self,
        stages: NeededStages,
        tip: Option<&'a Revision>,
        cancel: &'a CancellationToken,
    ) -> LocalBoxFuture<'a, Result<Facts, Problem>>;

    /// Returns the clusters of the fleet, without asking git. Without stages, it may read only their stops.
    fn members<'a>(&'a self, cancel: &'a CancellationToken) -> LocalBoxFuture<'a, Vec<Member>>;

    /// Returns the session options of one of the clusters.
    fn connection(&self, cluster: &str) -> Option<SessionOptions>;
}

/// The session that a request runs on, the reader of its progress, and its cancellation.
pub type Run<'a> = treekeeper_controller::Run<'a, ClusterService>;

impl ClusterService {
    /// Returns the service of a command, without the gates of a stage.
    ///
    /// # Errors
    /// Fails if the connection settings cannot be used.
    pub fn new(settings: &Settings) -> Result<ClusterService, Problem> {
        let connection = settings.connection()?;
        let actor = actor();
        Ok(ClusterService {
            syncer: settings.syncer(connection.clone(), None, actor.clone()),
            repository: settings.repository(),
            has_repository: settings.has_repository(),
            health: settings.health(),
            lock: settings.lock(),
            gates: None,
            newest: None,
            is_daemon: false,
            operator: Trigger::Command,
            changes_max: CHANGES_SHOWN_MAX,
            is_one_of_several: false,
            is_of_worktree: false,
            lacks_recorded: false,
            connection,
            actor,
        })
    }

    /// Returns the service of a daemon.
    pub fn of_daemon(
        syncer: Syncer,
        repository: Repository,
        health: Option<HealthCheck>,
        gates: Option<FleetGates>,
    ) -> ClusterService {
        ClusterService {
            connection: syncer.connection.clone(),
            lock: syncer.policy.lock,
            actor: syncer.actor.clone(),
            syncer: Ok(syncer),
            repository: Ok(repository),
            has_repository: true,
            health: Ok(health),
            gates,
            newest: None,
            is_daemon: true,
            operator: Trigger::DaemonRequest,
            changes_max: CHANGES_SHOWN_MAX,
            is_one_of_several: false,
            is_of_worktree: false,
            lacks_recorded: false,
        }
    }

    /// Returns the cluster's name in `[clusters]`, if it is part of a fleet.
    pub fn section(&self) -> Option<&str> {
        Some(&self.gates.as_ref()?.cluster)
    }

    /// Returns the record of its stage that the cluster stores, if the gates of a stage apply.
    fn stage(&self) -> Option<StageRecord> {
        let gates = self.gates.as_ref()?;
        Some(StageRecord {
            name: gates.stage.clone()?,
            cluster: gates.cluster.clone(),
        })
    }

    /// Returns the problem of each part that is configured and cannot be used.
    pub fn problems(&self) -> Vec<Problem> {
        let repository = if self.has_repository {
            self.repository().err()
        } else {
            None
        };
        [self.syncer().err(), repository, self.health().err()]
            .into_iter()
            .flatten()
            .collect()
    }

    /// Makes the service plan and evaluate gates against this tip of the branch, without a fetch.
    pub fn with_known_tip(self, newest: Option<Revision>) -> ClusterService {
        ClusterService { newest, ..self }
    }

    /// Returns the service of one command, which begins to fetch now if the command needs the newest commit.
    fn fetching(&self, needs_newest: bool) -> ClusterService {
        let mut service = self.clone();
        // A stage fetches while it reads its clusters, and a daemon is connected already.
        if needs_newest && !self.is_daemon && self.stage().is_none() && self.newest.is_none() {
            service.repository = service.repository.map(Repository::fetching);
        }
        service
    }

    /// Limits the number of changed znodes that an action lists.
    pub fn listing(self, changes_max: usize) -> ClusterService {
        ClusterService { changes_max, ..self }
    }

    /// Overrides the configured time to wait for the lock.
    pub fn waiting(mut self, lock_wait: Option<Duration>) -> ClusterService {
        if let (Ok(syncer), Some(wait)) = (&mut self.syncer, lock_wait) {
            syncer.policy.lock_wait = wait;
        }
        self
    }

    /// Declines the backups of edits and restores, if `--no-backup` asks for that.
    pub fn declining_backups(mut self, is_declined: bool) -> ClusterService {
        if let (Ok(syncer), true) = (&mut self.syncer, is_declined) {
            syncer.policy.decline_backups();
        }
        self
    }

    /// Makes the service ignore verdicts, for files that are not a commit of the branch.
    pub fn without_verdicts(self) -> ClusterService {
        ClusterService {
            health: Ok(None),
            is_of_worktree: true,
            ..self
        }
    }

    /// Allows sessions to use a read-only server.
    pub fn for_reading(mut self) -> ClusterService {
        self.connection = self.connection.for_reading();
        if let Ok(syncer) = &mut self.syncer {
            syncer.connection = self.connection.clone();
        }
        self
    }

    /// Returns the options for connecting to the cluster.
    pub fn connection_options(&self) -> ConnectionOptions {
        ConnectionOptions::new(self.connection.clone(), self.lock, &self.actor)
    }

    /// Returns the syncer, with which callers build the jobs of edits.
    ///
    /// # Errors
    /// Fails if the settings cannot be used.
    pub fn syncer(&self) -> Result<&Syncer, Problem> {
        self.syncer.as_ref().map_err(Problem::clone)
    }

    /// Returns the repository.
    ///
    /// # Errors
    /// Fails if no repository is configured, or it cannot be used.
    pub fn repository(&self) -> Result<&Repository, Problem> {
        self.repository.as_ref().map_err(Problem::clone)
    }

    fn health(&self) -> Result<Option<&HealthCheck>, Problem> {
        self.health.as_ref().map(Option::as_ref).map_err(Problem::clone)
    }
}

/// Runs `work` on a new session, and closes it.
///
/// # Errors
/// Fails if the session cannot be opened.
async fn on_new_session<T>(
    options: ConnectionOptions,
    updates: &Updates,
    cancel: &CancellationToken,
    work: impl AsyncFnOnce(&mut Run<'_>) -> T,
) -> Result<T, Failure> {
    let mut connection = engine::open(options, updates, cancel).await?;
    let mut run = Run {
        connection: &mut connection,
        updates,
        cancel,
    };
    let done = Box::pin(work(&mut run)).await;
    connection.close().await;
    Ok(done)
}

/// Awaits a read, unless it is cancelled.
async fn unless<T>(
    cancel: &CancellationToken,
    read: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    cancel
        .run_until_cancelled(read)
        .await
        .ok_or_else(Failure::interrupted_before_writing)?
}
