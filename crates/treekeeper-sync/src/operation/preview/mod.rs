//! The end of a plan or a dry run, which takes no lock and writes nothing.

pub(crate) mod overtaken;
mod server_check;

use treekeeper_plan::saved::PlanBase;
use treekeeper_plan::{self as plan, Origins};

use super::evaluate::Subject;
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run};
use super::transactions::too_large_failure;
use super::{Mode, Preview, gates, planning};

/// Computes the plan, and the number of transactions that it would take.
pub(crate) async fn show(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &mut Subject<'_>,
    progress: &mut Progress<'_>,
) -> Result<Preview, End> {
    if let Subject::Edit(_) = subject {
        gates::check_edit(reading)?;
    }
    let checked = planning::plan(run, reading, subject, progress).await?;
    let plan = &checked.plan;

    run.receipt.writes.batches = plan::batches(plan, &progress.limits)
        .map_err(|too_large| End::Failed(too_large_failure(&too_large)))?;
    let Some(deployment) = subject.deployment(reading) else {
        return Ok(Preview::default());
    };

    let origins = deployment.origins(plan);
    let has_drift = origins.as_ref().is_some_and(Origins::has_drift);
    let is_undeployed = !deployment.versions.is_already_deployed();
    let mut preview = Preview {
        origins,
        ignorable: if has_drift {
            deployment.ignorable(plan)
        } else {
            Vec::new()
        },
        needs_repair: deployment.options.mode == Mode::Plan && !plan.is_empty() && !is_undeployed,
        is_undeployed,
        base: Some(PlanBase::new(
            deployment.target.repository.clone(),
            &reading.cluster,
        )),
        server_check: None,
    };
    if reading.operation.checks_on_server {
        preview.server_check = Some(server_check::check(run, reading, subject, &checked, progress).await?);
    }
    Ok(preview)
}
