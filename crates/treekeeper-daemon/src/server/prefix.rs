//! Path prefixes: a reverse proxy's, such as `/treekeeper`, and a cluster's.
//!
//! Routes and pages are unaware of the prefixes. This middleware strips them from each request, and prepends them to
//! the links and redirects of each response.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use treekeeper_app::settings::serve::base_path;
use treekeeper_sync::access::is_fleet_name;

use super::{RequestContext, Server};

/// The beginnings of the paths that are the same for all clusters.
const SHARED: [&str; 4] = ["/login", "/logout", "/fleet", "/clusters/"];

/// The base path of the dashboard: empty, or a path without a trailing slash.
#[derive(Clone, Debug)]
pub(super) struct Prefix(pub(super) String);

/// The path below which the pages of the chosen cluster were requested; empty for none.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterPath(pub(super) String);

/// Handles a request below the configured base path, or else the proxy's, for the cluster that the request names.
pub(super) async fn below(State(server): State<Arc<Server>>, mut request: Request, next: Next) -> Response {
    let mut prefix = server.server_config.borrow().base_path.clone();
    if prefix.is_empty() {
        let named = request.headers().get("x-forwarded-prefix");
        prefix = named
            .and_then(|named| base_path(named.to_str().ok()?))
            .unwrap_or_default();
    } else {
        // The proxy may not have stripped the prefix.
        replace_start(&mut request, &prefix, "");
    }
    let (context, cluster) = choose(server, &mut request, &prefix);
    request.extensions_mut().insert(Arc::new(context));
    request.extensions_mut().insert(Prefix(prefix.clone()));
    request.extensions_mut().insert(cluster.clone());
    let response = next.run(request).await;
    if prefix.is_empty() && cluster.0.is_empty() {
        return response;
    }
    let moved = |path: &str| {
        let is_shared = SHARED.iter().any(|start| path.starts_with(start));
        format!("{prefix}{}{path}", if is_shared { "" } else { &cluster.0 })
    };
    relinked(response, moved).await
}

/// Takes `/clusters/NAME` out of a request's path; an unknown name stays, and matches no route.
fn choose(server: Arc<Server>, request: &mut Request, prefix: &str) -> (RequestContext, ClusterPath) {
    let fleet = Arc::clone(&server.server_config.borrow().fleet);
    let path = request.uri().path().to_owned();
    let api = if path.starts_with("/api/v1/") {
        "/api/v1"
    } else {
        ""
    };
    let name = path[api.len()..]
        .strip_prefix("/clusters/")
        .and_then(|rest| rest.split('/').next());
    let named = fleet
        .clusters
        .iter()
        .find(|cluster| Some(&cluster.name[..]) == name && is_fleet_name(&cluster.name));

    let mut pages = ClusterPath::default();
    if let Some(cluster) = named {
        let own = format!("/clusters/{}", cluster.name);
        replace_start(request, &format!("{api}{own}"), api);
        pages.0 = if api.is_empty() { own } else { String::new() };
    }
    // If the request names no cluster, the first one stands in; `is_chosen` tells whether it was meant.
    let cluster = Arc::clone(named.unwrap_or(&fleet.clusters[0]));

    // Without a configured URL, use the one by which the client has reached the server.
    let url = {
        let server_config = server.server_config.borrow();
        let headers = request.headers();
        let is_secure =
            server_config.tls.is_some() || headers.get("x-forwarded-proto").is_some_and(|it| it == "https");
        let host = super::browser::host(request.uri(), headers).unwrap_or_default();
        let seen = || format!("{}://{host}{prefix}", if is_secure { "https" } else { "http" });
        server_config.url.clone().unwrap_or_else(seen)
    };

    let is_chosen = named.is_some() || fleet.clusters.len() == 1;
    (
        RequestContext {
            server,
            handle: cluster.handle.clone(),
            cluster,
            fleet,
            is_chosen,
            url,
        },
        pages,
    )
}

fn replace_start(request: &mut Request, old: &str, new: &str) {
    if let Some(rest) = request
        .uri()
        .path_and_query()
        .and_then(|target| target.as_str().strip_prefix(old))
        && (rest.is_empty() || rest.starts_with(['/', '?']))
        && let Ok(target) = format!("{new}/{}", rest.trim_start_matches('/')).parse()
    {
        *request.uri_mut() = target;
    }
}

/// Rewrites the redirect and the links of a response with `moved`, which must change only the start of its argument.
async fn relinked(response: Response, moved: impl Fn(&str) -> String) -> Response {
    let (mut parts, body) = response.into_parts();
    if let Some(location) = parts.headers.get_mut(header::LOCATION)
        && let Some(path) = location.to_str().ok().filter(|path| path.starts_with('/'))
        && let Ok(new) = HeaderValue::from_str(&moved(path))
    {
        *location = new;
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
    let relink = |page: String, name| {
        let start = format!(" {name}=\"");
        let mut pieces = page.split(&start);
        let first = pieces.next().unwrap_or_default().to_owned();
        pieces.fold(first, |page, rest| {
            page + &start
                + &if rest.starts_with('/') {
                    moved(rest)
                } else {
                    rest.to_owned()
                }
        })
    };
    let page = ["href", "src", "action"]
        .into_iter()
        .fold(String::from_utf8_lossy(&page).into_owned(), relink);

    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(page))
}
