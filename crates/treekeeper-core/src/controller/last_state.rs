//! The facts that a daemon remembers of its cluster, by which it notices a restore of ZooKeeper.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::cluster::{ClusterReading, Pin, StopNote};
use crate::model::{ClusterVersion, Revision};
use crate::observation::Records;

/// The newest state of a cluster that a daemon has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LastState {
    pub generation: u64,
    pub commit: Option<Revision>,
    pub pin: Option<Pin>,
    pub is_stopped: bool,
    /// The author and the reason of the stop, unless another tool has raised it.
    pub stop: Option<StopNote>,
    pub hosts_data_version: Option<i32>,
    /// When `/hosts` was written, in milliseconds since 1970 by the server's clock.
    pub hosts_modified_ms: i64,
    /// When the last restore was noticed.
    pub rewound_at: Option<Timestamp>,
}

impl LastState {
    /// Returns the state of a later reading. Unreadable znodes change nothing.
    pub fn updated(&self, cluster: &ClusterReading, records: &Records) -> LastState {
        // A cluster without a sync is a new one at the same address.
        if cluster.state.is_absent() {
            return LastState::default();
        }
        let Some(state) = cluster.state.state() else {
            return self.clone();
        };

        let hosts = cluster.hosts_node.as_ref();
        LastState {
            generation: state.generation,
            commit: cluster.current(),
            pin: cluster.pin().cloned(),
            is_stopped: cluster.version() == Ok(ClusterVersion::Stop),
            stop: cluster.stop_note().cloned(),
            hosts_data_version: hosts.map(|node| node.data_version.0),
            hosts_modified_ms: hosts.and_then(|node| node.modified_ms).unwrap_or(0),
            rewound_at: match records.rewind.known() {
                Ok(rewind) => rewind.as_ref().map(|rewind| rewind.noticed_at),
                Err(_) => self.rewound_at,
            },
        }
    }

    /// Returns whether this state lacks a write that `seen` has: it was read from an older copy, or a lagging server.
    pub fn precedes(&self, seen: &LastState) -> bool {
        // A stop does not raise the generation, but lifting it raises the data version of `/hosts`.
        let lacks_stop = seen.is_stopped
            && !self.is_stopped
            && self.generation == seen.generation
            && self.hosts_data_version.is_some()
            && self.hosts_data_version <= seen.hosts_data_version;
        let lacks_write = self.generation < seen.generation || self.rewound_at < seen.rewound_at;
        self.generation > 0 && (lacks_stop || lacks_write)
    }
}
