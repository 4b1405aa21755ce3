//! Accepts operators' actions from the API, and responds with the action and its id.

use axum::Extension;
use axum::body::Bytes;
use axum::http::StatusCode;
use serde_json::{Map, Value};
use treekeeper_app::promotion::grant::UnresolvedCommitRequest;
use treekeeper_app::service::check_action;
use treekeeper_model::Problem;
use treekeeper_report::reply::Reply;
use treekeeper_sync::action::{ActionKind, ActionRequest};

use super::answer::Handled;
use super::gate::{Caller, forbidden};
use super::{Context, answer};
use crate::supervisor::Submitted;

/// Handles an action that is posted to the API.
pub(super) async fn post(Extension(kind): Extension<ActionKind>, context: Context, body: Bytes) -> Handled {
    let mut request = request(&context.caller, kind, self::body(&body)?)?;
    if context.handle.are_hosts_paused() {
        request.action.limit_to_pause(context.caller.role());
    }

    // The route has checked the role for this kind of action, but its options can require a higher one.
    if let Err(denial) = context.require(request.action.role()) {
        return Err(forbidden(&denial).into());
    }

    // Approving, promoting, rejecting and retrying a commit concern whole stages. Every other action, and a
    // retry without stages, goes to this cluster's supervisor.
    let is_own_retry = kind == ActionKind::Retry && context.cluster.stage.is_none();
    let Submitted { entry, problem } = match UnresolvedCommitRequest::of(&request.action) {
        Some(requested) if !is_own_retry => context.grant(requested, &request).await?,
        _ => context.handle.submit(request).await,
    };
    match problem {
        Some(problem) => Err(answer::problem_of_action(&problem, &entry).into()),
        None => Ok(answer::json(StatusCode::ACCEPTED, &Reply::ok(entry.report()))),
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

fn invalid(why: &dyn std::fmt::Display) -> Problem {
    Problem::usage(format!("invalid request body: {why}"))
}
