//! The status of a cluster: its sync status and its health, computed from observations by one function.
//!
//! Text, pages, the fleet, `monitor`, metrics, notifications and exit codes are views of it, and decide nothing themselves.

mod observations;
mod parts;
mod sentence;
mod views;
mod word;

use std::sync::Arc;

use schemars::JsonSchema;
use serde::Serialize;

use super::drift::{Drift, UnknownDrift};
use super::hosts::{HostState, MissingReport, RolloutReport};
use super::owed::FollowUpReport;
use super::reading::{HostReport, ReadingReport};
use super::recovery::{FailedDeployReport, HoldReport};
use super::remedies::Command;
use super::reply::SCHEMA;
use super::times::Times;
use crate::code::Code;
use crate::gate::Conflicts;
use crate::model::Revision;
use crate::model::pauses::Pause;
use crate::operation::Timestamp;
use crate::promotion::{StageEvents, Verdict};

pub use observations::{Busy, GitFailure, HeldBack, Newest, Observations};
pub use parts::{Condition, Health, HealthReason, HealthState, SyncReason, SyncState, SyncStatus};
pub use sentence::{HEAL_WITHHELD, capitalized};
pub use views::{LocalStatus, MonitorReport};
pub use word::ClusterCondition;

/// The status of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ClusterStatus {
    /// The version of this interface; it is raised when a field changes its meaning or is removed.
    #[schemars(extend("const" = SCHEMA))]
    pub schema: u32,
    pub state: Condition,
    /// The same as `state`, under the name that `status --json` also has without a daemon.
    pub condition: Condition,
    pub sync: SyncStatus,
    pub health: Health,
    /// The commits that the cluster's stage holds back, oldest first.
    pub held_back: Vec<HeldBack>,
    /// One sentence.
    pub sentence: String,
    /// The deployed commit.
    #[schemars(with = "Option<String>")]
    pub commit: Option<Revision>,
    /// The newest commit, as it was last resolved.
    #[schemars(with = "Option<String>")]
    pub target: Option<Revision>,
    /// The branch that syncs deploy, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// A note if the clone has another branch checked out, whose commits are not deployed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unfollowed: Option<String>,
    /// The version that hosts should run.
    pub version: Option<String>,
    /// When the cluster was read; RFC 3339.
    #[schemars(with = "Option<String>")]
    pub observed_at: Option<Timestamp>,
    /// A transaction that the reading includes; it may include later ones.
    pub zxid: Option<i64>,
    /// How many commits the deployed commit is behind the newest, if known.
    pub behind: Option<usize>,
    pub drift: Drift,
    /// Znodes that drift again after every heal; safe to print.
    pub contested: Vec<String>,
    /// Why the newest commit is not deployed.
    pub blockers: Vec<String>,
    /// The codes of the blockers for `explain`.
    pub codes: Vec<Code>,
    /// The commit that the stage has released, unless it is deployed; `target` follows with the next poll.
    #[serde(skip)]
    pub released: Option<Revision>,
    /// The hints for the blockers.
    #[serde(skip)]
    pub hints: Vec<String>,
    /// The conflicts among the blockers.
    #[serde(skip)]
    pub conflicts: Option<Conflicts>,
    /// Whether unconverged hosts are the only blocker.
    #[serde(skip)]
    pub waits_for_hosts: bool,
    /// Sorted by name.
    pub hosts: Vec<HostReport>,
    /// Why it is unknown whether the hosts have converged, if ACLs hide a host or the roster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts_unknown: Option<String>,
    /// Whether this replica deploys, heals and notifies.
    pub is_leader: bool,
    /// The leader, if known; safe to print.
    pub leader: Option<String>,
    /// The temporary pauses, each of which expires automatically.
    pub pauses: Vec<Pause>,
    /// Since when git has been unreachable, if it is; RFC 3339.
    #[schemars(with = "Option<String>")]
    pub git_stale_since: Option<Timestamp>,
    /// The hosts in the roster that are offline and not drained.
    pub missing: Vec<MissingReport>,
    /// The progress of the rollout, if canaries deploy the version first and some hosts lack it.
    pub rollout: Option<RolloutReport>,
    pub times: Times,
    /// When each source of these facts was last observed.
    pub observed: ObservationTimes,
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
    /// The commit that the cluster's stage needs an approval for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unapproved: Option<Revision>,
    /// Current failures other than those of a deployment, such as a failing fetch.
    pub problems: Vec<String>,
    /// The work in progress, once it has run for five seconds.
    pub busy: Option<Busy>,
    /// Whether ALL STOP was set at the last reading, regardless of `state`.
    #[serde(rename = "stopped")]
    pub is_stopped: bool,
    /// Whether nothing has succeeded for ten minutes, regardless of `state`.
    #[serde(skip)]
    pub is_stalled: bool,
    /// Whether a sync would deploy another commit.
    #[serde(skip)]
    pub is_behind: bool,
    /// The events of the cluster's stage, for notifications.
    #[serde(skip)]
    pub stage_news: Option<StageEvents>,
    /// The last reading.
    #[serde(skip)]
    pub reading: Option<Arc<ReadingReport>>,
}

