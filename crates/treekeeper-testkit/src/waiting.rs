//! Helpers for concurrent tests: waiting for a condition, and running work side by side.

use std::time::{Duration, Instant};

/// The longest wait for a condition; a test that needs longer has failed.
pub const WAIT_MAX: Duration = Duration::from_secs(90);
/// The bounds of the polling interval. It grows during a wait, since many conditions start a process.
const INTERVAL_MIN: Duration = Duration::from_millis(10);
const INTERVAL_MAX: Duration = Duration::from_millis(100);

/// Waits until `done`; fails the test after [`WAIT_MAX`].
pub fn wait(what: &str, mut done: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !done() {
        assert!(
            begin.elapsed() < WAIT_MAX,
            "waited {} s for {what} in vain",
            WAIT_MAX.as_secs()
        );
        std::thread::sleep((begin.elapsed() / 10).clamp(INTERVAL_MIN, INTERVAL_MAX));
    }
}

/// Runs each item on its own thread, since such tests mostly wait for processes or sessions to end; fails if
/// any item does.
pub fn side_by_side<T: Send>(items: impl IntoIterator<Item = T>, run: impl Fn(T) + Sync) {
    std::thread::scope(|scope| {
        for item in items {
            let run = &run;
            scope.spawn(move || run(item));
        }
    });
}
