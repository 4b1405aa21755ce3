//! The next steps that lift a stop, a pause or a pin, and the reviews that must precede them.

use treekeeper_model::pauses::{Hold, Pause};
use treekeeper_promotion::Wait;
use treekeeper_sync::action::StepKind::Decide;
use treekeeper_sync::action::{Action, PauseBody, PauseEnd, ResumeBody, Step, Subject};
use treekeeper_sync::remedies::safe_steps::{self, push_fix};

use super::situation::Situation;
use crate::condition::{Condition, Kind};

/// Returns the step that lifts a hold; `None` for any other condition.
pub fn lifting(hold: &Condition) -> Option<Step> {
    let resume = Action::Resume(ResumeBody::default());
    let (text, action) = match hold {
        Condition::Stopped(_) => ("once the cause is resolved, lift the stop", resume),
        Condition::HostsPaused | Condition::PausedUnderStop => {
            let body = ResumeBody {
                pause_only: true,
                ..ResumeBody::default()
            };
            ("end the pause of host deploys", Action::Resume(body))
        }
        Condition::Pinned(_) => return Some(safe_steps::unpin()),
        Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => return Some(end_of(pause)),
        _ => return None,
    };
    Some(Step::new(Decide, text).running(action))
}

/// Returns the step that ends a pause of automatic syncs or of self-healing.
pub fn end_of(pause: &Pause) -> Step {
    let until = PauseEnd::Resume;
    let (text, ended) = match pause.hold.clone() {
        Hold::Heal { path, .. } => ("end the pause of self-healing", Hold::Heal { path, until }),
        Hold::Sync { .. } | Hold::Hosts => ("end the pause of automatic syncs", Hold::Sync { until }),
    };
    let step = Step::new(Decide, text).running(Action::Pause(PauseBody(ended)));
    if pause.is_of_a_rewind() && matches!(pause.hold, Hold::Sync { .. }) {
        return step.which("deploys the newest commit, even if it failed before the restore");
    }
    step
}

impl Situation<'_> {
    /// Returns the step that lifts a hold, after the review that must precede it.
    pub(super) fn of_hold(&self, hold: &Condition) -> Vec<Step> {
        let (review, lift) = match hold {
            Condition::Stopped(_) if self.failed.is_some() => (None, self.resume_despite_failure()),
            Condition::Stopped(_) if self.is_stopped_by_broken_host() => (None, None),
            Condition::Stopped(_) if self.next_commit().is_some() => {
                let lift = lifting(hold).map(|step| step.which("also lets newer commits in"));
                (self.before_lifting(), lift)
            }
            Condition::Stopped(_) => (self.before_lifting(), lifting(hold)),
            Condition::Pinned(_) => (self.before_lifting(), Some(self.unpin())),
            Condition::SyncsPaused(_) => (self.review_after_restore(), lifting(hold)),
            _ => (None, lifting(hold)),
        };
        review.into_iter().chain(lift).collect()
    }

    /// Returns the removal of the pin, with its effect.
    pub(super) fn unpin(&self) -> Step {
        let is_rejected = |condition: &Condition| matches!(condition, Condition::HeldBack(held) if matches!(held.wait, Wait::Rejected(_)));
        if !self.may_have_fix() && self.conditions.iter().any(is_rejected) {
            return Step::new(Decide, "remove the pin")
                .running(Action::Unpin)
                .which("deploys nothing until you push a new commit or retry the rejected commit");
        }

        let mut step = safe_steps::unpin();
        if self.has(Kind::Released) {
            step.consequences = vec![format!("lets the next sync deploy {}", self.commit_to_deploy())];
        } else if self.has(Kind::HeldBack) {
            step.consequences = vec!["lets a sync deploy the next commit that the stage admits".to_owned()];
        }
        if self.is_commit_cleared() || self.has(Kind::Reverted) {
            step.text = "remove the pin".to_owned();
        }
        step
    }

    /// Returns what must come before the end of a hold, because that lets the newest commit in.
    pub(super) fn before_lifting(&self) -> Option<Step> {
        if self.is_commit_cleared() {
            return None;
        }
        if self.has(Kind::RolledBack) && self.may_have_fix() {
            return self.review_of_fix();
        }
        if !self.has(Kind::Pinned) {
            return None;
        }
        if self.may_have_fix() {
            (!self.has(Kind::Reverted)).then(check_for_relapse)
        } else {
            self.has(Kind::HeldBack).then(push_fix)
        }
    }

    /// Returns the review of a commit that a hold keeps back after a rollback. It may only add to the failed change.
    pub(super) fn review_of_fix(&self) -> Option<Step> {
        let is_held = self.conditions.iter().any(|it| it.kind().holds_syncs());
        (is_held && !self.has(Kind::Refused) && !self.has(Kind::Reverted)).then(check_for_relapse)
    }

    /// Returns the pause of automatic syncs that a daemon has set because of a restore of ZooKeeper.
    pub(super) fn pause_after_restore(&self) -> Option<&Pause> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::SyncsPaused(pause) if pause.is_of_a_rewind() => Some(pause),
            _ => None,
        })
    }

    /// Returns the review of the next sync, while a restore of ZooKeeper keeps automatic syncs paused.
    pub(super) fn review_after_restore(&self) -> Option<Step> {
        self.pause_after_restore().map(|_| {
            Step::inspect(
                "review the next sync; before it runs, revert any commit that had failed or was held back",
                Subject::Plan,
            )
        })
    }
}

/// Returns the review of a commit that may still have a failed change. It names no commit, because any commit of the
/// failed push can be the cause; the plan names those whose znodes return.
pub(super) fn check_for_relapse() -> Step {
    Step::inspect(
        "review the next sync; if it reintroduces a change that was rolled back, push a revert first",
        Subject::Plan,
    )
}