/// When facts were last observed; RFC 3339.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "Observed")]
pub struct ObservationTimes {
    /// The deployed commit, the version, hosts, holds and the leader.
    #[schemars(with = "Option<String>")]
    pub cluster: Option<Timestamp>,
    /// Drift and contested znodes: every earlier write is accounted for.
    #[schemars(with = "Option<String>")]
    pub drift: Option<Timestamp>,
    /// The newest commit and its blockers.
    #[schemars(with = "Option<String>")]
    pub git: Option<Timestamp>,
}

impl ClusterStatus {
    /// Returns the status that follows from these observations.
    pub fn of(known: &Observations) -> ClusterStatus {
        let (sync, health, state) = parts::judge(known);
        // This is the outcome of the last poll, if that did not succeed and its reasons still apply.
        let poll = known.obstacle();
        let newest = known.newest.as_ref();
        let target = newest.map(|newest| newest.commit.clone());
        let (mut cluster, observed_at) = known.cluster.clone().unzip();

        // A failed deploy suggests next steps, both in the status and in its reading. Correct both copies, so
        // that they suggest no command that the stage or a gate would refuse.
        let mut failed_deploy = cluster
            .as_ref()
            .and_then(|cluster| cluster.failed_deploy_before(target.as_ref()));
        let of_reading = cluster
            .as_mut()
            .and_then(|cluster| cluster.failed_deploy.as_mut());
        for failed in failed_deploy.iter_mut().chain(of_reading) {
            for held in &known.held_back {
                failed.respect(&held.commit, &held.wait);
            }
            if let Some(blockers) = poll.and_then(|poll| poll.blockers.as_ref()) {
                failed.respect_blockers(Command::Sync, blockers);
            }
            failed.respect_blockers(Command::Rollback, &known.rollback_blockers);
        }

        let blockers = poll.map(|poll| poll.reasons.clone()).unwrap_or_default();
        ClusterStatus {
            schema: SCHEMA,
            state,
            condition: state,
            sentence: sentence::sentence(known, state, &sync),
            sync,
            health,
            held_back: known.held_back.clone(),
            released: known.pending_release().cloned(),
            is_behind: known.is_behind(),
            reading: cluster.clone().map(Arc::new),
            commit: cluster.as_ref().and_then(|cluster| cluster.commit.clone()),
            failed_deploy,
            hints: poll.map(|poll| poll.hints.clone()).unwrap_or_default(),
            conflicts: poll.and_then(|poll| poll.conflicts.clone()),
            target,
            branch: known.branch.clone().or_else(|| known.state()?.branch.clone()),
            unfollowed: known.unfollowed.clone(),
            observed: ObservationTimes {
                cluster: observed_at,
                drift: known.drift_at,
                git: newest.map(|newest| known.fetched_at.unwrap_or(newest.observed_at)),
            },
            holds: cluster.iter().flat_map(|cluster| cluster.holds.clone()).collect(),
            verdict: cluster.as_ref().and_then(|cluster| cluster.verdict.clone()),
            after_sync: cluster
                .as_ref()
                .map(|it| it.after_sync.clone())
                .unwrap_or_default(),
            unapproved: known.unapproved.clone(),
            stage_news: known.stage_news.clone(),
            problems: problems(known),
            busy: known.busy.clone(),
            is_stopped: cluster.as_ref().is_some_and(|cluster| cluster.stopped),
            is_stalled: known.is_stalled,
            version: cluster.as_ref().and_then(|cluster| cluster.version.clone()),
            observed_at,
            zxid: cluster.as_ref().and_then(ReadingReport::zxid).map(|zxid| zxid.0),
            behind: known.behind,
            drift: match &cluster {
                Some(cluster) => cluster.drift.clone(),
                None => Drift::Unknown(UnknownDrift::NothingDeployed),
            },
            contested: known.contested.clone(),
            blockers,
            codes: poll.map(|poll| poll.codes.clone()).unwrap_or_default(),
            missing: cluster
                .as_ref()
                .map(|cluster| cluster.missing.clone())
                .unwrap_or_default(),
            rollout: cluster.as_ref().and_then(|cluster| cluster.rollout.clone()),
            times: Times::of(newest.map(|newest| newest.seen_at), cluster.as_ref()),
            waits_for_hosts: poll.is_some_and(|poll| poll.waits_for_hosts),
            hosts_unknown: cluster.as_ref().and_then(|cluster| cluster.hosts_unknown.clone()),
            hosts: cluster.map(|cluster| cluster.hosts).unwrap_or_default(),
            is_leader: !known.is_standby && known.outage.is_none(),
            leader: known.leader.clone(),
            pauses: known.pauses().to_vec(),
            git_stale_since: known.git_failure.as_ref().map(|failure| failure.since),
        }
    }

