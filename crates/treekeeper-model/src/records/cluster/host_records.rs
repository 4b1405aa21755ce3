//! The roster of known hosts, and the rollout order in which they deploy a version.
//!
//! A host's znode below `/hosts` disappears with its agent's session. The roster entry persists, so that a missing host
//! can be detected.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    ClusterVersion, DataVersion, LiveNode, LiveTree, NAMED_MAX, Observed, Phrase, RecordFault, Text,
    ZnodePath, listed, phrase, printable,
};

/// The parent of the roster entries. A host's agent writes its entry when it starts and when it deploys.
pub const ROSTER_PATH: &str = "/treekeeper/roster";
/// The order in which hosts deploy a version, written with that version.
pub const ROLLOUT_PATH: &str = "/treekeeper/rollout";
/// The parent of the slots that deploying hosts hold, if their number is limited.
pub const SLOTS_PATH: &str = "/treekeeper/slots";

/// A host's entry in the roster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RosterEntry {
    /// When the host's agent first started; all times here are in RFC 3339 format.
    pub first: String,
    /// When its agent last started or deployed.
    pub last: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// When a sync first found the host missing after `last`, if any did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drained: Option<Drained>,
    /// A deploy that has begun and is not known to have ended: its agent may have lost its session since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deploying: Option<Deploying>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_deploy: Option<LastDeploy>,
    /// The data version that a write must expect.
    #[serde(skip)]
    pub data_version: Option<DataVersion>,
}

/// A deploy that counts as running until its agent reports the end or its time limit passes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Deploying {
    /// The machine and the run directory, which distinguish agents with the same name.
    pub at: String,
    /// The time limit, counted from the last write of the znode.
    pub seconds: u64,
    /// The commit that is being deployed; a stored entry may lack it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
}

/// The last commit that a host has tried to deploy. It shows whether a failure is the host's or the commit's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LastDeploy {
    pub commit: String,
    /// Whether the host was offline or drained when the cluster got the commit.
    pub has_joined_later: bool,
    /// Whether any attempt has succeeded.
    pub has_succeeded: bool,
}

/// The actor that took a host out of service, and the time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Drained {
    pub by: String,
    pub at: String,
}

impl super::ClusterReading {
    /// Returns the faults of the roster, and of its entries for offline hosts. Only those show that a host is missing, or
    /// has vanished during a deploy.
    pub(crate) fn roster_faults(&self) -> Vec<&RecordFault> {
        let Some(HostRecords { roster, .. }) = &self.host_records else {
            return Vec::new();
        };

        let mut faults = Vec::from_iter(roster.fault());
        for (name, entry) in roster.partial().into_iter().flatten() {
            if let Some(fault) = entry.fault()
                && self.hosts.iter().all(|host| host.name != *name)
            {
                faults.push(fault);
            }
        }
        faults
    }

    /// Returns the faults of the rollout, and the damaged roster entries of online hosts. They do not hide whether the
    /// hosts have converged, but which hosts go first or are drained.
    pub fn rollout_faults(&self) -> Vec<&RecordFault> {
        let Some(HostRecords { roster, rollout, .. }) = &self.host_records else {
            return Vec::new();
        };
        let online = self
            .hosts
            .iter()
            .filter_map(|host| roster.partial()?.get(&host.name)?.fault());
        online
            .filter(|fault| !fault.is_denied())
            .chain(rollout.fault())
            .collect()
    }

    /// Returns the hosts in the roster that are offline and not drained, sorted by name.
    pub fn missing_hosts(&self) -> impl Iterator<Item = (&String, &RosterEntry)> {
        let online: BTreeSet<&String> = self.hosts.iter().map(|host| &host.name).collect();
        let roster = self.host_records.iter().flat_map(HostRecords::entries);
        roster.filter(move |(name, entry)| entry.drained.is_none() && !online.contains(name))
    }

    /// Returns the missing hosts that went offline while they deployed a commit.
    pub fn vanished_hosts<'a>(&'a self, commit: &'a str) -> impl Iterator<Item = &'a String> {
        self.missing_hosts()
            .filter(move |(_, entry)| entry.unfinished_commit() == Some(commit))
            .map(|(name, _)| name)
    }
}

