//! The sequence of transactions that applies one plan.
//!
//! Only this module builds the sequence, and it puts the fence before each transaction. `exchange` turns the
//! transactions into ZooKeeper messages.

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::acl::Acl;
use treekeeper_model::cluster::{ClusterState, STATE_PATH};
use treekeeper_model::{DataVersion, ZnodePath};
use treekeeper_plan::acls::SetAcl;
use treekeeper_plan::{Change, Plan};
use treekeeper_solr::Rewrite;

/// A write or a check of one znode, with its full path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Fails unless the node is at the data version.
    Check(ZnodePath, DataVersion),
    /// Creates a znode that must not exist.
    Create(ZnodePath, Vec<u8>),
    /// Sets the data of a node that must be at the data version.
    Set(ZnodePath, Vec<u8>, DataVersion),
    /// Deletes a node that must be at the data version.
    Delete(ZnodePath, DataVersion),
}

/// One atomic multi: `head`, then changes of the plan, then `tail`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// Operations on the cluster's own znodes; in a commitment, the fence comes first.
    pub head: Vec<Op>,
    /// Indexes into the plan's changes.
    pub changes: Range<usize>,
    /// Rewrites, the history's entries, and deletion of the lock's candidates.
    pub tail: Vec<Op>,
}

/// The sequence of transactions that applies one plan.
#[derive(Clone, Debug)]
pub struct Commitment {
    plan: Arc<Plan>,
    transactions: Vec<Transaction>,
    in_flight_max: usize,
    acls: BTreeMap<ZnodePath, Acl>,
    /// The `setACL` calls that follow a transaction, by the transaction's index.
    calls: BTreeMap<usize, Vec<SetAcl>>,
}

impl Op {
    /// Returns the creation of one of our own directories.
    pub(in crate::operation) fn create_empty(path: &'static str) -> Op {
        Op::Create(ZnodePath::fixed(path), b"{}".to_vec())
    }

    /// Returns the deletion of a node at any data version.
    pub(in crate::operation) fn delete_any(path: ZnodePath) -> Op {
        Op::Delete(path, DataVersion(-1))
    }

    /// Returns the path of the znode.
    pub fn path(&self) -> &ZnodePath {
        match self {
            Op::Check(path, _) | Op::Create(path, _) | Op::Set(path, _, _) | Op::Delete(path, _) => path,
        }
    }
}

impl Transaction {
    /// Returns a transaction without any of the plan's changes.
    pub(in crate::operation) fn own(head: Vec<Op>, tail: Vec<Op>) -> Transaction {
        let changes = 0..0;
        Transaction { head, changes, tail }
    }
}

impl Commitment {
    /// Returns the generation of the last state that the transactions write, if they write one.
    pub(in crate::operation) fn generation(&self) -> Option<u64> {
        let ops = self
            .transactions
            .iter()
            .flat_map(|it| it.head.iter().chain(&it.tail));
        let data = ops.rev().find_map(|op| match op {
            Op::Create(path, data) | Op::Set(path, data, _) if path.as_str() == STATE_PATH => Some(data),
            _ => None,
        })?;
        Some(serde_json::from_slice::<ClusterState>(data).ok()?.generation)
    }

    /// Returns transactions of `plan`, each with a check of every candidate of the lock put before it: the fence.
    ///
    /// `in_flight_max` of them may be in flight at once, after the first.
    pub(crate) fn fenced(
        candidates: &[ZnodePath],
        plan: &Arc<Plan>,
        mut transactions: Vec<Transaction>,
        in_flight_max: usize,
    ) -> Commitment {
        debug_assert!(!candidates.is_empty(), "nothing is written without the lock");
        for transaction in &mut transactions {
            transaction.head.splice(0..0, fence(candidates));
        }
        debug_assert!(
            transactions.windows(2).all(|pair| is_chained(&pair[0], &pair[1])),
            "what two transactions in a row write expects the version that the first one makes"
        );
        Commitment::unfenced(Arc::clone(plan), transactions, in_flight_max)
    }

    /// Returns transactions for a server-side dry run, which are never applied.
    pub(crate) fn unfenced(
        plan: Arc<Plan>,
        transactions: Vec<Transaction>,
        in_flight_max: usize,
    ) -> Commitment {
        debug_assert!(
            is_in_order(&plan.changes),
            "a plan creates, then sets, then deletes"
        );
        debug_assert!(
            are_all(&transactions, plan.changes.len()),
            "transactions take the changes in order, each once"
        );
        debug_assert!(in_flight_max > 0, "one transaction is in flight at least");
        Commitment {
            plan,
            transactions,
            in_flight_max,
            acls: BTreeMap::new(),
            calls: BTreeMap::new(),
        }
    }

    /// Adds each rewrite to the transactions that have one of its causes, so that no crash separates the two.
    pub(in crate::operation) fn with_rewrites(mut self, rewrites: &[Rewrite]) -> Commitment {
        for rewrite in rewrites {
            let mut version = rewrite.version;
            for transaction in &mut self.transactions {
                let changes = &self.plan.changes[transaction.changes.clone()];
                if changes
                    .iter()
                    .any(|change| rewrite.causes.contains(change.path()))
                {
                    let mut writes = Vec::new();
                    for data in repeat_n(Vec::new(), rewrite.skipped_versions).chain([rewrite.data.to_vec()])
                    {
                        writes.push(Op::Set(rewrite.path.clone(), data, version));
                        version = DataVersion(version.0.wrapping_add(1));
                    }
                    transaction.tail.splice(..0, writes);
                }
            }
        }
        self
    }

