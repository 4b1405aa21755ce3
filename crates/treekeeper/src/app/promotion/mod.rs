//! Watches deployments, waits for their verdicts, and approves commits.

pub mod grant;
pub mod health_check;
pub mod trees;
pub mod wait;
