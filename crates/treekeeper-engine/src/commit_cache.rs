//! A cache of the trees of recently read commits. A commit never changes, and a new commit is read as a diff against a
//! cached one.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use treekeeper_model::{Failure, Relation, Revision};
use treekeeper_sources::Rules;
use treekeeper_sync::operation::KnownCommits;

use super::commit_tree::CommitTree;

/// The number of commits that are cached for one cluster: the newest and the deployed commit.
const COMMITS_MIN: usize = 2;

/// The maximum number of cached commits for several clusters, which may be at different commits.
const COMMITS_MAX: usize = 6;

/// The maximum number of cached ancestry lookups.
const SURVEYS_MAX: usize = 16;

/// A commit's root commit, which identifies the repository, and its relation to the deployed commit.
pub(super) type AncestryLookup = (Revision, Option<Relation>);

/// A long-running process's cache of the commits of one repository.
#[derive(Default)]
pub struct CommitCache {
    /// The most recently used commit is last.
    commits: Mutex<Vec<Arc<CachedCommit>>>,
    /// How many clusters share the cache; 0 outside of a fleet.
    readers: usize,
    /// Held while a commit is read, so that the other clusters wait for the result.
    pub(super) reading: Mutex<()>,
    surveys: Arc<Mutex<Vec<(KnownCommits, Revision, AncestryLookup)>>>,
}

/// A cached commit: its tree, and the path and rules that it was read with.
pub(super) struct CachedCommit {
    pub revision: Revision,
    /// The directory of its files.
    pub path: String,
    pub rules: Arc<Rules>,
    pub tree: CommitTree,
}

impl CommitCache {
    /// Returns an empty cache for `readers` clusters that read the same mirror with other settings. Ancestry lookups
    /// are shared with this cache.
    pub fn beside(&self, readers: usize) -> CommitCache {
        CommitCache {
            readers,
            surveys: Arc::clone(&self.surveys),
            ..CommitCache::default()
        }
    }

    /// Returns whether the cache serves the clusters of a fleet.
    pub(super) fn is_shared(&self) -> bool {
        self.readers > 0
    }

    /// Returns the result of `survey`, which runs only once for all clusters that pass the same commits.
    pub(super) fn surveyed(
        &self,
        known: &KnownCommits,
        commit: &Revision,
        survey: impl FnOnce() -> Result<AncestryLookup, Failure>,
    ) -> Result<AncestryLookup, Failure> {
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

    fn lock(&self) -> MutexGuard<'_, Vec<Arc<CachedCommit>>> {
        // No thread panics while holding the lock.
        self.commits.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a commit was read, with its files in this directory.
    pub(super) fn has(&self, revision: &Revision, path: &str) -> bool {
        self.lock()
            .iter()
            .any(|known| known.revision == *revision && known.path == path)
    }

    /// Returns this commit, or else the most recently used commit with the same path and rules.
    pub(super) fn nearest(
        &self,
        revision: &Revision,
        path: &str,
        rules: &Rules,
    ) -> Option<Arc<CachedCommit>> {
        let mut commits = self.lock();
        let alike = commits.iter().enumerate();
        let alike = alike.filter(|(_, known)| known.path == path && *known.rules == *rules);
        let (place, _) = alike.max_by_key(|(_, known)| known.revision == *revision)?;
        commits[place..].rotate_left(1);
        commits.last().cloned()
    }

    /// Adds a commit. If the cache is full, evicts and returns the least recently used commit.
    pub(super) fn keep(&self, commit: CachedCommit) -> Option<Arc<CachedCommit>> {
        let mut commits = self.lock();
        commits.push(Arc::new(commit));
        (commits.len() > (self.readers + 1).clamp(COMMITS_MIN, COMMITS_MAX)).then(|| commits.remove(0))
    }
}

impl fmt::Debug for CommitCache {
    /// Omits the trees: they are large, and may hold secrets.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("CommitCache").finish_non_exhaustive()
    }
}