    /// Returns whether there are hosts, and all of them have the deployed commit.
    pub fn has_converged(&self) -> bool {
        let has_it = |host: &HostReport| !host.behind && host.state != HostState::Held;
        let is_held = self.is_stopped || matches!(self.state, Condition::Paused | Condition::Applying);
        !is_held && self.hosts_unknown.is_none() && !self.hosts.is_empty() && self.hosts.iter().all(has_it)
    }
}

/// Returns the daemon's current failures; safe to print.
fn problems(known: &Observations) -> Vec<String> {
    let git = known
        .git_failure
        .as_ref()
        .map(|GitFailure { since, reason }| format!("git fetch has been failing since {since}: {reason}"));
    let heal = known
        .heal_failure
        .as_ref()
        .map(|why| format!("self-healing failed: {why}"));

    let compared = known
        .cluster
        .as_ref()
        .and_then(|(cluster, _)| match &cluster.drift {
            Drift::Unknown(why @ (UnknownDrift::Failed(_) | UnknownDrift::Unplannable)) => {
                Some(format!("the tree cannot be compared: {why}"))
            }
            _ => None,
        });

    let steps = known.cluster.iter().flat_map(|(reading, _)| {
        // The first sentence is about the owed steps, which are no problem until an attempt ends without a
        // verdict.
        let is_running = reading.after_sync.owed.is_some() && !reading.after_sync.is_delayed;
        reading.after_sync.sentences().skip(usize::from(is_running))
    });
    let ledger = known.observation().and_then(|it| it.records.ledger.fault());
    let rejection_warning = known.reading().and_then(|it| it.ledger()?.rejection_warning());
    let of_leader = known
        .leader_git_failure
        .as_ref()
        .map(|(since, why)| format!("the leader's git fetch has been failing since {since}: {why}"));

    [
        known.reading().and_then(ReadingReport::rewind_notice),
        git,
        of_leader,
        heal,
        compared,
        ledger.map(ToString::to_string),
        rejection_warning,
    ]
    .into_iter()
    .flatten()
    .chain(steps)
    .collect()
}

#[cfg(test)]
mod tests;
