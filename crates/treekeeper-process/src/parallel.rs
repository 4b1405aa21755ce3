//! Work on all processors.

use std::num::NonZero;
use std::thread;

/// The fewest items that are worth a thread.
const SHARE_MIN: usize = 32;

/// Divides the items among the processors, and returns the result of each share, in order.
pub fn by_shares<T: Sync, R: Send>(items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let processors = thread::available_parallelism().map_or(1, NonZero::get);
    let shares = items.chunks(items.len().div_ceil(processors).max(SHARE_MIN));
    thread::scope(|scope| {
        let threads = Vec::from_iter(shares.map(|share| scope.spawn(|| work(share))));
        threads.into_iter().map(joined).collect()
    })
}

/// Returns the items that pass a slow test, in order.
pub fn filter<T: Clone + Send + Sync>(items: &[T], test: impl Fn(&T) -> bool + Sync) -> Vec<T> {
    let passing = |share: &[T]| Vec::from_iter(share.iter().filter(|item| test(item)).cloned());
    by_shares(items, passing).concat()
}

/// Waits for the result of a thread, and passes on its panic.
pub fn joined<R>(thread: thread::ScopedJoinHandle<'_, R>) -> R {
    thread
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_keeps_the_order_of_all_shares() {
        let numbers = Vec::from_iter(0..1_000);
        assert_eq!(filter(&numbers, |number| number % 333 == 0), [0, 333, 666, 999]);
        assert_eq!(filter(&numbers[..0], |_| true), [0; 0]);
    }
}