impl RosterEntry {
    /// Parses a roster entry for a writer, which replaces a damaged entry.
    pub fn new(data: &[u8], data_version: DataVersion) -> RosterEntry {
        RosterEntry {
            data_version: Some(data_version),
            ..RosterEntry::parse(data).unwrap_or_default()
        }
    }

    fn parse(data: &[u8]) -> Result<RosterEntry, serde_json::Error> {
        // An entry that was created by hand has no data.
        if data.is_empty() {
            return Ok(RosterEntry::default());
        }
        serde_json::from_slice(data)
    }

    /// Returns the entry in a znode. An unreadable entry still counts as a host in service.
    fn observed(path: ZnodePath, node: &LiveNode) -> Observed<RosterEntry> {
        let data_version = Some(node.version);
        let fault = match RosterEntry::parse(&node.data) {
            _ if node.is_unread() => RecordFault::Denied(path),
            Err(error) => RecordFault::Damaged(path, error.to_string()),
            Ok(entry) => {
                return Observed::Known(RosterEntry {
                    data_version,
                    ..entry
                });
            }
        };
        Observed::Unreadable {
            fault,
            partial: Some(RosterEntry {
                data_version,
                ..RosterEntry::default()
            }),
        }
    }

    /// Returns the entry updated for a start or a deploy of the agent at `now`.
    pub fn renewed(self, role: Option<&str>, now: &str) -> RosterEntry {
        RosterEntry {
            first: if self.first.is_empty() {
                now.to_owned()
            } else {
                self.first
            },
            last: now.to_owned(),
            role: role.map(str::to_owned),
            missed: None,
            ..self
        }
    }

    /// Returns the node's bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("an enrolment is plain JSON"))
    }

    /// Describes since when a host without a znode is missing, as the end of a sentence; safe to print.
    pub fn absence(&self) -> Phrase {
        let absence = match (&self.missed, self.last.as_str()) {
            (Some(missed), _) => phrase!("missing since {}", Phrase::time(&printable(missed))),
            (None, "") => "missing".into(),
            (None, last) => phrase!("missing, last active at {}", Phrase::time(&printable(last))),
        };
        match self.unfinished_commit() {
            Some(commit) => phrase!(
                "{}, while deploying {}",
                absence,
                Phrase::commit(&printable(commit))
            ),
            None => absence,
        }
    }

    /// Returns the commit of a deploy that has begun and is not known to have ended.
    pub fn unfinished_commit(&self) -> Option<&str> {
        self.deploying.as_ref()?.commit.as_deref()
    }
}

/// The order in which hosts deploy a version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rollout {
    /// The version that the rollout applies to; it has no effect on any other version.
    pub version: String,
    /// The hosts that deploy first.
    pub canaries: Vec<String>,
    /// The canaries that were offline at the sync, so that no host waits for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
    /// How long all canaries must have run the version before the others deploy it.
    pub soak_seconds: u64,
}

impl Rollout {
    /// Returns the skipped canaries, safe to print.
    pub fn skipped_names(&self) -> Vec<String> {
        let names = self.skipped.iter();
        names.map(|name| crate::printable(name).into_owned()).collect()
    }

    /// Parses the data of the znode, if it exists.
    pub fn observed(data: Option<&[u8]>) -> Observed<Option<Rollout>> {
        match data {
            Some(data) => Observed::<Rollout>::parse(ROLLOUT_PATH, data).map(|rollout| Some(rollout.clone())),
            None => Observed::Known(None),
        }
    }

    /// Returns the node's bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("a rollout is plain JSON"))
    }

    /// Returns whether the rollout applies to this version.
    pub fn is_of(&self, version: &ClusterVersion) -> bool {
        *version == ClusterVersion::Text(Text::from(self.version.as_str()))
    }
}

/// Returns `the canary a` or `the canaries a, b`, safe to print.
pub fn named_canaries(names: &[String]) -> String {
    let noun = if names.len() == 1 { "canary" } else { "canaries" };
    format!("the {noun} {}", printable(&listed(names, NAMED_MAX)))
}

/// The roster and the rollout of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostRecords {
    /// By name, safe to print as in [`super::Host`].
    pub roster: Observed<BTreeMap<String, Observed<RosterEntry>>>,
    /// The last rollout, if its znode exists.
    pub rollout: Observed<Option<Rollout>>,
    /// The data version of the rollout's znode, if it exists.
    pub rollout_version: Option<DataVersion>,
}

