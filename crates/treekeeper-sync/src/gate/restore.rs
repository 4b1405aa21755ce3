//! The gate of a sync that names no commit, after a restore of ZooKeeper that only this machine can notice.

use treekeeper_model::cluster::ClusterReading;

use super::Blocker;

/// The generations of a cluster's state that one machine has seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SeenGenerations {
    pub highest: u64,
    /// The generation at which the machine has noticed a restore. Any later sync has accepted that restore.
    pub restored: Option<u64>,
}

impl SeenGenerations {
    /// Returns a blocker if the cluster has gone back to an older state.
    pub(crate) fn blocker(&self, cluster: &ClusterReading) -> Option<Blocker> {
        let generation = cluster.known_state()?.generation;
        let is_accepted = self.restored.is_some_and(|restored| generation > restored);
        // A cluster without a sync is a new one at the same address.
        ((1..self.highest).contains(&generation) && !is_accepted).then_some(Blocker::Restored {
            seen: self.highest,
            generation,
        })
    }
}
