//! One-shot watches on single znodes.

use std::time::Duration;

use futures_util::future::select_all;
use treekeeper_zookeeper::OneShot;

use super::{Session, ZkError};

/// How often a znode is looked at that may not be read: servers do not report its changes.
const UNREADABLE_PAUSE: Duration = Duration::from_secs(1);

/// Something that ends when a znode, or one of some, may have been written, created or deleted.
pub struct NodeWatch(Vec<Option<OneShot>>);

impl NodeWatch {
    /// Waits for it.
    pub async fn wait(self) {
        let changed = async |watch: Option<OneShot>| match watch {
            Some(watch) => watch.fired().await,
            None => tokio::time::sleep(UNREADABLE_PAUSE).await,
        };
        drop(select_all(self.0.into_iter().map(|watch| Box::pin(changed(watch)))).await);
    }

    /// Returns whether the servers report the changes, so that it does not poll.
    pub fn is_set(&self) -> bool {
        self.0.iter().all(Option::is_some)
    }

    /// Returns what ends when one of the two does.
    pub fn or(mut self, other: NodeWatch) -> NodeWatch {
        self.0.extend(other.0);
        self
    }
}

/// Watches a znode, and returns whether it is there.
pub(super) async fn watch_node(session: &Session, path: &str) -> Result<(NodeWatch, bool), ZkError> {
    match session
        .repeat("watching", path, || session.client.watch_exists(path))
        .await
    {
        Ok((stat, watch)) => Ok((NodeWatch(vec![Some(watch)]), stat.is_some())),
        Err(ZkError::Denied { .. }) => Ok((NodeWatch(vec![None]), true)),
        Err(error) => Err(error),
    }
}
