//! One read of a cluster: versions, drift, hosts and the lock. `status` evaluates it.

mod sentence;

use std::sync::Arc;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::cluster::{ClusterReading, ClusterState, Host, LockStyle, Meaning, Phase};
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::pauses::Pause;
use treekeeper_model::rewind::REWOUND;
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{ClusterVersion, RecordFault, Revision, Zxid, printable};
use treekeeper_sync::gate::HostConvergence;

use self::sentence::{is_behind, sentence};
use super::drift::Drift;
use super::hosts::HostState;
use super::hosts::{MissingReport, RolloutReport, missing, skipped_canaries, skipped_text};
use super::lock::CandidateReport;
use super::owed::FollowUpReport;
use crate::observation::ClusterObservation;
use crate::promotion::{Ledger, Verdict, VerdictState};

/// The most rows for hosts, and for denied znodes.
const ROWS_MAX: usize = 10;

/// The state of a cluster at one read, with the facts that several views derive from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reading {
    pub observation: Arc<ClusterObservation>,
    /// The deployed commit.
    pub commit: Option<Revision>,
    /// Whether ALL STOP is set.
    pub stopped: bool,
    /// Whether hosts deploy nothing until the next sync has ended.
    pub paused: bool,
    /// The pauses of automatic syncs and self-healing that have not expired.
    pub pauses: Vec<Pause>,
    /// The verdict on the newest deployment.
    pub verdict: Option<Verdict>,
    pub after_sync: FollowUpReport,
    pub drift: Drift,
    pub ahead: Option<AheadReport>,
    /// How the configuration reads the files, if the tree was deployed from them in another way.
    pub files: Option<String>,
    /// Sorted by name.
    pub hosts: Vec<HostReport>,
    /// Why it is unknown whether the hosts have converged.
    pub hosts_unknown: Option<String>,
    /// The hosts in the roster that are offline and not drained.
    pub missing: Vec<MissingReport>,
}

/// The rows of a status that are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rows {
    /// Those that repeat no other row, and say more than that nothing is the matter.
    Notable,
    All,
}

/// How far the branch is ahead of the deployed commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct AheadReport {
    pub commits: usize,
    /// The newest commit of the branch.
    #[schemars(with = "String")]
    pub target: Revision,
    /// When the branch was last fetched, in milliseconds since 1970.
    pub asked_ms: i64,
}

/// A host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HostReport {
    /// The name of the host's znode.
    pub name: String,
    /// The version that the host reports.
    pub version: Option<String>,
    /// Whether the host is not known to run the version that it should; also true if its `state` is `unknown`.
    pub behind: bool,
    pub state: HostState,
    /// The error that the host reports.
    pub error: Option<String>,
    /// Why its agent cannot repair the deployed files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repair_error: Option<String>,
}

impl Reading {
    /// Returns the report of a cluster.
    pub fn of(observation: ClusterObservation, drift: Drift, now: Timestamp) -> Reading {
        let ClusterObservation {
            cluster,
            records,
            follow_ups,
            ..
        } = &observation;
        let version = cluster.version();
        let host = |host: &Host| HostReport {
            name: host.name.clone(),
            version: host.known_version().map(ToString::to_string),
            behind: is_behind(host, cluster),
            state: HostState::of(host, cluster),
            error: host.error.clone(),
            repair_error: host.truncated_repair_error(),
        };
        let pauses = records
            .pauses
            .partial()
            .into_iter()
            .flat_map(|pauses| pauses.lasting(now));
        let pauses: Vec<Pause> = pauses.cloned().collect();

        Reading {
            commit: cluster.deployed(),
            stopped: version == Ok(ClusterVersion::Stop),
            paused: version == Ok(ClusterVersion::Paused),
            pauses,
            verdict: shown_verdict(&observation),
            after_sync: FollowUpReport::of(follow_ups, cluster.current().as_ref()),
            drift,
            ahead: None,
            files: None,
            hosts: cluster.hosts.iter().map(host).collect(),
            hosts_unknown: cluster.host_fault_summary(),
            missing: missing(cluster),
            observation: Arc::new(observation),
        }
    }

