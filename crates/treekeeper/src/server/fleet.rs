//! The API about all clusters: their view, their plans, approvals and promotions.

use std::sync::Arc;

use axum::Extension;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use treekeeper_core::access::{Action, Denial, judge};
use treekeeper_core::model::Revision;
use treekeeper_core::operation::Failure;
use treekeeper_core::promotion::Grant;
use treekeeper_core::report::conclusion::ActionState;
use treekeeper_core::report::fleet::FleetReport;
use treekeeper_core::report::fleet_plan::FleetPlan;
use treekeeper_core::report::reply::Reply;

use super::gate::Caller;
use super::orders::{Given, REASON_MAX, Sent, check_reason, parsed};
use super::{Site, answer};
use crate::app::grant::{GrantRequest, stage_named};
use crate::app::{Kind, Problem};
use crate::controller::Cluster;

/// The clusters and the commit to plan.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Planned {
    /// Only the clusters of this stage.
    pub(super) stage: Option<String>,
    /// A commit id, instead of the newest commit.
    pub(super) commit: Option<String>,
}

/// The body of `approve` and `promote`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Granted {
    stage: String,
    /// A commit id of at least 7 digits.
    commit: String,
    /// Why; it is kept in the audit log, and required for a promotion.
    #[schemars(length(max = REASON_MAX))]
    reason: Option<String>,
}

/// Returns the view of the stages that the caller may see.
pub(super) async fn view(
    Extension(site): Extension<Arc<Site>>,
    Extension(caller): Extension<Caller>,
) -> Response {
    answer::json(StatusCode::OK, &Reply::ok(site.fleet_report(&caller)))
}

/// Returns the plans of a commit, with identical ones folded.
pub(super) async fn plan(
    Extension(site): Extension<Arc<Site>>,
    Extension(caller): Extension<Caller>,
    planned: Result<Query<Planned>, QueryRejection>,
) -> Response {
    let Ok(Query(planned)) = planned else {
        return answer::problem(&Problem::usage("`stage` and `commit` may each be given once"));
    };
    match site.fleet_plan(&caller, &planned).await {
        Ok((_, plan)) => answer::json(StatusCode::OK, &Reply::ok(plan)),
        Err(problem) => answer::problem(&problem),
    }
}

/// Approves a commit for a stage.
pub(super) async fn approve(sent: Sent) -> Response {
    grant(sent, Grant::Approve)
        .await
        .unwrap_or_else(|problem| answer::problem(&problem))
}

/// Sends a commit to a stage past its gates.
pub(super) async fn promote(sent: Sent) -> Response {
    grant(sent, Grant::Promote)
        .await
        .unwrap_or_else(|problem| answer::problem(&problem))
}

async fn grant((Extension(site), Extension(caller), body): Sent, grant: Grant) -> Result<Response, Problem> {
    let Granted {
        stage,
        commit,
        reason,
    } = parsed(&body)?;
    check_reason(reason.as_deref())?;
    let action = match grant {
        Grant::Approve => Action::Approve,
        Grant::Promote if reason.as_deref().unwrap_or_default().trim().is_empty() => {
            return Err(Problem::usage("a promotion requires a reason"));
        }
        Grant::Promote => Action::Promote,
    };
    let index = site.permitted_stage(&caller, &stage, action)?;
    let by = caller.holder.map(|holder| holder.name).unwrap_or_default();
    let request = GrantRequest {
        grant,
        stage: index,
        commit: site.fleet.commit(&commit).await?,
        by,
        reason,
    };
    let entry = site.fleet.grant(request).await?;
    let problem = match entry.state {
        ActionState::Succeeded => None,
        ActionState::Refused => Some(Problem::refused(&entry.result)),
        _ => Some(Problem::error(&entry.result)),
    };
    if let Some(problem) = problem {
        return Ok(answer::problem_of_action(&problem, &entry));
    }
    let mut response = answer::json(StatusCode::ACCEPTED, &Reply::ok(entry.report()));
    response.extensions_mut().insert(Given(entry.id));
    Ok(response)
}

impl Site {
    /// Returns the view of the stages in which the caller has a role.
    pub(super) fn fleet_report(&self, caller: &Caller) -> FleetReport {
        let mut report = self.fleet.report();
        report.stages.retain(|stage| caller.sees(stage.name.as_deref()));
        if report.stages.is_empty() {
            report.problems =
                vec!["your access is limited to stages that this daemon does not have".to_owned()];
        }
        report
    }

    /// Returns the commit that is named, and its plans in the clusters that the caller may read.
    pub(super) async fn fleet_plan(
        &self,
        caller: &Caller,
        planned: &Planned,
    ) -> Result<(Option<Revision>, FleetPlan), Problem> {
        if let Some(stage) = &planned.stage {
            self.permitted_stage(caller, stage, Action::Read)?;
        }
        let commit = match &planned.commit {
            Some(id) => Some(self.fleet.commit(id).await?),
            None => None,
        };
        let is_wanted = |cluster: &Cluster| {
            caller.sees(cluster.stage.as_deref())
                && (planned.stage.is_none() || planned.stage == cluster.stage)
        };
        let plan = self.fleet.plan(is_wanted, commit.as_ref()).await;
        Ok((commit, plan))
    }

    /// Returns the index of a stage in which the caller may do something.
    pub(super) fn permitted_stage(
        &self,
        caller: &Caller,
        stage: &str,
        action: Action,
    ) -> Result<usize, Problem> {
        let index = stage_named(&self.fleet.promoter.facts().stages, stage)?;
        let holder = caller
            .holder
            .as_ref()
            .map(|holder| holder.within(Some(stage)))
            .transpose();
        let judged =
            holder.and_then(|holder| judge(holder.as_ref(), action, &self.reception.borrow().tokens));
        judged
            .map(|()| index)
            .map_err(|denial: Denial| Problem::of(Kind::Denied, Failure::new(denial.to_string())))
    }
}
