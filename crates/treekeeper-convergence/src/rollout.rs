//! The order in which hosts deploy a version: the canaries first, the other hosts once all canaries have run it for the
//! soak time, and no more at once than are allowed.

use std::collections::BTreeMap;
use std::time::Duration;

use treekeeper_model::cluster::{
    ClusterReading, Host, HostRecords, ROLLOUT_PATH, ROSTER_PATH, Rollout, RosterEntry,
};
use treekeeper_model::{ClusterVersion, LiveTree, NodeData, Value, ZnodePath, decode};

/// The progress of a version's rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RolloutProgress {
    /// These canaries don't run it yet.
    Canaries(Vec<String>),
    /// All canaries run the version, and must do so for this much longer.
    Soaking(Duration),
    /// Every host may deploy it.
    Open,
}

/// The reported state of a canary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Canary {
    pub name: String,
    /// The version that the canary reports, if it is online and reports one.
    pub version: Option<ClusterVersion>,
    /// The time of the report, in milliseconds since 1970 by the server's clock; 0 if the canary is offline.
    pub since_ms: i64,
    /// Whether an operator has drained the canary, so that no host waits for it.
    pub is_drained: bool,
}

/// Returns the znodes from which [`canaries_in`] learns of the canaries.
pub(crate) fn nodes(rollout: &Rollout, hosts: &ZnodePath) -> Vec<ZnodePath> {
    let roster = ZnodePath::fixed(ROSTER_PATH);
    let nodes = |name: &String| [hosts.join(name), roster.join(name)];
    let nodes = rollout.canaries.iter().flat_map(nodes);
    nodes.chain([ZnodePath::fixed(ROLLOUT_PATH)]).collect()
}

/// Returns the state of the canaries from their znodes, except canaries that an operator has removed from the rollout
/// since it was read.
pub(crate) fn canaries_in(live: &LiveTree, rollout: &Rollout, hosts: &ZnodePath) -> Vec<Canary> {
    let read = |path: ZnodePath| {
        live.find(&path)
            .map(|id| live.content(id))
            .filter(|node| !node.is_unread())
    };

    let canary = |name: &String| {
        let host = read(hosts.join(name));
        // A canary in the middle of a deploy does not count as running any version.
        let version = host.and_then(|node| match decode(&node.data) {
            NodeData::Properties(properties)
                if properties.get("state") == Some(&Value::String("deploying".into())) =>
            {
                None
            }
            NodeData::Properties(properties) => properties.get("version").map(ClusterVersion::from_value),
            NodeData::Raw(_) => None,
        });
        // The host's roster entry records whether an operator has drained it.
        let known = read(ZnodePath::fixed(ROSTER_PATH).join(name));
        let known = known.map(|node| RosterEntry::new(&node.data, node.version));
        Canary {
            name: name.clone(),
            version,
            since_ms: host.map_or(0, |node| node.mtime_ms),
            is_drained: known.is_some_and(|known| known.drained.is_some()),
        }
    };

    // If the rollout has become unreadable, every canary still counts.
    let stored = Rollout::observed(read(ZnodePath::fixed(ROLLOUT_PATH)).map(|node| &node.data[..]));
    let current = stored
        .partial()
        .and_then(Option::as_ref)
        .filter(|current| current.version == rollout.version);
    let is_still_canary = |name: &&String| {
        current
            .as_ref()
            .is_none_or(|current| current.canaries.contains(name))
    };
    rollout
        .canaries
        .iter()
        .filter(is_still_canary)
        .map(canary)
        .collect()
}

