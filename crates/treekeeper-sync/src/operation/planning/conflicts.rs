//! Conflicts under `on_drift = "never-overwrite"`: changes of a commit that would undo another client's write.
//!
//! The commits between the deployed and the new one are read one at a time, and only while a conflict remains.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::{DesiredTree, LiveTree, Relation, Revision, ZnodePath};
use treekeeper_plan::{Change, DriftCheck, Plan, Secrets, both_sides};

use crate::gate::{Blocker, Conflicts};
use crate::operation::evaluate::Deployment;

impl Deployment<'_> {
    /// Removes other clients' znodes from a plan, and marks the changes that would overwrite their writes.
    pub(crate) fn spare_other_writes(&self, plan: &mut Plan, commits: DriftCheck<'_>, live: &LiveTree) {
        // Leave the znodes that no commit defined, and those that this commit does not change, unless the
        // operator asked to overwrite them.
        let extra = plan.changes.iter().filter(|change| commits.is_extra(change));
        let extra: BTreeSet<ZnodePath> = extra.map(|change| change.path().clone()).collect();
        plan.keep_drift(|path| {
            let is_untouched = match commits.earlier {
                [] => commits.new.tree.find(path).is_none(),
                _ => !commits.change(path),
            };
            (is_untouched || extra.contains(path)) && !self.policy.overrides.overwrite.contains(path)
        });

        // A live value that one of the skipped commits contains is not a conflict.
        let between = self.trees_between();

        for change in &plan.changes {
            if commits.undoes_a_write(change, live, &between) {
                plan.conflicts.insert(change.path().clone());
                if !self.may_overwrite(change) {
                    plan.refused_conflicts.insert(change.path().clone());
                }
            }
        }
    }

    /// Returns the trees of the skipped commits that have been read.
    pub(crate) fn trees_between(&self) -> Vec<DesiredTree> {
        if self.between_ends().is_none() || self.between_ends() != self.earlier.between.ends {
            return Vec::new();
        }
        self.earlier
            .between
            .commits
            .iter()
            .filter_map(|commit| Some(self.comparable(self.tree_of(commit)?)))
            .collect()
    }

    /// Returns whether `--overwrite` names the znode of a change, or a znode that needs it as a parent.
    pub(crate) fn may_overwrite(&self, change: &Change) -> bool {
        self.policy.overrides.overwrite.iter().any(|named| match change {
            Change::Create { path, .. } => named.is_within(path),
            Change::Set { path, .. } | Change::Delete { path, .. } => named == path,
        })
    }

    /// Returns the deployed and the new commit, if the new one descends from the deployed one.
    pub(crate) fn between_ends(&self) -> Option<(Revision, Revision)> {
        match &self.target.relation {
            Some((Relation::Forward, deployed)) => Some((deployed.clone(), self.target.revision.clone())),
            _ => None,
        }
    }

    /// Returns the conflicts that keep a plan from being applied.
    pub(crate) fn refused_conflicts(&self, plan: &Arc<Plan>, live: &LiveTree) -> Option<Blocker> {
        if plan.refused_conflicts.is_empty() {
            return None;
        }
        Some(Blocker::Conflict(Conflicts {
            paths: plan.refused_conflicts.iter().cloned().collect(),
            has_deployed: !self.earlier_trees().is_empty(),
            sides: both_sides(plan, live, Secrets::Masked(&self.context.secrets)),
        }))
    }
}
