//! Batching: splits a plan into transactions that a server accepts, counting the bytes of each request exactly.
//!
//! This module knows the sizes of ZooKeeper's wire format (jute) but encodes nothing. For the fence and the state,
//! which every transaction also holds, it only reserves space.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use smart_default::SmartDefault;
use treekeeper_model::ZnodePath;

use super::{Change, Plan};

/// The default of a server's `jute.maxbuffer`: the most bytes of a request.
pub const JUTE_MAXBUFFER: usize = 1_048_575;

/// One transaction: a range of the plan's changes, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// Indexes into [`Plan::changes`]; never empty.
    pub range: Range<usize>,
    /// The size of the entire request in bytes, including the space reserved for the fence.
    pub bytes: usize,
}

impl Batch {
    /// Returns the batch's changes.
    pub fn changes<'a>(&self, plan: &'a Plan) -> &'a [Change] {
        &plan.changes[self.range.clone()]
    }
}

/// The size limits of transactions.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault)]
pub struct BatchLimits {
    /// A plan of up to this many bytes is one transaction.
    #[default(512 * 1024)]
    pub transaction_bytes_max: usize,
    /// A plan of up to this many operations is one transaction.
    #[default(5_000)]
    pub transaction_operations_max: usize,
    /// The maximum bytes per transaction of a split plan; a larger change gets its own transaction.
    #[default(64_000)]
    pub batch_bytes_max: usize,
    /// The maximum operations per transaction of a split plan.
    #[default(5_000)]
    pub batch_operations_max: usize,
    /// The maximum bytes of any request: above this size, the server drops the connection (`jute.maxbuffer`).
    #[default(JUTE_MAXBUFFER)]
    pub request_bytes_max: usize,
    /// The bytes reserved for the fence, `/hosts` and the state in each transaction.
    pub fence_bytes: usize,
    /// The number of operations of the fence, `/hosts` and the state in each transaction.
    pub fence_operations: usize,
    /// The bytes of other writes that must be in the same transaction as the change of a znode.
    pub attached_bytes: BTreeMap<ZnodePath, usize>,
    pub wire: WireSizes,
}

/// The sizes of operations in a multi request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct WireSizes {
    /// The bytes of the chroot, which the client prepends to each path.
    pub chroot_bytes: usize,
    /// The bytes of the access control list of a new znode.
    #[default(WireSizes::acl_bytes([("world", "anyone")]))]
    pub acl_bytes: usize,
}

impl WireSizes {
    /// The overhead of a request in bytes: its header, and the header that ends the operations.
    pub const REQUEST: usize = 8 + WireSizes::OPERATION;
    /// The bytes before each operation: type, done, error.
    const OPERATION: usize = 4 + 1 + 4;
    /// The bytes of an integer, and of the length before a string, a buffer or a vector.
    const INTEGER: usize = 4;

    /// Returns the bytes of an access control list of (scheme, id) entries.
    pub fn acl_bytes<'a>(entries: impl IntoIterator<Item = (&'a str, &'a str)>) -> usize {
        let entry = |(scheme, id): (&str, &str)| 3 * WireSizes::INTEGER + scheme.len() + id.len();
        WireSizes::INTEGER + entries.into_iter().map(entry).sum::<usize>()
    }

    fn path(&self, path: &ZnodePath) -> usize {
        let bytes = if path.is_root() && self.chroot_bytes > 0 {
            0
        } else {
            path.as_str().len()
        };
        WireSizes::INTEGER + self.chroot_bytes + bytes
    }

    /// Returns the encoded size of a create.
    pub fn create(&self, path: &ZnodePath, data: &[u8]) -> usize {
        WireSizes::OPERATION
            + self.path(path)
            + WireSizes::INTEGER
            + data.len()
            + self.acl_bytes
            + WireSizes::INTEGER
    }

    /// Returns the encoded size of a set.
    pub fn set(&self, path: &ZnodePath, data: &[u8]) -> usize {
        WireSizes::OPERATION + self.path(path) + WireSizes::INTEGER + data.len() + WireSizes::INTEGER
    }

    /// Returns the encoded size of a delete, which is also that of a version check.
    pub fn delete(&self, path: &ZnodePath) -> usize {
        WireSizes::OPERATION + self.path(path) + WireSizes::INTEGER
    }

    /// Returns the encoded size of a change.
    pub fn change(&self, change: &Change) -> usize {
        match change {
            Change::Create { path, data } => self.create(path, data),
            Change::Set { path, data, .. } => self.set(path, data),
            Change::Delete { path, .. } => self.delete(path),
        }
    }
}

