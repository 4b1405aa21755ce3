//! The route table with each route's access policy, and the headers that all responses share.

use std::sync::Arc;

use axum::extract::{RawQuery, Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, any, get, post};
use axum::{Extension, Router, middleware};
use treekeeper_sync::action::Role;

use super::gate::{AccessPolicy, RouteContent, RouteScope, admit};
use super::metrics::{self, MetricSources};
use super::pages::forms;
use super::pages::refused::for_people;
use super::{Context, Server, answer, assets, hook, login, operations, pages, prefix, sign_on};

/// The Content Security Policy: a page may load resources only from this server.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Returns every route's path, access policy and handler.
fn table() -> Vec<(&'static str, AccessPolicy, MethodRouter)> {
    let forms = pages::form::ROUTES.iter().map(|(path, form, place)| {
        let methods = get(forms::page::show_form).post(forms::submit::submit);
        let policy = AccessPolicy::Form(form.kind().least_role());
        (path.as_str(), policy, methods.layer(Extension((*form, *place))))
    });

    let dashboard = [
        ("/", get(pages::fleet::front)),
        ("/fleet", get(pages::fleet::fleet)),
        ("/fleet/commit", get(pages::fleet_commit::page)),
        ("/plan", get(pages::plan::plan)),
        ("/drift", get(pages::plan::drift)),
        ("/tree", get(pages::tree::tree)),
        ("/hosts", get(pages::hosts::hosts)),
        ("/history", get(pages::history::history)),
        ("/history/{number}", get(pages::history::deployment)),
        ("/activity", get(pages::activity::activity)),
    ];
    let dashboard = dashboard.map(|(path, methods)| (path, AccessPolicy::Readers, methods));

    let others = vec![
        ("/livez", AccessPolicy::Everybody, get(live)),
        ("/readyz", AccessPolicy::Everybody, get(ready)),
        ("/metrics", AccessPolicy::Metrics, get(measured)),
        ("/hooks/git", AccessPolicy::SignedWebhooks, post(hook::receive)),
        ("/assets/{name}", AccessPolicy::Anonymous, get(assets::asset)),
        (
            "/login",
            AccessPolicy::Anonymous,
            get(login::show_form).post(login::begin),
        ),
        ("/login/oidc", AccessPolicy::SigningOn, get(sign_on::begin)),
        ("/login/callback", AccessPolicy::SigningOn, get(sign_on::callback)),
        ("/logout", AccessPolicy::Anonymous, post(login::end)),
        (
            "/refresh",
            AccessPolicy::Form(Role::Viewer),
            post(pages::refresh::submit),
        ),
    ];

    let api = operations::entries()
        .map(|(operation, methods)| (operation.path, AccessPolicy::May(operation.role), methods));
    others
        .into_iter()
        .chain(dashboard)
        .chain(api)
        .chain(forms)
        .collect()
}

/// Returns all routes behind their gates.
pub(super) fn routes(context: &Arc<Server>) -> Router {
    let gate = |policy, scope, content| middleware::from_fn_with_state((policy, scope, content), admit);
    let mut router = Router::new();
    for (path, policy, mut methods) in table() {
        let counted = middleware::from_fn_with_state((Arc::clone(context), path), count);
        let mut scope = RouteScope::of(path);
        if (policy, scope) == (AccessPolicy::Readers, RouteScope::Cluster) {
            methods = methods.layer(middleware::from_fn(pages::choice::unless_chosen));
            scope = RouteScope::Either;
        }
        let gated = methods.layer(gate(policy, scope, RouteContent::of(path)));
        router = router.route(path, gated.layer(counted));
    }
    let viewers = gate(
        AccessPolicy::May(Role::Viewer),
        RouteScope::Fleet,
        RouteContent::Status,
    );
    let router = router
        .fallback_service(any(nothing).layer(viewers))
        .layer(middleware::from_fn(for_people))
        .layer(middleware::map_response(hardened));
    // A layer on the router itself would run only after routing.
    Router::new()
        .fallback_service(router)
        .layer(middleware::from_fn_with_state(Arc::clone(context), prefix::below))
}

/// Counts a route's responses by status.
async fn count(
    State((context, path)): State<(Arc<Server>, &'static str)>,
    request: Request,
    next: Next,
) -> Response {
    let response = next.run(request).await;
    context.answered.count(path, response.status());
    response
}

/// Adds the headers that disable caching, type sniffing and referrers, and the Content Security Policy.
async fn hardened(mut response: Response) -> Response {
    let headers = response.headers_mut();
    // Keep an existing header: assets are named by their content, and may be cached.
    let no_store = HeaderValue::from_static("no-store");
    headers.entry(header::CACHE_CONTROL).or_insert(no_store);
    for (name, value) in [
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    response
}

async fn nothing(uri: Uri) -> Response {
    if uri.path().trim_start_matches("/api/v1").starts_with("/clusters/") {
        return answer::unknown_cluster();
    }
    answer::refusal(StatusCode::NOT_FOUND, "not found", None)
}

async fn live(context: Context) -> Response {
    if context.clusters().iter().all(|cluster| cluster.handle.is_alive()) {
        "ok\n".into_response()
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "the daemon is unresponsive\n").into_response()
    }
}

/// The readiness check. An unreachable git is reported, but does not fail the check, because the last good tree stays.
async fn ready(context: Context, RawQuery(query): RawQuery) -> Response {
    // One readable cluster is enough: the dashboard is needed most when others are down.
    let snapshots = context.clusters().iter().map(|cluster| cluster.handle.snapshot());
    let snapshot = snapshots
        .min_by_key(|it| it.outage.is_some() || it.report.observed_at().is_none())
        .unwrap_or_default();
    let cluster = match (&snapshot.outage, &snapshot.report.observed_at()) {
        (Some(why), _) => Some(why.clone()),
        (None, None) => Some("the cluster has not been read yet".to_owned()),
        (None, Some(_)) => None,
    };
    let git = snapshot
        .report
        .known
        .git
        .failure
        .as_ref()
        .map(|failure| failure.since);
    let git = git.map(|since| format!("git has been unreachable since {since}"));

    let status = match cluster {
        Some(_) => StatusCode::SERVICE_UNAVAILABLE,
        None => StatusCode::OK,
    };
    let ok = || "ok".to_owned();
    let text = match query.as_deref() {
        Some("verbose") => {
            let [cluster, git] = [cluster, git].map(|missing| missing.unwrap_or_else(ok));
            format!("zookeeper: {cluster}\ngit: {git}\n")
        }
        _ => format!("{}\n", cluster.or(git).unwrap_or_else(ok)),
    };
    (status, text).into_response()
}

/// Returns the metrics of the clusters and stages that the caller may read.
async fn measured(context: Context) -> Response {
    let kind = [(header::CONTENT_TYPE, metrics::CONTENT_TYPE)];
    // With `[clusters]`, shared sources fetch from git; otherwise the only cluster fetches by itself.
    let is_fleet = !context.fleet.sources.is_empty();
    let clusters = context.clusters().iter();
    let facts = context.fleet.facts();
    let backlogs = context.fleet.backlogs();

    let measured = MetricSources {
        stages: (&facts, &backlogs),
        clusters: clusters
            .map(|it| (&it.name[..], it.handle.snapshot(), &it.handle.measures))
            .collect(),
        is_fleet,
        git: if is_fleet {
            &context.fleet.git
        } else {
            &context.handle.measures.git
        },
        hooks: &context.hooks,
        requests: &context.answered,
    };
    match measured.text() {
        Ok(text) => (kind, text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}
