//! The status as `monitor --cluster` reports it.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_convergence::monitor::{self, Finding, Level};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::{ClusterStatus, Health, HealthReason, Kind, SyncState, SyncStatus};

use crate::reply::Reply;

/// The JSON of `monitor`.
#[derive(Serialize, JsonSchema)]
pub struct MonitorReport<'a> {
    level: u8,
    text: &'a str,
    /// Present only for a whole cluster, like `health`.
    #[serde(skip_serializing_if = "Option::is_none")]
    sync: Option<SyncStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    health: Option<Health>,
}

impl<'a> MonitorReport<'a> {
    /// Returns the reply about a finding, and about the status that it was derived from.
    pub fn reply(found: &'a Finding, status: Option<&'a ClusterStatus>) -> Reply<MonitorReport<'a>> {
        let outcome = if found.level == Level::Ok {
            OutcomeWord::Ok
        } else {
            OutcomeWord::Failed
        };
        let (sync, health) = status.map(|it| (it.sync(), it.health())).unzip();
        Reply::new(
            outcome,
            Vec::new(),
            MonitorReport {
                level: found.level as u8,
                text: &found.text,
                sync,
                health,
            },
        )
    }
}

/// Returns the line and the level of `monitor --cluster`. Only the health can raise the level.
pub fn cluster_finding(status: &ClusterStatus, now: Timestamp) -> Finding {
    let health = status.health();
    let (Some(reading), false) = (status.reading(), status.has(Kind::Unreachable)) else {
        return Finding::unknown(&health.message);
    };

    // Start from the finding about the version and the hosts. A problem with `Level::Ok` only adds text to it.
    let found = monitor::cluster(reading.cluster(), reading.convergence(), now);
    let mut found = match (status.health_condition().map(Kind::from), health.reason) {
        // The level of a host's failure grows with the time that the host is late.
        (Some(Kind::FailedOnHosts | Kind::HostsBroken), _) => found.with_problem(Level::Ok, &health.message),
        (_, Some(HealthReason::Failed)) => {
            found.replaced(Level::Critical, &format!("Unhealthy: {}", health.message))
        }
        (_, Some(HealthReason::RolledBack)) => {
            found.replaced(Level::Warning, &format!("Degraded: {}", health.message))
        }
        (_, Some(HealthReason::NoVerdict)) => found.with_problem(
            Level::Warning,
            &status.known.unread().unwrap_or(health.message.into()),
        ),
        (_, Some(HealthReason::Reindex)) => found.with_problem(Level::Warning, &health.message),
        _ => found,
    };
    if let Some(suspect) = status.find(Kind::Suspect) {
        found = found.with_problem(Level::Ok, &format!("suspect: {}", suspect.message()));
    }

    let sync = status.sync();
    if sync.status == SyncState::Synced || status.has(Kind::NoRepository) {
        return found;
    }
    found.with_problem(Level::Ok, &sync.text())
}
