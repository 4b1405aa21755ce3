//! A daemon that is asked over HTTP, by people who can't or needn't reach ZooKeeper.

use std::time::Duration;

use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use hyper::{Method, Response, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use treekeeper_core::code::Code;
use treekeeper_core::model::order::What;
use treekeeper_core::operation::Failure;
use treekeeper_core::report::reply::OutcomeWord;

use super::problem::{Kind, Problem};
use crate::http::{Address, Authorities, Call, Client, HttpError};

/// How long an answer may take; a daemon gives none after 5 s.
const PATIENCE: Duration = Duration::from_secs(15);

/// Where people have the token.
const TOKEN_HINT: &str = "`--token-file FILE` or TREEKEEPER_TOKEN has it; `treekeeper token new` makes one";

/// Who is asked, and as whom.
pub struct RemoteOptions {
    /// Such as `https://tk.example.com`.
    pub url: String,
    pub token: Option<String>,
    pub authorities: Authorities,
    /// Allows sending the token in the clear to another machine.
    pub allow_plaintext: bool,
}

/// A daemon.
pub struct Remote {
    client: Client,
    address: Address,
    token: Option<HeaderValue>,
}

/// Why a daemon refuses a request.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Refusal {
    outcome: Option<OutcomeWord>,
    reasons: Vec<String>,
    hints: Vec<String>,
    codes: Vec<String>,
}

impl Remote {
    /// Returns a daemon that was not asked yet.
    ///
    /// # Errors
    /// An address or token that can't be used.
    pub fn new(options: RemoteOptions) -> Result<Remote, Problem> {
        let address = Address::parse(&options.url).map_err(Problem::usage)?;
        if options.token.is_some() && !address.is_private() && !options.allow_plaintext {
            return Err(
                Problem::usage(format!("the token would be sent to {address} in the clear"))
                    .with_hint("use its https address; `allow_plaintext = true` in [auth] allows it"),
            );
        }
        let token = options.token.map(|token| {
            let mut value = HeaderValue::from_str(&format!("Bearer {}", token.trim()))
                .map_err(|_| Problem::usage("the token has characters that no token has"))?;
            value.set_sensitive(true);
            Ok::<_, Problem>(value)
        });
        Ok(Remote {
            client: Client::new(options.authorities, PATIENCE),
            address,
            token: token.transpose()?,
        })
    }

    /// Reads a report.
    ///
    /// # Errors
    /// No answer, or a refusal.
    pub async fn read(&self, name: &str) -> Result<Value, Problem> {
        self.send(Method::GET, name, Bytes::new()).await
    }

    /// Gives an order, and returns its id.
    ///
    /// # Errors
    /// A refusal; no answer, after which it is unknown whether it was carried out.
    pub async fn order(&self, what: &What, reason: Option<&str>) -> Result<Value, Problem> {
        let (route, body) = posted(what, reason);
        self.send(Method::POST, &route, Bytes::from(body.to_string()))
            .await
    }

    async fn send(&self, method: Method, name: &str, body: Bytes) -> Result<Value, Problem> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.extend(self.token.clone().map(|token| (AUTHORIZATION, token)));
        let is_order = method == Method::POST;
        let call = Call {
            method,
            address: self.address.below(&format!("/api/v1/{name}")),
            headers,
            body,
        };
        let reply = self.client.send(call).await;
        let reply = reply.map_err(|error| unanswered(error, is_order))?;
        match reply.status().is_success() {
            true => self.parsed(&reply),
            false => Err(self.refused(&reply)),
        }
    }

    fn parsed<T: DeserializeOwned>(&self, reply: &Response<Bytes>) -> Result<T, Problem> {
        serde_json::from_slice(reply.body()).map_err(|error| {
            Problem::error(format!(
                "{} does not answer as treekeeper serve does",
                self.address
            ))
            .with_cause(error)
        })
    }

    fn refused(&self, reply: &Response<Bytes>) -> Problem {
        let refusal: Refusal = self.parsed(reply).unwrap_or_default();
        let status = reply.status();
        let message = match refusal.reasons.is_empty() {
            true => format!("{} answers with {status}", self.address),
            false => refusal.reasons.join("; "),
        };
        let kind = match status {
            StatusCode::BAD_REQUEST => Kind::Usage,
            StatusCode::NOT_FOUND => Kind::Absent,
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Kind::Denied,
            StatusCode::CONFLICT => Kind::Refused,
            StatusCode::LOCKED => Kind::Stopped,
            StatusCode::TOO_MANY_REQUESTS => Kind::Busy,
            _ if refusal.outcome == Some(OutcomeWord::Unknown) => Kind::Unknown,
            _ => Kind::Error,
        };
        let problem = Problem::of(kind, Failure::new(message));
        let problem = match refusal.codes.first().and_then(|code| Code::find(code)) {
            Some(code) => problem.with_code(code),
            None => problem,
        };
        if status == StatusCode::UNAUTHORIZED {
            return problem.with_hint(TOKEN_HINT);
        }
        refusal.hints.into_iter().fold(problem, Problem::with_hint)
    }
}

/// Returns what it means that there is no answer.
fn unanswered(error: HttpError, is_order: bool) -> Problem {
    let was_sent = !matches!(
        error,
        HttpError::Connect { .. } | HttpError::Tls { .. } | HttpError::Authorities(_)
    );
    let mut message = error.to_string();
    if let Some(cause) = std::error::Error::source(&error) {
        message.push_str(&format!(": {cause}"));
    }
    let problem = match was_sent && is_order {
        true => Problem::unknown(format!("{message}; whether it was carried out is not known")),
        false => Problem::error(message),
    };
    problem.with_cause(error)
}

/// Returns the route of an order, which is its name, and its body.
fn posted(what: &What, reason: Option<&str>) -> (String, Value) {
    // An order is an object of texts and flags, which always serializes.
    let mut body = serde_json::to_value(what).unwrap_or_default();
    let name = body.as_object_mut().and_then(|fields| fields.remove("order"));
    body["reason"] = reason.into();
    let route = name.as_ref().and_then(Value::as_str).unwrap_or_default();
    (route.to_owned(), body)
}
