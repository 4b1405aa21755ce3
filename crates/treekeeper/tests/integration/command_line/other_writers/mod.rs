//! Drift, and znodes that other clients own.

pub(super) mod backups;
pub(super) mod drift;
mod hints;
mod merged_properties;
pub(super) mod never_overwrite;
pub(super) mod on_drift;
pub(super) mod overtaken;
mod owned_files;
pub(super) mod restores;
mod shared_json;
pub(super) mod shared_trees;
