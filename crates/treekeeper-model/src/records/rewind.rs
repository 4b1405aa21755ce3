//! The record that a daemon has responded to a restore of ZooKeeper from an older copy.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::record::{self, Declaration, Record};

/// The znode of [`Rewind`].
pub const REWIND_PATH: &str = record::REWIND.path;

/// The start of the reason of the pauses that follow a restore.
pub const REWOUND: &str = "ZooKeeper was restored from an older copy";

/// The last restore that a daemon has responded to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewind {
    /// When the restore was noticed; later than the time of any earlier record.
    pub noticed_at: Timestamp,
    /// The last write of `/hosts` that the daemon knew of, in milliseconds since 1970 by the server's clock.
    pub known_until_ms: i64,
    /// Set if the cluster had none of its earlier records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emptied: Option<Emptied>,
}

/// The response to a cluster that has lost all of its records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emptied {
    /// Whether the daemon has paused, which it does only if the cluster had a hold.
    pub has_paused: bool,
    /// The missing znodes that the last commit ignores, as a list that is safe to print; `None` if they are unknown.
    pub missing: Option<String>,
}

impl Emptied {
    /// Returns what the cluster has lost, as sentences.
    pub fn losses(&self) -> String {
        let ignored = match self.missing.as_deref() {
            Some("") => String::new(),
            Some(missing) => {
                format!(" Git cannot restore these ignored znodes, which are missing: {missing}.")
            }
            None => " Git cannot restore the znodes that [ownership] ignores.".to_owned(),
        };
        format!("The cluster was found empty: its history, its backups and any hardening are gone.{ignored}")
    }
}

impl Rewind {
    /// Returns whether the response has paused automatic syncs and self-healing.
    pub fn has_paused(&self) -> bool {
        self.emptied.as_ref().is_none_or(|emptied| emptied.has_paused)
    }
}

impl Record for Rewind {
    const DECLARED: Declaration = record::REWIND;
}
