//! The shell's side of Solr: the HTTP client and the reads of ZooKeeper that the core's `solr` needs, and the checks of
//! `doctor`.

mod client;
mod collections;
mod configsets;
mod doctor;

pub use client::{Solr, SolrLogin};
pub use collections::read_collections;
pub(crate) use collections::read_for_plan;
pub use configsets::LiveConfigsets;
pub(crate) use doctor::chroot_fault;
pub use doctor::findings;

/// The section that `init` suggests for the machine configuration.
pub const SECTION_EXAMPLE: &str = "[solr]\nurl = \"http://localhost:8983/solr\"\n";
