//! The backup store: how an operation adds, evicts and discards backups (docs/internals/protocol.md, "Backups").
//!
//! A backup that is written ahead is pending until the transaction that overwrites the first of its znodes. Nothing is
//! evicted before that transaction, and any lock holder may discard a pending backup.

use std::collections::BTreeSet;
use std::ops::Range;

use super::acl_phase::{ACL_GROUP_MAX, Steps};
use super::saving::{Store, Unsaved};
use super::{Op, Operation, OperationStep, Request};
use crate::model::ZnodePath;
use crate::model::backup::{self, BACKUPS_PATH, Part, PartName, pending_path};
use crate::plan::Plan;

/// Room for one deletion of a part in a transaction.
const DELETION_BYTES: usize = 256;

/// An operation's completed and pending changes to the store.
#[derive(Debug, Default)]
pub(super) struct StoreChanges {
    /// Whether anything was written before the plan's own transactions: parts of the backup, each of which is one
    /// znode, or only the history entry that reserves its number.
    pub is_ahead: bool,
    /// Whether the operation may have overwritten data that needed a backup.
    pub has_overwritten: bool,
    /// Whether the operation's backup is marked as pending in the store.
    pub is_pending: bool,
    /// Whether the queued writes contain every part of the backup, because no earlier attempt stored any.
    pub is_whole: bool,
    /// The parts to delete once the current plan has overwritten a znode.
    evictions: Vec<PartName>,
    /// The backups that the operation has evicted.
    pub evicted: BTreeSet<u64>,
}

impl StoreChanges {
    /// Returns the backups that are evicted once the current plan is applied.
    pub fn all_evicted(&self) -> Vec<u64> {
        let planned = self.evictions.iter().map(|name| name.number);
        Vec::from_iter(&self.evicted | &planned.collect())
    }
}

