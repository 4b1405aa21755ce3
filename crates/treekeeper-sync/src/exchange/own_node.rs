//! Writes of treekeeper's small znodes outside a sync: requests, pauses, heals, the outbox and the audit log.

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::OWN_PATH;

use super::client::{Client, ReadNode, creation};
use super::{Fault, Kind, Mode, NewNode, ZkReply, ZkRequest, refusal};
use crate::operation::OpFault;

/// The most attempts of an update while other clients write the same znode.
pub const UPDATE_TRIES_MAX: usize = 8;

/// Updates a znode by compare-and-set. `change` gets the znode, if it exists, and returns a result with the data to
/// write, if any; it is called again if another client writes first.
///
/// Returns `None` after [`UPDATE_TRIES_MAX`] conflicts.
pub async fn update_own<C: Client, T, E: From<C::Error>>(
    client: &C,
    path: &str,
    mut change: impl AsyncFnMut(Option<ReadNode>) -> Result<(T, Option<Vec<u8>>), E>,
) -> Result<Option<T>, E> {
    for _ in 0..UPDATE_TRIES_MAX {
        let old = client.get(path).await?;
        let version = old.as_ref().map(|node| node.stat.data_version());
        let (result, data) = change(old).await?;
        let is_done = match (data, version) {
            (None, _) => true,
            (Some(data), Some(at)) => client.set(path, &data, at).await?.is_some(),
            (Some(data), None) => create_own(client, path, &data).await?,
        };
        if is_done {
            return Ok(Some(result));
        }
    }
    Ok(None)
}

/// Creates a persistent znode below `/treekeeper`, with its missing parents; returns whether it was absent.
pub async fn create_own<C: Client>(client: &C, path: &str, data: &[u8]) -> Result<bool, C::Error> {
    let created = create_below_own(client, path, data, Mode::Persistent).await?;
    Ok(created.is_some())
}

/// Creates a znode with its missing parents and returns its path; `None` if it exists. After a broken connection, a
/// sequential one may exist twice.
pub async fn create_below_own<C: Client>(
    client: &C,
    path: &str,
    data: &[u8],
    mode: Mode,
) -> Result<Option<ZnodePath>, C::Error> {
    let request = creation(path, data, Kind::Own(mode));
    match client.send(&request).await? {
        ZkReply::Created(created) => return Ok(Some(created.path)),
        ZkReply::Refused(_, OpFault::NodeExists) => return Ok(None),
        ZkReply::Refused(_, OpFault::NoNode) => {}
        reply => return Err(refusal(client, &request, reply)),
    }
    let parent = path.rsplit_once('/').map_or(OWN_PATH, |(parent, _)| parent);
    for directory in [OWN_PATH, parent] {
        if !create_directory(client, directory).await? {
            return Err(client.error_of(Fault::NoChroot));
        }
    }
    client.create(path, data, Kind::Own(mode)).await
}

/// Creates one of treekeeper's directories unless it exists; returns false if its parent is missing.
pub async fn create_directory<C: Client>(client: &C, path: &str) -> Result<bool, C::Error> {
    let request = ZkRequest::Create(NewNode::Persistent(ZnodePath::spelled(path), b"{}".to_vec()));
    match client.send(&request).await? {
        ZkReply::Created(_) | ZkReply::Refused(_, OpFault::NodeExists) => Ok(true),
        ZkReply::Refused(_, OpFault::NoNode) => Ok(false),
        reply => Err(refusal(client, &request, reply)),
    }
}
