//! The report of one read of a cluster: versions, drift, hosts and the lock. `status` evaluates it.

mod sentence;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

use self::sentence::{is_behind, sentence};
use super::drift::Drift;
use super::hosts::HostState;
use super::hosts::{MissingReport, RolloutReport, missing, skipped_canaries, skipped_text};
use super::lock::CandidateReport;
use super::owed::FollowUpReport;
use super::recovery::{FailedDeployReport, HoldReport};
use crate::gate::Blocker;
use crate::model::cluster::FailedDeploy;
use crate::model::cluster::{ClusterReading, ClusterState, Host, LockStyle, Meaning, Phase};
use crate::model::lock_queue::Queue;
use crate::model::pauses::Pause;
use crate::model::rewind::REWOUND;
use crate::model::{ClusterVersion, RecordFault, Revision, Zxid, printable};
use crate::observation::ClusterObservation;
use crate::promotion::{Ledger, Verdict, VerdictState};
use crate::report::remedies::Command;
use crate::report::subjects::Subjects;

/// The most rows for hosts, and for denied znodes.
const ROWS_MAX: usize = 10;

/// The state of a cluster at one read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ReadingReport {
    /// One sentence.
    pub status: String,
    /// The deployed commit.
    #[schemars(with = "Option<String>")]
    pub commit: Option<Revision>,
    /// The version that hosts should run, if `/hosts` can be read.
    pub version: Option<String>,
    /// Whether ALL STOP is set.
    pub stopped: bool,
    /// The record of the stop, if there is one.
    pub stop: Option<StopReport>,
    /// Whether host deploys are paused until the next sync.
    pub paused: bool,
    /// The temporary pauses of automatic syncs and self-healing.
    pub pauses: Vec<Pause>,
    /// Every stop, pause and pin, with the command that lifts it.
    pub holds: Vec<HoldReport>,
    /// The deployed commit, if it has failed on hosts.
    pub failed_deploy: Option<FailedDeployReport>,
    /// The verdict on the newest deployment, if health checks or stages are configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The reloads and `[[after_sync]]` commands that are owed or have failed.
    #[serde(skip_serializing_if = "FollowUpReport::is_empty")]
    pub after_sync: FollowUpReport,
    /// Treekeeper's state znode, if it can be read.
    pub state: Option<ClusterState>,
    /// Top-level znodes that no file defines any more.
    pub orphans: Option<BTreeSet<String>>,
    pub drift: Drift,
    /// How far the branch is ahead of the deployed commit, if that is known.
    pub ahead: Option<AheadReport>,
    /// How the configuration reads the files, if the tree was deployed from them in another way.
    pub files: Option<String>,
    /// Sorted by name.
    pub hosts: Vec<HostReport>,
    /// Why it is unknown whether the hosts have converged, if ACLs hide a host or the roster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts_unknown: Option<String>,
    /// The hosts in the roster that are offline and not drained.
    pub missing: Vec<MissingReport>,
    /// The progress of the rollout, if canaries deploy the version first and some hosts lack it.
    pub rollout: Option<RolloutReport>,
    /// The canaries that were offline when the version was synced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped_canaries: Vec<String>,
    /// The holder of the lock.
    pub holder: Option<CandidateReport>,
    /// The candidates that wait for the lock.
    pub waiters: Vec<CandidateReport>,
    /// Deprecated: the holder and the waiters in one list, as 0.1.0 had them.
    #[schemars(extend("deprecated" = true))]
    pub lock: Vec<CandidateReport>,
    /// The znodes that ACLs forbid reading, and that the other fields therefore omit.
    pub denied: Vec<String>,
    /// The observation that the report is based on.
    #[serde(skip)]
    pub observation: Arc<ClusterObservation>,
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

/// The actor, the time and the reason of a stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct StopReport {
    pub by: String,
    /// RFC 3339.
    pub at: String,
    pub reason: Option<String>,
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

