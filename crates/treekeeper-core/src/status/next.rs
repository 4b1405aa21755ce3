//! The next steps that follow from conditions, for every front end. The first one is safe to follow.

use std::sync::Arc;

use treekeeper_model::pauses::{Hold, Pause};
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{NAMED_BRIEF_MAX, NAMED_MAX, Revision, ZnodePath, listed, printable, shell_word};
use treekeeper_sync::action::StepKind::{self, Act, Decide};
use treekeeper_sync::action::{
    Action, AfterInterruption, Deployer, Override, Overrides, PauseBody, ResumeBody, RollbackBody, Step,
    StepAction, Subject, SyncBody,
};
use treekeeper_sync::gate::{Blocker, ConvergenceState};
use treekeeper_sync::operation::{Receipt, Timestamp};
use treekeeper_sync::remedies::safe_steps::{self, push_fix, safe_steps};
use treekeeper_sync::remedies::{Command, SyncCommand, consequence, overrides_of};

use super::attempt::Attempt;
use super::condition::{Cause, Condition, FailedTree, Kind, NextCommit, NoDaemon};
use super::inputs::HeldBack;
use super::{GitFailure, daemon_steps, host_steps};
use crate::adoption::ignore_entry;
use crate::promotion::{Rejection, RetryScope, Verdict, Wait};
use crate::status::drift::UnknownDrift;

const FALSE_ALARM: &str = "if the failure was a false alarm, retry";
const FIXED_ELSEWHERE: &str = "if the cause was fixed elsewhere or the failure was a false alarm, retry";
const OVERWRITES: &str = "overwrites data that is not in git (with a backup)";

/// The conditions of a cluster, since the steps of each depend on the others.
struct Situation<'a> {
    conditions: &'a [Condition],
    failed: Option<&'a FailedTree>,
}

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
        daemon_steps::adapt(&mut steps, daemon, conditions);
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

/// Returns the steps for the blockers of a commit under review. None of them acts on the cluster.
pub fn in_review(blockers: &[Blocker]) -> Vec<Step> {
    let lifts: Vec<LiftBlocker> = blockers.iter().map(Blocker::lift).collect();
    let is_harmless = |step: &Step| {
        step.run().is_none()
            && step.kind != StepKind::Override
            && step.action != Some(StepAction::Show(Subject::Plan))
    };
    let causes = lifts
        .iter()
        .flat_map(|lift| safe_steps(lift, Command::Plan))
        .filter(is_harmless);
    // The other blockers of a commit that is behind may come from the commits that it lacks.
    if lifts
        .iter()
        .any(|lift| matches!(lift, LiftBlocker::Behind | LiftBlocker::Rewritten))
    {
        return safe_steps(&LiftBlocker::Behind, Command::Plan);
    }
    distinct(causes.chain(lifts.iter().filter_map(flag_after_merge)))
}

/// Returns the flag that the sync of a reviewed commit will need, unless its blocker is about the cluster's present state.
fn flag_after_merge(lift: &LiftBlocker) -> Option<Step> {
    let options = overrides_of(lift, Deployer::Sync);
    let first = options
        .first()
        .filter(|option| !matches!(option, Override::Force | Override::OutsideStages))?;
    let flags = if options.len() > NAMED_BRIEF_MAX {
        format!("`--{} PATH` for each affected znode", first.declaration().flag)
    } else {
        let arguments = Overrides::from_iter(options.clone()).arguments();
        format!(
            "`{}`",
            Vec::from_iter(arguments.iter().map(|word| shell_word(&printable(word)))).join(" ")
        )
    };
    Some(
        Step::new(
            StepKind::Override,
            format!("otherwise, the sync after the merge requires {flags}"),
        )
        .which(consequence(lift, first)),
    )
}

/// Returns the step that finishes an interrupted command, if a plain sync would lack some of its options.
pub fn after_interruption(receipt: &Receipt, command: Command) -> Option<Step> {
    let repeated = receipt.requested.overrides.with_fate(AfterInterruption::Repeated);
    if receipt.applied_part.is_none() || repeated == Overrides::default() {
        return None;
    }
    // A saved plan is stale after its first batch.
    let deployer = if command == Command::Rollback {
        Deployer::Rollback
    } else {
        Deployer::Sync
    };
    Some(
        SyncCommand::new(deployer, receipt.revision.as_ref()?, repeated)
            .step(Act, "use the same options to finish deploying"),
    )
}

