//! How often the daemon may do something: hooks that are answered together, a limit for all work, and times that differ
//! between replicas.

use std::time::Duration;

/// Time since the daemon started, by a clock that never jumps.
pub type Moment = Duration;

/// How long hooks must be silent before the next one is answered at once again.
const QUIET: Duration = Duration::from_secs(1);
/// How long a steady stream of hooks can hold up the look that answers them.
const BURST_MAX: Duration = Duration::from_secs(5);
/// How much work may begin within a minute.
const WORKS_A_MINUTE: u32 = 30;

/// When something is to be done: by its schedule, or earlier because something has happened.
#[derive(Clone, Copy, Debug)]
pub(super) struct Due {
    scheduled: Moment,
    asked: Option<Moment>,
}

impl Due {
    pub(super) fn new(at: Moment) -> Due {
        Due {
            scheduled: at,
            asked: None,
        }
    }

    /// Returns when it is due.
    pub(super) fn at(self) -> Moment {
        self.asked.map_or(self.scheduled, |at| at.min(self.scheduled))
    }

    /// Makes it due by `at`.
    pub(super) fn ask(&mut self, at: Moment) {
        self.asked = Some(self.asked.map_or(at, |earlier| earlier.min(at)));
    }

    /// Notes that it begins: what is asked for from now on is asked for again.
    pub(super) fn begin(&mut self) {
        self.asked = None;
    }

    /// Schedules the next time; what was asked for meanwhile stays due.
    pub(super) fn schedule(&mut self, at: Moment) {
        self.scheduled = at;
    }
}

/// The hooks: the first after a silence is answered at once, those behind it by one look together.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Hooks {
    /// When the last one came.
    last: Option<Moment>,
    /// Those that no look has answered.
    pub(super) waiting: Option<Burst>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Burst {
    began: Moment,
    due: Moment,
}

impl Hooks {
    /// Notes one.
    pub(super) fn came(&mut self, now: Moment) {
        let is_quiet = self.last.is_none_or(|last| now.saturating_sub(last) >= QUIET);
        self.last = Some(now);
        let began = self.waiting.map_or(now, |burst| burst.began);
        let due = match is_quiet {
            true => now,
            false => (now + QUIET).min(began + BURST_MAX),
        };
        self.waiting = Some(Burst { began, due });
    }

    /// Answers them later, unless another one has come.
    pub(super) fn put_off(&mut self, now: Moment, due: Moment) {
        self.waiting.get_or_insert(Burst { began: now, due });
    }

    /// Returns when they are to be answered, if any is waiting.
    pub(super) fn due(self) -> Option<Moment> {
        self.waiting.map(|burst| burst.due)
    }
}

/// How much work may begin: a bucket of [`WORKS_A_MINUTE`] that fills within a minute.
#[derive(Clone, Copy, Debug)]
pub(super) struct Allowance {
    /// When the bucket would be full if nothing else began.
    full_at: Moment,
}

impl Allowance {
    const MINUTE: Duration = Duration::from_secs(60);

    pub(super) fn new(now: Moment) -> Allowance {
        Allowance { full_at: now }
    }

    /// Returns when the next work may begin.
    pub(super) fn next_at(self) -> Moment {
        let cost = Allowance::MINUTE / WORKS_A_MINUTE;
        (self.full_at + cost).saturating_sub(Allowance::MINUTE)
    }

    /// Notes that work begins.
    pub(super) fn take(&mut self, now: Moment) {
        self.full_at = self.full_at.max(now) + Allowance::MINUTE / WORKS_A_MINUTE;
    }
}

/// Numbers that differ between daemons and are the same in each run of one seed (SplitMix64).
#[derive(Clone, Debug)]
pub(super) struct Chance(pub(super) u64);

impl Chance {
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
