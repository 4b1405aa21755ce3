//! The refusal of a commit by a verdict, a stage, a safeguard or a pause.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Phrase, Revision};

/// A commit that may not be deployed now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Withheld {
    pub commit: Revision,
    /// The reason; safe to print.
    pub why: Phrase,
    pub lift: LiftBlocker,
}