impl Operation {
    /// Builds the writes of the backup from the store's contents and the ACLs of the originals.
    pub(super) fn store_read(&mut self, store: Result<Store, String>) -> Request {
        let planned = std::mem::take(&mut self.store_changes.evictions);
        self.store_changes.is_pending = false;
        self.store_changes.is_whole = false;
        let mut store = match store {
            Ok(store) => store,
            Err(why) => {
                self.attempt.lacks_own_root = false;
                self.take_number(std::iter::empty());
                return self.cannot_back_up(Unsaved::Unwritable(why));
            }
        };

        // An earlier attempt may have evicted backups although its reply was lost.
        self.note_evicted(&planned, &store);
        // Plan again if a znode to be saved was deleted or recreated since it was read.
        if let Some(path) = self.take_acls(std::mem::take(&mut store.acls)) {
            return self
                .count_conflict(path.as_str())
                .unwrap_or_else(|| self.reread_under_lock());
        }

        let numbers = store.parts.iter().flatten().map(|name| name.number);
        self.attempt.lacks_own_root = !store.has_own_root;
        let Some(number) = self.take_number(numbers.chain(store.pending.iter().copied())) else {
            let why = "the ACL of the history does not allow reading it".to_owned();
            return self.cannot_back_up(self.unsaved().unwrap_or(Unsaved::Unwritable(why)));
        };
        if matches!(self.backup.refusal, Some(Unsaved::Unwritable(_))) {
            return self.send_plan();
        }
        // The ACLs, which are known only now, can make the backup too large.
        if let Some(blocker) = self.backup_blocker() {
            return self.refuse(vec![blocker]);
        }

        // A backup consists of parts, one znode each. It is pending from when it is written ahead until the
        // plan first overwrites a saved znode.
        let own = store.parts.iter().flatten().filter(|name| name.number == number);
        let is_pending = store.pending.contains(&number);
        if !self.store_changes.has_overwritten && !is_pending {
            self.backup.parts = own.map(|name| name.part + 1).max().unwrap_or(0);
        }

        // Parts from unconfirmed writes and the pending backups of other operations are garbage.
        let first = self.backup.parts;
        let is_surplus = |name: &PartName| name.number == number && name.part >= first;
        let is_abandoned = |name: &PartName| name.number != number && store.pending.contains(&name.number);
        let is_garbage = |name: &PartName| is_surplus(name) || is_abandoned(name);
        let (garbage, stored): (BTreeSet<_>, BTreeSet<_>) =
            store.parts.iter().flatten().copied().partition(is_garbage);

        // Make room for the new parts, but never by evicting the backup that is being restored.
        let mut parts = if self.unsaved().is_none() {
            self.parts(number)
        } else {
            Vec::new()
        };
        let bytes_max = self.context.backup.bytes_max;
        let kept = self.restored().map(|it| it.number);
        match backup::evicted(&stored, &parts, bytes_max, &[Some(number), kept]) {
            // This operation stores nothing, so it evicts nothing.
            _ if parts.is_empty() && first == 0 => {}
            Some(evictions) => self.store_changes.evictions = evictions,
            None if parts.is_empty() => {}
            // No eviction frees enough space for the new parts.
            None => {
                parts.clear();
                self.backup.refusal = Some(kept.map_or(Unsaved::TooLarge(bytes_max), Unsaved::WouldEvict));
                if let Some(blocker) = self.backup_blocker() {
                    return self.refuse(vec![blocker]);
                }
            }
        }

        self.store_changes.is_pending = is_pending && (first > 0 || !parts.is_empty());
        self.store_changes.is_whole = first == 0 && !parts.is_empty();
        // Delete the garbage, and every pending mark except one that this operation still needs.
        let ended = store
            .pending
            .iter()
            .filter(|it| **it != number || !self.store_changes.is_pending);
        let deleted = garbage
            .iter()
            .map(PartName::path)
            .chain(ended.copied().map(pending_path));
        let directory = (store.parts.is_none() && !parts.is_empty()).then(|| Op::create_empty(BACKUPS_PATH));
        self.backup.ops = directory.into_iter().chain(deleted.map(Op::delete_any)).collect();
        self.add_parts(first, parts);
        self.send_plan()
    }

    /// Adds the writes of the parts that are numbered from `first` on.
    fn add_parts(&mut self, first: usize, parts: Vec<Part>) {
        self.backup.parts_after = first + parts.len();
        self.backup.acls.clear();
        for Part { name, data, acl } in parts {
            self.backup.acls.extend(acl.map(|acl| (name.path(), acl)));
            self.backup.ops.push(Op::Create(name.path(), data));
        }
    }

    /// Notes which of these parts are gone, after a reply was lost.
    fn note_evicted(&mut self, planned: &[PartName], store: &Store) {
        let is_gone = |name: &&PartName| store.parts.as_ref().is_none_or(|parts| !parts.contains(name));
        let gone = planned.iter().filter(is_gone).map(|name| name.number);
        self.store_changes.evicted.extend(gone);
    }

    /// Returns the deletion that ends the pending state of this operation's backup.
    pub(super) fn confirmation(&self) -> Option<Op> {
        if !self.store_changes.is_pending {
            return None;
        }
        Some(Op::delete_any(pending_path(self.attempt.number?)))
    }

    /// Returns the deletions that make room for the backup.
    pub(super) fn eviction_ops(&self) -> impl Iterator<Item = Op> {
        self.store_changes
            .evictions
            .iter()
            .map(|name| Op::delete_any(name.path()))
    }

