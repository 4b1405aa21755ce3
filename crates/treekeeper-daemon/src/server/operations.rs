//! The operations of the API. Each is one entry, which both routes its requests and describes it in OpenAPI.

use std::sync::LazyLock;

use axum::Extension;
use axum::handler::Handler;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};
use schemars::JsonSchema;
use serde_json::{Map, Value};
use strum::VariantArray;
use treekeeper_app::service::{Printed, WithCommits};
use treekeeper_report::activity::ActivityReport;
use treekeeper_report::audit::{ActionReport, AuditReport};
use treekeeper_report::blame::BlameReport;
use treekeeper_report::ending::Ending;
use treekeeper_report::fleet::FleetReport;
use treekeeper_report::fleet_action::FleetActionReply;
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_report::history::{HistoryReport, KnownDeployment};
use treekeeper_report::hosts::HostsReport;
use treekeeper_report::lock::LockReport;
use treekeeper_report::progress::CommitProgress;
use treekeeper_report::reply::{Messages, Nothing, Reply};
use treekeeper_report::shapes::{Maybe, WithPlan, WithProperties};
use treekeeper_report::status::StatusReport;
use treekeeper_report::znode::{LevelReport, SearchReport, ZnodeReport};
use treekeeper_sync::action::{ActionKind, Role};

use super::Context;
use super::api::{self, Form};
use super::openapi::{Operation, document, inlined};
use super::{actions, answer, events, fleet};

/// An operation and its handler.
type Entry = (Operation, MethodRouter);

type Plan = WithText<WithPlan<Ending>>;
type ActionReply = Reply<Maybe<ActionReport<'static>, Messages>>;
type Error = Reply<Maybe<Messages, ActionReport<'static>>>;

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    let operations: Vec<Operation> = entries().map(|(operation, _)| operation).collect();
    document(&operations, Error::json_schema)
});

/// A report, and the text that the command prints for it.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct WithText<T> {
    #[serde(flatten)]
    report: T,
    /// The text that the command prints; only from the API, with text=true.
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
}

/// The parameters of one deployment.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct DeploymentParams {
    /// The deployment's number in the history.
    number: u64,
    #[serde(flatten)]
    form: Form,
}

/// The parameter of one action.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct ActionParams {
    /// The id that was returned when the action was submitted.
    #[schemars(length(min = 1))]
    id: String,
}

/// Returns every operation of the API.
pub(super) fn entries() -> impl Iterator<Item = Entry> {
    readings()
        .into_iter()
        .chain(ActionKind::VARIANTS.iter().map(action))
        .chain(ActionKind::FLEET_ACTIONS.map(fleet_action))
}

/// Returns the types of the API's responses, by their names in docs/schema.
pub fn answers() -> impl Iterator<Item = (&'static str, super::openapi::Shape)> {
    let error: super::openapi::Shape = Error::json_schema;
    entries()
        .filter_map(|(operation, _)| operation.answer)
        .chain([("error", error)])
}

