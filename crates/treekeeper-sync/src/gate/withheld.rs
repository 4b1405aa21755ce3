//! The refusal of a commit by a verdict, a stage, a safeguard or a pause.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Phrase, Revision, Withhold};

/// A commit that may not be deployed now.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct Withheld {
    pub commit: Revision,
    /// The reason; safe to print.
    pub why: Phrase,
    #[public]
    pub lift: LiftBlocker,
}
