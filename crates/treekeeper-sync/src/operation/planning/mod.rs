//! Step 6: the plan, and the gates that need it.

mod acls;
mod adopted;
mod allowances;
mod approval;
mod checks;
mod closed_imports;
mod compare;
mod configsets;
mod conflicts;
mod deleted_acls;
mod directories;
mod drift;
mod edit;
mod ignored;
mod misreadings;
mod mounts;
mod newlines;
mod owned;
mod restore;
mod restored_acls;
mod reused_paths;
mod saved;
mod shared_json;
mod undone;

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::acl::{Acl, Identity};
use treekeeper_model::{Intent, LiveTree, ZnodePath};
use treekeeper_plan::{self as plan, Plan, WireSizes};

use self::configsets::SolrCheck;
use self::deleted_acls::AclWrites;
use super::evaluate::Subject;
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run};
use super::{EditOptions, Event, Mode, Outcome};
use crate::gate::Blocker;

pub use approval::approve;

/// A plan that has passed the gates, with the results of its checks.
#[derive(Default)]
pub struct CheckedPlan {
    pub plan: Arc<Plan>,
    pub solr: SolrCheck,
    /// The identities of `self` for the state, if the commit has ACL rules.
    pub identities: Option<Vec<String>>,
    /// The saved ACLs of the znodes that a restore puts back.
    pub restored_acls: BTreeMap<ZnodePath, Acl>,
    pub deleted_acls: AclWrites,
}

/// A plan before the decision about its blockers.
#[derive(Default)]
struct Draft {
    checked: CheckedPlan,
    known_identities: Vec<Identity>,
    blockers: Vec<Blocker>,
}

/// Computes the plan, and refuses it if anything blocks it; `Mode::Plan` only reports the blockers.
pub(crate) async fn plan(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &mut Subject<'_>,
    progress: &mut Progress<'_>,
) -> Result<CheckedPlan, End> {
    let operation = reading.operation;
    let mut draft = Draft::default();
    let mut unlimited = None;
    // The plan of an earlier attempt has been compared with the preview, and this one can only be smaller.
    let was_limited = progress.backup.is_limited;
    if !subject
        .deployment(reading)
        .is_some_and(|it| it.versions.only_notes())
    {
        let live = observe(run, reading, subject).await?;
        draft = make_draft(run, reading, subject, &live, progress).await?;
        progress.note_overwritten(&draft.checked.plan, &live, reading, subject);

        // No rollback is refused for its backup. It overwrites as little as it can instead.
        if progress.limit_rollback() {
            unlimited = Some(draft.checked.plan);
            draft = make_draft(run, reading, subject, &live, progress).await?;
            progress.note_overwritten(&draft.checked.plan, &live, reading, subject);
        }
    }
    let mut checked = draft.checked;
    let plan = Arc::clone(&checked.plan);
    progress.plan = Some(Arc::clone(&plan));

    let is_announced = reading.policy.intent == Intent::Rollback
        || (operation.restored().is_some() && progress.replans.count == 0);
    if operation.options.mode == Mode::Apply && is_announced {
        let batches = plan::batches(&plan, &progress.limits).unwrap_or_default();
        run.shell.log(Event::Planned(plan.concealed(), batches));
    }

    if let Some(restore) = operation.restored() {
        restore::warn_of_unknown_ownership(restore, &plan, &mut run.receipt);
        checked.restored_acls = restored_acls::saved_acls(restore, &plan, &draft.known_identities);
        restored_acls::warn_of_masked_acls(&plan, &checked.restored_acls, &mut run.receipt);
    }

    // Collect every blocker, so that the operator sees all of them at once.
    let mut blockers = checks::protected(&plan);
    let deployment = subject.deployment(reading);
    let over = match deployment {
        Some(deployment) => deployment.over_budget(&plan, &mut run.receipt),
        None => plan.over_budget(
            &operation.context.delete_budget,
            reading.policy.overrides.allow_delete,
        ),
    };
    blockers.extend(checks::losses(reading, deployment, &plan, over));
    blockers.extend(draft.blockers);
    if let Some(deployment) = deployment {
        blockers.extend(misreadings::check(run, deployment, &plan).await?);
    }
    blockers.extend(progress.backup_blocker());
    if operation.options.mode == Mode::Plan {
        run.receipt.blockers.extend(blockers);
    } else if !blockers.is_empty() {
        return Err(End::with(Outcome::Refused(blockers)));
    }
    if !was_limited {
        saved::check_reviewed(reading, [&plan, unlimited.as_ref().unwrap_or(&plan)], progress)?;
    }
    Ok(checked)
}

