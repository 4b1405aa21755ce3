//! The status of a daemon as its clients parse it. It has only the fields that they need.

use serde::Deserialize;
use treekeeper_model::cluster::{
    ClusterReading, Deploying, HOSTS_PATH, Host, HostRecords, HostsNode, RosterEntry,
};
use treekeeper_model::{ClusterVersion, DataVersion, Observed, RecordFault, printable};
use treekeeper_promotion::{HostsState, Verdict};
use treekeeper_status::hosts::HostState;
use treekeeper_status::{Health, HealthReason, SyncReason, SyncStatus};
use treekeeper_sync::gate::HostConvergence;

use crate::status::NextStep;

/// A published status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Published {
    sentence: String,
    sync: SyncStatus,
    health: Health,
    commit: Option<String>,
    target: Option<String>,
    version: Option<String>,
    blockers: Vec<String>,
    hosts: Vec<PublishedHost>,
    missing: Vec<MissingHost>,
    /// `None` while the daemon cannot read the cluster.
    convergence: Option<HostConvergence>,
    stopped: bool,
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
    /// Returns the hosts' progress with a commit; `None` while the daemon reports another commit.
    pub fn hosts_at(&self, commit: &str) -> Option<HostsState> {
        let is_there = self.commit.as_deref() == Some(commit)
            || (self.target.as_deref() == Some(commit)
                && self.blockers.is_empty()
                && !matches!(self.sync.reason, Some(SyncReason::Pending | SyncReason::Waiting)));
        if !is_there {
            return None;
        }
        let state = match &self.convergence {
            Some(hosts) => hosts.into(),
            None => HostsState::Unknown(self.sentence.clone()),
        };
        let safe = |text: String| printable(&text).into_owned();
        Some(match state {
            HostsState::Failed(why) => HostsState::Failed(safe(why)),
            HostsState::Broken(why) => HostsState::Broken(safe(why)),
            HostsState::Unknown(why) => HostsState::Unknown(safe(why)),
            HostsState::Converged | HostsState::Converging => state,
        })
    }

    /// Returns whether ALL STOP is known to be set now.
    pub fn is_stopped(&self) -> bool {
        self.stopped && self.health.reason != Some(HealthReason::Unreachable)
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

    use treekeeper_convergence::monitor;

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
        assert!(!published.hosts().unwrap_err().contains('\u{1b}'));
    }

    #[test]
    fn hosts_are_unknown_during_an_outage() {
        let status = serde_json::json!({ "commit": "c0ffee", "convergence": null, "sentence": "Away." });
        let published: Published = serde_json::from_value(status).unwrap();
        assert_eq!(
            published.hosts_at("c0ffee"),
            Some(HostsState::Unknown("Away.".to_owned()))
        );
    }
}
