//! Access to the znodes that treekeeper keeps outside the managed tree.

pub mod audit;
pub mod follow_ups;
pub mod ledger;
pub mod pauses;
pub mod records;
pub mod status;

use treekeeper_model::Problem;
use treekeeper_sync::exchange::UPDATE_TRIES_MAX;

/// Returns the error for an update that conflicted with other clients at every attempt.
fn contended(path: &str) -> Problem {
    Problem::busy(format!(
        "other clients changed {path} {UPDATE_TRIES_MAX} times in a row"
    ))
}
