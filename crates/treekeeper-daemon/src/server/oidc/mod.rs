//! OpenID Connect: the authorization code flow with PKCE for browsers, and bearer tokens for programs.
//!
//! Nothing is stored here but the providers' keys, so any replica can finish a sign-in that another one began.

mod issuer;
mod signatures;

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::Method;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use issuer::{Endpoints, Issuer, endpoint, invalid, request};
pub(super) use issuer::{Rejection, shown};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use treekeeper_app::settings::oidc::OidcSettings;
use treekeeper_controller::access::TokenHolder;
use treekeeper_controller::access::claims::{self, Claims};
use treekeeper_secrets::hmac;

/// The configured providers, and the rules for their tokens.
pub struct Oidc {
    settings: OidcSettings,
    issuers: BTreeMap<String, Issuer>,
}

/// A sign-in between its start and the provider's callback. The browser keeps it, encrypted.
#[derive(Serialize, Deserialize)]
pub(super) struct Pending {
    pub(super) state: String,
    pub(super) nonce: String,
    pub(super) verifier: String,
    pub(super) redirect_url: String,
    /// The page to show after signing in.
    pub(super) next: String,
}

#[derive(Deserialize)]
struct TokenResponse {
    id_token: String,
    access_token: Option<String>,
}

impl Oidc {
    /// Prepares single sign-on without contacting a provider.
    pub fn new(settings: OidcSettings) -> Oidc {
        signatures::install();
        let urls = settings
            .rules
            .iter()
            .map(|rule| &rule.issuer)
            .chain([&settings.issuer]);
        Oidc {
            issuers: urls.map(|url| (url.clone(), Issuer::new(url))).collect(),
            settings,
        }
    }

    /// Returns the OpenID Connect settings.
    pub fn settings(&self) -> &OidcSettings {
        &self.settings
    }

    /// Returns the key for one kind of cookie. A sign-in stores its role, so a change of the rules changes the key.
    pub(super) fn key(&self, purpose: &str) -> [u8; 32] {
        let OidcSettings {
            session_secret,
            rules,
            ..
        } = &self.settings;
        let rules = rules.iter().map(|rule| match &rule.stages[..] {
            stages if rule.allows_unverified_email => {
                serde_json::json!([rule.issuer, rule.audience, rule.claims, rule.role, stages, true])
            }
            [] => serde_json::json!([rule.issuer, rule.audience, rule.claims, rule.role]),
            stages => serde_json::json!([rule.issuer, rule.audience, rule.claims, rule.role, stages]),
        });
        let context = serde_json::json!([purpose, rules.collect::<Vec<_>>()]);
        hmac(session_secret.as_bytes(), context.to_string().as_bytes())
    }

    /// Returns the holder of a bearer token; `None` if it is no JWT.
    pub(super) async fn bearer(&self, token: &str) -> Option<Result<TokenHolder, Rejection>> {
        // The unverified issuer only chooses among the configured ones.
        let unverified: Claims =
            serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()?;
        let url = claims::issuer_of(&unverified);
        let Some(issuer) = self.issuers.get(url) else {
            return Some(Err(invalid("the issuer is not configured")));
        };
        let rules = self.settings.rules.iter().filter(|rule| rule.issuer == url);
        let audiences: Vec<&str> = rules.map(|rule| rule.audience.as_str()).collect();
        Some(
            issuer
                .verify(token, &audiences)
                .await
                .and_then(|claims| self.holder(&claims)),
        )
    }

