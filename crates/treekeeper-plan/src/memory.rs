//! A cache of earlier comparisons, so that the next plan compares only the subtrees that have changed.
//!
//! The cache cannot be stale: each entry records the stamps of its subtrees, and a changed subtree has a different
//! stamp.

use std::collections::HashMap;

use treekeeper_model::{DesiredTree, NodeId, Stamp};

use super::Spared;
use super::reach::ManagedAs;

/// The results of earlier comparisons.
#[derive(Clone, Debug, Default)]
pub struct DiffCache {
    /// The desired tree that was compared last.
    pub(super) desired: Option<DesiredTree>,
    /// The equal subtrees, keyed by the node of the desired tree.
    pub(super) equal: HashMap<NodeId, EqualSubtree>,
    pub acls: super::acls::AclMemory,
}

/// The result for a subtree that needs no change.
#[derive(Clone, Debug)]
pub(super) struct EqualSubtree {
    pub desired: Stamp,
    pub live: Stamp,
    /// How the files manage the subtree's root.
    pub reach: ManagedAs,
    pub managed: usize,
    pub unchanged: usize,
    pub spared: Vec<Spared>,
}

impl DiffCache {
    /// Forgets the live tree: the next plan compares everything.
    pub fn forget_live(&mut self) {
        self.equal.clear();
        self.acls.forget_trees();
    }

    /// Returns the desired tree that was compared last.
    pub fn desired(&self) -> Option<&DesiredTree> {
        self.desired.as_ref()
    }
}
