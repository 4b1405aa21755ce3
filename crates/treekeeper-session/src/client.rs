//! A session as the core's [`Client`], on which the protocols of agents and daemons run.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use treekeeper_controller::{ClusterClient, Runtime};
use treekeeper_model::Observed;
use treekeeper_model::cluster::{ClusterReading, Host, LockStyle};
use treekeeper_model::history::HistoryRecord;
use treekeeper_model::lock_queue::Contender;
use treekeeper_plan::Plan;
use treekeeper_process::progress::NOTE;
use treekeeper_sync::exchange::{Client, Found};
use treekeeper_sync::operation::{Denial, Depth, OpFault};

use super::answer::stat_of;
use super::exchange::UNREADABLE_PAUSE;
use super::session::QUIET_MAX;
use super::{Session, ZkError, contenders, denied, read_cluster, read_history};
use crate::runtime::Tokio;

impl Client for Session {
    type Watch = BoxFuture<'static, ()>;

    fn id(&self) -> i64 {
        Session::id(self)
    }

    fn timeout(&self) -> Duration {
        Session::timeout(self)
    }

    fn is_over(&self) -> bool {
        Session::is_over(self)
    }

    fn is_denied(error: &ZkError) -> bool {
        matches!(error, ZkError::Denied { .. })
    }

    fn is_refused(error: &ZkError) -> bool {
        matches!(
            error,
            ZkError::Denied { .. } | ZkError::NoNode(_) | ZkError::Client { .. } | ZkError::Other { .. }
        )
    }

    /// Reads a znode, and returns a future that completes when it should be read again.
    async fn watch(&self, path: &str) -> Result<(Found, Self::Watch), ZkError> {
        loop {
            let absent = match self
                .repeat("reading", path, || self.client.watch_data(path))
                .await
            {
                Ok((data, stat, watch)) => {
                    return Ok((Found::Data(data.into(), stat_of(&stat)), watch.fired().boxed()));
                }
                // A read of an absent znode sets no watch.
                Err(ZkError::NoNode(_)) => {
                    self.repeat("watching", path, || self.client.watch_exists(path))
                        .await
                }
                Err(error) => Err(error),
            };
            match absent {
                Ok((None, watch)) => return Ok((Found::Absent, watch.fired().boxed())),
                // It was created in between.
                Ok((Some(_), _)) => {}
                // A denied read sets no watch either, so a timer takes its place.
                Err(ZkError::Denied { .. }) => {
                    return Ok((
                        Found::Refused(OpFault::NoAuth),
                        tokio::time::sleep(UNREADABLE_PAUSE).boxed(),
                    ));
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn hosts(&self) -> Result<Vec<Host>, ZkError> {
        Ok(read_cluster(self, Depth::Hosts).await?.hosts)
    }

    /// Warns of a long outage.
    async fn reconnected(&self) {
        let warning = async {
            self.client.disconnected().await;
            tokio::time::sleep(QUIET_MAX).await;
            tracing::warn!(target: NOTE, "the connection to ZooKeeper was lost; reconnecting");
            std::future::pending().await
        };
        tokio::select! {
            () = self.client.reconnected() => {}
            () = warning => {}
        }
    }
}

impl ClusterClient for Session {
    fn runtime(&self) -> impl Runtime {
        Tokio
    }

    async fn read_cluster(&self, depth: Depth) -> Result<ClusterReading, ZkError> {
        read_cluster(self, depth).await
    }

    async fn contenders(&self, lock: LockStyle) -> Result<Vec<Contender>, ZkError> {
        contenders(self, lock).await
    }

    async fn history(&self) -> Result<Observed<Vec<HistoryRecord>>, ZkError> {
        read_history(self).await
    }

    async fn denials(&self, plan: &Plan) -> Result<Vec<Denial>, ZkError> {
        denied(self, plan).await
    }

    fn denied_path(error: &ZkError) -> Option<&str> {
        match error {
            ZkError::Denied { path, .. } => Some(path),
            _ => None,
        }
    }

    fn is_unanswered(error: &ZkError) -> bool {
        matches!(error, ZkError::Deadline { .. } | ZkError::SessionLost(_))
    }
}
