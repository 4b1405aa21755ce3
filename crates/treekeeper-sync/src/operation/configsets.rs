//! The requests that `solr` needs to check a plan. There are none unless the plan changes a configset.

use std::collections::BTreeSet;
use std::mem::take;

use super::{Operation, OperationStep, Request};
use crate::gate::Blocker;
use crate::model::{Intent, LiveTree, ZnodePath, printable};
use crate::plan::{Change, Plan};
use crate::solr::{
    Baseline, BrokenConfigset, ChangedConfigsets, CheckRules, IndexQuery, Indexes, PlanEffect, Znodes,
    abridged, layout,
};

/// A plan that waits for Solr's collections, and the result of checking them.
#[derive(Debug, Default)]
pub(super) struct ConfigsetState {
    waiting: Option<(Plan, Box<LiveTree>)>,
    changed: ChangedConfigsets,
    pub(super) effect: PlanEffect,
    /// Whether the findings rest on an earlier answer of Solr.
    is_repeated: bool,
    /// Why Solr could not read a file of the plan.
    oversized: Vec<String>,
}

impl Operation {
    /// Leaves the files that Solr's APIs wrote in mounted configsets. They are not drift.
    pub(super) fn keep_api_files(&self, plan: &mut Plan) {
        let Some(desired) = &self.files.desired else {
            return;
        };
        let commits: Vec<_> = self
            .cluster
            .current()
            .into_iter()
            .chain(self.interrupted_commits())
            .collect();
        let was_defined = |path: &ZnodePath| {
            commits
                .iter()
                .filter_map(|commit| self.tree_of(commit))
                .any(|old| old.tree.find(path).is_some())
        };

        let (_, _, deletes) = plan.parts();
        let kept: BTreeSet<ZnodePath> = deletes
            .iter()
            .map(Change::path)
            .filter(|path| {
                layout::is_api_file(desired, path)
                    && !was_defined(path)
                    && !self.options.policy.overrides.overwrite.contains(path)
            })
            .cloned()
            .collect();
        if !kept.is_empty() {
            // Remove the deletes from the plan and the delete budget like kept drift, but do not report them.
            plan.keep_drift(|path| kept.contains(path));
            plan.discount_kept_drift(desired);
            plan.kept_drift.clear();
        }
    }

    /// Reads the collections if the plan changes a configset, and then continues with the ACLs.
    pub(super) fn check_configsets(&mut self, plan: Plan, live: Box<LiveTree>) -> Request {
        self.configsets = ConfigsetState::default();
        self.receipt.reloads.clear();
        self.receipt.schema_findings.clear();
        if self.options.is_comparison {
            return self.check_acls(plan, live);
        }

        // A plan against a snapshot (`redaction`) cannot read the collections. Without any reads, the
        // findings come from the trees alone.
        let changed = ChangedConfigsets::of(&plan, &live);
        let reads = if self.redaction.is_none() {
            changed.reads(&live)
        } else {
            None
        };
        let Some(reads) = reads else {
            if let Some(desired) = &self.files.desired {
                let deployed = self.deployed_tree().map(|tree| &**tree);
                self.receipt.schema_findings =
                    changed.unchecked_findings(&live, deployed, desired, &plan.secret);
            }
            for warning in changed.unchecked_warnings(&live) {
                self.receipt.warn_once(warning);
            }
            return self.check_acls(plan, live);
        };

        self.configsets.changed = changed;
        self.configsets.waiting = Some((plan, live));
        self.request(OperationStep::ReadingCollections, Request::ReadCollections(reads))
    }

    /// Checks the plan against the collections, and asks Solr for their fields if a finding depends on them.
    pub(super) fn collections_read(&mut self, read: &Znodes) -> Request {
        let changed = take(&mut self.configsets.changed);
        let Some((plan, live)) = &self.configsets.waiting else {
            unreachable!("collections are read for a plan")
        };

        let admission = &self.options.admission;
        let target = self.commit.target.as_ref().map(|target| target.revision.clone());
        let automatic = self.context.follow_ups.reloads_solr && self.is_followed_up();
        let rules = CheckRules {
            generation: self.cluster.state.state().map_or(0, |state| state.generation),
            removable: &self.options.policy.overrides.remove_configset,
            automatic,
            goes_back: self.options.policy.intent == Intent::Rollback || self.restored().is_some(),
            // The same commit, read with the same settings, only reverts drift.
            is_repair: target.is_some() && target == self.cluster.current() && !self.is_other_meaning(),
            reindexed: &self.options.policy.overrides.allow_reindex,
            last_loaded: admission
                .last_loaded
                .as_ref()
                .and_then(|commit| self.tree_of(commit))
                .map(|tree| &**tree),
            secret: &plan.secret,
        };
        let mut effect = changed.effect(live, read, &rules);
        if let Some(request) = self.keep_used_configsets(&effect.broken) {
            return request;
        }

        let dependent: Vec<_> = effect
            .schemas
            .iter()
            .filter(|schema| automatic && schema.needs_indexes())
            .collect();
        let reads_limits = automatic && !effect.large_files.is_empty();
        let query = (reads_limits || !dependent.is_empty()).then(|| IndexQuery {
            reads_limits,
            collections: dependent
                .iter()
                .flat_map(|schema| schema.users.collections.clone())
                .collect(),
            is_advisory: dependent.iter().all(|schema| !schema.may_block),
            // A daemon that polls the same commit again may reuse Solr's recent answer.
            polled: if self.options.admission.is_poll {
                target
            } else {
                None
            },
        });

        self.receipt.reloads.clone_from(&effect.needed);
        for warning in effect.warnings.drain(..) {
            self.receipt.warn_once(warning);
        }
        self.receipt.note_once(effect.unused_note());
        self.configsets.effect = effect;
        match query {
            Some(query) => self.request(OperationStep::AskingSolr, Request::ReadIndexes(query)),
            None => self.indexes_read(None),
        }
    }

