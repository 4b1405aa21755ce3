//! Completes the options of a command that has no repository URL from the clone around the working directory.

use std::path::Path;

use treekeeper_app::Problem;
use treekeeper_app::authoring::clone_repository::{self, Access, CloneRepository, Decision, RecordedCluster};
use treekeeper_app::authoring::worktree;
use treekeeper_app::config::Overrides;
use treekeeper_app::git::top_of_clone;
use treekeeper_app::settings::Settings;
use treekeeper_core::report::Line;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::phrase;

use super::global::Global;
use super::runtime::block_on;
use super::server::ServerArgs;
use super::{hints, say};

/// The work that a command needs the repository for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The status, which also has an answer for a cluster that cannot be read.
    Status,
    /// Another report.
    Report,
    /// The plan of a sync.
    Plan,
    /// The plan of a rollback, an approval or a promotion.
    PlanOfCommit,
    /// A sync.
    Sync,
    /// Any other write to ZooKeeper.
    Write,
}

/// The clusters that a command works on.
#[derive(Clone, Copy, Debug)]
pub enum Clusters<'a> {
    Selected,
    All,
    /// The cluster of a snapshot, which is not contacted.
    Snapshot(&'a ClusterReading),
}

/// Like [`locally`], unless a daemon answers the command.
///
/// # Errors
/// See [`locally`].
pub fn unless_remote(
    global: &Global,
    server: &ServerArgs,
    clusters: Clusters<'_>,
    purpose: Purpose,
) -> Result<Global, Problem> {
    if server.is_set() {
        return Ok(global.clone());
    }
    locally(global, clusters, purpose)
}

/// Returns the options with the repository of the clone, for each cluster that has none and is deployed from it.
///
/// # Errors
/// The clone has our files and its cluster cannot be read; a write from a clone with a remote.
pub fn locally(global: &Global, clusters: Clusters<'_>, purpose: Purpose) -> Result<Global, Problem> {
    let here = std::env::current_dir().unwrap_or_default();
    let Some(top) = top_of_clone(&here) else {
        return Ok(global.clone());
    };

    let mut used = Vec::new();
    let mut unread = Vec::new();
    for settings in without_repository(global, clusters) {
        let cluster = match recorded(&settings, clusters) {
            Ok(Some(cluster)) => cluster,
            Ok(None) => return Ok(global.clone()),
            Err(problem) => {
                unread.push((settings, problem));
                continue;
            }
        };
        let access = purpose.access();
        match block_on(async |cancel| {
            clone_repository::decide(top, &settings, &cluster, access, &cancel).await
        })? {
            Decision::Unrelated => return Ok(global.clone()),
            Decision::Unusable(reason) => {
                say::say(&format!(
                    "note: this clone is not used as the repository: {reason}"
                ));
                return Ok(global.clone());
            }
            Decision::Used(repository) => used.push((settings, repository)),
        }
    }

    let selected = used
        .iter()
        .find(|(settings, _)| settings.section() == global.cluster());
    let Some((_, repository)) = selected.or(used.first()) else {
        return match unread.pop() {
            Some((settings, problem)) if purpose.reports_unread_cluster(top, &settings) => Err(problem),
            _ => Ok(global.clone()),
        };
    };

    // The clusters of stages share a branch, also those that have not been synced yet.
    let branch = used.iter().find_map(|(_, it)| it.defaults.branch.clone());
    let has_stages = used.iter().any(|(settings, _)| settings.stage().is_some());
    let mut completed = global.clone();
    for (settings, own) in &used {
        let mut defaults = own.defaults.clone();
        if has_stages {
            defaults.branch.clone_from(&branch);
        }
        completed.complete_from_clone(settings, defaults);
    }
    // A report has a row for a cluster that cannot be read, but a write needs the evidence of each.
    for (settings, problem) in unread {
        if purpose.access() == Access::Write {
            return Err(problem);
        }
        let defaults = Overrides {
            url: repository.defaults.url.clone(),
            branch: branch.clone(),
            ..Overrides::default()
        };
        completed.complete_from_clone(&settings, defaults);
    }
    announce(global, repository, purpose, &here);
    Ok(completed)
}

/// Returns the options with the layers that the cluster has recorded, if `directory` has no files without them.
pub fn for_worktree(global: &Global, clusters: Clusters<'_>, directory: &Path) -> Global {
    let mut completed = global.clone();
    let directory = directory.canonicalize().unwrap_or_default();
    let (Some(top), Ok(settings)) = (top_of_clone(&directory), global.settings()) else {
        return completed;
    };
    // The files at the top of a clone are the whole tree, so the cluster is not read for them.
    let nearest = worktree::nearest_tree(&directory);
    if settings.has_repository() || nearest == Some(top) {
        return completed;
    }
    let cluster = recorded(&settings, clusters).ok().flatten();
    let Some(meaning) = cluster.and_then(|cluster| cluster.meaning_in(top, &settings)) else {
        return completed;
    };

    if !worktree::has_files(&settings.meaning().path, &directory) {
        completed.complete_from_clone(&settings, meaning);
    } else if let Some(path) = meaning.path.filter(|path| path.contains(':')) {
        say::line(&Line::Note(phrase!(
            "note: this plan has only one directory; for the cluster's layers, use `treekeeper plan \
             --worktree --path {}`",
            path
        )));
    }
    completed
}

impl Purpose {
    fn access(self) -> Access {
        match self {
            Purpose::Status | Purpose::Report | Purpose::Plan | Purpose::PlanOfCommit => Access::Read,
            Purpose::Sync | Purpose::Write => Access::Write,
        }
    }

    /// Returns whether the command fails because of a cluster that cannot be read, and not for lack of a URL.
    fn reports_unread_cluster(self, top: &Path, settings: &Settings) -> bool {
        self != Purpose::Status && clone_repository::may_stand_in(top, settings, self.access())
    }
}

/// Returns the settings of the clusters that have no URL. The command itself reports an invalid configuration.
fn without_repository(global: &Global, clusters: Clusters<'_>) -> Vec<Settings> {
    let fleet = || global.fleet().map(|fleet| fleet.clusters);
    let all = match (clusters, global.settings()) {
        (Clusters::All, _) => fleet(),
        // The gates of a stage read the other clusters too.
        (Clusters::Selected, Ok(settings)) if settings.stage().is_some() => fleet(),
        (_, settings) => settings.map(|settings| vec![settings]),
    };
    let mut all = all.unwrap_or_default();
    all.retain(|settings| !settings.has_repository());
    all
}

fn recorded(settings: &Settings, clusters: Clusters<'_>) -> Result<Option<RecordedCluster>, Problem> {
    match clusters {
        Clusters::Snapshot(cluster) => Ok(RecordedCluster::of(cluster)),
        Clusters::Selected | Clusters::All => {
            block_on(async |cancel| RecordedCluster::read(settings, &cancel).await)
        }
    }
}

/// Tells the user which repository a plan is from, and which of their changes it lacks.
fn announce(global: &Global, repository: &CloneRepository, purpose: Purpose, here: &Path) {
    if repository.is_read_only() {
        hints::add(|reader| reader.forbid_deploying());
    }
    if matches!(purpose, Purpose::Plan | Purpose::PlanOfCommit) && !global.quiet {
        say::say(&repository.description());
    }
    if matches!(purpose, Purpose::Plan | Purpose::Sync)
        && let Some(note) = repository.pending_changes(here)
    {
        say::line(&Line::Note(note));
    }
}
