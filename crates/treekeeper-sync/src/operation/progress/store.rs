//! The backup store: how an operation adds, evicts and discards backups (docs/internals/protocol.md, "Backups").
//!
//! A backup that is written ahead is pending until the transaction that overwrites the first of its znodes. Nothing is
//! evicted before that transaction, and any lock holder may discard a pending backup.

use std::collections::BTreeSet;

use treekeeper_model::ZnodePath;
use treekeeper_model::backup::{PartName, pending_path};

use super::Progress;
use crate::operation::{Op, Store};

/// An operation's completed and pending changes to the store.
#[derive(Debug, Default)]
pub struct StoreChanges {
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
    pub evictions: Vec<PartName>,
    /// The backups that the operation has evicted.
    pub evicted: BTreeSet<u64>,
}

impl StoreChanges {
    /// Returns the backups that are evicted once the current plan is applied.
    pub(crate) fn all_evicted(&self) -> Vec<u64> {
        let planned = self.evictions.iter().map(|name| name.number);
        Vec::from_iter(&self.evicted | &planned.collect())
    }
}

impl Progress<'_> {
    /// Notes which of these parts are gone, after a reply was lost.
    pub(crate) fn note_evicted(&mut self, planned: &[PartName], store: &Store) {
        let is_gone = |name: &&PartName| store.parts.as_ref().is_none_or(|parts| !parts.contains(name));
        let gone = planned.iter().filter(is_gone).map(|name| name.number);
        self.store_changes.evicted.extend(gone);
    }

    /// Returns the deletion that ends the pending state of this operation's backup.
    pub(crate) fn confirmation(&self) -> Option<Op> {
        if !self.store_changes.is_pending {
            return None;
        }
        Some(Op::delete_any(pending_path(self.entry.number?)))
    }

    /// Returns the deletions that make room for the backup.
    pub(crate) fn eviction_ops(&self) -> impl Iterator<Item = Op> {
        self.store_changes
            .evictions
            .iter()
            .map(|name| Op::delete_any(name.path()))
    }

    /// Returns the confirmation and the evictions, for a plan that is a single transaction.
    pub(crate) fn store_ops(&self) -> impl Iterator<Item = Op> {
        self.confirmation().into_iter().chain(self.eviction_ops())
    }

    /// Records the effect of applied transactions on the store.
    pub(crate) fn note_stored(&mut self, landed: &[ZnodePath]) {
        let counts = self.landed.counts;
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
}
