//! Recovery from a failed deployment: the commit to return to, and the health check after a rollback.

use jiff::Timestamp;
use treekeeper_model::Revision;
use treekeeper_model::cluster::FailedDeploy;

use super::hosts::HostsState;
use super::ledger::{Ledger, Verdict, VerdictState};
use super::watch::{WatchRules, shortened};

impl Ledger {
    /// Returns the verdict of the commit that the cluster was rolled back from, until it has recovered.
    pub fn rechecked(&self) -> Option<&Verdict> {
        let last = self.verdicts.last()?;
        if last.watch.awaits_recovery && last.state == VerdictState::Watching {
            return self.verdicts.iter().rfind(|it| it.watch.is_rechecking);
        }
        Some(last).filter(|it| it.watch.is_rechecking && it.rolled_back_to == self.current)
    }

    /// Returns whether a check or a response is due, now or later.
    pub fn is_open(&self) -> bool {
        let is_open = |it: &Verdict| it.state == VerdictState::Watching || it.is_responding();
        self.current_verdict().is_some_and(is_open) || self.rechecked().is_some()
    }

    /// Returns the cluster's commit if it has failed.
    pub fn failed_deploy(&self) -> Option<FailedDeploy> {
        let failed = self
            .current_verdict()
            .filter(|it| it.state == VerdictState::Failed)?;
        Some(FailedDeploy {
            commit: failed.commit.clone(),
            hosts: Vec::new(),
        })
    }

    /// Returns the last good commit that has not failed elsewhere in the stage.
    pub fn way_back(&self, has_failed_elsewhere: impl Fn(&Revision) -> bool) -> Option<&Revision> {
        let current = self.current_verdict()?;
        let is_usable = |verdict: &Verdict| {
            let is_shared = self
                .rejections
                .iter()
                .any(|rejection| rejection.commit == verdict.commit && rejection.is_failure());
            !is_shared && !has_failed_elsewhere(&verdict.commit)
        };
        // Without health checks, the only evidence is that an application has loaded the commit.
        let loaded = current.refusal().and(self.last_loaded());
        self.last_good_among(is_usable).or(loaded)
    }

    /// Records a health check after a rollback. The check counts only once the hosts have rolled back too.
    pub(super) fn note_recheck(
        &mut self,
        result: Result<(), &str>,
        hosts: &HostsState,
        rules: &WatchRules,
        now: Timestamp,
    ) {
        let Some(verdict) = self.verdicts.iter_mut().rfind(|it| it.watch.is_rechecking) else {
            return;
        };
        verdict.watch.checked_at = Some(now);
        let healthy_checks = std::mem::take(&mut verdict.watch.healthy_checks).saturating_add(1);
        match (hosts, result) {
            (HostsState::Converging | HostsState::Unknown(_) | HostsState::Broken(_), _) => {}
            (HostsState::Failed(reason), _) => verdict.still_unhealthy = Some(shortened(reason)),
            // A broken application can answer a single check, as Spring does during a refresh.
            (HostsState::Converged, Ok(())) if healthy_checks < rules.failures => {
                verdict.watch.healthy_checks = healthy_checks
            }
            (HostsState::Converged, Ok(())) => {
                verdict.watch.is_rechecking = false;
                verdict.still_unhealthy = None;
                verdict.watch.healthy_checks = rules.failures;
                if let Some(revert) = self.current_verdict_mut() {
                    revert.watch.awaits_recovery = false;
                }
            }
            (HostsState::Converged, Err(reason)) => {
                verdict.watch.failed_checks = verdict.watch.failed_checks.saturating_add(1);
                if verdict.watch.failed_checks >= rules.failures {
                    verdict.still_unhealthy = Some(shortened(reason));
                }
            }
        }
    }
}

impl Verdict {
    /// Returns whether the cluster has yet to recover after the rollback of this commit.
    pub fn is_rechecking(&self) -> bool {
        self.watch.is_rechecking
    }

    /// Returns whether health checks have confirmed that recovery.
    pub fn has_recovered(&self) -> bool {
        !self.watch.is_rechecking && self.watch.healthy_checks > 0
    }

    /// Returns how many checks have failed during the watch, or since the rollback.
    pub fn failed_checks(&self) -> u32 {
        self.watch.failed_checks
    }
}
