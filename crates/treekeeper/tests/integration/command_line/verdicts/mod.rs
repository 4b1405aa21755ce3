//! The steps after a write: reloads, commands and health checks.

pub(super) mod after_sync;
pub(super) mod configsets;
mod failed_changes;
pub(super) mod health;
mod other_machines;
mod retry;
mod rollbacks;
pub(super) mod solr;
mod solr_advice;
mod solr_collections;
mod solr_faults;
mod solr_files;
pub(super) mod solr_owed;
mod solr_reindex;
mod solr_schema;
mod solr_skipped;
mod waiting;
