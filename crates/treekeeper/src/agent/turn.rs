//! Waits until it is this host's turn to deploy a version: after the canaries, not beside hosts with the same lock, and not
//! with too many others.
//!
//! `core::convergence::rollout` decides; this asks and waits.

use std::time::{Duration, Instant};

use futures_util::FutureExt;
use tokio_util::sync::CancellationToken;
use treekeeper_core::convergence::HostRecord;
use treekeeper_core::convergence::rollout::{Canary, Parallel, Stage, stage, was_open};
use treekeeper_core::convergence::slot::Holder;
use treekeeper_core::model::cluster::{ROLLOUT_PATH, Rollout, SLOTS_PATH};
use treekeeper_core::model::{ClusterVersion, Value, ZnodePath, listed, printable};
use treekeeper_core::operation::{Depth, Timestamp};

use super::run_directory::{DEPLOYING, WAITING, says_deploying};
use super::{Agent, Broken, LOOK};
use crate::progress::NOTE;
use crate::zk::{self, AgentLock, HostsChange, NodeWatch, Session, Slot, Slots, ZkError};

/// Names in one message.
const NAMED_MAX: usize = 5;

/// What a host holds while it deploys, taken in this order by all: so none waits for another in a circle.
#[derive(Default)]
pub(super) struct Turn {
    role: Option<AgentLock>,
    shared: Option<AgentLock>,
    /// Keeps `shared` from newer agents also after the session has ended.
    shared_slot: Option<Slot>,
    slot: Option<Slot>,
    /// Whether the hosts of its role have to wait until this one has deployed something.
    pub keeps_role: bool,
    /// What the host's node and the status file said before.
    before: (HostRecord, String),
}

impl Turn {
    /// Returns whether the agent was ended while it deployed this version.
    pub(super) fn is_again(&self, version: &Value) -> bool {
        says_deploying(&self.before.1, version)
    }

    /// Lets other hosts deploy.
    ///
    /// # Errors
    /// A session that has to end: the locks go with it, and the next one frees the slot.
    async fn end(self, session: &Session) -> Result<(), ZkError> {
        for slot in [self.slot, self.shared_slot].into_iter().flatten() {
            zk::free_slot(session, slot).await?;
        }
        let role = self.role.filter(|_| !self.keeps_role);
        for lock in [self.shared, role].into_iter().flatten() {
            lock.release(session).await?;
        }
        Ok(())
    }

    /// Restarts the time of its slots, and gives up those that have expired; returns whether it still has all.
    ///
    /// # Errors
    /// A lost session.
    pub(super) async fn renew(&mut self, session: &Session, holder: &Holder) -> Result<bool, ZkError> {
        let mut has_all = true;
        for place in [&mut self.shared_slot, &mut self.slot] {
            if let Some(slot) = place
                && !zk::renew_slot(session, slot, holder).await?
            {
                (*place, has_all) = (None, false);
            }
        }
        Ok(has_all)
    }
}

/// What still has to be waited for.
struct Queued {
    /// The canaries of this rollout.
    rollout: Option<Rollout>,
    turn: Turn,
}

/// Why a host has to wait, and for what.
pub(super) struct Hold {
    pub why: String,
    pub watch: Option<NodeWatch>,
    pub at_most: Duration,
}

impl Hold {
    async fn wait(self) {
        let changed = async {
            match self.watch {
                Some(watch) => watch.wait().await,
                None => std::future::pending().await,
            }
        };
        let _ = tokio::time::timeout(self.at_most, changed).await;
    }
}

/// The server's clock: hosts compare no clocks of their own.
struct ServerClock {
    read_ms: i64,
    at: Instant,
}

impl ServerClock {
    fn now_ms(&self) -> i64 {
        let since = i64::try_from(self.at.elapsed().as_millis()).unwrap_or(i64::MAX);
        self.read_ms.saturating_add(since)
    }
}

