//! The acquisition, renewal and release of slots: those of `max_parallel`, and the single slot of each `lock`.
//!
//! A slot that is freed and taken again starts at data version 0, so its version alone does not identify its holder. That
//! matters once a slot may have expired, since several clients may then change it. Such a change also writes the slots'
//! directory, at the data version that was read before the slot.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::{OWN_PATH, SLOTS_PATH};
use treekeeper_sync::exchange::{
    Client, Found, Kind, Mode, Multi, ReadNode, TRIES_MAX, ZkReply, ZkRequest, contended, create_directory,
    creation, refusal,
};
use treekeeper_sync::operation::{Op, OpFault, Scope};

use super::agent_locks;
use crate::slot::{self, Held, Holder};

/// How long a host waits if others take every slot that is freed.
const CROWD_PAUSE: Duration = Duration::from_millis(100);
/// A request that arrives at all does so within this many session timeouts.
const TIMEOUTS_IN_FLIGHT_MAX: u32 = 3;

/// A slot that is held.
#[derive(Debug)]
pub(crate) struct Slot {
    directory: ZnodePath,
    name: String,
    holder: Holder,
    /// It does not expire before this time of the client's clock.
    until: Duration,
}

/// All slots are held.
pub(crate) struct SlotsFull<W> {
    /// The hosts that hold the slots; empty if other hosts keep winning the race.
    pub hosts: Vec<String>,
    /// A watch on one of the slots.
    pub watch: Option<W>,
    /// The time after which a slot is free at the latest.
    pub at_most: Option<Duration>,
}

impl Slot {
    /// Takes one of `slots` slots below `directory`; `now_ms` is the time by the server's clock.
    pub async fn take<C: Client>(
        client: &C,
        directory: &ZnodePath,
        slots: usize,
        holder: &Holder,
        now_ms: i64,
    ) -> Result<Result<Slot, SlotsFull<C::Watch>>, C::Error> {
        let data = holder.to_bytes();
        let until = client.now() + Duration::from_secs(holder.seconds);
        let slot = |name, until| Slot {
            directory: directory.clone(),
            name,
            holder: holder.clone(),
            until,
        };

        for _ in 0..TRIES_MAX {
            if let Some(free) = slot::free(&client.children(directory.as_str()).await?, slots) {
                if create(client, directory, &free, &data).await? {
                    return Ok(Ok(slot(free, until)));
                }
                continue;
            }

            // No slot is free, but one whose time has run out can be taken over.
            let mut held = read_slots(client, directory).await?;
            // The number of slots may have been larger before.
            held.retain(|slot| slot.name.parse::<usize>().is_ok_and(|name| name < slots));
            if let Some(over) = held.iter().find(|slot| slot.left(now_ms).is_none()) {
                let over = slot(over.name.clone(), Duration::ZERO);
                let is_over = |node: &ReadNode| {
                    slot::left(Holder::new(&node.data).seconds, node.stat.mtime_ms, now_ms).is_none()
                };
                if over.change(client, Some(&data), is_over).await? {
                    return Ok(Ok(Slot { until, ..over }));
                }
                continue;
            }

            // Each host watches one slot, chosen by its name, so that a freed slot does not wake all hosts.
            let watched = directory.join(&(spread(&holder.host) % slots).to_string());
            let (found, watch) = client.watch(watched.as_str()).await?;
            if !matches!(found, Found::Absent) {
                return Ok(Err(SlotsFull {
                    at_most: held.iter().filter_map(|slot| slot.left(now_ms)).min(),
                    hosts: held.into_iter().map(|slot| slot.holder.host).collect(),
                    watch: Some(watch),
                }));
            }
        }

        // Other hosts won every race, so the caller retries after a short pause.
        Ok(Err(SlotsFull {
            hosts: Vec::new(),
            watch: None,
            at_most: Some(CROWD_PAUSE),
        }))
    }

    /// Renews the slot's lease; returns whether the slot was still held.
    pub async fn renew<C: Client>(&mut self, client: &C, holder: &Holder) -> Result<bool, C::Error> {
        let until = client.now() + Duration::from_secs(holder.seconds);
        let is_held = self.change(client, Some(&holder.to_bytes()), |_| false).await?;
        self.until = until;
        Ok(is_held)
    }

    /// Frees the slot, unless it has expired and another agent has taken it.
    pub async fn free<C: Client>(self, client: &C) -> Result<(), C::Error> {
        self.change(client, None, |_| false).await.map(drop)
    }

