//! The rules for sparing live znodes that no file defines.

use treekeeper_model::{KEEP_FILE, NodeId, Share};

use super::Differ;
use crate::SpareReason;

/// The owner of a protected znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    /// The deployed commit defined the znode.
    Files,
    /// No file defined the znode.
    Others,
}

impl Differ<'_> {
    /// Returns, for each node of a subtree, the reason to spare it, if any.
    pub(super) fn kept(&self, subtree: &[(NodeId, usize)]) -> Vec<Option<SpareReason>> {
        let mut kept: Vec<Option<SpareReason>> = vec![None; subtree.len()];
        // Children come first, because a spared znode also keeps its ancestors.
        for place in (0..subtree.len()).rev() {
            let (id, parent) = subtree[place];
            // An ignored `.gitkeep` goes with its directory.
            let is_leftover = place > 0
                && self.live.name(id) == KEEP_FILE
                && self.share(id) == Some(Share::MountIgnore)
                && self.share(subtree[parent].0).is_none();
            // A znode has a share if an ownership rule leaves it to an application, wholly or in part.
            if self.share(id).is_some() && !is_leftover {
                kept[place] = Some(SpareReason::Owned);
            } else if let Some(owner) = self.live.content(id).ephemeral_owner {
                kept[place] = Some(SpareReason::Ephemeral { owner });
            } else if self.is_role_lock_request(id) {
                kept[place] = Some(SpareReason::HoldsRoleLocks);
            } else if self.protected(id) == Some(Owner::Others) {
                kept[place] = Some(SpareReason::Protected);
            }

            let reason = match kept[place] {
                None => continue,
                Some(SpareReason::HoldsRoleLocks) => SpareReason::HoldsRoleLocks,
                Some(SpareReason::Ephemeral { .. } | SpareReason::HoldsEphemeral) => {
                    SpareReason::HoldsEphemeral
                }
                Some(SpareReason::Protected | SpareReason::HoldsProtected) => SpareReason::HoldsProtected,
                Some(SpareReason::Owned | SpareReason::HoldsOwned) => SpareReason::HoldsOwned,
            };
            // The operator decides about a protected znode that the files no longer define, regardless of its
            // descendants.
            let is_given_up = reason == SpareReason::HoldsProtected
                && self.protected(subtree[parent].0) == Some(Owner::Files);
            if place > 0 && !is_given_up {
                kept[parent].get_or_insert(reason);
            }
        }
        kept
    }

    /// Returns how much of a live znode is left to an application.
    pub(super) fn share(&self, id: NodeId) -> Option<Share> {
        let ownership = Some(&self.desired.ownership).filter(|it| !it.is_empty())?;
        ownership.share(&self.live.path(id))
    }

    /// Returns whether a live znode's data belong to an application.
    pub(super) fn is_owned_by_application(&self, id: NodeId) -> bool {
        self.share(id) >= Some(Share::CreateOnly)
    }

    /// Returns whether a node of the files is never created.
    pub(super) fn is_ignored(&self, id: NodeId) -> bool {
        let ownership = &self.desired.ownership;
        ownership.has_ignores() && ownership.ignores(&self.desired_path(id))
    }

    /// Returns whether the node is a role below `/role-locks`, whose children are agents' requests.
    pub(super) fn holds_role_locks(&self, id: NodeId) -> bool {
        let parent = self.live.parent(id);
        id != self.live.root()
            && parent != self.live.root()
            && self.live.parent(parent) == self.live.root()
            && self.live.name(parent) == "role-locks"
    }

    /// Returns whether the node is an agent's request in the queue of a role's lock, or below one.
    pub(super) fn is_role_lock_request(&self, id: NodeId) -> bool {
        let mut names = 0;
        let mut at = id;
        let mut top = id;
        while at != self.live.root() {
            names += 1;
            top = at;
            at = self.live.parent(at);
        }
        names > 2 && self.live.name(top) == "role-locks"
    }

    /// Returns the owner of a protected node; `None` if the node is not protected or the owner is unknown.
    fn protected(&self, id: NodeId) -> Option<Owner> {
        let protections = self.options.protections.as_ref()?;
        let path = self.live.path(id);
        let mut globs = protections.globs.iter().map(|protection| &protection.glob);
        let owner = match protections.deployed.tree.find(&path) {
            Some(_) => Owner::Files,
            None => Owner::Others,
        };
        globs.any(|glob| glob.matches(&path)).then_some(owner)
    }
}
