//! The formats of treekeeper's own znodes, and the result of reading them.

pub mod advice;
pub mod audit;
pub mod backup;
pub mod cluster;
pub mod deleted_acls;
pub mod fleet_stop;
pub mod follow_up;
mod follow_up_reload;
pub mod hardening;
pub mod history;
pub mod lock_queue;
pub(super) mod observed;
pub mod pauses;
pub(super) mod reason;
pub mod record;
pub mod reindex;
pub mod rewind;
pub mod safeguards;
pub mod skipped;
