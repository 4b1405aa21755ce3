//! The sources of the live tree: the servers, the connection's own watch cache, or another connection's cache.
//!
//! Only read-only operations may use the cache of another session, because that session's barrier is not their lock.

use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use treekeeper_model::{DesiredTree, LiveTree, Zxid};
use treekeeper_session::LiveCache;
use treekeeper_sync::operation::Scope;

/// The maximum number of requests that wait for the owner of a cache.
const WAITING_MAX: usize = 4;
/// How long the owner may be busy; after that the tree is read from the servers.
const OWNER_WAIT_MAX: Duration = Duration::from_secs(1);

/// A connection's source of the live tree.
pub(super) enum LiveTreeSource {
    /// The tree is read from the servers each time.
    Read,
    Cached(Box<LiveCache>),
    /// Another connection's cache, and the zxid of a transaction that the last tree includes.
    Borrowed(CacheClient, Option<Zxid>),
}

/// A client that requests the live tree from the watch cache of another connection.
#[derive(Clone)]
pub struct CacheClient(mpsc::Sender<CacheRequest>);

/// A request for [`super::Connection::lend`]. Dropping the request declines it.
pub struct CacheRequest {
    /// The connection string of the cluster.
    pub(super) connect: String,
    pub(super) scope: Scope,
    pub(super) desired: Option<DesiredTree>,
    pub(super) answer: oneshot::Sender<(LiveTree, Option<Zxid>)>,
}

impl CacheClient {
    /// Returns a client and the receiver of its requests.
    pub fn new() -> (CacheClient, mpsc::Receiver<CacheRequest>) {
        let (client, requests) = mpsc::channel(WAITING_MAX);
        (CacheClient(client), requests)
    }

    /// Returns the live tree of `scope` and a zxid that it includes; `None` if the owner is busy, or has no cache of
    /// this cluster.
    pub(super) async fn read(
        &self,
        connect: &str,
        scope: &Scope,
        desired: Option<&DesiredTree>,
    ) -> Option<(LiveTree, Option<Zxid>)> {
        let (answer, answered) = oneshot::channel();
        let request = CacheRequest {
            connect: connect.to_owned(),
            scope: scope.clone(),
            desired: desired.cloned(),
            answer,
        };
        self.0.try_send(request).ok()?;
        tokio::time::timeout(OWNER_WAIT_MAX, answered).await.ok()?.ok()
    }
}
