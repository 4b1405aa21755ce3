//! Hosts and their agents.

pub(super) mod agent;
pub(super) mod agent_crashes;
pub(super) mod agent_files;
pub(super) mod agent_repairs;
mod agent_secrets;
mod broken_hosts;
pub(super) mod hosts;
pub(super) mod hosts_path;
pub(super) mod rollouts;
