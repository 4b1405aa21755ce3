//! What the last plan has shown, so that the next one looks only at what has changed since.
//!
//! It can't be out of date: it is known of trees as they were, and a tree that is changed is another one.

use super::Spared;
use super::digest::{TreeHash, of_tree, tree_hash};
use super::reach::Reach;
use crate::model::{DesiredNode, DesiredTree, LiveTree, Tree};

/// What is known of the trees that were compared last, and of the desired one that was hashed last.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    pub(super) compared: Option<Compared>,
    hashed: Option<Hashed>,
}

/// Two trees, and what their comparison has shown.
#[derive(Clone, Debug)]
pub(super) struct Compared {
    pub desired: DesiredTree,
    pub live: LiveTree,
    /// Of each top-level node of the files, in their order, if nothing at or below it had to change.
    pub equal: Vec<Option<Equal>>,
}

/// What a plan says of subtrees that need no change.
#[derive(Clone, Debug)]
pub(super) struct Equal {
    /// The place of the live one among the top-level nodes.
    pub live: usize,
    /// How far the files reach there.
    pub reach: Reach,
    pub managed: usize,
    pub unchanged: usize,
    pub spared: Vec<Spared>,
}

#[derive(Clone, Debug)]
struct Hashed {
    tree: Tree<DesiredNode>,
    /// Of each top-level node, in their order.
    hashes: Vec<TreeHash>,
}

impl Memory {
    /// Returns how many subtrees are known to need no change.
    pub fn equal(&self) -> usize {
        let compared = self.compared.iter().flat_map(|compared| &compared.equal);
        compared.flatten().count()
    }

    /// Forgets the live tree: the next plan compares everything.
    pub fn forget_live(&mut self) {
        self.compared = None;
    }

    /// Returns the digest of a tree, as [`super::tree_digest`] does, and hashes only what it has not seen.
    pub fn tree_digest(&mut self, desired: &DesiredTree) -> String {
        let tree = &desired.tree;
        let before = self.hashed.take();
        let places = match &before {
            Some(before) => tree.places_in(&before.tree),
            None => vec![None; tree.children(tree.root()).len()],
        };
        let known = |place: Option<usize>| Some(before.as_ref()?.hashes[place?]);
        let tops = tree.children(tree.root()).zip(places);
        let hashes = tops.map(|(top, place)| known(place).unwrap_or_else(|| tree_hash(tree, top)));
        let hashes: Vec<TreeHash> = hashes.collect();
        let digest = of_tree(desired, hashes.iter().copied());
        self.hashed = Some(Hashed {
            tree: tree.clone(),
            hashes,
        });
        digest
    }
}
