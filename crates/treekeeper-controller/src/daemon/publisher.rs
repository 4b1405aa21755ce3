//! The only publisher of the status. The daemon uses it between tasks, and the observer during a task.
//!
//! Each publication also goes to the promoter, so the status and the facts of the fleet come from the same observation.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::SignedDuration;
use treekeeper_model::code::Code;
use treekeeper_model::{Observed, ZnodePath};
use treekeeper_promotion::{ClusterBlocker, ClusterHealth};
use treekeeper_reconciler::Syncing;
use treekeeper_status::{ReadOrder, StatusInputs};

use super::process::{Process, Settings};
use crate::runtime::Runtime;
use crate::service::Service;
use crate::signal::Signal;

/// The codes of blockers that the fleet view shows in another way, or that clear by themselves.
const NOT_BLOCKING: [Code; 6] = [
    Code::PROMOTION,
    Code::FAILED_COMMIT,
    Code::STOPPED,
    Code::PINNED,
    Code::NOT_CONVERGED,
    Code::LOCK_HELD,
];

/// How far the daemon's server is assumed to lag behind the observer's. An older reading after that is of a restore.
const LAG_MAX: SignedDuration = SignedDuration::from_secs(2);

/// The part of the daemon that reads the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reader {
    Worker,
    Observer,
}

/// Publishes the status, and keeps the observations that were published last.
pub(super) struct StatusPublisher<P: Process> {
    process: P,
    settings: Signal<Settings<P::Service>>,
    /// The published observations, and the number of times that the daemon has replaced them.
    known: Mutex<(StatusInputs, PublicationId)>,
    /// The number of reads that have begun.
    reads: AtomicU64,
}

/// The sequence number of a publication. It prevents an observer from amending a later publication than its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PublicationId(u64);

impl<P: Process> StatusPublisher<P> {
    pub(super) fn new(process: P, settings: Signal<Settings<P::Service>>) -> StatusPublisher<P> {
        StatusPublisher {
            process,
            settings,
            known: Mutex::default(),
            reads: AtomicU64::new(0),
        }
    }

    /// Returns whether this replica is the leader; also true before the first election.
    pub(super) fn is_leader(&self) -> bool {
        !self.lock().0.daemon.is_standby
    }

    /// Returns the place of a read that is about to begin.
    pub(super) fn begin_read(&self, reader: Reader) -> ReadOrder {
        ReadOrder {
            number: self.reads.fetch_add(1, Ordering::Relaxed) + 1,
            is_of_observer: reader == Reader::Observer,
        }
    }

    /// Publishes new observations, and returns whether their reading is current. `drifted` lists the first drifted
    /// znodes.
    pub(super) fn publish(&self, known: &StatusInputs, drifted: &Arc<[ZnodePath]>) -> bool {
        let mut current = self.lock();
        current.1 = PublicationId(current.1.0 + 1);
        self.replace(&mut current.0, known.clone(), Some(drifted))
    }

    /// Returns the published observations and their sequence number.
    pub(super) fn known(&self) -> (StatusInputs, PublicationId) {
        self.lock().clone()
    }

    /// Amends the published observations, unless the daemon has replaced them since `edition`.
    pub(super) fn amend(&self, edition: PublicationId, change: impl FnOnce(&mut StatusInputs)) {
        let mut current = self.lock();
        if current.1 == edition {
            let mut amended = current.0.clone();
            change(&mut amended);
            self.replace(&mut current.0, amended, None);
        }
    }

    /// Publishes observations, and returns whether their reading is current. An outdated one is left out.
    fn replace(
        &self,
        current: &mut StatusInputs,
        mut next: StatusInputs,
        drifted: Option<&Arc<[ZnodePath]>>,
    ) -> bool {
        let is_current = !is_outdated(&next, current);
        if !is_current && next.read_order.is_of_observer {
            return false;
        }
        if !is_current && let Some((newer, at)) = current.cluster.take() {
            next.advance(newer, at, current.read_order);
        }

        *current = next;
        self.process.publish(current, drifted);
        self.report_to_fleet(current);
        is_current
    }

    /// Reports the cluster's health to the promoter, if the cluster belongs to a fleet.
    fn report_to_fleet(&self, known: &StatusInputs) {
        let Settings {
            service,
            schedule,
            membership: Some(membership),
        } = &*self.settings.get()
        else {
            return;
        };

        let mut health = match (&known.outage, known.observation()) {
            (Some(why), _) => Err(why.clone()),
            (None, Some(observation)) => Ok(observation.health(service.runtime().time())),
            (None, None) => return,
        };
        if let Ok(Observed::Known(health)) = &mut health {
            health.is_deploying = known.daemon.is_deploying;
            add_poll_blockers(health, known, schedule.syncing);
        }
        membership
            .promoter
            .report(&membership.name, health, service.runtime().time());
    }

    fn lock(&self) -> MutexGuard<'_, (StatusInputs, PublicationId)> {
        // No thread panics while holding the lock.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether a reading is older than the published one: it began earlier, or its server was behind.
fn is_outdated(next: &StatusInputs, published: &StatusInputs) -> bool {
    let Some(((read, at), (before, before_at))) = next.cluster.as_ref().zip(published.cluster.as_ref())
    else {
        return false;
    };
    if next.read_order.number < published.read_order.number {
        return true;
    }

    // The daemon's own session never goes back, unless the servers were restored, which an outage precedes.
    let is_recent = published.outage.is_none() && at.duration_since(*before_at) <= LAG_MAX;
    let may_lag = next.read_order.is_of_observer || (published.read_order.is_of_observer && is_recent);
    may_lag && read.zxid().is_some() && read.zxid() < before.zxid()
}

/// Adds the reasons why the daemon's polls do not deploy the newest commit, which no znode shows.
fn add_poll_blockers(health: &mut ClusterHealth, known: &StatusInputs, syncing: Syncing) {
    let current = health.ledger.current.as_ref();
    if known
        .git
        .newest
        .as_ref()
        .is_none_or(|newest| Some(&newest.commit) == current)
    {
        return;
    }

    if let Some(poll) = known.obstacle()
        && poll.codes.iter().any(|code| !NOT_BLOCKING.contains(code))
    {
        // The reason of the stage comes first, if there is one.
        let first_own = usize::from(poll.codes.contains(&Code::PROMOTION));
        if let Some(reason) = poll.reasons().get(first_own) {
            health.add_blocker(ClusterBlocker::Blocked, reason.clone());
        }
    }
    if syncing == Syncing::Manual {
        health.add_blocker(ClusterBlocker::Paused, "syncs are manual".into());
    }
}
