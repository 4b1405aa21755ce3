//! Stops git from another thread: every wait checks a flag.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::error::GitError;

/// How often waits check the flag.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A flag that interrupts git work; clones share it.
#[derive(Clone, Debug, Default)]
pub struct Halt(Arc<AtomicBool>);

impl Halt {
    /// Stops current and new work until [`Halt::lift`].
    pub fn halt(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Lets new work run again.
    pub fn lift(&self) {
        self.0.store(false, Ordering::Relaxed);
    }

    /// Returns whether all work is to stop.
    pub fn is_halted(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns an error if all work is to stop.
    pub(super) fn check(&self) -> Result<(), GitError> {
        if self.is_halted() {
            Err(GitError::Interrupted)
        } else {
            Ok(())
        }
    }

    /// Waits for `span`, unless all work is to stop.
    pub(super) fn sleep(&self, span: Duration) -> Result<(), GitError> {
        let end = Instant::now() + span;
        loop {
            self.check()?;
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Ok(());
            }
            std::thread::sleep(left.min(POLL_INTERVAL));
        }
    }
}
