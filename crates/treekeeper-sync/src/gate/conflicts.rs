//! The refusal of a sync that would undo the writes of other clients.

use std::fmt;

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{NAMED_BRIEF_MAX, Withhold, ZnodePath, listed, printable};

/// The conflicts of a plan under `on_drift = "never-overwrite"`.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct Conflicts {
    pub paths: Vec<ZnodePath>,
    /// Whether the live tree could be compared with a deployed commit.
    pub has_deployed: bool,
    /// Lines that show both sides, with secrets masked; safe to print.
    pub sides: Vec<String>,
}

impl Conflicts {
    pub(super) fn lift(&self) -> LiftBlocker {
        if self.has_deployed {
            LiftBlocker::Conflict(self.paths.clone())
        } else {
            LiftBlocker::FirstConflict(self.paths.clone())
        }
    }
}

impl fmt::Display for Conflicts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paths = listed(&self.paths, NAMED_BRIEF_MAX);
        let paths = printable(&paths);
        if self.has_deployed {
            write!(formatter, "both git and another client changed {paths}")
        } else {
            write!(
                formatter,
                "git and ZooKeeper differ at {paths}, and no deployed commit shows which side changed"
            )
        }
    }
}
