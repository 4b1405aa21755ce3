//! The roster, which records hosts so that missing hosts are detected, and the canaries of the last rollout.
//!
//! An agent writes its own host's entry, and an operator any entry; neither holds the cluster lock.

use treekeeper_model::cluster::{ROLLOUT_PATH, ROSTER_PATH, Rollout, RosterEntry};
use treekeeper_model::{DataVersion, ZnodePath};
use treekeeper_sync::exchange::{
    Client, Kind, Mode, Multi, ReadNode, TRIES_MAX, ZkReply, ZkRequest, contended, create_directory,
    creation, refusal, update_own,
};
use treekeeper_sync::operation::{Op, OpFault};

use super::agent_locks::AgentLock;

/// The result of a change to a host's entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RosterUpdate {
    Written,
    /// The entry already has these contents.
    Unchanged,
    /// The host has no entry, or there is no roster because the cluster was never synced.
    Nothing,
}

/// Writes the entry that `change` makes of a host's entry, if it makes one. `change` also gets when the entry was
/// written, in milliseconds since 1970 by the server's clock.
pub async fn remember_host<C: Client>(
    client: &C,
    host: &str,
    mut change: impl FnMut(Option<RosterEntry>, i64) -> Option<RosterEntry>,
) -> Result<RosterUpdate, C::Error> {
    let path = entry_path(host);
    for _ in 0..TRIES_MAX {
        let old = client.get(&path).await?;
        let known = old
            .as_ref()
            .map(|old| RosterEntry::new(&old.data, old.stat.data_version()));
        let new = change(known, old.as_ref().map_or(0, |old| old.stat.mtime_ms));
        let is_written = match (old, new.map(|new| new.to_bytes())) {
            (Some(_), None) => return Ok(RosterUpdate::Unchanged),
            (None, None) => return Ok(RosterUpdate::Nothing),
            (Some(old), Some(data)) => write_entry(client, &path, data, old.stat.data_version()).await?,
            (None, Some(data)) => {
                let request = creation(&path, &data, Kind::Open(Mode::Persistent));
                match client.send(&request).await? {
                    ZkReply::Created(_) => true,
                    ZkReply::Refused(_, OpFault::NodeExists) => false,
                    ZkReply::Refused(_, OpFault::NoNode) if create_directory(client, ROSTER_PATH).await? => {
                        false
                    }
                    // `/treekeeper` is missing too: a cluster that was never synced has no roster.
                    ZkReply::Refused(_, OpFault::NoNode) => return Ok(RosterUpdate::Nothing),
                    reply => return Err(refusal(client, &request, reply)),
                }
            }
        };
        if is_written {
            return Ok(RosterUpdate::Written);
        }
    }
    Err(contended(client, "writing", &path))
}

/// Writes an entry at a data version; returns whether no other client was faster.
///
/// An agent cannot name digests that ZooKeeper hides from it in the ACL of its entry, so others replace the entry.
async fn write_entry<C: Client>(
    client: &C,
    path: &str,
    data: Vec<u8>,
    at: DataVersion,
) -> Result<bool, C::Error> {
    let denied = match client.set(path, &data, at).await {
        Err(error) if C::is_denied(&error) => error,
        written => return Ok(written?.is_some()),
    };
    let path = ZnodePath::spelled(path);
    let replacement = Multi::of_ops(vec![Op::Delete(path.clone(), at), Op::Create(path, data)]);
    match client.ask_once(&ZkRequest::Write(replacement)).await? {
        ZkReply::Applied(_) => Ok(true),
        ZkReply::Lost(_) | ZkReply::Refused(_, OpFault::BadVersion | OpFault::NoNode) => Ok(false),
        _ => Err(denied),
    }
}

/// Removes a host from the roster; returns whether it had an entry.
pub async fn forget_host<C: Client>(client: &C, host: &str) -> Result<bool, C::Error> {
    client.delete(&entry_path(host)).await
}

/// Releases the role lock that an offline host has kept from a failed or unfinished deploy.
pub async fn free_role_of<C: Client>(client: &C, host: &str) -> Result<(), C::Error> {
    let entry = client.get_permitted(&entry_path(host)).await?;
    if let Some(role) = entry.and_then(|entry| RosterEntry::new(&entry.data, DataVersion::ANY).role)
        && let Some(lock) = AgentLock::of_role(client, &role, &[host]).await?
    {
        lock.release(client).await?;
    }
    Ok(())
}

/// Removes a host from the canaries of the last rollout; returns whether it was one.
pub async fn leave_rollout<C: Client>(client: &C, host: &str) -> Result<bool, C::Error> {
    let updated = update_own(client, ROLLOUT_PATH, async |old: Option<ReadNode>| {
        let stored = Rollout::observed(old.as_ref().map(|node| &node.data[..]));
        let rollout = stored.partial().cloned().flatten();
        let Some(mut rollout) = rollout.filter(|it| it.canaries.iter().any(|name| name == host)) else {
            return Ok::<_, C::Error>((false, None));
        };
        rollout.canaries.retain(|name| name != host);
        Ok((true, Some(rollout.to_bytes())))
    });
    updated
        .await?
        .ok_or_else(|| contended(client, "writing", ROLLOUT_PATH))
}

pub(super) fn entry_path(host: &str) -> String {
    format!("{ROSTER_PATH}/{host}")
}