/// The error for a change that exceeds the request size limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a transaction that writes {path} would be {bytes} bytes; the server's limit is {bytes_max}")]
pub struct TooLarge {
    pub path: ZnodePath,
    /// The bytes of a request that holds only this change and the fence.
    pub bytes: usize,
    pub bytes_max: usize,
}

/// Returns the transactions of `plan`: one if the plan fits, several small ones otherwise, none for an empty plan.
pub fn batches(plan: &Plan, limits: &BatchLimits) -> Result<Vec<Batch>, TooLarge> {
    let overhead = WireSizes::REQUEST + limits.fence_bytes;
    let sizes: Vec<usize> = plan
        .changes
        .iter()
        .map(|change| limits.wire.change(change) + limits.attached_bytes.get(change.path()).unwrap_or(&0))
        .collect();

    // A change cannot be split, so each must fit into a request of its own.
    if let Some(place) = sizes
        .iter()
        .position(|size| overhead + size > limits.request_bytes_max)
    {
        let path = plan.changes[place].path().clone();
        return Err(TooLarge {
            path,
            bytes: overhead + sizes[place],
            bytes_max: limits.request_bytes_max,
        });
    }

    let bytes = overhead + sizes.iter().sum::<usize>();
    let fits = bytes <= limits.transaction_bytes_max.min(limits.request_bytes_max)
        && sizes.len() + limits.fence_operations <= limits.transaction_operations_max;
    if sizes.is_empty() {
        Ok(Vec::new())
    } else if fits {
        Ok(vec![Batch {
            range: 0..sizes.len(),
            bytes,
        }])
    } else {
        Ok(cut(&sizes, overhead, limits))
    }
}

/// Packs changes of these sizes into consecutive batches.
fn cut(sizes: &[usize], overhead: usize, limits: &BatchLimits) -> Vec<Batch> {
    let bytes_max = limits.batch_bytes_max.min(limits.request_bytes_max);
    let operations_max = limits
        .batch_operations_max
        .saturating_sub(limits.fence_operations)
        .max(1);
    let mut batches: Vec<Batch> = Vec::new();
    for (place, size) in sizes.iter().enumerate() {
        match batches.last_mut() {
            Some(batch) if batch.bytes + size <= bytes_max && batch.range.len() < operations_max => {
                batch.range.end = place + 1;
                batch.bytes += size;
            }
            _ => batches.push(Batch {
                range: place..place + 1,
                bytes: overhead + size,
            }),
        }
    }
    batches
}

/// Returns, for each batch (a range of `changes`), the indexes of the changes that depend on no other batch,
/// so that a server can check them in isolation.
pub fn independent(changes: &[Change], batches: impl IntoIterator<Item = Range<usize>>) -> Vec<Vec<usize>> {
    let creates = changes
        .iter()
        .filter(|change| matches!(change, Change::Create { .. }));
    let created: HashSet<&ZnodePath> = creates.map(Change::path).collect();
    let mut children: HashMap<ZnodePath, usize> = HashMap::new();
    for change in changes {
        if let (Change::Delete { .. }, Some(parent)) = (change, change.path().parent()) {
            *children.entry(parent).or_default() += 1;
        }
    }

    // A create depends on the create of its parent, and a delete on the deletes of all its children.
    let alone = |batch: Range<usize>| {
        let mut here: HashSet<&ZnodePath> = HashSet::new();
        let mut deleted: HashMap<ZnodePath, usize> = HashMap::new();
        let stands_alone = |place: &usize| {
            let path = changes[*place].path();
            let parent = path.parent().unwrap_or_else(ZnodePath::root);
            match changes[*place] {
                Change::Create { .. } => {
                    let alone = !created.contains(&parent) || here.contains(&parent);
                    alone && here.insert(path)
                }
                Change::Set { .. } => true,
                Change::Delete { .. } => {
                    let alone = deleted.get(path) == children.get(path);
                    *deleted.entry(parent).or_default() += usize::from(alone);
                    alone
                }
            }
        };
        batch.filter(stands_alone).collect()
    };
    batches.into_iter().map(alone).collect()
}
