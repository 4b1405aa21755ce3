//! A host's wait for its turn to deploy: after the canaries, not at the same time as a host with the same role or lock,
//! and within the limit of parallel deploys.

use std::time::Duration;

use futures_util::FutureExt;
use treekeeper_model::cluster::{
    HostRecords, ROLLOUT_PATH, ROSTER_PATH, Rollout, SLOTS_PATH, named_canaries,
};
use treekeeper_model::{
    ClusterVersion, NAMED_MAX, Observed, RecordFault, Revision, Value, ZnodePath, listed, printable,
};
use treekeeper_sync::exchange::{Client, Transport};
use treekeeper_sync::operation::Scope;

use super::machine::{Machine, SessionError, WaitOutcome, Watch};
use super::presence::ServerClock;
use super::state::{Agent, Halt, OrHalt, POLL_INTERVAL, any, first};
use crate::agent_locks::{self, AgentLock, Position};
use crate::rollout::{self, Canary, Parallel, RolloutProgress};
use crate::roster::entry_path;
use crate::slot::Holder;
use crate::slots::{Slot, free_slots_of};
use crate::{DEPLOYING, HostRecord, WAITING};

/// The locks and slots held during a deploy. All hosts acquire them in this order, which prevents deadlock.
#[derive(Default)]
pub(super) struct Turn {
    /// The commit to deploy, if the version is one.
    commit: Option<Revision>,
    /// The rollout whose canaries the host still waits for.
    rollout: Option<Rollout>,
    role: Option<AgentLock>,
    shared: Option<AgentLock>,
    /// Keeps `shared` from newer agents also after the session has ended.
    shared_slot: Option<Slot>,
    slot: Option<Slot>,
    clock: Option<ServerClock>,
    /// The slots and the roster were written after this time of the client's clock.
    renewed_at: Duration,
    /// Whether the hosts of its role have to wait until this one has deployed something.
    pub keeps_role: bool,
    /// The contents of the host's node and the status file before this turn.
    pub before: (HostRecord, String),
}

/// The reason why a host has to wait, and the event that ends the wait.
struct WaitReason<W> {
    why: String,
    watches: Vec<W>,
    at_most: Duration,
}

type Held<M> = Option<WaitReason<Watch<M>>>;

impl Turn {
    /// Reads the canaries that `host` must wait for, and returns the fault of a damaged rollout.
    async fn read_rollout<C: Client>(
        &mut self,
        client: &C,
        version: &ClusterVersion,
        host: &String,
    ) -> Result<Option<RecordFault>, C::Error> {
        let node = client.get(ROLLOUT_PATH).await?;
        match Rollout::observed(node.as_ref().map(|node| &node.data[..])) {
            Observed::Known(rollout) => {
                self.rollout =
                    rollout.filter(|rollout| rollout.is_of(version) && !rollout.canaries.contains(host));
                Ok(None)
            }
            Observed::Unreadable { fault, .. } => Ok(Some(fault)),
        }
    }

    /// Renews the turn's slots and drops the expired ones; returns whether all are still held.
    async fn renew<C: Client>(&mut self, client: &C, holder: &Holder) -> Result<bool, C::Error> {
        self.renewed_at = client.now();
        let mut has_all = true;
        for place in [&mut self.shared_slot, &mut self.slot] {
            if let Some(slot) = place
                && !slot.renew(client, holder).await?
            {
                *place = None;
                has_all = false;
            }
        }
        Ok(has_all)
    }

    /// Without the server's clock nothing has expired.
    fn now_ms(&self, client: &impl Client) -> i64 {
        self.clock.map_or(0, |clock| clock.now_ms(client))
    }
}

