//! The sync status and the health of a cluster, and the condition that summarizes both.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use super::observations::Observations;
use crate::code::Code;
use crate::promotion::{Verdict, VerdictState, Wait};
use crate::report::drift::{Drift, UnknownDrift};
use crate::report::reading::ReadingReport;
use crate::report::reply::OutcomeWord;

/// Whether the cluster has the right commit and tree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SyncStatus {
    pub status: SyncState,
    /// Null if the cluster is synced.
    pub reason: Option<SyncReason>,
    /// The reason in words; empty if there is nothing to add.
    pub message: String,
}

/// Whether the deployment works.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Health {
    pub status: HealthState,
    /// Null if the cluster is healthy.
    pub reason: Option<HealthReason>,
    /// The reason in words; empty if there is nothing to add.
    pub message: String,
}

/// The sync status as one word.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum SyncState {
    Synced,
    OutOfSync,
    #[default]
    #[serde(other)]
    Unknown,
}

/// The health as one word.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum HealthState {
    Healthy,
    Progressing,
    Suspended,
    Degraded,
    #[default]
    #[serde(other)]
    Unknown,
}

/// Why a cluster is not known to be synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum SyncReason {
    Unreachable,
    /// A sync has batches left.
    Applying,
    Pinned,
    Blocked,
    Stalled,
    /// A commit waits for a sync.
    Pending,
    /// A commit waits for the gates of the cluster's stage.
    Waiting,
    Drifted,
    /// The first observation, or a comparison, is still due.
    Observing,
    /// The tree cannot be compared with the deployed commit.
    #[serde(other)]
    Incomparable,
}

/// Why a cluster is not known to be healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum HealthReason {
    Unreachable,
    /// The deployed commit has failed its reload, its health check, or on a host.
    Failed,
    /// A newer commit has failed, and was rolled back.
    RolledBack,
    Stopped,
    Paused,
    Converging,
    /// The commit is in its health period or its soak.
    Watching,
    NeverSynced,
    /// A reload has no verdict, a verdict is overdue, or the verdicts, the state, the pauses or a host cannot be read.
    #[serde(other)]
    NoVerdict,
}

/// The state of a cluster: the first of these that applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema, IntoStaticStr, VariantArray)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum Condition {
    /// ALL STOP is set.
    Stopped,
    /// Host deploys are paused until the next sync, or automatic syncs are paused.
    Paused,
    /// A sync has batches left.
    Applying,
    /// The deployed commit has failed its reload, its health check, or on a host.
    Unhealthy,
    /// The newest commit cannot be deployed until a blocker is resolved.
    Blocked,
    /// Nothing has succeeded for ten minutes.
    Stalled,
    /// A newer commit waits for a manual sync, for the next attempt, or for its stage.
    Pending,
    /// Other clients have changed the tree since the commit was deployed.
    Drifted,
    /// The tree could not be compared with the deployed commit, or the health is unknown. Without ZooKeeper, it replaces every state.
    Unknown,
    /// Hosts are converging on the deployed commit, or a reload is running.
    Converging,
    /// The cluster is in sync, and another replica leads.
    Standby,
    /// The first poll or a comparison of the tree is still due.
    Observing,
    InSync,
}

/// Returns the sync status, the health, and the condition that summarizes both.
pub(super) fn judge(known: &Observations) -> (SyncStatus, Health, Condition) {
    let reading = if known.outage.is_none() {
        known.reading()
    } else {
        None
    };
    let Some(reading) = reading else {
        let (sync, health, condition) = match known.outage {
            Some(_) => (
                SyncReason::Unreachable,
                HealthReason::Unreachable,
                Condition::Unknown,
            ),
            None => (
                SyncReason::Observing,
                HealthReason::NoVerdict,
                Condition::Observing,
            ),
        };
        let why = known
            .outage
            .clone()
            .unwrap_or("the cluster has not been read yet".to_owned());
        return (
            SyncStatus::of(Some((sync, why.clone()))),
            Health::of(Some((health, why))),
            condition,
        );
    };

    let sync = SyncStatus::of(commit_fault(known, reading).or_else(|| tree_fault(known, reading)));
    let mut health = Health::of(health_fault(known, reading));
    if health.reason.is_none() {
        health.message = reading
            .verdict
            .as_ref()
            .map(Verdict::sentence)
            .unwrap_or_default();
    }

    let is_converging = reading.hosts.iter().any(|host| host.behind)
        || reading.has_vanished_hosts()
        || reading.after_sync.owed.is_some();
    // The arms are in order of precedence: the first condition that applies hides the others.
    let condition = match sync.reason {
        _ if reading.stopped => Condition::Stopped,
        _ if reading.paused || known.sync_pause().is_some() => Condition::Paused,
        Some(SyncReason::Applying) => Condition::Applying,
        _ if reading.is_unhealthy() => Condition::Unhealthy,
        Some(SyncReason::Blocked | SyncReason::Pinned) => Condition::Blocked,
        Some(SyncReason::Stalled) => Condition::Stalled,
        Some(SyncReason::Pending) => Condition::Pending,
        Some(SyncReason::Waiting) if known.is_behind() => Condition::Pending,
        Some(SyncReason::Drifted) => Condition::Drifted,
        _ if health.reason == Some(HealthReason::NoVerdict) => Condition::Unknown,
        // The hosts can be judged without a repository.
        _ if is_converging && reading.drift == Drift::Unknown(UnknownDrift::NoRepository) => {
            Condition::Converging
        }
        Some(SyncReason::Incomparable | SyncReason::Unreachable) => Condition::Unknown,
        _ if is_converging => Condition::Converging,
        Some(SyncReason::Observing) => Condition::Observing,
        Some(SyncReason::Waiting) => Condition::Pending,
        None if known.is_standby => Condition::Standby,
        None => Condition::InSync,
    };
    (sync, health, condition)
}

