//! The middleware in front of every route: limits, the host name check, authentication, and recovery from panics.

use std::future::Future;
use std::net::IpAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::FutureExt;
use treekeeper_controller::access::{AccessDenial, PREFIX, ROLE_HEADER, TokenHash, TokenHolder, judge};
use treekeeper_model::Problem;
use treekeeper_model::remedy::Retry;
use treekeeper_sync::action::Role;
use treekeeper_sync::operation::Timestamp;
use treekeeper_sync::remedies::{Command, sentence};

use super::form::refilled;
use super::hook::{self, Refusal};
use super::limits::Limiter;
use super::oidc::Rejection;
use super::sessions::{self, Login};
use super::{Context, RequestContext, answer, browser};
use crate::supervisor::Disclosure;

/// The header with which an open page marks the requests that it makes by itself.
const REFRESH_HEADER: &str = "treekeeper-refresh";

/// The largest body of a request.
const BODY_BYTES_MAX: usize = 1024 * 1024;
/// How long a client may take to send the body.
const BODY_MAX: Duration = Duration::from_secs(5);
/// How long a route may take to respond.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// The timeout of a sign-in route and of a form, which is longer than all their steps may take together.
const SLOW_ANSWER_MAX: Duration = Duration::from_secs(45);

/// The access policy of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AccessPolicy {
    /// Any client, with any `Host` header: for health checks.
    Everybody,
    /// Viewers, or any client if the metrics are public.
    Metrics,
    /// Webhook senders, whose signature the route itself verifies.
    SignedWebhooks,
    /// Clients that have not signed in yet.
    Anonymous,
    /// Clients that have not signed in yet, on a route that waits for the OpenID Connect provider.
    SigningOn,
    /// Viewers; unauthenticated browsers are redirected to the sign-in page.
    Readers,
    /// A form: viewers can see it, and submitting it requires this role.
    Form(Role),
    /// Callers with this role.
    May(Role),
}

/// The clusters that a route applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RouteScope {
    /// One cluster, which must be named if there are several.
    Cluster,
    /// The cluster that is named, or else all.
    Either,
    /// All clusters that the caller may see.
    Fleet,
    /// All clusters if there are stages, and otherwise one.
    Stages,
}

impl RouteScope {
    pub(super) fn of(path: &str) -> RouteScope {
        const FLEET: [&str; 6] = [
            "/fleet",
            "/api/v1/fleet",
            "/api/v1/approve",
            "/api/v1/promote",
            "/api/v1/reject",
            "/api/v1/openapi.json",
        ];
        match path {
            "/" | "/refresh" | "/metrics" | "/api/v1/events" => RouteScope::Either,
            "/api/v1/retry" => RouteScope::Stages,
            _ if FLEET.iter().any(|start| path.starts_with(start)) => RouteScope::Fleet,
            _ => RouteScope::Cluster,
        }
    }
}

/// The content of a route's responses to viewers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RouteContent {
    /// No data of any znode.
    Status,
    /// Possibly the data of znodes, or messages that quote it.
    Data,
}

impl RouteContent {
    /// Returns the content of a route. A route that is not listed here counts as showing data.
    pub(super) fn of(path: &str) -> RouteContent {
        const STATUS: [&str; 15] = [
            "/",
            "/fleet",
            "/history",
            "/metrics",
            "/refresh",
            // These forms have the command that stops the cluster, and no plan.
            "/orders/stop",
            "/fleet/stop",
            "/api/v1/status",
            "/api/v1/fleet",
            "/api/v1/fleet/commit",
            "/api/v1/history",
            "/api/v1/lock",
            "/api/v1/events",
            "/api/v1/openapi.json",
            // This route judges each query by itself.
            "/api/v1/output",
        ];
        if STATUS.contains(&path) {
            RouteContent::Status
        } else {
            RouteContent::Data
        }
    }
}

/// The address that a request comes from.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peer(pub(super) IpAddr);

/// The identity of a request's sender, and the generation at the request's arrival.
#[derive(Clone, Debug, Default)]
pub(super) struct Caller {
    /// In a request for one cluster, the holder has only the role in that cluster's stage.
    pub(super) holder: Option<TokenHolder>,
    /// The holder with the roles in all stages.
    pub(super) in_fleet: Option<TokenHolder>,
    /// The generation of the published state, taken before any read for the response.
    pub(super) generation: u64,
}

impl Caller {
    /// Returns the role that the caller has wherever the request applies.
    pub(super) fn role(&self) -> Role {
        self.holder.as_ref().map_or(Role::Viewer, |holder| {
            holder
                .limits
                .iter()
                .map(|(role, _)| *role)
                .min()
                .unwrap_or(holder.role)
        })
    }

