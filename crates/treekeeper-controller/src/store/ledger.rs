//! Reads and writes of a cluster's ledger, which holds its verdicts and approvals.

use treekeeper_model::Problem;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::history::{self, Entry, HISTORY_PATH};
use treekeeper_promotion::{FailedChange, Ledger, VerdictState};
use treekeeper_sync::operation::Depth;

use super::{follow_ups, records};
use crate::connection::ClusterClient;
use crate::service::Service;

/// Reads a cluster and its ledger, and writes nothing.
///
/// # Errors
/// Fails on invalid data, NoAuth or a lost session.
pub async fn read(session: &impl ClusterClient) -> Result<(Ledger, ClusterReading), Problem> {
    let records = records::read(session).await?;
    current(session, records.ledger.known()?.as_deref()).await
}

/// Records the cluster's commit in its ledger, applies `change`, and stores the result if it differs.
///
/// # Errors
/// Fails like [`read`], or if every attempt conflicts with another client.
pub async fn update(
    session: &impl ClusterClient,
    change: impl Fn(&mut Ledger, &ClusterReading),
) -> Result<(Ledger, ClusterReading), Problem> {
    update_with(session, async |ledger, cluster| change(ledger, cluster)).await
}

/// Like [`update`], and stores a failure together with the commits behind it, so that no report of it lacks them.
pub(crate) async fn update_verdicts(
    service: &impl Service,
    session: &impl ClusterClient,
    change: impl Fn(&mut Ledger, &ClusterReading),
) -> Result<(Ledger, ClusterReading), Problem> {
    update_with(session, async |ledger, cluster| {
        change(ledger, cluster);
        if let Some((since, failed)) = ledger.failed_range()
            && failed.change.is_none()
        {
            let found = service.failed_change(since, &failed.commit).await;
            let found = found.unwrap_or_else(|| FailedChange::unknown(since, &failed.commit));
            ledger.note_change(found);
        }
    })
    .await
}

async fn update_with(
    session: &impl ClusterClient,
    change: impl AsyncFn(&mut Ledger, &ClusterReading),
) -> Result<(Ledger, ClusterReading), Problem> {
    records::replace(session, async |stored: Option<&Ledger>| {
        let (mut ledger, cluster) = current(session, stored).await?;
        change(&mut ledger, &cluster).await;
        Ok(((ledger.clone(), cluster), Some(ledger)))
    })
    .await
}

/// Reads the cluster, and brings a stored ledger up to date with its commit and its owed steps.
async fn current(
    session: &impl ClusterClient,
    stored: Option<&Ledger>,
) -> Result<(Ledger, ClusterReading), Problem> {
    let cluster = session.read_cluster(Depth::Permitted).await?;
    let mut ledger = followed(session, stored, &cluster).await?;
    if ledger
        .current_verdict()
        .is_some_and(|it| it.state == VerdictState::Watching)
    {
        ledger.note_follow_ups(&follow_ups::read(session, cluster.own_names.as_deref()).await?);
    }
    Ok((ledger, cluster))
}

/// Returns a stored ledger with the cluster's commit recorded in it.
///
/// The ledger must have been read before the cluster. Against an older read of the cluster, its newest commit would
/// seem rolled back.
pub(crate) async fn followed(
    session: &impl ClusterClient,
    stored: Option<&Ledger>,
    cluster: &ClusterReading,
) -> Result<Ledger, Problem> {
    let mut ledger = stored.map_or_else(|| Ledger::first(cluster), Ledger::clone);

    // The digest of a tree does not cover ACLs, so only the history shows whether a deployment changed any.
    let is_deployed = ledger
        .unrecorded(cluster)
        .is_some_and(|new| Some(new) == cluster.deployed());
    let entry = match cluster.history.iter().flatten().next_back() {
        Some(number) if is_deployed => {
            session
                .get_permitted(&format!("{HISTORY_PATH}/{}", history::name(*number)))
                .await?
        }
        _ => None,
    };
    let has_changed_acls =
        entry.is_some_and(|node| Entry::read(&node.data).is_ok_and(|entry| entry.acls > 0));

    ledger.follow(cluster, has_changed_acls, session.time());
    Ok(ledger)
}
