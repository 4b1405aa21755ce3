//! Decides whether the clone around the working directory stands in for a repository that is not configured.
//!
//! The decision rests on the cluster's own record of its repository. Without that evidence, a clone may only read a
//! repository that has the deployed commit, and roll back.

use std::path::{Path, PathBuf};

use tokio_util::sync::CancellationToken;
use treekeeper_config::{Overrides, StandIn};
use treekeeper_controller::store::records;
use treekeeper_engine as engine;
use treekeeper_git::{self as git, CloneRemote, UserClone};
use treekeeper_model::cluster::{ClusterReading, ClusterState};
use treekeeper_model::code::Code;
use treekeeper_model::safeguards::SafeguardRecord;
use treekeeper_model::{
    CommandLine, NAMED_MAX, Observed, Overlay, Phrase, Problem, Revision, listed, printable,
};
use treekeeper_session as zk;
use treekeeper_session::short_lived::{on_session, with_short_connect_timeout};
use treekeeper_status::observation::DaemonPresence;
use treekeeper_sync::operation::Depth;

use super::worktree::{self, DeployedFiles};
use crate::actor::machine;
use crate::repository::mirror_place::default_mirror;
use crate::settings::Settings;

/// The name of the commit that is checked out.
const HEAD: &str = "HEAD";
const PUSH_FIRST: &str = "push it first: without --url, a clone uses only pushed commits";
/// How many remotes are fetched in search of the deployed commit.
const REMOTES_MAX: usize = 8;

/// What a command does with the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It reads the branch, and writes nothing to ZooKeeper.
    Read,
    /// It reads or restores earlier commits, which the clone itself supplies if no remote does.
    Past,
    /// It deploys a commit, or decides about one.
    Deploy,
}

/// The facts about a cluster that the decision needs.
#[derive(Clone, Debug)]
pub struct RecordedCluster {
    /// `None` before the first sync.
    state: Option<ClusterState>,
    source: Source,
    /// Whether a daemon or a stage deploys to the cluster, or that cannot be ruled out.
    is_served: bool,
    /// The commits of the cluster's history; only read for [`Access::Past`].
    past_commits: Vec<String>,
}

/// The source of a cluster's commits, according to its record.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Source {
    /// The name of a configured repository.
    Repository(String),
    /// The name of a clone without a configured URL.
    Clone(String),
    /// The cluster is new, or no configured machine has recorded its repository.
    Unrecorded,
    Unreadable,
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

/// The evidence that a remote, or a clone without one, is the cluster's repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// The cluster has recorded it.
    Recorded,
    /// The clone has no other, and the cluster is new or was deployed from this clone.
    Sole,
    /// It has commits of the cluster, as a fork does too.
    Unconfirmed,
}

/// A clone that stands in for the repository.
#[derive(Debug)]
pub struct CloneRepository {
    clone: UserClone,
    cluster: RecordedCluster,
    /// The remote that the clone stands for; `None` if the clone itself is the repository.
    remote: Option<CloneRemote>,
    standing: Standing,
    /// The values that replace the missing configuration.
    pub defaults: Overrides,
    /// The cluster's settings with those values.
    settings: Settings,
    /// The newest commit of the branch, once it is fetched.
    tip: Option<Revision>,
}

/// A clone that has to do with a cluster, and the repositories that it may stand for.
struct Candidates<'a> {
    clone: UserClone,
    cluster: &'a RecordedCluster,
    settings: &'a Settings,
    /// The layers and the overlay mode.
    defaults: Overrides,
    /// The remotes in order of preference; empty if only the clone itself is left.
    remotes: Vec<CloneRemote>,
    standing: Standing,
}

impl Source {
    fn of(record: &Observed<Option<SafeguardRecord>>) -> Source {
        let record = match record.known() {
            Ok(Some(record)) => record,
            Ok(None) => return Source::Unrecorded,
            Err(_) => return Source::Unreadable,
        };
        match (&record.repository, &record.clone) {
            (Some(name), _) => Source::Repository(name.clone()),
            (None, Some(name)) => Source::Clone(name.clone()),
            (None, None) => Source::Unrecorded,
        }
    }
}

