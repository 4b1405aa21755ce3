//! Facts about a branch, which git reports and the gates and the status judge.

use jiff::Timestamp;

/// The branch from which a commit was taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetBranch {
    pub name: String,
    pub choice: BranchChoice,
    /// Whether it is read from a local clone, which may only lack a pull.
    pub is_of_clone: bool,
}

/// Why a sync uses its branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BranchChoice {
    /// `--branch` or `git.branch` names it.
    Explicit,
    /// It is the repository's default.
    Default,
    /// It is the repository's default, and the cluster's branch no longer exists.
    Successor,
}

/// How the commit to deploy relates to the deployed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    Same,
    /// The deployed commit is an ancestor: the ordinary case.
    Forward,
    /// The deployed commit descends from the new one.
    Backward,
    /// Each has commits that the other lacks.
    Diverged,
    /// The deployed commit is not in the repository.
    Unknown,
}

/// A series of failed fetches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GitFailure {
    /// The time of the first failure.
    pub since: Timestamp,
    /// The message of the last failure.
    pub reason: String,
    /// The advice for it, unless it is known to pass by itself; safe to print.
    pub fix: Option<String>,
    /// Whether the git host has refused the credential, or git has none.
    pub is_denied: bool,
}