/// Returns whether the live tree already has all changes of an edit.
pub(crate) async fn is_edit_applied(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    edit: &EditOptions,
    progress: &mut Progress<'_>,
) -> Result<bool, End> {
    let subject = &mut Subject::Edit(edit);
    let live = observe(run, reading, subject).await?;
    let remaining = make_draft(run, reading, subject, &live, progress).await?;
    Ok(progress.plan.insert(remaining.checked.plan).is_empty())
}

async fn observe(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &mut Subject<'_>,
) -> Result<LiveTree, End> {
    let scope = match subject {
        Subject::Commit(commit) => compare::scope(run, reading, commit).await?,
        Subject::Edit(options) => edit::scope(options),
    };
    Ok(run.shell.observe(scope).await?)
}

/// Compares the live tree with the subject, and checks the changes against Solr, the ACLs and the drift.
async fn make_draft(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &mut Subject<'_>,
    live: &LiveTree,
    progress: &mut Progress<'_>,
) -> Result<Draft, End> {
    let mut plan = match subject {
        Subject::Commit(commit) => compare::changes(run, reading, commit, live).await?,
        Subject::Edit(options) => {
            // An edit does not keep the cache up to date.
            *run.cache = None;
            let mut plan = edit::plan(options, live).map_err(End::Failed)?;
            progress.record_unanswered(&plan, &run.receipt);
            plan.secret = reading.cluster.state.decrypted();
            plan
        }
    };

    let deployment = subject.deployment(reading);
    if let Some(deployment) = deployment
        && progress.backup.is_limited
    {
        deployment.keep_unsavable_drift(&mut plan, &mut run.receipt);
    }
    let solr = configsets::check(run, reading, deployment, &mut plan, live, progress).await?;
    let store_refusal = progress.backup.acl_refusal.as_deref();
    let acls = acls::check(run, reading, deployment, &mut plan, live, store_refusal).await?;
    let unclosed = closed_imports::check(run, reading.operation, &mut plan).await?;

    // A create carries its ACL, so batches must have room for the largest one.
    let bytes = |acl: &Arc<Acl>| WireSizes::acl_bytes(acl.0.iter().map(|it| (&*it.scheme, &*it.id)));
    let wire = &mut progress.limits.wire;
    wire.acl_bytes = plan
        .acls
        .created
        .values()
        .map(bytes)
        .fold(wire.acl_bytes, usize::max);

    let (plan, mut blockers) = match deployment {
        Some(deployment) => {
            deployment.warn_of_absent_ignored(&plan, run).await?;
            deployment.warn_of_ignored_in_old_roots(live, &mut run.receipt);
            deployment.report_allowances(&mut plan, &solr, &mut run.receipt);
            checks::check_sync(run, deployment, plan, live, progress)?
        }
        None => (checks::check_edit(reading, plan, live)?, Vec::new()),
    };
    blockers.extend(solr.blockers(&run.receipt));
    blockers.extend(acls.blockers);
    blockers.extend(unclosed);
    Ok(Draft {
        checked: CheckedPlan {
            plan,
            solr,
            identities: acls.identities,
            restored_acls: BTreeMap::new(),
            deleted_acls: acls.deleted,
        },
        known_identities: acls.known,
        blockers,
    })
}
