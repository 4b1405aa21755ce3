//! The requests that `solr` needs to check a plan. There are none unless the plan changes a configset.

use std::collections::BTreeSet;
use std::mem::take;

use treekeeper_model::code::Code;
use treekeeper_model::{Allowed, Failure, Intent, LiveTree, NAMED_MAX, ZnodePath, listed, printable};
use treekeeper_plan::{Change, Orphan, OrphanReason, Plan};
use treekeeper_solr::{
    BrokenConfigset, ChangedConfigsets, CheckRules, IndexQuery, Indexes, PlanEffect, SchemaCheck,
    SchemaFinding, abridged, layout,
};

use super::misreadings;
use crate::gate::Blocker;
use crate::operation::evaluate::Deployment;
use crate::operation::progress::Progress;
use crate::operation::read::Reading;
use crate::operation::run::{End, Run};
use crate::operation::{Receipt, ValidFiles};

/// The result of checking a plan against Solr's collections.
#[derive(Default)]
pub struct SolrCheck {
    pub effect: PlanEffect,
    /// Whether the findings rest on an earlier answer of Solr.
    pub is_repeated: bool,
    /// The names of the configsets for which an override has lifted a block.
    pub reindexed: Vec<String>,
    /// Why Solr could not read a file of the plan.
    oversized: Vec<String>,
}

/// Checks a plan against the collections, and asks Solr for their fields if a finding depends on them.
pub(crate) async fn check(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    deployment: Option<Deployment<'_>>,
    plan: &mut Plan,
    live: &LiveTree,
    progress: &Progress<'_>,
) -> Result<SolrCheck, End> {
    let operation = reading.operation;
    run.receipt.checks.reloads.clear();
    run.receipt.checks.schema_findings.clear();
    if operation.options.is_comparison {
        return Ok(SolrCheck::default());
    }

    if let Some(fault) = &operation.solr_fault {
        if !goes_back(reading) {
            let failure = Failure::new(fault.clone()).with_code(Code::CONFIGURATION).with_hint(
            "use Solr's own chroot in `zookeeper` and mount the files below /configs, or remove [solr]",
        );
            return Err(End::Failed(failure));
        }
        run.receipt
            .warn_once(format!("{fault}; reload the collections yourself"));
    }

    // Each further round has taken a configset out of the plan.
    let mut effect = loop {
        // A plan against a snapshot cannot read the collections, so its findings come from the trees alone.
        let changed = ChangedConfigsets::of(plan, live);
        let reads = if operation.redaction.is_none() {
            changed.reads(live)
        } else {
            None
        };
        let Some(reads) = reads else {
            run.receipt.warn_all(changed.unchecked_warnings(live));
            let mut effect = PlanEffect::default();
            if let Some(deployment) = deployment {
                let deployed = deployment.deployed_tree().map(|tree| &**tree);
                let rules = check_rules(reading, Some(deployment), plan);
                effect.schemas = changed.unchecked_schemas(live, deployed, deployment.desired, &rules);
                run.receipt.note_once(changed.unloaded_note(deployment.desired));
            }
            for schema in &mut effect.schemas {
                schema.assumes_index = operation.assumes_indexes;
            }
            if operation.assumes_indexes {
                block_introduced_faults(run, deployment, &mut effect).await?;
            }
            return Ok(SolrCheck::new(effect, None, &mut run.receipt));
        };

        let read = run.shell.online()?.read_collections(reads).await?;
        let effect = changed.effect(live, &read, &check_rules(reading, deployment, plan));
        if !deployment.is_some_and(|it| it.keep_used_configsets(plan, &effect.broken, &mut run.receipt)) {
            break effect;
        }
    };
    run.receipt.checks.reloads.clone_from(&effect.needed);
    // A reload that is left to another machine must not be promised.
    for reload in &mut run.receipt.checks.reloads {
        reload.automatic &= operation.may_reload();
    }
    run.receipt.warn_all(effect.warnings.drain(..));
    run.receipt.note_once(effect.unused_note());

    block_introduced_faults(run, deployment, &mut effect).await?;

    let mut indexes = None;
    let query = index_query(&effect);
    if !operation.may_reload() {
        // Only a commit is held to its indexes; `import` and `set` are not.
        indexes = deployment.and(query).as_ref().map(Indexes::without_solr);
    } else if let Some(mut query) = query {
        // A daemon that polls the same commit again may reuse Solr's recent answer.
        if operation.options.admission.is_poll && !progress.replans.needs_fresh_indexes {
            query.polled = deployment.map(|it| it.target.revision.clone());
        }
        indexes = Some(run.shell.online()?.read_indexes(query).await?);
    }
    Ok(SolrCheck::new(effect, indexes.as_ref(), &mut run.receipt))
}

