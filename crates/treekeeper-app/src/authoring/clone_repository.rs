//! Decides whether the clone around the working directory stands in for a repository that is not configured.
//!
//! The decision rests on the cluster's own record of its repository. A clone never stands in without that evidence,
//! except before the first sync.

use std::path::Path;

use tokio_util::sync::CancellationToken;
use treekeeper_core::controller::store::records;
use treekeeper_core::observation::DaemonPresence;
use treekeeper_model::cluster::{ClusterReading, ClusterState};
use treekeeper_model::code::Code;
use treekeeper_model::{CommandLine, NAMED_MAX, Overlay, Phrase, Revision, listed, printable};
use treekeeper_sync::operation::Depth;

use super::worktree::{self, DeployedFiles};
use crate::config::Overrides;
use crate::engine;
use crate::git::{self, UserClone};
use crate::problem::Problem;
use crate::session::{on_session, with_short_connect_timeout};
use crate::settings::Settings;
use crate::zk;

/// What a command does with the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It reads the repository, and writes nothing to ZooKeeper.
    Read,
    /// It writes to ZooKeeper.
    Write,
}

/// The facts about a cluster that the decision needs.
#[derive(Clone, Debug)]
pub struct RecordedCluster {
    /// `None` before the first sync.
    state: Option<ClusterState>,
    /// Whether a daemon or a stage deploys to the cluster, or that cannot be ruled out.
    is_served: bool,
}

/// The answer to whether a clone stands in for the repository.
#[derive(Debug)]
pub enum Decision {
    /// The clone has nothing to do with the cluster.
    Unrelated,
    /// The clone may be the cluster's repository, but cannot be used for this reason; safe to print.
    Unusable(String),
    Used(Box<CloneRepository>),
}

/// A clone that stands in for the repository.
#[derive(Debug)]
pub struct CloneRepository {
    clone: UserClone,
    /// The remote that the clone stands for; `None` if the clone itself is the repository.
    remote: Option<String>,
    /// The values that replace the missing configuration.
    pub defaults: Overrides,
    /// The cluster's settings with those values.
    settings: Settings,
    /// The newest commit of the branch, once it is fetched.
    tip: Option<Revision>,
}

impl RecordedCluster {
    /// Reads the facts; `None` if the state is unreadable, which the command itself reports.
    ///
    /// # Errors
    /// Fails if the cluster cannot be reached or read.
    pub async fn read(
        settings: &Settings,
        cancel: &CancellationToken,
    ) -> Result<Option<RecordedCluster>, Problem> {
        let read = async |session: &zk::Session| {
            let cluster = zk::read_cluster(session, Depth::Permitted).await?;
            let records = records::read(session).await?;
            let has_stage = match records.ledger.known() {
                Ok(ledger) => ledger.as_ref().is_some_and(|ledger| ledger.stage.is_some()),
                Err(_) => true,
            };
            let is_served = has_stage || settings.stage().is_some() || records.daemon != DaemonPresence::None;
            Ok(RecordedCluster::of(&cluster).map(|recorded| RecordedCluster {
                is_served,
                ..recorded
            }))
        };
        on_session(&with_short_connect_timeout(settings.connection()?), read)(cancel.clone()).await
    }

    /// Returns the facts that a snapshot has; `None` if its state is unreadable.
    pub fn of(cluster: &ClusterReading) -> Option<RecordedCluster> {
        cluster.state.known().ok()?;
        let state = cluster.state.state().filter(|state| state.repository.is_some());
        Some(RecordedCluster {
            state: state.cloned(),
            is_served: false,
        })
    }

    fn branch(&self) -> Option<&str> {
        self.state.as_ref()?.branch.as_deref()
    }

    fn root_commit(&self) -> Option<&Revision> {
        self.state.as_ref()?.repository.as_ref()
    }

    /// Returns the recorded layers and overlay mode, unless the settings have their own.
    fn meaning(&self, settings: &Settings) -> Overrides {
        let Some(ClusterState {
            meaning: Some(meaning),
            configured_path,
            ..
        }) = &self.state
        else {
            return Overrides::default();
        };
        let path = configured_path.as_ref().unwrap_or(&meaning.path);
        Overrides {
            path: (!settings.sets_path()).then(|| path.clone()),
            overlay: (!settings.sets_overlay()).then_some(meaning.overlay),
            ..Overrides::default()
        }
    }

