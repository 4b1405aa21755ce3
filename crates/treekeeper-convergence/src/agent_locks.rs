//! The locks between deploying hosts, compatible with zc.zkdeployment's agents. A lock below `/agent-locks` admits one
//! host at a time. A lock below `/role-locks` admits one host of a role, which keeps the lock if it fails.

use serde::{Deserialize, Serialize};
use treekeeper_model::ZnodePath;
use treekeeper_model::lock_queue::{AGENT_LOCKS, Queue, ROLE_LOCKS};
use treekeeper_sync::exchange::{
    Client, Found, Kind, Mode, TRIES_MAX, ZkReply, contended, creation, refusal,
};

use super::host_node::owns;

/// The prefix of a lock's slot directory; the name of the lock's queue begins with a comma. The slot is a persistent
/// znode that names the deploying host and a time limit, so that the lock outlives the host's session.
const HELD: &str = "held";
/// The prefix of a role's candidates.
const ROLE_PREFIX: &str = "lr-";

/// A candidate in the queue of a lock: the first one holds it.
#[derive(Debug)]
pub(crate) struct AgentLock {
    directory: String,
    name: String,
    /// Whether the candidate is left over from a deploy that failed or was killed.
    pub is_leftover: bool,
}

/// A candidate's position.
pub(crate) enum Position<W> {
    First,
    /// Behind this candidate, which is watched.
    Behind(String, W),
    /// The candidate was deleted.
    Deleted,
}

/// The data of a role's candidate.
#[derive(Debug, Serialize, Deserialize)]
struct Requestor {
    /// The name of the host's node.
    requestor: String,
    /// The machine's name.
    hostname: String,
}

impl AgentLock {
    /// Queues for the lock of a path, such as `/shop`.
    pub async fn enter<C: Client>(
        client: &C,
        of: &ZnodePath,
        host: &str,
        machine: &str,
    ) -> Result<AgentLock, C::Error> {
        let directory = queue_of(of);
        for path in [AGENT_LOCKS, &directory] {
            // A server checks the CREATE permission before it checks whether the znode exists.
            if client.stat(path).await?.is_none() {
                client.create(path, b"", Kind::Open(Mode::Persistent)).await?;
            }
        }

        // The candidate is named as in kazoo's lock recipe, for compatibility with zc.zkdeployment.
        let id = format!("{:032x}", client.id());
        let prefix = format!("{directory}/{}", Queue::Kazoo.prefix(&id));
        let data = format!("{machine} ({host})");
        for _ in 0..TRIES_MAX {
            let mut name = queue(client, &prefix, data.as_bytes(), Mode::EphemeralSequential).await?;
            if name.is_none() {
                // The reply was lost, but the candidate may exist: its name begins with our session id.
                name = client
                    .children(&directory)
                    .await?
                    .into_iter()
                    .find(|name| name.starts_with(&id));
            }
            if let Some(name) = name {
                return Ok(AgentLock {
                    directory,
                    name,
                    is_leftover: false,
                });
            }
        }
        Err(contended(client, "creating", &prefix))
    }

    /// Queues for the lock of a role; returns `None` if the role has no queue. A host that failed still holds it.
    pub async fn enter_role<C: Client>(
        client: &C,
        role: &str,
        host: &str,
        machine: &str,
    ) -> Result<Option<AgentLock>, C::Error> {
        let directory = format!("{ROLE_LOCKS}/{role}");
        if client.stat(&directory).await?.is_none() {
            return Ok(None);
        }

        let us = Requestor {
            requestor: host.to_owned(),
            hostname: machine.to_owned(),
        };
        let data = serde_json::to_vec(&us).unwrap_or_default();
        let prefix = format!("{directory}/{ROLE_PREFIX}");
        for attempt in 0..TRIES_MAX {
            // A candidate may be left from a failed deploy, or from an attempt whose reply was lost.
            if let Some(lock) = AgentLock::of_role(client, role, &[host]).await? {
                return Ok(Some(AgentLock {
                    is_leftover: attempt == 0,
                    ..lock
                }));
            }
            if let Some(name) = queue(client, &prefix, &data, Mode::PersistentSequential).await? {
                return Ok(Some(AgentLock {
                    directory,
                    name,
                    is_leftover: false,
                }));
            }
        }
        Err(contended(client, "creating", &prefix))
    }

