//! The next steps that follow from conditions, for every front end. The first one is safe to follow.

mod blockers;
mod daemon;
mod drift;
mod holds;
mod hosts;
mod progress;
mod recovery;
mod review;
mod situation;

use std::sync::Arc;

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_sync::action::StepKind::{self, Decide};
use treekeeper_sync::action::{Deployer, Step, Subject};
use treekeeper_sync::remedies::Command;
use treekeeper_sync::remedies::safe_steps::{push_fix, safe_steps};

use crate::promotion::Wait;
use crate::status::attempt::Attempt;
use crate::status::condition::{Condition, Kind};
use crate::status::drift::UnknownDrift;
use crate::status::inputs::HeldBack;

use progress::{for_failing_fetch, held_back};
use recovery::{name_retried_clusters, still_unhealthy};
use situation::{Situation, distinct};

pub use drift::for_drift;
pub use holds::{end_of, lifting};
pub use progress::{after_interruption, after_preview};
pub use review::in_review;

/// Returns the next steps in the order of the conditions, with all overrides at the end.
pub fn steps(conditions: &[Condition]) -> Vec<Step> {
    let situation = Situation {
        conditions,
        failed: conditions.iter().find_map(Condition::failed_tree),
    };
    // Nothing else can be done for a cluster that cannot be read.
    let relevant = if situation.has(Kind::Unreachable) {
        &conditions[..1]
    } else {
        conditions
    };

    // After a restore, any step that syncs may deploy a commit that had failed, so the review comes first.
    let has_urgent_step = (situation.failed.is_some() && !situation.has(Kind::HostsHolding))
        || situation.has(Kind::Unreachable);
    let review = if has_urgent_step {
        None
    } else {
        situation.review_after_restore()
    };
    let others = relevant
        .iter()
        .flat_map(|condition| situation.steps_of(condition));
    let mut steps = distinct(review.into_iter().chain(others));
    if let Some(scope) = situation.retry_scope() {
        steps
            .iter_mut()
            .for_each(|step| name_retried_clusters(step, scope));
    }
    if let Some(daemon) = situation.missing_daemon() {
        daemon::adapt(&mut steps, daemon, conditions);
    }
    steps.sort_by_key(|step| step.kind == StepKind::Override);
    steps
}

/// Returns the steps after a refusal, given the conditions of its cluster as far as they are known.
pub fn after_refusal(attempt: Attempt, conditions: &[Condition]) -> Vec<Step> {
    let is_relevant = |condition: &&Condition| {
        condition.failed_tree().is_some()
            || matches!(
                condition.kind(),
                Kind::UnreadRecord | Kind::Stopped | Kind::HostsBroken | Kind::FailedInStage | Kind::NoDaemon
            )
    };
    let mut relevant: Vec<Condition> = conditions.iter().filter(is_relevant).cloned().collect();
    relevant.push(Condition::Refused(Arc::new(attempt)));
    steps(&relevant)
}

