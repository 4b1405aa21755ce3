//! The dashboard below a path of a reverse proxy, such as `/treekeeper`.
//!
//! Routes and pages know nothing of it: it is taken off each request, and put before the links and redirects of each answer.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::Site;
use crate::app::serve::base_path;

/// Where browsers see the dashboard: empty, or a path without a slash at its end.
#[derive(Clone, Debug)]
pub(super) struct Prefix(pub(super) String);

/// Answers a request below the configured path, else below the one that the proxy names.
pub(super) async fn below(State(site): State<Arc<Site>>, mut request: Request, next: Next) -> Response {
    let mut prefix = site.reception.borrow().base_path.clone();
    if prefix.is_empty() {
        let named = request.headers().get("x-forwarded-prefix");
        prefix = named
            .and_then(|named| base_path(named.to_str().ok()?))
            .unwrap_or_default();
    } else if let Some(rest) = request
        .uri()
        .path_and_query()
        .and_then(|target| target.as_str().strip_prefix(&prefix))
        && (rest.is_empty() || rest.starts_with(['/', '?']))
        && let Ok(target) = format!("/{}", rest.trim_start_matches('/')).parse()
    {
        // The proxy has not taken it off.
        *request.uri_mut() = target;
    }
    request.extensions_mut().insert(Prefix(prefix.clone()));
    let response = next.run(request).await;
    if prefix.is_empty() {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    if let Some(location) = parts.headers.get_mut(header::LOCATION)
        && location.as_bytes().starts_with(b"/")
        && let Ok(moved) = HeaderValue::from_bytes(&[prefix.as_bytes(), location.as_bytes()].concat())
    {
        *location = moved;
    }
    if parts
        .headers
        .get(header::CONTENT_TYPE)
        .is_none_or(|kind| !kind.as_bytes().starts_with(b"text/html"))
    {
        return Response::from_parts(parts, body);
    }
    let Ok(page) = to_bytes(body, usize::MAX).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    // Templates escape the quotes in users' text, so this finds only our own attributes.
    let moved = |page: String, name| page.replace(&format!(" {name}=\"/"), &format!(" {name}=\"{prefix}/"));
    let page = ["href", "src", "action"]
        .into_iter()
        .fold(String::from_utf8_lossy(&page).into_owned(), moved);
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(page))
}