impl RecordedCluster {
    /// Reads the facts; `None` if the state is unreadable, which the command itself reports.
    ///
    /// # Errors
    /// Fails if the cluster cannot be reached or read.
    pub async fn read(
        settings: &Settings,
        access: Access,
        cancel: &CancellationToken,
    ) -> Result<Option<RecordedCluster>, Problem> {
        let read = async |session: &zk::Session| {
            let cluster = zk::read_cluster(session, Depth::Permitted).await?;
            let Some(mut recorded) = RecordedCluster::of(&cluster) else {
                return Ok(None);
            };

            let records = records::read(session).await?;
            let has_stage = match records.ledger.known() {
                Ok(ledger) => ledger.as_ref().is_some_and(|ledger| ledger.stage.is_some()),
                Err(_) => true,
            };
            recorded.is_served =
                has_stage || settings.stage().is_some() || records.daemon != DaemonPresence::None;
            recorded.source = Source::of(&records.safeguards);

            if access == Access::Past {
                let history = zk::read_history(session).await?;
                let entries = history
                    .partial()
                    .into_iter()
                    .flatten()
                    .flat_map(|record| &record.entry);
                recorded.past_commits = entries.map(|entry| entry.commit.clone()).collect();
            }
            Ok(Some(recorded))
        };
        on_session(&with_short_connect_timeout(settings.connection()?), read)(cancel.clone()).await
    }

    /// Returns the facts that a snapshot has; `None` if its state is unreadable.
    pub fn of(cluster: &ClusterReading) -> Option<RecordedCluster> {
        cluster.state.known().ok()?;
        let state = cluster.state.state().filter(|state| state.repository.is_some());
        Some(RecordedCluster {
            state: state.cloned(),
            source: Source::Unrecorded,
            is_served: false,
            past_commits: Vec::new(),
        })
    }

    /// Returns the remote of a clone that is the cluster's recorded repository.
    pub fn remote_in(&self, clone: &UserClone) -> Option<CloneRemote> {
        let Source::Repository(name) = &self.source else {
            return None;
        };
        clone
            .remotes(self.branch())
            .into_iter()
            .find(|remote| remote.is(name))
    }

    fn branch(&self) -> Option<&str> {
        self.state.as_ref()?.branch.as_deref()
    }

    fn root_commit(&self) -> Option<&Revision> {
        self.state.as_ref()?.repository.as_ref()
    }

    /// Returns the deployed commit, or the target of an interrupted first sync.
    fn deployed(&self) -> Option<&Revision> {
        let state = self.state.as_ref()?;
        state.commit.as_ref().or(state.to.as_ref())
    }

    /// Returns whether no sync has completed. An interrupted first sync has not recorded its source.
    fn is_new(&self) -> bool {
        self.state.as_ref().is_none_or(|state| state.commit.is_none())
    }

    /// Returns whether the cluster is new, or has recorded that it was deployed from this clone.
    fn belongs_to(&self, clone: &UserClone) -> bool {
        match &self.source {
            Source::Repository(name) => is_directory_of(clone, name),
            Source::Clone(name) => *name == name_of(clone),
            Source::Unrecorded => self.is_new(),
            Source::Unreadable => false,
        }
    }

    /// Returns the evidence for a clone that has this many remotes, none of which the cluster has recorded.
    fn standing_of(&self, clone: &UserClone, remotes: usize) -> Standing {
        let is_sole = match (remotes, &self.source) {
            (0, Source::Repository(name)) if is_directory_of(clone, name) => return Standing::Recorded,
            // The clone may have moved, and the cluster has no record of it.
            (0, Source::Clone(_) | Source::Unrecorded) => true,
            (1, _) => self.belongs_to(clone),
            _ => false,
        };
        if is_sole && !self.is_served {
            return Standing::Sole;
        }
        Standing::Unconfirmed
    }

