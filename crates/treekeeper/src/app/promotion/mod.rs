//! Watches deployments, waits for their verdicts, and approves commits.

pub mod grant;
pub mod health_check;
mod response;
pub mod trees;
pub mod wait;
pub mod watch;
