//! One atomic transaction as a list of writes, without copying the plan's data.

use std::sync::Arc;

use treekeeper_model::{DataVersion, SharedBytes, ZnodePath};
use treekeeper_plan::{Change, Plan};

use crate::operation::{Commitment, Op};

/// A transaction: some operations, changes of a plan, and more operations.
#[derive(Clone, Debug)]
pub struct Multi {
    before: Vec<Op>,
    body: Body,
    after: Vec<Op>,
}

/// The part of a plan that a transaction holds.
#[derive(Clone, Debug)]
pub(super) enum Body {
    Nothing,
    /// One of a commitment's transactions.
    Planned(Arc<Commitment>, usize),
    /// All changes of a plan, for a check only.
    Changes(Arc<Plan>),
}

/// One operation of a transaction; data that are `None` are null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Write<'a> {
    /// Fails unless the znode is at the data version.
    Check(&'a ZnodePath, DataVersion),
    /// Creates a persistent znode that must not exist.
    Create(&'a ZnodePath, Option<&'a [u8]>),
    /// Sets the data of a znode that must be at the data version.
    Set(&'a ZnodePath, Option<&'a [u8]>, DataVersion),
    /// Deletes a znode that must be at the data version.
    Delete(&'a ZnodePath, DataVersion),
}

impl<'a> Write<'a> {
    /// Returns the znode that is checked or written.
    pub fn path(&self) -> &'a ZnodePath {
        match self {
            Write::Check(path, _)
            | Write::Create(path, _)
            | Write::Set(path, _, _)
            | Write::Delete(path, _) => path,
        }
    }

    fn of_op(op: &'a Op) -> Write<'a> {
        match op {
            Op::Check(path, version) => Write::Check(path, *version),
            Op::Create(path, data) => Write::Create(path, Some(data)),
            Op::Set(path, data, version) => Write::Set(path, Some(data), *version),
            Op::Delete(path, version) => Write::Delete(path, *version),
        }
    }

    fn of_change(change: &'a Change) -> Write<'a> {
        let bytes = |data: &'a SharedBytes| (!data.is_null()).then_some(&data[..]);
        match change {
            Change::Create { path, data, .. } => Write::Create(path, bytes(data)),
            Change::Set {
                path, data, version, ..
            } => Write::Set(path, bytes(data), *version),
            Change::Delete { path, version, .. } => Write::Delete(path, *version),
        }
    }
}

impl Body {
    /// Returns the operations before the changes, the changes, and the operations after them.
    fn parts(&self) -> (&[Op], &[Change], &[Op]) {
        match self {
            Body::Nothing => (&[], &[], &[]),
            Body::Changes(plan) => (&[], &plan.changes, &[]),
            Body::Planned(commitment, index) => {
                let transaction = &commitment.transactions()[*index];
                let changes = &commitment.plan().changes[transaction.changes.clone()];
                (&transaction.head, changes, &transaction.tail)
            }
        }
    }

    /// Returns the number of operations.
    pub(super) fn len(&self) -> usize {
        let (head, changes, tail) = self.parts();
        head.len() + changes.len() + tail.len()
    }
}

impl Multi {
    /// Returns a transaction of only these operations.
    pub fn of_ops(ops: Vec<Op>) -> Multi {
        Multi::surrounded(ops, Body::Nothing, Vec::new())
    }

    /// Returns one of a commitment's transactions.
    pub fn planned(commitment: Arc<Commitment>, index: usize) -> Multi {
        debug_assert!(
            index < commitment.transactions().len(),
            "a commitment has this transaction"
        );
        debug_assert!(
            matches!(commitment.transactions()[index].head.first(), Some(Op::Check(..))),
            "the head of every transaction is the fence"
        );
        Multi::surrounded(Vec::new(), Body::Planned(commitment, index), Vec::new())
    }

    pub(super) fn surrounded(before: Vec<Op>, body: Body, after: Vec<Op>) -> Multi {
        Multi { before, body, after }
    }

    /// Returns the commitment and the index of the transaction, if this is one.
    pub fn place(&self) -> Option<(&Arc<Commitment>, usize)> {
        match &self.body {
            Body::Planned(commitment, index) => Some((commitment, *index)),
            Body::Nothing | Body::Changes(_) => None,
        }
    }

    /// Returns every operation, in order.
    pub fn writes(&self) -> impl Iterator<Item = Write<'_>> {
        let (head, changes, tail) = self.body.parts();
        let before = self.before.iter().chain(head).map(Write::of_op);
        let after = tail.iter().chain(&self.after).map(Write::of_op);
        before.chain(changes.iter().map(Write::of_change)).chain(after)
    }
}
