//! The one place where the status is published, by the daemon between two works and by its observer during one.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::model::ZnodePath;
use crate::report::status::Observations;

use super::process::Process;

/// The most recently published status.
pub(super) struct Board<P> {
    process: P,
    /// The facts behind the report, and how often the daemon has replaced them.
    known: Mutex<(Observations, Edition)>,
}

/// Tells the daemon's publications apart, so that an observer cannot amend a later one than it began with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Edition(u64);

impl<P: Process> Board<P> {
    pub(super) fn new(process: P) -> Board<P> {
        Board {
            process,
            known: Mutex::default(),
        }
    }

    /// Returns whether this replica leads; also while no replica has been elected.
    pub(super) fn is_leader(&self) -> bool {
        !self.lock().0.is_standby
    }

    /// Replaces the facts; `drifted` are the first znodes of their drift.
    pub(super) fn publish(&self, known: &Observations, drifted: &Arc<[ZnodePath]>) {
        let mut current = self.lock();
        *current = (known.clone(), Edition(current.1.0 + 1));
        self.process.publish(known, Some(drifted));
    }

    /// Returns the facts as they are published.
    pub(super) fn known(&self) -> (Observations, Edition) {
        self.lock().clone()
    }

    /// Changes the facts of an edition, unless it has been replaced.
    pub(super) fn amend(&self, edition: Edition, change: impl FnOnce(&mut Observations)) {
        let mut current = self.lock();
        if current.1 == edition {
            change(&mut current.0);
            self.process.publish(&current.0, None);
        }
    }

    fn lock(&self) -> MutexGuard<'_, (Observations, Edition)> {
        // No thread panics while holding the lock.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
