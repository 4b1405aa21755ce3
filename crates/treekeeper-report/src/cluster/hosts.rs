//! The report of `hosts`: the online and missing hosts of a cluster, and the progress of a rollout.

use std::collections::BTreeSet;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_convergence::rollout::{self, RolloutCondition};
use treekeeper_model::cluster::{ClusterReading, Host, HostRecords, RosterEntry, named_canaries};
use treekeeper_model::{Phrase, counted, printable, whole_seconds};
use treekeeper_status::hosts::HostState;
use treekeeper_sync::gate::HostConvergence;

use crate::output::table::table;

/// The hosts of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HostsReport {
    /// The version that hosts should run, if it can be read.
    pub version: Option<String>,
    /// The progress of the rollout, if canaries deploy the version first.
    pub rollout: Option<RolloutReport>,
    /// The canaries that were offline when the version was synced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped_canaries: Vec<String>,
    /// Sorted by name.
    pub hosts: Vec<HostRow>,
    /// Why it is unknown whether the hosts have converged, if ACLs hide a host or the roster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts_unknown: Option<String>,
    /// See [`HostConvergence::total`].
    #[serde(skip)]
    pub total: usize,
}

/// A host that is online, or that is in the roster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HostRow {
    pub name: String,
    pub role: Option<String>,
    /// The version that the host reports.
    pub version: Option<String>,
    pub state: HostState,
    /// The number of commits by which the host is behind the cluster's version, if git knows.
    pub commits_behind: Option<usize>,
    /// The error that the host reports, with the last line of the failed command's output.
    pub error: Option<String>,
    /// Why its agent cannot repair the deployed files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repair_error: Option<String>,
    /// When the host's agent last started or deployed, if recorded; RFC 3339.
    pub last: Option<String>,
    /// When a sync first found the host missing; RFC 3339.
    pub missed: Option<String>,
    /// The actor that drained the host, and the time.
    pub drained: Option<String>,
    /// Since when the host is missing, as the end of a sentence; empty if it is online.
    #[serde(skip)]
    pub absence: Phrase,
}

/// The progress of a rollout with canaries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RolloutReport {
    pub canaries: Vec<String>,
    /// The canaries that do not run the version yet, and are not drained.
    pub pending: Vec<String>,
    /// The pending canaries that report an error.
    pub failed: Vec<String>,
    pub soak_seconds: u64,
    /// When the other hosts may deploy the version, once all canaries run it; RFC 3339.
    #[schemars(with = "Option<String>")]
    pub opens_at: Option<Timestamp>,
    /// How many other hosts do not run the version yet.
    pub left: usize,
}

impl HostsReport {
    /// Returns the report of a cluster that was read together with its roster.
    pub fn of(cluster: &ClusterReading, convergence: &HostConvergence) -> HostsReport {
        let entry = |name: &str| cluster.host_records.as_ref()?.entry(name);
        let there = cluster
            .hosts
            .iter()
            .map(|host| HostRow::of(host, entry(&host.name), cluster));
        let mut hosts: Vec<HostRow> = there.chain(gone(cluster)).collect();
        hosts.sort_by(|one, other| one.name.cmp(&other.name));
        HostsReport {
            version: cluster.version().ok().map(|version| version.to_string()),
            rollout: RolloutReport::of(cluster),
            skipped_canaries: skipped_canaries(cluster),
            hosts,
            hosts_unknown: cluster.host_fault_summary(),
            total: convergence.total,
        }
    }

    /// Returns the report as text for people.
    pub fn text(&self, now: Timestamp) -> String {
        let mut text = self.sentence() + "\n";
        let rollout = self.rollout.iter();
        text.extend(rollout.map(|rollout| format!("Rollout: {}.\n", rollout.text(now))));
        text.extend(skipped_text(&self.skipped_canaries).map(|it| format!("Rollout: {it}.\n")));
        if self.hosts.is_empty() {
            return text;
        }

        let head = ["host", "role", "version", "state"].map(str::to_owned);
        text += &table([head].into_iter().chain(self.hosts.iter().map(HostRow::cells)));

        let failing = self
            .hosts
            .iter()
            .filter_map(|host| Some((&host.name, host.error.as_ref()?)));
        text.extend(failing.map(|(name, error)| format!("host {name} reports: {error}\n")));
        for host in &self.hosts {
            let errors = host.repair_error.iter();
            text.extend(errors.map(|error| format!("host {} cannot repair its files: {error}\n", host.name)));
        }
        text
    }

