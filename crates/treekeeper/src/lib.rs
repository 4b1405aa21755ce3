//! treekeeper's command line, on top of the other crates of the shell.
//!
//! This library exists for the program and its tests; its interface may change with every release.
//!
//! Start with [`cli`], which parses the arguments and sets the exit code. Each command is one file in `cli/commands`.

// The paths of earlier releases, which `tidy` forbids in this workspace.
#[doc(hidden)]
pub use treekeeper_app::{self as app, engine, git, http, progress, system, zk};
#[cfg(feature = "agent")]
#[doc(hidden)]
pub use treekeeper_daemon::agent;
#[cfg(feature = "serve")]
#[doc(hidden)]
pub use treekeeper_daemon::{daemon, server, supervisor};

pub mod cli;
