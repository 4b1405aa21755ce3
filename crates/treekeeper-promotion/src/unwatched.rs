//! The verdict as seen by commands that do not run the health watch. Without a daemon, the stored verdict is only as
//! recent as the last `sync --wait`.

use std::time::Duration;

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_sync::gate::HostRules;

use super::hosts::HostsState;
use super::ledger::Ledger;
use super::watch::WatchRules;

/// How long after two intervals the last check still describes the present. A check can take one interval itself.
const LATE_MAX: Duration = Duration::from_secs(25);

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
        let deployed_at = cluster.known_state().and_then(|state| state.at.parse().ok());
        let retried_at = self.lifted.last().map(|lifted| lifted.retried_at);
        let Some(verdict) = self.watched() else {
            return self.note_hosts(&state, rules);
        };
        let every = Duration::from_millis(verdict.watch.every_ms.unwrap_or_default()).max(rules.every);
        let last = verdict.watch.checked_at.max(deployed_at).max(retried_at);
        verdict.watch.is_late =
            now.duration_since(last.unwrap_or(verdict.since)).unsigned_abs() > every * 2 + LATE_MAX;

        if state == HostsState::Converged {
            verdict.watch.awaits_check = !verdict.watch.is_counting;
        } else {
            // Only a watcher responds to the failure.
            verdict.watch.only_reports |= matches!(state, HostsState::Failed(_));
            self.note_hosts(&state, rules);
        }
    }
}
