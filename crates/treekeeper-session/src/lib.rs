//! The adapter to ZooKeeper: sessions, reading trees, the lock, and transactions.
//!
//! This crate performs requests and reports their results; the pure crates decide the next step. It knows nothing of
//! git or the configuration. The messages of each request are defined in `sync/exchange`, and only those messages write,
//! apart from `contenders`, `hardening`, `host_property` and `playground`, which writes only the demo's own znodes.
//!
//! Start with [`Session`] and its [`SessionOptions`]. [`runtime`] gives the controller tokio's timers.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod access;
mod acl;
mod acl_calls;
mod answer;
mod backups;
mod client;
mod cluster;
mod commit;
mod contenders;
mod dial;
mod early_acls;
mod enforcement;
mod error;
mod exchange;
mod four_letters;
mod guard;
mod hardening;
mod history;
mod host_property;
mod kerberos;
mod lineage;
mod live_cache;
mod lock;
mod new_acls;
mod options;
mod own_acls;
mod playground;
mod probe;
mod read;
mod round_trip;
pub mod runtime;
mod seen_acls;
mod servers;
mod session;
pub mod short_lived;
mod tree_watch;
mod view;
mod watch;

pub use access::{PermissionCheck, denied, identities, reach};
pub use acl::NewAcl;
pub use acl_calls::{complete_acls, found_acls, read_acls, survey};
pub use backups::{BackupFault, list_backups, read_backup, read_index, read_store};
pub use cluster::{decrypted, decrypted_below, read_cluster, synced_layers};
pub use commit::{check_on_server, commit};
pub use contenders::{CandidateRemoval, break_candidate, contenders, lock_nodes};
pub use enforcement::enforcement;
pub use error::ZkError;
pub use four_letters::addresses;
pub use hardening::{OwnZnode, harden, is_reader, own_znodes, probe_acl};
pub use history::{read_edits, read_history};
pub use host_property::change_host_property;
pub use kerberos::Kerberos;
pub use lineage::read_lineage;
pub use live_cache::LiveCache;
pub use lock::acquire;
pub use new_acls::{restricted, restricted_in};
pub use options::{Credentials, SessionOptions, TlsFiles};
pub use playground::{Playground, converge};
pub use probe::{
    PROBE_OVERHEAD_BYTES, PersistentWatches, Quota, ServerAnswer, ServerFacts, accepts_request_size,
    check_ephemerals, newest_write_ms, persistent_watches, quotas, round_trip, servers, supports_multi_read,
};
pub use read::{
    ExpectedChildren, child_names, has_lost_children, observe, observe_expecting, observe_more,
    observe_permitted, observe_with_acls, top_level,
};
pub use seen_acls::SeenAcls;
pub use servers::split;
pub use session::{Session, SessionKey};
pub use treekeeper_sync::exchange::{
    HeldLock, ReadMethod, barrier, prepare, prepare_queue, read_links, wait_for_departure, write_once,
};
pub use view::{Children, Znode, children_around, read_znode};
pub use watch::ClusterWatches;
