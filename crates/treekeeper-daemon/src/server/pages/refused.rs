//! The error page, which shows why a request was refused, and the next steps.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use treekeeper_model::code::Code;

use super::{Frame, Renewal, show};
use crate::server::answer::RefusalDetails;
use crate::server::form::{UnsentForm, address};
use crate::server::prefix::Prefix;
use crate::server::{Context, RequestContext};

/// The page of a refusal.
#[derive(Template)]
#[template(path = "refused.html")]
struct Refused {
    frame: Frame,
    status: u16,
    details: RefusalDetails,
    /// Whether a token would help.
    needs_token: bool,
    /// The sign-in that leads back to a form that was not submitted.
    back_to_form: Option<String>,
    /// Whether the error is temporary.
    is_passing: bool,
}

/// Returns whether a request comes from a user's browser.
fn is_of_a_person(path: &str, headers: &HeaderMap) -> bool {
    let accepted = headers
        .get(header::ACCEPT)
        .and_then(|accepted| accepted.to_str().ok());
    !path.starts_with("/api/") && accepted.is_some_and(|accepted| accepted.contains("text/html"))
}

/// Converts a JSON error response into a page, for browsers.
pub(crate) async fn for_people(context: Context, request: Request, next: Next) -> Response {
    let is_person = is_of_a_person(request.uri().path(), request.headers());
    let is_read = request.method().is_safe();
    let mut response = next.run(request).await;
    let details = response.extensions_mut().remove::<RefusalDetails>();
    if !is_person {
        return response;
    }
    let Some(details) = details else {
        return response;
    };

    // Behind the gate, the context has only the clusters that the caller may see.
    let admitted = response.extensions().get::<Arc<RequestContext>>();
    let context = admitted.unwrap_or(&context);
    // The refused request may name a cluster that has no pages for the caller.
    let front = Prefix {
        base: context.prefix.base.clone(),
        cluster: String::new(),
    };

    let status = response.status();
    let is_passing = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
    let mut frame = match admitted {
        Some(_) if details.codes.contains(&Code::NOTHING_TO_COMPARE.as_str()) => {
            Frame::new(context, "/plan", "Never synced")
        }
        Some(_) => Frame::new(context, "", title(status)),
        // A caller who was refused at the gate may have no read access.
        None => Frame::bare(&front, title(status)),
    };
    // The page repeats nothing of a refused request.
    frame.address.clear();
    if status.is_server_error() {
        frame.mark_unread();
    }
    if is_read && is_passing {
        frame.poll();
    } else if admitted.is_some() && (!is_read || status == StatusCode::UNAUTHORIZED) {
        // Asking again would give another page, or look like the end of the session.
        frame.renewal = Renewal::Kept {
            source: "/".to_owned(),
            shown: String::new(),
        };
    } else if admitted.is_none() {
        frame.renewal = Renewal::Never;
    }

    let page = Refused {
        frame,
        status: status.as_u16(),
        needs_token: status == StatusCode::UNAUTHORIZED,
        back_to_form: response
            .extensions()
            .get::<UnsentForm>()
            .map(|form| address("/login", &[("next", &form.0)])),
        is_passing,
        details,
    };

    let mut shown = show(status, &page);
    if let Some(after) = response.headers_mut().remove(header::RETRY_AFTER) {
        shown.headers_mut().insert(header::RETRY_AFTER, after);
    }
    shown
}

/// Returns the title of the error page.
fn title(status: StatusCode) -> &'static str {
    match status {
        StatusCode::UNAUTHORIZED => "Sign-in required",
        StatusCode::FORBIDDEN => "Permission denied",
        StatusCode::NOT_FOUND => "Not found",
        StatusCode::MISDIRECTED_REQUEST => "Unknown host",
        StatusCode::TOO_MANY_REQUESTS => "Too many requests",
        StatusCode::LOCKED => "The cluster is stopped",
        StatusCode::CONFLICT => "Refused",
        status if status.is_server_error() => "Temporarily unavailable",
        _ => "Request refused",
    }
}
