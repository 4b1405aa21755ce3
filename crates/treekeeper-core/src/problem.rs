//! The error type of the use cases: a message, a kind for programs to branch on, and the next steps.

use std::error::Error;
use std::fmt;

use crate::code::Code;
use crate::model::cluster::ROLLOUT_PATH;
use crate::model::follow_up::{FAILURES_PATH, OWED_PREFIX};
use crate::model::pauses::PAUSES_PATH;
use crate::model::remedy::Remedy;
use crate::model::rewind::REWIND_PATH;
use crate::model::skipped::SKIPPED_PATH;
use crate::model::{Phrase, RecordFault};
use crate::operation::Failure;
use crate::promotion::LEDGER_PATH;
use crate::reconciler::HEALS_PATH;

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
    pub(crate) failure: Failure,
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

    /// Returns the refusal of a forced action that is older than the stop that it would override.
    pub fn stopped_later() -> Problem {
        Problem::stopped(
            "ALL STOP was raised after this action was requested, so its force option does not override \
             the stop",
        )
        .with_hint("check `treekeeper status`, then repeat the action")
    }

    /// Returns the usage error of a repair that is asked to keep drift.
    pub fn repair_must_overwrite() -> Problem {
        Problem::usage("--repair overwrites drift, so --on-drift can only be `overwrite`")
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
        self.failure.message.insert_str(0, &format!("{subject}: "));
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

impl From<&RecordFault> for Problem {
    /// Describes a record that cannot be read, with a hint on how to recover and what that loses.
    fn from(fault: &RecordFault) -> Problem {
        if fault.is_denied() {
            return Problem::new(Kind::Denied, fault.to_string())
                .with_code(Code::DENIED)
                .with_hint("grant read permission to treekeeper's identity");
        }

        let hint = match fault.path().as_str() {
            LEDGER_PATH => {
                format!("delete {LEDGER_PATH}; the cluster then forgets its verdicts and approvals")
            }
            PAUSES_PATH => format!(
                "delete {PAUSES_PATH}: it contains only pauses, and stops for unreachable clusters; that \
                 ends every pause, so first commit any hotfix"
            ),
            HEALS_PATH => format!("delete {HEALS_PATH}; self-healing then forgets the contested znodes"),
            REWIND_PATH => format!("delete {REWIND_PATH}; a daemon may then pause syncs as after a restore"),
            ROLLOUT_PATH => format!(
                "delete {ROLLOUT_PATH}; hosts then deploy the current version without waiting for canaries"
            ),
            SKIPPED_PATH => {
                format!("delete {SKIPPED_PATH}, and reload the collections once all replicas are active")
            }
            FAILURES_PATH => format!("delete {FAILURES_PATH}; the cluster then forgets its failed reloads"),
            path if path.starts_with(OWED_PREFIX) => {
                "use the release that wrote it, or sync with `--drop-reload`".to_owned()
            }
            // Any other record is taken to be the znode of a host.
            _ => "restart the agent of that host, or delete the znode".to_owned(),
        };
        Problem::error(fault.to_string())
            .with_code(Code::SERVER_REFUSED)
            .with_hint(hint)
    }
}
