//! The HTTP client for a daemon's API, for users who can't or needn't reach ZooKeeper.

mod output;
mod several;
mod wait;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue, RETRY_AFTER};
use hyper::{Method, Response, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use treekeeper_config::read_text;
use treekeeper_controller::access::{ROLE_HEADER, is_fleet_name};
use treekeeper_http::{Address, Authorities, Call, Client, HttpError, with_query};
use treekeeper_model::code::Code;
use treekeeper_model::problem::Kind;
use treekeeper_model::{Failure, Problem, phrase, printable, quoted};
use treekeeper_report::audit::AuditEntry;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_sync::action::{ActionRequest, Role};

/// The timeout of one request. A daemon responds within 5 s.
const PATIENCE: Duration = Duration::from_secs(15);

/// The interval between polls of an action grows from `POLL_MIN` to `POLL_MAX`.
const POLL_MIN: Duration = Duration::from_millis(25);
const POLL_MAX: Duration = Duration::from_secs(1);
/// The pause before a read that the daemon has not finished is repeated.
const READ_PAUSE: Duration = Duration::from_millis(100);
/// How long a command waits for a plan.
const READ_MAX: Duration = Duration::from_secs(300);
/// How long a command waits for an action.
const WAIT_MAX: Duration = Duration::from_secs(3_600);
/// How long a command waits for a daemon that does not respond: long enough for a restart or another replica.
const SILENT_MAX: Duration = Duration::from_secs(60);
/// How long a command waits for a daemon that does not know the action, whose ZooKeeper server may lag.
const ABSENT_MAX: Duration = Duration::from_secs(10);

const TOKEN_HINT: &str = "pass a token with `--token-file FILE` or TREEKEEPER_TOKEN; the daemon's operator \
                          can create a token with `token new` and add it to the tokens file";

/// The address of a daemon, and the credentials for it.
pub struct RemoteOptions {
    /// Such as `https://tk.example.com`.
    pub url: String,
    pub token: Option<String>,
    /// The file that the token came from. It is read again for each request, since platforms renew tokens in place.
    pub token_file: Option<PathBuf>,
    /// One of the daemon's clusters.
    pub cluster: Option<String>,
    pub authorities: Authorities,
    /// Allows sending the token in the clear to another machine.
    pub allow_plaintext: bool,
    /// Called with the role that a response says the caller has.
    pub on_role: fn(Role),
}

/// A client of one daemon.
#[derive(Clone)]
pub struct DaemonClient {
    client: Client,
    address: Address,
    token: Option<HeaderValue>,
    token_file: Option<PathBuf>,
    /// The path of the API.
    base: String,
    on_role: fn(Role),
}

/// The body of a daemon's error response.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Refusal {
    outcome: Option<OutcomeWord>,
    reasons: Vec<String>,
    hints: Vec<String>,
    codes: Vec<String>,
}

impl DaemonClient {
    /// Returns a client, without sending a request.
    ///
    /// # Errors
    /// Fails if the address or the token can't be used.
    pub fn new(options: RemoteOptions) -> Result<DaemonClient, Problem> {
        let address = Address::parse(&options.url).map_err(Problem::usage)?;
        if options.token.is_some() && !address.is_private() && !options.allow_plaintext {
            return Err(
                Problem::usage(format!("the token would be sent to {address} unencrypted"))
                    .with_hint("use the daemon's https address, or set `allow_plaintext = true` in [auth]"),
            );
        }
        let token = options.token.as_deref().map(bearer);
        let base = match options.cluster {
            Some(name) if is_fleet_name(&name) => format!("/api/v1/clusters/{name}"),
            Some(name) => {
                return Err(Problem::usage(format!(
                    "{} is not a valid cluster name",
                    quoted(&name)
                )));
            }
            None => "/api/v1".to_owned(),
        };
        Ok(DaemonClient {
            base,
            client: Client::new(options.authorities, PATIENCE),
            address,
            token: token.transpose()?,
            token_file: options.token_file,
            on_role: options.on_role,
        })
    }

    /// Reads a report.
    ///
    /// # Errors
    /// Fails if the daemon does not respond or refuses the request.
    pub async fn read(&self, name: &str) -> Result<Value, Problem> {
        self.send(Method::GET, name, Bytes::new()).await
    }

    /// Reads a report, with these parameters.
    ///
    /// # Errors
    /// Fails if the daemon does not respond or refuses the request.
    pub async fn read_with(&self, name: &str, parameters: &[(&str, &str)]) -> Result<Value, Problem> {
        self.read(&with_query(name, parameters)).await
    }

    /// Submits an action, and returns its audit entry, even if the action was refused.
    ///
    /// # Errors
    /// Fails if the daemon rejects the request or does not respond. Without a response, it is unknown whether the
    /// action ran.
    pub async fn submit(&self, request: &ActionRequest) -> Result<AuditEntry, Problem> {
        let body = Bytes::from(request.body().to_string());
        let answer = self
            .send(Method::POST, request.action.kind().name(), body)
            .await?;
        AuditEntry::deserialize(&answer["action"]).map_err(|error| self.unexpected_response(error))
    }

    /// Waits for the outcome of an action, also while the leader changes or the daemon is unreachable for a while.
    ///
    /// # Errors
    /// Reports an unknown outcome if the daemon does not respond for a minute, or the action does not finish within an
    /// hour.
    pub async fn outcome(&self, id: &str) -> Result<AuditEntry, Problem> {
        let began = Instant::now();
        let mut answered = Instant::now();
        let why = loop {
            tokio::time::sleep((began.elapsed() / 4).clamp(POLL_MIN, POLL_MAX)).await;
            match self.action(id).await {
                Ok(entry) if !entry.is_pending() => return Ok(entry),
                Ok(_) if began.elapsed() > WAIT_MAX => {
                    break "the action did not finish within an hour".to_owned();
                }
                Ok(_) => answered = Instant::now(),
                Err(problem) => {
                    let is_answer = matches!(problem.kind, Kind::Absent | Kind::Denied);
                    if answered.elapsed() > if is_answer { ABSENT_MAX } else { SILENT_MAX } {
                        break problem.to_string();
                    }
                }
            }
        };
        Err(unknown_outcome(id, &why))
    }

