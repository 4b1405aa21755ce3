//! The results of commands and operations, and their rendering as text, JSON and Markdown.
//!
//! This module is layered above the modules whose results it reports. A rendering decides nothing and reads nothing: it
//! receives the result. Only this module and `explain` name commands and flags; colours, folding and streams are up to
//! the shell. Programs read the types through serde; printed JSON has sorted keys.

pub mod acl_rules;
pub mod activity;
pub mod audit;
mod backup;
pub mod blame;
pub mod blockers;
pub mod capture;
pub mod check;
pub mod conclusion;
pub mod diagnostics;
pub mod drift;
pub mod ending;
pub mod exit;
pub mod exposure;
pub mod files;
pub mod findings;
pub mod fleet;
pub mod fleet_action;
pub mod fleet_plan;
pub mod follow_up;
pub mod hardening;
pub mod hint;
pub mod history;
pub mod hosts;
pub mod interventions;
pub mod line;
pub mod lock;
pub mod markdown;
pub mod masked_plan;
pub mod owed;
pub mod page;
pub mod plan;
mod preview;
pub mod problem;
pub mod progress;
pub mod published;
pub mod reading;
pub mod recovery;
pub mod reply;
pub mod sarif;
pub mod shapes;
pub mod snapshot;
pub mod status;
pub mod steps;
pub mod summary;
pub mod times;
pub mod znode;

use jiff::Timestamp;

pub use line::{Line, Word};
pub use treekeeper_sync::remedies::{self, Command};

/// Returns `1 file`, `2 files`.
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns `, 2 ACLs`, to follow other counts; nothing if there are none.
fn and_acls(count: usize) -> String {
    match count {
        0 => String::new(),
        count => format!(", {}", counted(count, "ACL")),
    }
}

/// Returns the time from a moment, in milliseconds since 1970, to `now`: `40s`, `12m`, `3h`, `5d`.
fn age(since_ms: i64, now: Timestamp) -> String {
    let seconds = (now.as_millisecond() - since_ms).max(0) / 1_000;
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7_200 => format!("{}m", seconds / 60),
        7_200..172_800 => format!("{}h", seconds / 3_600),
        _ => format!("{}d", seconds / 86_400),
    }
}
