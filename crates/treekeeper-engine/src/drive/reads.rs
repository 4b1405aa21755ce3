//! The reads of the cluster and of the live tree, and the requests that are sent along with them to save round trips.
//!
//! An early read is used only if it is what the operation asks for later; otherwise it is repeated.

use std::collections::BTreeSet;

use treekeeper_model::cluster::{ClusterReading, OWN_PATH};
use treekeeper_model::history::HISTORY_PATH;
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::{LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_session::{self as zk, ZkError};
use treekeeper_sync::exchange::LastReading;
use treekeeper_sync::operation::{Depth, Scope};

use super::Driver;
use crate::prefetch::Prefetch;

impl Driver<'_> {
    /// Reads the cluster. The last reading before the lock also gets the ACLs for our candidates.
    pub(super) async fn read_state(&mut self, depth: Depth) -> Result<ClusterReading, ZkError> {
        if !self.takes_lock {
            return match self.given_reading.take() {
                Some(cluster) => Ok(cluster),
                None => self.read_and_remember(depth).await,
            };
        }
        if depth == Depth::Versions || !self.connection.lock.candidates.is_empty() {
            return self.read_and_remember(depth).await;
        }

        let session = self.connection.session.clone();
        let queues = Queue::of(self.connection.options.lock);
        let parents: Vec<_> = queues.iter().map(|queue| queue.directory()).collect();
        along_with(self.read_and_remember(depth), session.prefetch_acls(&parents)).await
    }

    pub(super) async fn read_and_remember(&mut self, depth: Depth) -> Result<ClusterReading, ZkError> {
        let connection = self.connection.session.connection();
        let cluster = zk::read_cluster(&self.connection.session, depth).await?;
        self.last_reading = LastReading::new(connection, &cluster);
        Ok(cluster)
    }

    /// Reads a scope. A sync also gets the ACLs for its history entry and its record of owed reloads.
    pub(super) async fn read_live(&mut self, scope: Scope) -> Result<LiveTree, ZkError> {
        if !self.takes_lock || self.fetched.is_none() {
            return self.read_tree(scope).await;
        }
        let session = self.connection.session.clone();
        let parents: &[&str] = match self.solr {
            Some(_) => &[HISTORY_PATH, OWN_PATH],
            None => &[HISTORY_PATH],
        };
        along_with(self.read_tree(scope), session.prefetch_acls(parents)).await
    }

    /// Reads a scope, except for the cached or prefetched part.
    async fn read_tree(&mut self, scope: Scope) -> Result<LiveTree, ZkError> {
        self.uncached = None;
        if let Some(tree) = self.connection.recall(&scope, self.desired.as_ref()).await? {
            return Ok(tree);
        }

        // A tree that decides a write has exactly the scope that was asked for.
        let session = &self.connection.session;
        let read = match self.prefetch.take() {
            Some(prefetch) if !self.takes_lock || prefetch.is_of(&scope) => prefetch.finish(session).await,
            _ => None,
        };
        let read = read.filter(|(known, _)| !only_overlaps(known, &scope));
        let (known, tree) = read.unwrap_or_else(|| (Scope::default(), Tree::new(LiveNode::unread())));

        let missing = Scope::new(
            without(&scope.subtrees, &known.subtrees),
            without(&scope.nodes, &known.nodes),
        )
        .ignoring(&scope.ignored);
        let method = self.connection.options.read_method;
        let tree = zk::observe_more(session, tree, &missing, method, &self.expected_children).await?;

        if !scope.ignored.has_ignores() {
            self.uncached = Some((scope, tree.clone()));
        }
        Ok(tree)
    }

    /// Starts a prefetch while the files are unknown, unless the server is distant: the files save most round trips.
    pub(super) fn prefetch_without_files(&mut self, scope: &Scope) {
        if !self.connection.session.is_distant() {
            self.prefetch(scope.clone());
        }
    }

    /// Starts a prefetch of `scope`, unless one is running already.
    pub(super) fn prefetch(&mut self, scope: Scope) {
        if !scope.is_empty() && !self.prefetch.as_ref().is_some_and(|read| read.is_of(&scope)) {
            let method = self.connection.options.read_method;
            let session = &self.connection.session;
            self.prefetch = Some(Prefetch::begin(session, scope, method, &self.expected_children));
        }
    }

    pub(super) async fn stop_reading(&mut self) {
        if let Some(prefetch) = self.prefetch.take() {
            prefetch.stop().await;
        }
    }
}

/// Runs a read together with a prefetch, which a failure of the read abandons.
async fn along_with<T>(
    read: impl Future<Output = Result<T, ZkError>>,
    prefetch: impl Future<Output = ()>,
) -> Result<T, ZkError> {
    let prefetch = async {
        prefetch.await;
        Ok(())
    };
    Ok(tokio::try_join!(read, prefetch)?.0)
}

/// Returns whether a prefetched scope has a part of a needed subtree: a mount became a root, or the reverse.
fn only_overlaps(known: &Scope, scope: &Scope) -> bool {
    without(&scope.subtrees, &known.subtrees).iter().any(|path| {
        let overlaps = |subtree: &ZnodePath| {
            path.is_within(subtree) || (!known.nodes.is_empty() && subtree.is_within(path))
        };
        known.subtrees.iter().any(overlaps)
    })
}

fn without(paths: &[ZnodePath], known: &[ZnodePath]) -> Vec<ZnodePath> {
    let known: BTreeSet<_> = known.iter().collect();
    paths
        .iter()
        .filter(|path| !known.contains(path))
        .cloned()
        .collect()
}