    /// Returns the recorded layers, overlay mode, mounts and lock style, unless the settings have their own.
    pub fn meaning(&self, settings: &Settings) -> Overrides {
        let Some(ClusterState {
            meaning: Some(meaning),
            configured_path,
            lock,
            ..
        }) = &self.state
        else {
            return Overrides::default();
        };
        let path = configured_path.as_ref().unwrap_or(&meaning.path);
        Overrides {
            path: (!settings.has_path).then(|| path.clone()),
            overlay: (!settings.has_overlay).then_some(meaning.overlay),
            lock: (!settings.has_lock).then_some(*lock),
            mounts: meaning.mounts.clone(),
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

/// Decides whether the clone at `top` stands in for the repository of a cluster, and which of its remotes.
///
/// # Errors
/// Fails if the command deploys and the clone may not, or if the call is cancelled.
pub async fn decide(
    top: &Path,
    settings: &Settings,
    cluster: &RecordedCluster,
    access: Access,
    cancel: &CancellationToken,
) -> Result<Decision, Problem> {
    let candidates = match Candidates::find(top, settings, cluster, access) {
        Ok(candidates) => candidates,
        Err(decision) => return Ok(decision),
    };
    if settings.has_repository() {
        return candidates.in_place_of_configured(cancel).await;
    }
    if access == Access::Deploy {
        candidates.check_deployable()?;
    }

    let mut tried = Vec::new();
    let mut reasons = Vec::new();
    for candidate in candidates.repositories() {
        let mut repository = match candidate {
            Ok(repository) => repository,
            Err(reason) => {
                reasons.push(reason);
                continue;
            }
        };
        match repository.check(access, cancel).await {
            Ok(()) => return Ok(repository.used(access, &[])),
            Err(problem) if cancel.is_cancelled() => return Err(problem),
            Err(problem) => reasons.push(repository.without_user(problem.message())),
        }
        tried.push(repository);
    }

    // A rollback needs neither the git host nor the right remote.
    if access == Access::Past && cluster.state.is_some() {
        let mirrors = Vec::from_iter(tried.iter().filter_map(CloneRepository::mirrored_objects));
        if candidates.clone.is_complete() {
            let mut repository = candidates.repository(None);
            if !candidates.remotes.is_empty() {
                repository.standing = Standing::Unconfirmed;
            }
            // The subjects of `history` come from an existing mirror. A rollback needs no branch, and reports its own
            // errors.
            let _ = repository.fetch(access, cancel).await;
            return Ok(repository.used(access, &mirrors));
        }
        if let Some(repository) = tried.into_iter().find(|it| it.mirrored_objects().is_some()) {
            return Ok(repository.used(access, &mirrors));
        }
    }

    // A remote that was just added lacks the clone's commits until the first push.
    let reason = reasons.join("; ");
    if access != Access::Past
        && (cluster.is_new() || cluster.belongs_to(&candidates.clone))
        && let [remote] = &candidates.remotes[..]
        && let Some(head) = candidates.clone.commit(HEAD)
        && !candidates.clone.has_pushed(&head, remote)
    {
        let unpushed = format!("commit {head:.12} is not pushed: {}", printable(&reason));
        if access == Access::Read {
            return Ok(unusable(&format!("{unpushed}; push it first")));
        }
        return Err(Problem::usage(unpushed).with_hint(PUSH_FIRST));
    }
    Ok(unusable(&reason))
}

/// Returns whether a sync in the clone at `top` needs no URL. The clone need not have a commit yet.
pub fn may_deploy(top: &Path, settings: &Settings, cluster: &RecordedCluster) -> bool {
    Candidates::find(top, settings, cluster, Access::Deploy).is_ok_and(|candidates| {
        candidates.check_deployable().is_ok() && candidates.repositories().iter().any(Result::is_ok)
    })
}

/// Returns whether the clone at `top` could stand in for the repository of a cluster that has not been read.
pub fn may_stand_in(top: &Path, settings: &Settings) -> bool {
    UserClone::open(top).is_ok_and(|clone| has_our_files(&clone, settings))
}

/// Returns the commit that is checked out at `top`, if `revision` is `HEAD` and `url`, or a daemon without one, would
/// take that for another commit.
pub fn checkout(top: &Path, settings: &Settings, url: Option<&str>, revision: &str) -> Option<Revision> {
    if revision != HEAD {
        return None;
    }
    let clone = UserClone::open(top).ok()?;
    let is_its_clone = url.is_some_and(|url| clone.remote_at(url).is_some());
    // A URL that is a work tree has a checkout of its own.
    if !is_its_clone && (url.is_some_and(git::is_work_tree) || !has_our_files(&clone, settings)) {
        return None;
    }
    clone.commit(HEAD)
}

fn has_our_files(clone: &UserClone, settings: &Settings) -> bool {
    worktree::has_layers(&settings.meaning().path, &clone.top) || !clone.tree_directories().is_empty()
}

/// Returns the name under which a cluster records that it is deployed from a clone.
fn name_of(clone: &UserClone) -> String {
    format!("{}:{}", machine(), clone.top.display())
}

/// Returns whether a recorded repository is the clone's own directory, as after `sync --url .`.
fn is_directory_of(clone: &UserClone, repository: &str) -> bool {
    git::repository_name(&clone.top.to_string_lossy()).as_deref() == Some(repository)
}

fn unusable(reason: &str) -> Decision {
    Decision::Unusable(printable(reason).into_owned())
}

impl<'a> Candidates<'a> {
    /// Returns the candidates without a fetch, or the decision if there are none.
    fn find(
        top: &Path,
        settings: &'a Settings,
        cluster: &'a RecordedCluster,
        access: Access,
    ) -> Result<Candidates<'a>, Decision> {
        let mut defaults = cluster.meaning(settings);
        let layers = settings.with(&defaults).meaning().path;
        let has_files = worktree::has_layers(&layers, top);

        // Git cannot show the history of another user's clone, so only its files tell whether a note is due.
        let clone = match UserClone::open(top) {
            Ok(clone) => clone,
            Err(error) if has_files => return Err(unusable(&error.to_string())),
            Err(_) => return Err(Decision::Unrelated),
        };
        let branch = settings.git_branch().or(cluster.branch());
        let (remotes, standing) = if let Some(recorded) = cluster.remote_in(&clone) {
            (vec![recorded], Standing::Recorded)
        } else {
            let remotes = clone.remotes(cluster.branch().or(branch));
            let standing = cluster.standing_of(&clone, remotes.len());
            (remotes, standing)
        };

        // Check that the clone is of the cluster's repository.
        let is_related = match cluster.root_commit() {
            Some(_) if standing == Standing::Recorded => true,
            _ if git::is_shallow(top) => has_files,
            Some(root) if access == Access::Past => clone.reaches(None, root),
            Some(root) => {
                let remote = remotes.first().map(|remote| remote.name.as_str());
                let tip = branch.and_then(|branch| clone.tip(branch, remote));
                clone.reaches(tip.as_ref(), root)
            }
            None if has_files => true,
            None => match Vec::from_iter(clone.tree_directories()).as_slice() {
                [] => false,
                // The command reports that the configured layers have no files.
                _ if settings.has_path => true,
                [only] => {
                    defaults.path = Some(only.clone());
                    true
                }
                several => {
                    let several = listed(several, NAMED_MAX);
                    return Err(unusable(&format!(
                        "it has files in {several}; choose the layers with --path"
                    )));
                }
            },
        };
        if !is_related {
            return Err(Decision::Unrelated);
        }

        Ok(Candidates {
            clone,
            cluster,
            settings,
            defaults,
            remotes,
            standing,
        })
    }

    /// Uses the clone for a rollback if the configured repository is down, or has lost a commit that was deployed.
    async fn in_place_of_configured(&self, cancel: &CancellationToken) -> Result<Decision, Problem> {
        if self.cluster.state.is_none() || !self.clone.is_complete() {
            return Ok(Decision::Unrelated);
        }

        let configured = self.settings.repository()?;
        if engine::resolve(configured.source(None).with_quick_fetch(), cancel)
            .await
            .is_ok()
        {
            let past = &self.cluster.past_commits;
            let mirrored = configured.commits(past.iter().map(String::as_str));
            let is_only_here = |id: &String| !mirrored.contains_key(id) && self.clone.commit(id).is_some();
            if !past.iter().any(is_only_here) {
                return Ok(Decision::Unrelated);
            }
        }

        // Unpushed commits must stay out of the configured mirror.
        let mut repository = self.repository(None);
        repository.standing = Standing::Unconfirmed;
        repository.defaults.tree_directory = Some(default_mirror(&self.clone.top.to_string_lossy())?);
        repository.settings = self.settings.with(&repository.defaults);
        let _ = repository.fetch(Access::Past, cancel).await;
        let objects = configured.mirror().join("objects").canonicalize();
        Ok(repository.used(Access::Past, objects.ok().as_slice()))
    }

    /// Refuses to deploy from a repository that may be a fork.
    fn check_deployable(&self) -> Result<(), Problem> {
        const ELSEWHERE: &str = "run the command on a configured machine, or use --server or --url GIT_URL";
        const BY_URL: &str =
            "sync once with --url GIT_URL, which records your team's repository for all clones";

        if self.standing != Standing::Unconfirmed {
            return Ok(());
        }
        let (reason, hint) = match &self.cluster.source {
            Source::Repository(name) => (
                format!(
                    "the cluster is deployed from {}, which is not a remote of this clone",
                    printable(name)
                ),
                format!("add that repository with `git remote add`; otherwise {ELSEWHERE}"),
            ),
            Source::Unreadable => (
                "the cluster's record of its repository is unreadable".to_owned(),
                ELSEWHERE.to_owned(),
            ),
            _ if self.cluster.is_served => (
                "the cluster has a daemon or a stage, which has not recorded its repository".to_owned(),
                format!("{ELSEWHERE}; for a daemon that is gone permanently, see `serve --retire`"),
            ),
            Source::Unrecorded if !self.cluster.is_new() => (
                "the cluster has not recorded its repository and its safeguards yet".to_owned(),
                "sync once on the configured machine that has your team's checks and keys, even with \
                 nothing to deploy; if there is none, sync once with --url GIT_URL"
                    .to_owned(),
            ),
            Source::Clone(name) if !self.cluster.belongs_to(&self.clone) => (
                format!("the cluster is deployed from another clone, {}", printable(name)),
                BY_URL.to_owned(),
            ),
            Source::Unrecorded | Source::Clone(_) => (
                "the cluster has not recorded which of the clone's remotes is its repository".to_owned(),
                BY_URL.to_owned(),
            ),
        };
        Err(Problem::usage(format!("this clone cannot deploy: {reason}"))
            .with_code(Code::CONFIGURATION)
            .with_hint(hint))
    }

    /// Returns the repositories in order of preference, or why the clone itself is none.
    fn repositories(&self) -> Vec<Result<CloneRepository, String>> {
        if !self.remotes.is_empty() {
            let remotes = self.remotes.iter().take(REMOTES_MAX);
            return remotes.map(|remote| Ok(self.repository(Some(remote)))).collect();
        }

        let reason = match (self.standing, &self.cluster.source, self.branch()) {
            (Standing::Unconfirmed, Source::Repository(name), _) => {
                format!("it has no remote, and the cluster is deployed from {name}")
            }
            (Standing::Unconfirmed, Source::Unreadable, _) => {
                "it has no remote, and the cluster's record of its repository is unreadable".to_owned()
            }
            (Standing::Unconfirmed, ..) => {
                "it has no remote, and the cluster has a daemon or a stage".to_owned()
            }
            _ if git::is_shallow(&self.clone.top) => {
                "it is shallow; `git fetch --unshallow` completes it".to_owned()
            }
            (.., Some(branch)) if self.clone.tip(branch, None).is_none() => {
                format!("it has no branch {branch}")
            }
            _ => return vec![Ok(self.repository(None))],
        };
        vec![Err(reason)]
    }

    /// Returns the repository that is a remote, or else the clone itself.
    fn repository(&self, remote: Option<&CloneRemote>) -> CloneRepository {
        let mut defaults = self.defaults.clone();
        let own_url = || self.clone.top.to_string_lossy().into_owned();
        defaults.url = Some(remote.map_or_else(own_url, |remote| remote.url.clone()));
        // As with `--url`, a mirror of the clone itself finds the recorded branch, and notes commits on another one.
        if remote.is_some() || self.clone.is_detached() {
            defaults.branch = self.branch().map(str::to_owned);
        }

        // Only a configured machine knows whether a cluster without a record has safeguards, so no clone may claim one.
        let may_claim = match self.cluster.source {
            Source::Clone(_) => true,
            Source::Unrecorded => self.cluster.is_new(),
            Source::Repository(_) | Source::Unreadable => false,
        };
        defaults.stand_in = Some(StandIn {
            recorded_name: (may_claim && self.standing == Standing::Sole).then(|| name_of(&self.clone)),
            borrowed_objects: Vec::new(),
        });
        CloneRepository {
            clone: self.clone.clone(),
            cluster: self.cluster.clone(),
            remote: remote.cloned(),
            standing: self.standing,
            settings: self.settings.with(&defaults),
            defaults,
            tip: None,
        }
    }

    fn branch(&self) -> Option<&str> {
        self.settings.git_branch().or(self.cluster.branch())
    }
}

impl CloneRepository {
    /// Returns whether commands may deploy from the repository.
    pub fn may_deploy(&self) -> bool {
        self.standing != Standing::Unconfirmed
    }

    /// Returns the sentence that names the repository, without credentials; safe to print.
    pub fn description(&self) -> String {
        let url = self.without_user(self.settings.git_url().unwrap_or_default());
        let sentence = match &self.remote {
            Some(remote) => format!("Repository: {url} (the remote {} of this clone)", remote.name),
            None => format!("Repository: {url} (this clone)"),
        };
        printable(&sentence).into_owned()
    }

    /// Returns the name by which the repository knows a commit that the user has named: `HEAD` is the checkout.
    ///
    /// # Errors
    /// Fails if nothing is checked out, or if the command would write a commit that is neither pushed nor has been
    /// deployed.
    pub async fn revision(
        &mut self,
        named: &str,
        access: Access,
        cancel: &CancellationToken,
    ) -> Result<String, Problem> {
        // The commits of a clone without a remote need no push.
        if self.remote.is_none() && self.may_deploy() {
            return Ok(named.to_owned());
        }
        let Some(commit) = self.local_commit(named) else {
            if named == HEAD {
                return Err(Problem::error("HEAD of this clone is not a commit").with_code(Code::NO_REVISION));
            }
            return Ok(named.to_owned());
        };

        if access == Access::Read {
            self.borrow(&[]);
        } else if !self.was_deployed(&commit) && !self.is_pushed(&commit, cancel).await {
            let place = self
                .remote
                .as_ref()
                .map_or("the cluster's repository", |remote| &remote.name);
            let message = format!("commit {commit:.12} is not pushed to {}", printable(place));
            return Err(Problem::usage(message).with_hint(PUSH_FIRST));
        }
        Ok(if named == HEAD {
            commit.to_string()
        } else {
            named.to_owned()
        })
    }

    /// Returns the commit of a name that means a commit of the clone, and not a branch or a tag of a remote.
    fn local_commit(&self, named: &str) -> Option<Revision> {
        // A rollback counts deployments with a small number.
        let is_local_name = self.remote.is_none() && named.parse::<u8>().is_err();
        if named == HEAD || Revision::is_id(named) || is_local_name {
            return self.clone.commit(named);
        }
        None
    }

    /// Returns whether a commit is in the cluster's history, or in that of the deployed commit.
    fn was_deployed(&self, commit: &Revision) -> bool {
        let is_ancestor = |deployed| self.clone.reaches(Some(deployed), commit);
        self.cluster
            .past_commits
            .iter()
            .any(|past| past == commit.as_str())
            || self.cluster.deployed().is_some_and(is_ancestor)
    }

    /// Returns whether the remote has a commit. The mirror alone is no evidence, since it keeps all that it has seen.
    async fn is_pushed(&self, commit: &Revision, cancel: &CancellationToken) -> bool {
        let Some(remote) = &self.remote else {
            let recorded = self.cluster.remote_in(&self.clone);
            let remotes = recorded.map_or_else(|| self.clone.remotes(None), |remote| vec![remote]);
            return remotes.iter().any(|remote| self.clone.has_pushed(commit, remote));
        };
        if self.clone.has_pushed(commit, remote) {
            return true;
        }

        // The clone does not track tags, or a push by URL. If the fetch fails, the last one counts.
        if self.tip.is_none() {
            let _ = self.fetch(Access::Deploy, cancel).await;
        }
        let repository = self.settings.repository();
        repository.is_ok_and(|repository| repository.source(None).is_published(commit).unwrap_or(false))
    }

    /// Checks that the repository can be fetched and, unless the cluster has recorded it, has the deployed commit.
    async fn check(&mut self, access: Access, cancel: &CancellationToken) -> Result<(), Problem> {
        // As on a configured machine, the command itself fetches, with retries.
        if access == Access::Deploy && self.standing == Standing::Recorded && self.remote.is_some() {
            return self.settings.repository().map(drop);
        }
        let tip = self.fetch(access, cancel).await?;
        self.tip = Some(tip.clone());

        let (Some(remote), Some(deployed)) = (&self.remote, self.cluster.deployed()) else {
            return Ok(());
        };
        if self.standing == Standing::Recorded || self.is_rewritten_here(deployed) {
            return Ok(());
        }
        // `--branch` may name a branch under review, which need not have the deployed commit.
        let mut source = self.settings.repository()?.source(None);
        let recorded_branch = Overrides {
            branch: self.cluster.branch().map(str::to_owned),
            ..Overrides::default()
        };
        let recorded_tip = self
            .settings
            .with(&recorded_branch)
            .repository()?
            .source(None)
            .last_fetched_tip();
        for tip in [Some(tip), recorded_tip].into_iter().flatten() {
            if source.count_between(&tip, deployed)? == Some(0) {
                return Ok(());
            }
        }
        let branch = self
            .cluster
            .branch()
            .map_or("the branch".to_owned(), |name| format!("branch {name}"));
        Err(Problem::error(format!(
            "{branch} of the remote {} lacks the deployed commit {deployed:.12}",
            remote.name
        )))
    }

    /// Returns whether the clone that has deployed a commit has since removed it from its own branch. Its remote then
    /// lacks the commit because of a force push, and not for want of a push.
    fn is_rewritten_here(&self, deployed: &Revision) -> bool {
        let tip = self
            .cluster
            .branch()
            .and_then(|branch| self.clone.tip(branch, None));
        self.standing == Standing::Sole
            && self.clone.commit(deployed.as_str()).is_some()
            && tip.is_some_and(|tip| !self.clone.reaches(Some(&tip), deployed))
    }

    /// Fetches the branch, and returns its newest commit.
    async fn fetch(&self, access: Access, cancel: &CancellationToken) -> Result<Revision, Problem> {
        let mut source = self.settings.repository()?.source(None).without_retries();
        // The first fetch of a large repository may take long. A later one must not delay a `status`, and none may
        // delay a rollback that the clone can serve.
        let can_do_without = || {
            let has_deployed = self
                .cluster
                .deployed()
                .is_some_and(|it| self.clone.commit(it.as_str()).is_some());
            access == Access::Past && self.remote.is_some() && has_deployed && self.clone.is_complete()
        };
        if source.last_fetched_tip().is_some() || can_do_without() {
            source = source.with_quick_fetch();
        }
        if let Some(branch) = self.cluster.branch() {
            source.follow(branch)?;
        }
        Ok(engine::resolve(source, cancel).await?)
    }

    /// Returns the decision for this repository. `mirrors` has the objects of the remotes that were not chosen.
    fn used(mut self, access: Access, mirrors: &[PathBuf]) -> Decision {
        if access == Access::Past {
            self.borrow(mirrors);
        }
        Decision::Used(Box::new(self))
    }

    /// Lets the command read the commits of the clone, and those in other object directories.
    fn borrow(&mut self, others: &[PathBuf]) {
        let objects = self.clone.objects().into_iter().chain(others.iter().cloned());
        self.defaults.stand_in.get_or_insert_default().borrowed_objects = objects.collect();
    }

    /// Returns the object directory of the repository's mirror, if it was ever fetched.
    fn mirrored_objects(&self) -> Option<PathBuf> {
        let objects = self.settings.repository().ok()?.mirror().join("objects");
        objects.canonicalize().ok()
    }

    fn without_user(&self, text: &str) -> String {
        git::without_user(text, self.settings.git_url().unwrap_or_default())
    }

    /// Returns a note if the clone has changes to the deployed files that `revision`, or else the branch, lacks. `report`
    /// names the output that leaves them out, and `here` is the working directory.
    pub fn pending_changes(&self, report: &str, revision: Option<&str>, here: &Path) -> Option<Phrase> {
        let mut changed = self.clone.uncommitted_files();
        let mut kind = "uncommitted changes".to_owned();
        let branch = self.settings.repository().ok()?.followed_branch();
        // A user who names a commit expects no other one in the plan.
        if let (Some(remote), Some(branch), None) = (&self.remote, branch, revision) {
            // A clone that is behind its remote lacks the newest commit.
            let pushed = self.tip.as_ref().and_then(|tip| self.clone.commit(tip.as_str()));
            let pushed = pushed.or_else(|| {
                self.clone
                    .commit(&format!("refs/remotes/{}/{branch}", remote.name))
            });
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
        let note = Phrase::from(format!("note: {kind} are not in the {report}; "));
        Some(note.command(command).words(" includes them"))
    }
}
