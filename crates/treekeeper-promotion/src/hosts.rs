//! The hosts' part in a verdict, and the verdict's part in the blame for a failed deploy.

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_sync::gate::{Blame, ConvergenceState, HostConvergence, HostFailure, HostRules};

use super::ledger::{Ledger, Verdict, VerdictState};

/// The hosts' progress with the deployed commit, as far as a verdict or a wait depends on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostsState {
    Converged,
    Converging,
    /// Why it is unknown whether they have converged.
    Unknown(String),
    /// Why the commit has failed on a host.
    Failed(String),
    /// Why a host cannot deploy a commit that is not at fault.
    Broken(String),
}

impl From<&HostConvergence> for HostsState {
    fn from(hosts: &HostConvergence) -> HostsState {
        match (&hosts.failure, hosts.state) {
            (Some(failure), _) if failure.blame == Blame::Host => {
                HostsState::Broken(failure.of_hosts().into())
            }
            (Some(failure), _) => HostsState::Failed(failure.report()),
            (None, ConvergenceState::Converged) => HostsState::Converged,
            (None, ConvergenceState::Unknown) => {
                HostsState::Unknown(hosts.unknown.clone().unwrap_or_default())
            }
            (None, _) => HostsState::Converging,
        }
    }
}

impl Ledger {
    /// Returns the convergence of the hosts, with what the verdicts add to it.
    pub fn convergence(
        &self,
        cluster: &ClusterReading,
        rules: &HostRules,
        now: Timestamp,
    ) -> HostConvergence {
        let current = self.current_verdict();
        let tree = current.and_then(|verdict| verdict.watch.tree.as_ref());
        let same_tree = self
            .verdicts
            .iter()
            .filter(|verdict| tree.is_some() && verdict.watch.tree.as_ref() == tree);
        let aliases: Vec<&str> = same_tree.map(|verdict| verdict.commit.as_str()).collect();

        let mut hosts = HostConvergence::with_aliases(cluster, rules, &aliases, now);
        if let (Some(failure), Some(verdict)) = (&mut hosts.failure, current) {
            failure.blame = verdict.blame(failure, cluster);
        }
        hosts
    }

    /// Records that hosts have converged on the current commit, which stays true after they have left.
    pub fn note_convergence(&mut self, hosts: &HostConvergence) {
        if let Some(verdict) = self.current_verdict_mut() {
            verdict.watch.has_run_on_hosts |=
                hosts.state == ConvergenceState::Converged && hosts.converged > 0;
        }
    }
}

impl Verdict {
    /// Returns whether a host's failed deploy has failed the commit while its health check was not failing.
    pub fn has_failed_on_hosts(&self) -> bool {
        self.state == VerdictState::Failed && self.watch.has_failed_on_hosts
    }

    fn blame(&self, failure: &HostFailure, cluster: &ClusterReading) -> Blame {
        let write = cluster.hosts_node.as_ref().and_then(|node| node.last_write());
        if cluster.is_rolled_back() || (write.is_some() && self.watch.retried_at == write) {
            return Blame::Host;
        }

        match self.state {
            VerdictState::Passed if failure.succeeded > 0 || self.watch.has_run_on_hosts => Blame::Host,
            // No watch has seen the hosts converge, so the hosts are the only evidence.
            VerdictState::Watching if !self.watch.has_run_on_hosts => failure.blame,
            _ => Blame::Commit,
        }
    }
}
