//! The gate of a daemon's automatic syncs and heals: a pause that was set after the daemon chose to run them.

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::pauses::Pauses;
use treekeeper_model::{Observed, Revision, ZnodePath};

/// An operation that no operator has requested, and that therefore yields to pauses.
#[derive(Clone, Debug)]
pub struct Automatic {
    pub work: AutomaticWork,
    /// When the daemon last read the pauses.
    pub since: Timestamp,
    /// The subtrees whose drift the operation already leaves alone.
    pub spared: Vec<ZnodePath>,
}

/// The kind of an automatic operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutomaticWork {
    Sync,
    Heal,
}

impl Automatic {
    /// Returns why the operation must not write `commit`, given a reading and the pauses under the lock.
    pub fn refusal(
        &self,
        commit: &Revision,
        cluster: &ClusterReading,
        pauses: &Observed<Pauses>,
    ) -> Option<&'static str> {
        // A tree that is between two commits is always finished.
        if cluster
            .state
            .state()
            .is_some_and(|state| state.to.as_ref() == Some(commit))
        {
            return None;
        }

        if cluster.are_hosts_paused() {
            return Some("host deploys are paused");
        }
        let Ok(pauses) = pauses.known() else {
            return Some("the pauses cannot be read");
        };
        if self.work == AutomaticWork::Sync && pauses.syncing_until(self.since).is_some() {
            return Some("automatic syncs are paused");
        }

        // A sync would also overwrite a hotfix under a pause that it does not know.
        let is_new = |paused: &ZnodePath| !self.spared.iter().any(|spared| paused.is_within(spared));
        pauses
            .unhealed_subtrees(self.since)
            .iter()
            .any(is_new)
            .then_some("self-healing is paused")
    }
}
