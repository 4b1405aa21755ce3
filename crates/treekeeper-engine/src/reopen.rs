//! Replaces a session that was lost in the middle of an operation.

use std::time::{Duration, Instant};

use treekeeper_model::Failure;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_session::{self as zk, Session, SessionOptions, ZkError};
use treekeeper_sync::operation::Depth;

use super::connection::Connection;
use super::live::LiveTreeSource;

/// The pause between two attempts to reopen while waiting for a dead session's lock candidates to expire.
const REOPEN_PAUSE: Duration = Duration::from_millis(200);

impl Connection {
    /// Opens a new session, waits until the old one's candidates are gone, and reads the cluster.
    pub(super) async fn reopen(&mut self) -> Result<ClusterReading, Failure> {
        self.must_close = true;
        // The caches were valid only for the lost session.
        self.live = LiveTreeSource::Read;
        self.diff_cache = None;

        let granted = self.session.timeout();
        let limit = granted * 2 + self.options.session.request_timeout;
        let deadline = Instant::now() + limit;
        loop {
            match self.reopen_once(deadline).await {
                Ok(Some(cluster)) => return Ok(cluster),
                Ok(None) if Instant::now() > deadline => {
                    let action = "waiting for the lost session to expire".to_owned();
                    return Err(ZkError::Deadline { action, limit }.into());
                }
                Err(error) if Instant::now() > deadline => return Err(error.into()),
                // An unstable server may lose this session too: try again with the next one.
                Ok(None) | Err(_) => tokio::time::sleep(REOPEN_PAUSE).await,
            }
        }
    }

    /// Tries once, on a new session; `None` if the old session's candidates are still there at the deadline.
    async fn reopen_once(&mut self, deadline: Instant) -> Result<Option<ClusterReading>, ZkError> {
        let connect_timeout = deadline.saturating_duration_since(Instant::now());
        let options = SessionOptions {
            connect_timeout,
            ..self.options.session.clone()
        };
        // This drops the old session's client, which asks the server to end it.
        self.session = Session::open(&options).await?;

        // Once the old candidates are gone, no fenced transaction of the lost session can still apply.
        let left = deadline.saturating_duration_since(Instant::now());
        let style = self.options.lock;
        let candidates = &self.lock.candidates;
        if !zk::wait_for_departure(&self.session, style, candidates, left).await? {
            return Ok(None);
        }

        let cluster = zk::read_cluster(&self.session, Depth::Hosts).await?;
        self.lock.candidates.clear();
        Ok(Some(cluster))
    }
}
