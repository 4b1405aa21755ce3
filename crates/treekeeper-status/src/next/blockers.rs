//! The next steps for a sync or a rollback that a gate refuses: first its causes, and then their override.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_sync::action::StepKind::{self, Act, Decide};
use treekeeper_sync::action::{Deployer, Step, Subject};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::remedies::safe_steps::{self, push_fix, safe_steps};
use treekeeper_sync::remedies::{Command, overrides_of};

use super::drift::OVERWRITES;
use super::recovery::FIXED_ELSEWHERE;
use super::situation::{Situation, without_plan};
use crate::attempt::Attempt;
use crate::condition::Kind;

/// Ends a step of a status that leads to a push, which the next status does not see by itself.
const THEN_FETCH: &str = ", then run `status --fetch`";

impl Situation<'_> {
    /// Returns the steps that remove the causes of a refusal, and then the override of all of them.
    pub(super) fn past_blockers(&self, attempt: &Attempt) -> Vec<Step> {
        if attempt.needs_another_commit {
            return vec![Step::inspect("review the errors", Subject::Plan), push_fix()];
        }

        let lifts: Vec<LiftBlocker> = attempt.blockers.iter().map(Blocker::lift).collect();
        let is_force_pushed = lifts.contains(&LiftBlocker::Rewritten) || lifts.contains(&LiftBlocker::Behind);
        let mut steps = Vec::new();
        for lift in lifts {
            let has_other_steps = match lift {
                LiftBlocker::Stop => self.has(Kind::Stopped),
                LiftBlocker::Pin => self.has(Kind::Pinned),
                LiftBlocker::FailedCommit => self.has(Kind::HostsAtFault) && self.has(Kind::RolledBack),
                // A force push can be accepted only after the approval, which therefore comes first.
                LiftBlocker::Approval { .. } if is_force_pushed => false,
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
                    format!("if the deletions are not intended, revert them in git{THEN_FETCH}"),
                ));
            } else if lift == LiftBlocker::Rewritten && !self.has(Kind::Refused) {
                steps.extend(safe_steps(&lift, attempt.command).into_iter().map(|mut step| {
                    step.text += THEN_FETCH;
                    step
                }));
            } else if !has_other_steps {
                steps.extend(safe_steps(&lift, attempt.command));
            }
        }
        // The reader of a refusal has both sides of a conflict on the screen.
        if self.has(Kind::Refused) {
            steps = without_plan(steps);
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
            let effect = if attempt.blockers.len() == 1 {
                "lets the next sync deploy the commit"
            } else {
                "clears the failure, but not the other blockers"
            };
            steps.push(safe_steps::retry(StepKind::Override, FIXED_ELSEWHERE, commit, None).which(effect));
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
            let flags = command.overrides.flags();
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
}
