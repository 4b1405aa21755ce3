//! The plans that show the blockers and the consequences of a next step. None of them adds an override.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::Intent;
use treekeeper_sync::exchange::agent::first;
use treekeeper_sync::operation::{Mode, Receipt};
use treekeeper_sync::remedies::Command;

use super::admit::admit;
use super::runtime::Runtime;
use super::service::{Run, Service, Task};
use crate::admission::{SyncRequest, Trigger};
use crate::promotion::FailedChange;
use crate::status::{Attempt, ClusterStatus, RollbackPlan};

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
    let mut silent = Run {
        connection: &mut *run.connection,
        updates: &S::unread_updates(),
        cancel,
    };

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

/// Returns the commits behind the cluster's failure, and asks git if no verdict has them.
pub async fn failed_change(service: &impl Service, status: &ClusterStatus) -> Option<FailedChange> {
    if let Some(known) = status.failed_change() {
        return Some(known.clone());
    }
    let (since, failed) = status.failed_range()?;
    service.failed_change(since, failed).await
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
