//! The only publisher of the status. The daemon uses it between tasks, and the observer during a task.
//!
//! Each publication also goes to the promoter, so the status and the facts of the fleet come from the same observation.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use treekeeper_model::code::Code;
use treekeeper_model::{Observed, ZnodePath};
use treekeeper_sync::reconciler::Syncing;

use super::process::{Process, Settings};
use crate::controller::runtime::Runtime;
use crate::controller::service::Service;
use crate::controller::signal::Signal;
use crate::promotion::{ClusterBlocker, ClusterHealth};
use crate::status::StatusInputs;

/// The codes of blockers that the fleet view shows in another way, or that clear by themselves.
const NOT_BLOCKING: [Code; 6] = [
    Code::PROMOTION,
    Code::FAILED_COMMIT,
    Code::STOPPED,
    Code::PINNED,
    Code::NOT_CONVERGED,
    Code::LOCK_HELD,
];

/// Publishes the status, and keeps the observations that were published last.
pub(super) struct StatusPublisher<P: Process> {
    process: P,
    settings: Signal<Settings<P::Service>>,
    /// The published observations, and the number of times that the daemon has replaced them.
    known: Mutex<(StatusInputs, PublicationId)>,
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
        }
    }

    /// Returns whether this replica is the leader; also true before the first election.
    pub(super) fn is_leader(&self) -> bool {
        !self.lock().0.is_standby
    }

    /// Publishes new observations. `drifted` lists the first drifted znodes.
    pub(super) fn publish(&self, known: &StatusInputs, drifted: &Arc<[ZnodePath]>) {
        let mut current = self.lock();
        *current = (known.clone(), PublicationId(current.1.0 + 1));
        self.process.publish(known, Some(drifted));
        self.report_to_fleet(known);
    }

    /// Returns the published observations and their sequence number.
    pub(super) fn known(&self) -> (StatusInputs, PublicationId) {
        self.lock().clone()
    }

    /// Amends the published observations, unless the daemon has replaced them since `edition`.
    pub(super) fn amend(&self, edition: PublicationId, change: impl FnOnce(&mut StatusInputs)) {
        let mut current = self.lock();
        if current.1 == edition {
            change(&mut current.0);
            self.process.publish(&current.0, None);
            self.report_to_fleet(&current.0);
        }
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
            health.is_deploying = known.is_deploying;
            add_poll_blockers(health, known, schedule.syncing);
        }
        membership.promoter.report(&membership.name, health);
    }

    fn lock(&self) -> MutexGuard<'_, (StatusInputs, PublicationId)> {
        // No thread panics while holding the lock.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Adds the reasons why the daemon's polls do not deploy the newest commit, which no znode shows.
fn add_poll_blockers(health: &mut ClusterHealth, known: &StatusInputs, syncing: Syncing) {
    let current = health.ledger.current.as_ref();
    if known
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
        if let Some(reason) = poll.reasons.get(first_own) {
            health.add_blocker(ClusterBlocker::Blocked, reason);
        }
    }
    if syncing == Syncing::Manual {
        health.add_blocker(ClusterBlocker::Paused, "syncs are manual");
    }
}