impl Agent {
    /// Waits until this host may deploy `version`; `None` if `/hosts` changes before, or the agent is to end.
    pub(super) async fn turn(
        &mut self,
        session: &Session,
        version: &Value,
        change: HostsChange,
        cancel: &CancellationToken,
    ) -> Result<Option<Turn>, Broken> {
        let named = ClusterVersion::from_value(version);
        let rollout = zk::read_rollout(session, &named).await?;
        let mut queued = Queued {
            rollout: rollout.filter(|rollout| !rollout.canaries.contains(&self.settings.host)),
            turn: Turn {
                before: (self.record.clone(), self.directory.status()),
                ..Turn::default()
            },
        };
        let changed = change.wait();
        tokio::pin!(changed);
        let mut clock = None;
        if queued.rollout.is_some() || self.settings.max_parallel.is_some() || self.settings.lock.is_some() {
            clock = Some(self.wait_in_line(session, version, cancel).await?);
        }
        let mut reported = String::new();
        loop {
            let hold = self.hold(session, &mut queued, clock.as_ref()).await?;
            // What was read of another version says that `/hosts` has changed: the event comes before the answer.
            if (&mut changed).now_or_never().is_some() {
                break;
            }
            let Some(hold) = hold else {
                return Ok(Some(queued.turn));
            };
            if clock.is_none() {
                clock = Some(self.wait_in_line(session, version, cancel).await?);
            }
            if hold.why != reported {
                tracing::info!(target: NOTE, "{} waits: {}", named.short(), hold.why);
                reported.clone_from(&hold.why);
            }
            self.repair_if_due(cancel).await;
            tokio::select! {
                () = hold.wait() => {}
                () = &mut changed => break,
                // Its limits may have changed.
                Some(settings) = self.reloads.recv() => {
                    self.reload(settings);
                    break;
                }
                () = cancel.cancelled() => break,
            }
            if !zk::has_host(session, &self.node).await? {
                self.report(session, cancel).await?;
            }
        }
        self.go_back(&queued.turn);
        self.end_turn(session, queued.turn).await?;
        self.report(session, cancel).await?;
        Ok(None)
    }

    /// Says again what was said before a turn that nothing has come of.
    pub(super) fn go_back(&mut self, turn: &Turn) {
        let (record, status) = &turn.before;
        self.record = HostRecord {
            repair_error: self.record.repair_error.take(),
            ..record.clone()
        };
        self.directory.restore_status(status);
    }

    /// Lets other hosts deploy, and other agents of this one.
    ///
    /// # Errors
    /// As [`Turn::end`].
    pub(super) async fn end_turn(&mut self, session: &Session, turn: Turn) -> Result<(), ZkError> {
        if self.is_entered {
            self.enrol(session).await;
        }
        turn.end(session).await
    }

    /// Releases the slots and the lock of a deploy that is over, although its session or its agent has ended first.
    pub(super) async fn release_left(&self, session: &Session) -> Result<(), ZkError> {
        zk::free_slots_of(session, &self.settings.host, Some(&self.place())).await?;
        match &self.settings.lock {
            Some(of) => AgentLock::release_left(session, of).await,
            None => Ok(()),
        }
    }

    /// Takes what can be taken, and returns what this host has to wait for, if anything.
    async fn hold(
        &mut self,
        session: &Session,
        queued: &mut Queued,
        clock: Option<&ServerClock>,
    ) -> Result<Option<Hold>, ZkError> {
        let now_ms = clock.map_or(0, ServerClock::now_ms);
        if let Some(rollout) = &queued.rollout {
            let hold = self.canaries(session, rollout, now_ms).await?;
            if hold.is_some() {
                return Ok(hold);
            }
            // What was open once stays open: a canary may restart.
            queued.rollout = None;
        }
        let (host, machine) = (&self.settings.host, &self.settings.machine);
        let turn = &mut queued.turn;
        // Time spent waiting must not shorten the slots that are held already.
        turn.renew(session, &self.holder(self.settings.retry_pause))
            .await?;
        if let (None, Some(role)) = (&turn.role, &self.settings.role) {
            turn.role = AgentLock::enter_role(session, role, host, machine).await?;
            turn.keeps_role = turn.role.as_ref().is_some_and(|lock| lock.is_left);
        }
        if let Some(hold) = held(session, &mut turn.role).await? {
            return Ok(Some(hold));
        }
        if let (None, Some(of)) = (&turn.shared, &self.settings.lock) {
            turn.shared = Some(AgentLock::enter(session, of, host, machine).await?);
        }
        if let Some(hold) = held(session, &mut turn.shared).await? {
            return Ok(Some(hold));
        }
        if let (None, Some(of)) = (&turn.shared_slot, &self.settings.lock) {
            let (directory, why) = (
                AgentLock::slot_directory(of),
                "a host with the same lock may still be deploying",
            );
            match self.slot(session, (&directory, 1), why, now_ms).await? {
                Ok(slot) => turn.shared_slot = Some(slot),
                Err(hold) => return Ok(Some(hold)),
            }
        }
        if let (None, Some(parallel)) = (&turn.slot, self.settings.max_parallel) {
            let slots = match parallel {
                Parallel::Count(count) => count,
                percent => percent.slots(&zk::read_roster(session).await?.roster),
            };
            let why = format!("as many hosts as may deploy it now ({slots})");
            match self
                .slot(session, (&ZnodePath::fixed(SLOTS_PATH), slots), &why, now_ms)
                .await?
            {
                Ok(slot) => turn.slot = Some(slot),
                Err(hold) => return Ok(Some(hold)),
            }
        }
        self.enter_alone(session, now_ms).await
    }