impl Situation<'_> {
    /// Returns the steps of one condition.
    fn steps_of(&self, condition: &Condition) -> Vec<Step> {
        use Condition as Is;
        let wait = |text| Step::new(StepKind::Wait, text);
        let diagnose = |text| vec![Step::new(Decide, text).showing(Subject::Diagnosis)];

        match condition {
            Is::Unreachable(_) => diagnose("diagnose why ZooKeeper cannot be read"),
            Is::UnreadRecord(_) | Is::Broken => diagnose("repair the znodes that cannot be read"),
            Is::Stalled(_) | Is::Incomparable(_)
                if self.has(Kind::GitDown) || self.has(Kind::UnreadRecord) =>
            {
                Vec::new()
            }
            // A force push has removed the deployed commit, and the steps for that blocker replace it.
            Is::Incomparable(UnknownDrift::Removed(_)) if self.next_commit().is_some() => Vec::new(),
            Is::Stalled(_) | Is::Incomparable(_) => diagnose("check the repository and the servers"),
            Is::GitDown(failure) => vec![for_failing_fetch(failure)],
            Is::OtherFiles(_) => safe_steps(&LiftBlocker::Takeover, Command::Sync),

            Is::Failed(_) | Is::FailedOnHosts(_) | Is::Suspect(_) => self.recovery(),
            Is::HostsBroken(_) | Is::HostsAbsent(_) | Is::HostsHolding { .. } | Is::HostsConverging => {
                self.of_hosts(condition)
            }
            Is::StillUnhealthy(verdict) => still_unhealthy(verdict),
            Is::RolledBack(verdict) => self.after_rollback(&verdict.commit),
            Is::Unloaded(_) if self.may_have_fix() => Vec::new(),
            Is::Unloaded(_) => vec![push_fix()],

            Is::Stopped(_) if self.failed.is_some() => Vec::from_iter(self.resume_despite_failure()),
            Is::Stopped(_) if self.is_stopped_by_broken_host() => Vec::new(),
            Is::Pinned(_) => self.before_lifting().into_iter().chain([self.unpin()]).collect(),
            Is::Stopped(_) => self
                .before_lifting()
                .into_iter()
                .chain(lifting(condition))
                .collect(),
            Is::SyncsPaused(_) => self
                .review_after_restore()
                .into_iter()
                .chain(lifting(condition))
                .collect(),
            Is::HostsPaused | Is::HealingPaused(_) => Vec::from_iter(lifting(condition)),
            Is::OffPin(commit) => vec![
                Step::inspect("preview the lost rollback to", self.preview(commit.as_str(), [])).of(commit),
            ],
            Is::StopDue => vec![self.awaited(
                "wait for a daemon or a sync to apply the stored stop",
                "apply the stored stop with a sync of",
            )],

            Is::Drifted {
                repairable, subtrees, ..
            } => self.for_drifted(repairable.as_ref(), subtrees),

            Is::Refused(attempt) => self.past_blockers(attempt),
            Is::Withheld(next)
            | Is::Blocked(next)
            | Is::BlockedByPin(next)
            | Is::BlockedByStop(next)
            | Is::BlockedByHosts(next) => next
                .attempt
                .iter()
                .flat_map(|attempt| self.past_blockers(attempt))
                .collect(),
            Is::HeldBack(HeldBack {
                wait: Wait::Rejected(rejection),
                ..
            }) if self.failed.is_none() || self.is_rolled_back_by_hand(rejection) => {
                self.for_rejected(rejection)
            }
            Is::HeldBack(held) => vec![held_back(held)],
            Is::Behind(_) | Is::Applying { .. } if self.has(Kind::Locked) => {
                vec![wait("wait for the lock to be released").showing(Subject::Lock)]
            }
            Is::Behind(next) => Vec::from_iter(self.deployment(next)),

            // The remaining steps would only continue with the failed commit, or are refused during a stop.
            _ if self.failed.is_some() || self.has(Kind::Stopped) => Vec::new(),
            Is::Applying { commit, is_rollback } => vec![self.completion(
                commit.as_ref(),
                if *is_rollback {
                    Deployer::Rollback
                } else {
                    Deployer::Sync
                },
            )],
            Is::Undeployed | Is::VersionChanged | Is::Released(_)
                if self.next_commit().is_some() || self.review_after_restore().is_some() =>
            {
                Vec::new()
            }
            Is::Undeployed | Is::VersionChanged | Is::Released(_) => {
                vec![Step::inspect("preview the next sync", Subject::Plan)]
            }
            Is::SearchFails { commit, last_loaded } => self.for_failing_search(commit, last_loaded.as_ref()),
            Is::ReloadDelayed(_) | Is::Reloading(_) | Is::Watching(_) | Is::Overdue(_) => {
                Vec::from_iter(self.until_verdict(condition.kind()))
            }
            // Before the first sync there is nothing to compare.
            Is::Observing if self.next_commit().is_some() || self.has(Kind::HeldBack) => Vec::new(),
            Is::Starting | Is::Observing => vec![wait("wait until the daemon has compared the tree")],
            Is::Ungated(_) => vec![wait("wait for the next commit that passes the stages")],
            Is::BetweenBatches
            | Is::HostsAtFault
            | Is::FailedInStage(_)
            | Is::NoDaemon(_)
            | Is::Reverted
            | Is::NeverSynced
            | Is::NoRepository
            | Is::Locked
            | Is::Standby => Vec::new(),
        }
    }
}
