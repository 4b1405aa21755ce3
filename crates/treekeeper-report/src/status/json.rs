//! The JSON of a status, with and without a daemon. These types are only written, so most fields are private.

use std::collections::BTreeSet;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::pauses::{Hold, Pause};
use treekeeper_model::{CommandLine, Phrase, Revision, phrase, printable};
use treekeeper_promotion::{FailedChange, Verdict};
use treekeeper_status::drift::Drift;
use treekeeper_status::hosts::MissingReport;
use treekeeper_status::observation::DaemonPresence;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::owed::FollowUpReport;
use treekeeper_status::reading::{AheadReport, HostReport, ReadingWithDrift};
use treekeeper_status::{
    Busy, ClusterStatus, Condition, Health, HeldBack, Kind, Source, State, SyncStatus, next,
};
use treekeeper_sync::action::{Step, StepKind};
use treekeeper_sync::gate::HostConvergence;

use crate::hint::Invocation;
use crate::hosts::{RolloutReport, skipped_canaries};
use crate::lock::CandidateReport;
use crate::reply::{Messages, Reply};
use crate::times::Times;

/// The status of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "ClusterStatus")]
pub struct StatusReport {
    state: State,
    sync: SyncStatus,
    health: Health,
    /// The commits that the cluster's stage holds back, oldest first.
    held_back: Vec<HeldBack>,
    /// One sentence.
    sentence: String,
    /// The deployed commit.
    #[schemars(with = "Option<String>")]
    commit: Option<Revision>,
    /// The newest commit, as it was last resolved.
    #[schemars(with = "Option<String>")]
    target: Option<Revision>,
    /// The branch that syncs deploy, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    branch: Option<String>,
    /// A note if the clone has another branch checked out, whose commits are not deployed.
    #[serde(skip_serializing_if = "Option::is_none")]
    unfollowed: Option<String>,
    /// The version that hosts should run.
    version: Option<String>,
    /// When the cluster was read; RFC 3339.
    #[schemars(with = "Option<String>")]
    observed_at: Option<Timestamp>,
    /// A transaction that the reading includes; it may include later ones.
    zxid: Option<i64>,
    /// How many commits the deployed commit is behind the newest, if known.
    behind: Option<usize>,
    /// The same count with the time of its fetch, if the command has asked git; null in a daemon's own status.
    ahead: Option<AheadReport>,
    drift: Drift,
    /// Znodes that drift again after every heal; safe to print.
    contested: Vec<String>,
    /// Why the newest commit is not deployed.
    blockers: Vec<Phrase>,
    /// Sorted by name.
    hosts: Vec<HostReport>,
    /// Why it is unknown whether the hosts have converged, if ACLs hide a host or the roster.
    #[serde(skip_serializing_if = "Option::is_none")]
    hosts_unknown: Option<String>,
    /// Whether the hosts have converged, by the rules of `[hosts]`; null while the cluster cannot be read.
    convergence: Option<HostConvergence>,
    /// Whether this replica deploys, heals and notifies; null without a daemon.
    is_leader: Option<bool>,
    /// Whether a daemon serves the cluster.
    daemon: DaemonPresence,
    /// The leader, if known; safe to print.
    leader: Option<String>,
    /// The temporary pauses, each of which expires automatically.
    pauses: Vec<Pause>,
    /// Since when git has been unreachable, if it is; RFC 3339.
    #[schemars(with = "Option<String>")]
    git_stale_since: Option<Timestamp>,
    /// The hosts in the roster that are offline and not drained.
    missing: Vec<MissingReport>,
    /// The progress of the rollout, if canaries deploy the version first and some hosts lack it.
    rollout: Option<RolloutReport>,
    /// The canaries that were offline when the version was synced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skipped_canaries: Vec<String>,
    times: Times,
    /// When each source of these facts was last observed.
    observed: ObservationTimes,
    /// Every stop, pause and pin, with the command that lifts it.
    holds: Vec<HoldReport>,
    /// The commits behind a failure, whether it is live or was rolled back.
    #[serde(skip_serializing_if = "Option::is_none")]
    failed_change: Option<FailedChange>,
    /// The verdict on the newest deployment, if health checks or stages are configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<Verdict>,
    /// The reloads and `[[after_sync]]` commands that are owed or have failed.
    #[serde(skip_serializing_if = "FollowUpReport::is_empty")]
    after_sync: FollowUpReport,
    /// The commit that the cluster's stage needs an approval for.
    #[serde(skip_serializing_if = "Option::is_none")]
    unapproved: Option<Revision>,
    /// Current failures other than those of a deployment, such as a failing fetch.
    problems: Vec<Phrase>,
    /// The work in progress, once it has run for five seconds.
    busy: Option<Busy>,
    /// Whether ALL STOP was set at the last reading, regardless of `state`.
    #[serde(rename = "stopped")]
    is_stopped: bool,
    /// Top-level znodes that no file defines any more; null if treekeeper's state cannot be read.
    orphans: Option<BTreeSet<String>>,
    /// How the configuration reads the files, if the tree was deployed from them in another way.
    files: Option<String>,
    /// The holder of the lock when the cluster was read.
    holder: Option<CandidateReport>,
    /// The candidates that waited for the lock.
    waiters: Vec<CandidateReport>,
    /// The znodes that ACLs forbid reading, and that the other fields therefore omit.
    denied: Vec<String>,
    /// The next steps, the safest first.
    next_steps: Vec<NextStep>,
    /// Present only if the cluster cannot be read.
    #[serde(flatten)]
    pub error: Option<Messages>,
}

