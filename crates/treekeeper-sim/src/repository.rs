//! A git repository in memory: commits with one parent each, a branch that moves, and mirrors that fetch it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use crate::commit::Commit;
use crate::print;

/// The remote that all mirrors fetch.
#[derive(Clone, Debug)]
pub struct Repository(Rc<RefCell<Inner>>);

#[derive(Debug)]
struct Inner {
    root: String,
    /// Every commit that the branch has named, the newest last.
    tips: Vec<String>,
    commits: BTreeMap<String, Rc<Commit>>,
    /// The names and texts of the files of commits that were read: most are read many times.
    files: BTreeMap<String, Vec<(String, String)>>,
}

/// The ancestry of one commit relative to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ancestry {
    Same,
    /// It descends from the other.
    Descendant,
    /// The other descends from it.
    Ancestor,
    /// Each has commits that the other lacks.
    Diverged,
}

impl Repository {
    /// Returns a repository of one commit.
    pub fn new(first: Commit) -> Repository {
        let root = first.revision.clone();
        let commits = BTreeMap::from([(root.clone(), Rc::new(first))]);
        Repository(Rc::new(RefCell::new(Inner {
            tips: vec![root.clone()],
            root,
            commits,
            files: BTreeMap::new(),
        })))
    }

    /// Returns the id of the first commit, which identifies the repository.
    pub fn root(&self) -> String {
        self.0.borrow().root.clone()
    }

    /// Returns the newest commit of the branch.
    pub fn tip(&self) -> Rc<Commit> {
        let inner = self.0.borrow();
        inner.commits[&inner.tips[inner.tips.len() - 1]].clone()
    }

    /// Adds a commit and moves the branch to it.
    pub fn push(&self, commit: Commit) -> Rc<Commit> {
        let mut inner = self.0.borrow_mut();
        let commit = Rc::new(commit);
        inner.tips.push(commit.revision.clone());
        inner.commits.insert(commit.revision.clone(), commit.clone());
        commit
    }

    /// Moves the branch to an existing commit.
    pub fn force(&self, revision: &str) {
        self.0.borrow_mut().tips.push(revision.to_owned());
    }

    /// Returns the place of the newest commit among all that the branch has named.
    pub fn tip_place(&self) -> usize {
        self.0.borrow().tips.len() - 1
    }

    /// Returns the commits that the branch has named since this place, included.
    pub fn tips(&self, since: usize) -> Vec<String> {
        self.0.borrow().tips[since..].to_vec()
    }

    /// Returns a commit.
    pub fn get(&self, revision: &str) -> Option<Rc<Commit>> {
        self.0.borrow().commits.get(revision).cloned()
    }

    /// Returns the names and texts of a commit's files.
    pub fn files(&self, revision: &str) -> Option<Vec<(String, String)>> {
        let commit = self.get(revision)?;
        let mut inner = self.0.borrow_mut();
        let files = inner.files.entry(revision.to_owned());
        Some(files.or_insert_with(|| print::files(&commit)).clone())
    }

    /// Returns a commit and its ancestors, newest first.
    pub fn line(&self, revision: &str) -> Vec<String> {
        let mut line = Vec::new();
        let mut at = self.get(revision);
        while let Some(commit) = at {
            line.push(commit.revision.clone());
            at = commit.parent.as_deref().and_then(|parent| self.get(parent));
        }
        line
    }

    /// Returns the ancestry of `revision` relative to `other`.
    pub fn ancestry(&self, revision: &str, other: &str) -> Ancestry {
        if revision == other {
            Ancestry::Same
        } else if self.line(revision).iter().any(|older| older == other) {
            Ancestry::Descendant
        } else if self.line(other).iter().any(|older| older == revision) {
            Ancestry::Ancestor
        } else {
            Ancestry::Diverged
        }
    }
}

/// What one treekeeper keeps on its own disk: what it has fetched.
#[derive(Clone, Debug, Default)]
pub struct Mirror {
    known: BTreeSet<String>,
    /// With a planted bug, the data of znodes by path, creation and data version.
    pub remembered: BTreeMap<(String, i64, i32), Vec<u8>>,
}

impl Mirror {
    /// Fetches the branch and returns its commit.
    pub fn fetch(&mut self, remote: &Repository) -> Rc<Commit> {
        let tip = remote.tip();
        self.known.extend(remote.line(&tip.revision));
        tip
    }

    /// Returns whether a commit was ever fetched.
    pub fn knows(&self, revision: &str) -> bool {
        self.known.contains(revision)
    }
}
