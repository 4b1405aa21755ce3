//! The reasons why a stage does not deploy a commit yet.

use jiff::Timestamp;
use treekeeper_model::{Phrase, Revision, phrase};

use super::records::Rejection;

/// The words in place of a hidden stage.
pub const ANOTHER_STAGE: &str = "another stage";

/// A reason why a cluster may not deploy a commit now; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Wait {
    #[error("the commit is not on the branch")]
    OffBranch,
    /// The commit has not passed this stage, which is the previous one.
    #[error("{}", self.phrase())]
    NotPassed { stage: String },
    #[error("{}", self.phrase())]
    Rejected(Rejection),
    #[error("{cluster} was stopped before the commit passed there")]
    Stopped { cluster: String },
    #[error("the commit's tree has not yet been compared with the trees that are held back in {cluster}")]
    Comparison { cluster: String },
    #[error("stage {stage} requires an approval")]
    Approval { stage: String },
    #[error("{}", self.phrase())]
    OtherCommit { stage: String, commit: Revision },
    #[error("stage {stage} has already rejected a newer commit")]
    Outdated { stage: String },
    #[error("{}", self.phrase())]
    Window { opens_at: Timestamp },
    #[error("{}", self.phrase())]
    Freeze {
        until: Timestamp,
        reason: Option<String>,
    },
    #[error("the stage limits parallel deployments to {limit}, and other clusters are ahead in the queue")]
    Turn { limit: usize },
    #[error("{}", self.phrase())]
    Witnesses { names: Vec<String> },
    #[error("{}", self.phrase())]
    UnreadStops { cluster: String, why: String },
}

impl Wait {
    /// Returns the reason with its commits and times as data.
    pub fn phrase(&self) -> Phrase {
        match self {
            Wait::NotPassed { stage } => phrase!("the commit has not passed {}", Phrase::stage(stage)),
            Wait::Witnesses { names } => phrase!(
                "the cluster's turn could not be recorded in a majority of {}",
                Phrase::clusters(names)
            ),
            Wait::UnreadStops { cluster, why } => phrase!(
                "cannot determine whether {} stores a stop for this cluster: the pauses there are \
                 unreadable ({})",
                Phrase::clusters(&[cluster]),
                why
            ),
            Wait::Rejected(rejection) => phrase!("the commit {}", rejection),
            Wait::OtherCommit { stage, commit } => {
                phrase!("stage {} targets another commit, {}", stage, commit)
            }
            Wait::Window { opens_at } => phrase!("the next deployment window opens at {}", opens_at),
            Wait::Freeze { until, reason } => {
                let reason = reason.as_ref().map(|reason| format!(" ({reason})"));
                phrase!(
                    "deployments are frozen until {}{}",
                    until,
                    reason.unwrap_or_default()
                )
            }
            _ => self.to_string().into(),
        }
    }

    /// Returns whether this wait is a normal part of promotion, so that no alert is due.
    pub(crate) fn is_ordinary(&self) -> bool {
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
