//! The one rule for whether a sync has overtaken a read. A preview takes no lock, so another sync's writes can look
//! like drift, or like changes that the previewed commit would make.

use treekeeper_model::Failure;
use treekeeper_model::remedy::Retry;

use crate::operation::Depth;
use crate::operation::progress::Progress;
use crate::operation::run::{End, LastSync, Run};

/// How often a preview is computed while other syncs overtake it.
pub(crate) const ATTEMPTS_MAX: usize = 3;

/// The cause of a preview that was overtaken at every attempt.
pub const OVERTAKEN: &str = "other syncs kept changing the tree";

/// Returns whether a preview shows differences, and a sync has written since the operation first read the cluster.
pub(crate) async fn is_overtaken(run: &mut Run<'_>, progress: &Progress<'_>) -> Result<bool, Failure> {
    let operation = progress.operation;
    let has_differences = progress
        .plan
        .as_ref()
        .is_some_and(|plan| plan.has_differences() || !plan.kept_drift.is_empty());
    // A snapshot does not change.
    if !has_differences || operation.takes_lock() || operation.redaction.is_some() {
        return Ok(false);
    }

    let now = run.shell.read_cluster(Depth::Versions).await?;
    Ok(LastSync::of(&now) != run.first_read)
}

/// Returns the end of the last attempt. A comparison keeps its result, so that a status still answers.
pub(crate) fn give_up<T>(
    result: Result<T, End>,
    run: &mut Run<'_>,
    progress: &mut Progress<'_>,
) -> Result<T, End> {
    if progress.operation.options.is_comparison {
        run.receipt.is_overtaken = true;
        run.receipt
            .warn_once(format!("{OVERTAKEN}, so the differences may be their writes"));
        return result;
    }

    run.receipt = Default::default();
    progress.plan = None;
    let failure = Failure::new(format!("{OVERTAKEN} during this plan"));
    Err(End::Failed(failure.with_remedy(Retry::BetweenSyncs)))
}
