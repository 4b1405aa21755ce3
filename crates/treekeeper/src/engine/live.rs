//! Where the operations of a link get the live tree: from the servers, from the link's watch cache, or from another's.
//!
//! Only operations that write nothing may use the cache of another session: its barrier is not their lock.

use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use treekeeper_core::model::{DesiredTree, LiveTree, Zxid};
use treekeeper_core::operation::Scope;

use crate::zk::LiveCache;

/// Requests that wait for the owner of a cache.
const WAITING_MAX: usize = 4;
/// How long the owner may be busy; after that the tree is read from the servers.
const PATIENCE: Duration = Duration::from_secs(1);

/// Where a link gets the live tree.
pub(super) enum Live {
    /// It is read each time.
    Read,
    Cached(Box<LiveCache>),
    /// With a transaction that the last tree includes.
    Borrowed(CacheClient, Option<Zxid>),
}

/// Asks whoever owns a link for what its watch cache holds.
#[derive(Clone)]
pub struct CacheClient(mpsc::Sender<CacheRequest>);

/// A request for [`super::Link::lend`]; dropping it means that there is no answer.
pub struct CacheRequest {
    /// The connection string of the cluster.
    pub(super) connect: String,
    pub(super) scope: Scope,
    pub(super) desired: Option<DesiredTree>,
    pub(super) answer: oneshot::Sender<(LiveTree, Option<Zxid>)>,
}

impl CacheClient {
    /// Returns a client, and where its requests arrive.
    pub fn new() -> (CacheClient, mpsc::Receiver<CacheRequest>) {
        let (client, requests) = mpsc::channel(WAITING_MAX);
        (CacheClient(client), requests)
    }

    /// Returns `scope` with a transaction that it includes; `None` if the owner is busy, or has no cache of this cluster.
    pub(super) async fn ask(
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
        tokio::time::timeout(PATIENCE, answered).await.ok()?.ok()
    }
}
