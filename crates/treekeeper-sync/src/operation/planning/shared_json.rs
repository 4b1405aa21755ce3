//! The merge by key of the properties of tree files and of the znodes in `[ownership.json]`, and the checks of the latter.

use std::collections::BTreeSet;

use treekeeper_model::code::Code;
use treekeeper_model::{
    DesiredTree, Failure, Intent, KeyMerge, NAMED_MAX, OnDrift, json_fault, json_object, listed,
    merged_bytes, printable,
};
use treekeeper_plan::{Change, DriftCheck, Plan};

use crate::operation::Receipt;
use crate::operation::evaluate::Deployment;

impl Deployment<'_> {
    /// Narrows each conflict in a JSON object to the keys in which the commits differ.
    pub(crate) fn merge_by_key(&self, plan: &mut Plan, commits: DriftCheck<'_>) {
        let between = self.trees_between();
        let mut unwritten = BTreeSet::new();
        for change in plan
            .changes
            .iter_mut()
            .filter(|change| plan.conflicts.contains(change.path()))
        {
            let Some(merge) = self.key_merge(change, commits, &between) else {
                continue;
            };
            let (merged, conflicts) = merge.merged();
            // Without a conflict to settle, `--overwrite` is meant for the drift.
            if conflicts.overwritten.is_empty() && self.may_overwrite(change) {
                continue;
            }

            let Change::Set {
                path,
                data,
                old,
                version,
                czxid,
            } = change
            else {
                continue;
            };
            let is_unwritten = merged == merge.live;
            let is_whole = merged == merge.new;
            let merged = merged_bytes(merged, &[old, data]);

            // The rules describe the commit's data: not an application's keys, and not a snapshot's hashes.
            let is_checked =
                !is_whole && self.redaction.is_none() && commits.new.ownership.keys_at(path).is_none();
            if is_checked && !self.files.validated.accepts(path, &merged) {
                continue;
            }

            plan.merged.insert(path.clone(), conflicts);
            if is_unwritten {
                unwritten.insert(path.clone());
            } else if !is_whole {
                plan.kept_drift.push(Change::Set {
                    path: path.clone(),
                    data: std::mem::replace(data, merged.clone()),
                    old: merged,
                    version: *version,
                    czxid: *czxid,
                });
            }
        }

        if plan.merged.is_empty() {
            return;
        }

        for (path, _) in plan.merged.iter().filter(|(_, keys)| keys.overwritten.is_empty()) {
            plan.conflicts.remove(path);
            plan.refused_conflicts.remove(path);
        }
        plan.keep_drift(|path| unwritten.contains(path));
        Change::sort(&mut plan.kept_drift);
    }

    /// Returns the versions of a znode that a change sets, if an earlier commit has it and all are JSON.
    fn key_merge(
        &self,
        change: &Change,
        commits: DriftCheck<'_>,
        between: &[DesiredTree],
    ) -> Option<KeyMerge> {
        let Change::Set { path, data, old, .. } = change else {
            return None;
        };
        if !commits.new.merges_by_key(path, [data, old]) {
            return None;
        }

        let object = |commit: &DesiredTree| json_object(commit.data_at(path)?);
        let merge = KeyMerge {
            earlier: commits.earlier.iter().filter_map(object).collect(),
            between: between.iter().filter_map(object).collect(),
            new: json_object(data)?,
            live: json_object(old)?,
            is_rollback: self.policy.intent == Intent::Rollback,
        };
        (!merge.earlier.is_empty()).then_some(merge)
    }

    /// Marks live data that are not JSON as conflicts, since they may hold the application's keys in another form.
    ///
    /// # Errors
    /// Fails if the plan would write data that are not JSON, and so cannot keep those keys.
    pub(crate) fn check_shared_json(&self, plan: &mut Plan, receipt: &mut Receipt) -> Result<(), Failure> {
        let desired = self.desired;
        let desired = self.with_left_ownership(desired);
        let overwrites_all = self.policy.overrides.on_drift == Some(OnDrift::Overwrite);
        for change in plan
            .changes
            .iter()
            .filter(|change| desired.ownership.keys_at(change.path()).is_some())
        {
            let path = change.path();
            if let Some(fault) = change.data().and_then(json_fault)
                && desired.is_decrypted()
            {
                let message = format!("{} {fault}", printable(path.as_str()));
                return Err(Failure::new(message).with_code(Code::BAD_CONTENT));
            }
            if matches!(change, Change::Set { old, .. } if json_object(old).is_none()) {
                plan.conflicts.insert(path.clone());
                if !overwrites_all && !self.may_overwrite(change) {
                    plan.refused_conflicts.insert(path.clone());
                }
            }
        }

        for rule in desired.ownership.json() {
            for id in rule.glob.find(&desired.tree) {
                let defined = json_object(&desired.tree.content(id).data).unwrap_or_default();
                for key in rule.keys.iter().filter(|key| defined.get(key).is_some()) {
                    let warning = format!(
                        "the key {key} of {} is not synced, because [ownership.json] leaves it to the \
                         application",
                        desired.tree.path(id)
                    );
                    receipt.warn_once(printable(&warning).into_owned());
                }
            }
        }
        Ok(())
    }
}

/// Warns of the objects that a rollback does not bring back.
pub(crate) fn warn_of_removed_objects(plan: &Plan, receipt: &mut Receipt) {
    for (path, keys) in plan
        .merged
        .iter()
        .filter(|(_, keys)| !keys.left_removed.is_empty())
    {
        let named = if plan.secret.has(path) {
            "an object".to_owned()
        } else {
            listed(&keys.left_removed, NAMED_MAX)
        };
        let warning =
            format!("{named} in {path} was removed in ZooKeeper and is not restored by the rollback");
        receipt.warn_once(printable(&warning).into_owned());
    }
}
