//! The error type of operations, with a message for people and a kind and code for programs.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use crate::Phrase;
use crate::code::Code;
use crate::remedy::Remedy;

/// The kind of failure that ended an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailureKind {
    /// An ordinary error: the operation wrote nothing, or its partial writes are marked.
    #[default]
    Error,
    /// The session is gone, and with it the lock.
    SessionLost,
    Interrupted,
    /// The connection broke each time the plan was sent.
    ConnectionBreaks,
}

/// An error of an operation. Its message starts in lower case, has no full stop, and is safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub kind: FailureKind,
    /// The code for `explain`, if there is one.
    pub code: Option<Code>,
    /// The attempted action, its object, and the reason why it failed.
    pub message: Phrase,
    /// The next steps, in order.
    pub remedies: Vec<Remedy>,
    /// The underlying error; the message already includes it.
    cause: Cause,
}

/// The shell's underlying error, for callers that inspect it. It is ignored when failures are compared.
#[derive(Clone, Default)]
struct Cause(Option<Arc<dyn Error + Send + Sync>>);

impl PartialEq for Cause {
    fn eq(&self, _: &Cause) -> bool {
        true
    }
}

impl Eq for Cause {}

impl fmt::Debug for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}", self.0)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl Error for Failure {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        let cause = self.cause.0.as_deref()?;
        Some(cause)
    }
}

impl Failure {
    /// Returns an ordinary failure without a next step.
    pub fn new(message: impl Into<String>) -> Failure {
        Failure::of_phrase(message.into().into())
    }

    /// Returns an ordinary failure whose message has commits.
    pub fn of_phrase(message: Phrase) -> Failure {
        Failure {
            kind: FailureKind::Error,
            code: None,
            message,
            remedies: Vec::new(),
            cause: Cause::default(),
        }
    }

    /// Returns the failure of an interrupted operation.
    pub fn interrupted() -> Failure {
        Failure::new("interrupted")
            .with_kind(FailureKind::Interrupted)
            .with_code(Code::INTERRUPTED)
    }

    /// Returns the failure of an operation that was interrupted before it wrote anything.
    pub fn interrupted_before_writing() -> Failure {
        Failure {
            message: "interrupted; nothing was written".into(),
            ..Failure::interrupted()
        }
    }

    /// Sets the kind.
    pub fn with_kind(mut self, kind: FailureKind) -> Failure {
        self.kind = kind;
        self
    }

    /// Sets the code for `explain`.
    pub fn with_code(mut self, code: Code) -> Failure {
        self.code = Some(code);
        self
    }

    /// Adds a next step.
    pub fn with_remedy(mut self, remedy: impl Into<Remedy>) -> Failure {
        self.remedies.push(remedy.into());
        self
    }

    /// Adds a next step as free text from an adapter.
    pub fn with_hint(self, words: impl Into<Phrase>) -> Failure {
        self.with_remedy(Remedy::custom(words))
    }

    /// Sets the underlying error, for `Error::source`.
    pub fn with_cause(mut self, cause: impl Error + Send + Sync + 'static) -> Failure {
        self.cause = Cause(Some(Arc::new(cause)));
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_exposes_its_cause_without_affecting_equality_or_display() {
        let failure = Failure::new("it broke").with_cause(fmt::Error);
        assert!(failure.source().is_some_and(|cause| cause.is::<fmt::Error>()));
        assert_eq!(failure, Failure::new("it broke"));
        assert_eq!(failure.to_string(), "it broke");
    }
}