#[rustfmt::skip]
fn readings() -> Vec<Entry> {
    // Each GET route lists the types of its parameters and its response, and then its path, the name of the
    // response's schema, its handler and its summary.
    let mut events = reading::<Nothing, Nothing, _>("/api/v1/events", "", events::events,
        "Server-sent events that name the changed resources; Last-Event-ID resumes the stream");
    // An event stream has no JSON schema.
    events.0.answer = None;
    vec![
        reading::<Nothing, Reply<StatusReport>, _>("/api/v1/status", "status", api::status,
            "The state of the cluster"),
        reading::<api::PlanParams, Plan, _>("/api/v1/plan", "plan", api::plan,
            "The plan for the newest commit"),
        reading::<Form, Plan, _>("/api/v1/drift", "plan", api::drift,
            "The drift from the deployed commit"),
        reading::<Form, Reply<WithText<HostsReport>>, _>("/api/v1/hosts", "hosts", api::hosts,
            "The hosts and their versions"),
        reading::<Form, Reply<WithText<LockReport>>, _>("/api/v1/lock", "lock-show", api::lock,
            "The clients that hold or wait for the cluster lock"),
        reading::<api::Command, Printed, _>("/api/v1/output", "serve-output", api::output,
            "The output and exit code of a read-only command, for --server; the parameters may change in any \
             release"),
        reading::<Form, Reply<WithText<WithCommits<HistoryReport>>>, _>("/api/v1/history", "history", api::history,
            "Recent deployments, newest first"),
        reading::<DeploymentParams, Reply<WithText<WithPlan<WithCommits<KnownDeployment>>>>, _>(
            "/api/v1/history/{number}", "history-show", api::deployment,
            "The changes of one deployment"),
        reading::<api::Page, Reply<LevelReport>, _>("/api/v1/tree", "serve-tree", api::level,
            "The children of a znode, up to 200"),
        reading::<api::ZnodeParams, Reply<WithProperties<ZnodeReport>>, _>("/api/v1/znode", "serve-znode", api::znode,
            "A znode, with secrets masked"),
        reading::<api::BlameParams, Reply<WithText<BlameReport>>, _>("/api/v1/blame", "blame", api::blame,
            "The origin of a znode: file, line, commit and deployment"),
        reading::<api::SearchParams, Reply<SearchReport>, _>("/api/v1/search", "serve-search", api::search,
            "The managed znodes whose path or properties match, up to 200"),
        reading::<Nothing, Reply<ActivityReport>, _>("/api/v1/activity", "serve-activity", api::activity,
            "The last 500 events"),
        reading::<Nothing, Reply<AuditReport>, _>("/api/v1/audit", "audit", api::audit,
            "The audit log: the last 1,000 actions"),
        reading::<ActionParams, ActionReply, _>("/api/v1/actions/{id}", "serve-order", api::action,
            "An action and its outcome"),
        reading::<Nothing, Reply<FleetReport>, _>("/api/v1/fleet", "fleet", fleet::view,
            "All stages and clusters; each cluster's routes are also available under /api/v1/clusters/NAME"),
        reading::<fleet::PlanParams, Reply<FleetPlan>, _>("/api/v1/fleet/plan", "fleet-plan", fleet::plan,
            "The plans for a commit in all clusters, with identical plans grouped"),
        reading::<fleet::CommitParams, Reply<CommitProgress>, _>("/api/v1/fleet/commit", "fleet-commit", fleet::progress,
            "A commit's verdict in each stage, or the reason why the commit is waiting"),
        reading::<Nothing, Map<String, Value>, _>("/api/v1/openapi.json", "openapi", openapi,
            "This OpenAPI description"),
        events,
    ]
}

fn reading<Query: JsonSchema, Answer: JsonSchema, T: 'static>(
    path: &'static str,
    answer: &'static str,
    handler: impl Handler<T, ()>,
    summary: &'static str,
) -> Entry {
    let operation = Operation {
        path,
        role: Role::Viewer,
        summary,
        request: inlined::<Query>(),
        answer: Some((answer, Answer::json_schema)),
    };
    (operation, get(handler))
}

fn action(kind: &ActionKind) -> Entry {
    let operation = Operation {
        path: kind.route(),
        role: kind.least_role(),
        summary: kind.summary(),
        request: kind.body_schema(),
        answer: Some(("serve-order", ActionReply::json_schema)),
    };
    (operation, post(actions::post).layer(Extension(*kind)))
}

fn fleet_action(kind: ActionKind) -> Entry {
    let operation = Operation {
        path: kind.fleet_route(),
        role: kind.least_role(),
        summary: kind.summary(),
        request: fleet::body_schema(kind),
        answer: Some(("fleet-action", Reply::<FleetActionReply<'static>>::json_schema)),
    };
    (operation, post(fleet::post).layer(Extension(kind)))
}

async fn openapi(context: Context) -> Response {
    let mut document = DOCUMENT.clone();
    if !context.prefix.base.is_empty() {
        document["servers"][0]["url"] = context.prefix.base.clone().into();
    }
    answer::json(StatusCode::OK, &document)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_openapi_reference_resolves() {
        let document = &*DOCUMENT;
        let text = document.to_string();
        let references = text.split("\"$ref\":\"#").skip(1);
        let mut count = 0;
        for reference in references.filter_map(|rest| rest.split('"').next()) {
            assert!(document.pointer(reference).is_some(), "{reference}");
            count += 1;
        }
        assert!(count > 40, "{count}");
        let all = text.matches("\"$ref\":\"").count();
        assert_eq!(count, all, "a reference to a file is left");
    }
}