    /// Summarizes the state of the hosts in one sentence.
    pub fn sentence(&self) -> String {
        let count = |state| self.hosts.iter().filter(|host| host.state == state).count();
        let there = self.hosts.len() - count(HostState::Missing);
        let missing = self.total - there;
        let mut sentence = match (there, &self.version) {
            (0, _) => "No host is online".to_owned(),
            (_, None) => format!("{} with no cluster version to deploy", counted(there, "host")),
            (_, Some(version)) if matches!(&version[..], "None" | "False") => {
                let failed = count(HostState::Failed);
                let waiting = counted(there - count(HostState::Unknown) - failed, "host");
                match failed {
                    0 => format!("Deploys are on hold: {waiting} waiting"),
                    _ => format!("Deploys are on hold: {} failed", counted(failed, "host")),
                }
            }
            _ => format!(
                "{} of {} converged",
                count(HostState::Converged),
                counted(self.total, "host")
            ),
        };
        if missing > 0 {
            sentence.push_str(&format!(", {missing} missing"));
        }
        sentence.extend(self.hosts_unknown.iter().map(|why| format!("; {why}")));
        sentence + "."
    }
}

/// Returns why a host has not deployed the commit of a stopped cluster, which a restarted agent no longer reports.
fn earlier_error(name: &str, known: Option<&RosterEntry>, cluster: &ClusterReading) -> Option<String> {
    let stop = cluster.stop_note().filter(|stop| stop.is_failure)?;
    if stop.by == name {
        return stop.reason.as_ref().map(|reason| printable(reason).into_owned());
    }
    let last = known?.last_deploy.as_ref()?;
    let has_failed =
        !last.has_succeeded && known?.deploying.is_none() && cluster.deployed()?.as_str() == last.commit;
    has_failed.then(|| format!("its deploy of {:.12} did not succeed", last.commit))
}

impl HostRow {
    fn of(host: &Host, known: Option<&RosterEntry>, cluster: &ClusterReading) -> HostRow {
        let state = HostState::of(host, cluster);
        HostRow {
            role: host.role.clone(),
            version: host.known_version().map(ToString::to_string),
            error: host
                .error_with_output()
                .or_else(|| earlier_error(&host.name, known, cluster)),
            repair_error: host.truncated_repair_error(),
            ..HostRow::remembered(&host.name, known, state)
        }
    }

    fn remembered(name: &str, known: Option<&RosterEntry>, state: HostState) -> HostRow {
        let safe = |text: &String| printable(text).into_owned();
        HostRow {
            name: name.to_owned(),
            role: known.and_then(|known| known.role.as_ref()).map(safe),
            version: None,
            state,
            commits_behind: None,
            error: None,
            repair_error: None,
            last: known
                .map(|known| &known.last)
                .filter(|last| !last.is_empty())
                .map(safe),
            missed: known.and_then(|known| known.missed.as_ref()).map(safe),
            drained: known
                .and_then(|known| known.drained.as_ref())
                .map(|drained| safe(&format!("by {} at {}", drained.by, drained.at))),
            absence: Phrase::default(),
        }
    }

    /// Returns by how many commits the host is behind, as a phrase that follows its state.
    pub fn distance(&self) -> Option<String> {
        let commits = counted(self.commits_behind?, "commit");
        Some(match self.state {
            HostState::Behind => format!("by {commits}"),
            _ => format!("{commits} behind"),
        })
    }

    /// Returns the host's name, role, version and state for the table.
    fn cells(&self) -> [String; 4] {
        let or_none = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let version = self
            .version
            .as_ref()
            .map(|version| version.chars().take(12).collect());

        // A drained host is one that an operator has taken out of service.
        let state = match (self.state, &self.drained) {
            (HostState::Missing, Some(drained)) => format!("drained {drained}"),
            (HostState::Missing, None) => self.absence.clone().into(),
            (state, drained) => {
                let mut text = state.into_str().to_owned();
                if let Some(distance) = self.distance() {
                    text += if state == HostState::Behind { " " } else { ", " };
                    text += &distance;
                }
                if let Some(drained) = drained {
                    text += &format!(", drained {drained}");
                }
                text
            }
        };

        [
            self.name.clone(),
            or_none(self.role.clone()),
            or_none(version),
            state,
        ]
    }
}

