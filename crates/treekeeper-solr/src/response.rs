//! A parser for the responses of Solr's Collections and CoreAdmin APIs, in the forms of Solr 8, 9 and 10.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use treekeeper_model::printable;

use super::error::{SolrError, SolrErrorKind, SolrMessage};

/// Characters of a cause that are kept. Solr appends long lists, such as that of all token filters.
const CAUSE_MAX: usize = 240;

/// A response of Solr.
#[derive(Clone, Debug)]
pub struct Response {
    status: u16,
    body: Value,
}

/// The result of a collection's RELOAD. Each key is the name of a node, which since Solr 10.1 is followed by that
/// of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reloaded {
    pub succeeded: BTreeSet<String>,
    /// The message of each node that failed.
    pub failed: BTreeMap<String, SolrMessage>,
}

/// The state of an asynchronous request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Running,
    Ended(Result<Reloaded, SolrError>),
}

impl Response {
    /// Parses a response; a body that is not JSON counts as empty.
    pub fn new(status: u16, body: &[u8]) -> Response {
        let body = serde_json::from_slice(body).unwrap_or_default();
        Response { status, body }
    }

    /// Returns the body of a successful response of Solr.
    ///
    /// # Errors
    /// Returns why the response is not a success, as the end of a sentence about the server.
    pub fn body(&self) -> Result<&Value, SolrError> {
        let status = self.status;
        let message = self.body["error"]["msg"].as_str();
        let responded = format!("responded with {status}");
        Err(match (status, message) {
            (200, None) if self.body["responseHeader"]["status"] == 0 => return Ok(&self.body),
            (401, _) => format!("{responded}: check `credentials` or `token` in [solr]").into(),
            (403, _) => SolrError::new(
                SolrErrorKind::Forbidden,
                format!("{responded}: the user is missing a permission in security.json"),
            ),
            (_, Some(message)) => SolrError::quoting(responded, one_line(message)),
            (200 | 404, None) => {
                format!("{responded}, but the response is not from Solr; a Solr URL usually ends in /solr")
                    .into()
            }
            (_, None) => responded.into(),
        })
    }

    /// Returns the HTTP status.
    pub fn status(&self) -> u16 {
        self.status
    }

    /// Returns the number of documents that match a search, whether or not its results are grouped.
    pub fn matches(&self) -> Option<u64> {
        let grouped = || self.body["grouped"].as_object()?.values().next()?["matches"].as_u64();
        self.body["response"]["numFound"].as_u64().or_else(grouped)
    }

    /// Returns the message of an error.
    pub(crate) fn error_message(&self) -> SolrMessage {
        one_line(self.body["error"]["msg"].as_str().unwrap_or("see Solr's log"))
    }

    /// Returns whether an error has these words, in its message or in a cause.
    pub(crate) fn mentions(&self, words: &str) -> bool {
        self.body["error"].to_string().contains(words)
    }

    /// Returns the cause that the first failed node gives.
    pub(crate) fn first_failure(&self) -> Option<String> {
        let failure = self.body["failure"].as_object()?.values().next()?;
        let cause = failure["response"]
            .as_str()
            .and_then(|text| text.split_once("Caused by: "));
        let cause = cause
            .map_or_else(|| message(failure), |(_, cause)| one_line(cause))
            .text;
        // Solr sends only the innermost message, which for a ClassNotFoundException is the bare name.
        let is_class =
            cause.contains('.') && cause.chars().all(|it| it.is_alphanumeric() || "._$".contains(it));
        Some(if is_class {
            format!("Error loading class '{cause}'")
        } else {
            cause
        })
    }

    /// Returns whether Solr or a proxy gave up waiting for the request, which may still be running.
    pub(crate) fn is_timeout(&self) -> bool {
        let message = self.body["error"]["msg"].as_str().unwrap_or_default();
        matches!(self.status, 408 | 504) || message.contains("time out")
    }

    /// Returns whether the node that responded does not have the core of a request.
    pub(crate) fn lacks_core(&self) -> bool {
        self.body["error"]["msg"]
            .as_str()
            .is_some_and(|message| message.contains("No such core"))
    }

