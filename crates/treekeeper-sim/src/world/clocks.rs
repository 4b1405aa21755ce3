//! The clocks of the simulated machines, which differ by hours. Each task runs on a machine of its own.

use treekeeper_sync::operation::Timestamp;

use super::{EPOCH, Inner, World};

/// How many hours a machine's clock may be ahead of the servers' clock, or behind it.
const SKEW_HOURS_MAX: u64 = 6;

impl World {
    /// Moves the current task to a machine with another clock.
    pub fn change_machine(&self) {
        self.with(|inner| {
            let task = inner.current.0;
            inner.tasks[task].skew_seconds = inner.draw_skew();
        });
    }

    /// Returns the time that the current task's machine showed when the run began.
    pub fn clock_origin(&self) -> Timestamp {
        let second = EPOCH / 1_000 + self.with(|inner| inner.skew_seconds());
        Timestamp::from_second(second).unwrap_or_else(|_| unreachable!("the time is near the epoch of runs"))
    }
}

impl Inner {
    /// Draws how far a machine's clock is ahead, in seconds.
    pub(super) fn draw_skew(&mut self) -> i64 {
        let hours = self.clocks.between(0, 2 * SKEW_HOURS_MAX) as i64 - SKEW_HOURS_MAX as i64;
        hours * 3_600
    }

    /// Returns how far the clock of the current task's machine is ahead, in seconds.
    pub(super) fn skew_seconds(&self) -> i64 {
        self.tasks.get(self.current.0).map_or(0, |task| task.skew_seconds)
    }
}