/// Returns the rollout of the version that hosts should run, if it has one, and the state of its canaries.
pub fn current(reading: &ClusterReading) -> Option<(&Rollout, Vec<Canary>)> {
    let host_records = reading.host_records.as_ref()?;
    let version = reading.version().ok()?;
    let rollout = host_records
        .rollout
        .known()
        .ok()?
        .as_ref()
        .filter(|rollout| rollout.is_of(&version))?;
    let there: BTreeMap<&str, &Host> = reading
        .hosts
        .iter()
        .map(|host| (host.name.as_str(), host))
        .collect();
    let canary = |name: &String| {
        let host = there.get(name.as_str());
        Canary {
            name: name.clone(),
            version: host.and_then(|host| host.known_version().cloned().filter(|version| host.runs(version))),
            since_ms: host.and_then(|host| host.modified_ms).unwrap_or_default(),
            is_drained: host_records
                .entry(name)
                .is_some_and(|known| known.drained.is_some()),
        }
    };
    Some((rollout, rollout.canaries.iter().map(canary).collect()))
}

/// The condition that the other hosts wait for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RolloutCondition {
    /// These canaries: they don't run the version yet, and are not drained.
    Canaries(Vec<String>),
    /// This moment, in milliseconds since 1970 by the server's clock; it may be over.
    Until(i64),
}

/// Returns the condition that hosts other than the canaries wait for.
pub fn awaited(rollout: &Rollout, canaries: &[Canary]) -> RolloutCondition {
    let counted = || canaries.iter().filter(|canary| !canary.is_drained);
    let runs_it = |canary: &&Canary| {
        canary
            .version
            .as_ref()
            .is_some_and(|version| rollout.is_of(version))
    };
    let pending: Vec<String> = counted()
        .filter(|canary| !runs_it(canary))
        .map(|canary| canary.name.clone())
        .collect();
    if !pending.is_empty() {
        return RolloutCondition::Canaries(pending);
    }
    let since_ms = counted().map(|canary| canary.since_ms).max().unwrap_or(i64::MIN);
    RolloutCondition::Until(since_ms.saturating_add(soak_ms(rollout)))
}

/// Returns whether a rollout has been open before: a host that is not a canary runs the version, and its agent respects
/// canaries, which zc.zkdeployment's agent does not.
pub fn was_open(rollout: &Rollout, hosts: &[Host]) -> bool {
    // A skipped canary may have deployed the version as a canary, before the same commit was synced again.
    let is_canary = |name| rollout.canaries.contains(name) || rollout.skipped.contains(name);
    let others = hosts.iter().filter(|host| !is_canary(&host.name));
    // A host that is on its way to another version names the one that it leaves.
    let mut ours =
        others.filter(|host| !matches!(host.state.as_deref(), None | Some("deploying" | "waiting")));
    ours.any(|host| host.known_version().is_some_and(|version| rollout.is_of(version)))
}

/// Returns the progress of a rollout at `now_ms`, by the server's clock.
pub(crate) fn stage(rollout: &Rollout, canaries: &[Canary], now_ms: i64) -> RolloutProgress {
    match awaited(rollout, canaries) {
        RolloutCondition::Canaries(pending) => RolloutProgress::Canaries(pending),
        // Clocks of servers may differ a little.
        RolloutCondition::Until(at) => match at.saturating_sub(now_ms).min(soak_ms(rollout)) {
            left @ 1.. => RolloutProgress::Soaking(Duration::from_millis(left.unsigned_abs())),
            _ => RolloutProgress::Open,
        },
    }
}

fn soak_ms(rollout: &Rollout) -> i64 {
    i64::try_from(rollout.soak_seconds.saturating_mul(1_000)).unwrap_or(i64::MAX)
}

/// How many hosts may deploy at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parallel {
    Count(usize),
    /// A percentage of the hosts in the roster that are not drained.
    Percent(usize),
}

impl Parallel {
    /// Parses a limit such as `3` or `25%`.
    pub fn parse(text: &str) -> Option<Parallel> {
        match text.strip_suffix('%') {
            Some(percent) => {
                let percent = percent.trim().parse().ok();
                percent
                    .filter(|percent| (1..=100).contains(percent))
                    .map(Parallel::Percent)
            }
            None => text
                .trim()
                .parse()
                .ok()
                .filter(|count| *count > 0)
                .map(Parallel::Count),
        }
    }

