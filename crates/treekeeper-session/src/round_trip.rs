//! The round-trip time to the server, by which a session chooses how to read a tree.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The shortest round trip on one connection.
#[derive(Default)]
pub(super) struct RoundTrip(Mutex<Option<(u64, Duration)>>);

impl RoundTrip {
    /// Records how long a read took on a connection.
    pub(super) fn record(&self, connection: u64, time: Duration) {
        let shortest = self.on(connection).map_or(time, |known| known.min(time));
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((connection, shortest));
    }

    /// Returns the shortest round trip on a connection, if one was measured. A new connection may reach another server.
    pub(super) fn on(&self, connection: u64) -> Option<Duration> {
        let (measured, time) = (*self.0.lock().unwrap_or_else(PoisonError::into_inner))?;
        (measured == connection).then_some(time)
    }
}
