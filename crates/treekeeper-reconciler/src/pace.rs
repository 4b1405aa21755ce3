//! The daemon's timing: webhook coalescing, a rate limit for its tasks, and jitter between replicas.

use std::time::Duration;

/// The time since the daemon started, by a monotonic clock.
pub type Moment = Duration;

/// The most paces by which a steady stream of webhooks can delay the poll.
const BURST_PACES_MAX: u32 = 5;
/// The most tasks that may start in a burst.
const BURST_TASKS_MAX: u32 = 30;
/// The paces after which the rate limit allows one more task.
const PACES_PER_TASK: u32 = 2;

/// The due time of a recurring task: its scheduled time, or an earlier time that an event has requested.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DueTime {
    scheduled: Moment,
    asked: Option<Moment>,
}

impl DueTime {
    pub(super) fn new(at: Moment) -> DueTime {
        DueTime {
            scheduled: at,
            asked: None,
        }
    }

    /// Returns when the task is due.
    pub(super) fn at(self) -> Moment {
        self.asked.map_or(self.scheduled, |at| at.min(self.scheduled))
    }

    /// Makes the task due no later than `at`.
    pub(super) fn due_by(&mut self, at: Moment) {
        self.asked = Some(self.asked.map_or(at, |earlier| earlier.min(at)));
    }

    /// Records that the task starts. A later request makes it due again.
    pub(super) fn begin(&mut self) {
        self.asked = None;
    }

    /// Schedules the next run. A request made in the meantime stays due.
    pub(super) fn schedule(&mut self, at: Moment) {
        self.scheduled = at;
    }
}

/// Coalesces webhooks: the first after a quiet period triggers a poll at once, and the following ones share one poll.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct WebhookCoalescer {
    /// When the last webhook arrived.
    last: Option<Moment>,
    /// The webhooks that no poll has handled yet.
    pub(super) waiting: Option<Burst>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Burst {
    began: Moment,
    due: Moment,
}

impl WebhookCoalescer {
    /// Records a webhook. One pace without webhooks is a quiet period.
    pub(super) fn came(&mut self, now: Moment, pace: Duration) {
        let is_quiet = self.last.is_none_or(|last| now.saturating_sub(last) >= pace);
        self.last = Some(now);
        let began = self.waiting.map_or(now, |burst| burst.began);
        let due = if is_quiet {
            now
        } else {
            (now + pace).min(began + pace * BURST_PACES_MAX)
        };
        self.waiting = Some(Burst { began, due });
    }

    /// Postpones the webhooks until `due`, unless a new webhook has arrived.
    pub(super) fn put_off(&mut self, now: Moment, due: Moment) {
        self.waiting.get_or_insert(Burst { began: now, due });
    }

    /// Returns when the pending webhooks are due, if there are any.
    pub(super) fn due(self) -> Option<Moment> {
        self.waiting.map(|burst| burst.due)
    }
}

/// The rate limit for tasks: a token bucket of [`BURST_TASKS_MAX`], which refills within a minute at the default pace.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RateLimiter {
    /// When the bucket will be full if no other task starts.
    full_at: Moment,
}

impl RateLimiter {
    pub(super) fn new(now: Moment) -> RateLimiter {
        RateLimiter { full_at: now }
    }

    /// Returns when the next task may start.
    pub(super) fn next_at(self, pace: Duration) -> Moment {
        let cost = pace * PACES_PER_TASK;
        (self.full_at + cost).saturating_sub(cost * BURST_TASKS_MAX)
    }

    /// Takes a token for a task that starts.
    pub(super) fn take(&mut self, now: Moment, pace: Duration) {
        self.full_at = self.full_at.max(now) + pace * PACES_PER_TASK;
    }
}

/// A seeded random number generator (SplitMix64) for jitter between daemons.
#[derive(Clone, Debug, Default)]
pub(super) struct Jitter(pub(super) u64);

impl Jitter {
    /// Returns a number from 0 to 1.
    pub(super) fn fraction(&mut self) -> f64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        f64::from(u32::try_from((mixed ^ (mixed >> 31)) >> 32).unwrap_or(u32::MAX)) / f64::from(u32::MAX)
    }

    /// Returns a duration, give or take a tenth.
    pub(super) fn about(&mut self, duration: Duration) -> Duration {
        duration.mul_f64(0.9 + self.fraction() / 5.0)
    }

    /// Returns a random part of a duration, at least half of it.
    pub(super) fn part_of(&mut self, duration: Duration) -> Duration {
        duration.mul_f64(0.5 + self.fraction() / 2.0)
    }
}