/// When facts were last observed; RFC 3339.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Observed")]
struct ObservationTimes {
    /// The deployed commit, the version, hosts, holds and the leader.
    #[schemars(with = "Option<String>")]
    cluster: Option<Timestamp>,
    /// Drift and contested znodes: every earlier write is accounted for.
    #[schemars(with = "Option<String>")]
    drift: Option<Timestamp>,
    /// The newest commit and its blockers.
    #[schemars(with = "Option<String>")]
    git: Option<Timestamp>,
}

/// A next step. The clients of a daemon read it back, to add their own options to its command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct NextStep {
    /// The name of the command; empty for a step outside treekeeper.
    action: String,
    kind: Option<StepKind>,
    /// The least role that may follow the step through a daemon.
    role: String,
    /// The commit that the step is about, if any.
    commit: Option<String>,
    /// The step with its consequences.
    text: String,
    command: String,
    /// The arguments of the command.
    arguments: CommandLine,
}

/// A stop, pause or pin, which holds the cluster or its daemons until it is lifted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct HoldReport {
    /// The hold's author, time and reason, if recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<Phrase>,
    /// The author, if recorded.
    by: Option<String>,
    /// When the hold began, in RFC 3339, if recorded.
    at: Option<String>,
    reason: Option<Phrase>,
    /// `stop`, `hosts`, `sync`, `heal` or `pin`.
    kind: String,
    /// The subtree of a pause of healing.
    path: Option<String>,
    text: String,
    /// The command that lifts the hold.
    command: String,
}

/// Returns the JSON of `status` and of the API.
pub fn status_reply(status: &ClusterStatus, reader: &Invocation) -> Reply<StatusReport> {
    let outcome = match status.known.outage {
        Some(_) => OutcomeWord::Failed,
        None => OutcomeWord::Ok,
    };
    Reply::new(outcome, status.codes().to_vec(), report(status, reader))
}

fn report(status: &ClusterStatus, reader: &Invocation) -> StatusReport {
    let known = &status.known;
    let reading = status.reading();
    // During an outage, the holds and the failure are those of the last reading.
    let last_read = status.amended(|known| known.outage = None);
    // The first contender holds the lock, and the others wait for it.
    let contenders = reading.iter().flat_map(|reading| &reading.observation.contenders);
    let mut candidates = contenders.map(CandidateReport::of);

    StatusReport {
        state: status.state(),
        daemon: status.daemon(),
        sync: status.sync(),
        health: status.health(),
        held_back: known.stage.held_back.clone(),
        sentence: status.sentence().into(),
        commit: status.commit().cloned(),
        target: status.target().cloned(),
        branch: status.branch().map(str::to_owned),
        unfollowed: known.git.unfollowed.clone(),
        version: reading.and_then(ReadingWithDrift::version),
        observed_at: status.observed_at(),
        zxid: reading.and_then(ReadingWithDrift::zxid).map(|zxid| zxid.0),
        behind: known.git.behind,
        ahead: reading.and_then(|reading| reading.ahead.clone()),
        drift: status.drift().clone(),
        contested: known.daemon.contested.clone(),
        blockers: status.blockers(),
        hosts: status.hosts().to_vec(),
        hosts_unknown: status.hosts_unknown().map(str::to_owned),
        convergence: if known.outage.is_none() {
            status.convergence().cloned()
        } else {
            None
        },
        is_leader: matches!(known.source, Source::Daemon | Source::Request).then(|| status.is_leader()),
        leader: known.daemon.leader.clone(),
        pauses: known.pauses().to_vec(),
        git_stale_since: known.git.failure.as_ref().map(|failure| failure.since),
        missing: status.missing().to_vec(),
        rollout: reading.and_then(|reading| RolloutReport::of(reading.cluster())),
        skipped_canaries: reading
            .map(|reading| skipped_canaries(reading.cluster()))
            .unwrap_or_default(),
        times: times(status),
        observed: observation_times(status),
        holds: holds(&last_read, reader),
        failed_change: last_read.failed_change().cloned(),
        verdict: status.verdict().cloned(),
        after_sync: reading
            .map(|reading| reading.after_sync.clone())
            .unwrap_or_default(),
        unapproved: known.stage.unapproved.clone(),
        problems: status.problems(),
        busy: known.daemon.busy.clone(),
        is_stopped: status.has(Kind::Stopped),
        orphans: known
            .state()
            .map(|state| state.orphans.iter().map(|root| format!("/{root}")).collect()),
        files: reading.and_then(|reading| reading.files.clone()),
        holder: candidates.next(),
        waiters: candidates.collect(),
        denied: reading.map(ReadingWithDrift::denied).unwrap_or_default(),
        next_steps: next_steps(status, reader),
        error: known.outage.clone().map(|why| Messages {
            reasons: vec![why],
            ..Messages::default()
        }),
    }
}

