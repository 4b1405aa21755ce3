//! The results of commands and operations, and their rendering as text, JSON, Markdown and notifications.
//!
//! A rendering decides nothing and reads nothing: it receives the result. This crate is pure, and knows no terminal or
//! page: colors, folding and streams are up to the shell. Programs read the types through serde; printed JSON has sorted
//! keys.
//!
//! Start with [`reply::Reply`], the envelope of all JSON, and [`Line`], the last line of a command. Each result has a
//! module, such as [`plan`], [`status`] and [`fleet`]. [`explain`] describes every code, and [`notification`] decides
//! which events are new.

mod checks;
mod cluster;
pub mod explain;
pub mod notification;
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
use cluster::times;
pub use cluster::{activity, base, blame, history, hosts, lock, reading, snapshot, znode};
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
