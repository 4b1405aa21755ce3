//! The history entry of an operation: its number, its contents, and the older entries that it evicts.
//!
//! The entry is part of the operation's last transaction. A backup that is written ahead comes with a provisional
//! entry, which that transaction replaces.

use std::collections::BTreeSet;

use super::{Goal, Op, Operation, Timestamp};
use crate::model::cluster::{ClusterState, OWN_PATH};
use crate::model::history::{self, EDITS_PATH, Entry, HISTORY_PATH, HISTORY_SCHEMA, Kind};
use crate::model::{DataVersion, Intent, ZnodePath, utc};
use crate::plan::{Counts, Plan};

/// How many undeletable entries are skipped before deletion is no longer tried.
const UNDELETABLE_MAX: usize = 2;

impl Operation {
    /// Returns the writes of the history that belong to the transaction that completes the plan.
    pub(super) fn history_ops(&self, plan: &Plan, now: Timestamp) -> Vec<Op> {
        let entry = self.entry(plan, now);
        let number = self.attempt.number.unwrap_or_else(|| self.next_number([]));
        // The history has two rings (bounded lists) with one numbering: deployments and edits. A backup that
        // was written ahead has reserved the number with a provisional entry among the edits.
        let reserved = self.is_reserved().then(|| place(EDITS_PATH, number));
        let is_edit = matches!(self.goal, Goal::Edit(_));
        // An edit does not create treekeeper's own znodes just to appear in the history.
        let is_listed = !is_edit || self.cluster.state.state().is_some() || entry.saved + entry.not_saved > 0;

        match reserved {
            // Complete the provisional entry in place; -1 matches any data version.
            Some(reserved) if !entry.kind.is_deployment() && !self.attempt.is_unrecordable => {
                vec![Op::Set(reserved, entry.to_bytes(), DataVersion(-1))]
            }
            None if !entry.kind.is_deployment() && is_listed && self.may_record() => {
                self.recording(EDITS_PATH, number, &entry)
            }
            _ if is_edit => Vec::new(),
            // Any other sync is recorded among the deployments, and its provisional entry is removed.
            reserved => {
                let mut ops = self.recording(HISTORY_PATH, number, &entry);
                if let Some(reserved) = reserved
                    && !self.attempt.undeletable.contains(&number)
                {
                    ops.push(Op::delete_any(reserved));
                }
                ops
            }
        }
    }

    /// Returns the writes of the provisional entry, unless it exists.
    pub(super) fn reserving_ops(&self) -> Vec<Op> {
        if self.is_reserved() {
            return Vec::new();
        }
        let Some(number) = self.attempt.number else {
            return Vec::new();
        };
        let entry = Entry {
            evicted: Vec::new(),
            ..self.provisional_entry()
        };
        self.recording(EDITS_PATH, number, &entry)
    }

    /// Returns the write that adds the evictions to the provisional entry.
    pub(super) fn announcement(&self) -> Option<Op> {
        Some(Op::Set(
            self.reserved_entry()?,
            self.provisional_entry().to_bytes(),
            DataVersion(-1),
        ))
    }

    /// Returns the znode of the provisional entry, if it was written.
    pub(super) fn reserved_entry(&self) -> Option<ZnodePath> {
        if !self.is_reserved() {
            return None;
        }
        Some(place(EDITS_PATH, self.attempt.number?))
    }

    fn provisional_entry(&self) -> Entry {
        Entry {
            interrupted: true,
            ..self.entry(&self.plan.clone().unwrap_or_default(), self.clock.now)
        }
    }

    /// Notes that the provisional entry was written.
    pub(super) fn note_reserved(&mut self) {
        self.attempt.lacks_own_root = false;
        self.cluster
            .edits
            .get_or_insert_default()
            .extend(self.attempt.number);
    }

    fn is_reserved(&self) -> bool {
        match (&self.cluster.edits, self.attempt.number) {
            (Some(edits), Some(number)) => edits.contains(&number),
            _ => false,
        }
    }

    /// Returns the number of this operation, which follows those of the stored backups too; `None` if it cannot have one.
    pub(super) fn take_number(&mut self, stored: impl Iterator<Item = u64>) -> Option<u64> {
        if self.attempt.number.is_none() && self.may_record() {
            self.attempt.number = Some(self.next_number(stored));
        }
        self.attempt.number
    }

