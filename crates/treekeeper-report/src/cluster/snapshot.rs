//! The description of the snapshot that a plan was made against.

use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{brief_duration, printable};
use treekeeper_plan::snapshot::Snapshot;

/// A snapshot, as reported with a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SnapshotReport {
    /// RFC 3339; safe to print.
    pub taken: String,
    /// Safe to print.
    pub by: String,
    /// The age of the snapshot; `None` if it is unknown.
    pub age_seconds: Option<i64>,
}

impl SnapshotReport {
    /// Returns the report of a snapshot.
    pub fn of(snapshot: &Snapshot, now: Timestamp) -> SnapshotReport {
        SnapshotReport {
            taken: printable(&snapshot.taken).into_owned(),
            by: printable(&snapshot.by).into_owned(),
            age_seconds: snapshot.age_seconds(now),
        }
    }

    /// Returns `a snapshot of 2026-01-02T03:04:05Z, 5m old`.
    pub fn reported(&self) -> String {
        format!("a snapshot from {}, {}", self.taken, age(self.age_seconds))
    }
}

/// Formats an age, as precisely as matters.
fn age(seconds: Option<i64>) -> String {
    match seconds {
        None => "of unknown age".to_owned(),
        Some(..-60) => "dated in the future, which indicates clock skew".to_owned(),
        Some(..120) => "just taken".to_owned(),
        Some(seconds) => format!(
            "{} old",
            brief_duration(Duration::from_secs(seconds.unsigned_abs()))
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshot_age_is_rounded_to_a_readable_unit() {
        let reported = [-61, -1, 119, 120, 7_199, 7_200, 172_799, 172_800].map(|seconds| age(Some(seconds)));
        assert!(reported[0].starts_with("dated in the future"));
        assert_eq!(
            reported[1..].join(", "),
            "just taken, just taken, 2m old, 119m old, 2h old, 47h old, 2d old"
        );
        assert_eq!(age(None), "of unknown age");
    }
}