    /// Returns the version that hosts should run, if `/hosts` can be read.
    pub fn version(&self) -> Option<String> {
        self.reading().version().ok().map(|version| version.to_string())
    }

    /// Returns the znodes that ACLs forbid reading.
    pub(crate) fn denied(&self) -> Vec<String> {
        let records = self
            .observation
            .record_faults()
            .into_iter()
            .filter(|fault| fault.is_denied());
        self.reading()
            .denied
            .iter()
            .chain(records.map(RecordFault::path))
            .map(|path| path.as_str().to_owned())
            .collect()
    }

    /// Summarizes the state in ZooKeeper, such as "Converged: 3 of 3 hosts at ...".
    pub(crate) fn sentence(&self) -> String {
        sentence(self.reading(), self.convergence())
    }

    /// Returns the hosts' progress with the version.
    pub fn convergence(&self) -> &HostConvergence {
        &self.observation.convergence
    }

    /// Returns the notice of a restore of ZooKeeper, for as long as one of its pauses lasts.
    pub(crate) fn rewind_notice(&self) -> Option<String> {
        let pause = self.pauses.iter().find(|pause| pause.is_of_a_rewind())?;
        Some(format!(
            "history rewound at {}: {REWOUND}, so later syncs, verdicts and approvals are lost",
            pause.at
        ))
    }

    /// Returns the verdicts and approvals, if the cluster is watched and they are known.
    pub fn ledger(&self) -> Option<&Arc<Ledger>> {
        self.observation.known_verdicts()
    }

    /// Adds how this configuration reads the files of a commit, if the tree was deployed from them in another way: a
    /// sync of it is refused, also at the same commit.
    pub fn with_files(self, ours: Option<&Meaning>) -> Reading {
        let state = self.observation.cluster.state.state();
        let differs = ours.and_then(|ours| Some((state?.other_meaning(ours)?, ours)));
        let files = differs.map(|(recorded, ours)| {
            let (recorded, ours) = recorded.against(ours);
            format!("the tree was deployed from {recorded}, but this configuration reads {ours}")
        });
        Reading { files, ..self }
    }

    /// Returns a transaction that the reading includes; it may include later ones.
    pub fn zxid(&self) -> Option<Zxid> {
        self.observation.cluster.hosts_node.as_ref()?.zxid
    }

    /// Returns the verdict on the cluster's commit if that has failed, or on the commit whose rollback has not helped.
    pub fn failure(&self) -> Option<&Verdict> {
        let verdict = self
            .verdict
            .as_ref()
            .filter(|it| it.state == VerdictState::Failed);
        verdict.filter(|it| {
            Some(&it.commit) == self.observation.cluster.current().as_ref() || it.still_unhealthy.is_some()
        })
    }

    /// Returns whether a sync has batches left.
    pub fn is_applying(&self) -> bool {
        self.observation.cluster.state.is_applying()
    }

    /// Returns whether `/hosts` or the state cannot be understood.
    pub(crate) fn is_broken(&self) -> bool {
        self.observation.cluster.version().is_err() || self.observation.cluster.state.fault().is_some()
    }

    /// Returns whether hosts are told to run something other than the deployed commit.
    pub(crate) fn names_another_version(&self) -> bool {
        let named = self
            .observation
            .cluster
            .version()
            .ok()
            .and_then(|version| version.revision());
        !self.stopped && !self.paused && self.commit.is_some() && named != self.observation.cluster.deployed()
    }

    /// Returns the reading that the report is based on.
    pub fn reading(&self) -> &ClusterReading {
        &self.observation.cluster
    }

