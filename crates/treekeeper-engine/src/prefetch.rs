//! Reads the subtrees that an operation will most likely request, in the background during its other requests.
//!
//! A failed prefetch is ignored: the read is repeated when it is requested, and its error is reported then.

use std::sync::Arc;

use tokio::task::JoinHandle;
use treekeeper_model::{LiveNode, LiveTree, Tree};
use treekeeper_session::{self as zk, ExpectedChildren, ReadMethod, Session};
use treekeeper_sync::operation::Scope;

/// A read in progress. Dropping it aborts it.
pub(super) struct Prefetch {
    scope: Scope,
    /// The number of the connection on which the read began.
    connection: u64,
    reading: JoinHandle<Option<LiveTree>>,
}

impl Prefetch {
    /// Starts reading `scope`.
    pub(super) fn begin(
        session: &Session,
        scope: Scope,
        method: ReadMethod,
        expected: &Arc<ExpectedChildren>,
    ) -> Prefetch {
        let connection = session.connection();
        let session = session.clone();
        let wanted = scope.clone();
        let expected = Arc::clone(expected);
        let reading = tokio::spawn(async move {
            let tree = Tree::new(LiveNode::unread());
            zk::observe_more(&session, tree, &wanted, method, &expected)
                .await
                .ok()
        });
        Prefetch {
            scope,
            connection,
            reading,
        }
    }

    /// Returns whether this prefetch reads exactly `scope`.
    pub(super) fn is_of(&self, scope: &Scope) -> bool {
        self.scope == *scope
    }

    /// Returns whether the read has ended.
    pub(super) fn is_finished(&self) -> bool {
        self.reading.is_finished()
    }

    /// Waits for the read to finish, and returns its scope and tree.
    ///
    /// Returns `None` after a reconnect: the servers may have been restored between this read and that of the state.
    pub(super) async fn finish(mut self, session: &Session) -> Option<(Scope, LiveTree)> {
        let tree = (&mut self.reading).await.ok().flatten()?;
        (session.connection() == self.connection).then(|| (std::mem::take(&mut self.scope), tree))
    }

    /// Aborts the read and waits until it no longer uses the session.
    pub(super) async fn stop(mut self) {
        self.reading.abort();
        let _ = (&mut self.reading).await;
    }
}

impl Drop for Prefetch {
    fn drop(&mut self) {
        self.reading.abort();
    }
}
