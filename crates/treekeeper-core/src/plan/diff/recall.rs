//! Skips what the last plan has shown to need no change.

use std::sync::Arc;

use super::{DiffOptions, Differ, Step, Trim};
use crate::model::{DesiredTree, NodeId};
use crate::plan::memory::{Compared, Equal, Memory};

/// What is known of the trees of a plan.
struct Recall {
    /// Of each top-level node of the files, in their order.
    equal: Vec<Option<Equal>>,
    /// Whether a live top-level node is one of those that these are equal to.
    is_known: Vec<bool>,
}

impl Differ<'_> {
    /// Compares all top-level znodes, and remembers what it has seen; returns whether the options decide no more than the
    /// trees do, so that it could.
    pub(super) fn compare_again(&mut self, memory: &mut Memory) -> bool {
        let DiffOptions {
            base,
            trim,
            live_parents,
            deployed_roots: _,
            within,
            prune: _,
            protections: _,
        } = self.options;
        let is_plain = base.is_root() && *trim == Trim::ByRoot && live_parents.is_empty() && within.is_none();
        if is_plain {
            let known = self.recall(memory.compared.take());
            memory.compared = Some(Compared {
                desired: self.desired.clone(),
                live: self.live.clone(),
                equal: self.compare_tops(known),
            });
        }
        is_plain
    }

    /// Returns what an earlier comparison says of these trees.
    fn recall(&self, before: Option<Compared>) -> Recall {
        let (desired, live) = (&self.desired.tree, self.live);
        let mut recall = Recall {
            equal: vec![None; desired.children(desired.root()).len()],
            is_known: vec![false; live.children(live.root()).len()],
        };
        let is_alike = |old: &DesiredTree| {
            old.mounted == self.desired.mounted && old.ownership == self.desired.ownership
        };
        let Some(mut before) = before.filter(|before| is_alike(&before.desired)) else {
            return recall;
        };
        let mut places = vec![None; before.live.children(before.live.root()).len()];
        for (place, older) in live.places_in(&before.live).into_iter().enumerate() {
            if let Some(older) = older {
                places[older] = Some(place);
            }
        }
        let (roots, old_roots) = (&self.desired.roots, &before.desired.roots);
        let are_same = Arc::ptr_eq(roots, old_roots) || roots == old_roots;
        let tops = desired.places_in(&before.desired.tree).into_iter();
        for (place, (older, top)) in tops.zip(desired.children(desired.root())).enumerate() {
            let Some(equal) = older.and_then(|older| before.equal[older].take()) else {
                continue;
            };
            let is_reached = are_same || self.reach(top, None) == equal.reach;
            let is_apart = self.mounts.are_apart(equal.reach);
            let holds = is_reached && !is_apart && self.is_protection_irrelevant(&equal);
            if let Some(live) = places[equal.live].filter(|_| holds) {
                recall.is_known[live] = true;
                recall.equal[place] = Some(Equal { live, ..equal });
            }
        }
        recall
    }

    /// Walks the top-level znodes of both trees side by side, and returns what is known of them now.
    fn compare_tops(&mut self, recall: Recall) -> Vec<Option<Equal>> {
        let Recall { mut equal, is_known } = recall;
        let (desired, live) = (&self.desired.tree, self.live);
        let found = live.children(live.root()).enumerate();
        let mut found = found.filter(|(place, _)| !is_known[*place]).peekable();
        for (top, equal) in desired.children(desired.root()).zip(&mut equal) {
            if let Some(equal) = equal {
                self.plan.managed += equal.managed;
                self.plan.unchanged += equal.unchanged;
                self.plan.spared.extend_from_slice(&equal.spared);
                continue;
            }
            let name = desired.name(top);
            // What only the servers have beside the files' own znodes is never deleted.
            while found.next_if(|(_, id)| live.name(*id) < name).is_some() {}
            match found.next_if(|(_, id)| live.name(*id) == name) {
                Some((place, id)) => *equal = self.compare_top(top, id, place),
                None => self.count_losses(Step::Desired(top)),
            }
        }
        equal
    }

    /// Plans a top-level znode of both trees; returns what to remember if nothing has to change there.
    fn compare_top(&mut self, desired: NodeId, live: NodeId, place: usize) -> Option<Equal> {
        let reach = self.reach(desired, None);
        let is_same = self.is_same(desired, live);
        let is_equal_leaf = is_same && self.are_leaves(desired, live);
        let step = Step::Both {
            desired,
            live,
            reach,
            is_same,
        };
        if !is_equal_leaf && self.mounts.are_apart(reach) {
            self.compare_apart(vec![step]);
            return None;
        }
        let (managed, unchanged) = (self.plan.managed, self.plan.unchanged);
        let (spared, noted) = (self.plan.spared.len(), self.noted());
        match is_equal_leaf {
            true => self.count_unchanged(),
            false => self.count_losses(step),
        }
        let equal = (self.noted() == noted).then(|| Equal {
            live: place,
            reach,
            managed: self.plan.managed - managed,
            unchanged: self.plan.unchanged - unchanged,
            spared: self.plan.spared[spared..].to_vec(),
        });
        equal.filter(|equal| self.is_protection_irrelevant(equal))
    }

    /// Returns whether it holds whoever owns the protected znodes: that decides only what is spared, and why.
    fn is_protection_irrelevant(&self, equal: &Equal) -> bool {
        self.options.protections.is_none() || equal.spared.is_empty()
    }

    /// Returns how much is in the plan besides what is equal and what is spared.
    fn noted(&self) -> [usize; 8] {
        let (plan, parts) = (&self.plan, &self.parts);
        [
            parts.creates.len(),
            parts.sets.len(),
            parts.deletes.len(),
            plan.obstacles.len(),
            plan.denied.len(),
            plan.parents.len(),
            plan.losses.len(),
            self.removed,
        ]
    }
}
