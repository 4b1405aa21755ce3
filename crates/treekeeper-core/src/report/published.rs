//! The status of a daemon as its clients parse it. The daemon may be another release, so unknown fields are ignored.

use serde::Deserialize;
use treekeeper_model::cluster::{
    ClusterReading, Deploying, HOSTS_PATH, Host, HostRecords, HostsNode, RosterEntry,
};
use treekeeper_model::{ClusterVersion, DataVersion, Observed, RecordFault, printable};
use treekeeper_sync::gate::{HostConvergence, HostRules};
use treekeeper_sync::operation::Timestamp;

use crate::outcome::exit::Exit;
use crate::promotion::{HostsState, Verdict};
use crate::report::status::{HoldReport, NextStep};
use crate::status::hosts::HostState;
use crate::status::{Health, HealthReason};

/// A published status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Published {
    state: String,
    sentence: String,
    health: Health,
    commit: Option<String>,
    target: Option<String>,
    version: Option<String>,
    blockers: Vec<String>,
    hosts: Vec<PublishedHost>,
    hosts_unknown: Option<String>,
    missing: Vec<MissingHost>,
    /// `None` for a daemon before 0.7.0.
    convergence: Option<HostConvergence>,
    holds: Vec<HoldReport>,
    failed_deploy: Option<serde_json::Value>,
    /// Empty for a daemon before 0.6.0.
    pub next_steps: Vec<NextStep>,
    /// The verdict on the newest deployment.
    pub verdict: Option<Verdict>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct PublishedHost {
    name: String,
    version: Option<String>,
    state: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct MissingHost {
    name: String,
    deploying: Option<String>,
}

impl Published {
    /// Returns the text for a daemon that is too old to render it; safe to print.
    pub fn text(&self) -> String {
        let mut lines = vec![self.sentence.clone(), format!("state     {}", self.state)];
        lines.extend(
            self.verdict
                .iter()
                .map(|it| format!("health    {}", it.sentence())),
        );
        lines.extend(self.commit.iter().map(|commit| format!("deployed  {commit:.12}")));
        lines.extend(self.blockers.iter().map(|reason| format!("blocked   {reason}")));
        lines.extend(self.holds.iter().map(HoldReport::row));
        let version = |host: &PublishedHost| host.version.clone().unwrap_or("no version".to_owned());
        lines.extend(
            self.hosts
                .iter()
                .map(|host| format!("host      {}  {:.12}", host.name, version(host))),
        );
        lines
            .iter()
            .map(|line| printable(line).into_owned() + "\n")
            .collect()
    }

    /// Returns the hosts' progress with a commit; `None` while the daemon reports another commit.
    pub fn hosts_at(&self, commit: &str) -> Option<HostsState> {
        let is_there = self.commit.as_deref() == Some(commit)
            || (self.target.as_deref() == Some(commit)
                && self.blockers.is_empty()
                && self.state != "pending");
        if !is_there {
            return None;
        }
        let state = match &self.convergence {
            Some(hosts) => hosts.into(),
            None => self.hosts_of_older_daemon(),
        };
        let safe = |text: String| printable(&text).into_owned();
        Some(match state {
            HostsState::Failed(why) => HostsState::Failed(safe(why)),
            HostsState::Broken(why) => HostsState::Broken(safe(why)),
            HostsState::Unknown(why) => HostsState::Unknown(safe(why)),
            HostsState::Converged | HostsState::Converging => state,
        })
    }

    /// Judges the hosts by the default rules, since an older daemon publishes neither its rules nor its result.
    fn hosts_of_older_daemon(&self) -> HostsState {
        if self.failed_deploy.is_some() && self.state == "stopped" {
            return HostsState::Failed(self.sentence.clone());
        }
        match (self.hosts(), self.hosts_unknown.clone()) {
            (Err(why), _) | (_, Some(why)) => HostsState::Unknown(why),
            _ if self.version != self.commit => HostsState::Converging,
            (Ok(cluster), None) => {
                (&HostConvergence::of(&cluster, &HostRules::default(), Timestamp::UNIX_EPOCH)).into()
            }
        }
    }

    /// Returns the exit code of `status --exit-code`.
    pub fn exit(&self) -> Exit {
        match self.state.as_str() {
            "in-sync" | "standby" => Exit::Done,
            "stopped" => Exit::Stopped,
            "converging" => Exit::NotConverged,
            "observing" | "unknown" => Exit::Unknown,
            _ => Exit::Differences,
        }
    }

    /// Returns the cluster version and the hosts, by which `monitor` judges one host.
    ///
    /// # Errors
    /// Fails if the daemon cannot read the cluster.
    pub fn hosts(&self) -> Result<ClusterReading, String> {
        if self.health.reason == Some(HealthReason::Unreachable) {
            return Err(printable(&self.sentence).into_owned());
        }
        // Rebuild the data of `/hosts`. The status prints its null (ALL STOP) as `None`, and its false
        // (paused) as `False`.
        let version = match self.version.as_deref() {
            None => return Err(printable(&self.sentence).into_owned()),
            Some("None") => serde_json::Value::Null,
            Some("False") => false.into(),
            Some(version) => version.into(),
        };

        let host = |host: &PublishedHost| {
            // The daemon could not read this host, so its version must stay unreadable here.
            let version = if host.state == HostState::Unknown.into_str() {
                RecordFault::denied(HOSTS_PATH).into()
            } else {
                Observed::Known(
                    host.version
                        .as_deref()
                        .map(|version| ClusterVersion::Text(version.into())),
                )
            };
            Host {
                state: Some(host.state.clone()),
                ..Host::new(&host.name, version)
            }
        };
        let enrolled = |host: &MissingHost| {
            let deploying = Some(Deploying {
                commit: host.deploying.clone(),
                ..Deploying::default()
            });
            (
                host.name.clone(),
                RosterEntry {
                    deploying,
                    ..RosterEntry::default()
                },
            )
        };

        let data = serde_json::json!({ "version": version }).to_string();
        Ok(ClusterReading {
            hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
            hosts: self.hosts.iter().map(host).collect(),
            host_records: Some(HostRecords::of_hosts(self.missing.iter().map(enrolled))),
            ..ClusterReading::never_synced()
        })
    }
}

#[cfg(test)]
mod tests {

    use treekeeper_sync::convergence::monitor;

    use super::*;

    #[test]
    fn monitor_reports_an_unreadable_host_version() {
        let status = serde_json::json!({ "version": "v1", "hosts": [{ "name": "a", "state": "unknown" }] });
        let cluster = serde_json::from_value::<Published>(status)
            .unwrap()
            .hosts()
            .unwrap();
        let thresholds = monitor::DeployThresholds {
            warning: 1.0,
            critical: 2.0,
        };
        let done = monitor::Status::parse("0 1 v1 done");
        let found = monitor::host(&cluster, "a", done, thresholds, jiff::Timestamp::UNIX_EPOCH);
        assert_eq!(found.text, "No permission to read the host's version");
    }

    #[test]
    fn control_characters_in_daemon_status_are_escaped() {
        let published = Published {
            sentence: "a\u{1b}[2J".to_owned(),
            ..Published::default()
        };
        assert!(!published.text().contains('\u{1b}'));
        assert!(published.hosts().is_err());
    }
}
