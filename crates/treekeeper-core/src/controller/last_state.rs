//! The facts that a daemon remembers of its cluster, by which it notices a restore of ZooKeeper.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::cluster::{ClusterReading, OUTCOMES_MAX, Pin, StopNote};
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
    /// The ids of the last syncs that finished, newest last.
    pub sync_ids: Vec<String>,
    /// [`Records::change_zxids`].
    pub change_zxids: [Option<i64>; 2],
    /// [`Records::deletions`].
    pub deletions: i64,
    /// Whether a pause or a rejected commit kept the daemon from syncing or healing freely.
    pub is_restricted: bool,
}

impl LastState {
    /// Returns the state of a later reading. Unreadable znodes change nothing.
    pub fn updated(&self, cluster: &ClusterReading, records: &Records, now: Timestamp) -> LastState {
        let state = cluster.state.state();
        if state.is_none() && !cluster.state.is_absent() {
            return self.clone();
        }

        let hosts = cluster.hosts_node.as_ref();
        LastState {
            generation: state.map_or(0, |state| state.generation),
            sync_ids: state
                .iter()
                .flat_map(|state| &state.outcomes)
                .map(|outcome| outcome.sync_id.clone())
                .collect(),
            change_zxids: records.change_zxids,
            deletions: records.deletions,
            is_restricted: records.may_restrict(now),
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
        if seen.is_stopped && !self.is_stopped && self.hosts_data_version <= seen.hosts_data_version {
            return true;
        }
        // A cluster without a sync is a new one at the same address, unless that would lift a restriction.
        if self.generation == 0 && seen.pin.is_none() && !seen.is_restricted {
            return false;
        }

        let is_deleted = |zxid: i64| zxid == 0 && self.deletions > seen.deletions;
        let lacks_record = self
            .change_zxids
            .iter()
            .zip(&seen.change_zxids)
            .any(|(now, before)| now < before && now.is_some_and(|zxid| !is_deleted(zxid)));
        // Syncs from a timer may have raised the generation again.
        let lacks_sync = self.generation.saturating_sub(seen.generation) < OUTCOMES_MAX as u64
            && seen.sync_ids.last().is_some_and(|id| !self.sync_ids.contains(id));
        self.generation < seen.generation || self.rewound_at < seen.rewound_at || lacks_record || lacks_sync
    }
}
