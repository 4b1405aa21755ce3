//! The invariants of agents, A1 to A4 of docs/internals/testing.md: who may deploy when, and what a deploying host
//! reports.

use std::collections::{BTreeMap, BTreeSet};

use memkeeper::database::{Applied, Transaction};
use serde_json::Value;

use super::mirror::path_of;
use super::{Checker, HOSTS, ROLLOUT};
use crate::time::{MILLISECOND, Micros, SECOND};

/// The slots of `max_parallel`, and those of locks.
const SLOTS: [&str; 2] = ["/treekeeper/slots/", "/agent-locks/held"];

/// A deploy command that has started.
#[derive(Clone, Debug)]
pub struct Deploy {
    pub host: String,
    /// The machine: two may have one host name.
    pub place: String,
    pub limits: Limits,
    /// When the command ends, unless it is ended earlier.
    pub until: Micros,
}

/// The concurrency limits configured for a host.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    pub role: Option<&'static str>,
    pub lock: Option<&'static str>,
    pub parallel_max: Option<usize>,
}

/// What is known of hosts that deploy.
#[derive(Debug, Default)]
pub(super) struct Rollouts {
    /// When each host first reported each version.
    reached: BTreeMap<(String, String), Micros>,
    /// The last command of each machine, whatever became of its agent and its session.
    deploys: BTreeMap<String, Deploy>,
    /// The machine of each agent's session.
    places: BTreeMap<i64, String>,
    /// The canaries of every sync, if all of them are in the roster.
    canaries: Vec<String>,
    /// The machines that may hold a turn which a restore has undone, with the first version that each has begun since.
    from_before_restore: BTreeMap<String, Option<Value>>,
    /// The last restore, for the hosts that may still hold their version because of it.
    last_restore: Option<Restore>,
}

/// A restore of the servers.
#[derive(Clone, Debug)]
struct Restore {
    /// The commit that the copy names.
    version: Option<String>,
    /// The hosts that have run a later version since, and so have no reason to hold.
    released: BTreeSet<String>,
}

impl Rollouts {
    /// Notes that the servers were restored, which loses the slots and locks that were taken since the backup.
    pub(super) fn restore(&mut self, version: Option<String>) {
        self.last_restore = Some(Restore {
            version,
            released: BTreeSet::new(),
        });
        self.from_before_restore = self.places.values().map(|place| (place.clone(), None)).collect();
    }

    fn may_have_lost_its_turn(&self, place: &str) -> bool {
        self.from_before_restore.contains_key(place)
    }
}

impl Checker {
    /// Notes that these hosts are enrolled, so that one of them must run each version first.
    pub fn expect_canaries(&mut self, canaries: &[String]) {
        self.rollouts.canaries = canaries.to_vec();
    }

    /// Notes which machine a session belongs to.
    pub fn agent_session(&mut self, session: i64, place: &str) {
        self.rollouts.places.insert(session, place.to_owned());
    }

    /// A1 and A3: checks that a host may start its command now.
    pub fn deploy_begins(&mut self, deploy: Deploy, version: &Value) {
        let Deploy {
            host, place, limits, ..
        } = &deploy;
        if let Some(first) = self.rollouts.from_before_restore.get_mut(place)
            && first.get_or_insert_with(|| version.clone()) != version
        {
            self.rollouts.from_before_restore.remove(place);
        }
        if self.rollouts.may_have_lost_its_turn(place) {
            self.rollouts.deploys.insert(place.clone(), deploy);
            return;
        }
        let running = self
            .running()
            .filter(|other| !self.rollouts.may_have_lost_its_turn(&other.place));
        let running: Vec<&Deploy> = running.collect();
        let conflict = running.iter().find(|other| {
            other.host == *host
                || (limits.role.is_some() && other.limits.role == limits.role)
                || (limits.lock.is_some() && other.limits.lock == limits.lock)
        });
        if let Some(other) = conflict {
            self.blame("A1", format!("{place} deploys beside {other:?}"));
        } else if limits.parallel_max.is_some_and(|max| running.len() >= max) {
            self.blame("A1", format!("{place} deploys beside {} others", running.len()));
        }
        self.judge_canaries(host, version);
        self.rollouts.deploys.insert(place.clone(), deploy);
    }

    /// Notes that the command of a machine was ended.
    pub fn deploy_ends(&mut self, place: &str) {
        self.rollouts.deploys.remove(place);
    }

    /// Returns whether a host keeps its version because of the last restore, so that a sync need not wait for it.
    pub(super) fn is_holding(&self, name: &str) -> bool {
        let restore = self.rollouts.last_restore.as_ref();
        restore.is_some_and(|restore| !restore.released.contains(name)) && self.reports_holding(name)
    }

