//! Builds and runs the operations that write the tree, with their gates and the steps after them.

pub(super) mod access;
pub mod follow_up;
pub(super) mod hooks;
pub mod plan_file;
pub mod policy;
pub mod restore;
pub mod snapshot;
pub mod sync;
pub mod syncer;
