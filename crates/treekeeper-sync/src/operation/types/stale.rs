//! Why a saved plan is not applied, as data and as a sentence.

use treekeeper_model::ZnodePath;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{FileRemedy, Inspect, Remedy};
use treekeeper_plan::saved::StaleItem;

use crate::operation::OpFault;

/// The refusal of an action that was submitted from a form.
pub(crate) const PREVIEW_OUTDATED: &str = "the cluster changed after the preview, so nothing was changed";

/// The reason why a saved plan is not applied: the state that it is based on has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stale {
    /// The changes since the plan was saved; none for the preview of a form, which keeps only a digest.
    pub items: Vec<StaleItem>,
    /// Whether the cluster already is in the plan's target state.
    pub is_done: bool,
    /// Whether some of the plan's batches are applied.
    pub is_begun: bool,
}

impl Stale {
    /// The code for `explain`.
    pub const CODE: Code = Code::PLAN_STALE;

    /// Returns the error message.
    pub fn message(&self) -> String {
        match (self.is_done, self.items.len()) {
            (true, _) => {
                "the plan has already been applied: the cluster is at the plan's commit, and the tree matches"
            }
            (_, 0) => PREVIEW_OUTDATED,
            (_, 1) => "the plan is stale: the cluster changed after the plan was created",
            _ => "the plan is stale: the cluster changed in several places after the plan was created",
        }
        .to_owned()
    }

    /// Returns the next step.
    pub fn remedy(&self) -> Remedy {
        if self.is_done {
            Inspect::NewestCommit.into()
        } else if self.items.is_empty() {
            Inspect::Cluster.into()
        } else if self.is_begun {
            FileRemedy::ReplanOrFinish.into()
        } else {
            FileRemedy::Replan.into()
        }
    }
}

/// Describes a write that conflicted with a saved plan.
pub(crate) fn conflict_words(place: &ZnodePath, cause: &OpFault) -> StaleItem {
    StaleItem::new(
        place.as_str(),
        "no concurrent write while the plan is applied",
        format!("a concurrent write: {cause}"),
    )
}
