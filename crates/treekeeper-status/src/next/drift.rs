//! The next steps for changes that other clients have made to the tree.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::sequential::ignore_entry;
use treekeeper_model::{NAMED_MAX, ZnodePath, printable};
use treekeeper_sync::action::Step;
use treekeeper_sync::action::StepKind::Decide;
use treekeeper_sync::remedies::SyncCommand;
use treekeeper_sync::remedies::safe_steps;

use super::situation::Situation;

/// The consequence of a sync that replaces drift.
pub(super) const OVERWRITES: &str = "overwrites data that is not in git (with a backup)";

/// Returns the steps for drift that is on the screen: to keep it, to leave `subtrees` to an application, and to
/// revert it if `repair` would be accepted.
pub fn for_drift(subtrees: &[ZnodePath], repair: Option<SyncCommand>) -> Vec<Step> {
    let mut steps = vec![safe_steps::capture(&[])];
    steps.extend(leave_to_application(subtrees));
    // Drift is no reason to lift a stop, or to write failed files again.
    let repair = repair.filter(|repair| !repair.overrides.force.is_set());
    steps.extend(repair.map(|repair| repair.step(Decide, "or revert the tree to")));
    steps
}

/// Returns the step for ACLs that differ from rules which treekeeper only reports.
pub fn for_reported_acls() -> Step {
    let text = "change the [[acl]] rules to match, or set `mode = \"enforce\"` in [acl] \
                of the machine configuration";
    Step::new(Decide, text)
}

impl Situation<'_> {
    /// Returns the step that shows the drift, unless those for a conflict cover it.
    pub(super) fn for_drifted(&self) -> Option<Step> {
        (!self.is_blocked_by(|lift| matches!(lift, LiftBlocker::Conflict(_)))).then(safe_steps::show_drift)
    }

    /// Returns whether the next commit is blocked by something else than the drift, or is known to spare it.
    pub(super) fn is_drift_beside_next_commit(&self) -> bool {
        let Some(attempt) = self.next_commit().and_then(|next| next.attempt.as_ref()) else {
            return false;
        };
        let is_spared = attempt.plan.as_ref().is_some_and(|plan| plan.spares_drift);
        // A commit that only waits for its stage would overwrite the drift as soon as it is admitted.
        let is_blocked = attempt.blockers.iter().any(|blocker| {
            !matches!(
                blocker.lift(),
                LiftBlocker::Approval { .. } | LiftBlocker::Promotion(_) | LiftBlocker::Turn
            )
        });
        (is_spared || is_blocked || attempt.needs_another_commit)
            && !self.is_blocked_by(|lift| matches!(lift, LiftBlocker::Drift | LiftBlocker::Conflict(_)))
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
