//! The late application of a fleet-wide stop to a cluster that was unreachable when the stop was requested.

use std::slice;
use std::time::Duration;

use futures_util::future::join_all;
use treekeeper_model::Problem;
use treekeeper_model::fleet_stop::{FleetStop, WITNESSES_MAX};
use treekeeper_report::audit::AuditEntry;
use treekeeper_sync::action::{Action, ActionRequest};
use treekeeper_sync::intervention::Command;

use super::connection::Connection;
use super::membership::Membership;
use super::operate::hold;
use super::runtime::Runtime;
use super::service::{Cancel, Service};
use super::store::{audit, pauses, records};
use crate::admission::StopResult;

/// The most clusters that [`poll`] connects to, since all clusters of a large fleet may return at once.
const LOOKED_AT_MAX: usize = 8;
/// How long a cluster may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Reads the stops of the other clusters on new sessions, starting with the clusters marked as unreachable.
pub(super) async fn read_stops<S: Service>(service: &S, Membership { name, promoter, .. }: &Membership) {
    let mut others = promoter.facts().members;
    others.retain(|it| it.name != *name);
    others.sort_by_key(|it| it.unavailable.is_none());
    let reads = others.iter().take(LOOKED_AT_MAX).map(async |other| {
        if let Ok(connection) = service.connect_to(&other.name).await {
            let read = promoter.read_records(&other.name, connection.session());
            service.runtime().within(ANSWER_MAX, read).await;
            connection.close().await;
        }
    });
    join_all(reads).await;
}

/// Stops a cluster on behalf of the operator who requested the stop, and records in the cluster that it was applied.
///
/// # Errors
/// Fails if the stop or its record cannot be written. No sync may follow in that case.
pub(super) async fn apply<S: Service>(
    service: &S,
    cluster: &str,
    stop: &FleetStop,
    connection: &mut S::Connection,
    cancel: &Cancel<S>,
) -> Result<StopResult, Problem> {
    // An operator may have stopped and resumed the cluster since the facts were read.
    let records = records::read(connection.session()).await?;
    let stored = records.pauses.known()?;
    if !stop.is_after(stored.stops.iter().find(|it| it.names(cluster))) {
        return Ok(StopResult::Obsolete);
    }

    let request = ActionRequest {
        action: Action::Stop,
        by: stop.by.clone(),
        reason: stop.reason.clone(),
        reviewed: None,
    };
    let reason = stop
        .reason
        .as_deref()
        .unwrap_or("requested for several clusters at once")
        .to_owned();
    let command = Command::Stop { reason: Some(reason) };
    let stopped = hold(service, &stop.by, command, connection, cancel).await;
    let conclusion = stopped.map_err(|why| {
        Problem::error(format!(
            "cannot apply the stop that was requested for several clusters: {why}"
        ))
    })?;

    // The record keeps the same stop from being applied again after a resume.
    let applied = FleetStop {
        clusters: vec![cluster.to_owned()],
        ..stop.clone()
    };
    pauses::update(connection.session(), |stored| stored.with_stop(applied.clone())).await?;

    let entry = AuditEntry::of(&stop.id, stop.at, &request).concluded(&conclusion, service.runtime().time());
    audit::record_or_warn(connection.session(), &entry, "a stored stop").await;
    Ok(StopResult::Applied)
}

/// Notes in a few other clusters that this one has taken a stop, so that it is not reported as due in the next outage.
pub(super) async fn note_taken<S: Service>(
    service: &S,
    Membership { name, promoter, .. }: &Membership,
    stop: &FleetStop,
) {
    let mut others = promoter.facts().members;
    others.retain(|it| it.name != *name && it.unavailable.is_none());
    let notes = others.iter().take(WITNESSES_MAX).map(async |other| {
        if let Ok(connection) = service.connect_to(&other.name).await {
            let note = pauses::update(connection.session(), |stored| {
                stored.with_stop_taken(&stop.id, slice::from_ref(name))
            });
            service.runtime().within(ANSWER_MAX, note).await;
            connection.close().await;
        }
    });
    join_all(notes).await;
}