    /// Ends the exemption of each host that reports a version which was chosen after the restore. Only its own write
    /// counts, because the copy has old nodes of hosts.
    pub(super) fn note_released_hosts(&mut self, transaction: &Transaction) {
        let Some(restore) = &self.rollouts.last_restore else {
            return;
        };
        let version = self.mirror.property(HOSTS, "version");
        if version
            .and_then(Value::as_str)
            .is_none_or(|version| Some(version) == restore.version.as_deref())
        {
            return;
        }

        let written = transaction.changes.iter().map(path_of);
        let hosts = written.filter_map(|path| path.strip_prefix(HOSTS)?.strip_prefix('/'));
        let released: Vec<String> = hosts
            .filter(|name| {
                self.version_run(&format!("{HOSTS}/{name}")) == version && !self.reports_holding(name)
            })
            .map(str::to_owned)
            .collect();
        if let Some(restore) = &mut self.rollouts.last_restore {
            restore.released.extend(released);
        }
    }

    fn reports_holding(&self, name: &str) -> bool {
        let state = self.mirror.property(&format!("{HOSTS}/{name}"), "state");
        state.is_some_and(|state| state == "holding")
    }

    /// Returns whether a host has a node.
    pub fn is_registered(&self, host: &str) -> bool {
        self.mirror.nodes.contains_key(&format!("{HOSTS}/{host}"))
    }

    /// Returns whether all these hosts are registered and run the version that `/hosts` names.
    pub fn have_converged(&self, hosts: &[String]) -> bool {
        !self.is_held()
            && self.unconverged().is_empty()
            && hosts
                .iter()
                .all(|host| self.is_registered(host) && !self.is_holding(host))
    }

    /// Returns the version that a host's node reports, unless the host is deploying.
    pub(super) fn version_run(&self, path: &str) -> Option<&Value> {
        let is_deploying = self
            .mirror
            .property(path, "state")
            .is_some_and(|state| state == "deploying");
        self.mirror.property(path, "version").filter(|_| !is_deploying)
    }

    /// A2: an agent deletes only a slot that it has taken.
    pub(super) fn judge_freed(&mut self, transaction: &Transaction) {
        for change in &transaction.changes {
            if let Applied::Deleted(path) = change
                && SLOTS.iter().any(|slots| path.starts_with(slots))
                && let Some(place) = self.rollouts.places.get(&transaction.session.0)
                && !self.rollouts.may_have_lost_its_turn(place)
                && let Some(holder) = self.mirror.property(path, "at").filter(|holder| *holder != place)
            {
                self.blame("A2", format!("{place} frees {path}, which {holder} has taken"));
            }
        }
    }

    /// Notes the versions that hosts report. A4: none is reported by a machine whose command is running.
    pub(super) fn judge_reports(&mut self, transaction: &Transaction) {
        for path in transaction.changes.iter().map(path_of) {
            let host = path.strip_prefix(HOSTS).and_then(|name| name.strip_prefix('/'));
            if let (Some(host), Some(version)) = (host, self.version_run(path)) {
                let reached = (host.to_owned(), version.to_string());
                self.rollouts.reached.entry(reached).or_insert(self.now);
                let place = self.rollouts.places.get(&transaction.session.0);
                if self.running().any(|deploy| Some(&deploy.place) == place) {
                    self.blame(
                        "A4",
                        format!("{path} can count as converged while its command runs"),
                    );
                }
            }
        }
    }

    fn running(&self) -> impl Iterator<Item = &Deploy> {
        self.rollouts
            .deploys
            .values()
            .filter(|deploy| deploy.until > self.now)
    }

    /// Other hosts begin only after all canaries of the rollout have run the version for the soak time, and at least one
    /// of those that are configured.
    fn judge_canaries(&mut self, host: &str, version: &Value) {
        let since = |canary: &str| {
            self.rollouts
                .reached
                .get(&(canary.to_owned(), version.to_string()))
        };
        let configured = &self.rollouts.canaries;
        let is_first = |canary: &String| canary != host && since(canary).is_none();
        let mut early = configured
            .first()
            .map(String::as_str)
            .filter(|_| configured.iter().all(is_first));
        let property = |name| self.mirror.property(ROLLOUT, name);
        let canaries = property("canaries")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        let mut canaries = canaries.filter_map(Value::as_str);
        if property("version") == Some(version) && canaries.clone().all(|canary| canary != host) {
            // Stats have whole milliseconds.
            let soak = property("soak_seconds").and_then(Value::as_u64).unwrap_or(0) * SECOND;
            let is_early =
                |canary: &&str| since(canary).is_none_or(|since| self.now + 2 * MILLISECOND < since + soak);
            early = early.or(canaries.find(is_early));
        }
        if let Some(canary) = early {
            self.blame(
                "A3",
                format!("{host} deploys {version} before the canary {canary} has run it"),
            );
        }
    }
}
