//! The changes of a sync: the difference between the live tree and the commit, without the drift that is kept.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::cluster::Phase;
use treekeeper_model::protect::Protection;
use treekeeper_model::{Allowed, DesiredTree, LiveTree, Revision, ZnodePath};
use treekeeper_plan::{self as plan, DiffCache, DiffOptions, Plan, Protections, TreeDigest};
use treekeeper_sources as layer;

use crate::gate;
use crate::operation::evaluate::earlier::IntermediateCommits;
use crate::operation::evaluate::{Deployment, Evaluated};
use crate::operation::read::Reading;
use crate::operation::run::{End, Run};
use crate::operation::{Event, Mode, Scope};

/// The maximum number of commits searched for a live value, newest first: each is evaluated under the lock.
const BETWEEN_MAX: usize = 50;

/// Returns the part of the live tree that a sync reads, which depends on the ownership rules of rolled-back commits.
pub(crate) async fn scope(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    commit: &mut Evaluated,
) -> Result<Scope, End> {
    while let Some(left) = commit.deployment(reading).unread_left() {
        commit.read_earlier(run, reading, left.clone()).await?;
        if commit.deployment(reading).tree_of(&left).is_none() {
            run.receipt.warn_once(format!(
                "{left:.12} cannot be read, so its [ownership] is not honored"
            ));
        }
    }

    while let Some(earlier) = commit.deployment(reading).unread_for_directories() {
        commit.read_earlier(run, reading, earlier).await?;
    }

    // Only the deployed commit itself shows which `[[allow]]` entries are used, and what it ignored in a renamed root.
    let deployment = commit.deployment(reading);
    if (!deployment.declared_allowances().is_empty() || !deployment.renamed_roots().is_empty())
        && let Some(deployed) = commit.deployment(reading).first_unread(reading.cluster.current())
    {
        commit.read_earlier(run, reading, deployed).await?;
    }

    let deployment = commit.deployment(reading);
    if deployment.options.mode != Mode::Plan && !run.logged.resync {
        run.logged.resync = true;
        // At an equal version the tree is only compared.
        if !deployment.versions.is_in_hosts() {
            run.shell.log(Event::Resyncing);
        }
    }

    Ok(deployment.read_scope())
}

/// Computes the changes. They show which earlier commits are needed, and are computed again after each is read.
pub(crate) async fn changes(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    commit: &mut Evaluated,
    live: &LiveTree,
) -> Result<Plan, End> {
    loop {
        let mut plan = commit.deployment(reading).diff(live, run.cache.as_mut());
        if let Some(revision) = needed_commit(run, reading, commit, &plan, live) {
            commit.read_earlier(run, reading, revision).await?;
            continue;
        }

        let deployment = commit.deployment(reading);
        plan.secret = deployment.secret_paths();
        plan.uncompared = deployment.uncompared(deployment.desired);
        deployment.keep_api_files(&mut plan);
        deployment.settle_drift(&mut plan, live);
        deployment.put_back_adopted(&mut plan, live);
        deployment.discount_undone(&mut plan, live);
        deployment
            .check_shared_json(&mut plan, &mut run.receipt)
            .map_err(End::Failed)?;
        run.receipt.checks.repository_on_drift = deployment.repository_on_drift();
        run.receipt.checks.only_prunes = deployment.versions.only_prunes();
        run.receipt.checks.removes_added_roots =
            !deployment.policy.overrides.prune_roots && deployment.removes_added_roots(live);

        // A commit that the sync skips may contain the live side of a conflict.
        if plan.refused_conflicts.is_empty() || deployment.earlier_trees().is_empty() {
            return Ok(plan);
        }
        let ends = deployment.between_ends();
        let Some((deployed, target)) = ends.clone() else {
            return Ok(plan);
        };
        if commit.earlier.between.ends != ends {
            let commits = run.shell.list_between(deployed, target, BETWEEN_MAX).await?;
            commit.earlier.between = IntermediateCommits { ends, commits };
        } else if let Some(skipped) = deployment.first_unread(commit.earlier.between.commits.clone()) {
            commit.read_earlier(run, reading, skipped).await?;
        } else {
            return Ok(plan);
        }
    }
}

