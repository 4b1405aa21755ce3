//! The record of a stop or resume of several clusters, kept for the clusters that were unreachable.
//!
//! Every reachable cluster of the fleet stores the record. A cluster's own copy shows that the stop was applied there.
//! Records are ordered by the ids that they have replaced, since they come from machines with different clocks.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Reason, printable, utc};

/// How many replaced records are remembered. A cluster that has missed more can cause a needless stop, but lose none.
const REPLACED_MAX: usize = 32;

/// In how many clusters [`FleetStop::taken_by`] is noted. Each costs a session, and one readable note is enough.
pub const WITNESSES_MAX: usize = 3;

/// A stop or resume of several clusters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FleetStop {
    pub id: String,
    pub at: Timestamp,
    pub by: String,
    pub reason: Option<Reason>,
    pub is_lifted: bool,
    /// The names of the affected clusters, sorted.
    pub clusters: Vec<String>,
    /// The ids of the records that came before this one in the cluster that stores it, oldest first; `None` until the
    /// record is stored, and in the records of releases up to 0.10.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<Vec<String>>,
    /// Clusters that are known to have taken the stop. That counts only while their own records cannot be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub taken_by: Vec<String>,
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

    /// Returns whether the record may be newer than a cluster's `own` record.
    pub fn is_after(&self, own: Option<&FleetStop>) -> bool {
        own.is_none_or(|own| self.id != own.id && !own.has_replaced(self))
    }

    /// Returns whether the record is known to be newer than `other`. Two records that were stored at the same time can
    /// each have replaced the other, and then neither is.
    pub fn supersedes(&self, other: &FleetStop) -> bool {
        self.has_replaced(other) && !other.has_replaced(self)
    }

    fn has_replaced(&self, other: &FleetStop) -> bool {
        match (&self.replaced, &other.replaced) {
            (Some(replaced), _) => replaced.contains(&other.id),
            (None, Some(_)) => false,
            // Releases up to 0.10.0 raised a record's time above that of the records which it replaced.
            (None, None) => self.id != other.id && self.at > other.at,
        }
    }

    /// Returns the stored records, with this record replacing the earlier records of its clusters.
    pub(crate) fn replacing(mut self, stored: &[FleetStop]) -> Vec<FleetStop> {
        let mut all = stored.to_vec();
        let mut replaced = Vec::new();
        for old in &mut all {
            let count = old.clusters.len();
            old.clusters.retain(|cluster| !self.names(cluster));
            if old.clusters.len() < count {
                replaced.extend(old.replaced.iter().flatten().chain([&old.id]).cloned());
            }
        }
        replaced.extend(self.replaced.take().into_iter().flatten());

        // Keep the last mention of each id, and the newest ids.
        let mut seen = BTreeSet::from([self.id.clone()]);
        replaced.reverse();
        replaced.retain(|id| seen.insert(id.clone()));
        replaced.truncate(REPLACED_MAX);
        replaced.reverse();
        self.replaced = Some(replaced);

        all.retain(|old| !old.clusters.is_empty());
        all.push(self);
        all
    }
}
