//! The agent of a host: follows the version that `/hosts` names, deploys it by the operator's command, and says how far
//! it is.
//!
//! Floor 6. `core::convergence` decides; this performs it. It speaks the protocol of the original's agent, so that old and
//! new agents, syncers and monitors work in one cluster.

mod command;
mod deploy;
mod files;
mod leftover;
mod metrics;
mod preflight;
mod roster;
mod run_directory;
mod turn;

use std::time::Duration;

use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use treekeeper_core::convergence::{Convergence, HostRecord, Rest, Step};
use treekeeper_core::intervention::{Command, Ending};
use treekeeper_core::model::{ClusterVersion, DataVersion, Value, ZnodePath, printable};
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;

use crate::app::Problem;
use crate::app::agent::AgentSettings;
use crate::app::audit;
use crate::engine::intervene_on;
use crate::progress::NOTE;
use crate::service_manager;
use crate::zk::{self, Claim, Session, SessionOptions, ZkError};

use command::GRACE;
use metrics::Metrics;
use run_directory::RunDirectory;

pub use preflight::{Preview, check, preview};

/// The target of the event when a deploy writes files and runs commands, after all that had to be waited for.
pub const BEGUN: &str = "treekeeper::agent::begun";
/// The first pause before another session is opened; it doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);
/// How often an agent makes sure that its node is there, although nothing has changed.
const LOOK: Duration = Duration::from_secs(30);
/// How often it asks whether another session has let go of its node.
const CLAIM_PAUSE: Duration = Duration::from_millis(500);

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
    metrics: Metrics,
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

    /// Follows `/hosts` until `cancel` is cancelled; with `once`, until there is nothing to deploy.
    ///
    /// # Errors
    /// Another agent with this host's name; a ZooKeeper that refuses the credentials; no port for metrics.
    pub async fn run(mut self, once: bool, cancel: &CancellationToken) -> Result<(), Problem> {
        self.serve_metrics().await?;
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
                        Err(Broken::Session(error)) => error,
                    }
                }
                Err(error @ (ZkError::AuthFailed | ZkError::Anonymous | ZkError::Configuration(_))) => {
                    return Err(error.into());
                }
                Err(error) => error,
            };
            if once {
                return Err(error.into());
            }
            tracing::warn!(target: NOTE, "{error}; trying again in {} s", pause.as_secs());
            service_manager::status("waiting for ZooKeeper");
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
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

    /// Continues the session of an agent that was killed here, or opens one.
    async fn open(&self) -> Result<Session, ZkError> {
        let servers = &self.connection.connect;
        if let Some(key) = self.directory.session(servers)
            && let Some(session) = Session::resume(&self.connection, &key).await?
        {
            tracing::info!(target: NOTE, "the agent before this one was killed: its session continues");
            return Ok(session);
        }
        let session = Session::open(&self.connection).await?;
        self.directory.keep_session(servers, session.key());
        Ok(session)
    }

    /// Follows `/hosts` on one session.
    async fn follow(
        &mut self,
        session: &Session,
        once: bool,
        cancel: &CancellationToken,
    ) -> Result<(), Broken> {
        if self.is_entered {
            // The deploy is over that ran when the last session ended.
            self.enrol(session).await;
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
                zk::free_slots_of(session, &self.settings.host).await?;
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
                Step::Rest(Rest::Converged) if may_hold_role => {
                    self.release_role(session).await?;
                    may_hold_role = false;
                    continue;
                }
                Step::Rest(why) if once => return Ok(self.end(why)?),
                Step::Rest(_) => {}
            }
            let look = async {
                tokio::select! {
                    () = session.reconnected() => {}
                    () = tokio::time::sleep(LOOK) => {}
                }
            };
            tokio::select! {
                () = change.wait() => {}
                () = cancel.cancelled() => return Ok(()),
                () = look => {
                    if !zk::has_host(session, &self.node).await? {
                        self.report(session, cancel).await?;
                    }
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
        if let Some(hindrance) = why.hindrance() {
            tracing::info!(target: NOTE, "nothing was deployed: {hindrance}");
        }
        Ok(())
    }

    /// Writes what is known of the host to its node, which becomes this session's; waits for an earlier session of this
    /// host to end.
    async fn report(&mut self, session: &Session, cancel: &CancellationToken) -> Result<(), Broken> {
        let begin = tokio::time::Instant::now();
        let patience = session.timeout() * 2;
        let mut is_waiting = false;
        loop {
            let data = self.record.to_bytes(self.convergence.own());
            let node = || printable(self.node.as_str()).into_owned();
            match zk::claim_host(session, &self.node, &data).await? {
                Claim::Ours => return Ok(()),
                Claim::Replaced(old) => {
                    let version = old.get("version").filter(|version| **version != Value::Null);
                    if let (None, Some(version)) = (self.convergence.own(), version) {
                        // An operator registered the host by hand, with what runs there.
                        self.directory.write_version(version)?;
                        self.convergence.deployed(version.clone());
                        continue;
                    }
                    return Ok(());
                }
                Claim::Taken if begin.elapsed() >= patience => {
                    return Err(
                        Problem::busy(format!("another agent is running: it holds {}", node())).into(),
                    );
                }
                Claim::Taken => {
                    if !is_waiting {
                        let limit = patience.as_secs();
                        tracing::info!(target: NOTE, "another session holds {}: waiting for its end, up to {limit} s", node());
                        is_waiting = true;
                    }
                    tokio::select! {
                        () = tokio::time::sleep(CLAIM_PAUSE) => {}
                        () = cancel.cancelled() => return Ok(()),
                    }
                }
            }
        }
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
