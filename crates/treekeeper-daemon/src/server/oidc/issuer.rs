//! One issuer: its endpoints and keys, which are fetched when they are needed, and the verification of its tokens.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hyper::Method;
use hyper::header::{ACCEPT, HeaderMap, HeaderValue};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Validation};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::{Mutex, watch};
use treekeeper_controller::access::claims::{Claims, spellings};
use treekeeper_http::{Address, Authorities, Call, Client};
use treekeeper_model::printable;
use treekeeper_process::progress::NOTE;

/// How long the provider may take for one request.
const REQUEST_MAX: Duration = Duration::from_secs(5);
/// After this time the keys are fetched again, so that a withdrawn key stops working.
const KEYS_AGE_MAX: Duration = Duration::from_secs(15 * 60);
/// Anyone can send a token with an unknown key id, so fetches are at least this far apart.
const FETCH_PAUSE: Duration = Duration::from_secs(5);
const REASON_CHARACTERS_MAX: usize = 200;

/// Why a token or a sign-in is not accepted; safe to print.
#[derive(Clone, Debug, thiserror::Error)]
pub(in crate::server) enum Rejection {
    #[error("the OpenID Connect provider is unavailable: {0}")]
    Unavailable(String),
    #[error("{0}")]
    Invalid(String),
    /// The user is authenticated, and no rule matches; with the likely reason.
    #[error("no rule in [serve.oidc] grants {} a role{}", _0, _1.map(|why| format!(": {why}")).unwrap_or_default())]
    NoRole(String, Option<&'static str>),
}

/// The discovery document.
#[derive(Deserialize)]
pub(super) struct Endpoints {
    issuer: String,
    jwks_uri: String,
    pub(super) authorization_endpoint: Option<String>,
    pub(super) token_endpoint: Option<String>,
    pub(super) userinfo_endpoint: Option<String>,
    #[serde(default)]
    pub(super) token_endpoint_auth_methods_supported: Vec<String>,
}

pub(super) struct ProviderMetadata {
    pub(super) endpoints: Endpoints,
    keys: Vec<(Option<String>, DecodingKey)>,
    fetched: Instant,
}

pub(super) struct Issuer {
    url: String,
    published: watch::Sender<Option<Arc<ProviderMetadata>>>,
    /// When the last fetch began, and its failure. It is locked during a fetch.
    attempt: Mutex<Option<(Instant, Option<Rejection>)>>,
}

impl Issuer {
    pub(super) fn new(url: &str) -> Issuer {
        Issuer {
            url: url.to_owned(),
            published: watch::Sender::new(None),
            attempt: Mutex::new(None),
        }
    }

    /// Returns the endpoints and keys, fetched again if they are old or lack the key with this id. While the provider
    /// is down, the known keys stay valid.
    pub(super) async fn published(&self, key_id: Option<&str>) -> Result<Arc<ProviderMetadata>, Rejection> {
        let usable = || {
            self.published
                .borrow()
                .clone()
                .filter(|known| known.keys(key_id).next().is_some())
        };

        // One request fetches at a time, and the others wait for it only if they have no usable key.
        let mut attempt = match (usable(), self.attempt.try_lock()) {
            (Some(known), Err(_)) => return Ok(known),
            (Some(known), _) if known.fetched.elapsed() < KEYS_AGE_MAX => return Ok(known),
            (_, Ok(attempt)) => attempt,
            (None, Err(_)) => self.attempt.lock().await,
        };

        // Anyone can send a token with an unknown key id, so fetches are rate-limited.
        if attempt
            .as_ref()
            .is_none_or(|(began, _)| began.elapsed() >= FETCH_PAUSE)
        {
            // Recorded first: a client that hangs up cancels this future.
            *attempt = Some((
                Instant::now(),
                Some(Rejection::Unavailable("no response yet".to_owned())),
            ));
            let fetched = self
                .fetch()
                .await
                .map(|new| self.published.send_replace(Some(Arc::new(new))));
            if let Err(error) = &fetched {
                tracing::warn!(target: NOTE, "{error}");
            }
            *attempt = Some((Instant::now(), fetched.err()));
        }

        let failure = attempt.as_ref().and_then(|(_, failure)| failure.clone());
        usable().ok_or_else(|| failure.unwrap_or_else(|| invalid("the token is signed with an unknown key")))
    }

    /// Returns the claims of a token after checking its algorithm, signature, issuer, audience and lifetime.
    pub(super) async fn verify(&self, token: &str, audiences: &[&str]) -> Result<Claims, Rejection> {
        let header = jsonwebtoken::decode_header(token).map_err(|error| reason(error.kind()))?;
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&spellings(&self.url));
        validation.set_audience(audiences);
        validation.set_required_spec_claims(&["iss", "aud", "exp"]);
        validation.validate_nbf = true;
        let published = self.published(header.kid.as_deref()).await?;
        let mut wrong = ErrorKind::InvalidSignature;
        for key in published.keys(header.kid.as_deref()) {
            match jsonwebtoken::decode(token, key, &validation) {
                Ok(verified) => return Ok(verified.claims),
                Err(error) if *error.kind() == ErrorKind::InvalidSignature => {}
                Err(error) => wrong = error.into_kind(),
            }
        }
        Err(reason(&wrong))
    }

