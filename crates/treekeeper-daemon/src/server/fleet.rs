//! The fleet API: the state and plans of all clusters, the progress of a commit, and the actions on commits and stages.

use axum::Extension;
use axum::body::Bytes;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use treekeeper_app::promotion::grant::{
    UnresolvedCommitRequest, check_reason, check_stages, ruling, stage_named, warnings,
};
use treekeeper_app::service::several::FleetAction;
use treekeeper_app::service::{SyncPreview, new_action_id};
use treekeeper_controller::access::AccessDenial;
use treekeeper_model::problem::Kind;
use treekeeper_model::{Failure, Problem, Revision};
use treekeeper_promotion::{CommitAction, CommitRequest, Facts, Member, VerdictState};
use treekeeper_report::conclusion::ActionState;
use treekeeper_report::fleet_action::FleetActionReport;
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_report::progress::CommitProgress;
use treekeeper_report::reply::Reply;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{ActionKind, ActionRequest, Role};
use treekeeper_sync::operation::Timestamp;

use super::answer::Handled;
use super::{Context, RequestContext, actions, answer};
use crate::supervisor::{Cluster, Submitted};

/// The hint for a caller who lacks a role in one of the stages of a request.
const ONE_STAGE: &str = "pass `--stage NAME` to act on one stage";

/// The clusters and the commit to plan.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct PlanParams {
    /// Only the clusters of this stage.
    pub(super) stage: Option<String>,
    /// A commit id, instead of the newest commit.
    pub(super) commit: Option<String>,
    /// The options of `treekeeper plan --fleet`, as JSON; its form may change in any release.
    options: Option<String>,
    /// With `stage` and `commit`: `approve` or `promote` adds the reason why that action would be refused.
    #[schemars(with = "Option<String>")]
    grant: Option<CommitAction>,
}

/// The commit to follow.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct CommitParams {
    /// A commit id, a tag or a branch.
    #[schemars(length(min = 1))]
    pub(super) revision: String,
}

/// Returns the view of the stages that the caller may see.
pub(super) async fn view(context: Context) -> Response {
    let mut report = context.fleet.report();
    report.subjects = context.reader().subjects(report.commits()).await;
    answer::json(StatusCode::OK, &Reply::ok(report))
}

/// Returns the plans of a commit, with identical ones folded.
pub(super) async fn plan(context: Context, planned: Result<Query<PlanParams>, QueryRejection>) -> Handled {
    let Query(planned) =
        planned.map_err(|_| Problem::usage("`stage` and `commit` may each be specified only once"))?;
    let (_, plan) = context.fleet_plan(&planned).await?;
    Ok(answer::json(StatusCode::OK, &Reply::ok(plan)))
}

/// Returns the progress of a commit in the stages that the caller may see.
pub(super) async fn progress(
    context: Context,
    followed: Result<Query<CommitParams>, QueryRejection>,
) -> Handled {
    let Query(followed) =
        followed.map_err(|_| Problem::usage("`revision` must be specified exactly once"))?;
    let (commit, facts) = context.followed(&followed.revision).await?;
    let progress = CommitProgress::of(&facts, &facts.views(Timestamp::now()), &commit);
    Ok(answer::json(StatusCode::OK, &Reply::ok(progress)))
}