    /// Returns the provider's page that begins a sign-in.
    pub(super) async fn authorization_url(&self, pending: &Pending) -> Result<String, Rejection> {
        let published = self.issuer().published(None).await?;
        let url = published
            .endpoints
            .authorization_endpoint
            .as_deref()
            .unwrap_or_default();
        // Refuse an endpoint without TLS, unless it is on this machine.
        endpoint(url)?;

        // `openid` is always sent, below. Google and Entra ID fail a sign-in that asks for `groups`.
        let scopes = self
            .settings
            .scopes
            .iter()
            .map(String::as_str)
            .filter(|scope| *scope != "openid" && claims::accepts_scope(&self.settings.issuer, scope));
        let query = form(&[
            ("response_type", "code"),
            ("client_id", &self.settings.client_id),
            ("redirect_uri", &pending.redirect_url),
            (
                "scope",
                &["openid"].into_iter().chain(scopes).collect::<Vec<_>>().join(" "),
            ),
            ("state", &pending.state),
            ("nonce", &pending.nonce),
            (
                "code_challenge",
                &URL_SAFE_NO_PAD.encode(Sha256::digest(&pending.verifier)),
            ),
            ("code_challenge_method", "S256"),
        ]);

        Ok(format!(
            "{url}{}{query}",
            if url.contains('?') { '&' } else { '?' }
        ))
    }

    /// Redeems the code of a callback, and returns the user who has signed in.
    pub(super) async fn redeem(&self, code: &str, pending: &Pending) -> Result<TokenHolder, Rejection> {
        let published = self.issuer().published(None).await?;
        let granted = self.granted(&published.endpoints, code, pending).await?;
        let client_id = self.settings.client_id.as_str();
        let mut claims = self.issuer().verify(&granted.id_token, &[client_id]).await?;
        if claims.get("nonce").is_none_or(|nonce| *nonce != pending.nonce)
            || claims.get("azp").is_some_and(|party| party != client_id)
        {
            return Err(invalid("the token belongs to another sign-in"));
        }
        // Some providers send groups and names only from this endpoint.
        if let (Some(url), Some(token)) = (&published.endpoints.userinfo_endpoint, granted.access_token) {
            let headers = authorization(&format!("Bearer {token}"));
            match request::<Claims>(Method::GET, url, headers, String::new()).await {
                Ok(more) if more.get("sub") == claims.get("sub") => {
                    claims = more.into_iter().chain(claims).collect()
                }
                Err(error) if self.holder(&claims).is_err() => return Err(error),
                _ => {}
            }
        }
        self.holder(&claims)
    }

    /// Exchanges an authorization code for tokens at the provider.
    async fn granted(
        &self,
        endpoints: &Endpoints,
        code: &str,
        pending: &Pending,
    ) -> Result<TokenResponse, Rejection> {
        let id = &self.settings.client_id;
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &pending.redirect_url),
            ("code_verifier", &pending.verifier),
        ];

        // In OpenID Connect Discovery, a provider that lists no methods accepts HTTP Basic.
        let methods = &endpoints.token_endpoint_auth_methods_supported;
        let takes_basic = methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic");
        let mut headers = HeaderMap::new();
        match &self.settings.client_secret {
            Some(secret) if takes_basic => {
                let encoded =
                    |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
                let pair = format!("{}:{}", encoded(id), encoded(secret));
                headers = authorization(&format!("Basic {}", STANDARD.encode(pair)));
            }
            Some(secret) => fields.extend([("client_id", id.as_str()), ("client_secret", secret)]),
            None => fields.push(("client_id", id)),
        }

        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("application/x-www-form-urlencoded"),
        );
        let url = endpoints.token_endpoint.as_deref().unwrap_or_default();
        request(Method::POST, url, headers, form(&fields)).await
    }

    fn holder(&self, claims: &Claims) -> Result<TokenHolder, Rejection> {
        let name = claims::name(claims, self.settings.name_claim.as_deref());
        let rules = &self.settings.rules;
        TokenHolder::new(name.clone(), claims::roles(rules, claims))
            .ok_or_else(|| Rejection::NoRole(name, claims::why_no_role(rules, claims)))
    }

    fn issuer(&self) -> &Issuer {
        &self.issuers[&self.settings.issuer]
    }
}

fn authorization(value: &str) -> HeaderMap {
    HeaderValue::from_str(value)
        .map(|value| (AUTHORIZATION, value))
        .into_iter()
        .collect()
}

fn form(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish()
}
