//! Signing in and out with a token: a browser exchanges its token for a session cookie.

use askama::Template;
use axum::Extension;
use axum::extract::RawQuery;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use futures_util::future::join_all;
use treekeeper_sync::operation::Timestamp;

use super::gate::Peer;
use super::pages::{Frame, show};
use super::sessions::{self, SESSION_MAX};
use super::{Context, RequestContext, browser, form};

/// The page at `/login`.
#[derive(Template)]
#[template(path = "login.html")]
struct Login {
    frame: Frame,
    /// The error message about the submitted token.
    wrong: String,
    /// The link that begins single sign-on, if that is configured.
    sign_on: Option<String>,
    /// The page to show after signing in.
    next: String,
    /// Whether a browser on another machine loses its cookie unless a proxy has TLS.
    needs_proxy: bool,
}

/// Returns the page that asks for a token.
pub(super) async fn show_form(context: Context, RawQuery(query): RawQuery) -> Response {
    page(
        &context,
        StatusCode::OK,
        "",
        form::next(&form::fields(&query.unwrap_or_default())),
    )
}

/// Begins a session if the form contains a valid token.
pub(super) async fn begin(
    context: Context,
    Extension(Peer(peer)): Extension<Peer>,
    headers: HeaderMap,
    body: String,
) -> Response {
    let fields = form::fields(&body);
    let next = form::next(&fields);
    // A pasted token may have surrounding whitespace.
    let token = form::field(&fields, "token").unwrap_or_default().trim();
    if context.holder_of(token).is_none() {
        // The result is false once this client has exceeded its rate limit for invalid tokens.
        if !context.count_invalid_token(peer) {
            let wrong = "Too many failed attempts. Try again in a minute.";
            return page(&context, StatusCode::TOO_MANY_REQUESTS, wrong, next);
        }
        return page(&context, StatusCode::UNAUTHORIZED, "Invalid token.", next);
    }

    // The cookie holds the encrypted token. `identity` tells apart daemons that share a host name.
    let Some(session) = sessions::seal(token, Timestamp::now().as_second()) else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    let cookie = browser::cookie(&context.identity(&headers), &session, SESSION_MAX.as_secs());
    ([(header::SET_COOKIE, cookie)], Redirect::to(next)).into_response()
}

/// Ends the session of a browser.
pub(super) async fn end(context: Context, headers: HeaderMap) -> Response {
    // Every replica reads every cluster, so one that is reachable is enough.
    let mut handles = context.fleet.clusters.iter().map(|cluster| &cluster.handle);
    let handle = handles
        .find(|handle| handle.snapshot().outage.is_none())
        .unwrap_or(&context.handle);
    join_all(
        context
            .logins(&headers)
            .into_iter()
            .map(|login| handle.log_out(login.id)),
    )
    .await;
    let cookie = browser::cookie(&context.identity(&headers), "", 0);
    ([(header::SET_COOKIE, cookie)], Redirect::to("/login")).into_response()
}

/// Returns the sign-in page with an error.
pub(super) fn page(context: &RequestContext, status: StatusCode, wrong: &str, next: &str) -> Response {
    let needs_proxy = !context.address.ip().is_loopback() && context.server_config.borrow().tls.is_none();
    let mut frame = Frame::bare(&context.prefix, "Sign in");
    frame.shows_only_status = context.shows_only_status();
    show(
        status,
        &Login {
            frame,
            wrong: wrong.to_owned(),
            sign_on: context
                .oidc()
                .map(|_| form::address("/login/oidc", &[("next", next)])),
            next: next.to_owned(),
            needs_proxy,
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_never_redirects_to_another_site() {
        let after = |asked: &str| form::next(&[("next".to_owned(), asked.to_owned())]).to_owned();
        assert_eq!(after("/tree?path=%2Fa"), "/tree?path=%2Fa");
        for asked in [
            "",
            "//example.com",
            "/\\example.com",
            "/\t/example.com",
            "https://example.com",
            "/a\r\nb: c",
        ] {
            assert_eq!(after(asked), "/", "{asked:?}");
        }
    }
}
