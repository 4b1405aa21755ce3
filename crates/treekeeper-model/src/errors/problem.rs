//! The error type of the use cases: a message, a kind for programs to branch on, and the next steps.

use std::error::Error;
use std::fmt;

use crate::code::Code;
use crate::remedy::Remedy;
use crate::{Failure, Phrase, phrase};

/// The kind of a problem, which determines a command's exit code or a response's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An ordinary failure.
    Error,
    /// The subject of the request does not exist.
    Absent,
    /// ZooKeeper denies treekeeper access.
    Denied,
    /// The request is invalid.
    Usage,
    /// A rule forbids the request.
    Refused,
    /// The cluster is stopped.
    Stopped,
    /// Another process is doing the same work.
    Busy,
    /// The outcome is unknown.
    Unknown,
}

/// The error of a use case. It is printed once, at the edge.
#[derive(Clone, Debug)]
pub struct Problem {
    pub kind: Kind,
    failure: Failure,
}

impl Problem {
    fn new(kind: Kind, message: impl Into<String>) -> Problem {
        Problem {
            kind,
            failure: Failure::new(message),
        }
    }

    /// Returns an ordinary error.
    pub fn error(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Error, message)
    }

    /// Returns an error for a subject that does not exist.
    pub fn absent(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Absent, message)
    }

    /// Returns a problem with the request itself.
    pub fn usage(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Usage, message)
    }

    /// Returns a refusal by a rule.
    pub fn refused(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Refused, message)
    }

    /// Returns a failure as a problem of this kind.
    pub fn of(kind: Kind, failure: Failure) -> Problem {
        Problem { kind, failure }
    }

    /// Returns a refusal because another process does the same.
    pub fn busy(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Busy, message)
    }

    /// Returns a refusal by ALL STOP.
    pub fn stopped(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Stopped, message).with_code(Code::STOPPED)
    }

    /// Returns an unknown outcome.
    pub fn unknown(message: impl Into<String>) -> Problem {
        Problem::new(Kind::Unknown, message).with_code(Code::OUTCOME_UNKNOWN)
    }

    /// Returns an unusable configuration.
    pub fn configuration(message: impl Into<String>) -> Problem {
        Problem::error(message).with_code(Code::CONFIGURATION)
    }

    /// Adds the code that `explain` describes.
    pub fn with_code(mut self, code: Code) -> Problem {
        self.failure = self.failure.with_code(code);
        self
    }

    /// Adds a next step.
    pub fn with_remedy(mut self, remedy: impl Into<Remedy>) -> Problem {
        self.failure = self.failure.with_remedy(remedy);
        self
    }

    /// Adds a next step in the caller's own words.
    pub fn with_hint(self, words: impl Into<Phrase>) -> Problem {
        self.with_remedy(Remedy::custom(words))
    }

    /// Prefixes the message with the name of its subject.
    pub fn prefixed(mut self, subject: &str) -> Problem {
        self.failure.message = phrase!("{}: {}", subject, self.failure.message);
        self
    }

    /// Adds the cause, for `Error::source`.
    pub fn with_cause(mut self, cause: impl Error + Send + Sync + 'static) -> Problem {
        self.failure = self.failure.with_cause(cause);
        self
    }

    /// Returns whether a server has answered, but a record is denied or damaged.
    pub fn is_of_record(&self) -> bool {
        self.kind == Kind::Denied || self.code() == Some(Code::SERVER_REFUSED)
    }

    /// Returns the code that `explain` describes, if there is one.
    pub fn code(&self) -> Option<Code> {
        self.failure.code
    }

    /// Returns the message.
    pub fn message(&self) -> &str {
        &self.failure.message
    }

    /// Returns the next steps, in order.
    pub fn remedies(&self) -> &[Remedy] {
        &self.failure.remedies
    }

    /// Returns the message with its code and its next steps.
    pub fn failure(&self) -> &Failure {
        &self.failure
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.message())
    }
}

impl Error for Problem {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.failure.source()
    }
}

/// The error of a ZooKeeper session.
pub trait SessionError: Into<Failure> {
    /// Returns the kind of problem that this error causes.
    fn kind(&self) -> Kind;
}

impl<E: SessionError> From<E> for Problem {
    fn from(error: E) -> Problem {
        Problem::of(error.kind(), error.into())
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Failure {
        problem.failure
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Problem {
        Problem {
            kind: Kind::Error,
            failure,
        }
    }
}
