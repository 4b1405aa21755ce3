//! The state of a cluster that the preview of an action was based on. The action is refused in any other state.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use treekeeper_model::cluster::{ClusterReading, Pin};
use treekeeper_model::{ClusterVersion, Revision, hex};

use crate::plan::{Change, Plan};

/// The deployed commit, the holds and the changes that an operator was shown for one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reviewed {
    deployed: Option<Revision>,
    /// The data version of `/hosts` while it has a stop or a pause, which tells one from the next.
    hosts_hold: Option<i32>,
    pin: Option<Pin>,
    /// The digest of the changed znodes with their versions. It includes no data, which may be secret.
    changes: String,
}

impl Reviewed {
    /// Returns the state of a cluster with the plan for it.
    pub fn of(cluster: &ClusterReading, plan: &Plan) -> Reviewed {
        Reviewed {
            deployed: cluster.deployed(),
            hosts_hold: hosts_hold(cluster),
            pin: cluster.pin().cloned(),
            changes: digest(plan),
        }
    }

    /// Returns whether a cluster has the stop or the pause of the hosts that was shown, or still has none.
    pub fn has_hosts_hold_of(&self, cluster: &ClusterReading) -> bool {
        self.hosts_hold == hosts_hold(cluster)
    }

    /// Returns whether a cluster has the pin that was shown, or still has none.
    pub fn has_pin_of(&self, cluster: &ClusterReading) -> bool {
        self.pin.as_ref() == cluster.pin()
    }
}

fn hosts_hold(cluster: &ClusterReading) -> Option<i32> {
    let hosts = cluster.hosts_node.as_ref()?;
    let is_held = matches!(hosts.version, Ok(ClusterVersion::Stop | ClusterVersion::Paused));
    is_held.then_some(hosts.data_version.0)
}

fn digest(plan: &Plan) -> String {
    // A path cannot contain a null character.
    let mut digest = Sha256::new();
    for change in &plan.changes {
        digest.update(format!("{}\0{}\0", change.action(), change.path().as_str()));
        if let Change::Set { version, czxid, .. } | Change::Delete { version, czxid, .. } = change {
            digest.update(format!("{} {}\0", version.0, czxid.0));
        }
    }
    for change in &plan.acls.changes {
        digest.update(format!("acl\0{}\0{}\0", change.path.as_str(), change.old.version));
    }
    hex(&digest.finalize())
}
