//! Reads the trees of commits for the rules of promotion: their digests, and the znodes that a deployment wrote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_core::layer::Rules;
use treekeeper_core::model::{DesiredTree, Revision, SecretPaths, ZnodePath};
use treekeeper_core::operation::KnownCommits;
use treekeeper_core::plan::{Change, Plan, TreeDigest, between};
use treekeeper_core::promotion::short_digest;

use crate::app::problem::Problem;
use crate::app::repository::Repository;

/// How one cluster reads commits.
#[derive(Clone)]
pub struct TreeReader {
    repository: Repository,
    rules: Arc<Rules>,
}

/// The znodes that the deployment of a commit wrote.
#[derive(Debug)]
pub struct Written {
    pub commit: Revision,
    paths: BTreeSet<ZnodePath>,
}

impl TreeReader {
    /// Returns the reader of a cluster with this repository and these rules.
    pub fn new(repository: &Repository, rules: &Rules) -> TreeReader {
        TreeReader {
            repository: repository.clone(),
            rules: Arc::new(rules.clone()),
        }
    }

    /// Returns the digests of trees, with `None` for files with errors; a commit that cannot be read now is left out.
    pub async fn digests(self, commits: Vec<Revision>) -> BTreeMap<Revision, Option<String>> {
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
            let after = self
                .tree(&commit)?
                .ok_or_else(|| Problem::error("its files have errors"))?;
            let before = before.and_then(|before| self.tree(&before).ok()?);
            let plan = between(before, &after, SecretPaths::default());
            Ok(Written {
                commit,
                paths: plan.changes.iter().map(Change::path).cloned().collect(),
            })
        };
        let written = tokio::task::spawn_blocking(read).await;
        written.unwrap_or_else(|_| Err(Problem::error("cannot read the repository")))
    }

    fn tree(&self, commit: &Revision) -> Result<Option<DesiredTree>, Problem> {
        let mut source = self.repository.source(Some(commit.as_str())).for_a_look();
        source.fetch(&KnownCommits::default())?;
        Ok(source.tree_in_mirror(commit, &self.rules)?)
    }
}

impl Written {
    /// Returns the smallest subtree that has all of them; `None` if there are none.
    pub fn subtree(&self) -> Option<ZnodePath> {
        let mut common = self.paths.first()?.clone();
        while !self.paths.iter().all(|path| path.is_within(&common)) {
            common = common.parent()?;
        }
        Some(common)
    }

    /// Returns those of them that the plan of the same commit would change.
    pub fn differing(&self, drift: &Plan) -> Vec<String> {
        let paths = drift
            .changes
            .iter()
            .map(Change::path)
            .filter(|path| self.paths.contains(path));
        paths.map(|path| path.as_str().to_owned()).collect()
    }
}
