//! The long-running parts of treekeeper's shell: the daemon with its HTTP server, and the agent.
//!
//! The interface may change with every release.
//!
//! Start with `daemon`, which assembles `serve` from a `supervisor` and a `notifier` for each cluster, and one
//! `server`. The routes are listed in `server/operations.rs`. `agent` is independent of those modules.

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
#[cfg(feature = "serve")]
pub mod supervisor;