/// Makes the faults block that the commit introduces into its configsets.
async fn block_introduced_faults(
    run: &mut Run<'_>,
    deployment: Option<Deployment<'_>>,
    effect: &mut PlanEffect,
) -> Result<(), End> {
    let checks = Vec::from_iter(effect.schemas.iter_mut().filter_map(|it| it.load.as_mut()));
    let candidates = Vec::from_iter(checks.iter().flat_map(|check| check.candidates()));
    let Some(deployment) = deployment else {
        return Ok(());
    };
    if candidates.is_empty() {
        return Ok(());
    }

    let of_earlier = |earlier: &ValidFiles| {
        Vec::from_iter(
            checks
                .iter()
                .flat_map(|check| check.candidates_in(&earlier.desired)),
        )
    };
    let verdicts = misreadings::introduced(run, deployment, &candidates, of_earlier).await?;
    let mut verdicts = verdicts.into_iter();
    for check in checks {
        check.block(&mut verdicts);
    }
    Ok(())
}

fn goes_back(reading: &Reading<'_>) -> bool {
    reading.policy.intent == Intent::Rollback || reading.operation.restored().is_some()
}

fn check_rules<'a>(
    reading: &'a Reading<'_>,
    deployment: Option<Deployment<'a>>,
    plan: &'a Plan,
) -> CheckRules<'a> {
    let admission = &reading.operation.options.admission;
    let mut reindexed = reading.policy.overrides.allow_reindex.clone();
    for entry in deployment.iter().flat_map(Deployment::allowances) {
        if let Allowed::Reindex(name) = &entry.allowed {
            reindexed.push(name.clone());
        }
    }

    CheckRules {
        generation: reading.cluster.known_state().map_or(0, |state| state.generation),
        removable: &reading.policy.overrides.remove_configset,
        automatic: reading.operation.owes_reloads(),
        goes_back: goes_back(reading),
        // The same commit, read with the same settings, only reverts drift.
        is_repair: deployment.is_some_and(|it| {
            it.cluster.current().as_ref() == Some(&it.target.revision) && !it.versions.is_other_meaning()
        }),
        reindexed,
        desired: deployment.map(|it| &**it.desired),
        last_loaded: admission
            .last_loaded
            .as_ref()
            .and_then(|commit| deployment?.tree_of(commit))
            .map(|tree| &**tree),
        secret: &plan.secret,
    }
}

/// Returns the question to Solr, if a finding depends on its indexes or its limits.
fn index_query(effect: &PlanEffect) -> Option<IndexQuery> {
    let dependent: Vec<_> = effect
        .schemas
        .iter()
        .filter(|schema| schema.needs_indexes())
        .collect();
    let reads_limits = !effect.large_files.is_empty();
    (reads_limits || !dependent.is_empty()).then(|| IndexQuery {
        reads_limits,
        collections: dependent
            .iter()
            .flat_map(|schema| schema.users.collections.clone())
            .collect(),
        is_advisory: dependent
            .iter()
            .all(|schema| !schema.may_block || schema.is_allowed),
        polled: None,
    })
}

/// Adds a configset's breaking changes to its reload. Without one, nothing could end a reindex, so it is only named.
fn owe_reindex(schema: &SchemaCheck, indexes: &Indexes, effect: &mut PlanEffect, receipt: &mut Receipt) {
    let changes = schema.breaking_changes(indexes);
    if let Some(owed) = effect.owed.iter_mut().find(|it| it.configset == schema.configset) {
        owed.breaking = changes;
        return;
    }

    let collections = Vec::from_iter(
        changes
            .iter()
            .flat_map(|it| it.collections.difference(&it.unconfirmed)),
    );
    if !collections.is_empty() {
        receipt.warn_once(format!(
            "{} may need a reindex, which only [solr] can track",
            printable(&listed(&collections, NAMED_MAX))
        ));
    }
}

