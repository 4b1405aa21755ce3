//! The one decision on whether the hosts have converged.
//!
//! The gate, the waits, the verdict, the status, notifications and `monitor` all use its result. Where two of them
//! differ on purpose, the hosts in question have a field of their own.

use jiff::Timestamp;
use std::collections::BTreeSet;
use treekeeper_model::{ClusterVersion, Withhold};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::ClusterReading;

use super::{Absence, Expected, HostFailure, HostRules, MissingHost};

/// The hosts' progress with the version in `/hosts`, by the rules of `[hosts]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Withhold)]
#[serde(default)]
pub struct HostConvergence {
    #[public]
    pub state: ConvergenceState,
    /// How many online hosts run the version.
    pub converged: usize,
    /// The online hosts that are waited for, and are not known to run the version.
    #[public]
    pub behind: Vec<String>,
    /// The offline hosts that are waited for.
    #[public]
    pub missing: Vec<String>,
    /// The hosts that went offline in mid-deploy under `gate = "live"`. They do not block the next sync.
    #[public]
    pub vanished: Vec<String>,
    /// The hosts that keep their version after a restore of ZooKeeper. They do not block the next sync.
    #[public]
    pub holding: Vec<String>,
    /// Why a host, the roster or the state cannot be read.
    #[public]
    pub unknown: Option<String>,
    pub failure: Option<HostFailure>,
    /// Whether the version is the deployed commit. Only the gate and `monitor` accept another one.
    pub is_of_deployed_commit: bool,
    /// The missing hosts, and the other rules about online hosts that are not met.
    #[serde(skip)]
    #[public]
    pub absences: Vec<Absence>,
    /// Whether the configuration lists the hosts, so that removing one from the roster ends no wait.
    #[serde(skip)]
    pub is_listed: bool,
    /// The number of hosts that every screen reports: the online ones, and the offline ones that are not drained.
    #[serde(skip)]
    pub total: usize,
}

/// The hosts' progress as one word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ConvergenceState {
    Converged,
    Converging,
    /// `/hosts` does not name the deployed commit, as during a stop, a pause or a sync.
    Held,
    Failed,
    #[default]
    #[serde(other)]
    Unknown,
}

impl HostConvergence {
    /// Judges one reading of a cluster.
    pub fn of(cluster: &ClusterReading, rules: &HostRules, now: Timestamp) -> HostConvergence {
        HostConvergence::with_aliases(cluster, rules, &[], now)
    }

    /// Like [`HostConvergence::of`], but also waits for the hosts that vanished with other commits of the same tree.
    pub fn with_aliases(
        cluster: &ClusterReading,
        rules: &HostRules,
        aliases: &[&str],
        now: Timestamp,
    ) -> HostConvergence {
        let deployed = cluster.deployed();
        let version = cluster
            .version()
            .ok()
            .filter(|version| !matches!(version, ClusterVersion::Stop | ClusterVersion::Paused));
        let mut found = HostConvergence {
            failure: HostFailure::of(cluster, rules, now),
            is_of_deployed_commit: deployed.is_some()
                && version.as_ref().and_then(ClusterVersion::revision) == deployed
                && !cluster.state.is_applying(),
            is_listed: matches!(rules.expected, Expected::Listed(_)),
            ..HostConvergence::default()
        };

        // During a stop or a pause no host is late, but one may hold against the version that a resume would restore.
        for host in &cluster.hosts {
            if version.as_ref().is_some_and(|version| host.runs(version)) {
                found.converged += 1;
            } else if host.is_holding() && host.known_version().and_then(ClusterVersion::revision) != deployed
            {
                found.holding.push(host.name.clone());
            } else if version.is_some() && rules.waits_for(host, cluster) {
                found.behind.push(host.name.clone());
            }
        }

        if let Some(version) = version.map(|version| version.to_string()) {
            found.absences = rules.absences(cluster, now);
            found.missing = found.missing_hosts().map(|host| host.name.clone()).collect();
            // The other gates already wait for such a host, or have been told not to.
            if rules.expected == Expected::Live {
                let commits = aliases
                    .iter()
                    .copied()
                    .filter(|alias| *alias != version)
                    .chain([&version[..]]);
                found.vanished = commits
                    .flat_map(|commit| cluster.vanished_hosts(commit))
                    .cloned()
                    .collect();
            }
        }

        // A listed host that has never started is not in the roster.
        let enrolled = cluster.missing_hosts().map(|(name, _)| name);
        let offline: BTreeSet<&String> = enrolled.chain(&found.missing).collect();
        found.total = cluster.hosts.len() + offline.len();

        // The state may hold a pin, or an incomplete sync.
        found.unknown = cluster
            .state
            .fault()
            .map(ToString::to_string)
            .or_else(|| cluster.host_fault_summary());
        found.state = found.summary();
        found
    }

    /// Returns whether the hosts let the next sync begin.
    pub fn passes_gate(&self) -> bool {
        self.behind.is_empty() && self.absences.is_empty()
    }

    /// Returns whether any host is still awaited.
    pub fn is_waiting(&self) -> bool {
        !self.passes_gate() || self.late().next().is_some()
    }

    /// Returns the names of all hosts that are awaited.
    pub fn late(&self) -> impl Iterator<Item = &String> {
        self.behind
            .iter()
            .chain(&self.missing)
            .chain(&self.vanished)
            .chain(&self.holding)
    }

    /// Returns the offline hosts that the gate waits for.
    pub fn missing_hosts(&self) -> impl Iterator<Item = &MissingHost> {
        self.absences.iter().flat_map(Absence::hosts)
    }

    fn summary(&self) -> ConvergenceState {
        if self.failure.is_some() {
            ConvergenceState::Failed
        } else if self.unknown.is_some() {
            ConvergenceState::Unknown
        } else if !self.is_of_deployed_commit {
            ConvergenceState::Held
        } else if self.is_waiting() {
            ConvergenceState::Converging
        } else {
            ConvergenceState::Converged
        }
    }
}
