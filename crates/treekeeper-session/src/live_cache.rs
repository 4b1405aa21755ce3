//! A cache of the live tree for one session: the tree is read once, and after that only changed znodes are read.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use treekeeper_model::{LiveNode, LiveTree, Tree, Zxid};
use treekeeper_sync::exchange::TreeCache;
use treekeeper_sync::operation::Scope;

use super::answer::stat_of;
use super::tree_watch::TreeWatch;
use super::{ExpectedChildren, ReadMethod, Session, ZkError, observe_more};

/// The znodes that a session has read, and the watches that keep them current.
#[derive(Default)]
pub struct LiveCache {
    cache: TreeCache,
    watch: TreeWatch,
    /// How often the servers refused a watch. Some have no persistent watches, and the whole tree is read each time.
    refusals: usize,
    /// When the cache was filled by a full read; later reads cover only changed znodes.
    since: Option<Instant>,
    /// The index of the next znode whose stat is checked.
    sweep_index: usize,
    /// The server's zxid when this pass over the tree began.
    sweep_zxid: i64,
}

/// After this many refusals, no more watches are requested on this session.
const REFUSALS_MAX: usize = 3;
/// The number of znodes whose stats one sweep checks.
const SWEPT_MAX: usize = 1_000;

impl LiveCache {
    /// Returns a zxid up to which the cache is current; it may also include later transactions.
    pub fn zxid(&self) -> Option<Zxid> {
        self.cache.zxid()
    }

    /// Clears the cache if it is older than `after`, so that a server's mistake does not persist. Returns whether the
    /// cache was cleared.
    pub fn rescan(&mut self, after: Duration) -> bool {
        let is_due = self.since.take_if(|since| since.elapsed() >= after).is_some();
        if is_due {
            self.cache.forget();
        }
        is_due
    }

    /// Checks the stats of the next cached znodes, and returns whether one has changed in a way that no watch reports.
    /// No requests are sent to an ensemble that has had no writes.
    ///
    /// # Errors
    /// A lost session, the request deadline.
    pub async fn sweep(&mut self, session: &Session) -> Result<bool, ZkError> {
        let next = self.sweep_index;
        let zxid = session.client.last_zxid();
        if next == 0 && std::mem::replace(&mut self.sweep_zxid, zxid) == zxid {
            return Ok(false);
        }

        let sample = self.cache.sample(next, SWEPT_MAX);
        // A sweep that fails is repeated.
        let began = std::mem::take(&mut self.sweep_zxid);
        let stats = try_join_all(sample.iter().map(|it| session.presence(it.path.as_str()))).await?;
        self.sweep_index = if sample.len() < SWEPT_MAX {
            0
        } else {
            next + SWEPT_MAX
        };
        self.sweep_zxid = began;

        let stats = stats
            .into_iter()
            .map(|presence| presence.stat().map(|stat| stat_of(&stat)));
        Ok(self.apply_reports() && self.cache.check_sample(sample.into_iter().zip(stats).collect()))
    }

    /// Reads `scope`. Znodes that may not be read are marked as unread, and the tree may contain more than `scope`.
    /// Returns `None` if the servers do not report changes or the cache was cleared meanwhile: the caller must then
    /// read without a cache.
    ///
    /// The tree includes every write before the last reply on this session.
    ///
    /// # Errors
    /// A lost session, the request deadline.
    pub async fn observe(
        &mut self,
        session: &Session,
        scope: &Scope,
        method: ReadMethod,
        expected: &ExpectedChildren,
    ) -> Result<Option<LiveTree>, ZkError> {
        if !self.watches(session, scope).await {
            return Ok(None);
        }
        if self.cache.is_empty() {
            self.since = Some(Instant::now());
        }
        let missing = self.cache.missing(scope);
        let empty = Tree::new(LiveNode::unread());
        let read = observe_more(session, empty, &missing.scope, method, expected).await?;
        Ok(self.cache.take(missing, &read))
    }

    /// Watches `scope` and processes the pending reports; returns whether no change in `scope` can be missed.
    async fn watches(&mut self, session: &Session, scope: &Scope) -> bool {
        if self.refusals == REFUSALS_MAX {
            return false;
        }
        self.apply_reports();
        if let Err(error) = self.watch.add(session, &scope.subtrees).await {
            tracing::debug!("cannot watch for changes, so the whole tree is read: {error}");
            self.refusals += 1;
            return false;
        }
        // The connection may have broken since the watches were set.
        self.apply_reports()
    }

    /// Marks the reported znodes as changed. If reports were lost, clears the cache and returns false.
    fn apply_reports(&mut self) -> bool {
        let reports = self.watch.reports();
        if reports.are_lost {
            tracing::debug!("some changes were missed, so the tree is read again");
            self.cache.forget();
            self.watch = TreeWatch::default();
        }
        for path in reports.paths {
            self.cache.wrote(path);
        }
        !reports.are_lost
    }
}
