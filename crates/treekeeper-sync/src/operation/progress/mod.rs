//! The effects of an operation that outlast one attempt: applied batches, the backup and the history entry.

mod conclusion;
mod copies;
pub(crate) mod entry;
mod landed;
mod replans;
pub(crate) mod store;

use std::sync::Arc;

use treekeeper_plan::{BatchLimits, Plan};

use self::conclusion::BranchChange;
use self::copies::BackingUp;
use self::entry::EntryState;
use self::landed::Landed;
use self::replans::Replans;
use self::store::StoreChanges;
use super::{Commitment, Operation, Timestamp};

/// The record of an operation's attempts.
pub struct Progress<'a> {
    pub operation: &'a Operation,
    pub started: Timestamp,
    /// The configured limits, with room for the largest ACL of any plan so far.
    pub limits: BatchLimits,
    /// The last plan, which the receipt shows.
    pub plan: Option<Arc<Plan>>,
    /// The last transactions.
    pub sent: Option<Arc<Commitment>>,
    /// The number of applied batches and the total, between the first and the last transaction.
    pub batches: Option<(usize, usize)>,
    pub landed: Landed,
    pub replans: Replans,
    pub backup: BackingUp,
    pub store_changes: StoreChanges,
    pub entry: EntryState,
    branch: BranchChange,
}

impl<'a> Progress<'a> {
    /// Returns the progress of an operation that has done nothing yet.
    pub fn new(operation: &'a Operation, started: Timestamp) -> Progress<'a> {
        Progress {
            operation,
            started,
            limits: operation.context.batch_limits.clone(),
            plan: None,
            sent: None,
            batches: None,
            landed: Landed::default(),
            replans: Replans::default(),
            backup: BackingUp::default(),
            store_changes: StoreChanges::default(),
            entry: EntryState::default(),
            branch: BranchChange::default(),
        }
    }
}