    /// Returns whether the caller has any role in a stage; `None` stands for a cluster without one.
    pub(super) fn sees(&self, stage: Option<&str>) -> bool {
        self.in_fleet
            .as_ref()
            .is_none_or(|holder| holder.within(stage).is_ok())
    }
}

/// Checks a request against the route's access policy and the limits, and then runs the route.
pub(super) async fn admit(
    State((policy, scope, content)): State<(AccessPolicy, RouteScope, RouteContent)>,
    context: Context,
    request: Request,
    next: Next,
) -> Response {
    // Take the status's change counter before any read, so that the response is at least this new.
    let generation = context.changes().get().generation();
    let (parts, body) = request.into_parts();
    let caller = match admitted(&context, policy, scope, &parts).await {
        Ok(caller) => Caller { generation, ..caller },
        Err(refused) if matches!(policy, AccessPolicy::Form(_)) => {
            return with_input(*refused, &context, Request::from_parts(parts, body)).await;
        }
        Err(refused) => return *refused,
    };
    // A route gets only the part of the fleet that the caller may see.
    let Some(context) = context.limited(caller).map(Arc::new) else {
        let reason = "your access is limited to stages that are not configured in this daemon";
        return answer::refusal(StatusCode::FORBIDDEN, reason, None);
    };
    let mut request = Request::from_parts(parts, body);

    let limiter = limiter(&context, policy, &request);
    if limiter.is_some_and(|limiter| !limiter.allows(peer_of(&context, &request), Instant::now())) {
        return answer::too_many("too many requests", 1);
    }

    // The sign-in page and its assets are the same below every name.
    if context.names_unknown_cluster && !matches!(policy, AccessPolicy::Anonymous | AccessPolicy::SigningOn) {
        return answer::unknown_cluster();
    }

    request.extensions_mut().insert(Arc::clone(&context));
    let outage = || context.handle.snapshot().outage;
    if policy == AccessPolicy::SignedWebhooks {
        // The route verifies a large body while it arrives.
        return with_timeout_and_recovery(next.run(request), hook::BODY_MAX, outage).await;
    }

    let limit = match policy {
        AccessPolicy::SigningOn | AccessPolicy::Form(_) => SLOW_ANSWER_MAX,
        _ => ANSWER_MAX,
    };
    let is_for_viewers = matches!(
        policy,
        AccessPolicy::Readers | AccessPolicy::Form(_) | AccessPolicy::May(_)
    );
    let is_withheld = is_for_viewers && content == RouteContent::Data && context.shows_only_status();
    let mut response = match with_body(request).await {
        Ok(_) if is_withheld => withheld(),
        Ok(request) => with_timeout_and_recovery(next.run(request), limit, outage).await,
        Err(refused) => refused,
    };

    if is_for_viewers {
        let role = HeaderValue::from_static(context.caller.role().into_str());
        response.headers_mut().insert(ROLE_HEADER, role);
        // The caller may read, so an error page can include the navigation.
        response.extensions_mut().insert(context);
    }
    response
}

/// Returns the rate limiter that counts a request. Health checks and webhooks have none, so that other clients on the
/// same machine cannot crowd them out.
fn limiter<'a>(context: &'a RequestContext, policy: AccessPolicy, request: &Request) -> Option<&'a Limiter> {
    if matches!(policy, AccessPolicy::SignedWebhooks | AccessPolicy::Everybody) {
        return None;
    }
    let is_read = request.method().is_safe();
    Some(if is_read && request.headers().contains_key(REFRESH_HEADER) {
        &context.refreshes
    } else if is_read && !matches!(policy, AccessPolicy::Form(_)) {
        &context.reads
    } else {
        &context.actions
    })
}

/// Adds the address of a form with its input to the refusal of a user who has to sign in first.
async fn with_input(mut refused: Response, context: &RequestContext, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    if refused.status() == StatusCode::UNAUTHORIZED
        && parts.uri.path() != "/refresh"
        && let Ok(Ok(bytes)) = tokio::time::timeout(BODY_MAX, to_bytes(body, BODY_BYTES_MAX)).await
    {
        let page = format!("{}{}", context.prefix.cluster, parts.uri.path());
        let form = refilled(&page, &String::from_utf8_lossy(&bytes));
        refused.extensions_mut().insert(form);
    }
    refused
}

fn peer_of(context: &RequestContext, request: &Request) -> IpAddr {
    let peer = request.extensions().get::<Peer>();
    peer.map_or(context.address.ip(), |peer| peer.0)
}

