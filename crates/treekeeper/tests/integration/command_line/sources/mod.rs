//! From git to the desired tree: fetches, tree files, mounts and layers.

pub(super) mod ahead;
pub(super) mod bad_files;
mod branches;
mod budget;
mod checkouts;
pub(super) mod ciphertext;
mod clone_as_repository;
mod clone_remotes;
mod directories;
pub(super) mod fetches;
pub(super) mod file_values;
pub(super) mod history;
mod large_files;
pub(super) mod layers;
pub(super) mod leaves;
mod misread;
mod missing_evidence;
pub(super) mod mounts;
mod moves;
mod schema_limits;
mod services;
mod solr_layouts;
mod spring_and_dubbo;
pub(super) mod text_files;
pub(super) mod transport;
pub(super) mod validation_rules;