impl<M: Machine> Agent<M> {
    /// Waits until this host may deploy `version`; `None` if `/hosts` or the settings change first, or the agent shuts
    /// down.
    pub(super) async fn turn(
        &mut self,
        client: &M::Client,
        version: &Value,
        mut change: Watch<M>,
    ) -> Result<Option<Turn>, Halt<M>> {
        let named = ClusterVersion::from_value(version);
        let rules = self.machine.rules();
        let host = rules.host.clone();
        let mut turn = Turn {
            commit: named.revision(),
            before: (self.record.clone(), self.machine.status()),
            ..Turn::default()
        };

        // The rollout is the record that names the canaries, the hosts that deploy a version first.
        let mut fault = turn.read_rollout(client, &named, &host).await.or_halt()?;
        if fault.is_some() || turn.rollout.is_some() || rules.max_parallel.is_some() || rules.lock.is_some() {
            turn.clock = Some(self.wait_in_line(client, version).await?);
        }

        let mut reported = String::new();
        loop {
            // A damaged rollout may have named canaries, so no host deploys until it is repaired or deleted.
            let mut repair = None;
            if fault.is_some() {
                repair = Some(client.watch(ROLLOUT_PATH).await.or_halt()?.1);
                fault = turn.read_rollout(client, &named, &host).await.or_halt()?;
            }

            let mut hold = match &fault {
                Some(fault) => hold(fault.to_string(), repair, POLL_INTERVAL),
                None => self.canaries(client, &mut turn).await?,
            };
            if hold.is_none() {
                hold = self.take(client, &mut turn).await.or_halt()?;
            }

            // Give up if `/hosts` has changed. If the reads above saw data of a newer version, the watch has
            // already fired, because its event arrives before their replies.
            if (&mut change).now_or_never().is_some() {
                break;
            }
            let Some(hold) = hold else {
                return Ok(Some(turn));
            };
            // Report the wait, which also yields the server's clock, and check again with that clock.
            if turn.clock.is_none() {
                turn.clock = Some(self.wait_in_line(client, version).await?);
                continue;
            }

            if hold.why != reported {
                self.info(format!("{} waits: {}", named.short(), hold.why));
                reported = hold.why;
            }
            self.repair().await;
            let changed = first((&mut change).map(|()| true), any(hold.watches).map(|()| false));
            if let WaitOutcome::By(true) | WaitOutcome::Interrupted =
                self.machine.wait(changed, hold.at_most.min(POLL_INTERVAL)).await
            {
                break;
            }
            self.report(client).await?;
        }

        // This version is not deployed now, so give back the locks and slots that were taken for it.
        self.go_back(&turn);
        self.end_turn(client, turn).await.or_halt()?;
        self.report(client).await?;
        Ok(None)
    }

