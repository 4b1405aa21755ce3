//! The state of a cluster that the preview of an action was based on. The action is refused in any other state.

use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::{ClusterReading, Pin};
use treekeeper_model::{ClusterVersion, Revision};
use treekeeper_plan::Plan;
use treekeeper_secrets::SecretNames;

/// The deployed commit, the holds and the changes that an operator was shown for one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reviewed {
    deployed: Option<Revision>,
    /// The data version of `/hosts` while it has a stop or a pause, which tells one from the next.
    hosts_hold: Option<i32>,
    pin: Option<Pin>,
    /// The fingerprint of the plan; empty for an action that writes no tree.
    changes: String,
}

impl Reviewed {
    /// Returns the state of a cluster, without a plan.
    pub fn of(cluster: &ClusterReading) -> Reviewed {
        Reviewed {
            deployed: cluster.deployed(),
            hosts_hold: hosts_hold(cluster),
            pin: cluster.pin().cloned(),
            changes: String::new(),
        }
    }

    /// Adds the fingerprint of a plan.
    pub fn with_changes(self, changes: String) -> Reviewed {
        Reviewed { changes, ..self }
    }

    /// Returns whether a cluster and its plan are as they were shown.
    pub(crate) fn shows(&self, cluster: &ClusterReading, plan: &Plan, names: &SecretNames) -> bool {
        *self == Reviewed::of(cluster).with_changes(self.changes.clone())
            && plan.departures(&self.changes, names) == Some(Vec::new())
    }

    /// Returns whether a cluster has the stop or the pause of the hosts that was shown, or still has none.
    pub(crate) fn has_hosts_hold_of(&self, cluster: &ClusterReading) -> bool {
        self.hosts_hold == hosts_hold(cluster)
    }

    /// Returns whether a cluster has the pin that was shown, or still has none.
    pub(crate) fn has_pin_of(&self, cluster: &ClusterReading) -> bool {
        self.pin.as_ref() == cluster.pin()
    }
}

fn hosts_hold(cluster: &ClusterReading) -> Option<i32> {
    let hosts = cluster.hosts_node.as_ref()?;
    let is_held = matches!(hosts.version, Ok(ClusterVersion::Stop | ClusterVersion::Paused));
    is_held.then_some(hosts.data_version.0)
}