    fn next_number(&self, stored: impl IntoIterator<Item = u64>) -> u64 {
        let listed = self.cluster.history.iter().chain(&self.cluster.edits).flatten();
        history::next(&listed.copied().chain(stored).collect())
    }

    /// Returns whether the used numbers are known, and no write to the ring of edits was rejected.
    pub(super) fn may_record(&self) -> bool {
        let is_denied = self
            .cluster
            .denied
            .iter()
            .any(|path| path.as_str() == HISTORY_PATH);
        !is_denied && !self.attempt.is_unrecordable
    }

    /// Returns the writes that add an entry to a ring.
    fn recording(&self, ring: &'static str, number: u64, entry: &Entry) -> Vec<Op> {
        let numbers = match ring {
            HISTORY_PATH => &self.cluster.history,
            _ => &self.cluster.edits,
        };

        let mut ops = Vec::new();
        if self.attempt.lacks_own_root {
            ops.push(Op::create_empty(OWN_PATH));
        }
        if numbers.is_none() {
            ops.push(Op::create_empty(ring));
        }
        ops.push(Op::Create(place(ring, number), entry.to_bytes()));

        // Evict the oldest entries, unless the server has already refused several such deletes.
        if self.attempt.undeletable.len() <= UNDELETABLE_MAX {
            let numbers = numbers.clone().unwrap_or_else(BTreeSet::new);
            let evicted = history::entries_to_evict(&numbers, &self.attempt.undeletable);
            ops.extend(
                evicted
                    .into_iter()
                    .map(|number| Op::delete_any(place(ring, number))),
            );
        }
        ops
    }

    /// Returns the history entry for a plan, including the changes that earlier attempts applied.
    fn entry(&self, plan: &Plan, now: Timestamp) -> Entry {
        let counts = plan.counts();
        let before = self.attempt.landed;

        // While batches are applied, `/hosts` is paused and only the state knows the previous version.
        let from = if self.cluster.state.is_applying() {
            self.cluster.state.state().and_then(ClusterState::version_before)
        } else {
            self.cluster.version().ok()
        };
        let commit = match self.goal {
            Goal::Sync => Some(self.deployed_revision()),
            Goal::Edit(_) => self.cluster.deployed(),
        };

        // Changes that were applied in parts, even by an earlier sync, can't be undone by a single plan.
        let is_whole = before == Counts::default() && !self.cluster.state.is_applying();
        let prepared_ms = self.clock.asked_for_lock.as_millisecond() - self.clock.started.as_millisecond();
        let unsaved = self
            .receipt
            .backup
            .as_ref()
            .and_then(|it| Some((it.not_saved, it.reason.as_ref()?)));
        let unsaved = unsaved.filter(|(_, why)| why.is_failure());

        // `path` is the directory of the files in the repository; `from_path` is set only if it has changed.
        let path = matches!(self.goal, Goal::Sync).then(|| self.target_meaning().path);
        let recorded = self
            .cluster
            .state
            .state()
            .and_then(|state| Some(state.meaning.as_ref()?.path.clone()));

        Entry {
            from_path: recorded.filter(|recorded| path.as_ref().is_some_and(|path| path != recorded)),
            path,
            schema: HISTORY_SCHEMA,
            commit: commit.map(|it| it.as_str().to_owned()).unwrap_or_default(),
            from: from.map(|version| version.to_string()),
            at: utc(now),
            by: self.context.actor.clone(),
            sync_id: self.context.sync_id.clone(),
            kind: self.kind(),
            created: counts.create + before.create,
            changed: counts.set + before.set,
            deleted: counts.delete + before.delete,
            acls: counts.acl
                + self
                    .attempt
                    .earlier_acls
                    .iter()
                    .filter(|it| plan.acls.change_at(it).is_none())
                    .count(),
            // This is the digest of the plan that would undo the operation.
            inverse: if is_whole {
                self.attempt.inverse.clone()
            } else {
                None
            },
            prepared_ms,
            locked_ms: self.clock.locked_ms,
            saved: self.znodes_saved(),
            not_saved: unsaved.map_or(0, |(count, _)| count),
            not_saved_reason: unsaved.map(|(_, why)| why.to_string()),
            evicted: self.store_changes.all_evicted(),
            interrupted: false,
            from_converged_ms: self.cluster.converged().map(|(_, at_ms)| at_ms),
        }
    }

