//! The progress of long work, for display.
//!
//! This module only holds counters: it never prints, waits or decides.

use std::sync::Mutex;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The target of `tracing` events that are shown to the user immediately at any verbosity: waits and retries.
pub const NOTE: &str = "treekeeper::note";

/// The work in progress, updated by the workers and read from another thread.
#[derive(Debug, Default)]
pub struct Progress {
    work: Mutex<Work>,
    done: AtomicUsize,
}

/// How much work there is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Amount {
    /// Nothing is counted, as in a wait.
    #[default]
    Uncounted,
    /// Progress is counted, but the total is unknown.
    Unknown,
    /// The total.
    Known(usize),
}

/// A unit of work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// Such as `reading znodes`; empty if idle.
    pub name: &'static str,
    pub amount: Amount,
    /// A serial number, which distinguishes units with the same name.
    pub number: usize,
}

impl Progress {
    /// Starts the next unit of work.
    pub fn begin(&self, name: &'static str, amount: Amount) {
        let mut work = self.work.lock().unwrap_or_else(PoisonError::into_inner);
        *work = Work {
            name,
            amount,
            number: work.number + 1,
        };
        self.done.store(0, Ordering::Relaxed);
    }

    /// Records that `count` more is done.
    pub fn advance(&self, count: usize) {
        self.done.fetch_add(count, Ordering::Relaxed);
    }

    /// Returns the current work, and how much of it is done.
    pub fn now(&self) -> (Work, usize) {
        let work = *self.work.lock().unwrap_or_else(PoisonError::into_inner);
        (work, self.done.load(Ordering::Relaxed))
    }
}
