//! Converts git errors into operation failures.

use treekeeper_model::{Failure, Problem, phrase, printable};

use super::GitError;

impl From<GitError> for Failure {
    /// Keeps the code, the hint and the causes.
    fn from(error: GitError) -> Failure {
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
}

impl From<GitError> for Problem {
    fn from(error: GitError) -> Problem {
        Failure::from(error).into()
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use super::*;

    #[test]
    fn problem_keeps_the_git_error_as_its_source() {
        let problem = Problem::from(GitError::GitMissing);
        let cause = problem
            .source()
            .and_then(|cause| cause.downcast_ref::<GitError>());
        assert!(matches!(cause, Some(GitError::GitMissing)), "{problem:?}");
    }
}
