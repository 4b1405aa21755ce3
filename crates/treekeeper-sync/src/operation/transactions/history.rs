//! The history entry of an operation: its number, its contents, and the older entries that it evicts.
//!
//! The entry is part of the operation's last transaction. A backup that is written ahead comes with a provisional
//! entry, which that transaction replaces.

use std::collections::BTreeSet;

use treekeeper_model::cluster::{ClusterState, OWN_PATH};
use treekeeper_model::history::{self, EDITS_PATH, Entry, HISTORY_PATH, HISTORY_SCHEMA, Kind};
use treekeeper_model::{DataVersion, Intent, utc};
use treekeeper_plan::{Counts, SpareReason};

use super::Assembler;
use crate::gate::{Blame, HostConvergence};
use crate::operation::progress::entry::{entry_path, next_number};
use crate::operation::{Goal, Op};

/// How many undeletable entries are skipped before deletion is no longer tried.
const UNDELETABLE_MAX: usize = 2;
/// The most kept znodes that an entry names, and the longest path among them.
const KEPT_MAX: usize = 10;
const KEPT_PATH_BYTES_MAX: usize = 200;

impl Assembler<'_> {
    /// Returns the writes of the history that belong to the transaction that completes the plan.
    pub fn history_ops(&self) -> Vec<Op> {
        let entry = self.entry();
        let number = self
            .progress
            .entry
            .number
            .unwrap_or_else(|| next_number(self.cluster, []));
        // The history has two rings (bounded lists) with one numbering: deployments and edits. A backup that
        // was written ahead has reserved the number with a provisional entry among the edits.
        let reserved = self
            .progress
            .entry
            .is_reserved(self.cluster)
            .then(|| entry_path(EDITS_PATH, number));
        let is_edit = matches!(self.operation.goal, Goal::Edit(_));
        // An edit does not create treekeeper's own znodes just to appear in the history.
        let is_listed = !is_edit || self.cluster.known_state().is_some() || entry.saved + entry.not_saved > 0;

        match reserved {
            // Complete the provisional entry in place; -1 matches any data version.
            Some(reserved) if !entry.kind.is_deployment() && !self.progress.entry.is_unrecordable => {
                vec![Op::Set(reserved, entry.to_bytes(), DataVersion(-1))]
            }
            None if !entry.kind.is_deployment()
                && is_listed
                && self.progress.entry.may_record(self.cluster) =>
            {
                self.recording(EDITS_PATH, number, &entry)
            }
            _ if is_edit => Vec::new(),
            // Any other sync is recorded among the deployments, and its provisional entry is removed.
            reserved => {
                let mut ops = self.recording(HISTORY_PATH, number, &entry);
                if let Some(reserved) = reserved
                    && !self.progress.entry.undeletable.contains(&number)
                {
                    ops.push(Op::delete_any(reserved));
                }
                ops
            }
        }
    }

    /// Returns the writes of the provisional entry, unless it exists.
    pub fn reserving_ops(&self) -> Vec<Op> {
        if self.progress.entry.is_reserved(self.cluster) {
            return Vec::new();
        }
        let Some(number) = self.progress.entry.number else {
            return Vec::new();
        };
        let entry = Entry {
            evicted: Vec::new(),
            ..self.provisional_entry()
        };
        self.recording(EDITS_PATH, number, &entry)
    }

    /// Returns the write that adds the evictions to the provisional entry.
    pub fn announcement(&self) -> Option<Op> {
        Some(Op::Set(
            self.progress.entry.reserved_entry(self.cluster)?,
            self.provisional_entry().to_bytes(),
            DataVersion(-1),
        ))
    }

    fn provisional_entry(&self) -> Entry {
        Entry {
            interrupted: true,
            ..self.entry()
        }
    }

    /// Returns the writes that add an entry to a ring.
    fn recording(&self, ring: &'static str, number: u64, entry: &Entry) -> Vec<Op> {
        let numbers = match ring {
            HISTORY_PATH => &self.cluster.history,
            _ => &self.cluster.edits,
        };

        let mut ops = Vec::new();
        if self.progress.entry.lacks_own_root {
            ops.push(Op::create_empty(OWN_PATH));
        }
        if numbers.is_none() {
            ops.push(Op::create_empty(ring));
        }
        ops.push(Op::Create(entry_path(ring, number), entry.to_bytes()));

        // Evict the oldest entries, unless the server has already refused several such deletes.
        if self.progress.entry.undeletable.len() <= UNDELETABLE_MAX {
            let numbers = numbers.clone().unwrap_or_else(BTreeSet::new);
            let evicted = history::entries_to_evict(&numbers, &self.progress.entry.undeletable);
            ops.extend(
                evicted
                    .into_iter()
                    .map(|number| Op::delete_any(entry_path(ring, number))),
            );
        }
        ops
    }

    /// Returns the history entry for a plan, including the changes that earlier attempts applied.
    fn entry(&self) -> Entry {
        let plan = &self.checked.plan;
        let counts = plan.counts();
        let before = self.progress.landed.counts;

        // While batches are applied, `/hosts` is paused and only the state knows the previous version.
        let from = if self.cluster.state.is_applying() {
            self.cluster.known_state().and_then(ClusterState::version_before)
        } else {
            self.cluster.version().ok()
        };
        let commit = match self.deployment {
            Some(deployment) => Some(deployment.versions.deployed_revision()),
            None => self.cluster.deployed(),
        };

        // Changes that were applied in parts, even by an earlier sync, can't be undone by a single plan.
        let is_whole = before == Counts::default() && !self.cluster.state.is_applying();
        let prepared_ms = self.lock.requested_at.as_millisecond() - self.progress.started.as_millisecond();
        let unsaved = self
            .progress
            .backup
            .report
            .as_ref()
            .and_then(|it| Some((it.not_saved, it.reason.as_ref()?)));
        let unsaved = unsaved.filter(|(_, why)| why.is_failure());

        // `path` is the directory of the files in the repository; `from_path` is set only if it has changed.
        let path = self.deployment.map(|it| it.versions.target_meaning().path);
        let recorded = self
            .cluster
            .known_state()
            .and_then(|state| Some(state.meaning.as_ref()?.path.clone()));

        Entry {
            from_path: recorded.filter(|recorded| path.as_ref().is_some_and(|path| path != recorded)),
            path,
            schema: HISTORY_SCHEMA,
            commit: commit.map(|it| it.as_str().to_owned()).unwrap_or_default(),
            from: from.map(|version| version.to_string()),
            at: utc(self.now),
            by: self.operation.context.actor.clone(),
            sync_id: self.operation.context.sync_id.clone(),
            kind: self.kind(),
            automatic: self.operation.options.admission.undoes.is_some(),
            created: counts.create + before.create,
            changed: counts.set + before.set,
            deleted: counts.delete + before.delete,
            acls: counts.acl
                + self
                    .progress
                    .landed
                    .acls
                    .iter()
                    .filter(|it| plan.acls.change_at(it).is_none())
                    .count(),
            // This is the digest of the plan that would undo the operation.
            inverse: if is_whole {
                self.progress.entry.inverse.clone()
            } else {
                None
            },
            prepared_ms,
            locked_ms: self.lock.since_ms,
            saved: self.progress.znodes_saved(),
            not_saved: unsaved.map_or(0, |(count, _)| count),
            not_saved_reason: unsaved.map(|(_, why)| why.to_string()),
            evicted: self.progress.store_changes.all_evicted(),
            interrupted: false,
            from_converged_ms: self.cluster.converged().map(|(_, at_ms)| at_ms),
            failed_on_hosts: self.failed_on_hosts(),
            kept: self.kept(),
        }
    }

    /// Returns the commit that the hosts could not deploy. Their reports of it end with this deployment.
    fn failed_on_hosts(&self) -> Option<String> {
        let failure = HostConvergence::of(self.cluster, &self.operation.context.hosts, self.now).failure?;
        (failure.blame == Blame::Commit).then(|| failure.commit.to_string())
    }

    /// Returns the first znodes that the plan would delete, but for other clients' znodes below them.
    fn kept(&self) -> Vec<String> {
        use SpareReason::{HoldsEphemeral, HoldsOwned, HoldsProtected};
        let spared = self.checked.plan.spared.iter();
        let parents = spared.filter(|it| matches!(it.reason, HoldsEphemeral | HoldsOwned | HoldsProtected));
        let paths = parents.map(|it| it.path.to_string());
        paths
            .filter(|path| path.len() <= KEPT_PATH_BYTES_MAX)
            .take(KEPT_MAX)
            .collect()
    }

    /// Returns the kind under which the history lists this operation.
    pub fn kind(&self) -> Kind {
        if self.operation.restored().is_some() {
            return Kind::Restore;
        }
        let Some(deployment) = self.deployment else {
            return Kind::Edit;
        };

        let policy = self.policy;
        let is_same = deployment.versions.is_in_hosts();

        if policy.intent == Intent::Rollback {
            Kind::Rollback
        } else if policy.overrides.force.is_set() {
            Kind::Forced
        } else if (!self.policy.overrides.overwrite.is_empty() || deployment.versions.only_prunes())
            && is_same
        {
            Kind::Repair
        } else if policy.intent != Intent::Repair || !is_same {
            Kind::Sync
        } else if self.operation.options.reverts.is_some() && self.progress.entry.may_record(self.cluster) {
            // A heal needs the ring of edits. Otherwise it is listed as a repair among the deployments,
            // whose stored format has no heals.
            Kind::Heal
        } else {
            Kind::Repair
        }
    }
}
