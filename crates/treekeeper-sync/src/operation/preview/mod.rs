//! The end of a plan or a dry run, which takes no lock and writes nothing.

mod server_check;

use treekeeper_model::remedy::Retry;

use super::evaluate::Subject;
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run};
use super::transactions::too_large_failure;
use super::{Depth, Failure, Mode, Outcome, gates, planning};
use crate::plan;
use crate::plan::saved::PlanBase;

/// How often a preview is computed while other syncs overtake it.
pub const ATTEMPTS_MAX: usize = 3;

/// Returns whether a plan may show other clients' writes, and a sync has written since the state was read.
pub async fn is_overtaken(run: &mut Run<'_>, progress: &Progress<'_>) -> bool {
    let Some(plan) = &progress.plan else {
        return false;
    };
    let is_of_commit = run
        .receipt
        .origins
        .as_ref()
        .is_some_and(|origins| !origins.has_drift());
    let has_other_writes = !plan.kept_drift.is_empty()
        || !plan.conflicts.is_empty()
        || !(plan.changes.is_empty() || is_of_commit);
    if !has_other_writes || progress.operation.redaction.is_some() {
        return false;
    }

    let now = run.shell.read_cluster(Depth::Versions).await;
    now.is_ok_and(|now| now.state.state().map(|state| state.generation) != run.first_generation)
}

/// Returns the end of a preview that a sync has overtaken at every attempt.
pub fn always_overtaken() -> End {
    End::Failed(
        Failure::new("other syncs kept changing the tree during this plan").with_remedy(Retry::BetweenSyncs),
    )
}

/// Computes the plan, and the number of transactions that it would take.
pub async fn show(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &mut Subject<'_>,
    progress: &mut Progress<'_>,
) -> Result<Outcome, End> {
    if let Subject::Edit(_) = subject {
        gates::check_edit(reading)?;
    }
    let checked = planning::plan(run, reading, subject, progress).await?;
    let plan = &checked.plan;

    let deployment = subject.deployment(reading);
    if let Some(deployment) = deployment {
        run.receipt.origins = deployment.origins(plan);
        run.receipt.needs_repair = deployment.options.mode == Mode::Plan
            && !plan.is_empty()
            && deployment.versions.is_already_deployed();
    }
    run.receipt.batches = plan::batches(plan, &progress.limits)
        .map_err(|too_large| End::Failed(too_large_failure(&too_large)))?;

    if let Some(deployment) = deployment {
        run.receipt.base = Some(PlanBase::new(
            deployment.target.repository.clone(),
            &reading.cluster,
        ));
        if reading.operation.checks_on_server {
            run.receipt.server_check =
                Some(server_check::check(run, reading, subject, &checked, progress).await?);
        }
    }
    Ok(Outcome::Planned)
}
