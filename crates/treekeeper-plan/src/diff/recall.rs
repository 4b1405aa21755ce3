//! The diff's use of the cache: subtrees that an earlier plan found equal are skipped.

use treekeeper_model::{DesiredTree, NodeId};

use super::{DiffOptions, DiffStep, Differ, Trim};
use crate::Spared;
use crate::memory::{DiffCache, EqualSubtree};
use crate::reach::ManagedAs;

/// Smaller subtrees are compared as fast as they are looked up.
const REMEMBERED_ZNODES_MIN: usize = 2;

/// A pair of nodes whose children are being compared, and the size of the plan before that.
pub(super) struct SubtreeStart {
    desired: NodeId,
    live: NodeId,
    reach: ManagedAs,
    managed: usize,
    unchanged: usize,
    spared: usize,
    noted: usize,
}

impl DiffCache {
    /// Prepares the cache for a plan; returns `None` if the options make the result depend on more than the trees.
    pub(super) fn for_plan(
        &mut self,
        desired: &DesiredTree,
        options: &DiffOptions,
    ) -> Option<&mut DiffCache> {
        let DiffOptions {
            base,
            trim,
            live_parents,
            deployed_roots: _,
            within: _,
            prune: _,
            removed_files: _,
            protections: _,
        } = options;
        if !base.is_root() || *trim != Trim::ByRoot || !live_parents.is_empty() {
            return None;
        }

        let before = self.desired.replace(desired.clone());
        let is_alike =
            before.is_some_and(|old| old.mounted == desired.mounted && old.ownership == desired.ownership);
        // Other mounts or ownership rules invalidate the results. Entries of removed znodes are never
        // replaced, so the cache is also cleared when it outgrows the tree.
        if !is_alike || self.equal.len() > desired.tree.len() {
            self.equal.clear();
        }
        Some(self)
    }
}

impl Differ<'_> {
    /// Pushes the children of a pair, unless they are known to need no change.
    pub(super) fn enter(
        &mut self,
        desired: NodeId,
        live: NodeId,
        reach: ManagedAs,
        stack: &mut Vec<DiffStep>,
    ) {
        let node = self.live.content(live);
        // A stamp proves that nothing below a znode has changed. It does not cover whether the znode itself
        // is unread or ephemeral, which affects how its descendants are compared.
        let is_plain = !node.is_unread() && node.ephemeral_owner.is_none();
        if is_plain && let Some(memory) = &self.memory {
            let holds = |equal: &&EqualSubtree| {
                let are_same = self.desired.tree.has_stamp(desired, &equal.desired)
                    && self.live.has_stamp(live, &equal.live);
                are_same && equal.reach == reach && self.is_unprotected(&equal.spared)
            };
            if let Some(equal) = memory.equal.get(&desired).filter(holds) {
                self.plan.managed += equal.managed;
                self.plan.unchanged += equal.unchanged;
                self.plan.spared.extend_from_slice(&equal.spared);
                return;
            }

            // This step is popped after all descendants, when the subtree's result can be cached.
            stack.push(DiffStep::Leave(Box::new(SubtreeStart {
                desired,
                live,
                reach,
                managed: self.plan.managed,
                unchanged: self.plan.unchanged,
                spared: self.plan.spared.len(),
                noted: self.noted(),
            })));
        }

        self.push_children(desired, live, Some(reach), stack);
    }

    /// Remembers a pair if nothing below it has to change.
    pub(super) fn leave(&mut self, entered: &SubtreeStart) -> Option<()> {
        let managed = self.plan.managed - entered.managed;
        let spared = &self.plan.spared[entered.spared..];
        if self.noted() != entered.noted
            || !self.is_unprotected(spared)
            || managed + spared.len() < REMEMBERED_ZNODES_MIN
        {
            return None;
        }
        let equal = EqualSubtree {
            desired: self.desired.tree.stamp(entered.desired)?,
            live: self.live.stamp(entered.live)?,
            reach: entered.reach,
            managed,
            unchanged: self.plan.unchanged - entered.unchanged,
            spared: spared.to_vec(),
        };
        self.memory.as_mut()?.equal.insert(entered.desired, equal);
        Some(())
    }

    /// Returns whether protections cannot affect a subtree's result: they only apply to spared znodes.
    fn is_unprotected(&self, spared: &[Spared]) -> bool {
        self.options.protections.is_none() || spared.is_empty()
    }

    /// Returns the number of entries in the plan, excluding unchanged and spared znodes.
    fn noted(&self) -> usize {
        let plan = &self.plan;
        let parts = &self.parts;
        let changes = parts.creates.len() + parts.sets.len() + parts.deletes.len();
        changes + plan.obstacles.len() + plan.denied.len() + plan.parents.len()
    }
}
