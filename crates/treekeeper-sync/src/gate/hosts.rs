//! The gates for hosts: the hosts that a sync waits for, and the hosts that are missing.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use treekeeper_model::cluster::{ClusterReading, Host, HostRecords, Rollout, RosterEntry};
use treekeeper_model::{NAMED_MAX, Phrase, Revision, listed, phrase, printable};

/// The configured rules about hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostRules {
    pub expected: Expected,
    /// The minimum number of online hosts.
    pub min: usize,
    /// The hosts that deploy a version first: names or roles; none if all deploy it at once.
    pub canaries: Vec<String>,
    /// How long the canaries must run a version before the other hosts deploy it.
    pub soak: Duration,
}

/// The hosts that a sync expects to be online and converged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Expected {
    /// The hosts that are online, as in zc.zkdeployment: no host ever counts as missing.
    #[default]
    Live,
    /// Every host that has ever registered, until an operator removes or drains it.
    Seen {
        /// How long a missing host is waited for; for ever if `None`.
        missing_after: Option<Duration>,
    },
    /// Exactly these hosts, regardless of any others.
    Listed(BTreeSet<String>),
}

/// Hosts that are offline although a sync needs them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Absence {
    /// Expected hosts have no node.
    #[error("{}", missing(_0))]
    Missing(Vec<MissingHost>),
    /// Fewer hosts are online than the minimum.
    #[error("{there} host{} online, but at least {min} are required", if *there == 1 { " is" } else { "s are" })]
    TooFew { there: usize, min: usize },
    /// No canary is online.
    #[error("no canary is online: {}", listed(canaries, NAMED_MAX))]
    NoCanary { canaries: Vec<String> },
}

/// A host that has no node although a sync expects it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingHost {
    pub name: String,
    /// Since when the host is missing, as [`RosterEntry::absence`] describes it.
    pub absence: Phrase,
    /// Whether the host is on the roster: only then can an operator remove it.
    pub is_remembered: bool,
}

impl Absence {
    /// Returns the missing hosts, if it names any.
    pub fn hosts(&self) -> &[MissingHost] {
        match self {
            Absence::Missing(hosts) => hosts,
            Absence::TooFew { .. } | Absence::NoCanary { .. } => &[],
        }
    }
}

pub(super) fn missing(hosts: &[MissingHost]) -> Phrase {
    match hosts {
        [host] => phrase!("host {} is {}", host.name, host.absence),
        hosts => phrase!("{} hosts are missing", hosts.len()),
    }
}

impl HostRules {
    /// Returns whether a sync has to read the roster and the rollout.
    pub(crate) fn need_host_records(&self) -> bool {
        self.expected != Expected::Live || !self.canaries.is_empty()
    }

    /// Returns whether a sync waits until this online host has converged.
    pub(crate) fn waits_for(&self, host: &Host, reading: &ClusterReading) -> bool {
        match &self.expected {
            Expected::Live => true,
            Expected::Seen { .. } => !is_drained(host, reading),
            Expected::Listed(hosts) => hosts.contains(&host.name) && !is_drained(host, reading),
        }
    }

    /// Returns the hosts that are offline although a sync needs them.
    pub fn absences(&self, reading: &ClusterReading, now: Timestamp) -> Vec<Absence> {
        // Hosts can't register before the first sync.
        if reading.deployed().is_none() {
            return Vec::new();
        }

        let missing = self.missing(reading, now);
        let mut absences = Vec::new();
        if !missing.is_empty() {
            absences.push(Absence::Missing(missing));
        }

        let online = reading.hosts.len();
        if online < self.min {
            absences.push(Absence::TooFew {
                there: online,
                min: self.min,
            });
        }

        // Canaries deploy first, so one must be online unless an operator has drained them. While all hosts
        // are offline, a canary on the roster is enough.
        let has_hosts = online > 0 || in_service(reading).next().is_some();
        let has_canary = match online {
            0 => !self.first_hosts(reading).is_empty(),
            _ => !self.online_canaries(reading).is_empty(),
        };
        if !self.canaries.is_empty() && has_hosts && !has_canary && !self.are_canaries_drained(reading) {
            let canaries = self.canaries.iter().map(|name| printable(name).into_owned());
            absences.push(Absence::NoCanary {
                canaries: canaries.collect(),
            });
        }
        absences
    }

