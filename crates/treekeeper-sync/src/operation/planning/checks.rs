//! The checks of a plan that need no request.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::cluster::{Rollout, named_canaries};
use treekeeper_model::code::Code;
use treekeeper_model::protect::Protection;
use treekeeper_model::{DesiredTree, Failure, Intent, LiveTree, NAMED_MAX, RootScope, listed, printable};
use treekeeper_plan::{self as plan, Change, OrphanReason, OverBudget, Plan, Secrets, TakeoverLosses};
use treekeeper_secrets::Redaction;

use super::saved;
use crate::gate::{self, Blocker, UndoneChange, Withheld};
use crate::operation::evaluate::Deployment;
use crate::operation::progress::Progress;
use crate::operation::read::Reading;
use crate::operation::read::unusable::reserved_for_hosts;
use crate::operation::run::{End, Run};
use crate::operation::types::denial;
use crate::operation::{Event, Mode, Receipt};

/// Checks the plan of a sync, and adds its warnings to the receipt.
pub(super) fn check_sync(
    run: &mut Run<'_>,
    deployment: Deployment<'_>,
    mut plan: Plan,
    live: &LiveTree,
    progress: &mut Progress<'_>,
) -> Result<(Arc<Plan>, Vec<Blocker>), End> {
    let Deployment {
        options,
        context,
        desired,
        cluster,
        ..
    } = deployment;
    deployment.warn_of_unknown_drift(&plan, &mut run.receipt);
    // Earlier batches may have written those znodes already.
    if progress.batches.is_none() {
        deployment.warn_of_idle_overwrites(&plan, &mut run.receipt);
    }
    deployment.warn_of_skipped_canaries(&mut run.receipt);
    deployment.warn_of_named_failure(&mut run.receipt);
    run.receipt.warn_all(deployment.recurrence_warnings());

    // Drift is judged first, while the plan's data are still redacted like those of the live tree.
    let drift = deployment.refused_drift(&plan, live);
    if let Some(redaction) = deployment.redaction {
        // The plan was made against a snapshot's hashes, so put the real new data back.
        plan = clear(plan, desired, redaction);
    }
    let protections = gate::protections(&context.protect, &deployment.files.protect, cluster);
    let plan = complete(plan, live, Some(desired), &protections)?;
    deployment.warn_of_unread(&plan, &mut run.receipt);
    let drift = drift.or_else(|| deployment.refused_conflicts(&plan, live));

    if let Some(saved) = &progress.operation.saved {
        saved::check(saved, deployment, &plan.concealed(), live, progress)?;
    }
    check_obstacles(&plan)?;

    match options.mode {
        // The history entry records the digest of the plan that would undo this one.
        Mode::Apply => {
            progress.entry.inverse = Some(plan::inverse_digest(
                &plan,
                live,
                Secrets::Masked(&context.secrets),
            ))
        }
        Mode::Plan => run.receipt.checks.last_writes = plan::last_writes(&plan, live),
        Mode::DryRun => {}
    }
    if let Some(failure) = deployment.replaces_decrypted(&plan) {
        return Err(End::Failed(failure));
    }

    super::shared_json::warn_of_removed_objects(&plan, &mut run.receipt);
    deployment.warn_of_leftovers(&plan, live, &mut run.receipt);
    deployment.warn_of_undecrypted_files(&mut run.receipt);
    run.receipt
        .warn_all(super::mounts::warnings(&plan, desired, live));
    deployment.warn_of_idle_settings(run);
    deployment.warn_of_final_newlines(&plan, live, &mut run.receipt);
    deployment.warn_of_owned_edits(&plan, live, run);
    deployment.log_files(run);
    let skipped = deployment
        .linked_directory()
        .or_else(|| deployment.skipped_layer_file(&plan));
    Ok((plan, drift.into_iter().chain(skipped).collect()))
}

/// Checks the plan of an edit.
pub(super) fn check_edit(reading: &Reading<'_>, plan: Plan, live: &LiveTree) -> Result<Arc<Plan>, End> {
    let cluster = &reading.cluster;
    let protections = gate::protections(&reading.operation.context.protect, &[], cluster);
    let plan = complete(plan, live, None, &protections)?;
    check_obstacles(&plan)?;

    if plan
        .changes
        .iter()
        .any(|change| change.path().is_within(cluster.hosts_path.path()))
    {
        return Err(End::Failed(reserved_for_hosts(cluster)));
    }
    Ok(plan)
}

