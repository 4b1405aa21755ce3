//! A shared value whose changes can be awaited, on any executor.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::task::{Poll, Waker};

/// A shared value whose changes can be awaited. Clones share the value.
#[derive(Debug, Default)]
pub struct Signal<T>(Arc<Shared<T>>);

/// A reader of a [`Signal`] that remembers which change it saw last.
#[derive(Debug)]
pub struct Receiver<T> {
    signal: Signal<T>,
    id: u64,
    /// The last change seen; with `None`, the current value counts as new.
    seen: Option<u64>,
}

#[derive(Debug, Default)]
struct Shared<T> {
    value: RwLock<T>,
    receivers: Mutex<Receivers>,
}

#[derive(Debug, Default)]
struct Receivers {
    changes: u64,
    last_id: u64,
    wakers: BTreeMap<u64, Option<Waker>>,
}

impl<T> Signal<T> {
    /// Returns a signal without receivers.
    pub fn new(value: T) -> Signal<T> {
        Signal(Arc::new(Shared {
            value: RwLock::new(value),
            receivers: Mutex::default(),
        }))
    }

    /// Returns the value; the guard must not be held across an `await`.
    pub fn get(&self) -> RwLockReadGuard<'_, T> {
        self.0.value.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the value.
    pub fn set(&self, value: T) {
        self.modify(|old| *old = value);
    }

    /// Changes the value.
    pub fn modify(&self, change: impl FnOnce(&mut T)) {
        self.modify_if(|value| {
            change(value);
            true
        });
    }

    /// Changes the value, and wakes the receivers only if `change` returns true.
    pub(crate) fn modify_if(&self, change: impl FnOnce(&mut T) -> bool) {
        if !change(&mut self.0.value.write().unwrap_or_else(PoisonError::into_inner)) {
            return;
        }
        let wakers: Vec<Waker> = {
            let mut receivers = self.receivers();
            receivers.changes += 1;
            receivers.wakers.values_mut().filter_map(Option::take).collect()
        };
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Returns a receiver that has already seen the current value.
    pub fn subscribe(&self) -> Receiver<T> {
        let mut receivers = self.receivers();
        receivers.last_id += 1;
        let id = receivers.last_id;
        receivers.wakers.insert(id, None);
        Receiver {
            signal: self.clone(),
            id,
            seen: Some(receivers.changes),
        }
    }

    /// Returns whether the signal has any receivers.
    pub fn has_receivers(&self) -> bool {
        !self.receivers().wakers.is_empty()
    }

    fn receivers(&self) -> MutexGuard<'_, Receivers> {
        self.0.receivers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Clone for Signal<T> {
    fn clone(&self) -> Signal<T> {
        Signal(Arc::clone(&self.0))
    }
}

impl<T> Receiver<T> {
    /// Returns the value; the guard must not be held across an `await`.
    pub fn get(&self) -> RwLockReadGuard<'_, T> {
        self.signal.get()
    }

    /// Returns the value and marks it as seen.
    pub fn take(&mut self) -> RwLockReadGuard<'_, T> {
        self.seen = Some(self.signal.receivers().changes);
        self.signal.get()
    }

    /// Returns whether the value has changed since it was last seen.
    pub fn has_changed(&self) -> bool {
        self.seen != Some(self.signal.receivers().changes)
    }

    /// Marks the current value as unseen.
    pub fn mark_changed(&mut self) {
        self.seen = None;
    }

    /// Waits for a change, which counts as seen only after [`Receiver::take`].
    pub async fn changed(&self) {
        poll_fn(|context| {
            let mut receivers = self.signal.receivers();
            if self.seen != Some(receivers.changes) {
                return Poll::Ready(());
            }
            receivers.wakers.insert(self.id, Some(context.waker().clone()));
            Poll::Pending
        })
        .await;
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.signal.receivers().wakers.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Context, Wake};

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn change_wakes_a_receiver_once_and_is_ready_until_taken() {
        let signal = Signal::new(0);
        let wakes = Arc::new(Wakes::default());
        let mut receiver = signal.subscribe();
        let waker = Waker::from(Arc::clone(&wakes));
        let poll = |receiver: &Receiver<i32>| pin!(receiver.changed()).poll(&mut Context::from_waker(&waker));
        signal.modify_if(|_| false);
        assert_eq!(poll(&receiver), Poll::Pending);
        signal.set(1);
        signal.set(2);
        assert_eq!(wakes.0.load(Ordering::Relaxed), 1);
        assert_eq!([poll(&receiver), poll(&receiver)], [Poll::Ready(()); 2]);
        assert_eq!(*receiver.take(), 2);
        assert_eq!(poll(&receiver), Poll::Pending);
        drop(receiver);
        assert!(!signal.has_receivers());
    }
}