    /// Returns the cores that a core STATUS reports as failed, each with its error.
    ///
    /// # Errors
    /// See [`Response::body`].
    pub fn failed_cores(&self) -> Result<BTreeMap<String, SolrMessage>, SolrError> {
        let failures = self.body()?["initFailures"].as_object();
        let failures = failures
            .ok_or("responded without initFailures".to_owned())?
            .iter();
        Ok(failures
            .map(|(core, error)| (core.clone(), message(error)))
            .collect())
    }

    /// Returns the result of a RELOAD.
    ///
    /// # Errors
    /// See [`Response::body`]; an error of the overseer.
    pub fn reloaded(&self) -> Result<Reloaded, SolrError> {
        let body = self.body()?;
        if let Some(exception) = body.get("exception") {
            return Err(SolrError::quoting("reports", message(&exception["msg"])));
        }
        let entries = |name: &str| body[name].as_object().into_iter().flatten();
        let failed = entries("failure").map(|(node, error)| (node.clone(), message(error)));
        let mut failed: BTreeMap<String, SolrMessage> = failed.collect();
        if let Some(other) = body.get("failure").filter(|it| !it.is_object()) {
            failed.insert(String::new(), message(other));
        }
        // An asynchronous request lists a failed node as a success too, because it accepted the task.
        let succeeded = entries("success").map(|(node, _)| node.clone());
        Ok(Reloaded {
            succeeded: succeeded.filter(|node| !failed.contains_key(node)).collect(),
            failed,
        })
    }

    /// Returns the state in a REQUESTSTATUS.
    ///
    /// # Errors
    /// See [`Response::body`].
    pub fn request(&self) -> Result<Request, SolrError> {
        Ok(match self.body()?["status"]["state"].as_str() {
            Some("submitted" | "running") => Request::Running,
            Some("completed") => Request::Ended(self.reloaded()),
            Some("failed") => Request::Ended(self.reloaded().and_then(|reloaded| {
                if reloaded.failed.is_empty() {
                    return Err("reports that the reload failed, without a reason"
                        .to_owned()
                        .into());
                }
                Ok(reloaded)
            })),
            _ => Request::Ended(Err("has no record of the reload request".to_owned().into())),
        })
    }

    /// Returns the root cause in the stack trace of an error. Of nested messages it takes the outermost that quotes the
    /// innermost, since that one names the file or the field type.
    pub(crate) fn root_cause(&self) -> Option<SolrMessage> {
        let error = &self.body["error"];
        let mut causes: Vec<&str> = match error["trace"].as_str() {
            Some(trace) => trace
                .lines()
                .filter_map(|line| line.strip_prefix("Caused by: "))
                .collect(),
            None => {
                let inner = std::iter::successors(Some(error), |it| it["trace"].get("causedBy"));
                inner.skip(1).filter_map(|it| it["msg"].as_str()).collect()
            }
        };
        let innermost = without_classes(causes.pop()?);
        let quoting = causes.into_iter().find(|outer| outer.contains(innermost));
        Some(one_line(quoting.unwrap_or(innermost)))
    }
}

/// Returns the message in a text, or in the object of an asynchronous request.
fn message(error: &Value) -> SolrMessage {
    let inner = [error, &error["response"], &error["Response"]];
    let text = inner.into_iter().find_map(Value::as_str);
    text.map_or_else(|| one_line(&error.to_string()), one_line)
}

/// Returns a message without the class names before it.
fn without_classes(mut message: &str) -> &str {
    while let Some((class, rest)) = message.split_once([':', ';'])
        && class.contains('.')
        && !class.contains(' ')
        && class.ends_with("Exception")
    {
        message = rest.trim_start();
    }
    message.trim_start()
}

/// Returns the first line of a message, without the words that every such message has; safe to print.
fn one_line(message: &str) -> SolrMessage {
    const WRAPPERS: [&str; 4] = [
        "Error from server at ",
        "Could not load conf for core ",
        "Can't load schema ",
        "Unable to create core ",
    ];
    let mut line = without_classes(message.lines().next().unwrap_or_default());
    while let Some((_, rest)) = line.split_once(": ")
        && WRAPPERS.iter().any(|wrapper| line.starts_with(wrapper))
    {
        line = without_classes(rest);
    }
    let line = line.replace("Plugin init failure for ", "");
    let mut shown: String = printable(line.trim_end_matches(['.', ' ']))
        .chars()
        .take(CAUSE_MAX)
        .collect();
    if line.chars().count() > CAUSE_MAX {
        shown.push_str("...");
    }
    SolrMessage::new(shown)
}