/// Adds the facts that masking and the gates need; fails if the plan depends on an unreadable znode.
fn complete(
    mut plan: Plan,
    live: &LiveTree,
    desired: Option<&DesiredTree>,
    protections: &[Protection],
) -> Result<Arc<Plan>, End> {
    // Masking needs the neighbors: a sibling such as `name` can mark a znode as secret.
    plan.note_neighbors(live, desired);
    plan.protected = plan::protected(&plan, protections);
    if !plan.denied.is_empty() {
        return Err(End::Failed(denial::unread(&plan.denied)));
    }

    for orphan in &mut plan.orphans {
        if protections.iter().any(|it| it.glob.matches(&orphan.path)) {
            orphan.stays = OrphanReason::Protected;
        }
    }
    // Find other treekeeper clusters inside this tree whose version or state the plan would change.
    plan.nested = plan::nested(&plan, live);
    Ok(Arc::new(plan))
}

fn check_obstacles(plan: &Plan) -> Result<(), End> {
    match plan.obstacles.first() {
        Some(obstacle) => Err(End::Failed(
            Failure::new(plan::display::obstacle_text(obstacle)).with_code(Code::OBSTACLE),
        )),
        None => Ok(()),
    }
}

/// Returns a blocker for each protected glob that the plan's deletions match.
pub(crate) fn protected(plan: &Plan) -> Vec<Blocker> {
    let mut blockers: Vec<Blocker> = Vec::new();
    for found in &plan.protected {
        let same = blockers.iter_mut().find_map(|blocker| match blocker {
            Blocker::Protected { more, protection, .. } if *protection == found.by => Some(more),
            _ => None,
        });
        match same {
            Some(more) => *more += 1,
            None => blockers.push(Blocker::Protected {
                path: found.path.as_str().to_owned(),
                more: 0,
                protection: found.by.clone(),
            }),
        }
    }
    blockers.extend(plan.nested.iter().cloned().map(Blocker::OtherCluster));
    blockers
}

/// Returns the blockers for deletions that are not protected but need an explicit grant.
pub(crate) fn losses(
    reading: &Reading<'_>,
    deployment: Option<Deployment<'_>>,
    plan: &Plan,
    over: Vec<OverBudget>,
) -> Vec<Blocker> {
    let granted = reading.policy.overrides.allow_delete;

    let unmanaged = deployment
        .and_then(|deployment| deployment.not_taken_over(plan))
        .filter(|unmanaged| unmanaged.allowance() > granted.unwrap_or(0));
    let over = over.into_iter().map(Blocker::TooManyDeletes);
    over.chain(unmanaged.map(Blocker::NotTakenOver)).collect()
}

