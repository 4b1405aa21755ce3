//! The status of a cluster as text, as JSON and for `monitor`. [`crate::status`] decides what it says.

mod briefing;
mod commit_rows;
mod json;
mod monitoring;
mod quotations;
mod sentence;
#[cfg(test)]
mod tests;
mod text;

pub use briefing::{Briefing, DAEMON_DOWN_HINT, HoldRow};
pub use json::{HoldReport, NextStep, StatusReport};
pub use monitoring::MonitorReport;
pub use quotations::Quotations;
pub use sentence::{HEAL_WITHHELD, capitalized};
