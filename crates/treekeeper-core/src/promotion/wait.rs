//! The reasons why a stage does not deploy a commit yet.

use jiff::Timestamp;
use treekeeper_model::{Revision, utc};

use super::records::Rejection;

/// A reason why a cluster may not deploy a commit now; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    #[error("the commit is not on the branch")]
    OffBranch,
    #[error("the commit has not passed stage {stage}")]
    NotPassed { stage: String },
    #[error("the commit {0}")]
    Rejected(Rejection),
    #[error("{cluster} was stopped before the commit passed there")]
    Stopped { cluster: String },
    #[error("the commit's tree has not yet been compared with the trees that are held back in {cluster}")]
    Comparison { cluster: String },
    #[error("stage {stage} requires an approval")]
    Approval { stage: String },
    #[error("stage {stage} targets another commit, {commit:.12}")]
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
    #[error("the stage limits parallel deployments to {limit}, and other clusters are ahead in the queue")]
    Turn { limit: usize },
    #[error("the cluster's turn could not be recorded in a majority of {}", names.join(", "))]
    Witnesses { names: Vec<String> },
    #[error(
        "cannot determine whether {cluster} stores a stop for this cluster: the pauses there are unreadable \
         ({why})"
    )]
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
