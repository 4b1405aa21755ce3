//! JSON responses, in the format that the commands print, including error responses.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use treekeeper_model::problem::Kind;
use treekeeper_model::{Problem, printable_json};
use treekeeper_report::audit::{ActionReport, AuditEntry};
use treekeeper_report::hint::Invocation;
use treekeeper_report::problem::problem_reply;
use treekeeper_report::reply::{Messages, Reply};
use treekeeper_status::outcome::OutcomeWord;

/// The reasons and hints of a refusal, attached to the JSON response so that it can be rendered as a page.
#[derive(Clone, Debug)]
pub(super) struct RefusalDetails {
    pub(super) reasons: Vec<String>,
    pub(super) hints: Vec<String>,
    /// The reasons' codes, as `explain` accepts them.
    pub(super) codes: Vec<&'static str>,
}

/// The result of a route's handler.
pub(super) type Handled = Result<Response, ErrorResponse>;

/// The response to a request that has failed or was refused.
pub(super) struct ErrorResponse(Box<Response>);

impl From<Response> for ErrorResponse {
    fn from(response: Response) -> ErrorResponse {
        ErrorResponse(Box::new(response))
    }
}

impl From<Problem> for ErrorResponse {
    fn from(cause: Problem) -> ErrorResponse {
        problem(&cause).into()
    }
}

impl IntoResponse for ErrorResponse {
    fn into_response(self) -> Response {
        *self.0
    }
}

/// Returns a report as JSON.
pub(super) fn json(status: StatusCode, report: &impl Serialize) -> Response {
    // `Value` sorts the keys.
    match serde_json::to_value(report) {
        Ok(value) => text(status, format!("{value:#}\n")),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Returns a response with a body that is already JSON.
pub(super) fn text(status: StatusCode, json: String) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/json")];
    (status, kind, printable_json(&json).into_owned()).into_response()
}

/// Returns an error response with a reason and an optional hint.
pub(super) fn refusal(status: StatusCode, reason: &str, hint: Option<&str>) -> Response {
    let messages = Messages {
        reasons: vec![reason.to_owned()],
        hints: hint.map(str::to_owned).into_iter().collect(),
        ..Messages::default()
    };
    let outcome = if status.is_server_error() {
        OutcomeWord::Failed
    } else {
        OutcomeWord::Refused
    };
    refused(status, &Reply::new(outcome, Vec::new(), messages))
}

/// Returns the error response for a request with invalid parameters.
pub(super) fn bad_request(reason: &str) -> Response {
    refusal(StatusCode::BAD_REQUEST, reason, None)
}

/// Returns a 429 response that asks the client to retry after `seconds`.
pub(super) fn too_many(reason: &str, seconds: u16) -> Response {
    let mut response = refusal(StatusCode::TOO_MANY_REQUESTS, reason, None);
    let after = HeaderValue::from(seconds);
    response.headers_mut().insert(header::RETRY_AFTER, after);
    response
}

/// Returns the error response for a problem.
pub(super) fn problem(problem: &Problem) -> Response {
    refused(
        status_of(problem),
        &problem_reply(problem, &Invocation::default()),
    )
}

/// Returns the error response for the name of a cluster that does not exist.
pub(super) fn unknown_cluster() -> Response {
    // The outcome `usage` tells a client that its `--cluster` is wrong.
    let unknown =
        Problem::usage("this daemon has no such cluster").with_hint("`treekeeper fleet` lists the clusters");
    (StatusCode::NOT_FOUND, problem(&unknown)).into_response()
}

/// Returns the error response for a failed action, with its id and its audit entry.
pub(super) fn problem_of_action(problem: &Problem, entry: &AuditEntry) -> Response {
    #[derive(Serialize)]
    struct NotDone<'a> {
        #[serde(flatten)]
        reply: &'a Reply<Messages>,
        #[serde(flatten)]
        action: ActionReport<'a>,
    }
    let reply = &problem_reply(problem, &Invocation::default());
    with_details(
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
    with_details(json(status, reply), reply)
}

fn with_details(mut response: Response, reply: &Reply<Messages>) -> Response {
    response.extensions_mut().insert(RefusalDetails {
        reasons: reply.body.reasons.clone(),
        hints: reply.body.hints.clone(),
        codes: reply.codes.iter().map(|code| code.as_str()).collect(),
    });
    response
}

/// Returns the HTTP status of a problem.
pub(super) fn status_of(problem: &Problem) -> StatusCode {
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
