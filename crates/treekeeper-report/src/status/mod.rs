//! The status of a cluster as text, as JSON and for `monitor`. [`treekeeper_status`] decides what it says.

mod commit_rows;
mod json;
mod monitoring;
mod quotations;
#[cfg(test)]
mod tests;
mod text;

pub use json::{NextStep, StatusReport, looks_like, next_steps, status_reply};
pub use monitoring::{MonitorReport, cluster_finding};
pub use quotations::condensed;
pub use text::{status_text, time_rows};