    /// Returns the steps of a multi-transaction plan, starting at the index `first`, and the writes to the store by
    /// transaction index.
    pub(super) fn steps_with_store(
        &self,
        plan: &Plan,
        mut batches: Vec<Range<usize>>,
        first: usize,
    ) -> (Steps, Vec<(usize, Vec<Op>)>) {
        let saved: BTreeSet<&ZnodePath> = self.backup.saved.iter().map(|(path, _)| path).collect();
        let overwrites = |batch: &Range<usize>| {
            plan.changes[batch.clone()]
                .iter()
                .any(|it| saved.contains(it.path()))
        };
        let after = batches.iter().position(overwrites).map_or(0, |place| place + 1);

        // Older backups are evicted only after the first batch that overwrites a saved znode.
        let limits = &self.context.batch_limits;
        let at_once = (limits.batch_operations_max / 2).min(limits.batch_bytes_max / DELETION_BYTES);
        let deletions: Vec<Op> = self.eviction_ops().collect();
        let mut evictions: Vec<Vec<Op>> = deletions.chunks(at_once.max(1)).map(<[Op]>::to_vec).collect();
        if let Some(evictions) = evictions.first_mut() {
            // The provisional history entry names the evicted backups in the same transaction.
            evictions.extend(self.announcement());
        }
        // Each group of evictions gets a transaction without any changes of the plan.
        batches.splice(after..after, evictions.iter().map(|_| 0..0));

        let place = first + plan.acls.changes.len().div_ceil(ACL_GROUP_MAX) + after;
        // The confirmation deletes the backup's pending mark with the first overwrite. ACLs are replaced
        // before any data, so a plan that changes them confirms in its first transaction.
        let confirmed = if plan.acls.changes.is_empty() {
            place.saturating_sub(1)
        } else {
            0
        };
        let confirmation = self.confirmation().map(|op| (confirmed, vec![op]));
        let writes = confirmation.into_iter().chain((place..).zip(evictions));
        (Steps::of(plan, batches, first), writes.collect())
    }

    /// Records the effect of applied transactions on the store.
    pub(super) fn note_stored(&mut self, landed: &[ZnodePath]) {
        let counts = self.attempt.landed;
        let is_pending = self.store_changes.is_pending;
        let is_confirmed = self.confirmation().is_some_and(|op| landed.contains(op.path()));
        self.store_changes.has_overwritten |= is_confirmed || (!is_pending && counts.set + counts.delete > 0);
        let landed: BTreeSet<&ZnodePath> = landed.iter().collect();
        let gone = self
            .store_changes
            .evictions
            .iter()
            .filter(|name| landed.contains(&name.path()));
        self.store_changes.evicted.extend(gone.map(|name| name.number));
    }

    /// Returns whether the current request removes the backup that a failed operation wrote ahead. Cancellation must
    /// not skip it.
    pub fn is_cleaning_up(&self) -> bool {
        matches!(
            self.step,
            OperationStep::ListingLeftovers | OperationStep::Sweeping
        )
    }

    /// Deletes the backup that a failed operation wrote ahead, if the operation has overwritten nothing.
    pub(super) fn sweep(&mut self, store: Result<Store, String>) -> Request {
        let Ok(store) = store else {
            return self.request(OperationStep::Releasing, Request::Release);
        };
        let Some(number) = self.attempt.number else {
            return self.request(OperationStep::Releasing, Request::Release);
        };

        self.note_evicted(&self.store_changes.evictions.clone(), &store);
        let own = store.parts.iter().flatten().filter(|name| name.number == number);
        let mut paths: Vec<ZnodePath> = own.map(PartName::path).collect();
        let is_pending = store.pending.contains(&number);
        // A backup without the pending mark may be the only copy of overwritten data, so it stays.
        if !is_pending && (self.store_changes.has_overwritten || !paths.is_empty()) {
            return self.request(OperationStep::Releasing, Request::Release);
        }

        self.receipt.backup = None;
        paths.extend(self.reserved_entry());
        if is_pending {
            paths.push(pending_path(number));
        }
        if paths.is_empty() {
            return self.request(OperationStep::Releasing, Request::Release);
        }
        self.send_own(
            OperationStep::Sweeping,
            paths.into_iter().map(Op::delete_any).collect(),
        )
    }
}
