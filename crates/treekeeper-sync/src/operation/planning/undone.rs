//! The znodes that a rollback removes because the syncs that it undoes have added them, and those that it leaves.

use std::collections::BTreeSet;

use treekeeper_model::{
    DesiredTree, Intent, LiveTree, NAMED_REVIEW_MAX, NodeId, RootScope, Subtrees, ZnodePath, decode, listed,
    printable,
};
use treekeeper_plan::{Change, OrphanReason, Plan};

use crate::gate;
use crate::operation::Receipt;
use crate::operation::evaluate::Deployment;

impl Deployment<'_> {
    /// Returns the trees that a rollback leaves; none for another sync.
    fn rolled_back_trees(&self) -> impl Iterator<Item = &DesiredTree> {
        let commits = self
            .cluster
            .current()
            .into_iter()
            .chain(self.cluster.deployed())
            .chain(self.interrupted_commits());
        commits
            .filter(|_| self.policy.intent == Intent::Rollback)
            .filter_map(|commit| Some(&**self.tree_of(&commit)?))
    }

    /// Returns the roots and mounts of those trees that the target lacks, including those that never trim.
    pub(crate) fn rolled_back_roots(&self) -> BTreeSet<Box<str>> {
        let roots = self.rolled_back_trees().flat_map(|left| left.roots.keys());
        roots
            .filter(|root| !self.desired.defines(root))
            .cloned()
            .collect()
    }

    /// Returns the roots that a rollback removes: the undone syncs have created them, and they hold nothing else.
    pub(crate) fn undone_roots(&self, live: &LiveTree) -> BTreeSet<Box<str>> {
        if self.policy.intent != Intent::Rollback {
            return BTreeSet::new();
        }

        let protections = gate::protections(&self.context.protect, &self.files.protect, self.cluster);
        let is_removable = |top, id| {
            (self.is_as_written(live, id) || self.is_of_earlier_transaction(live, top, id))
                && !protections.iter().any(|it| it.glob.matches(&live.path(id)))
        };
        let is_undone =
            |top| self.is_created_by_undone(live, top) && live.walk_from(top).all(|id| is_removable(top, id));

        let mut roots = self.rolled_back_roots();
        // The revert of a failed commit has kept its roots.
        roots.extend(self.possible_orphans());
        roots.retain(|root| live.find(&ZnodePath::root().join(root)).is_some_and(is_undone));
        roots
    }

    /// Returns whether this is a rollback that deletes in a root that the undone syncs have added.
    pub fn removes_added_roots(&self, live: &LiveTree) -> bool {
        self.policy.intent == Intent::Rollback
            && (!self.undone_roots(live).is_empty()
                || self.removed_files(live).values().any(|it| !it.is_empty()))
    }

    /// Returns whether a znode is unchanged since the transaction in which an earlier undone sync created an orphan.
    fn is_of_earlier_transaction(&self, live: &LiveTree, top: NodeId, id: NodeId) -> bool {
        let node = live.content(id);
        let is_during = |times: &std::ops::RangeInclusive<i64>| {
            *times.end() != i64::MAX && times.contains(&node.mtime_ms)
        };
        node.mzxid == live.content(top).czxid
            && !node.is_unread()
            && self.options.admission.undone_syncs.iter().any(is_during)
            && self
                .rolled_back_trees()
                .all(|left| left.tree.find(&live.path(top)).is_none())
    }

    /// Subtracts the roots and znodes that the undone syncs have added from the losses that the delete budget checks.
    pub(crate) fn discount_undone(&self, plan: &mut Plan, live: &LiveTree) {
        if self.policy.intent != Intent::Rollback {
            return;
        }

        let is_undone = |change: &&Change| {
            matches!(change, Change::Delete { .. })
                && live
                    .find(change.path())
                    .is_some_and(|id| self.is_added_by_undone(live, id))
        };
        treekeeper_plan::discount(
            &mut plan.losses,
            plan.changes.iter().filter(is_undone),
            self.desired,
        );
        let roots = self.undone_roots(live);
        plan.losses.retain(|loss| !roots.contains(&loss.root));
    }

    /// Returns whether an undone sync has created a znode, which holds exactly what that sync wrote.
    pub(crate) fn is_added_by_undone(&self, live: &LiveTree, id: NodeId) -> bool {
        self.is_created_by_undone(live, id) && self.is_as_written(live, id)
    }

    /// Returns whether a znode was created during an undone sync, and nothing has written it since.
    pub(crate) fn is_created_by_undone(&self, live: &LiveTree, id: NodeId) -> bool {
        let node = live.content(id);
        node.czxid == node.mzxid
            && self
                .options
                .admission
                .undone_syncs
                .iter()
                .any(|times| times.contains(&node.mtime_ms))
    }

    fn is_as_written(&self, live: &LiveTree, id: NodeId) -> bool {
        !live.content(id).is_unread() && self.rolled_back_trees().any(|left| has_data_of(left, live, id))
    }

    /// Warns of the znodes and properties of the rolled-back commits that stay, and that no other note names.
    pub(crate) fn warn_of_leftovers(&self, plan: &Plan, live: &LiveTree, receipt: &mut Receipt) {
        let left: BTreeSet<ZnodePath> = self
            .rolled_back_trees()
            .flat_map(|left| {
                gate::differing(left, self.desired, &ZnodePath::root())
                    .into_iter()
                    .filter(|path| self.is_left_by(left, path, live))
            })
            .collect();
        if left.is_empty() {
            return;
        }

        let mut named = Subtrees::default();
        let orphans = plan
            .orphans
            .iter()
            .filter(|orphan| orphan.stays != OrphanReason::Protected);
        let reverted = plan
            .changes
            .iter()
            .map(Change::path)
            .filter(|path| self.desired.tree.find(path).is_none());
        for path in orphans
            .map(|orphan| &orphan.path)
            .chain(plan.spared.iter().map(|spared| &spared.path))
            .chain(reverted)
        {
            named.insert(path.clone());
        }

        let mut tops = Vec::new();
        for path in left {
            if !named.covers(&path) {
                tops.push(printable(path.as_str()).into_owned());
                named.insert(path);
            }
        }
        if !tops.is_empty() {
            let tops = listed(&tops, NAMED_REVIEW_MAX);
            receipt.warn_once(format!(
                "the rollback does not remove the data that later commits added at {tops}"
            ));
        }
    }

    /// Returns whether a live znode has something of a rolled-back commit that the target does not define.
    fn is_left_by(&self, left: &DesiredTree, path: &ZnodePath, live: &LiveTree) -> bool {
        let Some((written, found)) = left.tree.find(path).zip(live.find(path)) else {
            return false;
        };
        let target = self.desired;
        let Some(wanted) = target.tree.find(path) else {
            // The parent of a mount belongs to no root.
            return left.root_of(path).is_some() || self.is_created_by_undone(live, found);
        };
        if target.is_mounted(path)
            || target.root_of(path).and_then(|root| target.roots.get(root)) != Some(&RootScope::Add)
        {
            return false;
        }

        let wanted = decode(&target.tree.content(wanted).data).into_properties();
        decode(&left.tree.content(written).data)
            .into_properties()
            .iter()
            .any(|(key, _)| wanted.find(key).is_none())
    }
}

/// Returns whether a live znode has exactly the data that a commit gives it.
pub(crate) fn has_data_of(commit: &DesiredTree, live: &LiveTree, id: NodeId) -> bool {
    let wanted = commit.tree.find(&live.path(id));
    wanted.is_some_and(|wanted| commit.tree.content(wanted).data == live.content(id).data)
}