/// Returns whether a daemon would publish the same for both, apart from the times of the observations.
pub fn looks_like(status: &ClusterStatus, other: &ClusterStatus) -> bool {
    let timeless = |status: &ClusterStatus| StatusReport {
        observed_at: None,
        observed: ObservationTimes::default(),
        ..report(status, &Invocation::default())
    };
    status.codes() == other.codes() && timeless(status) == timeless(other)
}

/// Returns the milestones of the newest commit.
pub(crate) fn times(status: &ClusterStatus) -> Times {
    Times::of(
        status.known.git.newest.as_ref().map(|newest| newest.seen_at),
        status.reading(),
    )
}

fn observation_times(status: &ClusterStatus) -> ObservationTimes {
    ObservationTimes {
        cluster: status.observed_at(),
        drift: status.known.tree.compared_at,
        git: status.known.git_at(),
    }
}

/// Returns the next steps as JSON.
pub fn next_steps(status: &ClusterStatus, reader: &Invocation) -> Vec<NextStep> {
    status
        .steps()
        .iter()
        .map(|step| NextStep::of(step, reader))
        .collect()
}

fn holds(status: &ClusterStatus, reader: &Invocation) -> Vec<HoldReport> {
    status
        .conditions
        .iter()
        .filter_map(|condition| HoldReport::of(condition, status, reader))
        .collect()
}

impl NextStep {
    /// Returns the step with its consequences, and without its command.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns whether the cluster gets there by itself.
    pub(crate) fn is_wait(&self) -> bool {
        self.kind == Some(StepKind::Wait)
    }

    fn of(step: &Step, reader: &Invocation) -> NextStep {
        let arguments = step.command().unwrap_or_default();
        let mut next = NextStep {
            action: arguments.name().to_owned(),
            kind: Some(step.kind),
            role: step.role().into_str().to_owned(),
            commit: step.commit.as_ref().map(Revision::to_string),
            text: step.description().into(),
            command: String::new(),
            arguments,
        };
        next.complete(reader);
        next
    }

    /// Adds a reader's options to the command.
    pub fn complete(&mut self, reader: &Invocation) {
        if !self.arguments.0.is_empty() {
            self.arguments = reader.command(&self.arguments);
            self.command = self.arguments.to_string();
        }
    }

    /// Returns the text with the command; safe to print.
    pub fn phrase(&self) -> Phrase {
        let text = Phrase::from(printable(&self.text).into_owned());
        if self.arguments.0.is_empty() {
            text
        } else {
            text.words(": ")
                .command(self.arguments.clone())
                .needing(&self.role)
        }
    }
}

impl HoldReport {
    /// Returns the hold that a condition is about, if any.
    fn of(condition: &Condition, status: &ClusterStatus, reader: &Invocation) -> Option<HoldReport> {
        let (kind, text) = match condition {
            Condition::Stopped(Some(note)) => ("stop", phrase!("ALL STOP by {}", note.by)),
            Condition::Stopped(None) => ("stop", "ALL STOP".into()),
            Condition::HostsPaused | Condition::PausedUnderStop => ("hosts", "the hosts".into()),
            Condition::Pinned(pin) => ("pin", pin.reported()),
            Condition::SyncsPaused(pause) => ("sync", pause.line()),
            Condition::HealingPaused(pause) => ("heal", pause.line()),
            _ => return None,
        };
        let path = match condition {
            Condition::HealingPaused(Pause {
                hold: Hold::Heal { path: Some(path), .. },
                ..
            }) => Some(path.as_str().to_owned()),
            _ => None,
        };

        let command = next::lifting(condition)?.command()?;
        let row = status.hold_row(condition)?;
        let (by, at) = row.author.unzip();
        Some(HoldReport {
            origin: status.hold_origin(condition),
            by,
            at,
            reason: row.reason,
            kind: kind.to_owned(),
            path,
            text: printable(&text).into_owned(),
            command: reader.command(&command).to_string(),
        })
    }
}
