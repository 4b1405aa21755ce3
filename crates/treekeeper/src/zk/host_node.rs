//! A host's own node, as its agent keeps it: ephemeral, complete from its first instant, and never taken from another.

use std::time::Duration;

use treekeeper_core::model::cluster::HostsNode;
use treekeeper_core::model::{DataVersion, Properties, ZnodePath, decode};
use treekeeper_zookeeper::{Acl, CreateMode, Error, ErrorCode, MultiWrite, OneShot};

use super::host_property::{TRIES_MAX, busy};
use super::{Session, ZkError};

/// How often the hosts' node is looked for while it isn't there.
const ABSENT_PAUSE: Duration = Duration::from_secs(5);

/// Whose a host's node is after it was asked for.
#[derive(Debug)]
pub enum Claim {
    /// This session's.
    Ours,
    /// This session's, in place of one that was left without a session: its properties.
    Replaced(Properties),
    /// Another session's, which lives.
    Taken,
}

/// Makes a host's node this session's, with these data; one that has them already is not written.
///
/// # Errors
/// No node above it, NoAuth, a lost session.
pub async fn claim_host(session: &Session, path: &ZnodePath, data: &[u8]) -> Result<Claim, ZkError> {
    let (text, client) = (path.as_str(), &session.client);
    // Everybody may write it, as the original's: operators set properties of hosts.
    let (open, mode) = (Acl::open(), CreateMode::Ephemeral);
    for _ in 0..TRIES_MAX {
        let found = session.repeat("reading", text, || client.get_data(text)).await;
        let (old, stat) = match found {
            Err(ZkError::NoNode(_)) => {
                let create = async || applied(client.create(text, data, &open, mode).await.map(drop));
                match session.repeat("creating", text, create).await? {
                    true => return Ok(Claim::Ours),
                    false => continue,
                }
            }
            found => found?,
        };
        match stat.ephemeral_owner {
            owner if owner == session.id() => {
                let write = async || applied(client.set_data(text, data, stat.version).await.map(drop));
                if old == data || session.repeat("writing", text, write).await? {
                    return Ok(Claim::Ours);
                }
            }
            0 => {
                let replace = async || {
                    let mut writer = MultiWrite::new(client);
                    writer.delete(text, stat.version);
                    writer.create(text, data, &open, mode);
                    applied(writer.send().await.map(drop).map_err(Error::from))
                };
                if session.repeat("replacing", text, replace).await? {
                    return Ok(Claim::Replaced(decode(&old).into_properties()));
                }
            }
            _ => return Ok(Claim::Taken),
        }
    }
    Err(busy("creating", text))
}

/// Returns whether a write was applied, false if another client was faster: then the node is read again.
fn applied(written: Result<(), Error>) -> Result<bool, Error> {
    match written {
        Ok(()) => Ok(true),
        Err(Error::Server(ErrorCode::BadVersion | ErrorCode::NoNode | ErrorCode::NodeExists)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Returns whether this session still has the host's node.
///
/// # Errors
/// A lost session.
pub async fn has_host(session: &Session, path: &ZnodePath) -> Result<bool, ZkError> {
    let stat = session.presence(path.as_str()).await?.stat();
    Ok(stat.is_some_and(|stat| stat.ephemeral_owner == session.id()))
}

/// Returns whether the hosts' node has not been written since it had this data version.
///
/// # Errors
/// A lost session.
pub async fn is_asked_for(session: &Session, hosts: &ZnodePath, at: DataVersion) -> Result<bool, ZkError> {
    let stat = session.presence(hosts.as_str()).await?.stat();
    Ok(stat.is_some_and(|stat| stat.version == at.0))
}

/// Something that ends when the hosts' node is written, created or deleted.
pub struct HostsChange(Option<OneShot>);

impl HostsChange {
    /// Waits for it.
    pub async fn wait(self) {
        match self.0 {
            Some(watcher) => watcher.fired().await,
            None => tokio::time::sleep(ABSENT_PAUSE).await,
        }
    }
}

/// Reads the hosts' node, and watches its data from that moment on.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn watch_hosts(
    session: &Session,
    path: &ZnodePath,
) -> Result<(Option<HostsNode>, HostsChange), ZkError> {
    let text = path.as_str();
    let read = || session.client.watch_data(text);
    match session.repeat("reading", text, read).await {
        Ok((data, stat, watcher)) => {
            let node = HostsNode::new(&data, DataVersion(stat.version));
            Ok((Some(node), HostsChange(Some(watcher))))
        }
        Err(ZkError::NoNode(_)) => Ok((None, HostsChange(None))),
        Err(error) => Err(error),
    }
}
