//! The next steps for changes that other clients have made to the tree.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{NAMED_MAX, Revision, ZnodePath, printable};
use treekeeper_sync::action::Step;
use treekeeper_sync::action::StepKind::Decide;
use treekeeper_sync::remedies::SyncCommand;
use treekeeper_sync::remedies::safe_steps::{self};

use super::situation::Situation;
use crate::adoption::ignore_entry;
use crate::status::condition::Kind;

/// The consequence of a sync that replaces drift.
pub(super) const OVERWRITES: &str = "overwrites data that is not in git (with a backup)";

/// Returns the steps for drift: to look, to keep it, to leave `subtrees` to an application, and to revert it if
/// `repair` would be accepted.
pub fn for_drift(subtrees: &[ZnodePath], repair: Option<SyncCommand>, is_branch_ahead: bool) -> Vec<Step> {
    let mut steps = safe_steps::drift(&[], is_branch_ahead);
    steps.extend(leave_to_application(subtrees));
    // Drift is no reason to lift a stop, or to write failed files again.
    let repair = repair.filter(|repair| !repair.overrides.force);
    steps.extend(repair.map(|repair| repair.step(Decide, "or revert the tree to")));
    steps
}

impl Situation<'_> {
    pub(super) fn for_drifted(&self, repairable: Option<&Revision>, subtrees: &[ZnodePath]) -> Vec<Step> {
        // The steps for the conflict cover its drift.
        if self.is_blocked_by(|lift| matches!(lift, LiftBlocker::Conflict(_))) {
            return Vec::new();
        }

        // Over a failed tree, drift may be the hotfix.
        let repair = repairable
            .filter(|_| self.failed.is_none())
            .map(SyncCommand::repair);
        for_drift(
            subtrees,
            repair,
            self.next_commit().is_some() || self.refused().is_some() || self.has(Kind::HeldBack),
        )
    }
}

/// Returns the step that ends the drift in these subtrees by an ownership rule.
fn leave_to_application(subtrees: &[ZnodePath]) -> Option<Step> {
    let globs: Vec<String> = subtrees.iter().take(NAMED_MAX).map(ignore_entry).collect();
    let more = if subtrees.len() > NAMED_MAX {
        ", along with the application's other znodes"
    } else {
        ""
    };
    let text = format!(
        "if the drift is an application's state, keep that state out of the files and add `ignore = [{}]` to \
         [ownership] in treekeeper.toml{more}",
        printable(&globs.join(", "))
    );
    (!globs.is_empty()).then(|| Step::new(Decide, text))
}
