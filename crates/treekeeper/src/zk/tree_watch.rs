//! Persistent recursive watches on the subtrees of a session, whose reports can be had at once.
//!
//! The client hands a report over before the reply to any request that the server answered after it. So once a reply is
//! here, [`TreeWatch::reports`] knows of everything that was written before it: nothing waits in a task.

use std::collections::BTreeSet;
use std::future::Future;
use std::mem;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use treekeeper_core::model::{Subtrees, ZnodePath};
use zookeeper_client::{AddWatchMode, EventType, PersistentWatcher};

use super::{Session, ZkError};

/// Requests for watches in flight.
const WATCHING_AT_ONCE: usize = 64;
/// With more subtrees `/` is watched instead, and what is reported beside them is dropped: a watch is a request of its own,
/// and 30,000 of them take a third of the time that reading a million znodes takes.
const WATCHES_MAX: usize = 2_000;
/// Paths that are kept until somebody asks; with more, everything may have been written.
const REPORTS_MAX: usize = 50_000;

/// What was written since it was asked last.
#[derive(Debug, Default)]
pub struct Reports {
    pub paths: BTreeSet<ZnodePath>,
    /// Whether reports are missing: the connection broke, or there were too many.
    pub are_lost: bool,
}

impl Reports {
    /// Returns whether nothing was written.
    pub fn is_empty(&self) -> bool {
        self.paths.is_empty() && !self.are_lost
    }
}

/// Watches that end with it.
#[derive(Default)]
pub struct TreeWatch {
    /// What the servers report.
    watched: Subtrees,
    shared: Arc<Shared>,
    /// Takes reports while nobody asks, so that they don't pile up in the client.
    collecting: JoinSet<()>,
}

#[derive(Default)]
struct Shared {
    watches: Mutex<Watches>,
    ready: Arc<Ready>,
    /// Fires at the first report since they were asked for.
    news: Notify,
}

#[derive(Default)]
struct Watches {
    /// Each with what it wakes; `None` once its session has ended.
    watchers: Vec<Option<(PersistentWatcher, Waker)>>,
    /// What was asked for.
    roots: Subtrees,
    reports: Reports,
}

/// The watchers that have something to report.
#[derive(Default)]
struct Ready {
    places: Mutex<Vec<usize>>,
    news: Notify,
}

/// Wakes one watcher.
struct Woken {
    ready: Arc<Ready>,
    place: usize,
}

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        locked(&self.ready.places).push(self.place);
        self.ready.news.notify_one();
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // No thread panics while holding one of these locks.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl TreeWatch {
    /// Watches these subtrees too, which need not exist.
    ///
    /// # Errors
    /// A server that has no such watches, a lost session.
    pub async fn add(&mut self, session: &Session, roots: &[ZnodePath]) -> Result<(), ZkError> {
        let new = locked(&self.shared.watches).roots.lacking(roots);
        if new.is_empty() {
            return Ok(());
        }
        let unwatched = match new.len() > WATCHES_MAX {
            true => self.watched.lacking(&[ZnodePath::root()]),
            false => self.watched.lacking(&new),
        };
        let (client, mode) = (&session.client, AddWatchMode::PersistentRecursive);
        let watching = unwatched.iter().map(|path| {
            let path = path.as_str();
            session.repeat("watching", path, move || client.watch(path, mode))
        });
        let watching: Vec<_> = watching.collect();
        let watchers = stream::iter(watching).buffer_unordered(WATCHING_AT_ONCE);
        let watchers: Vec<PersistentWatcher> = watchers.try_collect().await?;
        self.watched.extend(unwatched);
        let mut watches = locked(&self.shared.watches);
        watches.roots.extend(new);
        for watcher in watchers {
            let place = watches.watchers.len();
            let woken = Arc::new(Woken {
                ready: Arc::clone(&self.shared.ready),
                place,
            });
            watches.watchers.push(Some((watcher, woken.clone().into())));
            // It reports to whoever has looked at it once.
            woken.wake();
        }
        drop(watches);
        if self.collecting.is_empty() {
            let shared = Arc::clone(&self.shared);
            self.collecting.spawn(async move {
                loop {
                    shared.ready.news.notified().await;
                    shared.collect();
                }
            });
        }
        Ok(())
    }

    /// Waits until something is written that [`TreeWatch::reports`] has not returned.
    pub async fn news(&self) {
        self.shared.news.notified().await;
    }

    /// Returns what was written since this was asked last: everything that the server knew of when it sent the last reply
    /// that is here.
    pub fn reports(&self) -> Reports {
        self.shared.collect();
        mem::take(&mut locked(&self.shared.watches).reports)
    }
}

impl Shared {
    /// Takes from the client what has arrived.
    fn collect(&self) {
        let mut watches = locked(&self.watches);
        // Another thread that took the places before has finished by now, since it held the lock.
        let places = mem::take(&mut *locked(&self.ready.places));
        let was_empty = watches.reports.is_empty();
        for place in places {
            watches.collect(place);
        }
        if was_empty && !watches.reports.is_empty() {
            self.news.notify_one();
        }
    }
}

impl Watches {
    fn collect(&mut self, place: usize) {
        while let Some(Some((watcher, waker))) = self.watchers.get_mut(place) {
            let Poll::Ready(event) = pin!(watcher.changed()).poll(&mut Context::from_waker(waker)) else {
                return;
            };
            if event.event_type == EventType::Session {
                self.reports.are_lost = true;
                if event.session_state.is_terminated() {
                    // It has nothing more to say.
                    self.watchers[place] = None;
                }
                continue;
            }
            match ZnodePath::of_server(&event.path) {
                Some(path) if !self.roots.covers(&path) => {}
                Some(path) if self.reports.paths.len() < REPORTS_MAX => {
                    self.reports.paths.insert(path);
                }
                _ => self.reports.are_lost = true,
            }
        }
    }
}
