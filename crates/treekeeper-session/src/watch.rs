//! The daemon's persistent recursive watches on the managed tree and on the hosts.
//!
//! A watch event is only a hint that a path may have changed: the receiver must read it. Servers before 3.6 have no
//! such watches. No events arrive while a connection is broken, so the whole tree must be compared afterwards.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;
use treekeeper_controller::signal::Signal;
use treekeeper_controller::{WatchedChanges, Watches, is_abort};
use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_zookeeper::{EventKind, Watch, WatchEvent};

use super::tree_watch::{Reports, TreeWatch};
use super::{Session, ZkError};

/// Paths that are remembered one by one.
const PATHS_MAX: usize = 100;

/// The watches of one session; they end when it is dropped.
pub struct ClusterWatches {
    session: i64,
    roots: BTreeSet<ZnodePath>,
    trees: TreeWatch,
    shared: Arc<Shared>,
    _watches: Vec<Watch>,
}

#[derive(Default)]
struct Shared {
    changes: Mutex<WatchedChanges>,
    news: Notify,
    /// Whether the connection is broken, so that nothing is reported.
    is_interrupted: AtomicBool,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, WatchedChanges> {
        // No thread panics while holding the lock.
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a change. The waiter is woken only by the first change since the last [`ClusterWatches::take`], and when
    /// `called` is first set.
    fn note(&self, add: impl FnOnce(&mut WatchedChanges)) {
        let mut changes = self.lock();
        let was_empty = changes.is_empty();
        let had_coordination = changes.coordination;
        add(&mut changes);
        if (was_empty && !changes.is_empty()) || (changes.coordination && !had_coordination) {
            self.news.notify_one();
        }
    }
}

impl ClusterWatches {
    /// Watches the hosts' node, the top-level znodes `roots`, which need not exist, and treekeeper's own; a request to end
    /// the running operation is sent to `aborts`.
    ///
    /// # Errors
    /// A server without persistent watches, a lost session.
    pub async fn begin(
        session: &Session,
        hosts: &ZnodePath,
        roots: BTreeSet<ZnodePath>,
        aborts: &Signal<()>,
    ) -> Result<ClusterWatches, ZkError> {
        let shared = Arc::new(Shared::default());
        let mut watches = Vec::new();
        let own = ZnodePath::fixed(OWN_PATH);
        for (path, watched) in [
            (hosts, WatchSubject::Hosts),
            (&own, WatchSubject::Own(aborts.clone())),
        ] {
            let shared = Arc::clone(&shared);
            let listener = move |event| listen(&event, &shared, &watched);
            watches.push(session.watch_subtree(path.as_str(), listener).await?);
        }

        let mut trees = TreeWatch::default();
        trees
            .add(session, &roots.iter().cloned().collect::<Vec<_>>())
            .await?;

        Ok(ClusterWatches {
            session: session.id(),
            roots,
            trees,
            shared,
            _watches: watches,
        })
    }
}

impl Watches for ClusterWatches {
    fn is_of(&self, session: i64, roots: &BTreeSet<ZnodePath>) -> bool {
        self.session == session && self.roots == *roots
    }

    async fn changed(&self) {
        tokio::select! {
            () = self.shared.news.notified() => {}
            () = self.trees.changed() => {}
        }
    }

    fn is_interrupted(&self) -> bool {
        self.shared.is_interrupted.load(Ordering::Relaxed)
    }

    fn take(&self) -> WatchedChanges {
        let mut changes = std::mem::take(&mut *self.shared.lock());
        include(&mut changes, &self.trees.reports());
        changes
    }

    fn peek(&self) -> WatchedChanges {
        let mut changes = self.shared.lock().clone();
        self.trees.with_reports(|reports| include(&mut changes, reports));
        changes
    }
}

fn include(changes: &mut WatchedChanges, reports: &Reports) {
    changes.everything |= reports.are_lost || reports.paths.len() > PATHS_MAX;
    changes
        .paths
        .extend(reports.paths.iter().take(PATHS_MAX).cloned());
}

/// The subject of a watch.
#[derive(Clone)]
enum WatchSubject {
    Hosts,
    /// Treekeeper's own znodes.
    Own(Signal<()>),
}

/// Records a watch event.
fn listen(event: &WatchEvent, shared: &Shared, watched: &WatchSubject) {
    match (event, watched) {
        (WatchEvent::Interrupted, _) => {
            shared.is_interrupted.store(true, Ordering::Relaxed);
            shared.news.notify_one();
        }
        // Events were lost while the connection was down, so anything may have changed. After the session has ended,
        // the daemon also needs a new one and must join the leader election again.
        (WatchEvent::Restored | WatchEvent::Ended, _) => {
            let has_ended = matches!(event, WatchEvent::Ended);
            shared.is_interrupted.store(has_ended, Ordering::Relaxed);
            shared.note(|changes| {
                changes.coordination = true;
                changes.everything = true;
            });
        }
        (WatchEvent::Node(..), WatchSubject::Hosts) => shared.note(|changes| changes.hosts = true),
        (WatchEvent::Node(kind, path), WatchSubject::Own(aborts)) => {
            // An abort is signaled directly, because the daemon's loop is busy with the operation.
            if *kind == EventKind::Created && is_abort(path) {
                aborts.set(());
            }
            shared.note(|changes| changes.note_own(path));
        }
    }
}
