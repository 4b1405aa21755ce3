//! The time between two counts of the documents that an owed reindex has left.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use treekeeper_model::reindex::Reindex;
use treekeeper_reconciler::Moment;

use crate::runtime::Runtime;

/// The pause is this multiple of the last count's duration, so that a large index is asked less often.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_mins(5);

/// An advised reindex can take months, so its pause is this fraction of the age of the newest change.
const AGE_DIVISOR: u32 = 10;
const ADVISED_PAUSE_MIN: Duration = Duration::from_secs(30);
const ADVISED_PAUSE_MAX: Duration = Duration::from_hours(1);

/// A watcher's memory of the last count: its end, and the pause after it.
#[derive(Debug, Default)]
pub struct CountTimer(Mutex<Option<(Moment, Duration)>>);

impl CountTimer {
    /// Returns whether to count now. After a reload, the marks must be taken before an indexer starts.
    pub(super) fn is_due(&self, reindexes: &[Reindex], runtime: &impl Runtime) -> bool {
        if reindexes.is_empty() {
            *self.lock() = None;
            return false;
        }
        let is_unmarked = |reindex: &Reindex| reindex.reloads > 0 && reindex.obstacle.is_none();
        reindexes.iter().any(is_unmarked) || self.until_next(runtime).is_none_or(|left| left.is_zero())
    }

    /// Records that a count has ended.
    pub(super) fn note(&self, took: Duration, runtime: &impl Runtime) {
        let pause = (took * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
        *self.lock() = Some((runtime.now(), pause));
    }

    /// Records that a count of these advised reindexes has ended.
    pub(super) fn note_advised(&self, advised: &[Reindex], took: Duration, runtime: &impl Runtime) {
        let newest = advised.iter().filter_map(|reindex| reindex.broken_at).max();
        let age = newest.map(|at| runtime.time().duration_since(at).unsigned_abs());
        let pause = (age.unwrap_or_default() / AGE_DIVISOR).max(took * PAUSE_FACTOR);
        *self.lock() = Some((runtime.now(), pause.clamp(ADVISED_PAUSE_MIN, ADVISED_PAUSE_MAX)));
    }

    /// Returns the time until the next count; `None` if the last step has seen no reindex.
    pub(crate) fn until_next(&self, runtime: &impl Runtime) -> Option<Duration> {
        let (ended, pause) = (*self.lock())?;
        Some(pause.saturating_sub(runtime.since(ended)))
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Moment, Duration)>> {
        // No thread panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
