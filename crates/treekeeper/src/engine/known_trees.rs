//! The trees of the commits that were read last: a commit never changes, and the next one is read as a change to them.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use treekeeper_core::gate::Relation;
use treekeeper_core::layer::Rules;
use treekeeper_core::model::Revision;
use treekeeper_core::operation::{Failure, KnownCommits};

use super::commit_tree::CommitTree;

/// Commits that are kept for one cluster: the newest and the deployed one.
const COMMITS_MIN: usize = 2;

/// The same for any number of clusters, which may be at different commits.
const COMMITS_MAX: usize = 6;

/// Answers about the history that are kept.
const SURVEYS_MAX: usize = 16;

/// A commit's repository, and its relation to the deployed commit.
pub(super) type Survey = (Revision, Option<Relation>);

/// What a process that lasts knows of one repository.
#[derive(Default)]
pub struct KnownTrees {
    /// The one that was used last is at the end.
    commits: Mutex<Vec<Arc<KnownCommit>>>,
    /// How many clusters share it, if several do.
    readers: usize,
    /// Held while a commit is read, so that the other clusters wait for the result.
    pub(super) reading: Mutex<()>,
    surveys: Arc<Mutex<Vec<(KnownCommits, Revision, Survey)>>>,
}

/// A commit, how it was read, and what it says.
pub(super) struct KnownCommit {
    pub revision: Revision,
    /// The directory of its files.
    pub path: String,
    pub rules: Arc<Rules>,
    pub tree: CommitTree,
}

impl KnownTrees {
    /// Returns an empty one for `readers` clusters that read the same mirror in another way.
    pub fn beside(&self, readers: usize) -> KnownTrees {
        KnownTrees {
            readers,
            surveys: Arc::clone(&self.surveys),
            ..KnownTrees::default()
        }
    }

    /// Returns whether it serves the clusters of a fleet.
    pub(super) fn is_shared(&self) -> bool {
        self.readers > 0
    }

    /// Returns the result of `survey`, which runs only once for all clusters that ask the same.
    pub(super) fn surveyed(
        &self,
        known: &KnownCommits,
        commit: &Revision,
        survey: impl FnOnce() -> Result<Survey, Failure>,
    ) -> Result<Survey, Failure> {
        let mut surveys = self.surveys.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((.., found)) = surveys.iter().find(|(from, to, _)| (from, to) == (known, commit)) {
            return Ok(found.clone());
        }
        let found = survey()?;
        // A later fetch may bring the commit that is missing.
        if found.1 != Some(Relation::Unknown) {
            surveys.insert(0, (known.clone(), commit.clone(), found.clone()));
            surveys.truncate(SURVEYS_MAX);
        }
        Ok(found)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Arc<KnownCommit>>> {
        // No thread panics while holding the lock.
        self.commits.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a commit was read, with its files in this directory.
    pub(super) fn has(&self, revision: &Revision, path: &str) -> bool {
        self.lock()
            .iter()
            .any(|known| known.revision == *revision && known.path == path)
    }

    /// Returns this commit, or else the last one that was read in the same way.
    pub(super) fn nearest(&self, revision: &Revision, path: &str, rules: &Rules) -> Option<Arc<KnownCommit>> {
        let mut commits = self.lock();
        let alike = commits.iter().enumerate();
        let alike = alike.filter(|(_, known)| known.path == path && *known.rules == *rules);
        let (place, _) = alike.max_by_key(|(_, known)| known.revision == *revision)?;
        commits[place..].rotate_left(1);
        commits.last().cloned()
    }

    /// Keeps a commit in place of the one that was not used for the longest time, and returns that one.
    pub(super) fn keep(&self, commit: KnownCommit) -> Option<Arc<KnownCommit>> {
        let mut commits = self.lock();
        commits.push(Arc::new(commit));
        (commits.len() > (self.readers + 1).clamp(COMMITS_MIN, COMMITS_MAX)).then(|| commits.remove(0))
    }
}

impl fmt::Debug for KnownTrees {
    /// Writes no trees: they are large, and may hold secrets.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("KnownTrees").finish_non_exhaustive()
    }
}
