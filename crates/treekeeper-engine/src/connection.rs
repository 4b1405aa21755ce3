//! A connection to a cluster: one ZooKeeper session that consecutive operations reuse.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_controller::signal::Signal;
use treekeeper_controller::{self as controller, WatchError};
use treekeeper_model::cluster::{LockStyle, OWN_PATH};
use treekeeper_model::{DesiredTree, LiveNode, LiveTree, Problem, Tree, ZnodePath, Zxid};
use treekeeper_plan::{DiffCache, TreeDigest};
use treekeeper_session::{
    self as zk, ClusterWatches, ExpectedChildren, HeldLock, ReadMethod, Session, SessionOptions, ZkError,
};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::Scope;

use super::live::{CacheClient, CacheRequest, LiveTreeSource};

/// The options for connecting to a cluster and taking its lock.
#[derive(Clone)]
pub struct ConnectionOptions {
    pub session: SessionOptions,
    pub lock: LockStyle,
    /// The data of our lock candidates, which identifies the actor and the process.
    pub owner: String,
    pub read_method: ReadMethod,
}

impl ConnectionOptions {
    /// Returns the options for `actor`, such as `user@machine`.
    pub fn new(session: SessionOptions, lock: LockStyle, actor: &str) -> ConnectionOptions {
        ConnectionOptions {
            session,
            lock,
            owner: format!("{{\"by\":\"{actor}\",\"pid\":{}}}", std::process::id()),
            read_method: ReadMethod::Batched,
        }
    }
}

/// An open session and the lock held on it.
pub struct Connection {
    pub(super) options: ConnectionOptions,
    pub(super) session: Session,
    pub(super) lock: HeldLock,
    /// Set when the session may own leftover znodes that only closing it removes.
    pub(super) must_close: bool,
    pub(super) live: LiveTreeSource,
    /// The cached comparisons of earlier plans; `None` if the tree is read each time.
    pub(super) diff_cache: Option<DiffCache>,
}

impl Connection {
    /// Opens a session.
    ///
    /// # Errors
    /// Fails if the server cannot be reached or refuses the session.
    pub async fn open(options: ConnectionOptions) -> Result<Connection, ZkError> {
        let session = Session::open(&options.session).await?;
        Ok(Connection {
            options,
            session,
            lock: HeldLock::default(),
            must_close: false,
            live: LiveTreeSource::Read,
            diff_cache: None,
        })
    }

    /// Caches the live tree and the comparisons between operations, for long-lived sessions.
    pub fn with_cache(mut self) -> Connection {
        self.live = LiveTreeSource::Cached(Box::default());
        self.diff_cache = Some(DiffCache::default());
        self
    }

    /// Makes operations that take no lock get the tree from another connection's watch cache.
    pub fn with_shared_cache(mut self, cache: CacheClient) -> Connection {
        self.live = LiveTreeSource::Borrowed(cache, None);
        self.diff_cache = Some(DiffCache::default());
        self
    }

    /// Returns the zxid of a transaction that the cached tree includes. The tree may include later transactions too.
    pub fn zxid(&self) -> Option<Zxid> {
        match &self.live {
            LiveTreeSource::Read => None,
            LiveTreeSource::Cached(cache) => cache.zxid(),
            LiveTreeSource::Borrowed(_, zxid) => *zxid,
        }
    }

    /// Answers another connection's request from the watch cache, including all writes that this session's server has
    /// applied.
    ///
    /// Declines while the cache is empty, and returns early when the requester stops waiting.
    pub async fn lend(&mut self, mut request: CacheRequest) {
        if request.connect != self.options.session.connect || self.zxid().is_none() {
            return;
        }

        let recalling = async {
            // A reply arrives after the watch events of all earlier writes.
            self.session.get(OWN_PATH).await.ok()?;
            self.recall(&request.scope, request.desired.as_ref()).await.ok()?
        };
        let tree = tokio::select! {
            biased;
            () = request.answer.closed() => None,
            tree = recalling => tree,
        };
        if let Some(tree) = tree {
            let _ = request.answer.send((tree, self.zxid()));
        }
    }

