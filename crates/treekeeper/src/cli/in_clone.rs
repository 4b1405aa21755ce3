//! Completes the options of a command that has no repository URL from the clone around the working directory.

use std::path::Path;

use treekeeper_app::authoring::clone_repository::{self, Access, CloneRepository, Decision, RecordedCluster};
use treekeeper_app::authoring::worktree;
use treekeeper_app::settings::Settings;
use treekeeper_config::{Overrides, StandIn};
use treekeeper_git::top_of_clone;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{Problem, phrase};
use treekeeper_report::Line;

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
    /// The wait for a commit, which only a pushed one can end.
    Wait,
    /// The plan of a sync.
    Plan,
    /// Work that also runs without the repository: the list of past deployments, a restore or an unpin.
    Optional,
    /// The plan of an approval or a promotion.
    PlanOfCommit,
    /// The plan of a rollback.
    PlanOfRollback,
    /// A rollback.
    Rollback,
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

/// The options of a command, and the commit that it names.
#[derive(Debug)]
pub struct Completed {
    pub global: Global,
    /// The name of the commit in the repository.
    pub revision: Option<String>,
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
    Ok(with_revision(global, server, clusters, purpose, None)?.global)
}

/// Like [`unless_remote`], for a command that may name a commit. In a clone, `HEAD` is the checkout.
///
/// # Errors
/// See [`locally_with_revision`].
pub fn with_revision(
    global: &Global,
    server: &ServerArgs,
    clusters: Clusters<'_>,
    purpose: Purpose,
    revision: Option<&str>,
) -> Result<Completed, Problem> {
    if !server.is_set() {
        return locally_with_revision(global, clusters, purpose, revision);
    }
    Ok(Completed {
        global: global.clone(),
        revision: revision.map(|named| checkout(global, |_| None, named)),
    })
}

/// Returns the options with the repository of the clone, for each cluster that has none and is deployed from it.
///
/// # Errors
/// The clone has our files and its cluster cannot be read; a deployment from a clone that may be a fork's.
pub fn locally(global: &Global, clusters: Clusters<'_>, purpose: Purpose) -> Result<Global, Problem> {
    Ok(locally_with_revision(global, clusters, purpose, None)?.global)
}

/// Like [`locally`], for a command that may name a commit.
///
/// # Errors
/// See [`locally`]; a deployment of a commit that is not pushed.
pub fn locally_with_revision(
    global: &Global,
    clusters: Clusters<'_>,
    purpose: Purpose,
    revision: Option<&str>,
) -> Result<Completed, Problem> {
    let here = std::env::current_dir().unwrap_or_default();
    let found = top_of_clone(&here).map(|top| find(top, global, clusters, purpose));
    let Some(Found { mut used, undecided }) = found.transpose()?.flatten() else {
        return Ok(Completed {
            global: as_recorded(global, clusters, purpose),
            revision: revision.map(|named| checkout(global, Settings::git_url, named)),
        });
    };

    // The first cluster is the selected one, if that has a repository.
    let first = &mut used[0].1;
    let access = if purpose == Purpose::Wait {
        Access::Deploy
    } else {
        purpose.access()
    };
    let resolved =
        revision.map(|named| block_on(async |cancel| first.revision(named, access, &cancel).await));
    let resolved = resolved.transpose()?;
    let repository = &used[0].1;

    // The clusters of stages share a repository and a branch, also those that have not been synced yet.
    let shared = Overrides {
        url: repository.defaults.url.clone(),
        tree_directory: repository.defaults.tree_directory.clone(),
        branch: used.iter().find_map(|(_, it)| it.defaults.branch.clone()),
        stand_in: repository.defaults.stand_in.clone().map(|stand_in| StandIn {
            recorded_name: None,
            ..stand_in
        }),
        ..Overrides::default()
    };
    let has_stages = used.iter().any(|(settings, _)| settings.stage().is_some());
    let mut completed = global.clone();
    for (settings, own) in &used {
        let mut defaults = own.defaults.clone();
        if has_stages {
            defaults.url.clone_from(&shared.url);
            defaults.branch.clone_from(&shared.branch);
        }
        // Each cluster of a fleet's plan must find the named commit.
        if let (Some(own), Some(shared)) = (&mut defaults.stand_in, &shared.stand_in) {
            own.borrowed_objects
                .extend(shared.borrowed_objects.iter().cloned());
            own.borrowed_objects.dedup();
        }
        completed.complete_from_clone(settings, defaults);
    }
    for settings in &undecided {
        completed.complete_from_clone(settings, shared.clone());
    }

    announce(global, repository, purpose);
    let report = match purpose {
        Purpose::Plan | Purpose::Sync => Some("plan"),
        Purpose::Status => Some("status"),
        _ => None,
    };
    if let Some(note) = report.and_then(|report| repository.pending_changes(report, revision, &here)) {
        say::line(&Line::Note(note));
    }
    Ok(Completed {
        global: completed,
        revision: resolved,
    })
}

