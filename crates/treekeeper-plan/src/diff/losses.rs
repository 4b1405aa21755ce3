//! Counting of each managed root's losses during the diff.

use treekeeper_model::{NodeId, ZnodePath, decode};

use super::{DiffStep, Differ};
use crate::{Loss, ROOT_LOSSES_FREE};

impl Differ<'_> {
    /// Walks one subtree of the base and records the losses of its top-level znode.
    pub(super) fn count_losses(&mut self, step: DiffStep) {
        let pair = match &step {
            DiffStep::Both { desired, live, .. } => Some((*desired, *live)),
            DiffStep::Desired(_) | DiffStep::Extra(_) | DiffStep::Blocked { .. } | DiffStep::Leave(_) => None,
        };
        self.record_losses(None, pair, |differ| differ.walk(vec![step]));
    }

    /// Runs `walk` and records the losses that it plans for a managed root: `pruned`, or else the root that the files
    /// define there. The walk begins at `pair`.
    pub(super) fn record_losses(
        &mut self,
        pruned: Option<&str>,
        pair: Option<(NodeId, NodeId)>,
        walk: impl FnOnce(&mut Self),
    ) {
        // The counters cover the whole plan, so this root's share is their growth during the walk.
        let managed = self.plan.managed;
        let sets = self.parts.sets.len();
        let deletes = self.parts.deletes.len();
        let removed = self.removed;
        walk(self);

        let znodes = self.parts.deletes.len() - deletes;
        let properties = self.removed - removed;
        let lost = self.parts.deletes[deletes..].first();
        let Some(change) = lost.or(self.parts.sets[sets..].first()) else {
            return;
        };
        if znodes + properties == 0 {
            return;
        }

        let top = change.path().names().next().unwrap_or_default();
        let loss = Loss {
            root: pruned
                .or_else(|| self.desired.root_of(change.path()))
                .unwrap_or(top)
                .into(),
            znodes,
            znodes_of: self.plan.managed - managed + znodes,
            properties,
            // Counting all properties takes another walk, and the budget needs no total for a few losses.
            properties_of: match pair {
                Some((desired, live)) if properties > ROOT_LOSSES_FREE => self.properties(desired, live),
                _ => 0,
            },
            is_of_removed_files: false,
        };
        self.plan.losses.push(loss);
    }

    /// Records the deleted znodes of a removed file. All of them are one loss, measured against their whole directory.
    pub(super) fn record_removed_file(&mut self, root: &ZnodePath, deleted: usize) {
        if deleted == 0 {
            return;
        }
        let directory = root.parent().unwrap_or_else(ZnodePath::root);
        let name = &directory.as_str()[1..];
        let mut losses = self.plan.losses.iter_mut();
        if let Some(loss) = losses.find(|loss| loss.is_of_removed_files && &*loss.root == name) {
            loss.znodes += deleted;
            loss.znodes_of += deleted;
            return;
        }

        let staying = self.live_znodes_of_files(&directory);
        self.plan.losses.push(Loss {
            root: name.into(),
            znodes: deleted,
            znodes_of: staying + deleted,
            properties: 0,
            properties_of: 0,
            is_of_removed_files: true,
        });
    }

    /// Returns how many of the znodes that the files of a directory define are live.
    fn live_znodes_of_files(&self, directory: &ZnodePath) -> usize {
        let tree = &self.desired.tree;
        let files =
            self.desired.mounted.iter().map(|mount| &mount.at).filter(|at| {
                at.parent().as_ref() == Some(directory) && self.desired.is_file_of_directory(at)
            });
        let tops = files.filter_map(|at| tree.find(at).zip(self.live.find(at)));
        tops.map(|(desired, live)| self.common(desired, live).len()).sum()
    }

    /// Returns how many live properties the znodes of a subtree have that both trees hold.
    fn properties(&self, desired: NodeId, live: NodeId) -> usize {
        let count = |id| decode(&self.live.content(id).data).into_properties().len();
        self.common(desired, live).into_iter().map(count).sum()
    }

    /// Returns the live znodes of a subtree that the desired tree has too.
    fn common(&self, desired: NodeId, live: NodeId) -> Vec<NodeId> {
        let mut common = Vec::new();
        let mut stack = vec![(desired, live)];
        while let Some((desired, live)) = stack.pop() {
            common.push(live);
            let children = self.live.children(live);
            stack.extend(children.filter_map(|child| {
                let wanted = self.desired.tree.child(desired, self.live.name(child))?;
                Some((wanted, child))
            }));
        }
        common
    }
}