    /// Returns the live tree of `scope` from a cache; `None` if it has to be read without one. Most of the tree is
    /// expected to match `desired`.
    pub(super) async fn recall(
        &mut self,
        scope: &Scope,
        desired: Option<&DesiredTree>,
    ) -> Result<Option<LiveTree>, ZkError> {
        let session = &self.session;
        let method = self.options.read_method;
        let expected = ExpectedChildren::of(desired);

        match &mut self.live {
            LiveTreeSource::Cached(cache) => cache.observe(session, scope, method, &expected).await,
            // Another connection's cache is used only while we do not hold the cluster lock. `zxid` records a
            // transaction that the returned tree includes.
            LiveTreeSource::Borrowed(cache, zxid) if self.lock.candidates.is_empty() => {
                if let Some((tree, at)) = cache.read(&self.options.session.connect, scope, desired).await {
                    *zxid = at;
                    return Ok(Some(tree));
                }

                // The owner of the cache is busy or has no tree, so read from the servers.
                let empty = Tree::new(LiveNode::unread());
                let tree = zk::observe_more(session, empty, scope, method, &expected).await?;
                *zxid = tree.contents().map(|node| node.mzxid).max();
                Ok(Some(tree))
            }
            LiveTreeSource::Read | LiveTreeSource::Borrowed(..) => Ok(None),
        }
    }

    /// Returns the session, for requests outside of operations.
    pub fn session(&self) -> &Session {
        &self.session
    }

    /// Returns whether another operation may run: the session is alive, and has no leftovers of an earlier operation.
    pub fn is_usable(&self) -> bool {
        !self.must_close && self.lock.candidates.is_empty() && !self.session.is_over()
    }

    /// Closes the session, which deletes its ephemeral znodes.
    pub async fn close(self) {
        self.session.close().await;
    }
}

impl controller::Connection for Connection {
    type Session = Session;
    type Watches = ClusterWatches;

    fn session(&self) -> &Session {
        &self.session
    }

    fn is_usable(&self) -> bool {
        Connection::is_usable(self)
    }

    async fn close(self) {
        Connection::close(self).await;
    }

    fn with_cache(self) -> Connection {
        Connection::with_cache(self)
    }

    /// Makes the next operation read the entire tree if the last full read is older than `after`.
    fn rescan(&mut self, after: Duration) {
        if let LiveTreeSource::Cached(cache) = &mut self.live
            && cache.rescan(after)
        {
            // The cached comparisons would keep the old tree in memory beside the new one.
            if let Some(diff_cache) = &mut self.diff_cache {
                diff_cache.forget_live();
            }
        }
    }

    async fn sweep(&mut self) -> Result<bool, Problem> {
        match &mut self.live {
            LiveTreeSource::Cached(cache) => Ok(cache.sweep(&self.session).await?),
            LiveTreeSource::Read | LiveTreeSource::Borrowed(..) => Ok(false),
        }
    }

    fn hash_ahead(&self) {
        if let Some(desired) = self.diff_cache.as_ref().and_then(DiffCache::desired) {
            compute_digest_in_background(TreeDigest::of(desired));
        }
    }

    async fn watch(
        &self,
        hosts: &ZnodePath,
        roots: BTreeSet<ZnodePath>,
        aborts: &Signal<()>,
    ) -> Result<ClusterWatches, WatchError> {
        let begun = ClusterWatches::begin(&self.session, hosts, roots, aborts).await;
        begun.map_err(|error| match error {
            ZkError::NoPersistentWatches | ZkError::WatchManager => {
                WatchError::Unsupported(error.to_string())
            }
            _ => {
                tracing::debug!("cannot watch the tree, so drift is detected only at each rescan: {error}");
                WatchError::Failed
            }
        })
    }
}

/// Computes a digest on another thread. A caller that needs the digest earlier waits for it.
pub(super) fn compute_digest_in_background(digest: TreeDigest) {
    tokio::task::spawn_blocking(move || {
        digest.force();
    });
}
