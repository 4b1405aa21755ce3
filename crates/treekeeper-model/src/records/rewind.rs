//! The record that a daemon has responded to a restore of ZooKeeper from an older copy.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The znode of [`Rewind`].
pub const REWIND_PATH: &str = "/treekeeper/rewind";

/// The start of the reason of the pauses that follow a restore.
pub const REWOUND: &str = "ZooKeeper was restored from an older copy";

/// The last restore that a daemon has responded to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewind {
    /// When the restore was noticed; later than the time of any earlier record.
    pub noticed_at: Timestamp,
    /// The last write of `/hosts` that the daemon knew of, in milliseconds since 1970 by the server's clock.
    pub known_until_ms: i64,
}

impl Rewind {
    /// Returns the data to store.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("the record is plain JSON"))
    }
}