    /// Returns the kind under which the history lists this operation.
    pub(super) fn kind(&self) -> Kind {
        let policy = &self.options.policy;
        let is_same = || {
            self.cluster
                .version()
                .is_ok_and(|it| it.is(&self.deployed_revision()))
        };

        if self.restored().is_some() {
            Kind::Restore
        } else if matches!(self.goal, Goal::Edit(_)) {
            Kind::Edit
        } else if policy.intent == Intent::Rollback {
            Kind::Rollback
        } else if policy.overrides.force {
            Kind::Forced
        } else if !self.options.policy.overrides.overwrite.is_empty() && is_same() {
            Kind::Repair
        } else if policy.intent != Intent::Repair || !is_same() {
            Kind::Sync
        } else if self.options.reverts.is_some() && self.may_record() {
            // A heal needs the ring of edits. Otherwise it is listed as a repair among the deployments,
            // because release 0.2.0 reads those and does not know this kind.
            Kind::Heal
        } else {
            Kind::Repair
        }
    }

    /// Returns whether the refused write only deletes a history entry, and remembers to leave it.
    pub(super) fn is_undeletable(&mut self, transaction: usize, operation: usize) -> bool {
        let Some(Op::Delete(path, _)) = self.tail_op(transaction, operation) else {
            return false;
        };
        let is_entry = [HISTORY_PATH, EDITS_PATH].map(|ring| path.is_within(&ZnodePath::fixed(ring)));
        if !is_entry.contains(&true) {
            return false;
        }
        let Some(number) = history::number(path.name()) else {
            return false;
        };
        self.attempt.undeletable.insert(number);
        true
    }

    /// Returns whether the refused write is one of the ring of edits, and remembers to do without that ring.
    pub(super) fn is_unrecordable(&mut self, place: &ZnodePath) -> bool {
        let is_ours = place.as_str() == OWN_PATH || place.is_within(&ZnodePath::fixed(EDITS_PATH));
        self.attempt.is_unrecordable |= is_ours;
        is_ours
    }

    /// Returns the operation at this index of the transaction, if it is in the tail.
    fn tail_op(&self, transaction: usize, operation: usize) -> Option<&Op> {
        let transaction = self
            .attempt
            .commitment
            .as_ref()?
            .transactions()
            .get(transaction)?;
        let before = transaction.head.len() + transaction.changes.len();
        transaction.tail.get(operation.checked_sub(before)?)
    }

    /// Records that only the first `transactions` transactions of a commitment were applied.
    pub(super) fn record_applied(&mut self, transactions: usize) {
        let Some(commitment) = &self.attempt.commitment else {
            return;
        };

        self.attempt
            .earlier_parts
            .add(commitment, transactions, &self.receipt);

        let landed = commitment.transactions().iter().take(transactions);
        let end = landed
            .map(|transaction| transaction.changes.end)
            .max()
            .unwrap_or(0);
        let calls = (0..transactions).flat_map(|index| commitment.acl_calls(index));
        self.attempt
            .earlier_acls
            .extend(calls.map(|call| call.path.clone()));

        // A plan lists its creates, then its sets, then its deletes.
        let counts = commitment.plan().counts();
        let create = end.min(counts.create);
        let set = (end - create).min(counts.set);
        self.attempt.landed.create += create;
        self.attempt.landed.set += set;
        self.attempt.landed.delete += end - create - set;

        // The tails hold the writes to the backup store, such as evictions.
        let tails = commitment
            .transactions()
            .iter()
            .take(transactions)
            .flat_map(|it| &it.tail);
        self.note_stored(&tails.map(|op| op.path().clone()).collect::<Vec<_>>());
    }
}

fn place(ring: &'static str, number: u64) -> ZnodePath {
    ZnodePath::fixed(ring).join(&history::name(number))
}
