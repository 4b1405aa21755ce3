//! The agent of a host: follows the version that `/hosts` names, deploys it by the operator's command, and says how far
//! it is.
//!
//! Floor 6. `core::convergence` decides; this performs it. It speaks the protocol of the original's agent, so that old and
//! new agents, syncers and monitors work in one cluster.

mod command;
mod deploy;
mod destination;
mod files;
mod leftover;
mod metrics;
mod output;
mod preflight;
mod presence;
mod repair;
mod roster;
mod run_directory;
mod sources;
mod turn;

use std::time::Duration;

use futures_util::future::OptionFuture;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use treekeeper_core::convergence::{Convergence, HostRecord, Rest, Step};
use treekeeper_core::intervention::{Command, Ending};
use treekeeper_core::model::cluster::STATE_PATH;
use treekeeper_core::model::{ClusterVersion, DataVersion, Value, ZnodePath};
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;

use crate::app::Problem;
use crate::app::agent::AgentSettings;
use crate::app::audit;
use crate::engine::intervene_on;
use crate::progress::NOTE;
use crate::service_manager;
use crate::zk::{self, HostsChange, NodeWatch, Session, SessionOptions, ZkError};

use command::GRACE;
use metrics::Metrics;
use repair::Upkeep;
use run_directory::RunDirectory;
use sources::Sources;

pub use preflight::{Preview, check, preview};
pub use repair::wrong_file;

/// The target of the event when a deploy writes files and runs commands, after all that had to be waited for.
pub const BEGUN: &str = "treekeeper::agent::begun";
/// The first pause before another session is opened; it doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);
/// How often an agent makes sure that its node is there, although nothing has changed.
const LOOK: Duration = Duration::from_secs(30);

/// The agent of one host.
pub struct Agent {
    settings: AgentSettings,
    connection: SessionOptions,
    directory: RunDirectory,
    convergence: Convergence,
    hosts: ZnodePath,
    node: ZnodePath,
    record: HostRecord,
    /// Whether the roster may say that this agent deploys.
    is_entered: bool,
    /// Whether another agent of this name may be deploying: the lock of the role is then that one's.
    has_twin: bool,
    metrics: Metrics,
    upkeep: Upkeep,
    /// A session that was opened during a deploy, after the last one had ended.
    successor: Option<Session>,
    /// A message for each SIGHUP, with the new settings if they can be used.
    reloads: mpsc::Receiver<Option<AgentSettings>>,
}

/// Why work on a session can't go on.
enum Broken {
    /// Another session may help.
    Session(ZkError),
    /// The agent has to end.
    Agent(Problem),
}

impl From<ZkError> for Broken {
    fn from(error: ZkError) -> Broken {
        Broken::Session(error)
    }
}

impl From<Problem> for Broken {
    fn from(problem: Problem) -> Broken {
        Broken::Agent(problem)
    }
}

impl Agent {
    /// Returns the agent of a host, which has touched nothing but its run directory.
    ///
    /// # Errors
    /// A command or a template that can't be used, another agent on the directory, one that can't be written to.
    pub fn new(settings: AgentSettings, connection: SessionOptions) -> Result<Agent, Problem> {
        check(&settings)?;
        let directory = RunDirectory::open(&settings.run_directory)?;
        let hosts = connection.hosts.clone().unwrap_or_default();
        let record = HostRecord {
            name: settings.machine.clone(),
            role: settings.role.clone(),
            state: "done",
            ..HostRecord::default()
        };
        Ok(Agent {
            convergence: directory.convergence(),
            upkeep: Upkeep::new(Sources::kept(directory.path())),
            successor: None,
            reloads: mpsc::channel(1).1,
            has_twin: false,
            node: hosts.path().join(&settings.host),
            hosts: hosts.path().clone(),
            directory,
            connection,
            settings,
            record,
            is_entered: false,
            metrics: Metrics::new(),
        })
    }

    /// Makes it take the settings that `reloads` brings; each message also has its files compared.
    pub fn reloading(self, reloads: mpsc::Receiver<Option<AgentSettings>>) -> Agent {
        Agent { reloads, ..self }
    }

