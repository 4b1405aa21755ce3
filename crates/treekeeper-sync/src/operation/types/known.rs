//! The commits that the cluster's state records, which can save calls to git.
//!
//! This module only provides the facts: the shell decides whether a fetch can be skipped.

use treekeeper_model::Revision;
use treekeeper_model::cluster::{ClusterReading, Phase};

/// The commits that are known from the cluster before the repository is fetched.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownCommits {
    /// The deployed commit, with which the fetched commit will most likely be compared.
    pub deployed: Option<Revision>,
    /// A deployed commit, and the root commit of its history, which identifies the repository.
    pub root: Option<(Revision, Revision)>,
    /// The branch that the cluster follows.
    pub branch: Option<String>,
    /// The commit to resolve in place of the shell's own, if the operation has chosen one.
    pub chosen: Option<Revision>,
}

impl KnownCommits {
    /// Returns the commits that `cluster` records.
    pub fn of(cluster: &ClusterReading) -> KnownCommits {
        // While batches are applied, the state names the previous commit but the repository of the new commit.
        let state = cluster.known_state().filter(|state| state.phase == Phase::Clean);
        let root = state.and_then(|state| Some((state.commit.clone()?, state.repository.clone()?)));
        KnownCommits {
            deployed: cluster.deployed(),
            branch: cluster.known_state().and_then(|state| state.branch.clone()),
            root,
            chosen: None,
        }
    }

    /// Returns the root commit of the repository that contains `revision`, if it is known.
    pub fn root_of(&self, revision: &Revision) -> Option<&Revision> {
        let (commit, root) = self.root.as_ref()?;
        (commit == revision).then_some(root)
    }
}
