//! Reads the trees of commits: their digests, the znodes that a deployment wrote, and the commits behind them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use treekeeper_controller::Written;
use treekeeper_engine::{self as engine, ChangedFile, ClusterFiles};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{DesiredTree, Ownership, Problem, Revision, ZnodePath};
use treekeeper_plan::TreeDigest;
use treekeeper_process::progress::Progress;
use treekeeper_promotion::{Comparison, Divergence, FailedChange, short_digest};
use treekeeper_secrets::SecretNames;
use treekeeper_sources::Rules;
use treekeeper_sync::gate::Recurrence;
use treekeeper_sync::operation::KnownCommits;

use crate::repository::Repository;
use crate::worker::blocking;

/// How long the search for the commits behind a failure may delay the response to it.
const SEARCH_MAX: Duration = Duration::from_secs(3);

/// A reader of commits, with one cluster's repository and rules.
#[derive(Clone)]
pub struct TreeReader {
    repository: Repository,
    rules: Arc<Rules>,
}

impl TreeReader {
    /// Returns the reader of a cluster with this repository and these rules.
    pub fn new(repository: &Repository, rules: &Rules) -> TreeReader {
        TreeReader {
            repository: repository.clone(),
            rules: Arc::new(rules.clone()),
        }
    }

    /// Returns whether another reader gets the same tree from every commit.
    pub(crate) fn has_same_trees(&self, other: &TreeReader) -> bool {
        self.repository.is_shared_with(&other.repository)
    }

    /// Returns the cluster's layers and mounts at `new`, and the effects of the files that differ from `old`.
    ///
    /// # Errors
    /// A commit cannot be read, or the files of `new` have errors.
    pub async fn changed_files(
        self,
        old: Revision,
        new: Revision,
    ) -> Result<(ClusterFiles, Vec<ChangedFile>), Problem> {
        blocking(move || {
            let mut source = self.repository.source(Some(new.as_str())).with_quick_fetch();
            source.fetch(&KnownCommits::default())?;
            let files = source
                .read_desired(&new, &self.rules, &Progress::default())?
                .map_err(|_| invalid_files())?;

            let cluster = ClusterFiles::new(&mut source, &files.names, &files.mounts)?;
            let changes = cluster.changes(&mut source, [&old, &new], &self.rules)?;
            Ok((cluster, changes))
        })
        .await
    }

    /// Returns the digests of trees, with `None` for files with errors; a commit that cannot be read now is left out.
    pub(crate) async fn digests(self, commits: Vec<Revision>) -> BTreeMap<Revision, Option<String>> {
        let digest = move |commit: Revision| {
            let tree = self
                .tree(&commit)
                .inspect_err(|problem| tracing::debug!("cannot read {commit:.12}: {problem}"));
            Some((
                commit,
                tree.ok()?.map(|tree| short_digest(TreeDigest::of(&tree).force())),
            ))
        };
        let digests = tokio::task::spawn_blocking(move || commits.into_iter().filter_map(digest).collect());
        digests.await.unwrap_or_default()
    }

    /// Returns the znodes in which a commit differs from an earlier one; all of its znodes if that cannot be read.
    ///
    /// # Errors
    /// The commit itself cannot be read.
    pub async fn written(self, commit: Revision, before: Option<Revision>) -> Result<Written, Problem> {
        let read = move || {
            let after = self.tree(&commit)?.ok_or_else(invalid_files)?;
            let before = before.and_then(|before| self.tree(&before).ok()?);
            Ok(Written::between(commit, before, &after))
        };
        blocking(read).await
    }

    /// Returns the znodes that a commit's `ignore` entries name without a wildcard; `None` if the mirror lacks it.
    pub(crate) async fn ignored_znodes(self, commit: Revision) -> Option<Vec<ZnodePath>> {
        let tree = self.mirrored_tree(commit).await?;
        Some(Vec::from_iter(tree.ownership.ignored_znodes()))
    }

    /// Returns the tree of a commit; `None` if the mirror lacks the commit, or its files have errors.
    pub(crate) async fn mirrored_tree(self, commit: Revision) -> Option<DesiredTree> {
        let read = move || {
            Ok(self
                .repository
                .source(None)
                .tree_in_mirror(&commit, &self.rules)?)
        };
        blocking(read).await.ok()?
    }

