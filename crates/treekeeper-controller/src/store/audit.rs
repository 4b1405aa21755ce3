//! Reads and writes of the audit log. An action takes effect without waiting for its entry.

use std::collections::BTreeMap;
use std::time::Duration;

use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, printable};
use treekeeper_reconciler::requests::{ABORT, REQUESTS_PATH, action_name};
use treekeeper_report::audit::{AuditEntry, AuditReport};
use treekeeper_report::conclusion::ActionState;
use treekeeper_sync::exchange::{ReadNode, append_audit, read_audit};

use crate::connection::ClusterClient;
use crate::runtime::Runtime;

/// How long writing an entry may take.
const WRITE_MAX: Duration = Duration::from_secs(3);

/// Returns the pending entry of an event that begins now, under a new id.
pub fn new_entry(
    runtime: &impl Runtime,
    by: &str,
    kind: &str,
    text: &str,
    reason: Option<&str>,
) -> AuditEntry {
    AuditEntry::new(&runtime.new_id(), runtime.time(), by, kind, text, reason)
}

/// Appends an entry.
///
/// # Errors
/// Fails on NoAuth, a lost session, or a timeout after 3 s.
pub async fn record(session: &impl ClusterClient, entry: &AuditEntry) -> Result<(), Problem> {
    let data = entry.to_bytes();
    in_time(
        &session.runtime(),
        append_audit(session, &entry.id, &data, !entry.is_pending()),
    )
    .await
}

/// Appends an entry, and logs a warning if that fails; `subject` names the action there.
pub async fn record_or_warn(session: &impl ClusterClient, entry: &AuditEntry, subject: &str) {
    if let Err(problem) = record(session, entry).await {
        session
            .runtime()
            .warn(&format!("cannot record {subject} in the audit log: {problem}"));
    }
}

/// Appends an entry, unless it records a failure on an ensemble that treekeeper has never used.
///
/// # Errors
/// See [`record`].
pub async fn record_unless_foreign(session: &impl ClusterClient, entry: &AuditEntry) -> Result<(), Problem> {
    let is_foreign = entry.state != ActionState::Succeeded
        && matches!(in_time(&session.runtime(), session.get(OWN_PATH)).await, Ok(None));
    if is_foreign {
        Ok(())
    } else {
        record(session, entry).await
    }
}

/// Awaits a request of the audit log for at most 3 s.
///
/// # Errors
/// Fails if the request fails or times out.
pub async fn in_time<T, E: Into<Problem>>(
    runtime: &impl Runtime,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, Problem> {
    let silent = || {
        Problem::error(format!(
            "ZooKeeper did not respond within {} s",
            WRITE_MAX.as_secs()
        ))
    };
    runtime
        .within(WRITE_MAX, work)
        .await
        .ok_or_else(silent)?
        .map_err(Into::into)
}

/// Returns the audit log.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn log(session: &impl ClusterClient) -> Result<AuditReport, Problem> {
    let mut report = settled(session, None).await?;
    report.entries.iter_mut().for_each(|entry| entry.messages.clear());
    Ok(report)
}

/// Returns the readable entries that were written at or after a time, in milliseconds since 1970 by the server's clock.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn written_since(
    session: &impl ClusterClient,
    since_ms: i64,
) -> Result<Vec<AuditEntry>, Problem> {
    let nodes = read_audit(session, None).await?;
    let recent = nodes
        .iter()
        .flatten()
        .filter(|node| node.stat.ctime_ms >= since_ms);
    Ok(recent.filter_map(decode).collect())
}

/// Returns the audit entry of one action.
///
/// # Errors
/// Fails on an unknown id, NoAuth or a lost session.
pub async fn action(session: &impl ClusterClient, id: &str) -> Result<AuditEntry, Problem> {
    settled(session, Some(id)).await?.entries.pop().ok_or_else(|| {
        Problem::absent(format!("the audit log has no action {}", printable(id)))
            .with_code(Code::NO_NODE)
            .with_hint(AuditReport::HINT)
    })
}

/// Returns the stored entry of an action, if there is one.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub(crate) async fn stored(session: &impl ClusterClient, id: &str) -> Result<Option<AuditEntry>, Problem> {
    Ok(read(session, Some(id)).await?.entries.pop())
}

/// Returns whether a pending action still waits for the leader, or is running.
async fn is_queued(session: &impl ClusterClient, entry: &AuditEntry) -> Result<bool, Problem> {
    let name = if entry.action == ABORT {
        ABORT.to_owned()
    } else {
        action_name(&entry.id)
    };
    Ok(session.children(REQUESTS_PATH).await?.contains(&name))
}

/// Reads audit entries. A pending action that is no longer queued gets an unknown outcome.
async fn settled(session: &impl ClusterClient, id: Option<&str>) -> Result<AuditReport, Problem> {
    let mut report = read(session, id).await?;
    if report.entries.is_empty() && id.is_some() {
        // The final entry may have replaced the pending entry between the listing and the read.
        report = read(session, id).await?;
    }
    for entry in &mut report.entries {
        if entry.is_pending() && !is_queued(session, entry).await? {
            // The leader records the outcome before it deletes the request.
            let ended = stored(session, &entry.id)
                .await?
                .filter(|entry| !entry.is_pending());
            *entry = ended.unwrap_or_else(|| entry.clone().lost());
        }
    }
    Ok(report)
}

/// Reads one audit entry for each action, preferring the final entry.
async fn read(session: &impl ClusterClient, id: Option<&str>) -> Result<AuditReport, Problem> {
    let mut report = AuditReport::default();
    let mut places = BTreeMap::new();
    for node in read_audit(session, id).await? {
        let Some(entry) = node.as_ref().and_then(decode) else {
            report.unreadable += 1;
            continue;
        };
        let place = *places.entry(entry.id.clone()).or_insert(report.entries.len());
        match report.entries.get_mut(place) {
            None => report.entries.push(entry),
            Some(newer) if newer.is_pending() => *newer = entry,
            Some(_) => {}
        }
    }
    Ok(report)
}

fn decode(node: &ReadNode) -> Option<AuditEntry> {
    AuditEntry::parse(&node.data)
}
