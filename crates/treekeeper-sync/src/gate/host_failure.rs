//! A failed deploy, and the evidence on whether the commit or the host is at fault.

use std::collections::BTreeSet;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::{ClusterReading, Host, HostRecords, LastDeploy};
use treekeeper_model::{ClusterVersion, NAMED_MAX, Phrase, Revision, Withhold, listed, phrase, printable};

use super::{Absence, HostRules};

/// The failure of some hosts to deploy the deployed commit; all texts are safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Withhold)]
pub struct HostFailure {
    pub commit: Revision,
    #[public]
    pub blame: Blame,
    #[public]
    pub hosts: Vec<String>,
    /// The first host's error, with the last line of its output.
    pub error: String,
    /// How many hosts have deployed the commit.
    pub succeeded: usize,
    /// The commit that the hosts ran before, if they report one.
    #[serde(skip)]
    pub last_good: Option<Revision>,
}

/// The likely cause of a failed deploy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Blame {
    /// The commit has passed, or a rollback has chosen it.
    Host,
    /// The commit is new, or no host has ever deployed it.
    #[serde(other)]
    Commit,
}

/// The hosts of a cluster beside its deployed commit.
struct Deploys<'a> {
    cluster: &'a ClusterReading,
    rules: &'a HostRules,
    commit: Revision,
}

impl HostFailure {
    /// Returns the failure that hosts report, or for which one has raised ALL STOP. A verdict can change its blame.
    pub(super) fn of(cluster: &ClusterReading, rules: &HostRules, now: Timestamp) -> Option<HostFailure> {
        if cluster.state.is_applying() {
            return None;
        }
        let deploys = Deploys {
            cluster,
            rules,
            commit: cluster.deployed()?,
        };
        let (hosts, errors): (Vec<String>, Vec<String>) = deploys.errors().into_iter().unzip();
        let error = errors.into_iter().next()?;

        let succeeded = deploys.succeeded();
        let is_proven = cluster.is_rolled_back() || (succeeded > 0 && deploys.have_all_run_it(&hosts, now));
        Some(HostFailure {
            blame: if is_proven { Blame::Host } else { Blame::Commit },
            last_good: deploys.last_good(&hosts),
            commit: deploys.commit,
            hosts,
            error,
            succeeded,
        })
    }

    /// Returns the first host's report.
    pub fn report(&self) -> String {
        format!(
            "host {} reports: {}",
            self.hosts.first().map_or("", String::as_str),
            self.error
        )
    }

    /// Describes the failure as that of the hosts.
    pub fn of_hosts(&self) -> Phrase {
        let noun = if self.hosts.len() == 1 { "host" } else { "hosts" };
        phrase!(
            "{} {} cannot deploy {}: {}",
            noun,
            listed(&self.hosts, NAMED_MAX),
            self.commit,
            Phrase::quotation(&self.error)
        )
    }

    /// Says on how many hosts the deploy has succeeded.
    pub fn successes(&self) -> String {
        match self.succeeded {
            1 => "1 host succeeded".to_owned(),
            count => format!("{count} hosts succeeded"),
        }
    }
}

impl Deploys<'_> {
    /// Returns the name and the error of each failing host.
    fn errors(&self) -> Vec<(String, String)> {
        let failing = self.awaited().filter(|host| self.has_failed(host));
        let mut errors =
            Vec::from_iter(failing.filter_map(|host| Some((host.name.clone(), host.error_with_output()?))));

        // A host's znode disappears with its agent, but the note of its stop still names it.
        if let Some(note) = self.cluster.stop_note()
            && self.cluster.is_stopped_by_failure_of(&self.commit)
        {
            let reason = note.reason.as_deref().unwrap_or("the deploy failed");
            let reason = reason
                .strip_prefix(&format!("{:.12} failed: ", self.commit))
                .unwrap_or(reason);
            let name = printable(&note.by).into_owned();
            errors.retain(|(other, _)| *other != name);
            errors.insert(0, (name, printable(reason).into_owned()));
        }
        errors
    }

    fn has_failed(&self, host: &Host) -> bool {
        if host.error.is_none() || matches!(host.state.as_deref(), Some("deploying" | "waiting")) {
            return false;
        }

        // A host keeps the error of an earlier commit until it starts to deploy this one.
        let is_recent = host.reported > self.cluster.hosts_node.as_ref().and_then(|node| node.zxid);
        if self.reports_commit(host) {
            // The host has failed to return to the commit, after a part of another one.
            return is_recent && self.last_deploy(&host.name).is_some();
        }
        is_recent
            || matches!(
                self.cluster.version(),
                Ok(ClusterVersion::Stop | ClusterVersion::Paused)
            )
    }

    fn succeeded(&self) -> usize {
        let online = self.cluster.hosts.iter().filter(|host| self.reports_commit(host));
        let enrolled = self
            .cluster
            .host_records
            .iter()
            .flat_map(HostRecords::entries)
            .map(|(name, _)| name);
        let enrolled = enrolled.filter(|name| self.last_deploy(name).is_some_and(|last| last.has_succeeded));
        BTreeSet::from_iter(online.map(|host| &host.name).chain(enrolled)).len()
    }

    /// Returns whether every host has deployed the commit, apart from those that have joined later.
    fn have_all_run_it(&self, failing: &[String], now: Timestamp) -> bool {
        let absences = self.rules.absences(self.cluster, now);
        let missing = absences.iter().flat_map(Absence::hosts).map(|host| &host.name);
        let lacking = self.awaited().filter(|host| !self.reports_commit(host));
        let mut others = lacking
            .map(|host| &host.name)
            .chain(missing)
            .chain(self.cluster.vanished_hosts(self.commit.as_str()))
            .chain(failing);
        others.all(|name| {
            self.has_joined_later(name) || self.last_deploy(name).is_some_and(|last| last.has_succeeded)
        })
    }

    fn has_joined_later(&self, name: &str) -> bool {
        if let Some(last) = self.last_deploy(name) {
            return last.has_joined_later;
        }
        // Other agents record nothing, but a host without a version would have blocked the sync.
        let host = self.cluster.hosts.iter().find(|host| host.name == name);
        host.is_some_and(|host| matches!(host.version.known(), Ok(None | Some(ClusterVersion::Stop))))
    }

    /// Returns the commit that the hosts ran before.
    fn last_good(&self, failing: &[String]) -> Option<Revision> {
        if let Some(recorded) = self.cluster.known_state().and_then(|state| state.last_run()) {
            return Some(recorded.clone());
        }

        // Other syncers record nothing. A host that has joined later may be many commits behind.
        let lagging = self
            .cluster
            .hosts
            .iter()
            .filter(|host| !self.reports_commit(host));
        let running = lagging.filter_map(|host| Some((&host.name, host.known_version()?.revision()?)));
        let (_, commit) =
            running.min_by_key(|(name, _)| (self.has_joined_later(name), !failing.contains(name)))?;
        Some(commit)
    }

    fn awaited(&self) -> impl Iterator<Item = &Host> {
        self.cluster
            .hosts
            .iter()
            .filter(|host| self.rules.waits_for(host, self.cluster))
    }

    fn reports_commit(&self, host: &Host) -> bool {
        host.known_version()
            .is_some_and(|version| version.is(&self.commit))
    }

    fn last_deploy(&self, name: &str) -> Option<&LastDeploy> {
        let last = self
            .cluster
            .host_records
            .as_ref()?
            .entry(name)?
            .last_deploy
            .as_ref();
        last.filter(|last| last.commit == self.commit.as_str())
    }
}
