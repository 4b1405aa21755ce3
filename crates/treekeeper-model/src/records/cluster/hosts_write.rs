//! The writes of `/hosts`, by which an agent tells a new version from that of a restored copy.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::HostsNode;

/// One write of `/hosts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HostsWrite {
    pub data_version: i32,
    /// In milliseconds since 1970 by the server's clock.
    pub at_ms: i64,
}

/// The record that the last writes of `/hosts` have chosen no version: stops, pauses, unpins and plain resumes.
///
/// Every other write chooses one, so that other tools need not know of this record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CarriedVersion {
    /// The write that chose the version.
    pub chosen: HostsWrite,
    /// The data version of the last write that has only carried it on.
    pub through: i32,
}

impl HostsWrite {
    /// Returns whether this write came before another one. Data versions repeat after a restore, and the clocks of
    /// servers differ, so both must agree.
    pub fn precedes(self, other: HostsWrite) -> bool {
        self.data_version < other.data_version && self.at_ms <= other.at_ms
    }
}

impl HostsNode {
    /// Returns the last write, if its time was read.
    pub fn last_write(&self) -> Option<HostsWrite> {
        Some(HostsWrite {
            data_version: self.data_version.0,
            at_ms: self.modified_ms?,
        })
    }

    /// Returns the write that chose the version, given the record of the state.
    pub fn choosing_write(&self, carried: Option<CarriedVersion>) -> Option<HostsWrite> {
        let applies = |carried: &CarriedVersion| {
            (carried.chosen.data_version..=carried.through).contains(&self.data_version.0)
                && self.created_ms <= Some(carried.chosen.at_ms)
        };
        carried
            .filter(applies)
            .map(|carried| carried.chosen)
            .or(self.last_write())
    }
}
