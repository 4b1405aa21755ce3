//! Answers for programs: JSON as the commands print it, also where a request is refused.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use treekeeper_core::model::printable_json;
use treekeeper_core::report::audit::{ActionReport, AuditEntry};
use treekeeper_core::report::reply::{Messages, OutcomeWord, Reply};

use crate::app::{Kind, Problem};

/// Why a request is refused, and the next steps: beside the JSON, for whoever writes it as a page.
#[derive(Clone, Debug)]
pub(super) struct Said {
    pub(super) reasons: Vec<String>,
    pub(super) hints: Vec<String>,
    /// What `explain` knows the reasons by.
    pub(super) codes: Vec<&'static str>,
}

/// Returns a report as JSON.
pub(super) fn json(status: StatusCode, report: &impl Serialize) -> Response {
    // `Value` sorts the keys.
    match serde_json::to_value(report) {
        Ok(value) => text(status, format!("{value:#}\n")),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Returns a text that is JSON already.
pub(super) fn text(status: StatusCode, json: String) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/json")];
    (status, kind, printable_json(&json).into_owned()).into_response()
}

/// Returns why a request is refused, and the next step if there is one.
pub(super) fn refusal(status: StatusCode, reason: &str, hint: Option<&str>) -> Response {
    let messages = Messages {
        reasons: vec![reason.to_owned()],
        hints: hint.map(str::to_owned).into_iter().collect(),
        ..Messages::default()
    };
    let outcome = match status.is_server_error() {
        true => OutcomeWord::Failed,
        false => OutcomeWord::Refused,
    };
    refused(status, &Reply::new(outcome, Vec::new(), messages))
}

/// Returns the refusal of somebody who should come back after some seconds.
pub(super) fn too_many(reason: &str, seconds: u16) -> Response {
    let mut response = refusal(StatusCode::TOO_MANY_REQUESTS, reason, None);
    let after = HeaderValue::from(seconds);
    response.headers_mut().insert(header::RETRY_AFTER, after);
    response
}

/// Returns why something was not done.
pub(super) fn problem(problem: &Problem) -> Response {
    refused(status_of(problem), &problem.reply())
}

/// Returns why an action was not done, with its id and its entry.
pub(super) fn problem_of_action(problem: &Problem, entry: &AuditEntry) -> Response {
    #[derive(Serialize)]
    struct NotDone<'a> {
        #[serde(flatten)]
        reply: &'a Reply<Messages>,
        #[serde(flatten)]
        action: ActionReport<'a>,
    }
    let reply = &problem.reply();
    said(
        json(
            status_of(problem),
            &NotDone {
                reply,
                action: entry.report(),
            },
        ),
        reply,
    )
}

fn refused(status: StatusCode, reply: &Reply<Messages>) -> Response {
    said(json(status, reply), reply)
}

fn said(mut response: Response, reply: &Reply<Messages>) -> Response {
    response.extensions_mut().insert(Said {
        reasons: reply.body.reasons.clone(),
        hints: reply.body.hints.clone(),
        codes: reply.codes.iter().map(|code| code.as_str()).collect(),
    });
    response
}

fn status_of(problem: &Problem) -> StatusCode {
    match problem.kind {
        Kind::Usage => StatusCode::BAD_REQUEST,
        Kind::Absent => StatusCode::NOT_FOUND,
        Kind::Denied => StatusCode::FORBIDDEN,
        Kind::Refused => StatusCode::CONFLICT,
        Kind::Stopped => StatusCode::LOCKED,
        Kind::Busy => StatusCode::TOO_MANY_REQUESTS,
        Kind::Error | Kind::Unknown => StatusCode::SERVICE_UNAVAILABLE,
    }
}
