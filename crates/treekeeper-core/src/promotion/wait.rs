//! The reasons why a stage does not deploy a commit yet.

use jiff::Timestamp;

use super::ledger::{Verdict, VerdictState};
use crate::model::{Revision, utc};

/// A reason why a cluster may not deploy a commit now; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    #[error("it is not on the branch")]
    OffBranch,
    #[error("it has not passed stage {stage}")]
    NotPassed { stage: String },
    #[error("it {} in {cluster}", if *has_failed { "failed" } else { "was rolled back" })]
    Rejected { cluster: String, has_failed: bool },
    #[error("stage {stage} requires an approval")]
    Approval { stage: String },
    #[error("stage {stage} is on {commit:.12}")]
    OtherCommit { stage: String, commit: Revision },
    #[error("stage {stage} has already rejected a newer commit")]
    Outdated { stage: String },
    #[error("the next deployment window opens at {}", utc(*opens_at))]
    Window { opens_at: Timestamp },
    #[error("deployments are frozen until {}{}", utc(*until), reason.as_ref().map(|it| format!(" ({it})")).unwrap_or_default())]
    Freeze {
        until: Timestamp,
        reason: Option<String>,
    },
    #[error("the stage deploys to {limit} at a time, and other clusters are first")]
    Turn { limit: usize },
}

impl Wait {
    pub(super) fn rejected(cluster: &str, verdict: &Verdict) -> Wait {
        Wait::Rejected {
            cluster: cluster.to_owned(),
            has_failed: verdict.state == VerdictState::Failed,
        }
    }
}
