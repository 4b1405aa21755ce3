//! Deletion of the znodes that the files do not define, and the lists of spared znodes and orphans.

use std::collections::BTreeSet;

use treekeeper_model::{NodeId, Subtrees, ZnodePath};

use super::Differ;
use crate::{Change, Orphan, OrphanReason, SpareReason, Spared};

impl Differ<'_> {
    /// Deletes a live subtree except for the znodes that must be spared, and records those.
    pub(super) fn delete(&mut self, top: NodeId) {
        let subtree = self.subtree(top);
        let kept = self.kept(&subtree);
        for (place, (id, parent)) in subtree.iter().enumerate() {
            match kept[place] {
                None => self.delete_one(*id),
                // Report only the topmost ancestor, no requests for a role's lock, which are routine, and only
                // protected znodes whose parent is not protected.
                Some(
                    SpareReason::HoldsEphemeral
                    | SpareReason::HoldsProtected
                    | SpareReason::HoldsRoleLocks
                    | SpareReason::HoldsOwned,
                ) if place > 0 => {}
                // A znode that belongs to an application is expected to stay, and is never reported.
                Some(SpareReason::Owned) => {}
                Some(SpareReason::Protected)
                    if place > 0 && kept[*parent] == Some(SpareReason::Protected) => {}
                Some(SpareReason::HoldsRoleLocks) if self.is_role_lock_request(*id) => {}
                Some(reason) => {
                    self.plan.spared.push(Spared {
                        path: self.live.path(*id),
                        reason,
                    });
                }
            }
        }
    }

    fn delete_one(&mut self, id: NodeId) {
        let node = self.live.content(id);
        if node.is_unread() {
            self.plan.denied.push(self.live.path(id));
            return;
        }
        self.parts.deletes.push(Change::Delete {
            path: self.live.path(id),
            version: node.version,
            czxid: node.czxid,
        });
    }

    /// Deletes the `defined` znodes of a subtree that are not ancestors of any other znode; returns their number.
    fn delete_defined(&mut self, top: NodeId, defined: &BTreeSet<ZnodePath>) -> usize {
        let subtree = self.subtree(top);
        let mut stays: Vec<bool> = self.kept(&subtree).iter().map(Option::is_some).collect();
        for (place, (id, parent)) in subtree.iter().enumerate().rev() {
            stays[place] |= !defined.contains(&self.live.path(*id));
            stays[*parent] |= stays[place];
        }

        let deleted: Vec<NodeId> = subtree
            .iter()
            .zip(stays)
            .filter(|(_, stays)| !stays)
            .map(|((id, _), _)| *id)
            .collect();
        for id in &deleted {
            self.delete_one(*id);
        }
        deleted.len()
    }

    /// Returns `top` and everything below it, parents first, each with the index of its parent.
    fn subtree(&self, top: NodeId) -> Vec<(NodeId, usize)> {
        let mut nodes = Vec::new();
        let mut stack = vec![(top, 0)];
        while let Some((id, parent)) = stack.pop() {
            let place = nodes.len();
            nodes.push((id, parent));
            stack.extend(self.live.children(id).rev().map(|child| (child, place)));
        }
        nodes
    }

    /// Handles the orphans, the roots that only earlier commits define: deletes those that are to be pruned,
    /// and lists the others with the reason why they stay.
    pub(super) fn orphans(&mut self) {
        let options = self.options;
        let mut pruned = Subtrees::default();
        // An ancestor sorts before its descendants, and takes them with it.
        for name in options.deployed_roots.union(&options.prune) {
            let path = ZnodePath::root().join(name);
            if pruned.covers(&path) {
                continue;
            }
            let is_defined = options.base.is_root() && self.desired.root_of(&path).is_some();
            if is_defined {
                continue;
            }
            let Some(id) = self.live.find(&path) else {
                continue;
            };
            // Reserved znodes, and those that are left to an application (`share`), are never orphans.
            if path.is_reserved() || self.share(id).is_some() {
                continue;
            }

            let is_ephemeral = |id| self.live.content(id).ephemeral_owner.is_some();
            let mut stays = if self.desired.mounted.iter().any(|mount| mount.at.is_within(&path)) {
                OrphanReason::Mounted
            } else if self.live.content(id).is_unread() {
                OrphanReason::Unread
            } else if self.live.walk_from(id).any(is_ephemeral) {
                OrphanReason::InUse
            } else if !options.prune.contains(name) {
                OrphanReason::NotRequested
            } else {
                self.record_losses(Some(name), None, |differ| differ.delete(id));
                pruned.insert(path);
                continue;
            };
            let mut znodes = self.live.walk_from(id).count();
            if let Some(defined) = options.removed_files.get(name)
                && stays != OrphanReason::Unread
            {
                let deleted = self.delete_defined(id, defined);
                self.record_removed_file(&path, deleted);
                znodes -= deleted;
                if stays == OrphanReason::NotRequested {
                    stays = OrphanReason::Foreign;
                }
            }
            if znodes > 0 {
                self.plan.orphans.push(Orphan { path, znodes, stays });
            }
        }
    }
}