    /// Returns the expected hosts that have no node.
    fn missing(&self, reading: &ClusterReading, now: Timestamp) -> Vec<MissingHost> {
        let unknown = RosterEntry::default();
        let online: BTreeSet<&str> = reading.hosts.iter().map(|host| host.name.as_str()).collect();
        let missing = |(name, known): (&String, &RosterEntry)| {
            let is_missing = !online.contains(name.as_str()) && known.drained.is_none();
            is_missing.then(|| MissingHost {
                name: name.clone(),
                absence: known.absence(),
                is_remembered: *known != unknown,
            })
        };

        match &self.expected {
            // Only the online hosts are expected, so none can be missing.
            Expected::Live => Vec::new(),
            // Every host that has ever registered is expected, until it has been gone for `missing_after`.
            Expected::Seen { missing_after } => {
                let waited_for =
                    |(_, known): &(&String, &RosterEntry)| !is_given_up(known, *missing_after, now);
                roster(reading).filter(waited_for).filter_map(missing).collect()
            }
            Expected::Listed(hosts) => {
                let entry = |name: &str| reading.host_records.as_ref()?.entry(name);
                hosts
                    .iter()
                    .map(|name| (name, entry(name).unwrap_or(&unknown)))
                    .filter_map(missing)
                    .collect()
            }
        }
    }

    /// Returns the rollout of a version; `None` if all hosts deploy it at once.
    pub fn rollout(&self, version: &Revision, reading: &ClusterReading) -> Option<Rollout> {
        let canaries = (!self.canaries.is_empty()).then(|| self.first_hosts(reading))?;
        let mut skipped = self.offline_canaries(reading);
        skipped.retain(|name| !canaries.contains(name));
        Some(Rollout {
            version: version.to_string(),
            canaries,
            skipped,
            soak_seconds: self.soak.as_secs(),
        })
    }

    /// Returns whether an operator has drained every canary on the roster.
    pub(crate) fn are_canaries_drained(&self, reading: &ClusterReading) -> bool {
        let is_canary = |(name, known): &(&String, &RosterEntry)| self.is_canary(name, known.role.as_deref());
        roster(reading).any(|it| is_canary(&it))
            && !in_service(reading).any(|it| is_canary(&it))
            && self.online_canaries(reading).is_empty()
    }

    /// Returns the canaries that are neither online nor drained, including configured names that match no known host.
    fn offline_canaries(&self, reading: &ClusterReading) -> Vec<String> {
        if reading.deployed().is_none() {
            return Vec::new();
        }
        let online: BTreeSet<&str> = reading.hosts.iter().map(|host| host.name.as_str()).collect();
        let offline = in_service(reading).filter(|(name, known)| {
            self.is_canary(name, known.role.as_deref()) && !online.contains(name.as_str())
        });
        let hosts = reading.hosts.iter().map(|host| (&host.name, &host.role));
        let known: BTreeSet<&String> = hosts
            .chain(roster(reading).map(|(name, known)| (name, &known.role)))
            .flat_map(|(name, role)| role.iter().chain([name]))
            .collect();
        let unknown = self.canaries.iter().filter(|name| !known.contains(name));
        offline.map(|(name, _)| name).chain(unknown).cloned().collect()
    }

    /// Returns the online canaries, or else the canaries on the roster, since hosts may be offline only briefly.
    fn first_hosts(&self, reading: &ClusterReading) -> Vec<String> {
        let there = self.online_canaries(reading);
        if !there.is_empty() {
            return there;
        }
        let remembered =
            in_service(reading).filter(|(name, known)| self.is_canary(name, known.role.as_deref()));
        remembered.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the canaries that are online and not drained.
    fn online_canaries(&self, reading: &ClusterReading) -> Vec<String> {
        let canaries = reading
            .hosts
            .iter()
            .filter(|host| self.is_canary(&host.name, host.role.as_deref()) && !is_drained(host, reading));
        canaries.map(|host| host.name.clone()).collect()
    }

    fn is_canary(&self, name: &str, role: Option<&str>) -> bool {
        self.canaries
            .iter()
            .any(|canary| canary == name || Some(canary.as_str()) == role)
    }
}

/// Returns the hosts on the roster that are not drained.
fn in_service(reading: &ClusterReading) -> impl Iterator<Item = (&String, &RosterEntry)> {
    roster(reading).filter(|(_, known)| known.drained.is_none())
}

fn roster(reading: &ClusterReading) -> impl Iterator<Item = (&String, &RosterEntry)> {
    reading.host_records.iter().flat_map(HostRecords::entries)
}

fn is_drained(host: &Host, reading: &ClusterReading) -> bool {
    let known = reading.host_records.as_ref().and_then(|it| it.entry(&host.name));
    known.is_some_and(|known| known.drained.is_some())
}

/// Returns whether a missing host is not waited for any longer: it counts from the first sync that missed it, since an
/// agent writes nothing while nothing is deployed.
fn is_given_up(known: &RosterEntry, missing_after: Option<Duration>, now: Timestamp) -> bool {
    let missed = known
        .missed
        .as_deref()
        .and_then(|missed| missed.parse::<Timestamp>().ok());
    let Some(missed) = missed else {
        return false;
    };
    let Some(after) = missing_after else {
        return false;
    };
    now.duration_since(missed) > SignedDuration::try_from(after).unwrap_or(SignedDuration::MAX)
}

#[cfg(test)]
mod tests {
    use treekeeper_model::cluster::{Drained, HostsNode};
    use treekeeper_model::{ClusterVersion, DataVersion, Observed, Text};

