//! Repairs the rendered files between deploys. A repair runs `check` and `reload`, and never raises ALL STOP.

use std::fs;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

use treekeeper_app::settings::agent::AgentSettings;
use treekeeper_app::settings::agent_file::FileSettings;
use treekeeper_convergence::agent::Watch;
use treekeeper_convergence::{Convergence, Failed};
use treekeeper_model::cluster::STATE_PATH;
use treekeeper_model::{DataVersion, Value};
use treekeeper_process::progress::NOTE;
use treekeeper_session::{Session, ZkError};
use treekeeper_sync::exchange::{Client, Found};

use super::command;
use super::files::Rendered;
use super::run_directory::repair_error_in;
use super::sources::{Sources, SourcesError};
use super::{Agent, exposure, files, rules};

/// How often the files are compared when no change is known.
const PERIOD: Duration = Duration::from_secs(120);

/// The agent's state for repairing its files.
pub(super) struct RepairState {
    pub sources: Sources,
    /// When the files are compared next.
    due: Instant,
    /// Why newer subtrees could not be read or kept.
    unread: Option<String>,
    /// Why the last repair has failed.
    unrepaired: Option<String>,
}

impl RepairState {
    /// Returns the initial state, in which a comparison is due.
    pub(super) fn new(sources: Sources) -> RepairState {
        RepairState {
            sources,
            due: Instant::now(),
            unread: None,
            unrepaired: None,
        }
    }
}

impl Agent {
    /// Reads the subtrees that treekeeper has changed without a new version, and the subtrees of newly configured
    /// files. The host must run the version that `/hosts` has at this data version.
    pub(super) async fn refresh_sources(
        &mut self,
        session: &Session,
        at: DataVersion,
    ) -> Result<Option<Watch<Self>>, ZkError> {
        // Every sync writes the state znode, so the returned watch tells the caller when to read again.
        let mut synced = None;
        if !self.settings.files.is_empty() {
            let (state, watch) = session.watch(STATE_PATH).await?;
            // A watch on a znode that may not be read would poll.
            if !matches!(state, Found::Refused(_)) {
                synced = Some(watch);
            }
        }

        let read = self
            .upkeep
            .sources
            .refreshed(session, &self.rules.hosts, at, &self.settings.files);
        // New subtrees are stored in the run directory before they are used; `None` means no change.
        let taken = match read.await {
            Ok(None) => Ok(()),
            Ok(Some(read)) => read
                .keep(self.directory.path())
                .map(|()| self.upkeep = RepairState::new(read)),
            // A sync wrote during the read, which may therefore mix two versions. Keep the old subtrees.
            Err(SourcesError::Overtaken) => return Ok(synced),
            Err(SourcesError::Failed(failed)) => Err(failed),
            Err(SourcesError::Session(error)) => return Err(error),
        };
        self.upkeep.unread = taken.err().map(|failed| failed.line());
        Ok(synced)
    }

    /// Compares the files with the stored subtrees if that is due, and repairs them; returns why they are still wrong.
    pub(super) async fn repair_if_due(&mut self, convergence: &Convergence) -> Option<String> {
        if self.upkeep.due <= Instant::now() {
            self.upkeep.due = Instant::now() + PERIOD;
            let failed = self.repair_files(convergence).await.err();
            self.upkeep.unrepaired = match failed {
                Some(failed) if !self.cancel.is_cancelled() => Some(failed.line()),
                _ => None,
            };
        }
        let error = self.upkeep.unread.clone().or(self.upkeep.unrepaired.clone());
        if self.directory.write_repair_error(error.as_deref())
            && let Some(why) = &error
        {
            tracing::warn!(target: NOTE, "cannot repair the files: {why}");
        }
        error
    }

    /// Records that a deploy has installed the files.
    pub(super) fn note_installed(&mut self) {
        self.upkeep.unread = None;
        self.upkeep.unrepaired = None;
        self.upkeep.due = Instant::now() + PERIOD;
        self.directory.write_repair_error(None);
    }

    /// Rewrites the files that differ from the stored subtrees, and runs the pending reloads.
    async fn repair_files(&self, convergence: &Convergence) -> Result<(), Failed> {
        let mut files = files::rendered(&self.settings.files, &self.upkeep.sources)?;
        let refusal = exposure::withhold(&mut files, &self.upkeep.sources);
        self.install_repairs(files, convergence).await?;
        refusal.map_or(Ok(()), Err)
    }

    async fn install_repairs(&self, files: Vec<Rendered>, convergence: &Convergence) -> Result<(), Failed> {
        let wrong = files.iter().filter(|file| file.differs());
        let wrong: Vec<String> = wrong.map(|file| file.settings.name()).collect();
        let directory = self.directory.path().to_owned();
        // The reloads that a failed deploy has left are for the next deploy.
        if wrong.is_empty() && (convergence.is_torn() || files::pending(&directory).is_empty()) {
            return Ok(());
        }

        // The commands get the environment of a deploy from the host's current version to the same one.
        let spec = self.order(
            convergence.own().unwrap_or(&Value::Null),
            convergence.own(),
            &self.upkeep.sources,
        );
        let cancel = self.cancel.clone();
        let installed = tokio::task::spawn_blocking(move || {
            let run = |words: &[String]| command::run(&spec.with(words), &directory, &cancel);
            files::install(&files, &directory, run, || Ok(()))
        });
        installed
            .await
            .unwrap_or_else(|error| Err(Failed::new(error.to_string())))?;

        for name in wrong {
            tracing::info!(target: NOTE, "repaired {name}");
        }
        Ok(())
    }

    /// Applies reloaded settings, except those that identify the agent, and schedules a comparison of the files.
    pub(super) fn reload(&mut self, settings: Option<AgentSettings>) {
        self.upkeep.due = Instant::now();
        let Some(new) = settings else {
            return;
        };
        let old = self.settings.clone();
        self.settings = AgentSettings {
            host: old.host,
            machine: old.machine,
            role: old.role,
            run_directory: old.run_directory,
            session_timeout: old.session_timeout,
            metrics: old.metrics,
            ..new.clone()
        };
        self.rules = rules(&self.settings, &self.rules.hosts, &self.directory);
        tracing::info!(target: NOTE, "reloaded the configuration");
        if self.settings != new {
            tracing::warn!(target: NOTE, "changes to host, role, run_directory, session_timeout and \
                                          metrics require a restart");
        }
    }
}

/// Returns a problem with the host's rendered files, as far as this user may read them; safe to print.
pub fn wrong_file(settings: &AgentSettings) -> Option<String> {
    if let Some(why) = repair_error_in(&settings.run_directory) {
        return Some(format!("cannot repair the files: {why}"));
    }
    let error = |file: &FileSettings| fs::File::open(&file.path).err().map(|error| error.kind());
    let is_absent = |file: &&FileSettings| !file.path.exists() && error(file) == Some(ErrorKind::NotFound);
    if let Some(absent) = settings.files.iter().find(is_absent) {
        return Some(format!("{} is missing", absent.name()));
    }
    let files = match files::rendered(&settings.files, &Sources::kept(&settings.run_directory)) {
        Ok(files) => files,
        Err(failed) => return Some(failed.line()),
    };
    let wrong = files
        .iter()
        .find(|file| file.differs() && !(file.settings.path.is_file() && error(&file.settings).is_some()))?;
    Some(format!("{} was modified", wrong.settings.name()))
}
