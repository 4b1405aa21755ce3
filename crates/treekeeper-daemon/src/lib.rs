//! `treekeeper serve`: the daemon, with its HTTP API, its dashboard and its notifications.
//!
//! This crate knows nothing of the agent or the command line, and its server sees no unmasked data.
//!
//! Start with [`daemon`], which assembles `serve` from a [`supervisor`] and a `notifier` for each cluster, and one
//! [`server`]. The routes are listed in `server/operations.rs`, and `server/gate.rs` guards each of them.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod daemon;
mod notifier;
pub mod server;
pub mod supervisor;