    use super::*;

    const NOW: &str = "2026-01-10T00:00:00Z";
    const COMMIT: &str = "0123456789012345678901234567890123456789";

    /// Returns a cluster with these hosts, and a roster of names, each with when it was missed or `drained`.
    fn cluster(there: &[(&str, &str)], roster: &[(&str, &str)]) -> ClusterReading {
        let host = |(name, role): &(&str, &str)| Host {
            role: Some((*role).to_owned()),
            ..Host::new(
                *name,
                Observed::Known(Some(ClusterVersion::Text(Text::from(COMMIT)))),
            )
        };
        let known = |(name, note): &(&str, &str)| {
            let known = RosterEntry {
                last: "2026-01-02T00:00:00Z".to_owned(),
                missed: Some(*note)
                    .filter(|note| note.starts_with("20"))
                    .map(str::to_owned),
                drained: (*note == "drained").then(Drained::default),
                ..RosterEntry::default()
            };
            ((*name).to_owned(), known)
        };
        let data = format!("{{\"version\":\"{COMMIT}\"}}");
        ClusterReading {
            hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
            hosts: there.iter().map(host).collect(),
            host_records: Some(HostRecords::of_hosts(roster.iter().map(known))),
            ..ClusterReading::never_synced()
        }
    }

    fn said(rules: &HostRules, reading: &ClusterReading) -> String {
        let absences = rules.absences(reading, NOW.parse().unwrap());
        let said: Vec<String> = absences.iter().map(ToString::to_string).collect();
        said.join("; ")
    }

    #[test]
    fn known_offline_host_is_reported_missing_until_drained_or_expired() {
        let reading = cluster(
            &[("a", "web")],
            &[
                ("a", ""),
                ("b", ""),
                ("c", "drained"),
                ("d", "2026-01-08T00:00:00Z"),
            ],
        );
        let rules = |expected| HostRules {
            expected,
            ..HostRules::default()
        };
        let seen = |hours: Option<u64>| {
            rules(Expected::Seen {
                missing_after: hours.map(|hours| Duration::from_secs(hours * 3_600)),
            })
        };
        assert_eq!(said(&HostRules::default(), &reading), "");
        assert_eq!(said(&seen(None), &reading), "2 hosts are missing");
        // A host that no sync has missed yet may have gone just now.
        insta::assert_snapshot!(said(&seen(Some(24)), &reading), @"host b is missing, last active at 2026-01-02T00:00:00Z");
        let listed = rules(Expected::Listed(["c", "d", "e"].map(str::to_owned).into()));
        insta::assert_snapshot!(said(&listed, &reading), @"2 hosts are missing");
        assert!(
            !listed.waits_for(&reading.hosts[0], &reading),
            "it is not in the list"
        );
    }

    #[test]
    fn offline_canaries_are_reported_and_drained_canaries_do_not_block() {
        let rules = |canaries: &[&str]| HostRules {
            canaries: canaries.iter().map(|name| (*name).to_owned()).collect(),
            ..HostRules::default()
        };
        let roster = [("a", ""), ("b", ""), ("c", "drained"), ("d", "drained")];
        let reading = cluster(&[("a", "web"), ("d", "web")], &roster);
        let rollout = |rules: &HostRules| {
            rules
                .rollout(&Revision::parse(COMMIT).unwrap(), &reading)
                .unwrap()
        };
        let all = rollout(&rules(&["a", "b", "c", "typo"]));
        assert_eq!(all.canaries, ["a"]);
        assert_eq!(all.skipped, ["b", "typo"]);
        for drained in [rules(&["c"]), rules(&["d"])] {
            assert_eq!(said(&drained, &reading), "");
            assert!(rollout(&drained).canaries.is_empty());
        }
        // A drained canary is no substitute for one that is offline.
        assert_eq!(said(&rules(&["b", "d"]), &reading), "no canary is online: b, d");
    }

    #[test]
    fn too_few_hosts_or_no_online_canary_blocks_a_sync() {
        let rules = HostRules {
            min: 2,
            canaries: vec!["db".to_owned(), "a".to_owned()],
            ..HostRules::default()
        };
        insta::assert_snapshot!(said(&rules, &cluster(&[("b", "web")], &[])), @"1 host is online, but at least 2 are required; no canary is online: db, a");
        let reading = cluster(&[("a", "web"), ("b", "db"), ("c", "web")], &[]);
        assert_eq!(said(&rules, &reading), "");
        let rollout = rules
            .rollout(&Revision::parse(COMMIT).unwrap(), &reading)
            .unwrap();
        assert_eq!(rollout.canaries, ["a", "b"]);
        let before = ClusterReading {
            hosts_node: None,
            ..reading
        };
        assert_eq!(
            said(&rules, &before),
            "",
            "hosts can't be there before the first sync"
        );
    }
}
