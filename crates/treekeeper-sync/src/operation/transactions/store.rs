//! The place of a backup's writes and evictions among the transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::ZnodePath;
use treekeeper_model::acl::Acl;
use treekeeper_plan::{Plan, WireSizes};

use super::acl_phase::Steps;
use super::{Assembler, op_bytes};
use crate::operation::lock::Lock;
use crate::operation::progress::Progress;
use crate::operation::types::commitment::fence;
use crate::operation::{ACL_GROUP_MAX, Commitment, Op, Transaction};

/// Room for one deletion of a part in a transaction.
const DELETION_BYTES: usize = 256;

impl Assembler<'_> {
    /// Returns the steps of a multi-transaction plan, starting at the index `first`, and the writes to the store by
    /// transaction index.
    pub fn steps_with_store(
        &self,
        plan: &Plan,
        mut batches: Vec<Range<usize>>,
        first: usize,
    ) -> (Steps, Vec<(usize, Vec<Op>)>) {
        let saved: BTreeSet<&ZnodePath> = self.progress.backup.saved.iter().map(|(path, _)| path).collect();
        let overwrites = |batch: &Range<usize>| {
            plan.changes[batch.clone()]
                .iter()
                .any(|it| saved.contains(it.path()))
        };
        let after = batches.iter().position(overwrites).map_or(0, |place| place + 1);

        // Older backups are evicted only after the first batch that overwrites a saved znode.
        let limits = &self.progress.limits;
        let at_once = (limits.batch_operations_max / 2).min(limits.batch_bytes_max / DELETION_BYTES);
        let deletions: Vec<Op> = self.progress.eviction_ops().collect();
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
        let confirmation = self.progress.confirmation().map(|op| (confirmed, vec![op]));
        let writes = confirmation.into_iter().chain((place..).zip(evictions));
        (Steps::of(plan, batches, first), writes.collect())
    }
}

impl Progress<'_> {
    /// Puts writes of our own znodes, in order, into fenced transactions the size of batches. `acls` has the widest ACL
    /// of each new part.
    pub(crate) fn own_transactions(
        &self,
        lock: &Lock,
        ops: Vec<Op>,
        acls: BTreeMap<ZnodePath, Acl>,
    ) -> Arc<Commitment> {
        let limits = &self.limits;
        let fence = fence(&lock.candidates);
        let fence_bytes = WireSizes::REQUEST + fence.iter().map(|op| self.bytes_on_wire(op)).sum::<usize>();
        let mut transactions = Vec::<Transaction>::new();
        let mut bytes = 0;

        for op in ops {
            let size = self.bytes_on_wire(&op);
            bytes += size;
            let has_room = |last: &&mut Transaction| {
                bytes <= limits.batch_bytes_max && fence.len() + last.tail.len() < limits.batch_operations_max
            };
            match transactions.last_mut().filter(has_room) {
                Some(last) => last.tail.push(op),
                None => {
                    bytes = fence_bytes + size;
                    transactions.push(Transaction::own(Vec::new(), vec![op]));
                }
            }
        }

        let commitment = Commitment::fenced(&lock.candidates, &Arc::default(), transactions, 1);
        Arc::new(commitment.with_acls(acls))
    }

    /// Returns whether the backup is small enough to share a transaction with the plan.
    pub(crate) fn is_backup_small(&self) -> bool {
        let limits = &self.limits;
        let ops = &self.backup.ops;
        let bytes: usize = ops.iter().map(|op| self.bytes_on_wire(op)).sum();
        bytes <= limits.batch_bytes_max && ops.len() <= limits.batch_operations_max / 2
    }

    /// Returns the size of an operation in a request, including the ACL of a new znode.
    pub(crate) fn bytes_on_wire(&self, op: &Op) -> usize {
        let wire = &self.limits.wire;
        let acl = match (op, self.backup.acls.get(op.path())) {
            (_, Some(acl)) => {
                WireSizes::acl_bytes(acl.0.iter().map(|it| (it.scheme.as_str(), it.id.as_str())))
            }
            (Op::Create(..), None) => wire.acl_bytes,
            _ => 0,
        };
        op_bytes(op) + acl + wire.chroot_bytes
    }
}