    /// Adds the ACLs of restored znodes or of a backup's znodes.
    pub(in crate::operation) fn with_acls(self, acls: BTreeMap<ZnodePath, Acl>) -> Commitment {
        Commitment { acls, ..self }
    }

    /// Returns the znodes that are created with a given ACL; for a backup, that ACL is an upper bound. If the plan
    /// changes such a znode, the znode gets the ACL first, unless its own ACL is at least as strict.
    pub fn acls(&self) -> &BTreeMap<ZnodePath, Acl> {
        &self.acls
    }

    /// Adds the `setACL` calls.
    pub(in crate::operation) fn with_acl_calls(self, calls: BTreeMap<usize, Vec<SetAcl>>) -> Commitment {
        Commitment { calls, ..self }
    }

    /// Returns the calls to send once this transaction is confirmed, and to await before the next one is sent.
    pub fn acl_calls(&self, transaction: usize) -> &[SetAcl] {
        self.calls.get(&transaction).map_or(&[], Vec::as_slice)
    }

    /// Returns the plan that the changes index.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// Returns the transactions in order; each but the first fails unless the one before was applied.
    pub fn transactions(&self) -> &[Transaction] {
        &self.transactions
    }

    /// Returns how many transactions may be in flight at once after the first, which is sent alone.
    ///
    /// The later transactions expect the data versions that the first one produces. An operator who writes `/hosts` and
    /// the state in between produces the same versions, so batches sent behind a rejected marker would override an ALL
    /// STOP.
    pub(crate) fn in_flight_max(&self) -> usize {
        self.in_flight_max
    }

    /// Returns the action and the znode of an operation in a transaction, for messages.
    pub(in crate::operation) fn action_at(
        &self,
        transaction: usize,
        operation: usize,
    ) -> Option<(&'static str, ZnodePath)> {
        let tail = self.tail_op(transaction, operation);
        let transaction = self.transactions.get(transaction)?;
        if let Some(op) = transaction.head.get(operation).or(tail) {
            let action = match op {
                Op::Create(..) => "creating",
                Op::Check(..) => "checking",
                Op::Set(..) => "setting",
                Op::Delete(..) => "deleting",
            };
            return Some((action, op.path().clone()));
        }

        let change = transaction.changes.start + operation - transaction.head.len();
        let change = self.plan.changes.get(change)?;
        let action = match change {
            Change::Create { .. } => "creating",
            Change::Set { .. } => "setting",
            Change::Delete { .. } => "deleting",
        };
        Some((action, change.path().clone()))
    }

    /// Returns the operation at this index of the transaction, if it is in the tail.
    pub(in crate::operation) fn tail_op(&self, transaction: usize, operation: usize) -> Option<&Op> {
        let transaction = self.transactions.get(transaction)?;
        let before = transaction.head.len() + transaction.changes.len();
        transaction.tail.get(operation.checked_sub(before)?)
    }

    /// Applies `leave_out` to each transaction, to remove the operations that a server check does not need.
    pub(in crate::operation) fn without(mut self, leave_out: impl Fn(&mut Transaction)) -> Commitment {
        self.transactions.iter_mut().for_each(leave_out);
        self
    }
}

/// Returns the checks that every transaction begins with.
pub(in crate::operation) fn fence(candidates: &[ZnodePath]) -> Vec<Op> {
    let check = |path: &ZnodePath| Op::Check(path.clone(), DataVersion(0));
    candidates.iter().map(check).collect()
}

/// Returns whether `second` expects the data versions that `first` produces, for the znodes that both write.
fn is_chained(first: &Transaction, second: &Transaction) -> bool {
    let written = |transaction: &Transaction| -> Vec<(ZnodePath, DataVersion)> {
        let sets = transaction.head.iter().filter_map(|op| match op {
            Op::Set(path, _, version) => Some((path.clone(), *version)),
            _ => None,
        });
        sets.collect()
    };
    let before = written(first);
    written(second).iter().all(|(path, version)| {
        let same = before.iter().find(|(known, _)| known == path);
        same.is_none_or(|(_, known)| version.0 == known.0.wrapping_add(1))
    })
}

/// Returns whether creates come first and deletes last, with parents created before their children and deleted after
/// them.
fn is_in_order(changes: &[Change]) -> bool {
    changes.windows(2).all(|pair| {
        let first = &pair[0];
        let second = &pair[1];
        let is_below =
            |one: &Change, other: &Change| one.path() != other.path() && one.path().is_within(other.path());
        match (first, second) {
            (Change::Create { .. }, Change::Create { .. }) => !is_below(first, second),
            (Change::Delete { .. }, Change::Delete { .. }) => !is_below(second, first),
            _ => first.rank() <= second.rank(),
        }
    })
}

/// Returns whether the transactions together take all `changes` changes, from the first to the last.
fn are_all(transactions: &[Transaction], changes: usize) -> bool {
    let mut end = 0;
    let is_next = |transaction: &Transaction| {
        let is_next = transaction.changes.is_empty() || transaction.changes.start == end;
        end = end.max(transaction.changes.end);
        is_next
    };
    transactions.iter().all(is_next) && (transactions.is_empty() || end == changes)
}
