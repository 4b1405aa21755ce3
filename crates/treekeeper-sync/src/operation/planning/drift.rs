//! Drift handling in a sync (`on_drift`).

use std::collections::BTreeSet;

use treekeeper_model::{Intent, LiveTree, NAMED_MAX, OnDrift, ZnodePath, listed, printable};
use treekeeper_plan::{Change, DriftCheck, Origins, Plan};
use treekeeper_solr::layout::configset_of;

use crate::gate;
use crate::gate::Blocker;
use crate::operation::evaluate::Deployment;
use crate::operation::{Mode, Receipt};

impl Deployment<'_> {
    /// Returns how this operation handles drift.
    pub fn on_drift(&self) -> OnDrift {
        let mode = self
            .options
            .on_drift
            .unwrap_or_else(|| self.repository_on_drift());
        // At the deployed commit only `--overwrite` makes a sync compare the tree, and it must not repair the rest.
        let only_overwrites = || {
            !self.policy.overrides.overwrite.is_empty()
                && self.cluster.deployed() == Some(self.versions.deployed_revision())
        };
        match self.policy.intent {
            _ if self.versions.only_prunes() => OnDrift::Keep,
            // Only an operator's request makes drift refuse a rollback.
            Intent::Rollback
                if mode != OnDrift::Overwrite && self.policy.overrides.on_drift != Some(OnDrift::Refuse) =>
            {
                OnDrift::Keep
            }
            Intent::Deploy if !mode.keeps() && only_overwrites() => OnDrift::Keep,
            Intent::Deploy | Intent::Repair | Intent::Rollback => mode,
        }
    }

    /// Removes the drift that must be kept from a plan, and marks the drift that the plan still overwrites.
    pub(crate) fn settle_drift(&self, plan: &mut Plan, live: &LiveTree) {
        let desired = self.desired;
        let options = &self.options;
        let mode = self.on_drift();
        let is_rollback = self.policy.intent == Intent::Rollback;
        // A preview that keeps nothing needs no marks, since it lists the drift under its own heading.
        if options.mode != Mode::Apply
            && mode == OnDrift::Overwrite
            && options.held.paths.is_empty()
            && options.reverts.is_none()
            && !is_rollback
        {
            return;
        }

        if self.versions.only_prunes() {
            let orphans = self.possible_orphans();
            let is_pruned = |path: &ZnodePath| {
                desired.root_of(path).is_none() && path.prefixes().any(|root| orphans.contains(root))
            };
            plan.keep_drift(|path| !is_pruned(path) && !self.policy.overrides.overwrite.contains(path));
            plan.discount_kept_drift(desired);
            return;
        }

        if is_rollback {
            self.keep_beside_returning_files(plan);
        }

        // Only the trees of the earlier commits can tell drift from the changes of this commit.
        let desired = &self.planned_tree(desired);
        let earlier = self.earlier_trees();
        if options.lacks_history && earlier.is_empty() && self.cluster.deployed().is_some() {
            return;
        }
        let mode = if earlier.is_empty() && self.spares_unknown_writes() {
            OnDrift::NeverOverwrite
        } else {
            mode
        };
        let commits = DriftCheck {
            new: desired,
            earlier: &earlier,
        };

        // A heal reverts only the drift in `reverts`. Under `keep`, and where self-healing is paused
        // (`held`), drift stays unless the commit changes the same znode.
        let keeps = mode == OnDrift::Keep;
        if let Some(marks) = &options.reverts {
            plan.revert_only(marks);
        } else if mode == OnDrift::NeverOverwrite {
            self.spare_other_writes(plan, commits, live);
        } else if !earlier.is_empty() && (keeps || !options.held.paths.is_empty()) {
            let is_held = |path: &ZnodePath| keeps || options.held.contains(path);
            // A rollback that manages a root again must not delete the znodes that no commit defined there.
            let mut extra = BTreeSet::new();
            if keeps && is_rollback {
                let changes = plan.changes.iter().filter(|change| commits.is_extra(change));
                extra.extend(changes.map(|change| change.path().clone()));
            }
            plan.keep_drift(|path| {
                is_held(path)
                    && (!commits.change(path) || extra.contains(path))
                    && !self.policy.overrides.overwrite.contains(path)
                    && !self.removes_configset_of(path)
            });
        }

        if options.reverts.is_none() && mode != OnDrift::NeverOverwrite {
            let drifted = plan
                .changes
                .iter()
                .filter(|change| commits.is_drift(change, live));
            let drifted = drifted.map(|change| change.path().clone());
            (plan.conflicts, plan.reverted_drift) =
                drifted.partition(|path| keeps || is_rollback || commits.change(path));
        }
        if options.refuses_conflicts {
            let unnamed = plan.changes.iter().filter(|change| !self.may_overwrite(change));
            let refused = unnamed
                .map(Change::path)
                .filter(|path| plan.conflicts.contains(path));
            plan.refused_conflicts = refused.cloned().collect();
        }
        if options.reverts.is_none() && mode.keeps() {
            self.merge_by_key(plan, commits);
        }

        // The removed changes no longer count against the delete budget.
        plan.discount_kept_drift(desired);
    }

    /// Returns whether a sync that lacks the deployed commit must take all live data for other clients' writes.
    fn spares_unknown_writes(&self) -> bool {
        // Another repository and other layers are refused by themselves, unless they are adopted.
        let was_synced = self.cluster.known_state().is_some_and(|state| {
            state.commit.is_some()
                && state
                    .repository
                    .as_ref()
                    .is_none_or(|root| gate::is_of(root, self.target))
        });
        was_synced
            && !self.versions.is_other_meaning()
            && self.on_drift() != OnDrift::Overwrite
            && self.policy.intent != Intent::Rollback
            && !self.policy.overrides.adopt
    }

    /// Limits a rollback that has no backup to the znodes that its commits have changed.
    pub(crate) fn keep_unsavable_drift(&self, plan: &mut Plan, receipt: &mut Receipt) {
        let new = &self.planned_tree(self.desired);
        let earlier = &self.earlier_trees();
        let commits = DriftCheck { new, earlier };
        let is_drift = |change: &&Change| match change {
            // Without the commits that are undone, a deletion may hit another client's znode.
            _ if earlier.is_empty() => matches!(change, Change::Delete { .. }),
            // A znode that no commit defines comes from the backup of the failed commit.
            Change::Create { path, .. } if new.tree.find(path).is_none() => false,
            _ => !commits.redefines(change.path()),
        };
        let drift = plan.changes.iter().filter(is_drift);
        let drift: BTreeSet<ZnodePath> = drift.map(|change| change.path().clone()).collect();

        // Drift that was kept earlier is set aside, so that it is not subtracted twice from the losses.
        let discounted = std::mem::take(&mut plan.kept_drift);
        plan.keep_drift(|path| drift.contains(path));
        plan.discount_kept_drift(self.desired);
        let kept: BTreeSet<ZnodePath> = plan
            .kept_drift
            .iter()
            .map(|change| change.path().clone())
            .collect();
        plan.kept_drift.extend(discounted);
        Change::sort(&mut plan.kept_drift);
        plan.conflicts.retain(|path| !kept.contains(path));
        plan.reverted_drift.retain(|path| !kept.contains(path));

        if !kept.is_empty() {
            receipt.warn_once(format!(
                "the rollback does not change {}, because it cannot make a backup",
                printable(&listed(&Vec::from_iter(kept), NAMED_MAX))
            ));
        }
    }

    /// Returns whether this rollback was asked to remove the configset of a znode. An earlier rollback may have kept
    /// it, which made it drift.
    fn removes_configset_of(&self, path: &ZnodePath) -> bool {
        let named = &self.policy.overrides.remove_configset;
        if self.policy.intent != Intent::Rollback || named.is_empty() {
            return false;
        }
        configset_of(path).is_some_and(|configset| {
            named.iter().any(|name| name == configset.name()) && self.desired.tree.find(&configset).is_none()
        })
    }

    /// Warns the reader of a plan about the znodes whose drift is unknown, because their ACLs deny reading them.
    pub(crate) fn warn_of_unread(&self, plan: &Plan, receipt: &mut Receipt) {
        let paths: Vec<_> = plan.unread.iter().map(|it| printable(it.as_str())).collect();
        if !paths.is_empty() && self.options.mode == Mode::Plan {
            let named = listed(&paths, NAMED_MAX);
            receipt.warn_once(format!("{named} cannot be read and is not checked for drift"));
        }
    }

    /// Warns if drift cannot be told from the commit's changes, so that `on_drift` and pauses have no effect, or if the
    /// pauses are unknown.
    pub(crate) fn warn_of_unknown_drift(&self, plan: &Plan, receipt: &mut Receipt) {
        if self.options.lacks_history || self.versions.only_prunes() {
            return;
        }
        let mode = self.on_drift();
        let held = &self.options.held;
        let Some(deployed) = self.cluster.deployed() else {
            return;
        };

        let is_held = plan.changes.iter().any(|change| held.contains(change.path()));
        let guard = match mode {
            OnDrift::Keep | OnDrift::Refuse if !plan.changes.is_empty() => {
                Some(format!("on_drift = \"{}\"", mode.into_str()))
            }
            OnDrift::Overwrite if is_held => Some("a pause of self-healing".to_owned()),
            _ => None,
        };

        let warning = match (guard, &held.unknown) {
            (Some(guard), _) if self.earlier_trees().is_empty() && self.spares_unknown_writes() => format!(
                "{guard} acts as \"never-overwrite\", because this commit cannot be compared with the \
                 deployed commit {deployed:.12}"
            ),
            (Some(guard), _) if self.earlier_trees().is_empty() => format!(
                "{guard} does not apply, because this commit cannot be compared with the deployed commit \
                 {deployed:.12}: any drift is overwritten"
            ),
            (_, Some(why)) => {
                format!(
                    "self-healing is treated as paused everywhere, so only the commit's changes are applied: \
                     {why}"
                )
            }
            (_, None) => return,
        };
        receipt.warn_once(warning);
    }

    /// Warns of each `--overwrite` that changes nothing, since its path may be misspelled.
    pub(crate) fn warn_of_idle_overwrites(&self, plan: &Plan, receipt: &mut Receipt) {
        for path in &self.policy.overrides.overwrite {
            if !plan.changes.iter().any(|change| change.path() == path) {
                let path = printable(path.as_str());
                receipt.warn_once(format!(
                    "overwriting {path} has no effect: the plan does not change this znode"
                ));
            }
        }
    }

    /// Returns why a plan may not be applied under `on_drift = "refuse"`.
    pub(crate) fn refused_drift(&self, plan: &Plan, live: &LiveTree) -> Option<Blocker> {
        let new = self.desired;
        if self.on_drift() != OnDrift::Refuse {
            return None;
        }
        if self.options.mode == Mode::Plan && self.versions.is_already_deployed() {
            return None;
        }

        let new = &self.planned_tree(new);
        let earlier = &self.earlier_trees();
        let commits = DriftCheck { new, earlier };
        let changes = plan.for_reading().map(|(_, change)| change);
        let drifted = changes.filter(|change| commits.is_drift(change, live) && !self.may_overwrite(change));
        let drifted: Vec<ZnodePath> = drifted.map(|change| change.path().clone()).collect();
        (!drifted.is_empty()).then_some(Blocker::Drift(drifted))
    }

    /// Returns the origins of the changes in a plan that is only shown, if they are known.
    pub fn origins(&self, plan: &Plan) -> Option<Origins> {
        // Files that are read with other settings can't be compared with the deployed tree.
        let is_shown = self.options.mode != Mode::Apply;
        if !is_shown
            || plan.is_empty()
            || self.cluster.state.is_applying()
            || self.versions.is_other_meaning()
        {
            return None;
        }
        if self.cluster.deployed()? == self.target.revision {
            return Some(Origins::of_deployed(plan));
        }
        Some(Origins::of(plan, &self.comparable(self.deployed_tree()?)))
    }

    /// Returns the first subtrees of a plan's changes that an ownership rule could cover, one more than a hint names.
    /// A rule covers all descendants, so none of them has managed children.
    pub fn ignorable(&self, plan: &Plan) -> Vec<ZnodePath> {
        let mut changes = Vec::from_iter(&plan.changes);
        changes.sort_unstable_by(|one, other| one.path().names().cmp(other.path().names()));
        changes.dedup_by(|inner, outer| {
            !matches!(outer, Change::Set { .. }) && inner.path().is_within(outer.path())
        });

        let tree = &self.desired.tree;
        let has_no_children = |path: &&ZnodePath| {
            tree.find(path)
                .is_none_or(|id| tree.children(id).next().is_none())
        };
        let mut paths = Vec::from_iter(changes.into_iter().map(Change::path).filter(has_no_children));
        paths.dedup_by(|inner, outer| inner.is_within(outer));
        paths.into_iter().take(NAMED_MAX + 1).cloned().collect()
    }
}
