//! Persistent recursive watches on subtrees, whose reports can be read without waiting.
//!
//! The client reports a change before the reply to any request that the server answered after it. So once a reply has
//! arrived, [`TreeWatch::reports`] includes every earlier write.

use std::collections::BTreeSet;
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::sync::Notify;
use treekeeper_model::{Subtrees, ZnodePath};
use treekeeper_zookeeper::{Watch, WatchEvent};

use super::{Session, ZkError};

/// Requests for watches in flight.
const WATCHING_AT_ONCE: usize = 64;
/// With more subtrees `/` is watched instead, and events outside them are dropped: each watch is a separate request,
/// and 30,000 of them take a third of the time that reading a million znodes takes.
const WATCHES_MAX: usize = 2_000;
/// The most paths that are buffered; with more, every znode counts as changed.
const REPORTS_MAX: usize = 50_000;

/// The paths that were written since the reports were last taken.
#[derive(Debug, Default)]
pub(crate) struct Reports {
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

/// A set of subtree watches, which end when it is dropped.
#[derive(Default)]
pub(crate) struct TreeWatch {
    /// The requested subtrees.
    roots: Subtrees,
    /// The subtrees that the servers watch.
    watched: Subtrees,
    watches: Vec<Watch>,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    pending: Mutex<PendingReports>,
    /// Fires at the first report since the reports were last taken.
    news: Notify,
}

#[derive(Default)]
struct PendingReports {
    /// The subtrees whose changes are reported.
    roots: Subtrees,
    reports: Reports,
}

impl TreeWatch {
    /// Watches these subtrees too, which need not exist.
    ///
    /// # Errors
    /// A server without persistent watches, a lost session.
    pub async fn add(&mut self, session: &Session, roots: &[ZnodePath]) -> Result<(), ZkError> {
        let new = self.roots.lacking(roots);
        if new.is_empty() {
            return Ok(());
        }
        let unwatched = if new.len() > WATCHES_MAX {
            self.watched.lacking(&[ZnodePath::root()])
        } else {
            self.watched.lacking(&new)
        };
        // A watch reports from the moment that it is set, while other requests are still in flight.
        self.shared.lock().roots.extend(new.clone());
        let watching = unwatched.iter().map(|path| {
            let shared = Arc::clone(&self.shared);
            session.watch_subtree(path.as_str(), move |event| shared.handle_event(event))
        });
        let watches = stream::iter(watching.collect::<Vec<_>>()).buffer_unordered(WATCHING_AT_ONCE);
        self.watches.extend(watches.try_collect::<Vec<_>>().await?);
        self.watched.extend(unwatched);
        self.roots.extend(new);
        Ok(())
    }

    /// Waits for a write that [`TreeWatch::reports`] has not returned.
    pub async fn changed(&self) {
        self.shared.news.notified().await;
    }

    /// Takes the reports since the last call. They include every write that the server knew of when it sent the last
    /// reply received.
    pub fn reports(&self) -> Reports {
        mem::take(&mut self.shared.lock().reports)
    }

    /// Passes the reports to `inspect` without removing them.
    pub fn with_reports(&self, inspect: impl FnOnce(&Reports)) {
        inspect(&self.shared.lock().reports);
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, PendingReports> {
        // No thread panics while holding the lock.
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn handle_event(&self, event: WatchEvent) {
        let PendingReports { roots, reports } = &mut *self.lock();
        let was_empty = reports.is_empty();
        let path = match event {
            WatchEvent::Node(_, path) => ZnodePath::of_server(&path),
            WatchEvent::Interrupted | WatchEvent::Restored | WatchEvent::Ended => None,
        };
        match path {
            Some(path) if !roots.covers(&path) => {}
            Some(path) if reports.paths.len() < REPORTS_MAX => drop(reports.paths.insert(path)),
            _ => reports.are_lost = true,
        }
        if was_empty && !reports.is_empty() {
            self.news.notify_one();
        }
    }
}
