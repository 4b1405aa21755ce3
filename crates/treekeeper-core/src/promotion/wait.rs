//! The reasons why a stage does not deploy a commit yet.

use jiff::Timestamp;
use treekeeper_model::{Revision, utc};

use super::records::Rejection;

/// A reason why a cluster may not deploy a commit now; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    #[error("it is not on the branch")]
    OffBranch,
    #[error("it has not passed stage {stage}")]
    NotPassed { stage: String },
    #[error("it {0}")]
    Rejected(Rejection),
    #[error("{cluster} was stopped before it passed there")]
    Stopped { cluster: String },
    #[error("its tree has not been compared yet with those that are held back in {cluster}")]
    Comparison { cluster: String },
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
    #[error("its turn could not be recorded in a majority of {}", names.join(", "))]
    Witnesses { names: Vec<String> },
    #[error("{cluster} may store a stop for this cluster, and its pauses are unreadable ({why})")]
    UnreadStops { cluster: String, why: String },
}

impl Wait {
    /// Returns whether this wait is a normal part of promotion, so that no alert is due.
    pub fn is_ordinary(&self) -> bool {
        self.is_of_stage() && !matches!(self, Wait::Witnesses { .. } | Wait::UnreadStops { .. })
    }

    /// Returns whether the commit has reached the stage, and waits only for an operator, a point in time or its turn.
    pub fn is_of_stage(&self) -> bool {
        use Wait::{Approval, Freeze, Turn, UnreadStops, Window, Witnesses};
        matches!(
            self,
            Approval { .. }
                | Window { .. }
                | Freeze { .. }
                | Turn { .. }
                | Witnesses { .. }
                | UnreadStops { .. }
        )
    }
}
