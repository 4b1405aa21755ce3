//! Reads the trees of commits for the rules of promotion: their digests, and the znodes that a deployment wrote.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_core::controller::Written;
use treekeeper_core::layer::Rules;
use treekeeper_core::model::{DesiredTree, Revision};
use treekeeper_core::operation::KnownCommits;
use treekeeper_core::plan::TreeDigest;
use treekeeper_core::promotion::short_digest;

use crate::app::problem::Problem;
use crate::app::repository::Repository;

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
            Ok(Written::between(commit, before, &after))
        };
        let written = tokio::task::spawn_blocking(read).await;
        written.unwrap_or_else(|_| Err(Problem::error("cannot read the repository")))
    }

    fn tree(&self, commit: &Revision) -> Result<Option<DesiredTree>, Problem> {
        let mut source = self.repository.source(Some(commit.as_str())).with_quick_fetch();
        source.fetch(&KnownCommits::default())?;
        Ok(source.tree_in_mirror(commit, &self.rules)?)
    }
}