    /// Takes the configsets that are in use, and that a rollback's commit lacks, out of the plan, and checks it again.
    fn keep_used_configsets(&mut self, broken: &[BrokenConfigset]) -> Option<Request> {
        let desired = self.files.desired.clone()?;
        let kept: Vec<_> = broken
            .iter()
            .filter(|broken| desired.tree.find(&broken.configset).is_none())
            .collect();
        if kept.is_empty() || self.options.policy.intent != Intent::Rollback {
            return None;
        }

        // Drift that is already kept must not be subtracted from the delete budget twice.
        let (mut plan, live) = self.configsets.waiting.take()?;
        let drift = take(&mut plan.kept_drift);
        plan.keep_drift(|path| kept.iter().any(|kept| path.is_within(&kept.configset)));
        plan.discount_kept_drift(&desired);
        plan.kept_drift = drift;

        for BrokenConfigset { configset, users, .. } in kept {
            let path = printable(configset.as_str());
            self.receipt.warn_once(format!(
                "the rollback keeps {path}, which its commit lacks, because {users}"
            ));
        }
        Some(self.check_configsets(plan, live))
    }

    /// Completes the findings, and continues with the ACLs.
    pub(super) fn indexes_read(&mut self, indexes: Option<&Indexes>) -> Request {
        self.configsets.is_repeated = indexes.is_some_and(|indexes| indexes.is_repeated);
        let limits = indexes.map_or(&[][..], |indexes| &indexes.limits);
        for file in take(&mut self.configsets.effect.large_files) {
            if file.may_block
                && let Some(excess) = file.excess(limits)
            {
                self.configsets.oversized.push(excess);
            } else if let Some(warning) = file.warning(limits) {
                self.receipt.warn_once(warning);
            }
        }
        for schema in take(&mut self.configsets.effect.schemas) {
            self.receipt.schema_findings.extend(schema.findings(indexes));
            self.receipt
                .note_once(indexes.and_then(|indexes| schema.unchecked_note(indexes)));
        }
        let Some((plan, live)) = self.configsets.waiting.take() else {
            unreachable!("configsets are checked for a plan")
        };
        self.check_acls(plan, live)
    }

    /// Returns the reasons for which the plan would break a collection.
    pub(super) fn configset_blockers(&self) -> impl Iterator<Item = Blocker> {
        let broken = self
            .configsets
            .effect
            .broken
            .iter()
            .cloned()
            .map(Blocker::ConfigsetInUse);
        let findings = self
            .receipt
            .schema_findings
            .iter()
            .filter(|finding| finding.blocks);
        let oversized = self
            .configsets
            .oversized
            .iter()
            .cloned()
            .map(Blocker::TooLargeForSolr);
        broken
            .chain(oversized)
            .chain(abridged(findings).into_iter().map(Blocker::BreaksIndex))
    }

    /// Adds the findings that do not block to the warnings.
    pub(super) fn report_findings(&mut self) {
        let findings = self
            .receipt
            .schema_findings
            .iter()
            .filter(|finding| !finding.blocks && !finding.is_note());
        self.receipt
            .warnings
            .extend(abridged(findings).into_iter().map(|finding| finding.message));
    }

    /// Asks Solr for its state if a reload will follow a plan that has passed the gates, and continues with the hooks.
    pub(super) fn ask_solr_before_write(&mut self, plan: &Plan) -> Request {
        // Documents may have arrived since the earlier answer.
        if take(&mut self.configsets.is_repeated) {
            self.options.admission.is_poll = false;
            return self.reread_under_lock();
        }
        if self.configsets.effect.owed.is_empty() {
            return self.approve(plan);
        }
        let probes = take(&mut self.configsets.effect.probes);
        self.request(OperationStep::AskingSolr, Request::ReadBaseline(probes))
    }

    pub(super) fn baseline_read(&mut self, baseline: Baseline) -> Request {
        self.configsets.effect.note_baseline(&baseline);
        self.receipt
            .note_once(self.configsets.effect.untried_notes(&baseline));
        self.receipt.note_once(baseline.notes);
        self.approve(&self.plan.clone().unwrap_or_default())
    }
}