/// Returns the options of a rollback, or of a command with `--url`, with the recorded settings that they lack. A sync
/// saves the lookup until it finds that they differ.
fn as_recorded(global: &Global, clusters: Clusters<'_>, purpose: Purpose) -> Global {
    let is_of_url = global.url.is_some() && global.path.is_empty();
    if !(purpose.is_rollback() || is_of_url) || !matches!(clusters, Clusters::Selected) {
        return global.clone();
    }
    if purpose == Purpose::Sync {
        return Global {
            lacks_recorded: true,
            ..global.clone()
        };
    }
    with_recorded_settings(global)
}

/// Returns the options with the settings that the selected cluster has recorded, as far as they lack them.
pub fn with_recorded_settings(global: &Global) -> Global {
    let mut completed = Global {
        lacks_recorded: false,
        ..global.clone()
    };
    if let Ok(settings) = global.settings()
        && settings.has_repository()
        && let Ok(Some(cluster)) = recorded(&settings, Clusters::Selected, Access::Read)
    {
        completed.complete_from_clone(&settings, cluster.meaning(&settings));
    }
    completed
}

/// The clusters whose repository a clone supplies.
struct Found {
    /// Never empty.
    used: Vec<(Settings, Box<CloneRepository>)>,
    /// The clusters that gave no evidence, and take the repository of the others.
    undecided: Vec<Settings>,
}

/// Decides for each cluster without a URL; `None` if the clone at `top` is not used.
fn find(
    top: &Path,
    global: &Global,
    clusters: Clusters<'_>,
    purpose: Purpose,
) -> Result<Option<Found>, Problem> {
    let selected = global.settings().ok();
    let is_selected = |settings: &Settings| {
        selected
            .as_ref()
            .is_some_and(|it| it.section() == settings.section())
    };
    let mut all = concerned(global, clusters);
    // A rollback may need the clone in place of a configured repository.
    all.retain(|settings| !settings.has_repository() || purpose.is_rollback());
    all.sort_by_key(|settings| !is_selected(settings));

    let mut used: Vec<(Settings, _)> = Vec::new();
    let mut undecided = Vec::new();
    let mut unread = None;
    for settings in all {
        // The gates of a stage only read the other clusters.
        let is_target = is_selected(&settings) || matches!(clusters, Clusters::All);
        let access = match purpose.access() {
            Access::Deploy if !is_target => Access::Read,
            Access::Past if (!is_target || settings.has_repository()) && !used.is_empty() => {
                undecided.push(settings);
                continue;
            }
            access => access,
        };
        let decision = match recorded(&settings, clusters, access) {
            Ok(Some(cluster)) => block_on(async |cancel| {
                clone_repository::decide(top, &settings, &cluster, access, &cancel).await
            })?,
            Ok(None) => Decision::Unrelated,
            Err(problem) => {
                unread = Some((settings.clone(), problem));
                undecided.push(settings);
                continue;
            }
        };
        match decision {
            Decision::Used(repository) => used.push((settings, repository)),
            _ if settings.has_repository() => return Ok(None),
            // One cluster must not block the rollback of the others.
            _ if access == Access::Past && matches!(clusters, Clusters::All) => undecided.push(settings),
            Decision::Unusable(reason) if purpose != Purpose::Optional => {
                say::say(&format!(
                    "note: this clone is not used as the repository: {reason}"
                ));
                return Ok(None);
            }
            Decision::Unrelated | Decision::Unusable(_) => return Ok(None),
        }
    }

    match unread {
        Some((settings, problem)) if used.is_empty() && purpose.reports_unread_cluster(top, &settings) => {
            Err(problem)
        }
        _ if used.is_empty() => Ok(None),
        // A report has a row for a cluster that cannot be read, but a deployment needs the evidence of each.
        Some((_, problem)) if purpose.access() == Access::Deploy => Err(problem),
        _ => {
            // The clone stands in for one repository.
            undecided.retain(|it| !it.has_repository() || it.git_url() == used[0].0.git_url());
            Ok(Some(Found { used, undecided }))
        }
    }
}

