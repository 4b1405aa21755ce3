//! The locks between hosts that deploy, as the original's agents take them: below `/agent-locks` one host at a time, and
//! below `/role-locks` one of a role, which keeps its lock if it fails.

use serde::{Deserialize, Serialize};
use treekeeper_core::model::ZnodePath;
use treekeeper_core::model::lock_queue::Queue;
use treekeeper_zookeeper::{Acl, CreateMode, Error, ErrorCode};

use super::node_watch::{NodeWatch, watch_node};
use super::session::Presence;
use super::{Session, ZkError};

const LOCKS: &str = "/agent-locks";
/// Begins the name of a lock's directory of slots; the name of its queue begins with a comma.
const HELD: &str = "held";
const ROLES: &str = "/role-locks";
/// What the candidates of a role begin with.
const ROLE_PREFIX: &str = "lr-";

/// A place in the queue of a lock: the first one holds it.
#[derive(Debug)]
pub struct AgentLock {
    directory: String,
    name: String,
    queue: Kind,
    /// Whether the host had it before it asked: it has failed, or was killed.
    pub is_left: bool,
}

/// How candidates are sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Shared,
    Role,
}

/// Who wants a role's lock.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Requestor {
    /// The name of the host's node.
    requestor: String,
    /// The machine's name.
    hostname: String,
}

impl AgentLock {
    /// Queues for the lock of a path, such as `/shop`.
    ///
    /// # Errors
    /// NoAuth, a lost session.
    pub async fn enter(
        session: &Session,
        of: &ZnodePath,
        host: &str,
        machine: &str,
    ) -> Result<AgentLock, ZkError> {
        let directory = queue_of(of);
        for path in [LOCKS, &directory] {
            create(session, path, b"", CreateMode::Persistent).await?;
        }
        let id = uuid::Uuid::new_v4().simple().to_string();
        let prefix = format!("{directory}/{}", Queue::Kazoo.prefix(&id));
        let data = format!("{machine} ({host})");
        let name = loop {
            // A reply may be lost, and the candidate be there.
            let names = children(session, &directory).await?;
            if let Some(name) = names.into_iter().find(|name| name.starts_with(&id)) {
                break name;
            }
            create(session, &prefix, data.as_bytes(), CreateMode::EphemeralSequential).await?;
        };
        Ok(AgentLock {
            directory,
            name,
            queue: Kind::Shared,
            is_left: false,
        })
    }

    /// Releases what a killed agent has left in the queue of a path's lock, on the session that this one continues.
    ///
    /// # Errors
    /// NoAuth, a lost session.
    pub async fn release_left(session: &Session, of: &ZnodePath) -> Result<(), ZkError> {
        let directory = queue_of(of);
        for name in children(session, &directory).await? {
            let lock = AgentLock {
                directory: directory.clone(),
                name,
                queue: Kind::Shared,
                is_left: true,
            };
            let stat = session.presence(&lock.path()).await?.stat();
            if stat.is_some_and(|stat| stat.ephemeral_owner == session.id()) {
                lock.release(session).await?;
            }
        }
        Ok(())
    }

    /// Returns the directory of the slot that outlives the session of the holder of this path's lock.
    pub fn slot_directory(of: &ZnodePath) -> ZnodePath {
        ZnodePath::fixed(LOCKS).join(&format!("{HELD}{}", of.as_str().replace('/', ",")))
    }

    /// Queues for the lock of a role; returns `None` if nobody controls that role.
    ///
    /// A host that failed still holds it, and goes on at once.
    ///
    /// # Errors
    /// NoAuth, a lost session.
    pub async fn enter_role(
        session: &Session,
        role: &str,
        host: &str,
        machine: &str,
    ) -> Result<Option<AgentLock>, ZkError> {
        let directory = format!("{ROLES}/{role}");
        if session.presence(&directory).await? == Presence::Absent {
            return Ok(None);
        }
        let left = AgentLock::of_role(session, role, host).await?;
        if left.is_some() {
            return Ok(left);
        }
        let us = Requestor {
            requestor: host.to_owned(),
            hostname: machine.to_owned(),
        };
        let data = serde_json::to_vec(&us).unwrap_or_default();
        loop {
            create(
                session,
                &format!("{directory}/{ROLE_PREFIX}"),
                &data,
                CreateMode::PersistentSequential,
            )
            .await?;
            if let Some(lock) = AgentLock::of_role(session, role, host).await? {
                return Ok(Some(AgentLock {
                    is_left: false,
                    ..lock
                }));
            }
        }
    }