impl HostRecords {
    /// Extracts the roster and the rollout from the znodes that were read below `/treekeeper`.
    pub fn of(live: &LiveTree) -> HostRecords {
        let find = |path: &'static str| live.find(&ZnodePath::fixed(path));
        let entry = |id| {
            (
                printable(live.name(id)).into_owned(),
                RosterEntry::observed(live.path(id), live.content(id)),
            )
        };
        let roster = match find(ROSTER_PATH) {
            None => Observed::Known(BTreeMap::new()),
            Some(id) if live.content(id).is_unread() => RecordFault::denied(ROSTER_PATH).into(),
            Some(id) => Observed::Known(live.children(id).map(entry).collect()),
        };

        let (rollout, rollout_version) = match find(ROLLOUT_PATH).map(|id| live.content(id)) {
            None => (Observed::Known(None), None),
            Some(node) if node.is_unread() => (RecordFault::denied(ROLLOUT_PATH).into(), None),
            Some(node) => (Rollout::observed(Some(&node.data)), Some(node.version)),
        };
        HostRecords {
            roster,
            rollout,
            rollout_version,
        }
    }

    /// Returns a readable roster of these hosts, without a rollout.
    pub fn of_hosts(hosts: impl IntoIterator<Item = (String, RosterEntry)>) -> HostRecords {
        let entries = hosts
            .into_iter()
            .map(|(name, entry)| (name, Observed::Known(entry)));
        HostRecords {
            roster: Observed::Known(entries.collect()),
            rollout: Observed::Known(None),
            rollout_version: None,
        }
    }

    /// Adds a host that the configuration lists, unless the roster has it.
    pub fn add_listed(&mut self, name: &str) {
        let entries = match &mut self.roster {
            Observed::Known(entries) => entries,
            Observed::Unreadable { partial, .. } => partial.get_or_insert_default(),
        };
        entries
            .entry(printable(name).into_owned())
            .or_insert(Observed::Known(RosterEntry::default()));
    }

    /// Returns the hosts that are known to be on the roster, sorted by name.
    pub fn entries(&self) -> impl Iterator<Item = (&String, &RosterEntry)> {
        let entries = self.roster.partial().into_iter().flatten();
        entries.filter_map(|(name, entry)| Some((name, entry.partial()?)))
    }

    /// Returns the entry of a host that is known to be on the roster.
    pub fn entry(&self, name: &str) -> Option<&RosterEntry> {
        self.roster.partial()?.get(name)?.partial()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roster_entry_keeps_its_first_start_time_when_renewed() {
        let first = RosterEntry::default().renewed(Some("web"), "2026-01-02T03:04:05Z");
        let mut read = RosterEntry::new(&first.to_bytes(), DataVersion(1));
        insta::assert_snapshot!(String::from_utf8(read.to_bytes()).unwrap(), @r#"{"first":"2026-01-02T03:04:05Z","last":"2026-01-02T03:04:05Z","role":"web"}"#);
        assert_eq!(read.absence(), "missing, last active at 2026-01-02T03:04:05Z");
        read.missed = Some("2026-01-03T00:00:00Z".to_owned());
        read.drained = Some(Drained::default());
        assert_eq!(read.absence(), "missing since 2026-01-03T00:00:00Z");
        let again = read.renewed(None, "2026-01-04T00:00:00Z");
        assert_eq!(
            (again.missed.as_ref(), again.first.as_str()),
            (None, "2026-01-02T03:04:05Z")
        );
        assert!(again.drained.is_some(), "only a person ends that");
        assert_eq!(RosterEntry::new(b"garbage", DataVersion(1)).absence(), "missing");
    }

    #[test]
    fn rollout_applies_only_to_its_own_version() {
        let rollout = Rollout {
            version: "1".to_owned(),
            skipped: Vec::new(),
            ..Rollout::default()
        };
        assert_eq!(
            Rollout::observed(Some(&rollout.to_bytes())),
            Observed::Known(Some(rollout.clone()))
        );
        assert!(rollout.is_of(&ClusterVersion::Text(Text::from("1"))));
        assert!(!rollout.is_of(&ClusterVersion::Stop));
        assert!(Rollout::observed(Some(b"[]x")).fault().is_some());
    }
}
