//! The record of a stop or resume of several clusters, kept for the clusters that were unreachable.
//!
//! Every reachable cluster of the fleet stores the record. A cluster's own copy shows that the stop was applied there.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{printable, utc};

/// A stop or resume of several clusters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FleetStop {
    pub id: String,
    /// Orders the records of one cluster.
    pub at: Timestamp,
    pub by: String,
    pub reason: Option<String>,
    pub is_lifted: bool,
    /// The names of the affected clusters, sorted.
    pub clusters: Vec<String>,
}

impl FleetStop {
    /// Returns who, when and why, as the end of a sentence about a stop that has not arrived yet; safe to print.
    pub fn reported(&self) -> String {
        let why = self
            .reason
            .as_ref()
            .map(|reason| format!(": {reason}"))
            .unwrap_or_default();
        let text = format!(
            "by {} since {}{why} (stored in another cluster until the next sync)",
            self.by,
            utc(self.at)
        );
        printable(&text).into_owned()
    }

    /// Returns whether the record applies to this cluster.
    pub fn names(&self, cluster: &str) -> bool {
        self.clusters
            .binary_search_by(|it| it.as_str().cmp(cluster))
            .is_ok()
    }

    /// Returns whether the record is newer than a cluster's `own` record.
    pub fn is_after(&self, own: Option<&FleetStop>) -> bool {
        own.is_none_or(|own| self.at > own.at && self.id != own.id)
    }

    /// Returns the stored records, with this record replacing the earlier records of its clusters.
    pub(crate) fn replacing(mut self, stored: &[FleetStop]) -> Vec<FleetStop> {
        let mut all = stored.to_vec();
        for old in &mut all {
            let count = old.clusters.len();
            old.clusters.retain(|cluster| !self.names(cluster));
            if old.clusters.len() < count && old.id != self.id {
                // The old record may come from a machine whose clock was ahead.
                self.at = self.at.max(
                    old.at
                        .checked_add(SignedDuration::from_millis(1))
                        .unwrap_or(old.at),
                );
            }
        }
        all.retain(|old| !old.clusters.is_empty());
        all.push(self);
        all
    }
}
