//! The reports on one cluster's hosts, lock, drift, history and znodes.

pub mod activity;
pub(super) mod backup;
pub mod base;
pub mod blame;
pub mod history;
pub mod hosts;
pub mod lock;
pub mod reading;
pub mod snapshot;
pub(crate) mod times;
pub mod znode;