/// Returns why the cluster does not have the commit that it should have.
fn commit_fault(known: &Observations, reading: &ReadingReport) -> Option<(SyncReason, String)> {
    let target = known
        .newest
        .as_ref()
        .map_or("the newest commit".to_owned(), |newest| {
            format!("{:.12}", newest.commit)
        });

    // This is the outcome of the last poll, if that did not succeed and its reasons still apply.
    let poll = known.obstacle();
    let is_behind = known.is_behind();
    let has = |code: Code| poll.is_some_and(|poll| poll.codes.contains(&code));
    let why = poll.and_then(|poll| poll.reasons.first());
    let is_blocked = poll.is_some_and(|poll| match poll.outcome {
        // A stop alone blocks nothing if the cluster already has the newest commit.
        OutcomeWord::Refused => is_behind || poll.codes != [Code::STOPPED],
        OutcomeWord::Planned => is_behind,
        _ => poll.needs_another_commit,
    });

    Some(match why {
        _ if reading.is_broken() => (
            SyncReason::Incomparable,
            "the cluster's state cannot be read".to_owned(),
        ),
        _ if reading.is_applying() => (SyncReason::Applying, "a sync is incomplete".to_owned()),
        Some(why) if is_behind && has(Code::PROMOTION) => (
            SyncReason::Waiting,
            format!("{target} is not deployed yet: {why}"),
        ),
        Some(why) if is_blocked => {
            let reason = if reading.reading().pin().is_some() {
                SyncReason::Pinned
            } else {
                SyncReason::Blocked
            };
            (reason, format!("{target} is not deployed: {why}"))
        }
        // The configuration now reads the files differently than the last sync did.
        _ if reading.files.is_some() => (SyncReason::Blocked, reading.files.clone()?),
        _ if known.is_stalled => {
            let why = why.map(|why| format!(": {why}")).unwrap_or_default();
            (
                SyncReason::Stalled,
                format!("no successful reconciliation for ten minutes{why}"),
            )
        }
        Some(why) if is_behind => (
            SyncReason::Pending,
            format!("{target} is not deployed yet: {why}"),
        ),
        None if is_behind && known.poll.is_none() => {
            (SyncReason::Pending, format!("{target} is not deployed yet"))
        }
        None if is_behind => (
            SyncReason::Pending,
            format!("{target} is planned and waiting for a sync"),
        ),
        // `is_complete` marks the observations of a command. A daemon may still be waiting for its first
        // poll.
        _ if reading.commit.is_none() && known.is_complete => {
            (SyncReason::Pending, "no commit is deployed".to_owned())
        }
        _ if reading.names_another_version() => (
            SyncReason::Pending,
            "the version has been changed manually".to_owned(),
        ),
        _ => return None,
    })
}

