//! The two routes of a sign-in with OpenID Connect: to the provider, and back.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Extension;
use axum::extract::RawQuery;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use ring::rand::{SystemRandom, generate};
use treekeeper_http::Address;
use treekeeper_model::hex;
use treekeeper_process::progress::NOTE;
use treekeeper_sync::operation::Timestamp;

use super::gate::{Peer, status_of};
use super::oidc::{Oidc, Pending, Rejection, shown};
use super::pages::{Frame, show};
use super::sessions::{self, SESSION_MAX};
use super::{Context, RequestContext, browser, form, login};

/// How long a user may take at the provider.
const PENDING_MAX: Duration = Duration::from_secs(10 * 60);
/// The purpose of the key for a [`Pending`] sign-in.
const PENDING: &str = "pending";
/// The maximum length of the return address; a longer one would overflow the cookie.
const NEXT_BYTES_MAX: usize = 1024;

/// A page of our own between the provider and the dashboard: browsers do not send a `SameSite=Strict` cookie along a
/// chain of redirects that began on another site.
#[derive(Template)]
#[template(path = "signed_on.html")]
struct SignedOn {
    frame: Frame,
    next: String,
}

/// Sends the browser to the provider.
pub(super) async fn begin(context: Context, uri: Uri, headers: HeaderMap) -> Response {
    let Some(oidc) = context.oidc() else {
        return Redirect::to("/login").into_response();
    };

    let fields = form::fields(uri.query().unwrap_or_default());
    let next = Some(form::next(&fields))
        .filter(|next| next.len() <= NEXT_BYTES_MAX)
        .unwrap_or("/");
    let redirect_url = oidc.settings().redirect_url.clone().unwrap_or_else(|| {
        // The gate has checked the host. Only loopback addresses keep a `Secure` cookie without TLS.
        let host = browser::host(&uri, &headers).unwrap_or_default();
        let is_loopback = Address::parse(&format!("http://{host}")).is_ok_and(|address| address.is_private());
        let is_proxied = headers
            .get("x-forwarded-proto")
            .is_some_and(|scheme| scheme == "https");
        let is_plain = is_loopback && !is_proxied && context.server_config.borrow().tls.is_none();
        format!(
            "http{}://{host}{}/login/callback",
            if is_plain { "" } else { "s" },
            context.prefix.base
        )
    });

    // The pending sign-in is kept in an encrypted cookie, so the server stores nothing.
    let Some((pending, sealed)) = pending(&oidc, redirect_url, next) else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    match oidc.authorization_url(&pending).await {
        Ok(url) => {
            let cookie = browser::pending_cookie(&pending.state, &sealed, PENDING_MAX.as_secs());
            ([(header::SET_COOKIE, cookie)], Redirect::to(&url)).into_response()
        }
        Err(rejection) => failed(&context, &rejection, next),
    }
}

/// Finishes a sign-in that this browser has begun.
pub(super) async fn callback(
    context: Context,
    Extension(Peer(peer)): Extension<Peer>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let fields = form::fields(&query.unwrap_or_default());
    let now = Timestamp::now().as_second();
    let field = |name| form::field(&fields, name);

    // The `state` must match one of this browser's cookies, so that nobody can sign it in as someone else.
    let begun = context.oidc().and_then(|oidc| {
        let texts = browser::pending(&headers)
            .filter_map(|cookie| sessions::decrypt(&oidc.key(PENDING), cookie, now));
        let mut all = texts.filter_map(|(text, _)| serde_json::from_str::<Pending>(&text).ok());
        Some((
            all.find(|pending| Some(pending.state.as_str()) == field("state"))?,
            Arc::clone(&oidc),
        ))
    });
    let Some((pending, oidc)) = begun else {
        let wrong =
            "This sign-in has expired, or was started in another browser or at another address. Try again.";
        return login::page(&context, StatusCode::BAD_REQUEST, wrong, "/");
    };

    let holder = match field("code") {
        Some(code) => oidc.redeem(code, &pending).await,
        None => {
            let cause = shown(field("error_description").or(field("error")).unwrap_or("no code"));
            Err(Rejection::Invalid(format!(
                "the provider rejected the sign-in: {cause}"
            )))
        }
    };

    // A lifetime of 0 deletes the cookie of the pending sign-in.
    let used = (header::SET_COOKIE, browser::pending_cookie(&pending.state, "", 0));
    let session = match holder.map(|holder| sessions::seal_holder(&holder, &oidc, now)) {
        Ok(Some(session)) => session,
        Ok(None) => return StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        Err(rejection) => {
            // Anyone can cause these failures, so their logging has the same rate limit as invalid tokens.
            if context.count_invalid_token(peer) {
                tracing::warn!(target: NOTE, "a sign-in failed: {rejection}");
            }
            return ([used], failed(&context, &rejection, &pending.next)).into_response();
        }
    };

    let cookie = browser::cookie(&context.identity(&headers), &session, SESSION_MAX.as_secs());
    // Continue from a page of our own: browsers do not send a `SameSite=Strict` cookie along a chain of
    // redirects that began on another site.
    let onward = (
        header::REFRESH,
        format!("0; url={}{}", context.prefix.base, pending.next),
    );
    let page = SignedOn {
        frame: Frame::bare(&context.prefix, "Signed in"),
        next: pending.next,
    };
    (
        AppendHeaders([(header::SET_COOKIE, cookie), used, onward]),
        show(StatusCode::OK, &page),
    )
        .into_response()
}

/// Returns a new sign-in, and the value of its cookie.
fn pending(oidc: &Oidc, redirect_url: String, next: &str) -> Option<(Pending, String)> {
    let random = || Some(hex(&generate::<[u8; 32]>(&SystemRandom::new()).ok()?.expose()));
    let pending = Pending {
        state: random()?,
        nonce: random()?,
        verifier: random()?,
        redirect_url,
        next: next.to_owned(),
    };
    let text = serde_json::to_string(&pending).ok()?;
    let now = Timestamp::now().as_second();
    Some((
        pending,
        sessions::encrypt(&oidc.key(PENDING), &text, now, PENDING_MAX)?,
    ))
}

fn failed(context: &RequestContext, rejection: &Rejection, next: &str) -> Response {
    login::page(
        context,
        status_of(rejection),
        &format!("Single sign-on failed: {rejection}."),
        next,
    )
}
