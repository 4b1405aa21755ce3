//! The order of commits on the branch.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::Revision;

/// The recent commits of the branch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Branch {
    /// The commits, newest first.
    commits: Vec<Revision>,
    ages: BTreeMap<Revision, usize>,
}

/// The comparison of the branch with a commit that a force push has removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// The tip of the branch at the time of the comparison.
    pub tip: Revision,
    /// The commits of the branch that are not ancestors of the removed commit; none if the mirror lacks that commit.
    pub newer: BTreeSet<Revision>,
}

impl Branch {
    /// Returns a branch with these commits, newest first.
    pub fn new(commits: Vec<Revision>) -> Branch {
        Branch {
            ages: commits.iter().cloned().zip(0..).collect(),
            commits,
        }
    }

    /// Returns the newest commit; `None` before the first fetch.
    pub fn tip(&self) -> Option<&Revision> {
        self.commits.first()
    }

    /// Returns the commits, newest first.
    pub fn commits(&self) -> &[Revision] {
        &self.commits
    }

    /// Returns how many commits are newer than `commit`; `None` if it is not on the branch.
    pub fn age(&self, commit: &Revision) -> Option<usize> {
        self.ages.get(commit).copied()
    }

    /// Returns the commits that are newer than `commit`, newest first.
    pub fn after(&self, commit: &Revision) -> &[Revision] {
        &self.commits[..self.age(commit).unwrap_or(0)]
    }

    /// Returns whether `commit` is on the branch and newer than `other`. An `other` that is not on the branch counts as
    /// older.
    pub fn is_newer(&self, commit: &Revision, other: Option<&Revision>) -> bool {
        let other = other.and_then(|other| self.age(other)).unwrap_or(usize::MAX);
        self.age(commit).is_some_and(|age| age < other)
    }

    /// Returns the newest of these commits that is on the branch.
    pub fn newest<'a>(&self, commits: impl IntoIterator<Item = &'a Revision>) -> Option<&'a Revision> {
        let aged = commits
            .into_iter()
            .filter_map(|commit| Some((self.age(commit)?, commit)));
        aged.min().map(|(_, commit)| commit)
    }

    /// Returns the only commit that starts with these digits.
    pub fn find(&self, digits: &str) -> Option<&Revision> {
        let mut found = self
            .ages
            .keys()
            .filter(|commit| commit.as_str().starts_with(digits));
        let first = found.next()?;
        if found.next().is_some() {
            return None;
        }
        Some(first)
    }
}