    /// Returns the number for this roster: at least one, or nothing would ever be deployed.
    pub fn slots(self, host_records: &HostRecords) -> usize {
        match self {
            Parallel::Count(count) => count,
            Parallel::Percent(percent) => {
                let hosts = host_records
                    .entries()
                    .map(|(_, entry)| entry)
                    .filter(|known| known.drained.is_none())
                    .count();
                (hosts * percent / 100).max(1)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{Observed, Text};

    use super::*;

    fn rollout(soak_seconds: u64) -> Rollout {
        Rollout {
            version: "new".to_owned(),
            skipped: Vec::new(),
            canaries: vec!["a".to_owned(), "b".to_owned()],
            soak_seconds,
        }
    }

    fn canary(name: &str, version: &str, since_ms: i64) -> Canary {
        Canary {
            name: name.to_owned(),
            version: Some(ClusterVersion::Text(Text::from(version))),
            since_ms,
            is_drained: false,
        }
    }

    #[test]
    fn remaining_hosts_wait_until_every_canary_has_soaked() {
        let at = |canaries: &[Canary], now_ms| stage(&rollout(60), canaries, now_ms);
        let a = canary("a", "new", 5_000);
        let pending =
            |names: &[&str]| RolloutProgress::Canaries(names.iter().map(|name| (*name).to_owned()).collect());
        assert_eq!(at(&[a.clone(), canary("b", "old", 0)], 900_000), pending(&["b"]));
        assert_eq!(
            at(&[Canary::default(), canary("b", "old", 0)], 900_000),
            pending(&["", "b"])
        );
        let both = [a.clone(), canary("b", "new", 10_000)];
        assert_eq!(
            at(&both, 30_000),
            RolloutProgress::Soaking(Duration::from_secs(40))
        );
        // Clocks of servers may differ a little.
        assert_eq!(
            at(&both, 9_000),
            RolloutProgress::Soaking(Duration::from_secs(60))
        );
        assert_eq!(at(&both, 70_000), RolloutProgress::Open);
        assert_eq!(stage(&rollout(0), &both, 10_000), RolloutProgress::Open);
        let drained = Canary {
            is_drained: true,
            ..canary("b", "old", 0)
        };
        assert_eq!(at(&[a, drained], 65_000), RolloutProgress::Open);
    }

    #[test]
    fn rollout_counts_as_open_once_a_non_canary_host_has_deployed() {
        let host = |name: &str, state: Option<&str>, version: &str| Host {
            state: state.map(str::to_owned),
            ..Host::new(
                name,
                Observed::Known(Some(ClusterVersion::Text(Text::from(version)))),
            )
        };
        let rollout = Rollout {
            skipped: vec!["skipped".to_owned()],
            ..rollout(0)
        };
        let was_open = |hosts: &[Host]| was_open(&rollout, hosts);
        assert!(!was_open(&[host("skipped", Some("done"), "new")]));
        let canary = host("a", Some("done"), "new");
        let original = host("old", None, "new");
        let behind = host("c", Some("waiting"), "old");
        assert!(!was_open(&[canary.clone(), original, behind]));
        for leaving in ["waiting", "deploying"] {
            assert!(!was_open(&[host("c", Some(leaving), "new")]), "{leaving}");
        }
        assert!(was_open(&[canary, host("c", Some("done"), "new")]));
    }

    #[test]
    fn parallel_percentage_excludes_drained_hosts_and_allows_at_least_one_slot() {
        let known = |number: usize| {
            let drained = (number == 0).then(Default::default);
            let known = RosterEntry {
                drained,
                ..RosterEntry::default()
            };
            (number.to_string(), known)
        };
        let roster = HostRecords::of_hosts((0..9).map(known));
        let slots = |text| Parallel::parse(text).map(|parallel| parallel.slots(&roster));
        let all = ["25%", "1%", "100%", "3", "0", "0%", "101%", "many", "-1"].map(slots);
        assert_eq!(
            all,
            [Some(2), Some(1), Some(8), Some(3), None, None, None, None, None]
        );
    }
}
