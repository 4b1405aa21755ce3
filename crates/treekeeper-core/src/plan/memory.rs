//! What the last plan has shown, so that the next one looks only at what has changed since.
//!
//! It can't be out of date: it is known of trees as they were, and a tree that is changed is another one.

use super::reach::Reach;
use super::{Spared, TreeDigest};
use crate::model::{DesiredTree, LiveTree};

/// What is known of the trees that were compared last, and of the desired one that was hashed last.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    pub(super) compared: Option<Compared>,
    hashed: Option<TreeDigest>,
    pub acls: super::acls::AclMemory,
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

    /// Returns the digest of the desired tree that was compared last, unless that of any tree was asked for before: once it
    /// is forced, the next commit's costs only what has changed.
    pub fn first_digest(&mut self) -> Option<TreeDigest> {
        let compared = self.compared.as_ref().filter(|_| self.hashed.is_none())?;
        Some(self.hashed.insert(TreeDigest::of(&compared.desired)).clone())
    }

    /// Returns the digest of a tree, for which only what was not seen before is hashed.
    pub fn tree_digest(&mut self, desired: &DesiredTree) -> TreeDigest {
        let digest = match &self.hashed {
            Some(before) => before.followed_by(desired),
            None => TreeDigest::of(desired),
        };
        self.hashed.insert(digest).clone()
    }
}
