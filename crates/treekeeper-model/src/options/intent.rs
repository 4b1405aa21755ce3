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
