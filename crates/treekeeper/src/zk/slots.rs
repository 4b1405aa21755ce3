//! What an agent reads and holds before it deploys: the rollout, its canaries, and a slot.
//!
//! A slot is no ephemeral znode: a deploy runs on when its session ends. For the same reason the holder of an agent lock
//! also takes the one slot of that lock.

use std::time::Duration;

use treekeeper_core::convergence::rollout::{self, Canary};
use treekeeper_core::convergence::slot::{self, Held, Holder};
use treekeeper_core::model::cluster::{Fleet, OWN_PATH, ROLLOUT_PATH, ROSTER_PATH, Rollout, SLOTS_PATH};
use treekeeper_core::model::{ClusterVersion, ZnodePath};
use treekeeper_core::operation::Scope;
use treekeeper_zookeeper::{Acl, CreateMode, Error, ErrorCode};

use super::host_property::{TRIES_MAX, busy};
use super::node_watch::{NodeWatch, watch_node};
use super::{ReadMethod, Session, ZkError, agent_locks, observe};

/// How long a host waits if others take every slot that is freed.
const CROWD_PAUSE: Duration = Duration::from_millis(100);

/// A slot that is held.
#[derive(Debug)]
pub struct Slot {
    path: String,
    holder: Holder,
}

/// What came of asking for a slot.
pub enum Slots {
    Taken(Slot),
    /// All are held.
    Full {
        /// By these hosts; none if other hosts are faster all the time.
        hosts: Vec<String>,
        /// One of them is watched.
        watch: Option<NodeWatch>,
        /// One of them is free after this time, at the latest.
        at_most: Option<Duration>,
    },
}