/// Returns the canaries that the sync of the current version skipped.
pub(crate) fn skipped_canaries(cluster: &ClusterReading) -> Vec<String> {
    rollout::current(cluster).map_or_else(Vec::new, |(rollout, _)| rollout.skipped_names())
}

/// Returns the end of a sentence that names skipped canaries.
pub(crate) fn skipped_text(canaries: &[String]) -> Option<String> {
    let verb = match canaries.len() {
        0 => return None,
        1 => "was",
        _ => "were",
    };
    let canaries = named_canaries(canaries);
    Some(format!(
        "skipped {canaries}, which {verb} offline during the sync"
    ))
}

/// Returns the hosts in the roster that are offline.
fn gone(cluster: &ClusterReading) -> Vec<HostRow> {
    let there: BTreeSet<&str> = cluster.hosts.iter().map(|host| host.name.as_str()).collect();
    let roster = cluster.host_records.iter().flat_map(HostRecords::entries);
    roster
        .filter(|(name, _)| !there.contains(name.as_str()))
        .map(|(name, known)| HostRow {
            absence: known.absence(),
            ..HostRow::remembered(name, Some(known), HostState::Missing)
        })
        .collect()
}

impl RolloutReport {
    /// Returns the progress of the rollout; `None` if all hosts deploy the version at once, if they already run it, or
    /// if that is unknown.
    pub fn of(cluster: &ClusterReading) -> Option<RolloutReport> {
        let (rollout, canaries) = rollout::current(cluster)?;
        if !cluster.host_faults().is_empty() {
            return None;
        }

        let has_it = |host: &Host| host.known_version().is_some_and(|version| rollout.is_of(version));
        // The canaries deploy first. The other hosts wait for the pending canaries, and then for the end of
        // the soak.
        let (pending, opens) = match rollout::awaited(rollout, &canaries) {
            RolloutCondition::Canaries(pending) => (pending, None),
            RolloutCondition::Until(at) => (Vec::new(), Timestamp::from_millisecond(at).ok()),
        };
        let pending: Vec<String> = pending.iter().map(|name| printable(name).into_owned()).collect();
        let lacks_it = |host: &&Host| !has_it(host) && !pending.contains(&host.name);
        let left = cluster.hosts.iter().filter(lacks_it).count();

        let is_there = |name: &String| cluster.hosts.iter().any(|host| host.name == *name);
        // Canaries that went offline after the other hosts began to deploy do not start the rollout again.
        let is_over = if pending.is_empty() {
            left == 0 || rollout.canaries.is_empty()
        } else {
            !pending.iter().any(is_there) && rollout::was_open(rollout, &cluster.hosts)
        };
        if is_over {
            return None;
        }

        let fails = |name: &&String| {
            let host = cluster.hosts.iter().find(|host| host.name == **name);
            host.is_some_and(|host| host.error.is_some())
        };
        Some(RolloutReport {
            canaries: rollout
                .canaries
                .iter()
                .map(|name| printable(name).into_owned())
                .collect(),
            failed: pending.iter().filter(fails).cloned().collect(),
            pending,
            soak_seconds: rollout.soak_seconds,
            opens_at: opens.map(whole_seconds),
            left,
        })
    }

    /// Describes the progress, as the end of a sentence.
    pub fn text(&self, now: Timestamp) -> String {
        let others = |before: &str, after: &str| match self.left {
            0 => String::new(),
            left => format!("{before}{}{after}", counted(left, "other host")),
        };
        if !self.failed.is_empty() {
            let failed = named_canaries(&self.failed);
            return format!(
                "failed on {failed}{}",
                others("; ", " will not deploy this cluster version")
            );
        }
        if !self.pending.is_empty() {
            let pending = named_canaries(&self.pending);
            return format!("waiting for {pending}{}", others(", then ", ""));
        }
        let from = self.opens_at.filter(|at| *at > now);
        let from = from.map_or_else(String::new, |at| format!(" from {at}"));
        format!(
            "the canaries have converged{}",
            others("; ", &format!(" can deploy this cluster version{from}"))
        )
    }
}

#[cfg(test)]
mod tests;
