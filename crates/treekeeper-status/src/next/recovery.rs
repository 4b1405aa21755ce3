//! The next steps for a failed or rejected commit: the rollback, the fix and the retry.

use treekeeper_model::{NAMED_MAX, Revision, listed, printable};
use treekeeper_promotion::{Rejection, RetryScope, Verdict};
use treekeeper_sync::action::StepKind::{self, Act, Decide};
use treekeeper_sync::action::{Action, Deployer, Override, Overrides, ResumeBody, Step};
use treekeeper_sync::gate::ConvergenceState;
use treekeeper_sync::remedies::safe_steps::{self, push_fix};
use treekeeper_sync::remedies::{Command, SyncCommand};

use super::situation::Situation;
use crate::condition::{Cause, FailedTree, Kind};

const FALSE_ALARM: &str = "if the failure was a false alarm, retry";
pub(super) const FIXED_ELSEWHERE: &str =
    "if the cause was fixed elsewhere or the failure was a false alarm, retry";

impl Situation<'_> {
    /// Returns the ways to replace the failed tree that is live.
    pub(super) fn recovery(&self) -> Vec<Step> {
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
        if let Some(retry) = self.retry_after_broken_hosts() {
            // The rollback stays available, but nothing speaks against the commit any more.
            if let Some(first) = steps.first_mut().filter(|step| step.kind != StepKind::Override) {
                first.text.insert_str(0, "or ");
            }
            let rollback = steps.into_iter().map(|step| Step {
                kind: StepKind::Override,
                ..step
            });
            return [retry].into_iter().chain(rollback).collect();
        }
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

    /// Returns the retry of a suspect commit that has failed only on hosts which cannot deploy anything.
    fn retry_after_broken_hosts(&self) -> Option<Step> {
        let failed = self
            .failed
            .filter(|failed| matches!(failed.cause, Cause::Stage(_)))?;
        let scope = self.retry_scope().filter(|scope| scope.commit == failed.commit)?;
        if scope.broken.is_empty() || !scope.unexplained.is_empty() || self.has(Kind::FailedOnHosts) {
            return None;
        }
        let text = format!(
            "repair the hosts of {}, which also failed to deploy the rollback's target, then retry",
            printable(&listed(&scope.broken, NAMED_MAX))
        );
        Some(safe_steps::retry(
            Decide,
            &text,
            &failed.commit,
            failed.stage.clone(),
        ))
    }

    /// Returns the rollback to the last good commit, after its preview unless that is known to hold no surprise.
    pub(super) fn rollback(&self, failed: &FailedTree) -> Vec<Step> {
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
            .all(|option| matches!(option, Override::Force(_)));
        if needs_only_force && preview.consequences.is_empty() {
            vec![command.step(Act, "roll back to")]
        } else {
            vec![
                preview.showing(self.preview(target.as_str(), command.overrides.list())),
                command.step(Decide, "then roll back to"),
            ]
        }
    }

    /// Returns the steps after the rollback of a failed commit.
    pub(super) fn after_rollback(&self, failed: &Revision) -> Vec<Step> {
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

    /// Returns the resume of a cluster whose commit has failed, but only as the alternative to a rollback.
    pub(super) fn resume_despite_failure(&self) -> Option<Step> {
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

    /// Returns the ways out of a commit whose searches fail without a verdict.
    pub(super) fn for_failing_search(&self, commit: &Revision, last_loaded: Option<&Revision>) -> Vec<Step> {
        let mut steps = Vec::new();
        if let Some(target) = last_loaded {
            let overrides = self.rollback_overrides([]);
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

    /// Returns whether an operator has rolled this cluster back from a commit that had not failed.
    pub(super) fn is_rolled_back_by_hand(&self, rejection: &Rejection) -> bool {
        self.has(Kind::Pinned) && rejection.cause == treekeeper_promotion::Cause::RolledBack
    }

    /// Returns the steps for a commit that a stage has rejected.
    pub(super) fn for_rejected(&self, Rejection { commit, cause, .. }: &Rejection) -> Vec<Step> {
        use treekeeper_promotion::Cause::{Invalid, Reverted, SameChange};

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
}

/// Returns the steps after a rollback that has not made the cluster healthy.
pub(super) fn still_unhealthy(verdict: &Verdict) -> Vec<Step> {
    let left = (!verdict.left.is_empty())
        .then_some("check the znodes that the rollback did not remove; `--prune-roots` deletes them");
    let diagnose = "find out why the check still fails: the cause may be outside the tree, or the \
                    application may still hold the failed value";
    [diagnose]
        .into_iter()
        .chain(left)
        .map(|text| Step::new(Decide, text))
        .collect()
}

/// Adds its effect on other clusters to a retry, which becomes an override if it clears a failure with another cause.
pub(super) fn name_retried_clusters(step: &mut Step, scope: &RetryScope) {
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