    /// Returns the report's rows in a status, with the row of the `branch`.
    pub(crate) fn rows(
        &self,
        branch: Option<String>,
        subjects: &Subjects,
        rows: Rows,
        now: Timestamp,
    ) -> Vec<String> {
        let cluster = &self.observation.cluster;
        let mut lines = Vec::new();
        lines.extend(
            self.after_sync
                .sentences()
                .map(|text| format!("reload    {text}")),
        );
        if let Ok(version) = cluster.version()
            && cluster.hosts_node.is_some()
            && (rows == Rows::All || self.names_another_version())
        {
            lines.push(format!("version   {}", version.in_words()));
        }
        if let Some(state) = cluster.state.state() {
            lines.extend(state_lines(cluster, state, subjects));
        }

        let is_roots_gone = cluster.state.state().is_some() && !cluster.state.is_whole();
        for (is_gone, name) in [
            (cluster.is_state_gone, "state"),
            (is_roots_gone, "roots"),
            (cluster.is_history_gone, "history"),
        ] {
            if is_gone {
                lines.push(format!(
                    "record    /treekeeper/{name} is missing; the next sync recreates it"
                ));
            }
        }

        let has_no_drift = matches!(self.drift, Drift::Known(_)) && !self.drift.is_found();
        if cluster.deployed().is_some() && (rows == Rows::All || !has_no_drift) {
            lines.push(format!("drift     {}", self.drift.reported()));
        }

        lines.extend(branch);
        lines.extend(self.files.iter().map(|files| format!("files     {files}")));

        let denied = self.denied();
        let is_denied = |queue: &Queue| denied.iter().any(|path| path == queue.directory());
        match self.observation.contenders.first() {
            None if Queue::of(LockStyle::Both).iter().any(is_denied) => {
                lines.push("lock      unknown".to_owned())
            }
            None if rows == Rows::All => lines.push("lock      free".to_owned()),
            None => {}
            Some(holder) => lines.push(format!("lock      {}", CandidateReport::of(holder).line())),
        }

        let rollout = RolloutReport::of(cluster);
        lines.extend(rollout.map(|rollout| format!("rollout   {}", rollout.text(now))));
        lines.extend(skipped_text(&skipped_canaries(cluster)).map(|text| format!("rollout   {text}")));
        if rows == Rows::All || self.has_notable_hosts() {
            lines.extend(self.host_lines());
        }

        let listed = denied.iter().take(ROWS_MAX).map(|path| plain(path));
        lines.extend(listed.map(|path| format!("denied    no permission to read {path}")));
        let more = denied.len().saturating_sub(ROWS_MAX);
        if more > 0 {
            lines.push(format!("denied    and {more} more; `--json` lists them"));
        }
        lines
    }

    /// Returns whether any host is missing, or is not known to have converged without an error.
    pub fn has_notable_hosts(&self) -> bool {
        !self.missing.is_empty()
            || self.hosts_unknown.is_some()
            || self.hosts.iter().any(|host| {
                host.state != HostState::Converged || host.error.is_some() || host.repair_error.is_some()
            })
    }

    /// Returns a line for each host. With many hosts, returns lines for the first that need attention, and a summary.
    fn host_lines(&self) -> Vec<String> {
        let cluster = &self.observation.cluster;
        let mut hosts: Vec<&Host> = cluster.hosts.iter().collect();
        let missing = self.missing.iter();
        let missing = missing.map(|host| format!("host      {}  {}", host.name, host.absence));
        let all = hosts.len() + self.missing.len();
        if all <= ROWS_MAX {
            return hosts
                .iter()
                .map(|host| host_line(host, cluster))
                .chain(missing)
                .collect();
        }

        let has_failed = |host: &Host| host.error.is_some() || host.repair_error.is_some();
        hosts.retain(|host| has_failed(host) || host.version.fault().is_some() || is_behind(host, cluster));
        let (failed, behind): (Vec<&Host>, Vec<&Host>) = hosts.iter().partition(|host| has_failed(host));
        let unread = behind
            .iter()
            .filter(|host| host.version.fault().is_some())
            .count();
        let unknown = (unread > 0).then(|| format!(", {unread} unknown"));
        let summary = format!(
            "hosts     {all} total: {} failed, {} behind, {} missing{}; `hosts` lists them",
            failed.len(),
            behind.len() - unread,
            self.missing.len(),
            unknown.unwrap_or_default()
        );

        let line = |host: &&Host| host_line(host, cluster);
        let troubled = failed
            .iter()
            .map(line)
            .chain(missing)
            .chain(behind.iter().map(line));
        troubled.take(ROWS_MAX).chain([summary]).collect()
    }
}