/// Returns an earlier commit that must be read before this plan can be judged.
fn needed_commit(
    run: &Run<'_>,
    reading: &Reading<'_>,
    commit: &mut Evaluated,
    plan: &Plan,
    live: &LiveTree,
) -> Option<Revision> {
    let deployment = commit.deployment(reading);

    // Earlier commits are not needed if nothing has to be backed up or told from drift, unless znodes are
    // unreadable or edits of files under `[ownership]` may need a warning.
    if plan.changes.is_empty() && plan.denied.is_empty() && !deployment.has_owned_files() {
        return None;
    }

    // If undoing the plan yields the tree digest in the state, that is the deployed tree, and git need not be read.
    if (run.cache.is_none() || deployment.is_deployed_commit_dropped())
        && let Some(deployed) = deployment.first_unread(reading.cluster.current())
        && let Some(tree) = deployment.proved_deployed(plan, live)
    {
        commit.earlier.trees.insert(deployed, Some(Arc::new(tree)));
    }
    commit.deployment(reading).unread_origin()
}

impl Deployment<'_> {
    /// Returns the part of the live tree to read, as far as the commits that were read so far determine it.
    pub(crate) fn read_scope(&self) -> Scope {
        let ownership = self.with_left_ownership(self.desired).ownership;
        self.sync_scope().ignoring(&ownership)
    }

    fn sync_scope(&self) -> Scope {
        let desired = self.desired;
        if let Some(within) = &self.options.within {
            return Scope::new(vec![within.clone()], Vec::new());
        }
        let mut orphans = self.possible_orphans();
        orphans.extend(self.rolled_back_roots());
        Scope::of_roots(desired.roots.keys().chain(&orphans).map(AsRef::as_ref))
    }

    /// Compares the live tree with the desired tree.
    fn diff(&self, live: &LiveTree, cache: Option<&mut DiffCache>) -> Plan {
        let protections = &gate::protections(&self.context.protect, &self.files.protect, self.cluster);
        let desired = &self.planned_tree(self.desired);
        // Orphans are roots that only earlier commits define. `--prune-roots` deletes them all, and
        // a rollback deletes those that the undone syncs created.
        let mut prune = self.undone_roots(live);
        let is_allowed = |root: &str| {
            self.allowances()
                .any(|entry| entry.allowed == Allowed::Prune(ZnodePath::root().join(root)))
        };
        prune.extend(
            self.possible_orphans()
                .into_iter()
                .filter(|root| self.policy.overrides.prune_roots || is_allowed(root)),
        );
        let deployed_roots = match self.options.within {
            Some(_) => BTreeSet::new(),
            None => self.possible_orphans(),
        };
        let diff_options = DiffOptions {
            deployed_roots,
            prune,
            removed_files: self.removed_files(live),
            within: self.options.within.clone(),
            protections: self.protections(protections),
            ..DiffOptions::default()
        };

        match cache {
            Some(cache) if self.redaction.is_none() => {
                let plan = plan::diff_cached(desired, live, &diff_options, cache);
                debug_assert_eq!(plan, plan::diff(desired, live, &diff_options), "memory is true");
                plan
            }
            _ => plan::diff(desired, live, &diff_options),
        }
    }

    /// Returns the protections for the plan, once the deployed commit's tree is known.
    pub(crate) fn protections(&self, globs: &[Protection]) -> Option<Protections> {
        let deployed = match self.cluster.deployed() {
            _ if globs.is_empty() => return None,
            Some(_) => Arc::clone(self.deployed_tree()?),
            None => Arc::new(layer::read(&[], &self.options.rules).0?),
        };
        let globs = globs.to_vec();
        Some(Protections { globs, deployed })
    }

    /// Returns the deployed commit's tree if the live tree has no drift, which the digest in the state proves.
    ///
    /// Evaluating a second commit would nearly double the time of a one-shot sync; a daemon has it in memory.
    fn proved_deployed(&self, plan: &Plan, live: &LiveTree) -> Option<DesiredTree> {
        let state = self.cluster.known_state()?;
        // The plan does not cover unreadable znodes, and the digest does not cover decrypted data.
        let is_partial =
            self.redaction.is_some() || !plan.denied.is_empty() || !self.secret_paths().is_empty();
        if is_partial || state.phase != Phase::Clean {
            return None;
        }

        let recorded = state.commit.as_ref().and(state.tree_sha256.as_ref())?;
        let undone = plan::undone(self.desired, plan, live)?;
        // The two trees share most subtrees, and so their digests.
        self.versions.digest.map(TreeDigest::force);
        TreeDigest::of(&undone).is_recorded_as(recorded).then_some(undone)
    }
}
