//! An agent's memory of `/hosts`, by which it notices that ZooKeeper was restored from an older copy.

use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::{CarriedVersion, HostsNode, HostsWrite};

/// The newest writes of `/hosts` that an agent has seen. It is stored in the run directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenWrites {
    /// The creation time, which tells the znode from that of another or a wiped cluster.
    created_ms: i64,
    last: HostsWrite,
    /// A version that was chosen before this write is outdated.
    floor: HostsWrite,
    /// Whether the version of the last reading is outdated.
    pub is_outdated: bool,
}

impl SeenWrites {
    /// Returns the memory after a reading; `None` if the reading lacks the times.
    pub fn after(
        before: Option<SeenWrites>,
        node: &HostsNode,
        carried: Option<CarriedVersion>,
    ) -> Option<SeenWrites> {
        let fresh = SeenWrites {
            created_ms: node.created_ms?,
            last: node.last_write()?,
            floor: node.choosing_write(carried)?,
            is_outdated: false,
        };
        let Some(before) = before.filter(|before| before.created_ms == fresh.created_ms) else {
            return Some(fresh);
        };

        // Only a lagging server, or a current copy, returns to the very write that was seen last.
        if fresh.last == before.last {
            return Some(fresh);
        }

        // A copy that lacks only a stop has the version that the stop kept from this host.
        let floor = if fresh.last.precedes(before.last) {
            before.last
        } else {
            before.floor
        };
        if fresh.floor.precedes(floor) {
            return Some(SeenWrites {
                floor,
                is_outdated: true,
                ..before
            });
        }
        Some(fresh)
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{DataVersion, Zxid};

    use super::*;

    /// A reading: the creation time, the data version, the time, and the write whose version it only carries on.
    type Read = (i64, i32, i64, Option<(i32, i64)>);

    /// Returns whether each reading is outdated, for an agent that saw a sync (2) and then a stop (3).
    fn outdated(readings: &[Read]) -> Vec<bool> {
        let mut seen = None;
        let before = [(1, 2, 20, None), (1, 3, 30, Some((2, 20)))];
        let all = before
            .iter()
            .chain(readings)
            .map(|&(created, version, at, chosen)| {
                let node = HostsNode {
                    created_ms: Some(created),
                    ..HostsNode::new(b"{}", DataVersion(version)).modified(at, Zxid(0))
                };
                let carried = chosen.map(|(data_version, at_ms)| CarriedVersion {
                    chosen: HostsWrite { data_version, at_ms },
                    through: version,
                });
                seen = SeenWrites::after(seen, &node, carried);
                seen.unwrap().is_outdated
            });
        all.collect::<Vec<_>>().split_off(before.len())
    }

    #[test]
    fn restore_hold_ends_only_when_a_new_version_is_set() {
        let copy = (1, 1, 10, None);
        let resumed = (1, 5, 50, Some((1, 10)));
        assert_eq!(outdated(&[copy, resumed, (1, 6, 60, None)]), [true, true, false]);
        assert_eq!(outdated(&[resumed]), [true], "the agent was offline meanwhile");
        assert_eq!(outdated(&[(1, 2, 40, None)]), [false], "a sync came first");
    }

    #[test]
    fn lost_stop_triggers_a_restore_hold_but_a_lagging_server_does_not() {
        let before_stop = (1, 2, 20, None);
        assert_eq!(outdated(&[before_stop, (1, 4, 50, Some((2, 20)))]), [true, true]);
        assert_eq!(outdated(&[before_stop, (1, 3, 30, Some((2, 20)))]), [true, false]);
    }

    #[test]
    fn different_cluster_or_slow_clock_is_not_treated_as_a_restore() {
        assert_eq!(outdated(&[(2, 1, 10, None)]), [false]);
        assert_eq!(outdated(&[(1, 4, 15, None)]), [false]);
    }
}
