//! The agent protocol's interface to this machine: sessions, timers, signals, the run directory and commands.

use std::time::Duration;

use tokio::task::spawn_blocking;
use treekeeper_app::operate::audit;
use treekeeper_convergence::agent::{Machine, Note, Rules, WaitOutcome, Watch};
use treekeeper_convergence::restore::SeenWrites;
use treekeeper_convergence::{Convergence, Failed};
use treekeeper_engine::intervene_on;
use treekeeper_model::{ClusterVersion, DataVersion, Problem, Value};
use treekeeper_process::progress::NOTE;
use treekeeper_process::service_manager;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_session::{Session, ZkError};
use treekeeper_sync::intervention::{Command, Ending};
use treekeeper_sync::operation::Timestamp;

use super::command::GRACE;
use super::output::OUTPUT;
use super::sources::{Sources, SourcesError};
use super::work::Work;
use super::{Agent, BEGUN, leftover};

impl Machine for Agent {
    type Client = Session;
    type Problem = Problem;
    type Work = Work;

    fn rules(&self) -> &Rules {
        &self.rules
    }

    fn time(&self) -> Timestamp {
        Timestamp::now()
    }

    /// Passes an event of the agent protocol on to the log, the service manager or the metrics.
    fn note(&mut self, note: Note) {
        match note {
            Note::Info(text) => tracing::info!(target: NOTE, "{text}"),
            Note::Warning(text) => tracing::warn!(target: NOTE, "{text}"),
            Note::Status(text) => service_manager::status(&text),
            Note::Ready => service_manager::ready(),
            Note::Stopping => service_manager::stopping(),
            Note::Deploying => self.metrics.begin(),
            // The commands of one attempt have ended. Reload the stored subtrees that files are rendered
            // from, because the attempt may or may not have got as far as storing new ones.
            Note::Ran => self.upkeep.sources = Sources::kept(self.directory.path()),
            // The deploy was abandoned, because `/hosts` changed or this host lost its rollout slot.
            Note::Overtaken => self.metrics.rest(),
            Note::Ended {
                failed: None,
                seconds,
            } => {
                self.metrics.end("done", seconds);
                self.note_installed();
            }
            Note::Ended {
                failed: Some(failed),
                seconds,
            } => {
                self.metrics.end("error", seconds);
                if !failed.tail.is_empty() {
                    let output = self.directory.path().join(OUTPUT);
                    tracing::info!(target: NOTE, "the full output is in {}", output.display());
                }
            }
        }
    }

    fn is_cancelled(&self) -> bool {
        self.cancel.is_cancelled()
    }

    async fn cancelled(&self) {
        self.cancel.cancelled().await;
    }

    async fn sleep(&self, span: Duration) {
        tokio::time::sleep(span).await;
    }

    async fn wait<T>(&mut self, event: impl Future<Output = T>, span: Duration) -> WaitOutcome<T> {
        tokio::select! {
            woken = tokio::time::timeout(span, event) => woken.map_or(WaitOutcome::TimedOut, WaitOutcome::By),
            Some(settings) = self.reloads.recv() => {
                self.reload(settings);
                WaitOutcome::Interrupted
            }
            () = self.cancel.cancelled() => WaitOutcome::Interrupted,
        }
    }

    async fn resume(&self) -> Result<Option<Session>, ZkError> {
        let Some(key) = self.directory.session(&self.connection.connect) else {
            return Ok(None);
        };
        let session = Session::resume(&self.connection, &key).await?;
        if session.is_some() {
            tracing::info!(target: NOTE, "the previous agent was killed; resuming its session");
        }
        Ok(session)
    }

    async fn open(&self) -> Result<Session, ZkError> {
        let session = Session::open(&self.connection).await?;
        self.directory
            .keep_session(&self.connection.connect, session.key());
        Ok(session)
    }

    async fn close(&self, session: Session) {
        let id = session.id();
        session.close().await;
        self.directory.forget_session(id);
    }

