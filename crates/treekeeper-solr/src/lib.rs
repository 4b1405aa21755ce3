//! Everything that treekeeper knows about Solr.
//!
//! This crate is pure, and knows nothing of the tree language, git or the gates.
//!
//! The other crates use it for three jobs: [`layout`] tells `init` which znodes to adopt, [`ChangedConfigsets`] checks
//! a plan, and [`reload()`] acts after the write, through the [`Nodes`] that the shell or the simulator provides.
//!
//! A refused RELOAD has the HTTP status 200, and the old core keeps serving. Only the `failure` object of the response
//! and `initFailures` in a node's core STATUS show the refusal.

mod api;
mod cache;
mod catch_up;
mod check;
mod cloud;
mod config;
mod configsets;
mod create;
mod declared;
mod documents;
mod error;
mod files;
mod handlers;
mod hidden_edits;
mod judge;
mod large_files;
pub mod layout;
mod load_times;
mod loader;
mod misplaced;
mod overlay;
mod probe;
mod reindex;
mod reload;
mod response;
mod round;
mod rules;
mod schema;
#[cfg(test)]
mod tests;
mod xml;

pub use api::{Configsets, Nodes, Unanswered, core_status};
pub use cache::Rewrite;
pub use catch_up::{CatchUp, catch_up};
pub use check::{ChangedConfigsets, PlanEffect, Reads, Znodes};
pub use cloud::{Collection, SolrCloud};
pub use configsets::{
    BrokenConfigset, ConfigsetUsers, EssentialFile, NeededReload, SCHEMA_FILES, is_essential, named,
};
pub use create::{CreateFault, check_nodes, create, try_handlers};
pub use declared::{CORES_MAX, DeclaredCollection};
pub use error::{SolrError, SolrErrorKind, SolrMessage};
pub use large_files::{LargeFile, NodeLimit};
pub use misplaced::uncompared_schemas;
pub use probe::{Baseline, Probe, baseline};
pub use reindex::{DueReindex, ReindexResults, ReindexTerms, check_reindexes};
pub use reload::{ReloadResults, reload};
pub use response::Response;
pub use rules::CheckRules;
pub use schema::{
    FindingKind, IndexQuery, Indexes, LoadCheck, SchemaCheck, SchemaFinding, abridged, contradictions,
    read_indexes,
};
pub use xml::FileSet;