/// Returns why the tree is not known to be that of the commit, or which later commit is held back.
fn tree_fault(known: &Observations, reading: &ReadingReport) -> Option<(SyncReason, String)> {
    // If git has been unreachable since the start, the desired tree is unknown.
    let is_due = known.poll.is_none() || known.is_unverified || reading.commit.is_none();
    Some(match &reading.drift {
        drift if drift.is_found() => (
            SyncReason::Drifted,
            format!("the tree has drifted: {}", drift.counted()),
        ),
        Drift::Unknown(
            why @ (UnknownDrift::Failed(_) | UnknownDrift::Unplannable | UnknownDrift::NoRepository),
        ) => (
            SyncReason::Incomparable,
            format!("the tree cannot be compared: {why}"),
        ),
        // Only a daemon compares later; the observations of a command are complete.
        _ if is_due && !known.is_complete => (SyncReason::Observing, "a comparison is due".to_owned()),
        _ => {
            // The stage has released a commit for this cluster, which the last poll may not have seen.
            if let Some(released) = known.pending_release() {
                return Some((SyncReason::Pending, format!("{released:.12} is not deployed yet")));
            }
            let held = known.held_back.first()?;
            (
                SyncReason::Waiting,
                match held.wait {
                    Wait::Rejected(_) => format!("{:.12} will not be deployed: {}", held.commit, held.reason),
                    _ => format!("{:.12} is not deployed yet: {}", held.commit, held.reason),
                },
            )
        }
    })
}

/// Returns the most serious reason why the cluster is not healthy.
fn health_fault(known: &Observations, reading: &ReadingReport) -> Option<(HealthReason, String)> {
    let steps = &reading.after_sync;
    let verdict = reading.verdict.as_ref();
    let in_state = |state: VerdictState| verdict.filter(|it| it.state == state).map(Verdict::sentence);
    let failure = reading
        .failure()
        .map(Verdict::sentence)
        .or(steps.refusal().map(ToString::to_string));
    let on_hosts = reading
        .failed_deploy
        .as_ref()
        .map(|failed| format!("the hosts were to deploy {}", failed.sentence()));

    // A force push can remove the failed commit, after which the cluster has everything that it should.
    let is_at_tip = known.newest.is_some() && !known.is_behind() && known.held_back.is_empty();
    let late = reading.hosts.iter().filter(|host| host.behind).count();
    let delayed = if steps.is_delayed {
        steps.owed.clone()
    } else {
        None
    };
    let overdue = if verdict.is_some_and(|it| it.overdue) {
        in_state(VerdictState::Watching)
    } else {
        None
    };

    let when = |holds: bool, text: &str| holds.then(|| text.to_owned());
    // The faults are in order of severity, and the first one that has a message applies.
    let faults = [
        (HealthReason::Failed, failure.or(on_hosts)),
        (
            HealthReason::Stopped,
            when(reading.stopped, "the cluster is stopped"),
        ),
        (
            HealthReason::NoVerdict,
            when(reading.is_broken(), "the cluster's state cannot be read"),
        ),
        (HealthReason::NoVerdict, known.unread().or(delayed).or(overdue)),
        (
            HealthReason::RolledBack,
            if is_at_tip {
                None
            } else {
                in_state(VerdictState::Failed)
            },
        ),
        (
            HealthReason::Converging,
            when(reading.is_applying(), "a sync is incomplete"),
        ),
        (
            HealthReason::Paused,
            when(reading.paused, "host deploys are paused"),
        ),
        (
            HealthReason::Paused,
            when(known.sync_pause().is_some(), "automatic syncs are paused"),
        ),
        (
            HealthReason::NeverSynced,
            when(reading.commit.is_none(), "no commit is deployed"),
        ),
        (
            HealthReason::Converging,
            when(
                late > 0 || reading.has_vanished_hosts(),
                "hosts have not converged",
            )
            .or(steps.owed.clone()),
        ),
        (HealthReason::Watching, in_state(VerdictState::Watching)),
    ];
    faults
        .into_iter()
        .find_map(|(reason, message)| Some((reason, message?)))
}

impl SyncStatus {
    fn of(fault: Option<(SyncReason, String)>) -> SyncStatus {
        let (reason, message) = fault.unzip();
        let status = match reason {
            None => SyncState::Synced,
            Some(SyncReason::Unreachable | SyncReason::Observing | SyncReason::Incomparable) => {
                SyncState::Unknown
            }
            Some(_) => SyncState::OutOfSync,
        };
        SyncStatus {
            status,
            reason,
            message: message.unwrap_or_default(),
        }
    }
}

impl Health {
    fn of(fault: Option<(HealthReason, String)>) -> Health {
        let (reason, message) = fault.unzip();
        let status = match reason {
            None => HealthState::Healthy,
            Some(HealthReason::Converging | HealthReason::Watching) => HealthState::Progressing,
            Some(HealthReason::Stopped | HealthReason::Paused) => HealthState::Suspended,
            Some(HealthReason::Failed | HealthReason::RolledBack) => HealthState::Degraded,
            Some(HealthReason::Unreachable | HealthReason::NeverSynced | HealthReason::NoVerdict) => {
                HealthState::Unknown
            }
        };
        Health {
            status,
            reason,
            message: message.unwrap_or_default(),
        }
    }
}
