//! The plans that show the blockers and the consequences of a next step. None of them adds an override.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_convergence::agent::first;
use treekeeper_model::Intent;
use treekeeper_promotion::FailedChange;
use treekeeper_status::{Attempt, ClusterStatus, RollbackPlan, StatusInputs};
use treekeeper_sync::operation::{Mode, Receipt};
use treekeeper_sync::remedies::Command;

use super::admit::admit;
use super::runtime::Runtime;
use super::service::{Run, Service, Task};
use crate::admission::{SyncRequest, Trigger};

/// How long a plan may delay an answer for the sake of its next steps.
pub const PLAN_MAX: Duration = Duration::from_secs(5);

/// Plans a request without progress output; `None` if it is not admitted. A slow plan is cancelled.
pub async fn plan<S: Service>(
    service: &S,
    request: SyncRequest,
    trigger: &Trigger,
    run: &mut Run<'_, S>,
) -> Option<Receipt> {
    let request = SyncRequest {
        mode: Mode::Plan,
        is_fetched: true,
        ..request
    };
    let runtime = service.runtime();
    let cancel = &runtime.child(run.cancel);
    let updates = &S::unread_updates();
    let mut silent = Run::new(run.connection, updates, cancel);

    let planning = async {
        let admitted = Box::pin(admit(service, &request, trigger, &mut silent))
            .await
            .ok()?;
        Some(Box::pin(service.drive(Task::Sync(&request, &admitted.clearance), &mut silent)).await)
    };
    // The operation is cancelled and not dropped, so that it ends its git process and leaves the session usable.
    let timer = async {
        runtime.sleep(PLAN_MAX).await;
        runtime.cancel(cancel);
        pending().await
    };
    first(planning, timer).await
}

/// Adds what only git knows about an incident, unless that is known: the commits behind the failure, and whether the
/// next commit brings back a change that was rolled back.
pub async fn attribute(service: &impl Service, known: &mut StatusInputs) {
    let status = ClusterStatus::of(known);
    if status.failed_change().is_none()
        && let Some((since, failed)) = status.failed_range()
    {
        let found = service.failed_change(since, failed).await;
        known.recovery.change = Some(found.unwrap_or_else(|| FailedChange::unknown(since, failed)));
    }

    let compared = known.recovery.relapse.as_ref().map(|(compared, _)| compared);
    if let Some(comparison) = status.relapse_comparison()
        && compared != Some(&comparison)
    {
        let comparing = service.recurrence(&comparison);
        let recurrence = service.runtime().within(PLAN_MAX, comparing).await;
        known.recovery.relapse = Some((comparison, recurrence.and_then(Result::ok).flatten()));
    }
}

/// Plans the rollback from a failed tree that is live; `None` if there is no such tree, or no commit to return to.
pub async fn rollback<S: Service>(
    service: &S,
    status: &ClusterStatus,
    run: &mut Run<'_, S>,
) -> Option<RollbackPlan> {
    let target = status.failed_tree()?.last_good.as_ref()?;
    let request = SyncRequest {
        intent: Intent::Rollback,
        revision: Some(target.to_string()),
        ..SyncRequest::default()
    };

    // An attempt without a plan is recorded too, so that a daemon does not repeat it at once.
    let mut receipt = plan(service, request, &Trigger::Command, run)
        .await
        .unwrap_or_default();
    receipt.revision = Some(target.clone());
    Some(RollbackPlan {
        attempt: Arc::new(Attempt::of(&receipt, Command::Rollback)),
        reading: Arc::new(status.reading()?.clone()),
    })
}