    /// Writes the slot, or deletes it without `data`, if its holder has it or it `is_over`; returns whether it did.
    async fn change<C: Client>(
        &self,
        client: &C,
        data: Option<&[u8]>,
        is_over: impl Fn(&ReadNode) -> bool,
    ) -> Result<bool, C::Error> {
        let path = self.directory.join(&self.name);
        // If the slot can expire before our request arrives, another host may recreate it at the same data
        // version. Such changes are fenced: each also rewrites the directory at the version that it read
        // first, so only one of two competing changes succeeds.
        let may_expire = || client.now() + client.timeout() * TIMEOUTS_IN_FLIGHT_MAX >= self.until;
        let mut may_fence = true;
        let mut replaces = false;

        for _ in 0..TRIES_MAX {
            let is_fenced = may_fence && may_expire();
            let fence = if is_fenced {
                client.get(self.directory.as_str()).await?
            } else {
                None
            };
            let is_meant = |node: &ReadNode| {
                Holder::new(&node.data).is(&self.holder.host, Some(&self.holder.at)) || is_over(node)
            };
            let Some(node) = client.get(path.as_str()).await?.filter(is_meant) else {
                return Ok(false);
            };
            if may_fence && !is_fenced && may_expire() {
                // The slot came close to expiry during the read, so read it again with the fence.
                continue;
            }

            let fence = fence.map(|fence| {
                Op::Set(
                    self.directory.clone(),
                    fence.data.to_vec(),
                    fence.stat.data_version(),
                )
            });
            let at = node.stat.data_version();
            let change = match data {
                Some(data) if replaces => vec![
                    Op::Delete(path.clone(), at),
                    Op::Create(path.clone(), data.to_vec()),
                ],
                Some(data) => vec![Op::Set(path.clone(), data.to_vec(), at)],
                None => vec![Op::Delete(path.clone(), at)],
            };

            let request = ZkRequest::Write(Multi::of_ops(fence.into_iter().chain(change).collect()));
            match client.ask_once(&request).await? {
                ZkReply::Applied(_) => return Ok(true),
                // The directory's ACL may not grant WRITE, which only the fence needs.
                ZkReply::Refused(_, OpFault::NoAuth) if is_fenced => may_fence = false,
                // The ACL of another host's slot may not let us write it, so delete and recreate the slot.
                ZkReply::Refused(_, OpFault::NoAuth) if data.is_some() && !replaces => {
                    replaces = true;
                    may_fence = true;
                }
                ZkReply::Lost(_) | ZkReply::Refused(_, OpFault::BadVersion | OpFault::NoNode) => {}
                reply => {
                    return Err(refusal(
                        client,
                        &ZkRequest::Set(path, Vec::new(), node.stat.data_version()),
                        reply,
                    ));
                }
            }
        }
        Err(contended(client, "writing", path.as_str()))
    }
}

/// Frees the slots of a host that deploys nothing now; with `at`, only those of that agent.
pub async fn free_slots_of<C: Client>(client: &C, host: &str, at: Option<&str>) -> Result<(), C::Error> {
    let of_locks = agent_locks::slot_directories(client).await?;
    for directory in of_locks.into_iter().chain([ZnodePath::fixed(SLOTS_PATH)]) {
        for Held { name, holder, .. } in read_slots(client, &directory).await? {
            if holder.is(host, at) {
                let directory = directory.clone();
                let until = Duration::ZERO;
                Slot {
                    directory,
                    name,
                    holder,
                    until,
                }
                .free(client)
                .await?;
            }
        }
    }
    Ok(())
}

/// Creates a slot, and its directory if that is missing; returns false if another host was faster.
async fn create<C: Client>(
    client: &C,
    directory: &ZnodePath,
    name: &str,
    data: &[u8],
) -> Result<bool, C::Error> {
    let path = directory.join(name);
    let open = Kind::Open(Mode::Persistent);
    let request = creation(path.as_str(), data, open);

    match client.send(&request).await? {
        ZkReply::Created(_) => return Ok(true),
        // The reply to an earlier try may have been lost: only this agent writes these data.
        ZkReply::Refused(_, OpFault::NodeExists) => {
            return Ok(client
                .get(path.as_str())
                .await?
                .is_some_and(|found| *found.data == *data));
        }
        ZkReply::Refused(_, OpFault::NoNode) if directory.as_str() == SLOTS_PATH => {
            // Where only zc.zkdeployment syncs, none of treekeeper's znodes exist.
            for path in [OWN_PATH, SLOTS_PATH] {
                create_directory(client, path).await?;
            }
        }
        ZkReply::Refused(_, OpFault::NoNode) => drop(client.create(directory.as_str(), b"", open).await?),
        reply => return Err(refusal(client, &request, reply)),
    }
    Ok(false)
}

async fn read_slots<C: Client>(client: &C, directory: &ZnodePath) -> Result<Vec<Held>, C::Error> {
    let live = client
        .observe(&Scope::new(vec![directory.clone()], Vec::new()))
        .await?;
    Ok(slot::held(&live, directory))
}

/// Returns a number that differs between most hosts.
fn spread(host: &str) -> usize {
    let add = |sum: usize, byte: u8| sum.wrapping_mul(31).wrapping_add(usize::from(byte));
    host.bytes().fold(0, add)
}