impl Deployment<'_> {
    /// Returns the plan's deletions in top-level znodes and mounts that treekeeper does not manage yet.
    fn not_taken_over(&self, plan: &Plan) -> Option<TakeoverLosses> {
        if plan.losses.is_empty() {
            return None;
        }
        let state = self.cluster.known_state();
        let roots = state.iter().flat_map(|state| state.roots.iter());
        let orphans = state.iter().flat_map(|state| &state.orphans);
        let orphans = orphans.filter(|orphan| !self.is_returning_file(orphan));
        let shared: BTreeSet<&str> = plan
            .changes
            .iter()
            .filter_map(|change| self.root_of_foreign(change))
            .collect();
        let managed = roots
            .chain(orphans)
            .map(String::as_str)
            .filter(|root| !shared.contains(root));

        let taken_over = self.policy.overrides.take_over.iter();
        let taken_over = taken_over.filter_map(|root| root.prefixes().next_back());
        let mut losses = TakeoverLosses::of(plan, &managed.chain(taken_over).collect())?;
        losses.has_orphan = state.is_some_and(|state| {
            let mut roots = losses.roots.iter();
            roots.any(|root| {
                state.orphans.contains(&root.as_str()[1..])
                    || state.shared_roots.contains(&root.as_str()[1..])
            })
        });
        Some(losses)
    }

    /// Warns of rules that check nothing, and of ignored definitions.
    fn warn_of_idle_settings(&self, run: &mut Run<'_>) {
        let desired = self.desired;
        run.receipt.warn_all(self.files.validated.idle.iter().cloned());
        // A daemon, which has a cache, plans too often to walk the tree each time.
        if run.cache.is_none() && self.options.mode != Mode::Apply {
            for (path, rule) in desired.ownership.ignored_in(&desired.tree) {
                run.receipt
                    .warn_once(format!("{} [{}]", rule.overriding(&path), Code::IGNORED_ZNODE));
            }
        }
    }

    /// Warns of one-line values that an editor has probably ended with a newline.
    fn warn_of_final_newlines(&self, plan: &Plan, live: &LiveTree, receipt: &mut Receipt) {
        // A snapshot does not show how a redacted value ends.
        if self.redaction.is_some() && !self.is_against_base() {
            return;
        }
        let unexpected = super::newlines::unexpected(plan, live);
        let paths: Vec<_> = unexpected.iter().map(|path| printable(path.as_str())).collect();
        if !paths.is_empty() {
            receipt.warn_once(format!(
                "the one-line value of {} gains a final newline, which the application may treat as data; \
                 remove the newline if an editor added it",
                listed(&paths, NAMED_MAX)
            ));
        }
    }

    fn log_files(&self, run: &mut Run<'_>) {
        if run.logged.files || self.options.mode == Mode::Plan {
            return;
        }
        run.logged.files = true;
        let dry_run = self.options.mode == Mode::DryRun;
        let files = Arc::clone(&self.files.names);
        if !files.is_empty() {
            run.shell.log(Event::Importing { files, dry_run });
        }
    }

    /// Warns if the target has failed before, and is deployed only because the operator has named it.
    fn warn_of_named_failure(&self, receipt: &mut Receipt) {
        if let Some(Withheld { commit, why, .. }) = &self.options.admission.named_failure
            && *commit == self.target.revision
            && self.cluster.current().as_ref() != Some(commit)
        {
            receipt.warn_once(format!(
                "{commit:.12} is accepted because its id was specified, although {why}"
            ));
        }
    }

    /// Returns the change that the last rollback has undone, unless it has failed or this sync cannot bring it back.
    pub(crate) fn change_undone_by_hand(&self) -> Option<UndoneChange> {
        let change = UndoneChange::of_last_rollback(self.cluster)?;
        let has_failed = self
            .options
            .admission
            .undone
            .iter()
            .any(|it| it.failed == change.failed);
        let goes_forward = self.policy.intent != Intent::Rollback && self.target.revision != change.since;
        (goes_forward && !has_failed).then_some(change)
    }

    /// Returns a warning for each commit whose undone znodes this one brings back, unless that gets it refused.
    pub(crate) fn recurrence_warnings(&self) -> Vec<String> {
        let is_held = self.options.admission.holds_recurrence_in(&self.target.revision)
            && self.recurrences.iter().any(|recurrence| recurrence.is_whole);
        if is_held {
            return Vec::new();
        }

        let failed = self.recurrences.iter().flat_map(|recurrence| &recurrence.changes);
        let failed = failed.map(|change| format!("{change}, which is part of a deployment that failed here"));
        let by_hand = self
            .rollback_recurrence
            .iter()
            .flat_map(|recurrence| &recurrence.changes);
        let by_hand = by_hand.map(|change| format!("{change}, which was rolled back"));
        failed
            .chain(by_hand)
            .map(|change| format!("this commit reintroduces {change}"))
            .collect()
    }

    /// Returns the order in which hosts deploy the commit, if that is configured and their version changes.
    pub fn rollout(&self) -> Option<Rollout> {
        if self.versions.is_in_hosts() {
            return None;
        }
        self.context
            .hosts
            .rollout(&self.versions.deployed_revision(), self.cluster)
    }

    /// Warns of canaries that will not deploy the commit first.
    fn warn_of_skipped_canaries(&self, receipt: &mut Receipt) {
        let Some(rollout) = self.rollout() else {
            return;
        };
        if !rollout.skipped.is_empty() {
            let canaries = named_canaries(&rollout.skipped);
            let verb = if rollout.skipped.len() == 1 { "is" } else { "are" };
            receipt.warn_once(format!("skipping {canaries}, which {verb} offline"));
        }
        if self.context.hosts.are_canaries_drained(self.cluster) {
            let warning = "every canary is drained, so all hosts deploy this version at once";
            receipt.warn_once(warning.to_owned());
        }
    }
}

/// Replaces the redacted data in a plan by the data that would be sent. Of the live data, only the parts that differ
/// stay redacted.
fn clear(mut plan: Plan, desired: &DesiredTree, redaction: &Redaction) -> Plan {
    for change in &mut plan.changes {
        let Some(id) = desired.tree.find(change.path()) else {
            continue;
        };
        let clear = &desired.tree.content(id).data;
        match change {
            Change::Create { data, .. } => *data = clear.clone(),
            Change::Set { path, data, old, .. } => {
                *old = redaction.beside(old, clear).into();
                let scope = desired.root_of(path).and_then(|root| desired.roots.get(root));
                *data = match scope {
                    _ if plan.merged.contains_key(path) => redaction.beside(data, clear).into(),
                    Some(RootScope::Add) if !desired.is_mounted(path) => plan::added(old, clear),
                    _ => clear.clone(),
                };
                if let Some(keys) = desired.ownership.keys_at(path) {
                    *data = keys.merge(data, old);
                }
            }
            Change::Delete { .. } => {}
        }
    }
    plan
}
