//! The time between two health checks, as one process measures it.
//!
//! The last check may be another machine's, so its timestamp only identifies it. The time since then is the time for
//! which this process has known of it.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use jiff::Timestamp;
use treekeeper_promotion::Ledger;
use treekeeper_reconciler::Moment;

use super::count_timer::CountTimer;
use crate::runtime::Runtime;

/// A watcher's memory of the last check. It must outlast the steps of a watch.
#[derive(Debug, Default)]
pub struct CheckTimer {
    sighting: Mutex<Option<Sighting>>,
    pub counts: CountTimer,
    pub advice_counts: CountTimer,
}

/// The first reading of a check.
#[derive(Clone, Copy, Debug)]
struct Sighting {
    check: Option<Timestamp>,
    at: Moment,
    /// Whether the check is from before this process began to watch.
    is_inherited: bool,
}

impl CheckTimer {
    /// Returns the time that has certainly passed since the last check of a ledger.
    pub(super) fn since_check(&self, ledger: &Ledger, runtime: &impl Runtime) -> Duration {
        runtime.since(self.sighting(ledger, runtime).at)
    }

    /// Returns the time by which the next check is scheduled: that of the clock which ran the last one.
    ///
    /// Only our own clock can estimate the age of an inherited check. At worst, one check then comes early.
    pub(super) fn time(&self, ledger: &Ledger, runtime: &impl Runtime) -> Timestamp {
        let sighting = self.sighting(ledger, runtime);
        match sighting.check {
            Some(check) if !sighting.is_inherited => {
                check.checked_add(runtime.since(sighting.at)).unwrap_or(check)
            }
            _ => runtime.time(),
        }
    }

    fn sighting(&self, ledger: &Ledger, runtime: &impl Runtime) -> Sighting {
        let check = ledger.last_check();
        let mut last = self.lock();
        if let Some(known) = last.filter(|known| known.check == check) {
            return known;
        }

        let is_inherited = last.is_none();
        *last.insert(Sighting {
            check,
            at: runtime.now(),
            is_inherited,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Option<Sighting>> {
        // No thread panics while holding the lock.
        self.sighting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
