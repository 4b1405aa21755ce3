//! The verdict as seen by commands that do not run the health watch. Without a daemon, the stored verdict is only as
//! recent as the last `sync --wait`.

use std::time::Duration;

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_sync::gate::HostRules;

use super::hosts::HostsState;
use super::ledger::Ledger;
use super::watch::WatchRules;

/// How late a check may be before the last one no longer describes the present.
const LATE_MAX: Duration = Duration::from_secs(60);

impl Ledger {
    /// Fails the watched commit if a host reports that its deploy has failed.
    pub fn note_failed_hosts(
        &mut self,
        cluster: &ClusterReading,
        hosts: &HostRules,
        rules: &WatchRules,
        now: Timestamp,
    ) {
        if let failed @ HostsState::Failed(_) = HostsState::from(&self.convergence(cluster, hosts, now)) {
            self.note_hosts(&failed, rules);
        }
    }

    /// Brings the watched verdict up to date with the hosts, for display. The result must not be stored.
    pub fn observe(
        &mut self,
        cluster: &ClusterReading,
        hosts: &HostRules,
        rules: &WatchRules,
        now: Timestamp,
    ) {
        let state = HostsState::from(&self.convergence(cluster, hosts, now));
        let Some(verdict) = self.watched() else {
            return self.note_hosts(&state, rules);
        };
        if state == HostsState::Converged {
            let age = verdict.watch.checked_at.map(|at| now.duration_since(at));
            let is_late = age.is_some_and(|age| age.unsigned_abs() > rules.every + LATE_MAX);
            verdict.watch.awaits_check = is_late || !verdict.watch.is_counting;
        } else {
            // Only a watcher responds to the failure.
            verdict.watch.only_reports |= matches!(state, HostsState::Failed(_));
            self.note_hosts(&state, rules);
        }
    }
}