impl SolrCheck {
    /// Completes the findings with Solr's answer.
    fn new(mut effect: PlanEffect, indexes: Option<&Indexes>, receipt: &mut Receipt) -> SolrCheck {
        let mut oversized = Vec::new();
        let limits = indexes.map_or(&[][..], |indexes| &indexes.limits);
        for file in take(&mut effect.large_files) {
            if file.may_block
                && let Some(excess) = file.excess(limits)
            {
                oversized.push(excess);
            } else if let Some(warning) = file.warning(limits) {
                receipt.warn_once(warning);
            }
        }
        let mut reindexed = Vec::new();
        for schema in take(&mut effect.schemas) {
            let mut findings = schema.findings(indexes);
            if schema.is_allowed && findings.iter().any(SchemaFinding::breaks_index) {
                let lifted = findings.iter_mut().filter(|finding| finding.breaks_index());
                lifted.for_each(|finding| finding.blocks = false);
                reindexed.push(schema.configset.name().to_owned());
                for owed in &mut effect.owed {
                    owed.awaits_reindex |= owed.configset == schema.configset;
                }
            }
            if let Some(indexes) = indexes
                && !findings.iter().any(SchemaFinding::breaks_index)
            {
                owe_reindex(&schema, indexes, &mut effect, receipt);
            }
            receipt.checks.schema_findings.extend(findings);
            receipt.note_once(indexes.and_then(|indexes| schema.unchecked_note(indexes)));
        }
        SolrCheck {
            effect,
            is_repeated: indexes.is_some_and(|indexes| indexes.is_repeated),
            reindexed,
            oversized,
        }
    }

    /// Returns the reasons for which the plan would break a collection.
    pub fn blockers(&self, receipt: &Receipt) -> impl Iterator<Item = Blocker> {
        let broken = self.effect.broken.iter().cloned().map(Blocker::ConfigsetInUse);
        let findings = receipt
            .checks
            .schema_findings
            .iter()
            .filter(|finding| finding.blocks);
        let oversized = self.oversized.iter().cloned().map(Blocker::TooLargeForSolr);
        let findings = abridged(findings).into_iter().map(|finding| {
            if finding.breaks_index() {
                Blocker::BreaksIndex(finding)
            } else {
                Blocker::Unloadable(finding)
            }
        });
        broken.chain(oversized).chain(findings)
    }
}

impl Deployment<'_> {
    /// Leaves the files that Solr's APIs wrote in mounted configsets. They are not drift.
    pub(crate) fn keep_api_files(&self, plan: &mut Plan) {
        let desired = self.desired;
        let (_, _, deletes) = plan.parts();
        let kept: BTreeSet<ZnodePath> = deletes
            .iter()
            .map(Change::path)
            .filter(|path| {
                layout::is_api_file(desired, path)
                    && !self.was_defined(path)
                    && !self.policy.overrides.overwrite.contains(path)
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

    /// Takes the configsets that are in use, and that a rollback's commit lacks, out of the plan; returns whether it did.
    fn keep_used_configsets(
        &self,
        plan: &mut Plan,
        broken: &[BrokenConfigset],
        receipt: &mut Receipt,
    ) -> bool {
        let desired = self.desired;
        let kept: Vec<_> = broken
            .iter()
            .filter(|broken| desired.tree.find(&broken.configset).is_none())
            .collect();
        if kept.is_empty() || self.policy.intent != Intent::Rollback {
            return false;
        }

        // Drift that is already kept must not be subtracted from the delete budget twice.

        let drift = take(&mut plan.kept_drift);
        plan.keep_drift(|path| kept.iter().any(|kept| path.is_within(&kept.configset)));
        plan.discount_kept_drift(desired);
        // A root that stays must remain known as an orphan.
        for root in self.possible_orphans() {
            let path = ZnodePath::root().join(&root);
            let znodes = plan
                .kept_drift
                .iter()
                .filter(|change| change.path().is_within(&path))
                .count();
            if znodes > 0 && plan.orphans.iter().all(|orphan| orphan.path != path) {
                plan.orphans.push(Orphan {
                    path,
                    znodes,
                    stays: OrphanReason::Collections,
                });
            }
        }
        plan.kept_drift = drift;

        for BrokenConfigset { configset, users, .. } in kept {
            let path = printable(configset.as_str());
            receipt.warn_once(format!(
                "the rollback keeps {path}, which is not in the target commit, because {users}"
            ));
        }
        true
    }
}