    /// Returns the first candidate that one of these hosts has in the queue of a role.
    pub async fn of_role<C: Client>(
        client: &C,
        role: &str,
        hosts: &[&str],
    ) -> Result<Option<AgentLock>, C::Error> {
        let directory = format!("{ROLE_LOCKS}/{role}");
        for name in candidates(client, &directory).await? {
            // We can read our own candidates.
            let node = client.get_permitted(&format!("{directory}/{name}")).await?;
            let found = node.and_then(|node| serde_json::from_slice::<Requestor>(&node.data).ok());
            if found.is_some_and(|found| hosts.contains(&found.requestor.as_str())) {
                return Ok(Some(AgentLock {
                    directory,
                    name,
                    is_leftover: true,
                }));
            }
        }
        Ok(None)
    }

    /// Returns the candidate's position in the queue.
    pub async fn position<C: Client>(&self, client: &C) -> Result<Position<C::Watch>, C::Error> {
        loop {
            let names = candidates(client, &self.directory).await?;
            let before = match names.iter().position(|name| *name == self.name) {
                None => return Ok(Position::Deleted),
                Some(0) => return Ok(Position::First),
                Some(place) => format!("{}/{}", self.directory, names[place - 1]),
            };
            let (found, watch) = client.watch(&before).await?;
            if !matches!(found, Found::Absent) {
                return Ok(Position::Behind(before, watch));
            }
        }
    }

    /// Releases the lock.
    pub async fn release<C: Client>(self, client: &C) -> Result<(), C::Error> {
        client
            .delete(&format!("{}/{}", self.directory, self.name))
            .await
            .map(drop)
    }
}

/// Releases the candidates that a killed agent left in the queue of a path's lock, on the resumed session.
pub(crate) async fn release_leftovers<C: Client>(client: &C, of: &ZnodePath) -> Result<(), C::Error> {
    let directory = queue_of(of);
    for name in client.children(&directory).await? {
        let path = format!("{directory}/{name}");
        if owns(client, &path).await? {
            client.delete(&path).await?;
        }
    }
    Ok(())
}

/// Returns the directory of the slot that outlives the session of the holder of this path's lock.
pub(crate) fn slot_directory(of: &ZnodePath) -> ZnodePath {
    ZnodePath::fixed(AGENT_LOCKS).join(&format!("{HELD}{}", of.as_str().replace('/', ",")))
}

/// Returns the directories of the slots of all locks, as far as they may be listed.
pub(crate) async fn slot_directories<C: Client>(client: &C) -> Result<Vec<ZnodePath>, C::Error> {
    let names = match client.children(AGENT_LOCKS).await {
        Err(error) if C::is_denied(&error) => Vec::new(),
        names => names?,
    };
    let names = names.iter().filter(|name| name.starts_with(HELD));
    Ok(names
        .map(|name| ZnodePath::fixed(AGENT_LOCKS).join(name))
        .collect())
}

fn queue_of(path: &ZnodePath) -> String {
    format!("{AGENT_LOCKS}/{}", path.as_str().replace('/', ","))
}

/// Creates a candidate and returns its name; `None` if the reply was lost. A repeated request could leave a second
/// candidate, which nobody would release.
async fn queue<C: Client>(
    client: &C,
    prefix: &str,
    data: &[u8],
    mode: Mode,
) -> Result<Option<String>, C::Error> {
    let request = creation(prefix, data, Kind::Open(mode));
    match client.ask_once(&request).await? {
        ZkReply::Created(created) => Ok(Some(created.path.name().to_owned())),
        ZkReply::Lost(_) => Ok(None),
        reply => Err(refusal(client, &request, reply)),
    }
}

/// Returns the candidates of a queue, the holder first.
async fn candidates<C: Client>(client: &C, directory: &str) -> Result<Vec<String>, C::Error> {
    let mut names = client.children(directory).await?;
    if directory.starts_with(AGENT_LOCKS) {
        return Ok(Queue::Kazoo.sorted(names));
    }
    names.retain(|name| name.starts_with(ROLE_PREFIX));
    names.sort();
    Ok(names)
}