    /// Reads an action.
    ///
    /// # Errors
    /// Fails if the daemon does not respond or has no such action.
    pub async fn action(&self, id: &str) -> Result<AuditEntry, Problem> {
        if !id.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(Problem::usage(
                "an action id must contain only letters and digits",
            ));
        }
        let answer = self.read(&format!("actions/{id}")).await?;
        AuditEntry::deserialize(&answer["action"]).map_err(|error| self.unexpected_response(error))
    }

    /// Sends a request and returns its JSON reply. An unfinished read is repeated, but an action never is.
    async fn send(&self, method: Method, name: &str, body: Bytes) -> Result<Value, Problem> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let is_action = method == Method::POST;
        let address = self.address.below(&format!("{}/{name}", self.base));

        let began = Instant::now();
        let reply = loop {
            if let Some(token) = self.current_token() {
                headers.insert(AUTHORIZATION, token);
            }
            let call = Call {
                method: method.clone(),
                address: address.clone(),
                headers: headers.clone(),
                body: body.clone(),
            };
            let reply = self
                .client
                .send(call)
                .await
                .map_err(|error| unanswered(error, is_action))?;
            // The daemon answers within 5 s, and goes on with a long plan meanwhile.
            let is_unfinished = reply.status() == StatusCode::SERVICE_UNAVAILABLE
                && reply.headers().contains_key(RETRY_AFTER);
            if is_action || !is_unfinished || began.elapsed() > READ_MAX {
                break reply;
            }
            tokio::time::sleep(READ_PAUSE).await;
        };

        let role = reply.headers().get(ROLE_HEADER);
        if let Some(role) = role.and_then(|role| Role::named(role.to_str().ok()?)) {
            (self.on_role)(role);
        }

        match self.parsed::<Value>(&reply) {
            // A reply with the action's audit entry, or one per cluster, is a result whatever its status.
            Ok(answer) if is_action && (answer["action"].is_object() || answer["clusters"].is_array()) => {
                Ok(answer)
            }
            parsed if reply.status().is_success() => parsed,
            // A proxy may have passed the action on before it gave up.
            Err(_) if is_action && reply.status().is_server_error() => Err(Problem::unknown(format!(
                "{} responded with {}; it is unknown whether the action ran",
                self.address,
                reply.status()
            ))),
            _ => Err(self.refused(&reply)),
        }
    }

    /// Returns the token in the file, or the initial token while the file is being replaced.
    fn current_token(&self) -> Option<HeaderValue> {
        let text = self.token_file.as_ref().and_then(|file| read_text(file).ok());
        let renewed = text.filter(|text| !text.trim().is_empty());
        renewed.and_then(|text| bearer(&text).ok()).or(self.token.clone())
    }

    fn parsed<T: DeserializeOwned>(&self, reply: &Response<Bytes>) -> Result<T, Problem> {
        serde_json::from_slice(reply.body()).map_err(|error| self.unexpected_response(error))
    }

    fn unexpected_response(&self, error: serde_json::Error) -> Problem {
        Problem::error(format!(
            "{} does not appear to be a treekeeper daemon",
            self.address
        ))
        .with_cause(error)
    }

    /// Converts an error response into a problem, with the daemon's code and hints.
    fn refused(&self, reply: &Response<Bytes>) -> Problem {
        let refusal: Refusal = self.parsed(reply).unwrap_or_default();
        let status = reply.status();
        let message = if refusal.reasons.is_empty() {
            format!("{} responded with {status}", self.address)
        } else {
            refusal.reasons.join("; ")
        };

        let kind = match status {
            StatusCode::BAD_REQUEST => Kind::Usage,
            StatusCode::NOT_FOUND if refusal.outcome == Some(OutcomeWord::Usage) => Kind::Usage,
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

fn bearer(token: &str) -> Result<HeaderValue, Problem> {
    let mut value = HeaderValue::from_str(&format!("Bearer {}", token.trim()))
        .map_err(|_| Problem::usage("the token contains invalid characters"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Deserializes a daemon's report.
///
/// # Errors
/// Fails if the report does not match the type.
pub fn parsed<T: DeserializeOwned>(report: Value) -> Result<T, Problem> {
    serde_json::from_value(report)
        .map_err(|error| Problem::error("this release cannot parse the daemon's response").with_cause(error))
}

/// Returns the error for a request that got no response.
fn unanswered(error: HttpError, is_action: bool) -> Problem {
    let was_sent = !matches!(
        error,
        HttpError::Connect { .. } | HttpError::Tls { .. } | HttpError::Setup(_)
    );
    let message = error.to_string();
    let problem = if was_sent && is_action {
        Problem::unknown(format!("{message}; it is unknown whether the action ran"))
    } else {
        Problem::error(message)
    };
    problem.with_cause(error)
}

/// Returns the error for an action with an unknown outcome, with a hint on how to check it.
pub fn unknown_outcome(id: &str, why: &str) -> Problem {
    let id = printable(id);
    Problem::unknown(format!("the outcome of action {id} is unknown: {why}")).with_hint(phrase!(
        "the action may still run; check the outcome with `treekeeper audit {}` on any replica",
        id
    ))
}
