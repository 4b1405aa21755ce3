//! Deployment windows and freezes.

use jiff::civil::{Date, Time, Weekday};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};

/// The times at which a sync may start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Calendar {
    /// The deployment windows. Without any, a sync may start at any time outside a freeze.
    pub windows: Vec<Window>,
    pub freezes: Vec<Freeze>,
}

/// A weekly period in local time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Window {
    /// The days on which the window opens.
    pub days: Vec<Weekday>,
    pub from: Time,
    /// The closing time, which is on the next day unless it is later than `from`.
    pub to: Time,
    pub zone: TimeZone,
}

/// A period without syncs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Freeze {
    pub from: Timestamp,
    /// The first moment after the freeze.
    pub until: Timestamp,
    /// Safe to print.
    pub reason: Option<String>,
}

impl Calendar {
    /// Returns the first moment from `now` on at which a sync may start.
    pub fn opens_at(&self, now: Timestamp) -> Timestamp {
        let mut at = now;
        // Each iteration skips past one freeze.
        for _ in 0..=self.freezes.len() {
            at = self
                .windows
                .iter()
                .filter_map(|window| window.opens_at(at))
                .min()
                .unwrap_or(at);
            match self.freeze_at(at) {
                Some(freeze) => at = freeze.until,
                None => break,
            }
        }
        at
    }

    /// Returns the freeze that includes this moment.
    pub(crate) fn freeze_at(&self, at: Timestamp) -> Option<&Freeze> {
        self.freezes
            .iter()
            .find(|freeze| (freeze.from..freeze.until).contains(&at))
    }
}

impl Window {
    fn opens_at(&self, now: Timestamp) -> Option<Timestamp> {
        let yesterday = self.zone.to_datetime(now).date().yesterday().ok()?;
        let days = yesterday.series(Span::new().days(1)).take(9);
        let mut periods = days
            .filter(|day| self.days.contains(&day.weekday()))
            .filter_map(|day| self.on(day));
        periods
            .find(|(_, until)| now < *until)
            .map(|(from, _)| from.max(now))
    }

    fn on(&self, day: Date) -> Option<(Timestamp, Timestamp)> {
        let last = if self.from < self.to {
            day
        } else {
            day.tomorrow().ok()?
        };
        let moment = |day: Date, time| self.zone.to_timestamp(day.to_datetime(time)).ok();
        moment(day, self.from).zip(moment(last, self.to))
    }
}
