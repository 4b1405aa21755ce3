//! The trees of the commits that were read last: a commit never changes, and the next one is read as a change to them.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use treekeeper_core::layer::Rules;
use treekeeper_core::model::Revision;

use super::commit_tree::CommitTree;
use crate::git::LastingGits;

/// Commits that are kept: the newest and the deployed one.
const COMMITS_MAX: usize = 2;

/// What a process that lasts knows of one repository.
#[derive(Default)]
pub struct KnownTrees {
    /// The one that was used last is at the end.
    commits: Mutex<Vec<Arc<KnownCommit>>>,
    pub(super) gits: Arc<LastingGits>,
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
        (commits.len() > COMMITS_MAX).then(|| commits.remove(0))
    }
}

impl fmt::Debug for KnownTrees {
    /// Writes no trees: they are large, and may hold secrets.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("KnownTrees").finish_non_exhaustive()
    }
}