/// Handles an action on a stage or on all clusters.
pub(super) async fn post(Extension(kind): Extension<ActionKind>, context: Context, body: Bytes) -> Handled {
    let report = context.act(kind, actions::body(&body)?).await?;
    let status = match report.exit() {
        Exit::Done => StatusCode::ACCEPTED,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    Ok(answer::json(status, &report.reply()))
}

/// Returns the schema of the body of an action on several clusters.
pub(super) fn body_schema(kind: ActionKind) -> Value {
    let mut schema = kind.body_schema();
    schema["properties"]["stage"] =
        json!({ "description": "Acts on the clusters of this stage.", "type": "string" });
    schema["properties"]["all"] =
        json!({ "description": "Acts on all clusters, instead of `stage`.", "const": true });
    schema["allOf"] = json!([{ "oneOf": [{ "required": ["stage"] }, { "required": ["all"] }] }]);
    schema
}

impl RequestContext {
    /// Resolves an id, a tag or a branch to a commit, and returns it with facts that include it.
    pub(super) async fn followed(&self, revision: &str) -> Result<(Revision, Facts), Problem> {
        check_stages(&self.fleet.facts().stages)?;
        let (commit, ()) = tokio::join!(self.fleet.resolve(revision), self.fleet.refresh_stopped());
        Ok((commit?, self.fleet.facts()))
    }

    /// Returns the requested commit, and its plans in the clusters that the caller may read.
    pub(super) async fn fleet_plan(
        &self,
        planned: &PlanParams,
    ) -> Result<(Option<Revision>, FleetPlan), Problem> {
        if let Some(stage) = &planned.stage {
            stage_named(&self.fleet.facts().stages, stage)?;
        }

        let commit = match &planned.commit {
            Some(id) => Some(self.fleet.commit(id).await?),
            None => None,
        };
        let is_wanted = |cluster: &Cluster| planned.stage.is_none() || planned.stage == cluster.stage;

        let options = planned
            .options
            .as_deref()
            .map(serde_json::from_str::<SyncPreview>)
            .transpose();
        let options = options
            .map_err(|error| Problem::usage(format!("invalid `options`: {error}")))?
            .unwrap_or_default();
        // `grant` asks for the preview of an action on the commit, such as an approval.
        let preview = match (planned.grant, &commit) {
            (Some(action), Some(commit)) => SyncPreview::of_grant(action, commit),
            _ => SyncPreview {
                revision: commit.as_ref().map(Revision::to_string).or(options.revision),
                // A check sends transactions to ZooKeeper, which a viewer may not do.
                check: false,
                ..options
            },
        };

        let facts = self.fleet.facts();
        let request = match (planned.grant, planned.stage.as_deref(), &planned.commit) {
            (Some(action), stage @ Some(_), Some(commit)) => {
                let request = UnresolvedCommitRequest {
                    action,
                    stage,
                    commit,
                };
                Some(request.resolved(&facts, "", None)?)
            }
            _ => None,
        };
        let unreceived = async { self.fleet.unreceived(request.as_ref()?, &facts).await };
        let (mut plan, unreceived) = tokio::join!(self.fleet.plan(is_wanted, &preview), unreceived);
        plan.unreceived = unreceived;

        // The preview of an approval or a promotion also tells whether it would be refused.
        if let Some(request) = request {
            let facts = self.fleet.facts();
            plan.refusal = ruling(&request, &facts)
                .err()
                .map(|problem| problem.message().to_owned());
            let shown = warnings(&request, &facts)
                .into_iter()
                .map(|warning| self.fleet.hidden().phrase(&warning));
            plan.warnings = shown.map(String::from).collect();
        }
        Ok((commit, plan))
    }

    /// Approves, promotes, rejects or retries a commit.
    pub(super) async fn grant(
        &self,
        requested: UnresolvedCommitRequest<'_>,
        request: &ActionRequest,
    ) -> Result<Submitted, Problem> {
        let role = request.action.role();
        let reason = request.reason.as_deref();
        let facts = self.fleet.facts();
        check_reason(requested.action, reason)?;
        if let Some(stage) = requested.stage {
            self.permits(&facts, Some(stage_named(&facts.stages, stage)?), role)?;
        }
        check_stages(&facts.stages)?;

        // The lookup fails for an unknown commit.
        self.fleet.commit(requested.commit).await?;

        // Take the facts again, because they may have changed while the commit was looked up.
        let facts = self.fleet.facts();
        let resolved = requested.resolved(&facts, &request.by, reason)?;
        self.permits_on_commit(&facts, &resolved, role)?;
        let entry = self.fleet.grant(new_action_id(), resolved, facts).await?;
        let entry = entry.concealed(self.fleet.hidden());
        let problem = match entry.state {
            ActionState::Succeeded => None,
            ActionState::Refused => Some(Problem::refused(entry.result.clone())),
            _ => Some(Problem::error(entry.result.clone())),
        };
        Ok(Submitted { entry, problem })
    }

    /// Runs an action on the `stage` of its body, or on `all` clusters.
    pub(super) async fn act(
        &self,
        kind: ActionKind,
        mut body: Map<String, Value>,
    ) -> Result<FleetActionReport, Problem> {
        let facts = self.fleet.facts();
        let stage = match (body.remove("stage"), body.remove("all")) {
            (Some(Value::String(stage)), None) => Some(stage_named(&facts.stages, &stage)?),
            (None, Some(Value::Bool(true))) => None,
            _ => {
                return Err(Problem::usage(
                    "invalid request body: expected either `stage` or `all: true`",
                ));
            }
        };
        let mut request = actions::request(&self.caller, kind, body)?;
        if self
            .fleet
            .clusters
            .iter()
            .any(|cluster| cluster.handle.are_hosts_paused())
        {
            request.action.limit_to_pause(self.caller.role());
        }
        self.permits(&facts, stage, request.action.role())?;

        // A stop is stored in every cluster, also in those that the caller may not see.
        let action = FleetAction::new(request, &facts, stage)?;
        let mut report = self.fleet.whole().act(action).await;
        for cluster in &mut report.clusters {
            cluster.action = cluster.action.concealed(self.fleet.hidden());
        }
        Ok(report)
    }

    /// Checks that the caller has a role in every stage that stores the result of a request, and that a rejection
    /// halts no later stage in which the caller lacks that role.
    pub(super) fn permits_on_commit(
        &self,
        facts: &Facts,
        request: &CommitRequest,
        role: Role,
    ) -> Result<(), Problem> {
        let stages = facts.stages_of(request);
        let judged = stages
            .into_iter()
            .try_for_each(|stage| self.permits(facts, Some(stage), role));
        judged.map_err(|denial| {
            if request.stage.is_none() {
                denial.with_hint(ONE_STAGE)
            } else {
                denial
            }
        })?;

        let (CommitAction::Reject, Some(stage)) = (request.action, request.stage) else {
            return Ok(());
        };
        let mut later =
            (stage + 1..facts.stages.len()).filter(|later| self.permits(facts, Some(*later), role).is_err());
        later.try_for_each(|later| check_not_taken(facts, &request.commit, stage, later))
    }

    /// Checks that the caller has a role in one stage, or in all clusters.
    pub(super) fn permits(&self, facts: &Facts, stage: Option<usize>, role: Role) -> Result<(), Problem> {
        let permits = |stage: Option<&str>| {
            let holder = self
                .caller
                .in_fleet
                .as_ref()
                .map(|holder| holder.within(stage))
                .transpose();
            let judged = holder.and_then(|holder| self.authorize(holder.as_ref(), role));
            judged.map_err(|denial: AccessDenial| Problem::of(Kind::Denied, Failure::new(denial.to_string())))
        };
        match stage {
            Some(stage) => permits(Some(&facts.stages[stage].name)),
            None if facts.stages.is_empty() => permits(None),
            None => facts.stages.iter().try_for_each(|stage| {
                permits(Some(&stage.name)).map_err(|denial| denial.with_hint(ONE_STAGE))
            }),
        }
    }
}

/// Refuses the rejection of a commit in `stage` if the stage `later` may have approved or deployed it.
fn check_not_taken(facts: &Facts, commit: &Revision, stage: usize, later: usize) -> Result<(), Problem> {
    let has_passed = |member: &Member| {
        member
            .verdict(commit)
            .is_some_and(|it| it.state == VerdictState::Passed)
    };
    let is_unread = facts.members_of(later).any(|member| member.unavailable.is_some());
    let why = if facts.has_taken(later, commit) {
        "a later stage has approved or deployed it, or a newer commit"
    } else if is_unread && facts.members_of(stage).any(has_passed) {
        "a cluster of a later stage cannot be read, and may have deployed it"
    } else {
        return Ok(());
    };

    let denial = Failure::new(format!("cannot reject {commit:.12} with your token: {why}"));
    Err(Problem::of(Kind::Denied, denial)
        .with_hint("push a revert, or ask an operator of all stages to reject the commit"))
}