/// Authenticates and authorizes a request, and returns its caller or the error response.
async fn admitted(
    context: &RequestContext,
    policy: AccessPolicy,
    scope: RouteScope,
    request: &Parts,
) -> Result<Caller, Box<Response>> {
    // An unknown host name can be a DNS rebinding attack.
    let headers = &request.headers;
    let host = browser::host(&request.uri, headers).unwrap_or_default();
    let is_ours = browser::is_ours(host, context.address, &context.server_config.borrow().hosts);
    if !matches!(policy, AccessPolicy::Everybody | AccessPolicy::Metrics) && !is_ours {
        if policy == AccessPolicy::SignedWebhooks {
            context.log_refusal(Refusal::OtherHost);
        }
        let hint = "add this server's names to `hosts` in [serve]";
        let refused = answer::refusal(StatusCode::MISDIRECTED_REQUEST, "unknown Host header", Some(hint));
        return Err(refused.into());
    }

    let role = match policy {
        AccessPolicy::Everybody | AccessPolicy::SignedWebhooks => return Ok(Caller::default()),
        AccessPolicy::Metrics if context.server_config.borrow().has_open_metrics => {
            return Ok(Caller::default());
        }
        AccessPolicy::Anonymous | AccessPolicy::SigningOn => {
            // These routes need no role, but another site must not submit their forms.
            return if request.method.is_safe() || browser::is_from_here(headers, host) {
                Ok(Caller::default())
            } else {
                Err(elsewhere().into())
            };
        }
        AccessPolicy::Metrics | AccessPolicy::Readers => Role::Viewer,
        AccessPolicy::Form(_) if request.method.is_safe() => Role::Viewer,
        AccessPolicy::Form(role) | AccessPolicy::May(role) => role,
    };

    let credentials = credentials(context, headers).await;
    // Prevent cross-site request forgery wherever the browser needs no explicit token: it sends cookies by
    // itself, and if no tokens are configured, a viewer's form needs no credentials at all.
    let is_ambient = match credentials {
        Credentials::Cookie(_) => true,
        Credentials::Nothing => policy == AccessPolicy::Form(Role::Viewer),
        Credentials::Token(_) => false,
    };
    if is_ambient && !request.method.is_safe() && !browser::is_from_here(headers, host) {
        return Err(elsewhere().into());
    }

    // A browser that is not signed in goes to the login page, and returns here afterwards.
    permitted(context, credentials, role, scope).map_err(|refused| match policy {
        AccessPolicy::Readers | AccessPolicy::Form(_)
            if request.method.is_safe() && refused.status() == StatusCode::UNAUTHORIZED =>
        {
            let target = request.uri.path_and_query().map_or("", |target| target.as_str());
            let target = format!("{}{target}", context.prefix.cluster);
            let target = if target == "/" { "" } else { &target };
            Redirect::to(&super::form::address("/login", &[("next", target)]))
                .into_response()
                .into()
        }
        _ => refused.into(),
    })
}

/// The credentials of a request.
enum Credentials {
    Nothing,
    Token(Result<TokenHolder, Rejection>),
    Cookie(TokenHolder),
}

/// Returns the credentials of a request. A proxy with its own authentication may add an `Authorization` header, which
/// must not hide a login.
async fn credentials(context: &RequestContext, headers: &HeaderMap) -> Credentials {
    let token = headers.get(header::AUTHORIZATION).and_then(bearer);
    if let Some(token) = token {
        let holder = context.holder_of(token);
        // An unknown token with treekeeper's prefix is invalid. Any other may be a proxy's or an OIDC token.
        if holder.is_some() || token.starts_with(PREFIX) {
            return Credentials::Token(holder.ok_or_else(|| Rejection::Invalid(WRONG.to_owned())));
        }
    }

    if let Some(login) = context.logins(headers).into_iter().next() {
        return Credentials::Cookie(login.holder);
    }

    let Some(oidc) = context.oidc() else {
        return Credentials::Nothing;
    };
    let Some(token) = token else {
        return Credentials::Nothing;
    };
    // A proxy may add the token even to a request that another site has caused. Such a token counts as a
    // cookie, so that the check against cross-site request forgery applies.
    let is_cross_site = headers
        .get("sec-fetch-site")
        .is_some_and(|site| site != "same-origin");
    match oidc.bearer(token).await {
        Some(Ok(holder)) if is_cross_site => Credentials::Cookie(holder),
        Some(verified) => Credentials::Token(verified),
        None => Credentials::Nothing,
    }
}