impl ReadingReport {
    /// Returns the report of a cluster.
    pub fn of(observation: ClusterObservation, drift: Drift, now: Timestamp) -> ReadingReport {
        let ClusterObservation {
            cluster,
            contenders,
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
        // The first contender holds the lock, and the others wait for it.
        let mut lock = contenders.iter().map(CandidateReport::of);
        let pauses = records
            .pauses
            .partial()
            .into_iter()
            .flat_map(|pauses| pauses.lasting(now));
        let pauses: Vec<Pause> = pauses.cloned().collect();
        let denied = observation
            .record_faults()
            .into_iter()
            .filter(|fault| fault.is_denied());
        let denied = cluster.denied.iter().chain(denied.map(RecordFault::path));

        let failed = failed_deploy(&observation, None);
        ReadingReport {
            status: sentence(cluster, failed.as_ref()),
            commit: cluster.deployed(),
            version: version.as_ref().ok().map(ToString::to_string),
            stopped: version == Ok(ClusterVersion::Stop),
            stop: cluster.stop_note().map(|note| StopReport {
                by: note.by.clone(),
                at: note.at.clone(),
                reason: note.reason.clone(),
            }),
            paused: version == Ok(ClusterVersion::Paused),
            holds: HoldReport::all(cluster, &pauses),
            pauses,
            verdict: shown_verdict(&observation),
            after_sync: FollowUpReport::of(follow_ups, cluster.current().as_ref()),
            failed_deploy: failed,
            state: cluster.state.state().cloned(),
            orphans: cluster
                .state
                .state()
                .map(|state| state.orphans.iter().map(|root| format!("/{root}")).collect()),
            drift,
            ahead: None,
            files: None,
            hosts: cluster.hosts.iter().map(host).collect(),
            hosts_unknown: cluster.host_fault_summary(),
            missing: missing(cluster),
            rollout: RolloutReport::of(cluster),
            skipped_canaries: skipped_canaries(cluster),
            holder: lock.next(),
            waiters: lock.collect(),
            lock: contenders.iter().map(CandidateReport::of).collect(),
            denied: denied.map(|path| path.as_str().to_owned()).collect(),
            observation: Arc::new(observation),
        }
    }

    /// Adds how far the branch is ahead.
    pub fn with_ahead(self, ahead: Option<AheadReport>) -> ReadingReport {
        let newer = ahead.as_ref().filter(|ahead| ahead.commits > 0);
        let failed_deploy = self.failed_deploy_before(newer.map(|ahead| &ahead.target));
        ReadingReport {
            ahead,
            failed_deploy,
            ..self
        }
    }

    /// Returns the failed deploy, where `newest` is the tip of the branch.
    pub(crate) fn failed_deploy_before(&self, newest: Option<&Revision>) -> Option<FailedDeployReport> {
        failed_deploy(&self.observation, newest.map(Revision::as_str))
    }

    /// Returns whether a host went offline while it deployed the current version.
    pub(crate) fn has_vanished_hosts(&self) -> bool {
        let Some(version) = &self.version else {
            return false;
        };
        self.reading().vanished_hosts(version).next().is_some()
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
    pub fn with_files(self, ours: Option<&Meaning>) -> ReadingReport {
        let state = self.observation.cluster.state.state();
        let differs = ours.and_then(|ours| Some((state?.other_meaning(ours)?, ours)));
        let files = differs.map(|(recorded, ours)| {
            let (recorded, ours) = recorded.against(ours);
            format!("the tree was deployed from {recorded}, but this configuration reads {ours}")
        });
        ReadingReport { files, ..self }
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

    /// Returns whether the deployed commit has failed its reload or its health check.
    pub(crate) fn is_unhealthy(&self) -> bool {
        self.failure().is_some() || self.after_sync.refusal().is_some()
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
        pauses: &[Pause],
        subjects: &Subjects,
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
        {
            lines.push(format!("version   {}", version.in_words()));
        }
        if let Some(state) = cluster.state.state() {
            lines.extend(state_lines(cluster, state, subjects));
        }

        if cluster.is_state_gone {
            lines.push("state     /treekeeper/state is missing; the next sync recreates it".to_owned());
        }
        let is_roots_gone = cluster.state.state().is_some() && !cluster.state.is_whole();
        for (is_gone, name) in [(is_roots_gone, "roots"), (cluster.is_history_gone, "history")] {
            if is_gone {
                lines.push(format!(
                    "{name:<10}/treekeeper/{name} is missing; the next sync recreates it"
                ));
            }
        }

        if cluster.deployed().is_some() {
            // Suggest a repair only if it could run. `files` is set if the configuration now reads the files
            // differently than the last sync did.
            let is_refused = self.stopped
                || self.files.is_some()
                || self.holder.is_some()
                || self
                    .ledger()
                    .is_some_and(|ledger| ledger.why_unrepairable().is_some());
            let repairable = if is_refused { None } else { cluster.current() };
            lines.push(format!("drift     {}", self.drift.reported(repairable.as_ref())));
        }

        lines.extend(branch);
        lines.extend(self.files.iter().map(|files| format!("files     {files}")));
        lines.extend(pauses.iter().map(|pause| HoldReport::of(pause).row()));
        let is_denied = |queue: &Queue| self.denied.iter().any(|path| path == queue.directory());
        lines.push(match &self.holder {
            None if Queue::of(LockStyle::Both).iter().any(is_denied) => "lock      unknown".to_owned(),
            None => "lock      free".to_owned(),
            Some(holder) => format!("lock      {}", holder.line()),
        });

        let rollout = self.rollout.iter();
        lines.extend(rollout.map(|rollout| format!("rollout   {}", rollout.text(now))));
        lines.extend(skipped_text(&self.skipped_canaries).map(|text| format!("rollout   {text}")));
        lines.extend(self.host_lines());

        let denied = self.denied.iter().take(ROWS_MAX).map(|path| plain(path));
        lines.extend(denied.map(|path| format!("denied    no permission to read {path}")));
        let more = self.denied.len().saturating_sub(ROWS_MAX);
        if more > 0 {
            lines.push(format!("denied    and {more} more; `--json` lists them"));
        }
        lines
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
            "hosts     {all} total: {} failed, {} behind, {} missing{}; `treekeeper hosts` lists them",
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

fn failed_deploy(observation: &ClusterObservation, newest: Option<&str>) -> Option<FailedDeployReport> {
    let cluster = &observation.cluster;
    let failed = match FailedDeploy::of(cluster) {
        Some(failed) => failed,
        None if cluster.version() == Ok(ClusterVersion::Stop) => {
            observation.known_verdicts()?.failed_deploy()?
        }
        None => return None,
    };
    let mut report = FailedDeployReport::of(&failed, newest).with_denials(cluster);
    if let Some(pin) = cluster.pin() {
        report.respect_blockers(Command::Sync, &[Blocker::Pinned { pin: pin.clone() }]);
    }
    if observation
        .known_verdicts()
        .is_some_and(|ledger| ledger.stage.is_some())
    {
        report.await_fix();
    }
    Some(report)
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
    if let Some(pin) = &state.pinned {
        lines.push(format!(
            "pinned    {}; `treekeeper unpin` lifts it",
            pin.reported()
        ));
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
    let behind = if is_behind(host, cluster) && host.version.fault().is_none() {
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
    format!("host      {}  {version}{behind}{error}{repair}", host.name)
}

#[cfg(test)]
mod tests;