    /// Follows `/hosts` until `cancel` is cancelled; with `once`, until there is nothing to deploy.
    ///
    /// # Errors
    /// Another agent with this host's name; a ZooKeeper that refuses the credentials; no port for metrics.
    pub async fn run(mut self, once: bool, cancel: &CancellationToken) -> Result<(), Problem> {
        self.serve_metrics().await?;
        tokio::spawn(output::keep_bounded(self.directory.path().to_owned()));
        let mut pause = RETRY_MIN;
        while !cancel.is_cancelled() {
            let opened = tokio::select! {
                opened = self.open() => opened,
                () = cancel.cancelled() => return Ok(()),
            };
            let error = match opened {
                Ok(session) => {
                    pause = RETRY_MIN;
                    let ended = self.follow(&session, once, cancel).await;
                    if ended.is_ok() {
                        service_manager::stopping();
                    }
                    session.close().await;
                    self.directory.forget_session();
                    match ended {
                        Ok(()) => return Ok(()),
                        Err(Broken::Agent(problem)) => return Err(problem),
                        Err(Broken::Session(_)) if self.successor.is_some() => continue,
                        Err(Broken::Session(error)) => error,
                    }
                }
                Err(error @ (ZkError::AuthFailed | ZkError::Anonymous | ZkError::Configuration(_))) => {
                    return Err(error.into());
                }
                Err(error) => error,
            };
            // The kept subtrees need no ZooKeeper.
            self.end_leftover().await;
            self.repair_if_due(cancel).await;
            if once {
                return Err(error.into());
            }
            tracing::warn!(target: NOTE, "{error}; trying again in {} s", pause.as_secs());
            service_manager::status("waiting for ZooKeeper");
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                Some(settings) = self.reloads.recv() => self.reload(settings),
                () = cancel.cancelled() => {}
            }
            pause = (pause * 2).min(RETRY_MAX);
        }
        Ok(())
    }

    /// Answers Prometheus as long as this process runs, if that is configured.
    async fn serve_metrics(&self) -> Result<(), Problem> {
        let Some(address) = self.settings.metrics else {
            return Ok(());
        };
        let cannot_listen = |error| Problem::error(format!("cannot listen at {address}: {error}"));
        let listener = TcpListener::bind(address).await.map_err(cannot_listen)?;
        let address = listener.local_addr().map_err(cannot_listen)?;
        tracing::info!(target: NOTE, "metrics are at http://{address}/metrics");
        tokio::spawn(self.metrics.clone().serve(listener));
        Ok(())
    }

    /// Ends a command that an agent has left that was killed here.
    async fn end_leftover(&self) {
        let directory = self.directory.path().to_owned();
        let ended = tokio::task::spawn_blocking(move || leftover::end(&directory, GRACE)).await;
        if ended.unwrap_or(false) {
            tracing::warn!(target: NOTE, "the agent before this one was killed: what it ran is ended");
        }
    }

    /// Follows `/hosts` on one session.
    async fn follow(
        &mut self,
        session: &Session,
        once: bool,
        cancel: &CancellationToken,
    ) -> Result<(), Broken> {
        if !self.await_first_sync(session, once, cancel).await? {
            return Ok(());
        }
        if self.is_entered {
            // The deploy is over that ran when the last session ended.
            self.enrol(session).await;
            if self.record.state != "error" {
                // Another agent of this name may have the host's node by now, and wait for these.
                self.release_left(session).await?;
            }
        }
        self.report(session, cancel).await?;
        service_manager::ready();
        // After the session is there, which would end while this waits.
        self.end_leftover().await;
        self.enrol(session).await;
        let has_role = self.settings.role.is_some();
        let (mut may_hold_role, mut may_hold_slot) = (has_role, true);
        while !cancel.is_cancelled() {
            let (hosts, change) = zk::watch_hosts(session, &self.hosts).await?;
            let at = hosts.as_ref().map_or(DataVersion(0), |node| node.data_version);
            let step = self.convergence.next(hosts.as_ref());
            // Whoever gets the slot must not begin with what failed here.
            if may_hold_slot && !matches!(step, Step::Stop { .. }) {
                self.release_left(session).await?;
                may_hold_slot = false;
            }
            match step {
                Step::Deploy(version) => {
                    may_hold_role = has_role;
                    if let Some(mut turn) = self.turn(session, &version, change, cancel).await? {
                        self.deploy(session, version, at, &mut turn, cancel).await?;
                        if let Step::Stop { version, why } = self.convergence.next(hosts.as_ref()) {
                            self.stop(session, version, why).await;
                        }
                        self.end_turn(session, turn).await?;
                    }
                    continue;
                }
                Step::Stop { version, why } => {
                    self.stop(session, version, why).await;
                    continue;
                }
                Step::Rest(Rest::Converged) if may_hold_role && !self.has_twin => {
                    self.release_role(session).await?;
                    may_hold_role = false;
                    continue;
                }
                Step::Rest(why) => {
                    let synced = self.tend(session, why, at, cancel).await?;
                    if once {
                        return Ok(self.end(why)?);
                    }
                    self.rest(session, change, synced, cancel).await?;
                }
            }
        }
        Ok(())
    }

    /// Keeps the files right while there is nothing to deploy; returns a watch for the next sync or heal, if one matters.
    async fn tend(
        &mut self,
        session: &Session,
        why: Rest,
        at: DataVersion,
        cancel: &CancellationToken,
    ) -> Result<Option<NodeWatch>, Broken> {
        let mut synced = None;
        if why == Rest::Converged {
            if !self.settings.files.is_empty() {
                synced = Some(zk::watch_host(session, &ZnodePath::fixed(STATE_PATH)).await?)
                    .filter(NodeWatch::is_set);
            }
            self.refresh(session, at).await?;
        }
        let reported = self.record.repair_error.clone();
        self.repair_if_due(cancel).await;
        if self.record.repair_error != reported {
            self.report(session, cancel).await?;
        }
        Ok(synced)
    }

    /// Waits until there may be something to do.
    async fn rest(
        &mut self,
        session: &Session,
        change: HostsChange,
        synced: Option<NodeWatch>,
        cancel: &CancellationToken,
    ) -> Result<(), Broken> {
        let look = tokio::time::timeout(LOOK, session.reconnected());
        tokio::select! {
            () = change.wait() => {}
            Some(()) = OptionFuture::from(synced.map(NodeWatch::wait)) => {}
            Some(settings) = self.reloads.recv() => self.reload(settings),
            () = cancel.cancelled() => {}
            _ = look => {
                if !zk::has_host(session, &self.node).await? {
                    self.report(session, cancel).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns how an agent that deploys once has ended.
    fn end(&self, why: Rest) -> Result<(), Problem> {
        // `/hosts` can't say so: the ALL STOP that was raised for this failure looks like any other.
        if self.record.state == "error" {
            return Err(Problem::error("the version could not be deployed"));
        }
        if let Some(why) = &self.record.repair_error {
            return Err(Problem::error(format!("the files could not be repaired: {why}")));
        }
        if let Some(hindrance) = why.hindrance() {
            tracing::info!(target: NOTE, "nothing was deployed: {hindrance}");
        }
        Ok(())
    }

    /// Raises ALL STOP for a version that failed here; if the session is lost, the next one is asked again.
    async fn stop(&mut self, session: &Session, version: Value, why: String) {
        let reason = format!("{} failed: {why}", ClusterVersion::from_value(&version).short());
        let host = self.node.clone();
        let entry = AuditEntry::new(
            &audit::new_id(),
            Timestamp::now(),
            &self.settings.host,
            ("stop", "stop"),
            Some(&reason),
        );
        let command = Command::StopFailed {
            version,
            host,
            reason,
        };
        match intervene_on(session, command, &self.settings.host, Timestamp::now()).await {
            Ending::Stopped { .. } => {
                tracing::warn!(target: NOTE, "ALL STOP is raised: no other host deploys it");
                let done = Conclusion::done("ALL STOP: no host deploys and no sync runs.");
                // Agents need not be allowed to write below /treekeeper.
                if let Err(problem) = audit::record(session, &entry.concluded(&done, Timestamp::now())).await
                {
                    tracing::debug!("the stop is not in the audit log: {problem}");
                }
            }
            Ending::Failed(_) | Ending::Unknown(_) if session.is_over() => return,
            Ending::Failed(failure) => tracing::warn!(target: NOTE, "ALL STOP is not raised: {failure}"),
            Ending::Unknown(doubt) => tracing::warn!(target: NOTE, "ALL STOP may not be raised: {doubt}"),
            // The hosts should run something else by now.
            _ => {}
        }
        self.convergence.stopped();
    }
}
