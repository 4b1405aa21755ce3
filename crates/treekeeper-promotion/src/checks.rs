//! The results of a commit's health checks over time.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::Withhold;

/// The most runs that a verdict keeps, and the most verdicts that keep any: the ledger is rewritten after every check.
const RUNS_MAX: usize = 8;
pub(super) const CHECKED_VERDICTS_MAX: usize = 10;

/// The most characters of a failure message that a run keeps.
const FAILURE_MAX: usize = 100;

/// Consecutive health checks that all passed, or all failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Withhold)]
pub struct CheckRun {
    pub first: Timestamp,
    pub last: Timestamp,
    pub count: u32,
    /// Why the last check failed; absent if the checks passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// Records a check; `failure` is safe to print.
pub(super) fn add(runs: &mut Vec<CheckRun>, failure: Option<&str>, now: Timestamp) {
    let same = runs.pop_if(|run| run.failure.is_some() == failure.is_some());
    let (first, count) = same.map_or((now, 0), |run| (run.first, run.count));
    runs.push(CheckRun {
        first,
        last: now,
        count: count.saturating_add(1),
        failure: failure.map(|why| format!("{why:.FAILURE_MAX$}")),
    });
    runs.drain(..runs.len().saturating_sub(RUNS_MAX));
}
