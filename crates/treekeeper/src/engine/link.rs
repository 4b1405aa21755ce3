//! A session that is opened once and used by one operation after another.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_core::controller::signal::Signal;
use treekeeper_core::controller::{self, WatchError};
use treekeeper_core::exchange::Client;
use treekeeper_core::model::cluster::{LockStyle, OWN_PATH};
use treekeeper_core::model::{DesiredTree, LiveNode, LiveTree, Tree, ZnodePath, Zxid};
use treekeeper_core::operation::Scope;
use treekeeper_core::plan::{Memory, TreeDigest};
use treekeeper_core::report::problem::Problem;

use super::live::{CacheClient, CacheRequest, Live};
use crate::zk::{self, ExpectedChildren, HeldLock, ReadMethod, Session, SessionOptions, Watching, ZkError};

/// How operations reach a cluster.
#[derive(Clone)]
pub struct Access {
    pub session: SessionOptions,
    pub lock: LockStyle,
    /// The data of our lock candidates: who we are.
    pub owner: String,
    pub read_method: ReadMethod,
}

impl Access {
    /// Returns how `actor`, such as `user@machine`, reaches the cluster.
    pub fn new(session: SessionOptions, lock: LockStyle, actor: &str) -> Access {
        Access {
            session,
            lock,
            owner: format!("{{\"by\":\"{actor}\",\"pid\":{}}}", std::process::id()),
            read_method: ReadMethod::Batched,
        }
    }
}

/// An open session and the lock held on it.
pub struct Link {
    pub(super) access: Access,
    pub(super) session: Session,
    pub(super) lock: HeldLock,
    /// Set when the session may have left something behind that only its end removes.
    pub(super) is_spent: bool,
    pub(super) live: Live,
    /// What earlier plans have shown, unless the tree is read each time.
    pub(super) plans: Option<Memory>,
}

impl Link {
    /// Opens a session.
    ///
    /// # Errors
    /// A server that cannot be reached or refuses the session.
    pub async fn open(access: Access) -> Result<Link, ZkError> {
        let session = Session::open(&access.session).await?;
        Ok(Link {
            access,
            session,
            lock: HeldLock::default(),
            is_spent: false,
            live: Live::Read,
            plans: None,
        })
    }

    /// Makes each operation begin with what the one before it has read: for sessions that last.
    pub fn remembering(mut self) -> Link {
        (self.live, self.plans) = (Live::Cached(Box::default()), Some(Memory::default()));
        self
    }

    /// Makes operations that take no lock ask another link's watch cache for the tree.
    pub fn borrowing(mut self, cache: CacheClient) -> Link {
        (self.live, self.plans) = (Live::Borrowed(cache, None), Some(Memory::default()));
        self
    }

    /// Makes the next operation read the entire tree if that was last done longer ago than this.
    pub fn rescan(&mut self, after: Duration) {
        if let Live::Cached(cache) = &mut self.live
            && cache.rescan(after)
        {
            // It would keep the old tree in memory beside the new one.
            self.plans.iter_mut().for_each(Memory::forget_live);
        }
    }

    /// Returns a transaction that what it remembers includes; it may include later ones.
    pub fn zxid(&self) -> Option<Zxid> {
        match &self.live {
            Live::Read => None,
            Live::Cached(cache) => cache.zxid(),
            Live::Borrowed(_, zxid) => *zxid,
        }
    }

    /// Answers another link's request from the watch cache, with everything that this session's server has applied.
    /// Declines while the cache is empty, and ends when the other link stops waiting.
    pub async fn lend(&mut self, mut request: CacheRequest) {
        if request.connect != self.access.session.connect || self.zxid().is_none() {
            return;
        }
        let recalling = async {
            // Any reply comes after the reports of what was written before it.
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

    /// Returns `scope` from a cache, where most of it is as `desired`; `None` if it has to be read without one.
    pub(super) async fn recall(
        &mut self,
        scope: &Scope,
        desired: Option<&DesiredTree>,
    ) -> Result<Option<LiveTree>, ZkError> {
        let (session, method) = (&self.session, self.access.read_method);
        let expected = ExpectedChildren::default();
        desired.inspect(|desired| expected.complete(&desired.tree));
        match &mut self.live {
            Live::Cached(cache) => cache.observe(session, scope, method, &expected).await,
            Live::Borrowed(cache, zxid) if self.lock.candidates.is_empty() => {
                if let Some((tree, at)) = cache.ask(&self.access.session.connect, scope, desired).await {
                    *zxid = at;
                    return Ok(Some(tree));
                }
                let empty = Tree::new(LiveNode::unread());
                let tree = zk::observe_more(session, empty, scope, method, &expected).await?;
                *zxid = tree.contents().map(|node| node.mzxid).max();
                Ok(Some(tree))
            }
            Live::Read | Live::Borrowed(..) => Ok(None),
        }
    }

    /// Returns the session, for requests outside of operations.
    pub fn session(&self) -> &Session {
        &self.session
    }

    /// Returns whether another operation may run on it: the session is alive, and nothing of an earlier
    /// operation is left.
    pub fn is_usable(&self) -> bool {
        !self.is_spent && self.lock.candidates.is_empty() && !self.session.is_over()
    }

    /// Ends the session, and with it whatever is left on it.
    pub async fn close(self) {
        self.session.close().await;
    }
}

impl controller::Link for Link {
    type Session = Session;
    type Watches = Watching;

    fn session(&self) -> &Session {
        &self.session
    }

    fn is_usable(&self) -> bool {
        Link::is_usable(self)
    }

    async fn close(self) {
        Link::close(self).await;
    }

    fn remembering(self) -> Link {
        Link::remembering(self)
    }

    fn rescan(&mut self, after: Duration) {
        Link::rescan(self, after);
    }

    async fn sweep(&mut self) -> Result<bool, Problem> {
        match &mut self.live {
            Live::Cached(cache) => Ok(cache.sweep(&self.session).await?),
            Live::Read | Live::Borrowed(..) => Ok(false),
        }
    }

    fn hash_ahead(&self) {
        if let Some(desired) = self.plans.as_ref().and_then(Memory::desired) {
            force_aside(TreeDigest::of(desired));
        }
    }

    async fn watch(
        &self,
        hosts: &ZnodePath,
        roots: BTreeSet<ZnodePath>,
        aborts: &Signal<()>,
    ) -> Result<Watching, WatchError> {
        let begun = Watching::begin(&self.session, hosts, roots, aborts).await;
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

/// Computes a digest on another thread; whoever needs it earlier waits for it.
pub(super) fn force_aside(digest: TreeDigest) {
    tokio::task::spawn_blocking(move || {
        digest.force();
    });
}
