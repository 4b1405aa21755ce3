//! The results of commands and operations, and their rendering as text, JSON and Markdown.
//!
//! This module is layered above the modules whose results it reports. A rendering decides nothing and reads nothing: it
//! receives the result. Only this module and `explain` name commands and flags; colours, folding and streams are up to
//! the shell. Programs read the types through serde; printed JSON has sorted keys.

mod checks;
mod cluster;
mod outcomes;
mod output;
mod plans;
pub mod published;
mod stages;
pub mod status;

use jiff::Timestamp;

pub use checks::{
    acl_rules, capture, collections, diagnostics, enforcement, exposure, files, findings, hardening, sarif,
};
pub use cluster::{activity, base, blame, history, hosts, lock, reading, snapshot, times, znode};
pub use outcomes::{audit, check, conclusion, ending, follow_up, interventions, problem, summary};
pub use output::line::{Line, Word};
pub use output::{hint, line, page, reply, shapes};
pub use plans::{markdown, masked_plan, plan};
pub use stages::{actions, fleet, fleet_action, fleet_plan, progress};

/// Returns the time from a moment, in milliseconds since 1970, to `now`: `40s`, `12m`, `3h`, `5d`.
fn age(since_ms: i64, now: Timestamp) -> String {
    let seconds = (now.as_millisecond() - since_ms).max(0) / 1_000;
    treekeeper_model::brief_duration(std::time::Duration::from_secs(seconds.unsigned_abs()))
}
