//! The roster: what treekeeper remembers of hosts, so that one that is gone is missed.
//!
//! An agent writes its own host's node, an operator what he says of any; nobody holds the lock for that.

use treekeeper_core::model::cluster::{Enrolment, ROSTER_PATH};
use treekeeper_core::model::{DataVersion, ZnodePath};
use treekeeper_zookeeper::{Acl, CreateMode, Error, ErrorCode};

use super::host_property::{TRIES_MAX, busy};
use super::{Session, ZkError};

/// What became of a change to what is remembered of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remembered {
    Written,
    /// It says that already.
    Unchanged,
    /// Nothing is remembered of the host, or of any: the cluster was never synced.
    Nothing,
}

/// Writes what `change` makes of what is remembered of a host, if it makes anything; it also gets when that was written,
/// in milliseconds since 1970 by the server's clock.
///
/// # Errors
/// NoAuth, a lost session, others who keep writing there.
pub async fn remember_host(
    session: &Session,
    host: &str,
    mut change: impl FnMut(Option<Enrolment>, i64) -> Option<Enrolment>,
) -> Result<Remembered, ZkError> {
    let path = ZnodePath::fixed(ROSTER_PATH).join(host);
    let (text, client) = (path.as_str(), &session.client);
    // As the hosts' own nodes: agents have no identity of their own.
    let open = Acl::open();
    for _ in 0..TRIES_MAX {
        let read = session.repeat("reading", text, || client.get_data(text)).await;
        let (old, since_ms) = match read {
            Ok((data, stat)) => (Some(Enrolment::new(&data, DataVersion(stat.version))), stat.mtime),
            Err(ZkError::NoNode(_)) => (None, 0),
            Err(error) => return Err(error),
        };
        let version = old.as_ref().and_then(|old| old.data_version);
        let Some(new) = change(old, since_ms) else {
            return Ok(match version {
                Some(_) => Remembered::Unchanged,
                None => Remembered::Nothing,
            });
        };
        let data = new.to_bytes();
        let write = async || match version {
            Some(version) => client.set_data(text, &data, version.0).await.map(drop),
            None => client
                .create(text, &data, &open, CreateMode::Persistent)
                .await
                .map(drop),
        };
        let written = session
            .repeat("writing", text, || async {
                match write().await {
                    Err(
                        error @ Error::Server(
                            ErrorCode::BadVersion | ErrorCode::NodeExists | ErrorCode::NoNode,
                        ),
                    ) => Ok(Some(error)),
                    written => written.map(|()| None),
                }
            })
            .await?;
        match written {
            None => return Ok(Remembered::Written),
            Some(Error::Server(ErrorCode::NoNode)) if version.is_none() => {
                match session.create_absent(ROSTER_PATH, b"{}").await {
                    Err(ZkError::NoNode(_)) => return Ok(Remembered::Nothing),
                    made => made.map(drop)?,
                }
            }
            Some(_) => {}
        }
    }
    Err(busy("writing", text))
}

/// Forgets a host; returns whether it was remembered.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn forget_host(session: &Session, host: &str) -> Result<bool, ZkError> {
    let path = ZnodePath::fixed(ROSTER_PATH).join(host);
    let text = path.as_str();
    let delete = || session.client.delete(text, -1);
    match session.repeat("deleting", text, delete).await {
        Ok(()) => Ok(true),
        Err(ZkError::NoNode(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
