//! Re-exports the error type of the use cases, and converts git errors into it.

pub use treekeeper_core::problem::{Kind, Problem};

use crate::engine;
use crate::git::GitError;

impl From<GitError> for Problem {
    fn from(error: GitError) -> Problem {
        engine::failure(error).into()
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use treekeeper_model::code::Code;

    use super::*;
    use crate::zk::ZkError;

    #[test]
    fn lost_reply_is_an_unknown_outcome_and_errors_keep_their_source() {
        let problem = Problem::from(ZkError::Ambiguous("writing /hosts".to_owned()));
        assert_eq!(problem.kind, Kind::Unknown);
        assert_eq!(problem.code(), Some(Code::OUTCOME_UNKNOWN));
        let cause = problem.source().and_then(|cause| cause.downcast_ref::<ZkError>());
        assert!(matches!(cause, Some(ZkError::Ambiguous(_))), "{problem:?}");
        let problem = Problem::from(GitError::GitMissing);
        let cause = problem
            .source()
            .and_then(|cause| cause.downcast_ref::<GitError>());
        assert!(matches!(cause, Some(GitError::GitMissing)), "{problem:?}");
    }
}
