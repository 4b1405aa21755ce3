//! The errors of requests to Solr. A response is classified once, so masking or rewording cannot change a verdict.

use std::fmt;

/// The words with which a node reports that it failed to load a core; the second is the wording of Solr 8.
const LOAD_FAILED: [&str; 2] = ["Unable to reload core", "Error handling 'reload' action"];

/// Causes that are in the machine or the network, and not in the configuration.
const NOT_CONFIGURATION: [&str; 12] = [
    "ConnectionLoss",
    "Session expired",
    "SessionExpired",
    "OutOfMemory",
    "Java heap space",
    "No space left",
    "Too many open files",
    "Lock held by",
    "is already locked",
    "already closed",
    "has been shutdown",
    "TimeoutException",
];

/// The reason why a request has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SolrError {
    pub kind: SolrErrorKind,
    /// Our own description, which has no secret; safe to print.
    pub summary: String,
    /// Solr's description.
    pub message: Option<SolrMessage>,
}

/// The kinds of errors that callers tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SolrErrorKind {
    /// The login lacks a permission.
    Forbidden,
    Other,
}

/// One line that Solr has sent. It can quote a file of the configset, including its secrets.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct SolrMessage {
    /// Safe to print once it is masked.
    pub text: String,
    /// The entry of [`LOAD_FAILED`] that the line had.
    load_failure: Option<&'static str>,
    /// The entry of [`NOT_CONFIGURATION`] that the line had.
    machine_fault: Option<&'static str>,
}

impl SolrError {
    /// Returns an error that quotes nothing.
    pub(super) fn new(kind: SolrErrorKind, summary: impl Into<String>) -> SolrError {
        SolrError {
            kind,
            summary: summary.into(),
            message: None,
        }
    }

    /// Returns an error that Solr has described.
    pub(super) fn quoting(summary: impl Into<String>, message: SolrMessage) -> SolrError {
        SolrError {
            message: Some(message),
            ..SolrError::new(SolrErrorKind::Other, summary)
        }
    }

    /// Begins the summary with the server that has responded.
    pub fn of(self, server: impl fmt::Display) -> SolrError {
        SolrError {
            summary: format!("{server} {}", self.summary),
            ..self
        }
    }
}

impl SolrMessage {
    /// Classifies a line.
    pub(super) fn new(text: String) -> SolrMessage {
        let first_of = |phrases: &[&'static str]| phrases.iter().copied().find(|words| text.contains(words));
        SolrMessage {
            load_failure: first_of(&LOAD_FAILED),
            machine_fault: first_of(&NOT_CONFIGURATION),
            text,
        }
    }

    /// Returns whether a node has failed to load a core.
    pub(super) fn is_load_failure(&self) -> bool {
        self.load_failure.is_some()
    }

    /// Returns whether the cause is in the machine or the network, for which no commit is to blame.
    pub(super) fn is_machine_fault(&self) -> bool {
        self.machine_fault.is_some()
    }

    /// Replaces the text by a notice, after the fixed words that have classified it.
    pub fn withhold(&mut self, notice: &str) {
        self.text = match self.machine_fault.or(self.load_failure) {
            Some(words) => format!("{words}; {notice}"),
            None => notice.to_owned(),
        };
    }
}

impl fmt::Display for SolrError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.message {
            Some(message) => write!(formatter, "{}: {message}", self.summary),
            None => formatter.write_str(&self.summary),
        }
    }
}

impl From<String> for SolrError {
    fn from(summary: String) -> SolrError {
        SolrError::new(SolrErrorKind::Other, summary)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn withheld_message_keeps_its_classification() {
        let mut message =
            SolrMessage::new("Unable to reload core: No space left, password=hunter2".to_owned());
        message.withhold("withheld");
        assert!(message.is_load_failure() && message.is_machine_fault());
        assert_eq!(message.text, "No space left; withheld");
    }
}
