//! Tables that are too long for the gate: it tries some of their cases, and the long form all.

use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// The exit codes of docs/reference/exit-codes.md.
pub const EXIT_CODES: RangeInclusive<i32> = 0..=10;

/// What is wrong with a case, if anything is.
pub type Tried = Option<String>;

/// Tries `short` of the cases, evenly spread, or as many as `TREEKEEPER_BAD_INPUT` says, a number or `all`; returns how many.
///
/// # Panics
/// If anything is wrong with one.
pub fn try_all<C: Sync>(cases: Vec<C>, short: usize, wrong_of: impl Fn(&C) -> Tried + Sync) -> usize {
    let wished = std::env::var("TREEKEEPER_BAD_INPUT").map_or(short, |wished| match wished.parse() {
        Ok(number) => number,
        Err(_) => cases.len(),
    });
    let step = cases.len().div_ceil(wished.clamp(1, cases.len()));
    // A fixed step would meet the same column of a table each time.
    let chosen = (0..cases.len().div_ceil(step)).filter_map(|turn| cases.get(turn * step + turn % step));
    let chosen: Vec<_> = chosen.collect();
    let (next, wrong) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    // Most of a case is waiting; in the gate there are others beside it.
    let threads = (chosen.len() / 50).clamp(8, 64);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(case) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let found = wrong_of(case);
                    wrong.lock().expect("no case panics").extend(found);
                }
            });
        }
    });
    let wrong = wrong.into_inner().expect("no case panics");
    assert!(
        wrong.is_empty(),
        "{} of {}:\n{}",
        wrong.len(),
        chosen.len(),
        wrong.join("\n")
    );
    chosen.len()
}
