//! Persistent recursive watches on the subtrees of a session, whose reports can be had at once.
//!
//! The client reports a change before the reply to any request that the server answered after it. So once a reply is
//! here, [`TreeWatch::reports`] knows of everything that was written before it.

use std::collections::BTreeSet;
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::sync::Notify;
use treekeeper_core::model::{Subtrees, ZnodePath};
use treekeeper_zookeeper::{Watch, WatchEvent};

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
    /// The subtrees that were asked for.
    roots: Subtrees,
    /// What the servers report.
    watched: Subtrees,
    watches: Vec<Watch>,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    heard: Mutex<Heard>,
    /// Fires at the first report since they were asked for.
    news: Notify,
}

#[derive(Default)]
struct Heard {
    /// The subtrees whose changes are reported.
    roots: Subtrees,
    reports: Reports,
}

impl TreeWatch {
    /// Watches these subtrees too, which need not exist.
    ///
    /// # Errors
    /// A server that has no such watches, a lost session.
    pub async fn add(&mut self, session: &Session, roots: &[ZnodePath]) -> Result<(), ZkError> {
        let new = self.roots.lacking(roots);
        if new.is_empty() {
            return Ok(());
        }
        let unwatched = match new.len() > WATCHES_MAX {
            true => self.watched.lacking(&[ZnodePath::root()]),
            false => self.watched.lacking(&new),
        };
        // A watch reports from the moment that it is set, while the others are still asked for.
        self.shared.lock().roots.extend(new.clone());
        let watching = unwatched.iter().map(|path| {
            let shared = Arc::clone(&self.shared);
            session.watch_subtree(path.as_str(), move |event| shared.hear(event))
        });
        let watches = stream::iter(watching.collect::<Vec<_>>()).buffer_unordered(WATCHING_AT_ONCE);
        self.watches.extend(watches.try_collect::<Vec<_>>().await?);
        self.watched.extend(unwatched);
        self.roots.extend(new);
        Ok(())
    }

    /// Waits until something is written that [`TreeWatch::reports`] has not returned.
    pub async fn news(&self) {
        self.shared.news.notified().await;
    }

    /// Returns what was written since this was asked last: everything that the server knew of when it sent the last reply
    /// that is here.
    pub fn reports(&self) -> Reports {
        mem::take(&mut self.shared.lock().reports)
    }

    /// Shows `look` the same, and keeps it.
    pub fn with_reports(&self, look: impl FnOnce(&Reports)) {
        look(&self.shared.lock().reports);
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Heard> {
        // No thread panics while holding the lock.
        self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn hear(&self, event: WatchEvent) {
        let Heard { roots, reports } = &mut *self.lock();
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
