//! Treekeeper's own small nodes that no sync writes: requests, pauses, the outbox, and who leads.
//!
//! None of them is in the managed tree, and none says what was deployed.

use treekeeper_core::model::DataVersion;
use treekeeper_core::model::cluster::OWN_PATH;
use treekeeper_core::reconciler::Role;
use treekeeper_core::reconciler::election::{self, LEADER_PATH};
use treekeeper_zookeeper::{CreateMode, Error, ErrorCode};

use super::{Session, ZkError};

/// One of treekeeper's own nodes as it was read.
#[derive(Clone, Debug)]
pub struct OwnNode {
    pub data: Vec<u8>,
    /// The data version that a write must expect.
    pub version: DataVersion,
    /// When it was created, in milliseconds since 1970 by the server's clock.
    pub created_ms: i64,
}

/// Reads one of treekeeper's own nodes; `None` if it isn't there.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn read_own(session: &Session, path: &str) -> Result<Option<OwnNode>, ZkError> {
    let read = || session.client.get_data(path);
    match session.repeat("reading", path, read).await {
        Ok((data, stat)) => Ok(Some(OwnNode {
            data,
            version: DataVersion(stat.version),
            created_ms: stat.ctime,
        })),
        Err(ZkError::NoNode(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the names below one of treekeeper's own nodes; none if it isn't there.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn list_own(session: &Session, path: &str) -> Result<Vec<String>, ZkError> {
    let list = || session.client.get_children(path);
    match session.repeat("listing", path, list).await {
        Err(ZkError::NoNode(_)) => Ok(Vec::new()),
        listed => listed,
    }
}

/// Creates a node below treekeeper's own, and what is missing above it; returns whether it was absent.
///
/// # Errors
/// NoAuth, a missing chroot, a lost session, the request deadline.
pub async fn create_own(session: &Session, path: &str, data: &[u8]) -> Result<bool, ZkError> {
    match session.create_absent(path, data).await {
        Err(ZkError::NoNode(_)) => {}
        created => return created,
    }
    create_parents(session, path).await?;
    session.create_absent(path, data).await
}

async fn create_parents(session: &Session, path: &str) -> Result<(), ZkError> {
    let parent = path.rsplit_once('/').map_or(OWN_PATH, |(parent, _)| parent);
    for path in [OWN_PATH, parent] {
        match session.create_absent(path, b"{}").await {
            Err(ZkError::NoNode(_)) if !session.chroot().is_empty() => {
                return Err(ZkError::NoChroot(session.chroot().to_owned()));
            }
            created => created?,
        };
    }
    Ok(())
}

/// Writes a node at the data version that was read; returns whether nobody else was faster.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn write_own(
    session: &Session,
    path: &str,
    data: &[u8],
    version: DataVersion,
) -> Result<bool, ZkError> {
    let write = || async {
        match session.client.set_data(path, data, version.0).await {
            Ok(_) => Ok(true),
            Err(Error::Server(ErrorCode::BadVersion | ErrorCode::NoNode)) => Ok(false),
            Err(error) => Err(error),
        }
    };
    session.repeat("writing", path, write).await
}

/// Writes a node whatever it holds, or creates it.
///
/// # Errors
/// See [`create_own`].
pub async fn put_own(session: &Session, path: &str, data: &[u8]) -> Result<(), ZkError> {
    if !write_own(session, path, data, DataVersion::ANY).await? {
        create_own(session, path, data).await?;
    }
    Ok(())
}

/// Deletes a node; one that is gone is fine.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn delete_own(session: &Session, path: &str) -> Result<(), ZkError> {
    let delete = || async {
        match session.client.delete(path, -1).await {
            Ok(()) | Err(Error::Server(ErrorCode::NoNode)) => Ok(()),
            Err(error) => Err(error),
        }
    };
    session.repeat("deleting", path, delete).await
}

/// What an election came to.
#[derive(Clone, Debug)]
pub struct Elected {
    pub role: Role,
    /// What the leader says of itself; not safe to print.
    pub leader: Vec<u8>,
    /// When the leader's candidate was created, in milliseconds since 1970 by the server's clock.
    pub since_ms: i64,
}

/// Returns who leads; `data` says who we are. Our candidate is created if this session has none, and goes with it.
///
/// # Errors
/// NoAuth, a missing chroot, a lost session, the request deadline.
pub async fn elect(session: &Session, data: &[u8]) -> Result<Elected, ZkError> {
    let mut names = list_own(session, LEADER_PATH).await?;
    if election::role(&names, session.id()).is_none() {
        let path = format!("{LEADER_PATH}/{}", election::candidate(session.id()));
        create_sequential(session, &path, data, CreateMode::EphemeralSequential).await?;
        names = list_own(session, LEADER_PATH).await?;
    }
    let leader = match election::first(&names) {
        Some(first) => read_own(session, &format!("{LEADER_PATH}/{first}")).await?,
        None => None,
    };
    Ok(Elected {
        // A candidate that somebody has deleted already is none.
        role: election::role(&names, session.id()).unwrap_or(Role::Standby),
        since_ms: leader.as_ref().map_or(0, |leader| leader.created_ms),
        leader: leader.map(|leader| leader.data).unwrap_or_default(),
    })
}

/// Creates a node whose name the server completes, and what is missing above it; returns its path. After a broken
/// connection it may exist twice.
pub(super) async fn create_sequential(
    session: &Session,
    path: &str,
    data: &[u8],
    mode: CreateMode,
) -> Result<String, ZkError> {
    let create = || async {
        let acls = session.new_acls([]).await?;
        session
            .client
            .create(path, data, &acls.own, mode)
            .await
            .map(|created| created.path)
    };
    match session.repeat("creating", path, create).await {
        Err(ZkError::NoNode(_)) => create_parents(session, path).await?,
        created => return created,
    }
    session.repeat("creating", path, create).await
}