/// Returns the rollback whose preview has shown no blocker.
pub fn after_preview(rollback: &Attempt) -> Option<Step> {
    Some(rollback.accepted()?.step(Decide, "roll back to"))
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

/// Returns the step that lifts a hold; `None` for any other condition.
pub fn lifting(hold: &Condition) -> Option<Step> {
    let resume = Action::Resume(ResumeBody::default());
    let (text, action) = match hold {
        Condition::Stopped(_) => ("once the cause is resolved, lift the stop", resume),
        Condition::HostsPaused => ("end the pause of host deploys", resume),
        Condition::Pinned(_) => return Some(safe_steps::unpin()),
        Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => return Some(end_of(pause)),
        _ => return None,
    };
    Some(Step::new(Decide, text).running(action))
}

/// Returns the step that ends a pause of automatic syncs or of self-healing.
pub fn end_of(pause: &Pause) -> Step {
    // A pause whose time is over ends an earlier one.
    let until = Timestamp::UNIX_EPOCH;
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
    fn has(&self, kind: Kind) -> bool {
        self.conditions.iter().any(|condition| condition.kind() == kind)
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

    /// Returns the steps after the rollback of a failed commit.
    fn after_rollback(&self, failed: &Revision) -> Vec<Step> {
        let mut steps = Vec::new();
        if self.has(Kind::HostsAtFault) && !(self.has(Kind::Reverted) && self.may_have_fix()) {
            let text = "the hosts also failed to deploy the rollback's target, so retry";
            steps.push(safe_steps::retry(Decide, text, failed, None));
            if self.is_commit_cleared() {
                return steps;
            }
        }

        if self.may_have_fix() {
            steps.extend(self.review_of_fix());
        } else {
            steps.push(push_fix());
        }
        steps
    }

    fn retry_scope(&self) -> Option<&RetryScope> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::FailedInStage(scope) => Some(scope),
            _ => None,
        })
    }

    /// Returns whether hosts explain every failure of the commit that was rolled back, also in the rest of the stage.
    fn is_commit_cleared(&self) -> bool {
        self.has(Kind::HostsAtFault)
            && self
                .retry_scope()
                .is_none_or(|scope| scope.unexplained.is_empty())
    }

    /// Returns the step for a commit whose reload or verdict is due.
    fn until_verdict(&self, kind: Kind) -> Option<Step> {
        let (wait, sync) = match kind {
            Kind::ReloadDelayed | Kind::Watching if self.has(Kind::SearchFails) => return None,
            Kind::ReloadDelayed => (
                "wait for a daemon or the next sync to retry the reload",
                "retry the reload for",
            ),
            Kind::Reloading => ("wait for the reload", "finish the reload for"),
            // The sync of the next commit replaces this one.
            _ if self.has(Kind::Behind) && self.has(Kind::NoDaemon) => return None,
            _ => (
                "wait for the verdict from a daemon or `sync --wait`",
                "get the verdict on",
            ),
        };
        Some(self.awaited(wait, sync))
    }

    fn missing_daemon(&self) -> Option<&NoDaemon> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::NoDaemon(daemon) => Some(daemon),
            _ => None,
        })
    }

    /// Returns the wait for a daemon's work, or the sync that does it if there is no daemon.
    fn awaited(&self, wait: &str, sync: &str) -> Step {
        self.missing_daemon()
            .and_then(|daemon| daemon_steps::continuation(daemon, sync))
            .unwrap_or_else(|| Step::new(StepKind::Wait, wait))
    }

    /// Returns the removal of the pin, with its effect.
    fn unpin(&self) -> Step {
        let is_rejected = |condition: &Condition| matches!(condition, Condition::HeldBack(held) if matches!(held.wait, Wait::Rejected(_)));
        if !self.may_have_fix() && self.conditions.iter().any(is_rejected) {
            return Step::new(Decide, "remove the pin")
                .running(Action::Unpin)
                .which("deploys nothing until you push a new commit or retry the rejected commit");
        }

        let mut step = safe_steps::unpin();
        if self.is_commit_cleared() || self.has(Kind::Reverted) {
            step.text = "remove the pin".to_owned();
        }
        step
    }

    /// Returns the steps of a condition of the hosts. Over a failed tree, they would only spread it.
    fn of_hosts(&self, condition: &Condition) -> Vec<Step> {
        if self.failed.is_some() {
            return Vec::new();
        }
        let has_any = |kinds: &[Kind]| kinds.iter().any(|kind| self.has(*kind));
        match condition {
            Condition::HostsBroken(broken) => host_steps::for_broken(broken),
            Condition::HostsAbsent(hosts) => host_steps::for_absent(hosts),
            Condition::HostsHolding { commit, .. } if has_any(&[Kind::Stopped, Kind::HostsPaused]) => {
                vec![host_steps::release(StepKind::Override, commit).which("lifts the stop or the pause")]
            }
            Condition::HostsHolding { commit, .. }
                if self.next_commit().is_some() || has_any(&[Kind::Released, Kind::HeldBack]) =>
            {
                vec![host_steps::release(StepKind::Override, commit)]
            }
            Condition::HostsHolding { commit, .. } => vec![host_steps::release(Decide, commit)],
            _ if has_any(&[Kind::HostsBroken, Kind::HostsAbsent, Kind::HostsHolding]) => Vec::new(),
            _ => vec![safe_steps::await_hosts()],
        }
    }

    fn is_stopped_by_broken_host(&self) -> bool {
        matches!(self.conditions.iter().find(|it| it.kind() == Kind::HostsBroken), Some(Condition::HostsBroken(broken)) if broken.has_stopped)
    }

    fn next_commit(&self) -> Option<&NextCommit> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Withheld(next) | Condition::Behind(next) => Some(next),
            _ => condition.blocked(),
        })
    }

    fn refused(&self) -> Option<&Attempt> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Refused(attempt) => Some(&**attempt),
            _ => None,
        })
    }

    /// Returns whether a commit may replace a failure: it has not failed itself, and does not keep the failed tree.
    fn may_fix(&self, attempt: &Attempt) -> bool {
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
    fn may_have_fix(&self) -> bool {
        let is_on_its_way = |condition: &Condition| matches!(condition, Condition::HeldBack(held) if !matches!(held.wait, Wait::Rejected(_)));
        self.refused().is_some_and(|attempt| self.may_fix(attempt))
            || self
                .next_commit()
                .is_some_and(|next| next.attempt.as_ref().is_none_or(|attempt| self.may_fix(attempt)))
            || self.conditions.iter().any(is_on_its_way)
    }

    /// Returns the review of a commit that a hold keeps back after a rollback. It may only add to the failed change.
    fn review_of_fix(&self) -> Option<Step> {
        let is_held = [Kind::Stopped, Kind::Pinned, Kind::HostsPaused, Kind::SyncsPaused]
            .into_iter()
            .any(|kind| self.has(kind));
        (is_held && !self.has(Kind::Refused) && !self.has(Kind::Reverted)).then(check_for_relapse)
    }

    /// Returns the review of the next sync, while a restore of ZooKeeper keeps automatic syncs paused.
    fn review_after_restore(&self) -> Option<Step> {
        let is_of_restore = |condition: &Condition| matches!(condition, Condition::SyncsPaused(pause) if pause.is_of_a_rewind());
        self.conditions.iter().any(is_of_restore).then(|| {
            Step::inspect(
                "review the next sync; before it runs, revert any commit that had failed or was held back",
                Subject::Plan,
            )
        })
    }

    /// Returns what must come before the end of a hold, because that lets the newest commit in.
    fn before_lifting(&self) -> Option<Step> {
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

    fn is_blocked_by(&self, is_cause: impl Fn(&LiftBlocker) -> bool) -> bool {
        let attempt = self.next_commit().and_then(|next| next.attempt.as_ref());
        attempt.is_some_and(|attempt| attempt.blockers.iter().any(|blocker| is_cause(&blocker.lift())))
    }

    /// Returns the ways to replace the failed tree that is live.
    fn recovery(&self) -> Vec<Step> {
        // An operator who is already rolling back has chosen the target.
        if self
            .refused()
            .is_some_and(|attempt| attempt.command == Command::Rollback)
        {
            return Vec::new();
        }
        let mut steps = self
            .failed
            .map(|failed| self.rollback(failed))
            .unwrap_or_default();
        if !self.may_have_fix() {
            steps.push(push_fix());
        }

        if let Some(failed) = self.failed
            && let Cause::Verdict(verdict) = &failed.cause
        {
            let retry = |kind, text| safe_steps::retry(kind, text, &failed.commit, failed.stage.clone());
            if verdict.has_failed_on_hosts()
                && failed.hosts.state == ConvergenceState::Converged
                && failed.hosts.converged > 0
            {
                steps.insert(
                    0,
                    retry(Decide, "the hosts have since deployed the commit, so retry"),
                );
            } else {
                steps.push(retry(StepKind::Override, FALSE_ALARM).which("checks the commit again"));
            }
        }
        steps
    }

    /// Returns the rollback to the last good commit, after its preview unless that is known to hold no surprise.
    fn rollback(&self, failed: &FailedTree) -> Vec<Step> {
        let Some(target) = &failed.last_good else {
            return match failed.cause {
                // The failing hosts are gone or have never deployed, so only the history knows a commit.
                Cause::Hosts(_) if failed.is_first => Vec::new(),
                Cause::Hosts(_) => vec![Step::inspect(
                    "preview the rollback to the previous deployment",
                    self.preview("1", []),
                )],
                Cause::Verdict(_) | Cause::Stage(_) => Vec::new(),
            };
        };
        let mut preview =
            Step::inspect("preview the rollback to", self.preview(target.as_str(), [])).of(target);
        let Some((attempt, plan)) = failed
            .rollback
            .as_ref()
            .and_then(|attempt| Some((attempt, attempt.plan.as_ref()?)))
        else {
            return vec![preview];
        };
        let Some(command) = attempt.accepted() else {
            return vec![preview.which("is blocked")];
        };

        // The failure is that of a restored copy, and the hosts may already run its fix.
        if self.has(Kind::HostsHolding) {
            return vec![
                command
                    .step(StepKind::Override, "or roll back to")
                    .which("may downgrade the hosts"),
            ];
        }

        // A plain rollback keeps the top-level znodes that the failed commit has added, which may be the cause.
        if plan.orphans > failed.orphans {
            let pruning = preview
                .showing(self.preview(
                    target.as_str(),
                    command.overrides.list().into_iter().chain([Override::PruneRoots]),
                ))
                .which("deletes the top-level znodes that the target does not define");
            let partial = command.step(
                StepKind::Override,
                "or keep those znodes and roll back the rest of the tree to",
            );
            return [pruning]
                .into_iter()
                .chain((plan.changes > 0).then_some(partial))
                .collect();
        }
        if plan.has_index_findings {
            preview = preview.which("can harm a Solr index");
        }
        if plan.destroys_other_data {
            preview = preview.which("can delete or overwrite data that is not in git");
        }
        let needs_only_force = command
            .overrides
            .list()
            .iter()
            .all(|option| *option == Override::Force);
        if needs_only_force && preview.consequences.is_empty() {
            vec![command.step(Act, "roll back to")]
        } else {
            vec![
                preview.showing(self.preview(target.as_str(), command.overrides.list())),
                command.step(Decide, "then roll back to"),
            ]
        }
    }

    /// Returns the plan of a rollback with the options that it is known to need, without which a dry run is refused too.
    fn preview(&self, target: &str, options: impl IntoIterator<Item = Override>) -> Subject {
        let mut overrides = Overrides::from_iter(options);
        overrides.force |= self.has(Kind::Stopped) || self.has(Kind::HostsConverging);
        Subject::Rollback(Box::new(RollbackBody::new(target.to_owned(), overrides)))
    }

    /// Returns whether an operator has rolled this cluster back from a commit that had not failed.
    fn is_rolled_back_by_hand(&self, rejection: &Rejection) -> bool {
        self.has(Kind::Pinned) && rejection.cause == crate::promotion::Cause::RolledBack
    }

    /// Returns the steps for a commit that a stage has rejected.
    fn for_rejected(&self, Rejection { commit, cause, .. }: &Rejection) -> Vec<Step> {
        use crate::promotion::Cause::{Invalid, Reverted, SameChange};

        let text = match cause {
            Invalid { .. } | Reverted { .. } => return vec![push_fix()],
            _ if self.has(Kind::HostsAtFault) && self.has(Kind::RolledBack) => return Vec::new(),
            SameChange { .. } => FIXED_ELSEWHERE,
            _ => "if the commit was not at fault, retry",
        };
        let effect = if self.has(Kind::Pinned) {
            "lets the stage deploy the commit once the pin is removed"
        } else {
            "lets the stage deploy the commit"
        };
        vec![
            push_fix(),
            safe_steps::retry(StepKind::Override, text, commit, None).which(effect),
        ]
    }

    fn for_drifted(&self, repairable: Option<&Revision>, subtrees: &[ZnodePath]) -> Vec<Step> {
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

    /// Returns the ways out of a commit whose searches fail without a verdict.
    fn for_failing_search(&self, commit: &Revision, last_loaded: Option<&Revision>) -> Vec<Step> {
        let mut steps = Vec::new();
        if let Some(target) = last_loaded {
            let overrides = Overrides::from_iter(self.has(Kind::HostsConverging).then_some(Override::Force));
            steps
                .push(Step::inspect("preview the rollback to", self.preview(target.as_str(), [])).of(target));
            steps.push(
                SyncCommand::new(Deployer::Rollback, target, overrides).step(Decide, "then roll back to"),
            );
        }
        if !self.may_have_fix() {
            steps.push(push_fix());
        }

        let accept = SyncCommand::new(
            Deployer::Sync,
            commit,
            Overrides::from_iter([Override::DropReload]),
        );
        steps.push(accept.step(StepKind::Override, "if the handler is expected to fail, accept"));
        steps
    }

    /// Returns the resume of a cluster whose commit has failed, but only as the alternative to a rollback.
    fn resume_despite_failure(&self) -> Option<Step> {
        if self.refused().is_some() {
            return None;
        }
        let text = "only if the commit is not the cause, lift the stop";
        let step = if self
            .rollback(self.failed?)
            .iter()
            .any(|step| step.run().is_some())
        {
            Step::new(StepKind::Override, text).running(Action::Resume(ResumeBody::default()))
        } else {
            Step::new(StepKind::Override, format!("{text} with `resume`"))
        };
        Some(step.which("leaves the failed commit live"))
    }

    /// Returns the steps that remove the causes of a refusal, and then the override of all of them.
    fn past_blockers(&self, attempt: &Attempt) -> Vec<Step> {
        if attempt.needs_another_commit {
            return vec![Step::inspect("review the errors", Subject::Plan), push_fix()];
        }

        let mut steps = Vec::new();
        for lift in attempt.blockers.iter().map(Blocker::lift) {
            let has_other_steps = match lift {
                LiftBlocker::Stop => self.has(Kind::Stopped),
                LiftBlocker::Pin => self.has(Kind::Pinned),
                LiftBlocker::FailedCommit => self.has(Kind::HostsAtFault) && self.has(Kind::RolledBack),
                LiftBlocker::Approval { .. } | LiftBlocker::Promotion(_) | LiftBlocker::Turn => {
                    self.has(Kind::HeldBack)
                }
                // Hosts that cannot deploy the commit will not converge.
                LiftBlocker::Convergence => self.has(Kind::FailedOnHosts) || self.has(Kind::HostsBroken),
                LiftBlocker::MissingHosts(_) => self.has(Kind::HostsAbsent) && self.failed.is_none(),
                _ => false,
            };
            if matches!(lift, LiftBlocker::DeleteBudget(_)) && !self.has(Kind::Refused) {
                steps.push(Step::inspect("review the deletions", Subject::Plan));
                steps.push(Step::new(
                    Decide,
                    "if the deletions are not intended, revert them in git",
                ));
            } else if !has_other_steps {
                steps.extend(safe_steps(&lift, attempt.command));
            }
        }
        // The reader of a refusal has both sides of a conflict on the screen.
        if self.has(Kind::Refused) {
            steps.retain(|step| step.action != Some(StepAction::Show(Subject::Plan)));
        } else {
            steps.retain(|step| step.kind != StepKind::Override);
            if attempt.plan.as_ref().is_some_and(|plan| plan.lacks_allowance) {
                let text = "if the change is intended, commit the [[allow]] entry that the plan shows";
                steps.push(Step::new(Decide, text).showing(Subject::Plan));
            }
        }
        if let Some(commit) = &attempt.commit
            && self.failed.is_none()
            && !self.has(Kind::HostsAtFault)
            && attempt
                .blockers
                .iter()
                .any(|blocker| blocker.lift() == LiftBlocker::FailedCommit)
        {
            steps.push(
                safe_steps::retry(StepKind::Override, FIXED_ELSEWHERE, commit, None)
                    .which("lets the next sync deploy the commit"),
            );
        }
        steps.extend(self.overriding(attempt));
        steps
    }

    /// Returns the command that passes every gate, if it should be offered.
    fn overriding(&self, attempt: &Attempt) -> Option<Step> {
        let deployer = attempt.command.deployer()?;
        let lifts: Vec<LiftBlocker> = attempt.blockers.iter().map(Blocker::lift).collect();
        if lifts.iter().any(|lift| overrides_of(lift, deployer).is_empty()) {
            return None;
        }
        if lifts.contains(&LiftBlocker::Behind) {
            return Some(Step::new(
                StepKind::Override,
                "to deliberately undo the deployed commits, sync with `--allow-rewind`",
            ));
        }
        if deployer != Deployer::Rollback && !self.may_fix(attempt) {
            return None;
        }
        // A stop and late hosts are overridden only to replace a failure, or for a change that an operator has asked for.
        let is_transient = |blocker: &Blocker| {
            blocker.is_of_hosts() || matches!(blocker.lift(), LiftBlocker::Stop | LiftBlocker::Turn)
        };
        let is_asked = self.has(Kind::Refused)
            && attempt.command != Command::Serve
            && !(lifts.contains(&LiftBlocker::Stop) && attempt.keeps_tree());
        if self.failed.is_none() && !is_asked && attempt.blockers.iter().any(is_transient) {
            return None;
        }

        let Some(mut command) = attempt.accepted() else {
            let subject = match deployer {
                Deployer::Rollback => self.preview(attempt.commit.as_ref()?.as_str(), []),
                Deployer::Sync | Deployer::Apply => Subject::Plan,
            };
            return Some(Step::inspect(
                "review all blockers and how to override them",
                subject,
            ));
        };
        let is_about_drift =
            |lift: &LiftBlocker| matches!(lift, LiftBlocker::Drift | LiftBlocker::Conflict(_));
        if self.has(Kind::Drifted)
            && attempt.plan.as_ref()?.destroys_other_data
            && !lifts.iter().any(is_about_drift)
        {
            command.consequences.push(OVERWRITES);
        }
        if attempt.is_of_other_branch {
            // A command that names its commit would not change the branch.
            let flags = command
                .overrides
                .arguments()
                .iter()
                .map(|word| shell_word(&printable(word)))
                .collect::<Vec<_>>()
                .join(" ");
            let text = format!("to follow this branch from now on, sync it with `{flags}`");
            return Some(Step {
                consequences: command.consequences.into_iter().map(str::to_owned).collect(),
                ..Step::new(StepKind::Override, text)
            });
        }
        let replaces_failure = self.failed.is_some() && attempt.is_blocked_only_by(is_transient);
        Some(match (deployer, replaces_failure) {
            (Deployer::Rollback, true) => command.step(Act, "roll back to"),
            (Deployer::Rollback, false) => command.step(StepKind::Override, "or roll back anyway to"),
            (_, true) => command.step(Decide, "if the commit contains the fix, deploy"),
            (_, false) => command.step(StepKind::Override, "or deploy"),
        })
    }

    /// Returns the sync of a commit that no known gate refuses.
    fn deployment(&self, next: &NextCommit) -> Option<Step> {
        if let Some(review) = self.review_after_restore() {
            return Some(review);
        }
        let is_held = [Kind::Stopped, Kind::StopDue, Kind::Pinned, Kind::GitDown]
            .into_iter()
            .any(|kind| self.has(kind));
        if self.failed.is_none() && (is_held || self.has(Kind::Applying)) {
            return None;
        }
        match &next.attempt {
            Some(attempt) if !self.may_fix(attempt) => None,
            Some(attempt) if attempt.plan.is_some() && !attempt.is_of_other_branch && !is_held => {
                let mut step = plain_sync("deploy the newest commit");
                if self.has(Kind::HostsHolding) {
                    step = step.which("may have failed before the restore");
                    step.kind = Decide;
                }
                if self.has(Kind::HostsPaused) {
                    step = step.which("ends the pause of host deploys");
                }
                if attempt.plan.as_ref()?.destroys_other_data {
                    step = step.which(OVERWRITES);
                    step.kind = Decide;
                }
                Some(step)
            }
            _ => Some(Step::inspect("preview the next sync", Subject::Plan)),
        }
    }

    /// Returns the step that finishes an interrupted sync or rollback of a commit.
    fn completion(&self, commit: Option<&Revision>, deployer: Deployer) -> Step {
        let blocked = self.next_commit().filter(|next| {
            next.attempt
                .as_ref()
                .is_some_and(|attempt| !attempt.reasons.is_empty() || attempt.is_of_other_branch)
        });
        let named = |commit, text| SyncCommand::new(deployer, commit, Overrides::default()).step(Act, text);
        match (commit, blocked) {
            (Some(commit), _) if deployer == Deployer::Rollback => named(commit, "finish the rollback to"),
            _ if self.has(Kind::GitDown) => Step::new(
                StepKind::Wait,
                "finish the sync once the repository can be fetched again",
            )
            .showing(Subject::Fetch),
            (Some(commit), Some(next)) if next.commit.as_ref() != Some(commit) => {
                named(commit, "finish the sync of")
            }
            (_, Some(_)) => Step::inspect("see why the sync cannot be finished", Subject::Plan),
            (_, None) => plain_sync("finish the sync"),
        }
    }
}

/// Adds its effect on other clusters to a retry, which becomes an override if it clears a failure with another cause.
fn name_retried_clusters(step: &mut Step, scope: &RetryScope) {
    if !matches!(step.run(), Some(Action::Retry(_))) || step.commit.as_ref() != Some(&scope.commit) {
        return;
    }
    let names = |clusters: &[String]| printable(&listed(clusters, NAMED_MAX)).into_owned();

    if !scope.unexplained.is_empty() {
        if step.kind != StepKind::Override {
            step.kind = StepKind::Override;
            "if the commit was not at fault, retry".clone_into(&mut step.text);
        }
        step.consequences
            .push(format!("clears its failure in {}", names(&scope.unexplained)));
    }
    if !scope.redeployed.is_empty() {
        step.consequences
            .push(format!("redeploys it in {}", names(&scope.redeployed)));
    }
}

/// Returns the sync of the newest commit. It passes every gate, and naming the commit would need a higher role.
fn plain_sync(text: &str) -> Step {
    Step::new(Act, text).running(Action::Sync(SyncBody::default()))
}

/// Returns the review of a commit that may still have a failed change. It names no commit, because any commit of the
/// failed push can be the cause; the plan names those whose znodes return.
fn check_for_relapse() -> Step {
    Step::inspect(
        "review the next sync; if it reintroduces a change that was rolled back, push a revert first",
        Subject::Plan,
    )
}

/// Returns the steps after a rollback that has not made the cluster healthy.
fn still_unhealthy(verdict: &Verdict) -> Vec<Step> {
    let left = (!verdict.left.is_empty())
        .then_some("check the znodes that the rollback did not remove; `--prune-roots` deletes them");
    let restart = "restart the application before you deploy a fix, because it may still hold the failed \
                   value; a daemon or `sync --wait` then repeats the health check";
    left.into_iter()
        .chain([restart])
        .map(|text| Step::new(Decide, text))
        .collect()
}

fn for_failing_fetch(failure: &GitFailure) -> Step {
    let step = match &failure.fix {
        Some(fix) => Step::new(Decide, format!("{fix}; then fetch again")),
        None => Step::new(StepKind::Wait, "fetch again once git is reachable"),
    };
    step.showing(Subject::Fetch)
}

fn held_back(HeldBack { commit, wait, .. }: &HeldBack) -> Step {
    match wait {
        Wait::Approval { stage } => safe_steps::approve(stage, commit),
        Wait::Rejected(_) => push_fix(),
        _ => Step::new(StepKind::Wait, "wait until the stage admits")
            .of(commit)
            .showing(Subject::Progress(commit.clone())),
    }
}

fn distinct(all: impl Iterator<Item = Step>) -> Vec<Step> {
    let mut steps = Vec::new();
    for step in all {
        if !steps.contains(&step) {
            steps.push(step);
        }
    }
    steps
}
