//! Builds and runs the operations that write the tree, with their gates and the steps after them.

pub(super) mod access;
pub(crate) mod follow_up;
pub(super) mod hooks;
pub mod plan_file;
pub(crate) mod policy;
pub(crate) mod restore;
pub mod snapshot;
pub mod sync;
pub mod syncer;
