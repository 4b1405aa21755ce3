//! The questions about a cluster's conditions that the steps of several conditions share.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_promotion::{RetryScope, Wait};
use treekeeper_sync::action::{Override, Overrides, RollbackBody, Step, StepAction, Subject};
use treekeeper_sync::gate::Blocker;

use crate::attempt::Attempt;
use crate::condition::{Condition, FailedTree, Kind, NextCommit, NoDaemon};

/// The conditions of a cluster, since the steps of each depend on the others.
pub(super) struct Situation<'a> {
    pub conditions: &'a [Condition],
    pub failed: Option<&'a FailedTree>,
}

impl<'a> Situation<'a> {
    pub(super) fn of(conditions: &'a [Condition]) -> Situation<'a> {
        Situation {
            conditions,
            failed: conditions.iter().find_map(Condition::failed_tree),
        }
    }

    pub(super) fn has(&self, kind: Kind) -> bool {
        self.conditions.iter().any(|condition| condition.kind() == kind)
    }

    pub(super) fn retry_scope(&self) -> Option<&RetryScope> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::FailedInStage(scope) => Some(scope),
            _ => None,
        })
    }

    pub(super) fn missing_daemon(&self) -> Option<&NoDaemon> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::NoDaemon(daemon) => Some(daemon),
            _ => None,
        })
    }

    pub(super) fn next_commit(&self) -> Option<&NextCommit> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Withheld(next) | Condition::Behind(next) => Some(next),
            _ => condition.blocked(),
        })
    }

    pub(super) fn refused(&self) -> Option<&Attempt> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Refused(attempt) => Some(&**attempt),
            _ => None,
        })
    }

    /// Returns whether hosts explain every failure of the commit that was rolled back, also in the rest of the stage.
    pub(super) fn is_commit_cleared(&self) -> bool {
        self.has(Kind::HostsAtFault)
            && self
                .retry_scope()
                .is_none_or(|scope| scope.unexplained.is_empty())
    }

    pub(super) fn is_stopped_by_broken_host(&self) -> bool {
        matches!(self.conditions.iter().find(|it| it.kind() == Kind::HostsBroken), Some(Condition::HostsBroken(broken)) if broken.has_stopped)
    }

    /// Returns whether a commit may replace a failure: it has not failed itself, and does not keep the failed tree.
    pub(super) fn may_fix(&self, attempt: &Attempt) -> bool {
        let has_failed = |blocker: &Blocker| {
            matches!(
                blocker.lift(),
                LiftBlocker::FailedCommit | LiftBlocker::Rejected(_)
            )
        };
        let keeps_failure = self
            .failed
            .is_some_and(|failed| attempt.keeps_tree() || attempt.commit.as_ref() == Some(&failed.commit));
        !(attempt.needs_another_commit || keeps_failure || attempt.blockers.iter().any(has_failed))
    }

    /// Returns whether a newer commit exists that may be the fix.
    pub(super) fn may_have_fix(&self) -> bool {
        let is_on_its_way = |condition: &Condition| matches!(condition, Condition::HeldBack(held) if !matches!(held.wait, Wait::Rejected(_)));
        self.refused().is_some_and(|attempt| self.may_fix(attempt))
            || self
                .next_commit()
                .is_some_and(|next| next.attempt.as_ref().is_none_or(|attempt| self.may_fix(attempt)))
            || self.conditions.iter().any(is_on_its_way)
    }

    pub(super) fn is_blocked_by(&self, is_cause: impl Fn(&LiftBlocker) -> bool) -> bool {
        let attempt = self.next_commit().and_then(|next| next.attempt.as_ref());
        attempt.is_some_and(|attempt| attempt.blockers.iter().any(|blocker| is_cause(&blocker.lift())))
    }

    /// Returns these options with those that a rollback is known to need.
    pub(super) fn rollback_overrides(&self, options: impl IntoIterator<Item = Override>) -> Overrides {
        let mut overrides = Overrides::from_iter(options);
        overrides.force.stop |= self.has(Kind::Stopped);
        overrides.force.hosts |= self.has(Kind::HostsConverging);
        overrides
    }

    /// Returns the plan of a rollback with those options, without which a dry run is refused too.
    pub(super) fn preview(&self, target: &str, options: impl IntoIterator<Item = Override>) -> Subject {
        Subject::Rollback(Box::new(RollbackBody::new(
            target.to_owned(),
            self.rollback_overrides(options),
        )))
    }
}

/// Removes the step that shows the plan, for a reader who has it on the screen.
pub(super) fn without_plan(mut steps: Vec<Step>) -> Vec<Step> {
    steps.retain(|step| step.action != Some(StepAction::Show(Subject::Plan)));
    steps
}

pub(super) fn distinct(all: impl Iterator<Item = Step>) -> Vec<Step> {
    let mut steps = Vec::new();
    for step in all {
        if !steps.contains(&step) {
            steps.push(step);
        }
    }
    steps
}