    fn is_fatal(error: &ZkError) -> bool {
        matches!(
            error,
            ZkError::AuthFailed | ZkError::Anonymous | ZkError::Configuration(_)
        )
    }

    fn convergence(&self) -> Convergence {
        self.directory.convergence()
    }

    fn status(&self) -> String {
        self.directory.status()
    }

    fn restore_status(&self, status: &str) {
        self.directory.restore_status(status);
    }

    fn write_status(&self, version: &Value, status: &str) -> Result<(), Problem> {
        self.directory.write_status(version, status)
    }

    fn write_version(&self, version: &Value) -> Result<(), Problem> {
        self.directory.write_version(version)
    }

    fn write_seen(&self, seen: SeenWrites) -> Result<(), Problem> {
        self.directory.write_seen(seen)
    }

    async fn end_leftover(&self) {
        let directory = self.directory.path().to_owned();
        if spawn_blocking(move || leftover::end(&directory, GRACE))
            .await
            .unwrap_or(false)
        {
            tracing::warn!(target: NOTE, "the previous agent was killed; terminated its command");
        }
    }

    async fn prepare(
        &self,
        session: &Session,
        version: &Value,
        at: DataVersion,
        previous: Option<&Value>,
    ) -> Result<Option<Result<Work, Failed>>, ZkError> {
        match Sources::default()
            .refreshed(session, &self.rules.hosts, at, &self.settings.files)
            .await
        {
            Ok(sources) => Ok(Some(self.work(sources.unwrap_or_default(), version, previous))),
            Err(SourcesError::Overtaken) => Ok(None),
            Err(SourcesError::Failed(failed)) => Ok(Some(Err(failed))),
            Err(SourcesError::Session(error)) => Err(error),
        }
    }

    async fn execute(&self, work: Work) -> Result<(), Failed> {
        tracing::debug!(target: BEGUN, "{}", work.version);
        let ran = spawn_blocking(move || work.run()).await;
        ran.unwrap_or_else(|error| Err(Failed::new(error.to_string())))
    }

    async fn refresh(&mut self, session: &Session, at: DataVersion) -> Result<Option<Watch<Self>>, ZkError> {
        self.refresh_sources(session, at).await
    }

    async fn repair(&mut self, convergence: &Convergence) -> Option<String> {
        self.repair_if_due(convergence).await
    }

    /// Raises ALL STOP for a version that failed on this host. Returns false if the session has ended, so
    /// that the next session must try again.
    async fn stop(&self, session: &Session, version: Value, why: String) -> bool {
        let reason = format!("{} failed: {why}", ClusterVersion::from_value(&version).short());
        let host = self.rules.hosts.join(&self.rules.host);
        let entry = AuditEntry::new(
            &audit::new_id(),
            Timestamp::now(),
            &self.settings.host,
            "stop",
            "stop",
            Some(&reason),
        );
        let command = Command::StopFailed {
            version,
            host,
            reason,
        };

        match intervene_on(session, command, &self.settings.host, Timestamp::now()).await {
            Ending::Stopped { .. } => {
                tracing::warn!(target: NOTE, "raised ALL STOP, so no other host deploys this cluster version");
                let done = Conclusion::done("ALL STOP: host deploys and syncs are blocked.");
                // Agents need not be allowed to write below /treekeeper.
                if let Err(problem) = audit::record(session, &entry.concluded(&done, Timestamp::now())).await
                {
                    tracing::debug!("cannot record the stop in the audit log: {problem}");
                }
            }
            Ending::Failed(_) | Ending::Unknown(_) if session.is_over() => return false,
            Ending::Failed(failure) => tracing::warn!(target: NOTE, "cannot raise ALL STOP: {failure}"),
            Ending::Unknown(doubt) => {
                tracing::warn!(target: NOTE, "ALL STOP may not have been raised: {doubt}")
            }
            // The version in `/hosts` has changed meanwhile.
            _ => {}
        }
        true
    }
}
