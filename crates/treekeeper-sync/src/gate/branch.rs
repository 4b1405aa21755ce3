//! The branch of a sync, which a gate compares with the one that the cluster follows.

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
