//! The long-running parts of treekeeper's shell: the daemon with its HTTP server, and the agent.
//!
//! The interface may change with every release.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

#[cfg(feature = "agent")]
pub mod agent;
#[cfg(feature = "serve")]
pub mod daemon;
#[cfg(feature = "serve")]
pub mod notifier;
#[cfg(feature = "serve")]
pub mod server;
pub mod service_manager;
#[cfg(feature = "serve")]
pub mod supervisor;
