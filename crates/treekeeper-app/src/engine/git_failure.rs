//! Converts git errors into operation failures.

use treekeeper_model::{phrase, printable};
use treekeeper_sync::operation::Failure;

use crate::git::GitError;

/// Converts a git error into an operation failure, with its code, hint and causes.
pub fn failure(error: GitError) -> Failure {
    let mut message = error.phrase();
    let mut cause = std::error::Error::source(&error);
    while let Some(inner) = cause {
        message = phrase!("{}: {}", message, printable(&inner.to_string()));
        cause = inner.source();
    }
    if matches!(error, GitError::Interrupted) {
        return Failure::interrupted();
    }
    let failure = Failure::of_phrase(message).with_code(error.code());
    let failure = match error.hint() {
        Some(hint) => failure.with_hint(hint),
        None => failure,
    };
    failure.with_cause(error)
}