/// Returns the rollout of a version, if it has one.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn read_rollout(session: &Session, version: &ClusterVersion) -> Result<Option<Rollout>, ZkError> {
    let read = || session.client.get_data(ROLLOUT_PATH);
    match session.repeat("reading", ROLLOUT_PATH, read).await {
        Ok((data, _)) => Ok(Rollout::new(&data).filter(|rollout| rollout.is_of(version))),
        Err(ZkError::NoNode(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Has nobody wait for a host that was a canary of the last rollout; returns whether it was.
///
/// # Errors
/// NoAuth, a lost session, others who keep writing there.
pub async fn leave_rollout(session: &Session, host: &str) -> Result<bool, ZkError> {
    let client = &session.client;
    for _ in 0..TRIES_MAX {
        let read = session.repeat("reading", ROLLOUT_PATH, || client.get_data(ROLLOUT_PATH));
        let (data, stat) = match read.await {
            Err(ZkError::NoNode(_)) => return Ok(false),
            read => read?,
        };
        let Some(mut rollout) = Rollout::new(&data).filter(|it| it.canaries.iter().any(|name| name == host))
        else {
            return Ok(false);
        };
        rollout.canaries.retain(|name| name != host);
        let data = rollout.to_bytes();
        let write = async || match client.set_data(ROLLOUT_PATH, &data, stat.version).await {
            Err(Error::Server(ErrorCode::BadVersion | ErrorCode::NoNode)) => Ok(false),
            written => written.map(|_| true),
        };
        if session.repeat("writing", ROLLOUT_PATH, write).await? {
            return Ok(true);
        }
    }
    Err(busy("writing", ROLLOUT_PATH))
}

/// Returns what the canaries of a rollout report.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn read_canaries(
    session: &Session,
    rollout: &Rollout,
    hosts: &ZnodePath,
) -> Result<Vec<Canary>, ZkError> {
    let scope = Scope::new(Vec::new(), rollout::nodes(rollout, hosts));
    let live = observe(session, &scope, ReadMethod::Batched).await?;
    Ok(rollout::canaries_in(&live, rollout, hosts))
}

/// Returns what is remembered of all hosts.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn read_roster(session: &Session) -> Result<Fleet, ZkError> {
    let scope = Scope::new(vec![ZnodePath::fixed(ROSTER_PATH)], Vec::new());
    Ok(Fleet::of(&observe(session, &scope, ReadMethod::Batched).await?))
}

/// Watches a host's znode, which may be absent.
///
/// # Errors
/// A lost session.
pub async fn watch_host(session: &Session, path: &ZnodePath) -> Result<NodeWatch, ZkError> {
    Ok(watch_node(session, path.as_str()).await?.0)
}

/// Writes a host's node, and returns when that was, in milliseconds since 1970 by the server's clock.
///
/// # Errors
/// NoNode if it is gone, a lost session.
pub async fn write_host_at(session: &Session, path: &ZnodePath, data: &[u8]) -> Result<i64, ZkError> {
    let text = path.as_str();
    let write = || session.client.set_data(text, data, -1);
    Ok(session.repeat("writing", text, write).await?.mtime)
}

/// Takes one of `slots` slots below `directory` for a host; `now_ms` is the time by the server's clock.
///
/// # Errors
/// NoAuth, a lost session.
pub async fn take_slot(
    session: &Session,
    directory: &ZnodePath,
    holder: &Holder,
    slots: usize,
    now_ms: i64,
) -> Result<Slots, ZkError> {
    let text = directory.as_str();
    for _ in 0..TRIES_MAX {
        let list = || session.client.get_children(text);
        let names = match session.repeat("listing", text, list).await {
            Err(ZkError::NoNode(_)) if text != SLOTS_PATH => {
                agent_locks::create(session, text, b"", CreateMode::Persistent).await?;
                Vec::new()
            }
            Err(ZkError::NoNode(_)) => {
                // Where only the original syncs, nothing of treekeeper's is there.
                for path in [OWN_PATH, SLOTS_PATH] {
                    session.create_absent(path, b"{}").await?;
                }
                Vec::new()
            }
            names => names?,
        };
        if let Some(free) = slot::free(&names, slots) {
            match write_slot(session, format!("{text}/{free}"), None, holder).await? {
                Some(slot) => return Ok(Slots::Taken(slot)),
                None => continue,
            }
        }
        let mut held = read_slots(session, directory).await?;
        // There may have been more of them.
        held.retain(|slot| slot.name.parse::<usize>().is_ok_and(|name| name < slots));
        if let Some(over) = held.iter().find(|slot| slot.left(now_ms).is_none()) {
            let path = format!("{text}/{}", over.name);
            match write_slot(session, path, Some(over.data_version.0), holder).await? {
                Some(slot) => return Ok(Slots::Taken(slot)),
                None => continue,
            }
        }
        // Not all wait for the same one: a free slot would wake them all, for one to get it.
        let watched = format!("{text}/{}", spread(&holder.host) % slots);
        if let (watch, true) = watch_node(session, &watched).await? {
            return Ok(Slots::Full {
                at_most: held.iter().filter_map(|slot| slot.left(now_ms)).min(),
                hosts: held.into_iter().map(|slot| slot.holder.host).collect(),
                watch: Some(watch),
            });
        }
        // It was freed meanwhile.
    }
    Ok(Slots::Full {
        hosts: Vec::new(),
        watch: None,
        at_most: Some(CROWD_PAUSE),
    })
}

/// Notes that the deploy of a slot begins again; returns whether the slot was still held.
///
/// # Errors
/// A lost session.
pub async fn renew_slot(session: &Session, slot: &mut Slot, holder: &Holder) -> Result<bool, ZkError> {
    let read = || version_of(session, slot);
    let Some(version) = session.repeat("reading", &slot.path, read).await? else {
        return Ok(false);
    };
    let renewed = write_slot(session, slot.path.clone(), Some(version), holder).await?;
    let is_held = renewed.is_some();
    if let Some(renewed) = renewed {
        *slot = renewed;
    }
    Ok(is_held)
}

/// Writes a slot's node, a new one without a version; `None` if another host was faster.
async fn write_slot(
    session: &Session,
    path: String,
    version: Option<i32>,
    holder: &Holder,
) -> Result<Option<Slot>, ZkError> {
    let (client, data) = (&session.client, holder.to_bytes());
    let open = Acl::open();
    let write = async || {
        let written = match version {
            None => client
                .create(&path, &data, &open, CreateMode::Persistent)
                .await
                .map(drop),
            Some(version) => client.set_data(&path, &data, version).await.map(drop),
        };
        match written {
            // The reply to an earlier try may have been lost: only this agent writes these data.
            Err(Error::Server(ErrorCode::NodeExists | ErrorCode::BadVersion)) => {
                match client.get_data(&path).await {
                    Ok((found, _)) => Ok(found == data),
                    Err(Error::Server(ErrorCode::NoNode)) => Ok(false),
                    Err(error) => Err(error),
                }
            }
            Err(Error::Server(ErrorCode::NoNode)) => Ok(false),
            written => written.map(|()| true),
        }
    };
    let is_written = session.repeat("writing", &path, write).await?;
    let holder = holder.clone();
    Ok(is_written.then_some(Slot { path, holder }))
}

/// Returns the data version of a slot that its holder still has. A version alone would not tell: a slot that is freed
/// and taken again starts at 0.
async fn version_of(session: &Session, slot: &Slot) -> Result<Option<i32>, Error> {
    match session.client.get_data(&slot.path).await {
        Ok((data, stat)) => Ok(Holder::new(&data)
            .is(&slot.holder.host, Some(&slot.holder.at))
            .then_some(stat.version)),
        Err(Error::Server(ErrorCode::NoNode)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Frees a slot, unless its time was over and another agent has it.
///
/// # Errors
/// A lost session.
pub async fn free_slot(session: &Session, slot: Slot) -> Result<(), ZkError> {
    let delete = async || {
        let Some(version) = version_of(session, &slot).await? else {
            return Ok(());
        };
        match session.client.delete(&slot.path, version).await {
            Err(Error::Server(ErrorCode::NoNode | ErrorCode::BadVersion)) => Ok(()),
            deleted => deleted,
        }
    };
    session.repeat("deleting", &slot.path, delete).await
}

/// Frees the slots of a host that deploys nothing now, also those of agent locks; with `at`, only those of that agent.
///
/// # Errors
/// A lost session.
pub async fn free_slots_of(session: &Session, host: &str, at: Option<&str>) -> Result<(), ZkError> {
    let of_locks = agent_locks::slot_directories(session).await?;
    for directory in of_locks.into_iter().chain([ZnodePath::fixed(SLOTS_PATH)]) {
        for held in read_slots(session, &directory).await? {
            if held.holder.is(host, at) {
                let (path, holder) = (format!("{}/{}", directory.as_str(), held.name), held.holder);
                free_slot(session, Slot { path, holder }).await?;
            }
        }
    }
    Ok(())
}

async fn read_slots(session: &Session, directory: &ZnodePath) -> Result<Vec<Held>, ZkError> {
    let scope = Scope::new(vec![directory.clone()], Vec::new());
    Ok(slot::held(
        &observe(session, &scope, ReadMethod::Batched).await?,
        directory,
    ))
}

/// Returns a number that is another one for most hosts.
fn spread(host: &str) -> usize {
    let add = |sum: usize, byte: u8| sum.wrapping_mul(31).wrapping_add(usize::from(byte));
    host.bytes().fold(0, add)
}