    /// Returns the tree that a cluster's znodes most likely have, if the mirror has it. It only speeds up a read.
    pub(crate) async fn expected_tree(&self, cluster: &ClusterReading) -> Option<DesiredTree> {
        // Looking into a mirror that does not exist would clone it.
        if !self.repository.mirror().exists() {
            return None;
        }
        self.clone().mirrored_tree(cluster.deployed()?).await
    }

    /// Returns the names that are secret in addition to the built-in ones.
    pub fn secret_names(&self) -> &SecretNames {
        &self.rules.secret_names
    }

    /// Returns the ownership rules of a commit from the cache, without running git.
    pub(crate) fn cached_ownership(&self, commit: &Revision) -> Option<Ownership> {
        self.repository.source(None).cached_ownership(commit, &self.rules)
    }

    /// Returns how much of a failed change a commit would bring back; `None` if the change cannot be read.
    ///
    /// # Errors
    /// The commit itself cannot be read now.
    pub(crate) async fn recurrence(
        self,
        Comparison { commit, change }: Comparison,
    ) -> Result<Option<Recurrence>, Problem> {
        blocking(move || {
            let next = self.tree(&commit)?;
            let mut source = self.repository.source(None);
            let since = source.tree_in_mirror(&change.since, &self.rules)?;
            let failed = source.tree_in_mirror(&change.failed, &self.rules)?;
            Ok(next.and_then(|next| change.recurrence(&since?, &failed?, &next)))
        })
        .await
    }

    /// Compares a commit that a force push has removed with the branch that ends at `tip`.
    ///
    /// # Errors
    /// The mirror cannot be read now.
    pub(crate) async fn divergence(self, removed: Revision, tip: Revision) -> Result<Divergence, Problem> {
        blocking(move || Ok(engine::divergence(self.repository.source(None), &removed, tip)?)).await
    }

    /// Returns the commits behind a failure; `None` if the mirror is busy or lacks them.
    pub async fn failed_change(self, since: &Revision, failed: &Revision) -> Option<FailedChange> {
        let repository = self.repository.clone();
        let range = (since.clone(), failed.clone());
        let search = blocking(move || self.attribute(&range.0, &range.1));
        let mut change = tokio::time::timeout(SEARCH_MAX * 2, search).await.ok()?.ok()??;

        let named = change.named_commits();
        change.subjects = repository
            .subjects(named.map(Revision::to_string).collect())
            .await
            .shortened();
        Some(change)
    }

    /// Reads the commits of a range that touch the cluster's files, for as long as the search may take.
    fn attribute(&self, since: &Revision, failed: &Revision) -> Result<Option<FailedChange>, Problem> {
        let deadline = Instant::now() + SEARCH_MAX;
        let mut source = self.repository.clone().with_cache().source(None);
        let candidates = source.commits_touching_files(since, failed, &self.rules)?;

        let read = |commit: &Revision| {
            if Instant::now() > deadline && ![since, failed].contains(&commit) {
                return None;
            }
            source.tree_in_mirror(commit, &self.rules).ok()?.map(Arc::new)
        };
        Ok(FailedChange::attribute(since, failed, &candidates, read))
    }

    /// Returns the ownership rules of a commit.
    ///
    /// # Errors
    /// The commit cannot be read.
    pub async fn ownership(self, commit: Revision) -> Result<Ownership, Problem> {
        blocking(move || {
            let mirrored = self.repository.source(None).tree_in_mirror(&commit, &self.rules);
            let tree = match mirrored {
                Ok(Some(tree)) => tree,
                _ => self.tree(&commit)?.ok_or_else(invalid_files)?,
            };
            Ok(tree.ownership)
        })
        .await
    }

    pub(super) fn tree(&self, commit: &Revision) -> Result<Option<DesiredTree>, Problem> {
        let mut source = self.repository.source(Some(commit.as_str())).with_quick_fetch();
        source.fetch(&KnownCommits::default())?;
        Ok(source.tree_in_mirror(commit, &self.rules)?)
    }
}

fn invalid_files() -> Problem {
    Problem::error("the commit's files have errors")
}