fn bearer(line: &HeaderValue) -> Option<&str> {
    let (scheme, token) = line.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

/// Checks that the credentials grant a role, and returns their caller or the error response.
///
/// Invalid bearer tokens are not rate-limited: 128 random bits cannot be guessed, and all clients may share one proxy.
fn permitted(
    context: &RequestContext,
    credentials: Credentials,
    role: Role,
    scope: RouteScope,
) -> Result<Caller, Response> {
    let in_fleet = match credentials {
        Credentials::Nothing => None,
        Credentials::Token(Ok(holder)) | Credentials::Cookie(holder) => Some(holder),
        Credentials::Token(Err(Rejection::Invalid(reason))) => return Err(unauthorized(&reason)),
        Credentials::Token(Err(other)) => {
            return Err(answer::refusal(status_of(&other), &other.to_string(), None));
        }
    };

    let scope = match scope {
        RouteScope::Stages if context.cluster.stage.is_some() => RouteScope::Fleet,
        RouteScope::Stages => RouteScope::Cluster,
        scope => scope,
    };

    // A token can be limited to stages, so a request for one cluster is judged within that cluster's stage.
    let is_of_one = context.is_chosen && scope != RouteScope::Fleet;
    let holder = in_fleet.clone().map(|holder| {
        // Such a token gets the same refusal for a cluster of another stage as for one that does not exist.
        if context.names_unknown_cluster {
            return holder.within(None);
        }
        if !context.is_chosen {
            return Ok(holder);
        }
        let within = holder.within(context.cluster.stage.as_deref())?;
        Ok(if is_of_one { within } else { holder })
    });

    match holder
        .transpose()
        .and_then(|holder| context.authorize(holder.as_ref(), role).map(|()| holder))
    {
        Ok(_) if scope == RouteScope::Cluster && !context.is_chosen && !context.names_unknown_cluster => {
            let problem = Problem::usage(
                "this daemon manages several clusters, but the request does not specify a cluster",
            );
            Err(answer::problem(&problem.with_hint(
                "pass --cluster NAME, or use the routes under /api/v1/clusters/NAME/ and the pages under \
                 /clusters/NAME/",
            )))
        }
        Ok(holder) => Ok(Caller {
            holder,
            in_fleet,
            ..Caller::default()
        }),
        Err(denial @ (AccessDenial::Role { .. } | AccessDenial::Stage { .. })) => Err(forbidden(&denial)),
        Err(denial @ AccessDenial::Unknown) => Err(unauthorized(&denial.to_string())),
    }
}

impl RequestContext {
    /// Checks that the holder of a token, or an anonymous caller, has a role.
    pub(super) fn authorize(&self, holder: Option<&TokenHolder>, role: Role) -> Result<(), AccessDenial> {
        judge(holder, role, &self.server_config.borrow().tokens)
    }

    /// Checks that the caller has a role.
    pub(super) fn require(&self, role: Role) -> Result<(), AccessDenial> {
        self.authorize(self.caller.holder.as_ref(), role)
    }

    /// Returns the holder of a token, if the token is configured.
    pub(super) fn holder_of(&self, token: &str) -> Option<TokenHolder> {
        let tokens = &self.server_config.borrow().tokens;
        tokens.holder(&TokenHash::of(token)).cloned()
    }

    /// Returns the string that distinguishes this daemon from others that a browser reaches by the same host name.
    pub(super) fn identity(&self, headers: &HeaderMap) -> String {
        let title = &self.server_config.borrow().title;
        format!("{:?}{} {title}", headers.get(header::HOST), self.prefix.base)
    }

    /// Returns the valid logins among the cookies of a request.
    pub(super) fn logins(&self, headers: &HeaderMap) -> Vec<Login> {
        let site = self.identity(headers);
        let server_config = self.server_config.borrow();
        let now = Timestamp::now().as_second();
        let logins = browser::sessions(headers, &site).filter_map(|cookie| {
            let signed_on = || sessions::open_holder(cookie, server_config.oidc.as_deref()?, now);
            sessions::open(cookie, &server_config.tokens, now).or_else(signed_on)
        });
        logins
            .filter(|login| {
                !self
                    .fleet
                    .clusters
                    .iter()
                    .any(|it| it.handle.logouts.contains(&login.id))
            })
            .collect()
    }

    /// Counts a wrong token, and returns whether the peer may try another one soon.
    pub(super) fn count_invalid_token(&self, peer: IpAddr) -> bool {
        self.mistakes.allows(peer, Instant::now())
    }
}

/// Returns the HTTP status for a token or a sign-in that is not accepted.
pub(super) fn status_of(rejection: &Rejection) -> StatusCode {
    match rejection {
        Rejection::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        Rejection::Invalid(_) => StatusCode::UNAUTHORIZED,
        Rejection::NoRole(..) => StatusCode::FORBIDDEN,
    }
}

const WRONG: &str = "invalid token";

fn unauthorized(reason: &str) -> Response {
    let hint = "send a token as `Authorization: Bearer TOKEN`; the daemon's administrator can create a token \
                with `token new`";
    challenged(answer::refusal(StatusCode::UNAUTHORIZED, reason, Some(hint)))
}

/// Returns the response to a caller who lacks a role or a stage.
pub(super) fn forbidden(denial: &AccessDenial) -> Response {
    answer::refusal(StatusCode::FORBIDDEN, &denial.to_string(), None)
}

/// Returns the response of a daemon that shows only the status to a request for more.
pub(super) fn withheld() -> Response {
    challenged(answer::problem(&Disclosure::refusal()))
}

/// Turns a refusal into a request for a token.
fn challenged(mut response: Response) -> Response {
    *response.status_mut() = StatusCode::UNAUTHORIZED;
    let scheme = HeaderValue::from_static("Bearer realm=\"treekeeper\"");
    response.headers_mut().insert(header::WWW_AUTHENTICATE, scheme);
    response
}

fn elsewhere() -> Response {
    answer::refusal(StatusCode::FORBIDDEN, "cross-site request rejected", None)
}

/// Reads the body of a request, so that no route waits for it.
async fn with_body(request: Request) -> Result<Request, Response> {
    let (parts, body) = request.into_parts();
    match tokio::time::timeout(BODY_MAX, to_bytes(body, BODY_BYTES_MAX)).await {
        Ok(Ok(bytes)) => Ok(Request::from_parts(parts, Body::from(bytes))),
        Ok(Err(_)) => Err(answer::refusal(
            StatusCode::PAYLOAD_TOO_LARGE,
            "the request body is unreadable or larger than 1 MiB",
            None,
        )),
        Err(_) => Err(answer::refusal(
            StatusCode::REQUEST_TIMEOUT,
            "timed out reading the request body",
            None,
        )),
    }
}

/// Awaits a response, and turns a timeout or a panic into an error response. `outage` returns the reason if ZooKeeper is
/// unreachable.
async fn with_timeout_and_recovery(
    answer: impl Future<Output = Response>,
    limit: Duration,
    outage: impl FnOnce() -> Option<String>,
) -> Response {
    let caught = AssertUnwindSafe(answer).catch_unwind();
    match tokio::time::timeout(limit, caught).await {
        Ok(Ok(response)) => response,
        Ok(Err(_)) => answer::refusal(StatusCode::INTERNAL_SERVER_ERROR, "internal error", None),
        Err(_) => {
            let refusal = |reason: &str, hint: &str| {
                answer::refusal(StatusCode::SERVICE_UNAVAILABLE, reason, Some(hint))
            };
            if let Some(reason) = outage() {
                return refusal(&reason, &sentence(&Retry::AtOnce.into(), Command::Serve));
            }
            let mut response = refusal(
                &format!("the request timed out after {} s", limit.as_secs()),
                "retry later; any work that has already started continues",
            );
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, HeaderValue::from(1));
            response
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn handler_panic_returns_500_and_timeout_returns_503() {
        let panics = with_timeout_and_recovery(async { panic!("on purpose") }, ANSWER_MAX, || None).await;
        assert_eq!(panics.status(), StatusCode::INTERNAL_SERVER_ERROR);
        let hangs = with_timeout_and_recovery(std::future::pending(), Duration::ZERO, || None).await;
        assert_eq!(hangs.status(), StatusCode::SERVICE_UNAVAILABLE);
        let outage = || Some("no server answers".to_owned());
        let outage = with_timeout_and_recovery(std::future::pending(), Duration::ZERO, outage).await;
        let said = to_bytes(outage.into_body(), BODY_BYTES_MAX).await.unwrap();
        assert!(
            String::from_utf8_lossy(&said).contains("no server answers"),
            "{said:?}"
        );
        let answers =
            with_timeout_and_recovery(async { StatusCode::OK.into_response() }, ANSWER_MAX, || None).await;
        assert_eq!(answers.status(), StatusCode::OK);
    }

    #[test]
    fn token_is_read_only_from_a_bearer_header() {
        let token = |line: &'static str| bearer(&HeaderValue::from_static(line)).map(str::to_owned);
        assert_eq!(token("Bearer tk_1").as_deref(), Some("tk_1"));
        assert_eq!(token("bearer  tk_1 ").as_deref(), Some("tk_1"));
        for wrong in ["", "Bearer", "Basic tk_1", "tk_1"] {
            assert_eq!(token(wrong), None, "{wrong}");
        }
    }
}