    /// Returns the lock of a role that a host has, or waits for.
    ///
    /// # Errors
    /// NoAuth, a lost session.
    pub async fn of_role(session: &Session, role: &str, host: &str) -> Result<Option<AgentLock>, ZkError> {
        let directory = format!("{ROLES}/{role}");
        let name = candidate_of(session, &directory, host).await?;
        Ok(name.map(|name| AgentLock {
            directory,
            name,
            queue: Kind::Role,
            is_left: true,
        }))
    }

    /// Returns who is before this host, with a watch on it; `None` if this host holds the lock.
    ///
    /// # Errors
    /// A candidate that somebody has deleted, a lost session.
    pub async fn before(&self, session: &Session) -> Result<Option<(String, NodeWatch)>, ZkError> {
        loop {
            let names = children(session, &self.directory).await?;
            let names = match self.queue {
                Kind::Shared => Queue::Kazoo.sorted(names),
                Kind::Role => by_sequence(names),
            };
            let before = match names.iter().position(|name| *name == self.name) {
                None => return Err(ZkError::NoNode(self.path())),
                Some(0) => return Ok(None),
                Some(place) => format!("{}/{}", self.directory, names[place - 1]),
            };
            if let (watch, true) = watch_node(session, &before).await? {
                return Ok(Some((before, watch)));
            }
        }
    }

    /// Lets the next host go on.
    ///
    /// # Errors
    /// A lost session, which ends all but the lock of a role.
    pub async fn release(self, session: &Session) -> Result<(), ZkError> {
        let path = self.path();
        let delete = || session.client.delete(&path, -1);
        match session.repeat("deleting", &path, delete).await {
            Err(ZkError::NoNode(_)) => Ok(()),
            deleted => deleted,
        }
    }

    fn path(&self) -> String {
        format!("{}/{}", self.directory, self.name)
    }
}

fn queue_of(path: &ZnodePath) -> String {
    format!("{LOCKS}/{}", path.as_str().replace('/', ","))
}

/// Returns the directories of the slots of all locks, as far as they may be listed.
pub(super) async fn slot_directories(session: &Session) -> Result<Vec<ZnodePath>, ZkError> {
    let names = match children(session, LOCKS).await {
        Err(ZkError::Denied { .. }) => Vec::new(),
        names => names?,
    };
    let names = names.iter().filter(|name| name.starts_with(HELD));
    Ok(names.map(|name| ZnodePath::fixed(LOCKS).join(name)).collect())
}

/// Returns the candidates of a role, first the holder.
fn by_sequence(mut names: Vec<String>) -> Vec<String> {
    names.retain(|name| name.starts_with(ROLE_PREFIX));
    names.sort();
    names
}

/// Returns the name of the host's own candidate.
async fn candidate_of(session: &Session, directory: &str, host: &str) -> Result<Option<String>, ZkError> {
    for name in by_sequence(children(session, directory).await?) {
        let path = format!("{directory}/{name}");
        let read = session
            .repeat("reading", &path, || session.client.get_data(&path))
            .await;
        let data = match read {
            // Our own candidates are open.
            Err(ZkError::NoNode(_) | ZkError::Denied { .. }) => continue,
            read => read?.0,
        };
        if serde_json::from_slice::<Requestor>(&data).is_ok_and(|found| found.requestor == host) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Returns the names below a znode; none if it isn't there.
async fn children(session: &Session, directory: &str) -> Result<Vec<String>, ZkError> {
    let list = || session.client.get_children(directory);
    match session.repeat("listing", directory, list).await {
        Err(ZkError::NoNode(_)) => Ok(Vec::new()),
        names => names,
    }
}

/// Creates a node, or finds it there.
pub(super) async fn create(
    session: &Session,
    path: &str,
    data: &[u8],
    mode: CreateMode,
) -> Result<(), ZkError> {
    let create = async || match session.client.create(path, data, &Acl::open(), mode).await {
        Err(Error::Server(ErrorCode::NodeExists)) => Ok(()),
        created => created.map(drop),
    };
    session.repeat("creating", path, create).await
}