    /// Fetches the provider's discovery document and its signing keys.
    async fn fetch(&self) -> Result<ProviderMetadata, Rejection> {
        #[derive(Deserialize)]
        struct KeySet {
            keys: Vec<Value>,
        }

        let discovery = format!(
            "{}/.well-known/openid-configuration",
            self.url.trim_end_matches('/')
        );
        let endpoints: Endpoints = request(Method::GET, &discovery, HeaderMap::new(), String::new()).await?;
        if endpoints.issuer != self.url {
            let theirs = shown(&endpoints.issuer);
            let ours = &self.url;
            return Err(Rejection::Unavailable(format!(
                "the provider reports the issuer {theirs:?}, but {ours:?} is configured"
            )));
        }

        let set: KeySet = request(Method::GET, &endpoints.jwks_uri, HeaderMap::new(), String::new()).await?;
        // A key of an unknown kind must not hide the others.
        let keys = set.keys.into_iter().filter_map(|key| {
            let key = Jwk::deserialize(key).ok()?;
            if key.common.public_key_use == Some(PublicKeyUse::Encryption) {
                return None;
            }
            Some((key.common.key_id.clone(), DecodingKey::from_jwk(&key).ok()?))
        });

        Ok(ProviderMetadata {
            endpoints,
            keys: keys.collect(),
            fetched: Instant::now(),
        })
    }
}

impl ProviderMetadata {
    fn keys<'a>(&'a self, id: Option<&'a str>) -> impl Iterator<Item = &'a DecodingKey> {
        let named = self
            .keys
            .iter()
            .filter(move |(own, _)| id.is_none() || own.as_deref() == id);
        named.map(|(_, key)| key)
    }
}

/// Sends a request to a provider, and returns its JSON response.
pub(super) async fn request<T: DeserializeOwned>(
    method: Method,
    url: &str,
    mut headers: HeaderMap,
    body: String,
) -> Result<T, Rejection> {
    let address = endpoint(url)?;
    headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
    let call = Call {
        method,
        address: address.clone(),
        headers,
        body: body.into(),
    };
    let response = Client::new(Authorities::System, REQUEST_MAX).send(call).await;
    let response = response.map_err(|error| Rejection::Unavailable(error.to_string()))?;

    let status = response.status();
    if status.is_success() {
        let unexpected =
            |_| Rejection::Unavailable(format!("{address} did not respond with the expected JSON"));
        return serde_json::from_slice(response.body()).map_err(unexpected);
    }

    let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let mut causes = ["error_description", "error"]
        .iter()
        .filter_map(|name| body[name].as_str());
    Err(match causes.next() {
        Some(cause) if status.is_client_error() => {
            Rejection::Invalid(format!("the provider rejected the request: {}", shown(cause)))
        }
        _ => Rejection::Unavailable(format!("{address} responded with {status}")),
    })
}

/// Returns the address of an endpoint, which must use TLS unless it is on this machine.
pub(super) fn endpoint(url: &str) -> Result<Address, Rejection> {
    let address = Address::parse(url).ok().filter(Address::is_private);
    address.ok_or_else(|| {
        Rejection::Unavailable(format!(
            "the provider's endpoint {:?} is not an https URL",
            shown(url)
        ))
    })
}

/// Truncates untrusted text, and makes it safe to print.
pub(in crate::server) fn shown(text: &str) -> String {
    printable(&text.chars().take(REASON_CHARACTERS_MAX).collect::<String>()).into_owned()
}

pub(super) fn invalid(why: &str) -> Rejection {
    Rejection::Invalid(format!("invalid token: {why}"))
}

fn reason(kind: &ErrorKind) -> Rejection {
    match kind {
        ErrorKind::ExpiredSignature => invalid("the token has expired"),
        ErrorKind::ImmatureSignature => invalid("the token is not valid yet"),
        ErrorKind::InvalidAudience => invalid("the audience does not match"),
        ErrorKind::InvalidIssuer => invalid("the issuer does not match"),
        ErrorKind::InvalidSignature => invalid("the signature does not match"),
        ErrorKind::InvalidAlgorithm => invalid("the algorithm does not match the issuer's key"),
        ErrorKind::MissingRequiredClaim(name) => invalid(&format!("the `{name}` claim is missing")),
        _ => invalid("the token is malformed or uses an unsupported algorithm"),
    }
}
