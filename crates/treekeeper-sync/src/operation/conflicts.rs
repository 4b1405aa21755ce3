//! Conflicts under `on_drift = "never-overwrite"`: changes of a commit that would undo another client's write.
//!
//! The commits between the deployed and the new one are read one at a time, and only while a conflict remains.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::earlier::Next;
use super::{Operation, OperationStep, Request};
use crate::gate::{Blocker, Conflicts, Relation};
use crate::model::{LiveTree, Revision, ZnodePath};
use crate::plan::{Change, DriftCheck, Plan, Secrets, both_sides};

/// The maximum number of commits searched for a live value, newest first: each is evaluated under the lock.
const BETWEEN_MAX: usize = 50;

/// The commits between the deployed and the new one.
#[derive(Debug, Default)]
pub(super) struct IntermediateCommits {
    /// The deployed and the new commit that `commits` was listed for.
    ends: Option<(Revision, Revision)>,
    commits: Vec<Revision>,
    /// The live tree, while the list is being read.
    waiting: Option<Box<LiveTree>>,
}

impl Operation {
    /// Removes other clients' znodes from a plan, and marks the changes that would overwrite their writes.
    pub(super) fn spare_other_writes(&self, plan: &mut Plan, commits: DriftCheck<'_>, live: &LiveTree) {
        // Leave the znodes that no commit defined, and those that this commit does not change, unless the
        // operator asked to overwrite them.
        let extra = plan.changes.iter().filter(|change| commits.is_extra(change));
        let extra: BTreeSet<ZnodePath> = extra.map(|change| change.path().clone()).collect();
        plan.keep_drift(|path| {
            let is_untouched = match commits.earlier {
                [] => commits.new.tree.find(path).is_none(),
                _ => !commits.change(path),
            };
            (is_untouched || extra.contains(path)) && !self.options.policy.overrides.overwrite.contains(path)
        });

        // A live value that one of the skipped commits contains is not a conflict.
        let is_current = self.between_ends().is_some() && self.between_ends() == self.between.ends;
        let between: Vec<_> = if is_current {
            self.between
                .commits
                .iter()
                .filter_map(|commit| Some(self.comparable(self.tree_of(commit)?)))
                .collect()
        } else {
            Vec::new()
        };

        for change in &plan.changes {
            if commits.undoes_a_write(change, live, &between) {
                plan.conflicts.insert(change.path().clone());
                if !self.may_overwrite(change) {
                    plan.refused_conflicts.insert(change.path().clone());
                }
            }
        }
    }

    /// Returns whether `--overwrite` names the znode of a change, or a znode that needs it as a parent.
    pub(super) fn may_overwrite(&self, change: &Change) -> bool {
        self.options
            .policy
            .overrides
            .overwrite
            .iter()
            .any(|named| match change {
                Change::Create { path, .. } => named.is_within(path),
                Change::Set { path, .. } | Change::Delete { path, .. } => named == path,
            })
    }

    /// Returns the deployed and the new commit, if the new one descends from the deployed one.
    fn between_ends(&self) -> Option<(Revision, Revision)> {
        match &self.target().relation {
            Some((Relation::Forward, deployed)) => Some((deployed.clone(), self.target().revision.clone())),
            _ => None,
        }
    }

    /// Reads a commit that may contain the live side of a conflict; continues with the plan if none is left.
    pub(super) fn search_between(&mut self, plan: Plan, live: Box<LiveTree>) -> Request {
        let is_searched = !plan.refused_conflicts.is_empty() && !self.earlier_trees().is_empty();
        if !is_searched {
            return self.check_configsets(plan, live);
        }
        let Some((deployed, target)) = self.between_ends() else {
            return self.check_configsets(plan, live);
        };

        if self.between.ends != self.between_ends() {
            self.between.waiting = Some(live);
            let request = Request::ListBetween {
                deployed,
                target,
                commits_max: BETWEEN_MAX,
            };
            return self.request(OperationStep::ListingBetween, request);
        }
        match self.first_unread(self.between.commits.clone()) {
            Some(commit) => self.read_earlier(commit, Next::Plan(live)),
            None => self.check_configsets(plan, live),
        }
    }

    /// Stores the commits between the deployed and the new commit.
    pub(super) fn listed_between(&mut self, commits: Vec<Revision>) -> Request {
        let Some(live) = self.between.waiting.take() else {
            unreachable!("commits are listed only for a plan")
        };
        self.between.ends = self.between_ends();
        self.between.commits = commits;
        self.observed(live)
    }

    /// Returns the conflicts that keep a plan from being applied.
    pub(super) fn refused_conflicts(&self, plan: &Arc<Plan>, live: &LiveTree) -> Option<Blocker> {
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