    /// Notes that a deploy waits; what is half deployed stays noted until something is entirely.
    pub(super) fn note_waiting(&self, version: &Value) {
        let status = match self.convergence.is_torn() {
            true => DEPLOYING,
            false => WAITING,
        };
        // A disk that is full is found when the work begins.
        let _ = self.directory.write_status(version, status);
    }

    /// Reports that this host waits, and returns the time of the server that noted it.
    async fn wait_in_line(
        &mut self,
        session: &Session,
        version: &Value,
        cancel: &CancellationToken,
    ) -> Result<ServerClock, Broken> {
        self.note_waiting(version);
        self.record = HostRecord {
            state: "waiting",
            since: Some(Timestamp::now()),
            error: None,
            error_tail: None,
            ..self.record.clone()
        };
        self.report(session, cancel).await?;
        let data = self.record.to_bytes(self.convergence.own());
        Ok(ServerClock {
            read_ms: zk::write_host_at(session, &self.node, &data).await?,
            at: Instant::now(),
        })
    }

    /// Returns what to wait for before the canaries have run the version for long enough.
    async fn canaries(
        &self,
        session: &Session,
        rollout: &Rollout,
        now_ms: i64,
    ) -> Result<Option<Hold>, ZkError> {
        let mut watch = None;
        loop {
            let canaries = zk::read_canaries(session, rollout, &self.hosts).await?;
            let pending = match stage(rollout, &canaries, now_ms) {
                Stage::Open => return Ok(None),
                Stage::Soaking(left) => {
                    return Ok(Some(Hold {
                        why: "the canaries run it, and must for a while".to_owned(),
                        watch: None,
                        at_most: left.min(LOOK),
                    }));
                }
                Stage::Canaries(pending) => pending,
            };
            if watch.is_some() {
                // A canary that is gone for good holds up nobody who comes later.
                let is_gone = |canary: &Canary| canary.since_ms == 0 || !pending.contains(&canary.name);
                if canaries.iter().all(is_gone)
                    && was_open(rollout, &zk::read_cluster(session, Depth::Hosts).await?.hosts)
                {
                    return Ok(None);
                }
                let names: Vec<String> = pending.iter().map(|name| printable(name).into_owned()).collect();
                return Ok(Some(Hold {
                    why: format!("the canary {} deploys it first", listed(&names, NAMED_MAX)),
                    watch,
                    at_most: LOOK,
                }));
            }
            // What happened before the watch is read once more.
            let first = pending.first().map(|name| self.hosts.join(name));
            let first = zk::watch_host(session, first.as_ref().unwrap_or(&self.hosts)).await?;
            let rollout = zk::watch_host(session, &ZnodePath::fixed(ROLLOUT_PATH)).await?;
            watch = Some(first.or(rollout));
        }
    }

    /// Takes one of the slots, or returns what to wait for.
    async fn slot(
        &self,
        session: &Session,
        (directory, slots): (&ZnodePath, usize),
        why: &str,
        now_ms: i64,
    ) -> Result<Result<Slot, Hold>, ZkError> {
        let holder = self.holder(self.settings.retry_pause);
        let (hosts, watch, at_most) = match zk::take_slot(session, directory, &holder, slots, now_ms).await? {
            Slots::Taken(slot) => return Ok(Ok(slot)),
            Slots::Full {
                hosts,
                watch,
                at_most,
            } => (hosts, watch, at_most),
        };
        let hosts: Vec<String> = hosts.iter().map(|host| printable(host).into_owned()).collect();
        let by = match hosts.is_empty() {
            true => String::new(),
            false => format!(": {}", listed(&hosts, NAMED_MAX)),
        };
        Ok(Err(Hold {
            why: format!("{why}{by}"),
            watch,
            at_most: at_most.unwrap_or(LOOK).min(LOOK),
        }))
    }
}

/// Returns what to wait for before this host holds a lock; one that somebody has deleted is to be queued for again.
async fn held(session: &Session, lock: &mut Option<AgentLock>) -> Result<Option<Hold>, ZkError> {
    let Some(queued) = lock else {
        return Ok(None);
    };
    let (why, watch, at_most) = match queued.before(session).await {
        Ok(None) => return Ok(None),
        Ok(Some((before, watch))) => (
            format!("another host is first, by {}", printable(&before)),
            Some(watch),
            LOOK,
        ),
        Err(ZkError::NoNode(_)) => {
            *lock = None;
            (
                "its place in the queue was deleted".to_owned(),
                None,
                Duration::ZERO,
            )
        }
        Err(error) => return Err(error),
    };
    Ok(Some(Hold { why, watch, at_most }))
}
