//! One deploy from its begin to its report: files, commands, and tries.

use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;
use tokio_util::sync::CancellationToken;
use treekeeper_core::convergence::HostRecord;
use treekeeper_core::convergence::slot::Holder;
use treekeeper_core::model::{ClusterVersion, DataVersion, Value, write_json};
use treekeeper_core::operation::Timestamp;

use super::command::{self, Failed, GRACE, Order};
use super::files::{self, Rendered};
use super::output::OUTPUT;
use super::run_directory::DEPLOYING;
use super::sources::{Sources, Unread};
use super::turn::Turn;
use super::{Agent, BEGUN, Broken};
use crate::app::Problem;
use crate::app::agent::OnFailure;
use crate::progress::NOTE;
use crate::service_manager;
use crate::zk::{self, AgentLock, Session, ZkError};

/// What a deploy may take besides its commands: files are written, and clocks of servers differ.
const SLACK: Duration = Duration::from_secs(30);

/// What commands read from standard input.
#[derive(Serialize)]
struct Assignment<'a> {
    version: serde_json::Value,
    previous: serde_json::Value,
    host: &'a str,
    role: Option<&'a str>,
}

/// How a deploy has ended.
enum Ended {
    Deployed,
    Failed(Failed),
    /// `/hosts` was written before it began, or before it was tried again.
    Overtaken,
    /// The agent is to end; the next one begins again.
    Interrupted,
}

/// What one try does, away from the session.
struct Work {
    files: Vec<Rendered>,
    sources: Sources,
    order: Order,
    deploy: Vec<String>,
    after: Vec<String>,
    directory: PathBuf,
    cancel: CancellationToken,
}

impl Work {
    fn run(&self) -> Result<(), Failed> {
        let run = |words: &[String]| command::run(&self.order.with(words), &self.directory, &self.cancel);
        let keep = || self.sources.keep(&self.directory);
        let deployed =
            files::install(&self.files, &self.directory, run, keep).and_then(|()| run(&self.deploy));
        // It also runs after a failure, as the original's.
        let done = run(&self.after);
        deployed.and(done)
    }
}

impl Agent {
    /// Deploys a version, and reports how that went.
    pub(super) async fn deploy(
        &mut self,
        session: &Session,
        version: Value,
        at: DataVersion,
        turn: &mut Turn,
        cancel: &CancellationToken,
    ) -> Result<(), Broken> {
        let shown = ClusterVersion::from_value(&version).short();
        let again = match turn.is_again(&version) {
            true => " again: that was interrupted",
            false => "",
        };
        tracing::info!(target: NOTE, "deploying {shown}{again}");
        service_manager::status(&format!("deploying {shown}"));
        self.note_waiting(&version);
        self.enter("deploying", None);
        self.report(session, cancel).await?;
        let failed = match self.tries(session, &version, at, turn, cancel).await? {
            Ended::Interrupted => {
                turn.keeps_role = true;
                return Ok(());
            }
            Ended::Overtaken => {
                self.go_back(turn);
                self.metrics.rest();
                return self.report(session, cancel).await;
            }
            Ended::Deployed => {
                turn.keeps_role = false;
                self.enter("done", None);
                self.note_installed();
                self.convergence.deployed(version);
                tracing::info!(target: NOTE, "deployed {shown}");
                service_manager::status(&format!("runs {shown}"));
                return self.report(session, cancel).await;
            }
            Ended::Failed(failed) => failed,
        };
        // As with the original, the others of its role have to wait.
        turn.keeps_role = true;
        let why = failed.line();
        tracing::warn!(target: NOTE, "{shown} could not be deployed: {why}");
        service_manager::status(&format!("{shown} could not be deployed"));
        if !failed.tail.is_empty() {
            let output = self.directory.path().join(OUTPUT);
            tracing::info!(target: NOTE, "the whole output is in {}", output.display());
        }
        if let Err(problem) = self.directory.write_status(&version, "error") {
            tracing::warn!(target: NOTE, "{problem}");
        }
        self.enter("error", Some(failed));
        let stop = (self.settings.on_failure == OnFailure::Stop).then_some(why);
        self.convergence.failed(version, at, stop);
        self.report(session, cancel).await
    }

    /// Notes what the agent does from now on, for its node.
    fn enter(&mut self, state: &'static str, failed: Option<Failed>) {
        let now = Timestamp::now();
        match (state, self.record.since) {
            ("deploying", _) => self.metrics.begin(),
            (outcome, since) => {
                let took = since.map_or(0.0, |since| now.duration_since(since).as_secs_f64());
                self.metrics.end(outcome, took);
            }
        }
        self.record = HostRecord {
            state,
            since: Some(now),
            error: failed.as_ref().map(|failed| failed.message.clone()),
            error_tail: failed.map(|failed| failed.tail),
            ..self.record.clone()
        };
    }

