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

use progress::{for_failing_fetch, held_back};
use recovery::{name_retried_clusters, still_unhealthy};
use situation::{Situation, distinct, without_plan};
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_promotion::Wait;
use treekeeper_sync::action::StepKind::{self, Decide};
use treekeeper_sync::action::{Deployer, Step, StepAction, Subject};
use treekeeper_sync::remedies::Command;
use treekeeper_sync::remedies::safe_steps::{push_fix, safe_steps};

use crate::attempt::Attempt;
use crate::condition::{Condition, Kind};
use crate::drift::UnknownDrift;
use crate::inputs::HeldBack;
use crate::observation::DaemonPresence;

pub use drift::{for_drift, for_reported_acls};
pub use holds::{end_of, lifting};
pub use progress::{after_interruption, after_plan, after_preview};
pub use review::in_review;

/// The most steps of one decision that a screen shows.
const DECISION_STEPS_MAX: usize = 3;

/// The conditions of a failed commit.
const OF_FAILURE: [Kind; 5] = [
    Kind::Failed,
    Kind::FailedOnHosts,
    Kind::Suspect,
    Kind::StillUnhealthy,
    Kind::RolledBack,
];

/// The conditions of the next commit, which may be the way out of a failure.
const OF_NEXT_COMMIT: [Kind; 7] = [
    Kind::Withheld,
    Kind::Blocked,
    Kind::BlockedByPin,
    Kind::BlockedByStop,
    Kind::BlockedByHosts,
    Kind::Behind,
    Kind::HeldBack,
];

/// Returns the next steps in the order of the conditions, with all overrides at the end.
pub fn steps(conditions: &[Condition]) -> Vec<Step> {
    in_order(&Situation::of(conditions).steps_by_kind())
}

/// Returns the first steps of the most urgent condition. They skip no step that should be followed before them.
pub(crate) fn decision(conditions: &[Condition]) -> Vec<Step> {
    let by_kind = Situation::of(conditions).steps_by_kind();
    let all = in_order(&by_kind);
    let Some(first) = all.first() else {
        return Vec::new();
    };

    // Conditions that share the first step are one decision.
    let leading = by_kind.iter().filter(|(_, steps)| steps.contains(first));
    let is_failure = leading.clone().any(|(kind, _)| OF_FAILURE.contains(kind));
    let of_fix = by_kind
        .iter()
        .filter(|(kind, _)| is_failure && OF_NEXT_COMMIT.contains(kind));
    let urgent: Vec<&Step> = leading.chain(of_fix).flat_map(|(_, steps)| steps).collect();
    let is_urgent = |step: &&Step| urgent.contains(step);

    let (safe, overrides) = all.split_at(all.partition_point(|step| step.kind != StepKind::Override));
    safe.iter()
        .take_while(is_urgent)
        .chain(overrides.iter().filter(is_urgent))
        .take(DECISION_STEPS_MAX)
        .cloned()
        .collect()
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
    let is_plan = attempt.command == Command::Plan;
    relevant.push(Condition::Refused(Arc::new(attempt)));
    if is_plan {
        return without_plan(steps(&relevant));
    }
    steps(&relevant)
}

fn in_order(by_kind: &[(Kind, Vec<Step>)]) -> Vec<Step> {
    let mut steps = distinct(by_kind.iter().flat_map(|(_, steps)| steps).cloned());
    steps.sort_by_key(|step| step.kind == StepKind::Override);
    steps
}