/// Returns the verdict on the newest deployment, with the unreadable hosts that it waits for.
fn shown_verdict(observation: &ClusterObservation) -> Option<Verdict> {
    // Without the state, it is unknown which deployment is the newest.
    observation.cluster.state.known().ok()?;
    let mut verdict = observation.known_verdicts()?.latest()?.clone();
    if verdict.state == VerdictState::Watching && verdict.failures == 0 && verdict.differs.is_none() {
        verdict.differs = observation.cluster.host_fault_summary();
    }
    Some(verdict)
}

fn plain(text: &str) -> String {
    printable(text).into_owned()
}

/// Returns the lines about the state.
fn state_lines(cluster: &ClusterReading, state: &ClusterState, subjects: &Subjects) -> Vec<String> {
    let mut lines = Vec::new();
    let is_clean = state.phase == Phase::Clean;
    if let Some(commit) = &state.commit {
        // While batches are being applied, the state records who began them.
        let whose = is_clean.then(|| format!(" by {} at {}", plain(&state.by), plain(&state.at)));
        lines.push(format!(
            "deployed  {}{}",
            subjects.name(commit.as_str()),
            whose.unwrap_or_default()
        ));
    }

    let named = cluster.version().ok().and_then(|version| version.revision());
    let is_held = matches!(
        cluster.version(),
        Ok(ClusterVersion::Stop | ClusterVersion::Paused)
    );
    if named != state.commit && is_clean && !is_held {
        lines.push("          the version has since been changed manually".to_owned());
    }
    if let Some(note) = &state.stop
        && cluster.stop_note().is_none()
    {
        lines.push(format!(
            "note      an earlier stop, {}; a version has been set since",
            note.reported()
        ));
    }

    if !is_clean {
        let to = state.applying_commit();
        lines.push(format!(
            "applying  {to}, {} of {} batches applied",
            state.step, state.steps
        ));
        let by = plain(&state.by);
        let at = plain(&state.at);
        lines.push(format!("          started by {by} at {at}"));
    }

    // A commit with the same tree as the deployed one is only recorded as seen, and `/hosts` keeps its
    // version.
    let seen = state.seen.as_ref();
    if let Some(seen) = seen.filter(|seen| Some(*seen) != state.commit.as_ref()) {
        lines.push(format!("seen      {seen:.12}, which has the same tree"));
    }

    if !state.orphans.is_empty() {
        let roots = state.orphans.iter().map(|root| format!("/{}", plain(root)));
        let roots: Vec<String> = roots.collect();
        lines.push(format!("orphans   {}", roots.join(" ")));
    }
    lines
}

fn host_line(host: &Host, cluster: &ClusterReading) -> String {
    let absent = if host.version.fault().is_some() {
        "unknown"
    } else {
        "no version"
    };
    let version = host
        .known_version()
        .map_or(absent.to_owned(), ClusterVersion::short);
    let behind = if host.is_holding() {
        "  holding"
    } else if is_behind(host, cluster) && host.version.fault().is_none() {
        "  behind"
    } else {
        ""
    };
    let error = host
        .truncated_error()
        .map(|error| format!("  error: {error}"))
        .unwrap_or_default();
    let repair = host.truncated_repair_error();
    let repair = repair.map_or_else(String::new, |why| format!("  cannot repair its files: {why}"));
    let entry = cluster.fleet.as_ref().and_then(|fleet| fleet.entry(&host.name));
    let drained = if entry.is_some_and(|entry| entry.drained.is_some()) {
        "  drained"
    } else {
        ""
    };
    format!(
        "host      {}  {version}{behind}{drained}{error}{repair}",
        host.name
    )
}

#[cfg(test)]
mod tests;