    /// Tries to deploy a version, as often as configured and as long as `/hosts` asks for it.
    async fn tries(
        &mut self,
        session: &Session,
        version: &Value,
        at: DataVersion,
        turn: &mut Turn,
        cancel: &CancellationToken,
    ) -> Result<Ended, Broken> {
        let mut pause = self.settings.retry_pause;
        for left in (0..=self.settings.retries).rev() {
            let Some(deployed) = self.once(session, version, at, cancel).await? else {
                return Ok(Ended::Overtaken);
            };
            let failed = match deployed {
                Ok(()) => return Ok(Ended::Deployed),
                Err(_) if cancel.is_cancelled() => return Ok(Ended::Interrupted),
                Err(failed) if left == 0 => return Ok(Ended::Failed(failed)),
                Err(failed) => failed,
            };
            let shown = ClusterVersion::from_value(version).short();
            let (why, seconds) = (failed.line(), pause.as_secs_f32());
            tracing::warn!(target: NOTE, "{shown} could not be deployed: {why}; trying again in {seconds} s");
            tokio::select! {
                () = self.while_present(session, tokio::time::sleep(pause)) => {}
                () = cancel.cancelled() => return Ok(Ended::Interrupted),
            }
            pause *= 2;
            if !turn.renew(session, &self.holder(pause)).await? {
                return Ok(Ended::Overtaken);
            }
        }
        unreachable!("the last try ends it")
    }

    /// Returns what this host's slot says: one try and the pause after it take no longer, whatever becomes of the session.
    pub(super) fn holder(&self, pause: Duration) -> Holder {
        let settings = &self.settings;
        let of_files = settings.files.iter().flat_map(|file| [&file.check, &file.reload]);
        let commands = of_files.chain([&settings.deploy, &settings.after]);
        let commands = commands.filter(|words| !words.is_empty()).count();
        let command = settings.timeout + GRACE;
        let all = command.saturating_mul(u32::try_from(commands).unwrap_or(u32::MAX));
        Holder {
            host: settings.host.clone(),
            at: self.place(),
            seconds: all.saturating_add(pause + SLACK).as_secs(),
        }
    }

    /// Releases what an agent of this host has kept of its role, although it has deployed.
    pub(super) async fn release_role(&self, session: &Session) -> Result<(), ZkError> {
        if let Some(role) = &self.settings.role
            && let Some(lock) = AgentLock::of_role(session, role, &self.settings.host).await?
        {
            lock.release(session).await?;
        }
        Ok(())
    }

    /// Tries once; returns `None` if `/hosts` has been written since it asked for this.
    async fn once(
        &mut self,
        session: &Session,
        version: &Value,
        at: DataVersion,
        cancel: &CancellationToken,
    ) -> Result<Option<Result<(), Failed>>, Broken> {
        let sources = loop {
            if !zk::is_asked_for(session, &self.hosts, at).await? {
                return Ok(None);
            }
            match Sources::default()
                .refreshed(session, (&self.hosts, at), &self.settings.files)
                .await
            {
                Ok(sources) => break sources,
                Err(Unread::Overtaken) => {}
                Err(Unread::Failed(failed)) => return Ok(Some(Err(failed))),
                Err(Unread::Session(error)) => return Err(error.into()),
            }
        };
        let files = match files::rendered(&self.settings.files, &sources.subtrees) {
            Ok(files) => files,
            Err(failed) => return Ok(Some(Err(failed))),
        };
        let work = Work {
            files,
            sources,
            order: self.order(version),
            deploy: self.settings.deploy.clone(),
            after: self.settings.after.clone(),
            directory: self.directory.path().to_owned(),
            cancel: cancel.clone(),
        };
        Ok(Some(self.run_noted(session, version, work).await))
    }

    /// Does the work, and notes it in the run directory: what can't be noted has failed, since the next agent would not
    /// know of it.
    async fn run_noted(&mut self, session: &Session, version: &Value, work: Work) -> Result<(), Failed> {
        let unnoted = |problem: Problem| Failed::new(problem.to_string());
        self.directory.write_status(version, DEPLOYING).map_err(unnoted)?;
        self.convergence.begun();
        tracing::debug!(target: BEGUN, "{}", ClusterVersion::from_value(version).short());
        let ran = self
            .while_present(session, tokio::task::spawn_blocking(move || work.run()))
            .await;
        self.upkeep.sources = Sources::kept(self.directory.path());
        ran.unwrap_or_else(|error| Err(Failed::new(error.to_string())))?;
        self.directory.write_version(version).map_err(unnoted)?;
        self.directory.write_status(version, "done").map_err(unnoted)
    }

    /// Returns what every command of a deploy gets; it names no program yet.
    pub(super) fn order(&self, version: &Value) -> Order {
        Order {
            words: Vec::new(),
            input: self.assignment(version),
            variables: self.variables(version),
            timeout: self.settings.timeout,
            grace: GRACE,
            secret_names: self.settings.secret_names.clone(),
        }
    }

    fn assignment(&self, version: &Value) -> Vec<u8> {
        let json = |value: &Value| {
            let mut text = Vec::new();
            write_json(value, &mut text);
            serde_json::from_slice(&text).unwrap_or_default()
        };
        let assignment = Assignment {
            version: json(version),
            previous: self.convergence.own().map(json).unwrap_or_default(),
            host: &self.settings.host,
            role: self.settings.role.as_deref(),
        };
        serde_json::to_vec(&assignment).unwrap_or_default()
    }

    fn variables(&self, version: &Value) -> Vec<(&'static str, String)> {
        let text = |value: &Value| match value {
            Value::String(text) => text.to_str_lossy().into_owned(),
            value => ClusterVersion::from_value(value).to_string(),
        };
        vec![
            ("TREEKEEPER_VERSION", text(version)),
            (
                "TREEKEEPER_PREVIOUS",
                self.convergence.own().map(text).unwrap_or_default(),
            ),
            ("TREEKEEPER_HOST", self.settings.host.clone()),
            ("TREEKEEPER_ROLE", self.settings.role.clone().unwrap_or_default()),
            ("TREEKEEPER_ZOOKEEPER", self.connection.connect.clone()),
        ]
    }
}
