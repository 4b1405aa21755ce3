//! Comparisons and digests of trees, at a cost proportional to the changes.

use std::sync::{Arc, atomic};

use super::{Branch, Children, NodeId, ROOT, Tree};
use crate::paired_by_key;

/// Identifies everything below a node as it was: any change there gives the node another stamp.
#[derive(Clone, Debug)]
pub struct Stamp(Arc<Branch>);

/// The nodes at one path of an older and of a newer tree.
#[derive(Clone, Copy, Debug)]
pub struct Pair {
    pub old: Option<NodeId>,
    pub new: Option<NodeId>,
}

impl<T> Tree<T> {
    /// Returns the stamp of a node; a leaf has none.
    pub fn stamp(&self, id: NodeId) -> Option<Stamp> {
        self.0.is_seen.store(true, atomic::Ordering::Relaxed);
        self.node(id).branch.clone().map(Stamp)
    }

    /// Returns whether nothing below a node has changed since it had this stamp.
    pub fn has_stamp(&self, id: NodeId, stamp: &Stamp) -> bool {
        let branch = self.node(id).branch.as_ref();
        branch.is_some_and(|branch| Arc::ptr_eq(branch, &stamp.0))
    }

    /// Returns whether both nodes exist and are known to have identical descendants.
    pub fn is_same_below(&self, older: &Tree<T>, Pair { old, new }: Pair) -> bool {
        let branch = |tree: &Tree<T>, id| tree.node(id).branch.as_ref().map(Arc::as_ptr);
        old.zip(new)
            .is_some_and(|(old, new)| branch(older, old) == branch(self, new))
    }

    /// Returns the children that either of two nodes has, by name.
    pub fn pairs<'a>(&'a self, older: &'a Tree<T>, pair: Pair) -> impl Iterator<Item = (&'a str, Pair)> {
        let named = |tree: &'a Tree<T>, id: Option<NodeId>| {
            let children = id.map_or_else(Children::default, |id| tree.children(id));
            children.map(move |child| (tree.name(child), child))
        };
        let children = paired_by_key(named(older, pair.old), named(self, pair.new));
        children.map(|(name, old, new)| (name, Pair { old, new }))
    }

    /// Returns the nodes that `older` lacks, that have other content there, or that are leaves in only one of the two
    /// trees.
    pub fn changed_since(&self, older: &Tree<T>) -> Vec<NodeId>
    where
        T: PartialEq,
    {
        let old = Some(ROOT);
        let new = Some(ROOT);
        let mut changed = Vec::new();
        let mut stack = vec![Pair { old, new }];
        while let Some(pair) = stack.pop() {
            // Skip a subtree that both trees share in memory.
            if self.is_same_below(older, pair) {
                continue;
            }

            for (_, pair) in self.pairs(older, pair) {
                let Some(new) = pair.new else { continue };
                let is_same = |old| {
                    older.content(old) == self.content(new)
                        && older.children(old).is_empty() == self.children(new).is_empty()
                };
                if !pair.old.is_some_and(is_same) {
                    changed.push(new);
                }
                stack.push(pair);
            }
        }
        changed
    }

    /// Returns the digest of everything below the root. `hash` is called only for the nodes that have none yet, and only
    /// once each child that is no leaf has its `Tree::digest_below`.
    ///
    /// Copies share the digests, so `hash` must give the same result for all trees that share a subtree.
    pub fn digest(&self, hash: impl Fn(NodeId) -> [u8; 32]) -> Option<&[u8; 32]> {
        self.0.is_seen.store(true, atomic::Ordering::Relaxed);
        let unhashed = |id: NodeId| {
            let branch = self.node(id).branch.as_deref();
            Some((id, branch.filter(|branch| branch.digest.get().is_none())?))
        };
        let mut parents_first = Vec::new();
        let mut stack = Vec::from_iter(unhashed(ROOT));
        while let Some((id, branch)) = stack.pop() {
            parents_first.push((id, branch));
            stack.extend(self.children(id).filter_map(unhashed));
        }
        for (id, branch) in parents_first.into_iter().rev() {
            branch.digest.get_or_init(|| hash(id));
        }
        self.digest_below(ROOT)
    }

    /// Returns the digest of everything below a node, if it is no leaf and was hashed.
    pub(crate) fn digest_below(&self, id: NodeId) -> Option<&[u8; 32]> {
        self.node(id).branch.as_ref()?.digest.get()
    }
}