/// Replaces `HEAD` by the commit that is checked out, for a repository that the clone does not supply.
pub fn checkout(global: &Global, url_of: fn(&Settings) -> Option<&str>, named: &str) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let (Some(top), Ok(settings)) = (top_of_clone(&here), global.settings_without_cluster()) else {
        return named.to_owned();
    };
    let commit = clone_repository::checkout(top, &settings, url_of(&settings), named);
    commit.map_or_else(|| named.to_owned(), |commit| commit.to_string())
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
    let cluster = recorded(&settings, clusters, Access::Read).ok().flatten();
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
    fn is_rollback(self) -> bool {
        matches!(self, Purpose::Rollback | Purpose::PlanOfRollback)
    }

    fn access(self) -> Access {
        match self {
            Purpose::Status | Purpose::Report | Purpose::Wait | Purpose::Plan | Purpose::PlanOfCommit => {
                Access::Read
            }
            Purpose::Optional | Purpose::PlanOfRollback | Purpose::Rollback => Access::Past,
            Purpose::Sync | Purpose::Write => Access::Deploy,
        }
    }

    /// Returns whether the command fails because of a cluster that cannot be read, and not for lack of a URL.
    fn reports_unread_cluster(self, top: &Path, settings: &Settings) -> bool {
        self != Purpose::Status && !settings.has_repository() && clone_repository::may_stand_in(top, settings)
    }
}

/// Returns the settings of the clusters that a command reads. The command itself reports an invalid configuration.
fn concerned(global: &Global, clusters: Clusters<'_>) -> Vec<Settings> {
    let fleet = || global.fleet().map(|fleet| fleet.clusters);
    let all = match (clusters, global.settings()) {
        (Clusters::All, _) => fleet(),
        // The gates of a stage read the other clusters too.
        (Clusters::Selected, Ok(settings)) if settings.stage().is_some() => fleet(),
        (_, settings) => settings.map(|settings| vec![settings]),
    };
    all.unwrap_or_default()
}

fn recorded(
    settings: &Settings,
    clusters: Clusters<'_>,
    access: Access,
) -> Result<Option<RecordedCluster>, Problem> {
    match clusters {
        Clusters::Snapshot(cluster) => Ok(RecordedCluster::of(cluster)),
        Clusters::Selected | Clusters::All => {
            block_on(async |cancel| RecordedCluster::read(settings, access, &cancel).await)
        }
    }
}

/// Names the repository of a plan, and any repository that the cluster has not confirmed.
fn announce(global: &Global, repository: &CloneRepository, purpose: Purpose) {
    if !repository.may_deploy() {
        hints::add(|reader| reader.forbid_deploying());
    }
    let is_named = match purpose {
        Purpose::Plan | Purpose::PlanOfCommit | Purpose::PlanOfRollback => true,
        Purpose::Status | Purpose::Report | Purpose::Wait | Purpose::Rollback => !repository.may_deploy(),
        Purpose::Optional | Purpose::Sync | Purpose::Write => false,
    };
    if is_named && !global.quiet {
        say::say(&repository.description());
    }
}