    /// Makes sure that the slots and the roster cover one more try and the `pause` after it; returns false if another
    /// agent has taken one of them.
    pub(super) async fn keep_turn(
        &mut self,
        client: &M::Client,
        turn: &mut Turn,
        pause: Duration,
    ) -> Result<bool, SessionError<M>> {
        let holder = self.holder(pause);
        while client.now() - turn.renewed_at > self.machine.rules().slack / 2 {
            if !turn.renew(client, &holder).await?
                || self
                    .enter_alone(client, &holder, turn.commit.as_ref(), turn.now_ms(client))
                    .await?
                    .is_some()
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Restores the report and the status after a turn in which nothing was deployed.
    pub(super) fn go_back(&mut self, turn: &Turn) {
        let (record, status) = &turn.before;
        self.record = HostRecord {
            repair_error: self.record.repair_error.take(),
            ..record.clone()
        };
        self.machine.restore_status(status);
    }

    /// Releases the turn for other hosts and for other agents of this host. If that fails, the next session releases
    /// the rest.
    pub(super) async fn end_turn(&mut self, client: &M::Client, turn: Turn) -> Result<(), SessionError<M>> {
        if self.is_entered {
            self.enrol(client).await;
        }
        for slot in [turn.slot, turn.shared_slot].into_iter().flatten() {
            slot.free(client).await?;
        }
        let role = if turn.keeps_role { None } else { turn.role };
        for lock in [turn.shared, role].into_iter().flatten() {
            lock.release(client).await?;
        }
        Ok(())
    }

    /// Releases the slots and the lock of a deploy that is over, although its session or its agent has ended first.
    pub(super) async fn release_leftovers(&self, client: &M::Client) -> Result<(), SessionError<M>> {
        let rules = self.machine.rules();
        free_slots_of(client, &rules.host, Some(&rules.place)).await?;
        match &rules.lock {
            Some(of) => agent_locks::release_leftovers(client, of).await,
            None => Ok(()),
        }
    }

    /// Notes that a deploy waits, and returns the state: a half-deployed host stays `deploying`.
    pub(super) fn note_waiting(&self, version: &Value) -> &'static str {
        let status = if self.convergence.is_torn() {
            DEPLOYING
        } else {
            WAITING
        };
        // A full disk is found when the work begins.
        let _ = self.machine.write_status(version, status);
        status
    }

    /// Reports that this host waits, and returns the server's clock.
    async fn wait_in_line(&mut self, client: &M::Client, version: &Value) -> Result<ServerClock, Halt<M>> {
        let state = self.note_waiting(version);
        self.record = HostRecord {
            // With another version than its own, it does not count as converged anyway.
            state: if self.convergence.own() == Some(version) {
                state
            } else {
                WAITING
            },
            since: Some(self.machine.time()),
            error: None,
            error_tail: None,
            ..self.record.clone()
        };
        self.server_clock(client).await
    }

    /// Returns the reason to wait, until the canaries have run the version for long enough.
    async fn canaries(&mut self, client: &M::Client, turn: &mut Turn) -> Result<Held<M>, Halt<M>> {
        let hosts = self.machine.rules().hosts.clone();
        let mut watches = Vec::new();
        while let Some(rollout) = &turn.rollout {
            let scope = Scope::new(Vec::new(), rollout::nodes(rollout, &hosts));
            let now_ms = turn.now_ms(client);
            let canaries = rollout::canaries_in(&client.observe(&scope).await.or_halt()?, rollout, &hosts);
            let pending = match rollout::stage(rollout, &canaries, now_ms) {
                RolloutProgress::Open => break,
                RolloutProgress::Soaking(left) => {
                    return Ok(hold(
                        "the canaries are running this version, but their soak time has not elapsed",
                        None,
                        left,
                    ));
                }
                RolloutProgress::Canaries(pending) => pending,
            };

            // Every pending canary has to finish, so it is enough to watch one of them and the rollout.
            if watches.is_empty() {
                for path in pending
                    .iter()
                    .take(1)
                    .map(|name| hosts.join(name))
                    .chain([ZnodePath::fixed(ROLLOUT_PATH)])
                {
                    watches.push(client.watch(path.as_str()).await.or_halt()?.1);
                }
                // The canaries may have changed before the watches were set.
                continue;
            }

            // Offline canaries (`since_ms` is 0) do not block a rollout that other hosts have already passed.
            let is_gone = |canary: &Canary| canary.since_ms == 0 || !pending.contains(&canary.name);
            if canaries.iter().all(is_gone) && rollout::was_open(rollout, &client.hosts().await.or_halt()?) {
                break;
            }

            // A canary may be waiting for a role lock that this host has kept, which would be a deadlock.
            self.yield_role(client, &pending).await?;
            return Ok(hold(
                format!("{} must deploy this version first", named_canaries(&pending)),
                watches,
                POLL_INTERVAL,
            ));
        }

        // A rollout that was open once stays open: a canary may restart.
        turn.rollout = None;
        Ok(None)
    }

    /// Gives up a role lock from an earlier deploy if a canary queues for it: each would wait for the other.
    async fn yield_role(&mut self, client: &M::Client, canaries: &[String]) -> Result<(), Halt<M>> {
        let canaries: Vec<&str> = canaries.iter().map(String::as_str).collect();
        if let Some(role) = &self.machine.rules().role
            && AgentLock::of_role(client, role, &canaries)
                .await
                .or_halt()?
                .is_some()
        {
            self.release_role(client).await?;
        }
        Ok(())
    }

    /// Takes the locks and slots in order; returns the reason to wait at the first one that another host holds.
    async fn take(&mut self, client: &M::Client, turn: &mut Turn) -> Result<Held<M>, SessionError<M>> {
        let rules = self.machine.rules();
        let now_ms = turn.now_ms(client);
        let holder = self.holder(rules.retry_pause);
        // Time spent waiting must not shorten the slots that are held already.
        turn.renew(client, &holder).await?;

        if let (None, Some(role)) = (&turn.role, &rules.role) {
            turn.role = AgentLock::enter_role(client, role, &rules.host, &rules.machine).await?;
            turn.keeps_role = turn.role.as_ref().is_some_and(|lock| lock.is_leftover);
        }
        if let Some(hold) = queued(client, &mut turn.role).await? {
            return Ok(Some(hold));
        }

        if let (None, Some(of)) = (&turn.shared, &rules.lock) {
            turn.shared = Some(AgentLock::enter(client, of, &rules.host, &rules.machine).await?);
        }
        if let Some(hold) = queued(client, &mut turn.shared).await? {
            return Ok(Some(hold));
        }

        // The shared lock ends with its session, possibly during a deploy, so it is backed by a single slot,
        // which outlives the session. The other slots enforce `max_parallel`.
        let mut wanted = Vec::new();
        if let (None, Some(of)) = (&turn.shared_slot, &rules.lock) {
            let why = "a host with the same lock may still be deploying".to_owned();
            wanted.push((&mut turn.shared_slot, agent_locks::slot_directory(of), 1, why));
        }
        if let (None, Some(parallel)) = (&turn.slot, rules.max_parallel) {
            let slots = slots(client, parallel).await?;
            let why = format!("the limit on parallel deploys ({slots}) has been reached");
            wanted.push((&mut turn.slot, ZnodePath::fixed(SLOTS_PATH), slots, why));
        }
        for (place, directory, slots, why) in wanted {
            match Slot::take(client, &directory, slots, &holder, now_ms).await? {
                Ok(slot) => *place = Some(slot),
                Err(full) => {
                    let why = if full.hosts.is_empty() {
                        why
                    } else {
                        format!("{why}: {}", names(&full.hosts))
                    };
                    return Ok(hold(why, full.watch, full.at_most.unwrap_or(POLL_INTERVAL)));
                }
            }
        }

        // Finally, record the deploy in the roster, unless another agent of this name is deploying. The entry
        // is read again after the watch is set, since it may have changed in between.
        let mut watch = None;
        while let Some((at, left)) = self
            .enter_alone(client, &holder, turn.commit.as_ref(), now_ms)
            .await?
        {
            if watch.is_some() {
                return Ok(hold(
                    format!("another agent with this name is deploying on {}", printable(&at)),
                    watch,
                    left,
                ));
            }
            watch = Some(client.watch(&entry_path(&holder.host)).await?.1);
        }
        Ok(None)
    }

    /// Returns the record for this host's slots. Its lease covers one try and the following pause, even if the session
    /// ends.
    fn holder(&self, pause: Duration) -> Holder {
        let rules = self.machine.rules();
        Holder {
            host: rules.host.clone(),
            at: rules.place.clone(),
            seconds: rules.commands_max.saturating_add(pause + rules.slack).as_secs(),
        }
    }
}

/// Returns the reason to wait, until this host holds the lock; a deleted candidate is forgotten.
async fn queued<C: Client>(
    client: &C,
    lock: &mut Option<AgentLock>,
) -> Result<Option<WaitReason<C::Watch>>, C::Error> {
    let Some(candidate) = lock else {
        return Ok(None);
    };
    Ok(match candidate.position(client).await? {
        Position::First => None,
        Position::Behind(before, watch) => hold(
            format!("waiting in the deploy queue behind {}", printable(&before)),
            [watch],
            POLL_INTERVAL,
        ),
        Position::Deleted => {
            *lock = None;
            hold("this host's entry in the queue was deleted", None, Duration::ZERO)
        }
    })
}

/// Returns how many hosts may deploy at once.
async fn slots<C: Client>(client: &C, parallel: Parallel) -> Result<usize, C::Error> {
    if let Parallel::Count(count) = parallel {
        return Ok(count);
    }
    let roster = Scope::new(vec![ZnodePath::fixed(ROSTER_PATH)], Vec::new());
    Ok(parallel.slots(&HostRecords::of(&client.observe(&roster).await?)))
}

fn hold<W>(
    why: impl Into<String>,
    watches: impl IntoIterator<Item = W>,
    at_most: Duration,
) -> Option<WaitReason<W>> {
    Some(WaitReason {
        why: why.into(),
        watches: watches.into_iter().collect(),
        at_most,
    })
}

fn names(hosts: &[String]) -> String {
    let hosts: Vec<String> = hosts.iter().map(|host| printable(host).into_owned()).collect();
    listed(&hosts, NAMED_MAX)
}
