//! The daemon, and the gates and steps around a sync, as `async` functions over traits.
//!
//! The shell implements the traits with ZooKeeper, git and the system clock, and the simulator implements them with
//! models, so both run the same code. This crate is pure, and knows neither of them.
//!
//! Start with `sync` in `deploy.rs`, which takes a commit from its trigger to its verdict, and asks [`admission`] for its
//! target and gates. The traits are [`Service`], [`ClusterClient`] and [`Runtime`]. [`daemon`] runs the tasks of one
//! cluster, and [`access`] authorizes its callers. Clusters share a [`Source`], which fetches, and a [`Promoter`], which
//! decides for the stages.

pub mod access;
pub mod admission;
mod admit;
pub mod changes;
mod connection;
pub mod daemon;
pub mod deploy;
mod fleet_stop;
pub mod foresight;
mod last_state;
mod membership;
pub mod operate;
mod promoter;
pub mod restore;
pub mod rollback;
mod runtime;
mod safeguards;
mod service;
pub mod signal;
mod source;
pub mod steps;
pub mod store;
mod turn;
pub mod watch;
mod written;
pub mod znode_path;

pub use connection::{ClusterClient, Connection, WatchError, WatchedChanges, Watches, is_abort};
pub use last_state::LastState;
pub use membership::Membership;
pub use promoter::Promoter;
pub use runtime::{CANCEL_GRACE, Runtime};
pub use service::{Cancel, Mirrored, Round, Run, Service, Session, Task};
pub use source::{Fetched, Source};
pub use written::Written;
