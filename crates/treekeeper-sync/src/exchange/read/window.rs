//! The number of znodes of unknown size that a reader has in flight.
//!
//! No znode exceeds the server's `jute.maxbuffer`, so this number bounds the memory of the replies, also if znodes grow.

use std::time::Duration;

/// The bytes in flight if every znode has the largest size.
pub(super) const WORST_CASE_BYTES_MAX: usize = 32 << 20;
/// The same at the start, and after a large reply.
const NARROW_BYTES: usize = 4 << 20;
/// A larger reply narrows the window.
const SMALL_REPLY_BYTES_MAX: usize = 512 << 10;
/// The time that a server needs for one `exists`. Stats first are faster if a window of them fits into a round trip.
const STAT_TIME: Duration = Duration::from_micros(60);
/// A single round trip shows a slow link if it is this long; a shorter one may be due to a cold or busy server.
pub const SLOW_ROUND_TRIP: Duration = Duration::from_millis(15);
/// How many shorter round trips are measured before a link counts as slow.
const SAMPLES_MIN: usize = 16;

/// The window of one read.
#[derive(Debug)]
pub(super) struct Window {
    /// How many znodes may be in flight now.
    pub znodes: usize,
    znode_bytes_max: usize,
    /// Whether a znode has shown that the server's limit is higher than the configured one.
    pub has_oversized_znode: bool,
    round_trip_min: Duration,
    samples: usize,
}

impl Window {
    /// Returns a narrow window for a server with this `jute.maxbuffer`.
    pub fn new(znode_bytes_max: usize) -> Window {
        Window {
            znodes: (NARROW_BYTES / znode_bytes_max).max(1),
            znode_bytes_max,
            has_oversized_znode: false,
            round_trip_min: Duration::MAX,
            samples: 0,
        }
    }

    /// Returns whether reads by count are safe, and faster than asking for the sizes first.
    pub fn is_usable(&self) -> bool {
        !self.is_link_slow() && !self.has_oversized_znode
    }

    /// Returns whether round trips cost more time than the server's work.
    pub(crate) fn is_link_slow(&self) -> bool {
        match self.samples {
            0 => false,
            1..SAMPLES_MIN => self.round_trip_min > SLOW_ROUND_TRIP,
            _ => self.round_trip_min > STAT_TIME * self.znodes_max() as u32,
        }
    }

    /// Records how long a request took.
    pub fn measure(&mut self, round_trip: Duration) {
        self.round_trip_min = self.round_trip_min.min(round_trip);
        self.samples += 1;
    }

    /// Widens or narrows the window by the sizes of the znodes in a reply.
    pub(crate) fn adjust(&mut self, sizes: impl Iterator<Item = usize>) {
        let mut reply_bytes = 0;
        for bytes in sizes {
            self.has_oversized_znode |= bytes > self.znode_bytes_max;
            self.znodes = self.znodes_max().min(self.znodes + 1);
            reply_bytes += bytes;
        }
        if reply_bytes > SMALL_REPLY_BYTES_MAX {
            self.znodes = Window::new(self.znode_bytes_max).znodes;
        }
    }

    fn znodes_max(&self) -> usize {
        (WORST_CASE_BYTES_MAX / self.znode_bytes_max).max(1)
    }
}