    /// Returns the recorded layers and overlay mode, unless the history of the clone at `top` is another one.
    pub fn meaning_in(&self, top: &Path, settings: &Settings) -> Option<Overrides> {
        let clone = UserClone::open(top).ok()?;
        let is_related = clone.reaches(None, self.root_commit()?) || git::is_shallow(top);
        is_related.then(|| self.meaning(settings))
    }
}

/// Decides whether the clone at `top` stands in for the repository of a cluster, and fetches from it if it does.
///
/// # Errors
/// Fails if the command writes and the clone has a remote, or if the call is cancelled.
pub async fn decide(
    top: &Path,
    settings: &Settings,
    cluster: &RecordedCluster,
    access: Access,
    cancel: &CancellationToken,
) -> Result<Decision, Problem> {
    let mut repository = match decide_without_fetch(top, settings, cluster, access)? {
        Decision::Used(repository) => repository,
        other => return Ok(other),
    };
    match fetch(&repository.settings, cluster.branch(), cancel).await {
        Ok(tip) => repository.tip = Some(tip),
        Err(problem) if cancel.is_cancelled() => return Err(problem),
        Err(problem) => {
            let url = repository.settings.git_url().unwrap_or_default();
            return Ok(Decision::Unusable(git::without_user(problem.message(), url)));
        }
    }
    Ok(Decision::Used(repository))
}

/// Like [`decide`], for a clone that need not have a commit yet.
///
/// # Errors
/// Fails if the command writes and the clone has a remote.
pub fn decide_without_fetch(
    top: &Path,
    settings: &Settings,
    cluster: &RecordedCluster,
    access: Access,
) -> Result<Decision, Problem> {
    let unusable = |reason: &str| Ok(Decision::Unusable(printable(reason).into_owned()));
    let mut defaults = cluster.meaning(settings);
    let layers = settings.with(&defaults).meaning().path;
    let has_files = worktree::has_layers(&layers, top);

    // Git cannot show the history of these two kinds of clones, so only their files tell whether a note is due.
    let clone = match UserClone::open(top) {
        Ok(clone) => clone,
        Err(error) if has_files => return unusable(&error.to_string()),
        Err(_) => return Ok(Decision::Unrelated),
    };
    if git::is_shallow(top) {
        if has_files {
            return unusable("it is shallow; `git fetch --unshallow` completes it");
        }
        return Ok(Decision::Unrelated);
    }

    // Check that the clone is the cluster's repository.
    let branch = settings.git_branch().or(cluster.branch());
    let remote = clone.remote_of(cluster.branch().or(branch));
    let tip = branch.and_then(|branch| clone.tip(branch, remote));
    match cluster.root_commit() {
        Some(root) if !clone.reaches(tip.as_ref(), root) => return Ok(Decision::Unrelated),
        None if !has_files => match Vec::from_iter(clone.tree_directories()).as_slice() {
            [] => return Ok(Decision::Unrelated),
            // The command reports that the configured layers have no files.
            _ if settings.sets_path() => {}
            [only] => defaults.path = Some(only.clone()),
            several => {
                let several = listed(several, NAMED_MAX);
                return unusable(&format!(
                    "it has files in {several}; choose the layers with --path"
                ));
            }
        },
        _ => {}
    }

    // Find the repository that the clone stands for.
    if access == Access::Write && clone.has_remote() {
        return Err(read_only());
    }
    if let (Some(branch), None) = (branch, &tip) {
        return unusable(&format!("it has no branch {branch}"));
    }
    let url = match remote {
        Some(remote) => match clone.url_of(remote) {
            Ok(url) => url,
            Err(error) => return unusable(&error.to_string()),
        },
        None if clone.has_remote() => return unusable("it has no remote named origin"),
        None if cluster.is_served => {
            return unusable(
                "it has no remote, and the cluster has a daemon or a stage; for a daemon that is gone \
                 permanently, see `serve --retire`",
            );
        }
        None => top.to_string_lossy().into_owned(),
    };
    // As with `--url`, a mirror of the clone itself finds the recorded branch, and notes commits on another one.
    if remote.is_some() || clone.is_detached() {
        defaults.branch = branch.map(str::to_owned);
    }
    defaults.url = Some(url);
    Ok(Decision::Used(Box::new(CloneRepository {
        remote: remote.map(str::to_owned),
        settings: settings.with(&defaults),
        clone,
        defaults,
        tip: None,
    })))
}

