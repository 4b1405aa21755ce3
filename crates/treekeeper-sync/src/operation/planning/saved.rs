//! Applying a plan that was saved or previewed: exactly its operations, or none of them.
//!
//! It takes the same steps as a sync, with the same gates and the same lock; the plan made under the lock is only
//! compared with the saved plan. Every difference is reported, and there is no replanning.

use treekeeper_model::{LiveTree, printable};
use treekeeper_plan::Plan;
use treekeeper_plan::saved::{Remaining, SavedPlan};

use crate::operation::evaluate::Deployment;
use crate::operation::progress::Progress;
use crate::operation::read::Reading;
use crate::operation::run::End;
use crate::operation::types::stale::conflict_words;
use crate::operation::{Outcome, Stale};

/// Ends the operation unless one of these plans, and the cluster, are as the operator's preview showed them.
pub(crate) fn check_reviewed(
    reading: &Reading<'_>,
    plans: [&Plan; 2],
    progress: &Progress<'_>,
) -> Result<(), End> {
    let Some(reviewed) = &reading.operation.options.reviewed else {
        return Ok(());
    };
    // A tree is never left between two commits.
    let is_begun = progress.batches.is_some() || reading.marker_stands();
    let is_shown = |plan: &&Plan| reviewed.shows(&reading.cluster, plan, &reading.operation.context.secrets);
    if is_begun || !reading.operation.takes_lock() || plans.iter().any(is_shown) {
        return Ok(());
    }
    Err(End::with(Outcome::Stale(Stale {
        items: Vec::new(),
        is_done: false,
        is_begun: false,
    })))
}

/// Ends the operation if the plan that was made now is not the saved one.
pub(crate) fn check(
    saved: &SavedPlan,
    deployment: Deployment<'_>,
    plan: &Plan,
    live: &LiveTree,
    progress: &mut Progress<'_>,
) -> Result<(), End> {
    let cluster = deployment.cluster;

    // Once batches are applied, our own marker has changed `/hosts` and the state.
    let is_begun = progress.batches.is_some();
    let (remaining, mut items) = if is_begun {
        (Remaining::Rest, Vec::new())
    } else {
        (Remaining::Whole, saved.stale_cluster(cluster))
    };
    items.extend(saved.stale_tree(plan, live, remaining, &deployment.context.secrets));
    if let Some((place, cause)) = progress.replans.saved_conflict.take()
        && !items.iter().any(|items| items.path == printable(place.as_str()))
    {
        items.push(conflict_words(&place, &cause));
    }
    if items.is_empty() {
        return Ok(());
    }

    let is_at_target = cluster
        .version()
        .is_ok_and(|version| version.is(&deployment.target.revision))
        && !cluster.state.is_applying();
    let is_done = plan.is_empty() && plan.obstacles.is_empty() && is_at_target;
    Err(End::with(Outcome::Stale(Stale {
        items,
        is_done: is_done && !is_begun,
        is_begun,
    })))
}
