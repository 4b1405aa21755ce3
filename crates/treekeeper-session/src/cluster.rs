//! Reads `/hosts` and treekeeper's state.

use treekeeper_model::cluster::{ClusterReading, STATE_PATH, StateReading};
use treekeeper_model::{DataVersion, Observed, SecretPaths, Zxid};
use treekeeper_sync::exchange;
use treekeeper_sync::operation::Depth;

use super::{Session, ZkError};

/// Reads `/hosts` and the state in one round trip, and the hosts, if requested and there are any, in one
/// more.
///
/// # Errors
/// NoAuth on one of them, a missing chroot, a lost session, the request deadline.
pub async fn read_cluster(session: &Session, depth: Depth) -> Result<ClusterReading, ZkError> {
    let mut reading = exchange::read_cluster(session, depth, &session.hosts).await?;
    if let Some(host_records) = &mut reading.host_records {
        for host in &*session.listed_hosts {
            host_records.add_listed(host);
        }
    }
    Ok(reading)
}

/// Returns the znodes that the state lists as holding decrypted data; all, if it is unreadable.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn decrypted(session: &Session) -> Result<SecretPaths, ZkError> {
    Ok(decrypted_below(session, "")
        .await?
        .unwrap_or_else(SecretPaths::everything))
}

/// Returns the znodes with decrypted data that the state below a chroot lists, relative to that chroot; `None` if that
/// state exists and cannot be read.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn decrypted_below(session: &Session, chroot: &str) -> Result<Option<SecretPaths>, ZkError> {
    match state_below(session, chroot).await {
        Ok(Observed::Unreadable { .. }) | Err(ZkError::Denied { .. }) => Ok(None),
        Ok(state) => Ok(Some(state.decrypted())),
        Err(ZkError::NoNode(_)) => Ok(Some(SecretPaths::default())),
        Err(error) => Err(error),
    }
}

/// Returns the layers of the last sync, joined by colons; `None` if the state has none or cannot be read.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn synced_layers(session: &Session) -> Result<Option<String>, ZkError> {
    let reading = match state_below(session, "").await {
        Err(ZkError::NoNode(_) | ZkError::Denied { .. }) => return Ok(None),
        reading => reading?,
    };
    let meaning = reading.state().and_then(|state| state.meaning.as_ref());
    Ok(meaning.map(|meaning| meaning.path.clone()))
}

/// Reads the state alone, which needs no permission on `/hosts`.
async fn state_below(session: &Session, chroot: &str) -> Result<StateReading, ZkError> {
    let path = format!("{chroot}{STATE_PATH}");
    let (data, _) = session.read_data(&path).await?;
    Ok(StateReading::new(&data, DataVersion(0), Zxid(0)))
}