/// Returns whether the clone at `top` could stand in for the repository of a cluster that has not been read.
pub fn may_stand_in(top: &Path, settings: &Settings, access: Access) -> bool {
    let Ok(clone) = UserClone::open(top) else {
        return false;
    };
    let has_files =
        worktree::has_layers(&settings.meaning().path, top) || !clone.tree_directories().is_empty();
    has_files && (access == Access::Read || !clone.has_remote())
}

/// Fetches the branch, and returns its newest commit.
async fn fetch(
    settings: &Settings,
    deployed_branch: Option<&str>,
    cancel: &CancellationToken,
) -> Result<Revision, Problem> {
    let mut source = settings.repository()?.source(None).without_retries();
    // The first fetch of a large repository may take long, and a later one must not delay a `status`.
    if source.last_fetched_tip().is_some() {
        source = source.with_quick_fetch();
    }
    if let Some(branch) = deployed_branch {
        source.follow(branch)?;
    }
    Ok(engine::resolve(source, cancel).await?)
}

fn read_only() -> Problem {
    Problem::usage("no repository is configured, and a clone with a remote is only used for reading")
        .with_code(Code::CONFIGURATION)
        .with_hint(
            "run the command on a configured machine, which has your team's checks and keys, or use \
             --server; to configure this machine, set `url` in [git] of ~/.config/treekeeper/treekeeper.toml",
        )
}

impl CloneRepository {
    /// Returns whether the clone stands for its remote, so that no command may write.
    pub fn is_read_only(&self) -> bool {
        self.remote.is_some()
    }

    /// Returns the sentence that names the repository, without credentials; safe to print.
    pub fn description(&self) -> String {
        let url = self.settings.git_url().unwrap_or_default();
        let url = git::without_user(url, url);
        let sentence = match &self.remote {
            Some(remote) => format!("Repository: {url} (the remote {remote} of this clone)"),
            None => format!("Repository: {url} (this clone)"),
        };
        printable(&sentence).into_owned()
    }

    /// Returns a note if the clone has changes to the deployed files that its repository lacks. `here` is the working
    /// directory.
    pub fn pending_changes(&self, here: &Path) -> Option<Phrase> {
        let mut changed = self.clone.uncommitted_files();
        let mut kind = "uncommitted changes".to_owned();
        let branch = self.settings.repository().ok()?.followed_branch();
        if let (Some(remote), Some(branch)) = (&self.remote, branch) {
            // A clone that is behind its remote lacks the newest commit.
            let pushed = self.tip.as_ref().and_then(|tip| self.clone.commit(tip.as_str()));
            let pushed = pushed.or_else(|| self.clone.commit(&format!("refs/remotes/{remote}/{branch}")));
            changed.extend(
                pushed
                    .iter()
                    .flat_map(|base| self.clone.files_changed_since(base)),
            );
            kind = format!(
                "changes that are uncommitted, or not pushed to {},",
                printable(&branch)
            );
        }
        if changed.is_empty() {
            return None;
        }

        let top = &self.clone.top;
        let meaning = self.settings.meaning();
        let layers = worktree::configured_layers(&meaning.path, top);
        let deployed = DeployedFiles::of(&layers, &self.settings);
        changed.iter().find(|file| deployed.contains(&top.join(file)))?;

        // `--worktree` takes the nearest files, and only falls back to the cluster's record.
        let mut command = CommandLine::new("plan --worktree");
        if let Some(nearest) = worktree::nearest_tree(here) {
            if let Some(path) = &self.defaults.path
                && layers != [nearest]
            {
                command = command.with("--path").with(path);
            }
            if let Some(overlay) = self.defaults.overlay.filter(|it| *it != Overlay::default()) {
                command = command.with("--overlay").with(overlay.into_str());
            }
        }
        let note = Phrase::from(format!("note: {kind} are not in the plan; "));
        Some(note.command(command).words(" includes them"))
    }
}
