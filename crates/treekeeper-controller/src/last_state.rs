//! The facts that a daemon remembers of its cluster, by which it notices a restore of ZooKeeper.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::{ClusterReading, OUTCOMES_MAX, Pin, StopNote};
use treekeeper_model::history::HISTORY_MAX;
use treekeeper_model::{ClusterVersion, Revision};
use treekeeper_status::observation::Records;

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
    /// When `/hosts` was created, in milliseconds since 1970 by the server's clock. Files of 0.6.0 lack this field and
    /// the following ones.
    pub hosts_created_ms: Option<i64>,
    /// The transaction that created the state.
    pub state_czxid: Option<i64>,
    /// The ids of syncs that the state no longer lists, newest last. They identify an older copy of the znodes.
    pub earlier_sync_ids: Vec<String>,
    /// Whether the cluster has no trace of a sync: neither a state nor a history.
    #[serde(skip)]
    pub is_empty: bool,
}

/// How far one record has advanced.
struct Position {
    /// A number that every write raises.
    count: i64,
    /// The identities of the last writes, newest last. After a restore, other writes can reach the same count.
    writes: Vec<String>,
    /// How far the count can rise before a write is no longer listed.
    reach: i64,
}

impl LastState {
    /// Returns the state of a later reading. Unreadable znodes change nothing.
    pub(crate) fn updated(&self, cluster: &ClusterReading, records: &Records, now: Timestamp) -> LastState {
        let state = cluster.known_state();
        if state.is_none() && !cluster.state.is_absent() {
            return self.clone();
        }

        let hosts = cluster.hosts_node.as_ref();
        let outcomes = state.iter().flat_map(|state| &state.outcomes);
        let sync_ids: Vec<String> = outcomes.map(|outcome| outcome.sync_id.clone()).collect();
        let mut earlier_sync_ids = Vec::new();
        if !sync_ids.is_empty() {
            earlier_sync_ids.extend(self.all_sync_ids().filter(|id| !sync_ids.contains(id)).cloned());
            earlier_sync_ids.drain(..earlier_sync_ids.len().saturating_sub(HISTORY_MAX));
        }

        LastState {
            generation: state.map_or(0, |state| state.generation),
            is_empty: state.is_none() && !cluster.is_state_gone,
            sync_ids,
            earlier_sync_ids,
            hosts_created_ms: hosts.and_then(|node| node.created_ms),
            state_czxid: state.and_then(|state| Some(state.created?.0)),
            change_zxids: records.change_zxids,
            deletions: records.deletions,
            is_restricted: records.may_restrict(now) || cluster.are_hosts_paused(),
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

    /// Returns whether any record is older than in `seen`: this state is of an older copy, or of a lagging server.
    pub(crate) fn precedes(&self, seen: &LastState) -> bool {
        // A cluster without a sync is a new one at the same address, unless that would lift a hold.
        if self.generation == 0 && !seen.has_hold() {
            return false;
        }

        let mut records = self.positions(seen).into_iter().zip(seen.positions(seen));
        records.any(|record| matches!(record, (Some(now), Some(before)) if now.is_older_than(&before)))
    }

    /// Returns whether the cluster has lost all records of the syncs in `seen`.
    pub(crate) fn is_emptied(&self, seen: &LastState) -> bool {
        self.is_empty && seen.generation > 0
    }

    /// Returns whether both states come from the same data, whatever their addresses.
    pub(crate) fn is_of_same_cluster(&self, other: &LastState) -> bool {
        let origin = |state: &LastState| state.hosts_created_ms.zip(state.state_czxid);
        (origin(self).is_some() && origin(self) == origin(other))
            || other.all_sync_ids().any(|id| self.sync_ids.contains(id))
    }

    /// Returns whether a stop, a pause, a pin or a rejected commit restricts the daemon.
    pub(crate) fn has_hold(&self) -> bool {
        self.is_stopped || self.pin.is_some() || self.is_restricted
    }

    /// Returns the position of each record; `None` if it is unknown, or if the record was deleted since `seen`.
    fn positions(&self, seen: &LastState) -> [Option<Position>; 6] {
        let is_hosts_replaced =
            seen.hosts_created_ms.is_some() && self.hosts_created_ms != seen.hosts_created_ms;
        let hosts = (!is_hosts_replaced || seen.has_hold()).then(|| {
            Position::of_write(
                self.hosts_data_version.map_or(-1, i64::from),
                self.hosts_modified_ms,
            )
        });
        let state = Position {
            count: self.generation.try_into().unwrap_or(i64::MAX),
            writes: self.sync_ids.clone(),
            reach: OUTCOMES_MAX as i64,
        };
        // A tool that copies znodes creates them again, after which no transaction id can be compared.
        let creation = self.state_czxid.map(|czxid| Position::of_write(0, czxid));
        let [ledger, pauses] = self.change_zxids.map(|zxid| match zxid? {
            0 if self.deletions > seen.deletions => None,
            zxid => Some(Position::at(zxid)),
        });
        let rewind = Position::at(self.rewound_at.map_or(0, |at| at.as_millisecond()));

        [hosts, Some(state), creation, ledger, pauses, Some(rewind)]
    }

    fn all_sync_ids(&self) -> impl Iterator<Item = &String> {
        self.earlier_sync_ids.iter().chain(&self.sync_ids)
    }
}

impl Position {
    fn at(count: i64) -> Position {
        Position {
            count,
            writes: Vec::new(),
            reach: 0,
        }
    }

    fn of_write(count: i64, identity: i64) -> Position {
        Position {
            count,
            writes: vec![identity.to_string()],
            reach: 1,
        }
    }

    fn is_older_than(&self, seen: &Position) -> bool {
        let gained = self.count.saturating_sub(seen.count);
        let lacks_write = seen
            .writes
            .last()
            .is_some_and(|write| !self.writes.contains(write));
        gained < 0 || (gained < self.reach && lacks_write)
    }
}
