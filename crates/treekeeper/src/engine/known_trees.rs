//! Tree files that were read before: a file with the same id has the same text, so git need not print it again, and what
//! it desires is there already.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use treekeeper_core::layer::{ChunkedFile, Joined, Rules, join_chunks};
use treekeeper_core::model::protect::Glob;
use treekeeper_core::model::{DesiredTree, Revision};
use treekeeper_core::operation::Answer;

use crate::git::{CatFile, ObjectId};

/// What the last commits say, and what their files do.
#[derive(Default)]
pub struct KnownFiles {
    known: Mutex<Known>,
    /// Prints those that are new.
    pub(super) cat_file: Arc<CatFile>,
}

#[derive(Default)]
struct Known {
    /// The last one at the end.
    readings: Vec<Arc<Reading>>,
    /// The last one at the end.
    commits: Vec<KnownCommit>,
}

/// The tree files of a commit, and what they desire together.
pub struct Reading {
    /// What they were read under: their limits decide what is an error.
    rules: Arc<Rules>,
    pub names: Arc<[String]>,
    pub ids: Vec<ObjectId>,
    files: Vec<ChunkedFile>,
    joined: Joined,
    /// The place of each file.
    places: OnceLock<HashMap<ObjectId, usize>>,
}

struct KnownCommit {
    revision: Revision,
    /// The directory of its files.
    path: String,
    rules: Rules,
    names: Arc<[String]>,
    desired: DesiredTree,
    protect: Vec<Glob>,
    unread: Vec<String>,
}

impl KnownCommit {
    fn is(&self, revision: &Revision, path: &str) -> bool {
        self.revision == *revision && self.path == path
    }
}

/// Commits that are kept: the newest and the deployed one.
const COMMITS_MAX: usize = 2;

impl Reading {
    /// Returns the reading of these files, at the cost of those that are others than in `last`, which has the same names;
    /// `None` if only reading the complete files can decide what they desire.
    pub fn new(
        rules: &Arc<Rules>,
        names: Arc<[String]>,
        ids: Vec<ObjectId>,
        files: Vec<ChunkedFile>,
        last: Option<&Reading>,
    ) -> Option<Reading> {
        let joined = last.and_then(|last| {
            let pairs = last.files.iter().zip(&files).zip(last.ids.iter().zip(&ids));
            let changed = pairs.filter(|(_, (old, new))| old != new);
            last.joined.with(changed.map(|(files, _)| files), rules)
        });
        Some(Reading {
            joined: joined.or_else(|| join_chunks(&files, rules))?,
            rules: Arc::clone(rules),
            names,
            ids,
            files,
            places: OnceLock::new(),
        })
    }

    /// Returns the file with this id.
    pub fn find(&self, id: &ObjectId) -> Option<&ChunkedFile> {
        let places = self.places.get_or_init(|| {
            let places = self.ids.iter().copied().zip(0..);
            places.collect()
        });
        Some(&self.files[*places.get(id)?])
    }

    /// Returns the file at a place.
    pub fn file(&self, place: usize) -> &ChunkedFile {
        &self.files[place]
    }

    /// Returns what the files desire together.
    pub fn desired(&self) -> &DesiredTree {
        &self.joined.desired
    }
}

impl KnownFiles {
    fn lock(&self) -> MutexGuard<'_, Known> {
        // No thread panics while holding the lock.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns what was read under the same limits, the last one first.
    pub fn readings(&self, rules: &Rules) -> Vec<Arc<Reading>> {
        let mut known = self.lock();
        known.readings.retain(|reading| {
            reading.rules.parse_limits == rules.parse_limits
                && reading.rules.layer_limits == rules.layer_limits
        });
        known.readings.iter().rev().cloned().collect()
    }

    /// Keeps what was read completely and matches its ids.
    pub fn keep(&self, reading: Reading) {
        let readings = &mut self.lock().readings;
        if readings.len() == COMMITS_MAX {
            readings.remove(0);
        }
        readings.push(Arc::new(reading));
    }

    /// Returns whether a commit was read, with its files in this directory.
    pub fn has_commit(&self, revision: &Revision, path: &str) -> bool {
        self.lock().commits.iter().any(|known| known.is(revision, path))
    }

    /// Returns what a commit says.
    pub fn commit(&self, revision: &Revision, path: &str, rules: &Rules) -> Option<Answer> {
        let known = self.lock();
        let mut commits = known.commits.iter();
        let known = commits.find(|known| known.is(revision, path) && known.rules == *rules)?;
        Some(Answer::Desired {
            names: Arc::clone(&known.names),
            desired: Box::new(known.desired.clone()),
            protect: known.protect.clone(),
            unread: known.unread.clone(),
        })
    }

    /// Keeps what a commit says if nothing is wrong with it, and returns it. What it has in common with the one before is
    /// kept once, and is known to be the same.
    pub fn keep_commit(&self, revision: &Revision, path: &str, rules: &Rules, mut says: Answer) -> Answer {
        let Answer::Desired {
            names,
            desired,
            protect,
            unread,
        } = &mut says
        else {
            return says;
        };
        let mut known = self.lock();
        for before in &known.commits {
            desired.tree.share(&before.desired.tree);
        }
        known.commits.retain(|known| !known.is(revision, path));
        if known.commits.len() == COMMITS_MAX {
            known.commits.remove(0);
        }
        known.commits.push(KnownCommit {
            revision: revision.clone(),
            path: path.to_owned(),
            rules: rules.clone(),
            names: Arc::clone(names),
            desired: (**desired).clone(),
            protect: protect.clone(),
            unread: unread.clone(),
        });
        drop(known);
        says
    }
}
