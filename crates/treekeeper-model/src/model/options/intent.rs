//! The goal of a sync, and the safety checks that an operator overrides for it.

/// The goal of a sync.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Intent {
    /// Deploy the commit.
    #[default]
    Deploy,
    /// Deploy the commit, and revert drift if the commit is already deployed.
    Repair,
    /// Roll back to the commit, and pin the cluster there.
    Rollback,
}

/// The permissions that an operator grants to one sync. All are off by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncGrants {
    /// Overrides the ALL STOP that existed when the sync began, and ignores hosts that have not converged.
    pub force: bool,
    /// Takes over a tree that was managed with another repository, other source settings or another lock style.
    pub adopt: bool,
    /// Deploys a commit that does not descend from the deployed commit.
    pub rewind: bool,
    /// Deletes top-level znodes that earlier commits defined and this commit does not.
    pub prune_roots: bool,
    /// Allows this many deletions, regardless of the delete budget.
    pub allow_delete: Option<usize>,
}
