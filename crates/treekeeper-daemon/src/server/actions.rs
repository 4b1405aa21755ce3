//! Accepts operators' actions from the API, and responds with the action and its id.

use std::sync::Arc;

use axum::Extension;
use axum::body::Bytes;
use axum::http::StatusCode;
use axum::response::Response;
use serde_json::{Map, Value};
use treekeeper_app::promotion::grant::UnresolvedCommitRequest;
use treekeeper_app::service::check_action;
use treekeeper_controller::access::judge;
use treekeeper_model::Problem;
use treekeeper_report::reply::Reply;
use treekeeper_sync::action::{ActionKind, ActionRequest};

use super::gate::Caller;
use super::{RequestContext, answer};
use crate::supervisor::Submitted;

/// Handles an action that is posted to the API.
pub(super) async fn post(
    Extension(kind): Extension<ActionKind>,
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    body: Bytes,
) -> Response {
    match self::body(&body) {
        Ok(body) => take(&context, &caller, kind, body).await,
        Err(problem) => answer::problem(&problem),
    }
}

/// Parses the body of an action, which is an object or empty.
pub(super) fn body(bytes: &[u8]) -> Result<Map<String, Value>, Problem> {
    serde_json::from_slice(if bytes.is_empty() { b"{}" } else { bytes }).map_err(|error| invalid(&error))
}

/// Returns the request that a body describes.
pub(super) fn request(
    caller: &Caller,
    kind: ActionKind,
    body: Map<String, Value>,
) -> Result<ActionRequest, Problem> {
    let by = caller.holder.as_ref().map_or("", |holder| &holder.name);
    let request = kind.parse(body, by).map_err(|why| invalid(&why))?;
    check_action(&request.action).map(|()| request)
}

/// Submits the action of an authorized caller.
async fn take(
    context: &RequestContext,
    caller: &Caller,
    kind: ActionKind,
    body: Map<String, Value>,
) -> Response {
    let mut request = match request(caller, kind, body) {
        Ok(request) => request,
        Err(problem) => return answer::problem(&problem),
    };
    if context.handle.are_hosts_paused() {
        request.action.limit_to_pause(caller.role());
    }

    // The route has checked the role for this kind of action, but its options can require a higher one.
    if let Err(denial) = judge(
        caller.holder.as_ref(),
        request.action.role(),
        &context.server_config.borrow().tokens,
    ) {
        return answer::refusal(StatusCode::FORBIDDEN, &denial.to_string(), None);
    }

    // Approving, promoting, rejecting and retrying a commit concern whole stages. Every other action, and a
    // retry without stages, goes to this cluster's supervisor.
    let is_own_retry = kind == ActionKind::Retry && context.cluster.stage.is_none();
    let submitted = match UnresolvedCommitRequest::of(&request.action) {
        Some(requested) if !is_own_retry => context.grant(caller, requested, &request).await,
        _ => Ok(context.handle.submit(request).await),
    };
    match submitted {
        Err(problem) => answer::problem(&problem),
        Ok(Submitted {
            entry,
            problem: Some(problem),
        }) => answer::problem_of_action(&problem, &entry),
        Ok(Submitted { entry, problem: None }) => {
            answer::json(StatusCode::ACCEPTED, &Reply::ok(entry.report()))
        }
    }
}

fn invalid(why: &dyn std::fmt::Display) -> Problem {
    Problem::usage(format!("invalid request body: {why}"))
}