impl Situation<'_> {
    /// Returns the steps of each condition, the most urgent first.
    fn steps_by_kind(&self) -> Vec<(Kind, Vec<Step>)> {
        // Nothing else can be done for a cluster that cannot be read.
        let relevant = if self.has(Kind::Unreachable) {
            &self.conditions[..1]
        } else {
            self.conditions
        };
        let mut by_kind = Vec::from_iter(relevant.iter().map(|it| (it.kind(), self.steps_of(it))));

        if let Some(drift) = by_kind.iter().position(|(kind, _)| *kind == Kind::Drifted)
            && let Some(commit) = by_kind
                .iter()
                .rposition(|(kind, _)| OF_NEXT_COMMIT.contains(kind))
            && self.is_drift_beside_next_commit()
        {
            by_kind[drift..=commit].rotate_left(1);
        }

        // The application runs the files from before a rollback or a restore until someone runs their steps.
        if self.has(Kind::NoDaemon)
            && self.failed.is_none()
            && !self.has(Kind::SearchFails)
            && let Some(owed) = by_kind
                .iter()
                .position(|(kind, _)| matches!(kind, Kind::Reloading | Kind::ReloadDelayed))
        {
            by_kind[..=owed].rotate_right(1);
        }

        // After a restore, any step that syncs may deploy a commit that had failed, so the review comes first.
        let has_urgent_step =
            (self.failed.is_some() && !self.has(Kind::HostsHolding)) || self.has(Kind::Unreachable);
        if !has_urgent_step && let Some(review) = self.review_after_restore() {
            by_kind.insert(0, (Kind::SyncsPaused, vec![review]));
        }

        // A plan fetches first.
        let first = by_kind.iter().find_map(|(_, steps)| steps.first());
        if first.is_some_and(|step| step.action == Some(StepAction::Show(Subject::Plan)))
            && let Some(fetch) = by_kind.iter().position(|(kind, _)| *kind == Kind::GitDown)
        {
            by_kind[..=fetch].rotate_right(1);
        }

        for (_, steps) in &mut by_kind {
            if let Some(scope) = self.retry_scope() {
                steps
                    .iter_mut()
                    .for_each(|step| name_retried_clusters(step, scope));
            }
            if let Some(daemon) = self.missing_daemon() {
                daemon::adapt(steps, daemon, self.conditions);
            }
            if self.has(Kind::Unconfigured) {
                let has_daemon = self.missing_daemon().is_none();
                steps
                    .iter_mut()
                    .for_each(|step| daemon::delegate(step, has_daemon));
            }
        }

        // A dead daemon needs attention even if the cluster has no work for it.
        let is_idle = by_kind.iter().all(|(_, steps)| steps.is_empty()) && !self.has(Kind::Refused);
        if is_idle
            && self
                .missing_daemon()
                .is_some_and(|daemon| daemon.presence == DaemonPresence::Down)
        {
            by_kind.push((Kind::NoDaemon, vec![daemon::start(self.conditions)]));
        }
        by_kind
    }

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
            Is::Unguarded(_) => safe_steps(&LiftBlocker::DaemonSafeguards, Command::Serve),
            Is::OtherFiles(_) => safe_steps(&LiftBlocker::Takeover, Command::Sync),

            Is::Failed(_) | Is::FailedOnHosts(_) | Is::Suspect(_) => self.recovery(),
            Is::HostsBroken(_) | Is::HostsAbsent(_) | Is::HostsHolding { .. } | Is::HostsConverging => {
                self.of_hosts(condition)
            }
            Is::StillUnhealthy(verdict) => still_unhealthy(verdict),
            Is::RolledBack(verdict) => self.after_rollback(&verdict.commit),
            Is::Unloaded(_) if self.may_have_fix() => Vec::new(),
            Is::Unloaded(_) => vec![push_fix()],

            Is::Stopped(_) | Is::Pinned(_) | Is::SyncsPaused(_) | Is::HostsPaused | Is::HealingPaused(_) => {
                self.of_hold(condition)
            }
            Is::OffPin(commit) => vec![
                Step::inspect("preview the lost rollback to", self.preview(commit.as_str(), [])).of(commit),
            ],
            Is::StopDue => vec![self.awaited(
                "wait for a daemon or a sync to apply the stored stop",
                "apply the stored stop with a sync of",
            )],

            Is::Drifted(_) => Vec::from_iter(self.for_drifted()),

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
            Is::Applying { .. }
            | Is::Undeployed
            | Is::VersionChanged
            | Is::Released(_)
            | Is::HostsGone
            | Is::SearchFails { .. }
            | Is::ReindexOwed(_)
            | Is::ReloadDelayed(_)
            | Is::Reloading(_)
            | Is::Watching(_)
            | Is::Overdue(_)
            | Is::Starting
            | Is::Observing
            | Is::Ungated(_) => self.steps_of_progress(condition),
            Is::BetweenBatches
            | Is::PausedUnderStop
            | Is::HostsAtFault
            | Is::FailedInStage(_)
            | Is::NoDaemon(_)
            | Is::Unconfigured
            | Is::Reverted
            | Is::Reintroduced
            | Is::NeverSynced
            | Is::NoRepository
            | Is::Locked
            | Is::Standby => Vec::new(),
        }
    }

    /// Returns the steps of a condition that lies between a commit and its verdict.
    fn steps_of_progress(&self, condition: &Condition) -> Vec<Step> {
        use Condition as Is;
        let wait = |text| Step::new(StepKind::Wait, text);

        match condition {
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
            // These are about the commit that the interrupted sync replaces, and would write it back.
            Is::SearchFails { .. }
            | Is::ReindexOwed(_)
            | Is::ReloadDelayed(_)
            | Is::Reloading(_)
            | Is::Watching(_)
            | Is::Overdue(_)
                if self.has(Kind::Applying) =>
            {
                Vec::new()
            }
            Is::HostsGone => vec![
                Step::new(Decide, "start the agents, or drain or remove their hosts").showing(Subject::Hosts),
            ],
            Is::SearchFails { commit, last_loaded } => self.for_failing_search(commit, last_loaded.as_ref()),
            Is::ReindexOwed(collections) => Vec::from_iter(self.for_reindex(collections)),
            Is::Watching(verdict) | Is::Overdue(verdict) if verdict.awaited_collections().is_some() => {
                self.for_refill(verdict.awaited_collections().unwrap_or_default())
            }
            Is::ReloadDelayed(_) | Is::Reloading(_) | Is::Watching(_) | Is::Overdue(_) => {
                Vec::from_iter(self.until_verdict(condition.kind()))
            }
            // Before the first sync there is nothing to compare.
            Is::Observing if self.next_commit().is_some() || self.has(Kind::HeldBack) => Vec::new(),
            Is::Starting | Is::Observing => vec![wait("wait until the daemon has compared the tree")],
            Is::Ungated(_) => vec![wait("wait for the next commit that passes the stages")],
            _ => Vec::new(),
        }
    }
}
