//! Computes plans for display, on a separate session, with the tree from the daemon's watch cache.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use treekeeper_app::service::{Answer, ClusterService, Query, Run};
use treekeeper_engine::{CacheClient, Connection, updates};
use treekeeper_model::Problem;

/// How long the session and the last comparison are kept after the last query.
const KEPT: Duration = Duration::from_secs(300);

/// The planner for read-only queries.
pub(super) struct Planner {
    cache: CacheClient,
    kept: Arc<Mutex<IdleConnection>>,
}

/// The connection that is kept open between two plans.
#[derive(Default)]
struct IdleConnection {
    connection: Option<Connection>,
    /// The number of plans so far; if it has grown, the session is not idle.
    plans: u64,
}

impl Planner {
    /// Returns a planner without a session.
    pub(super) fn new(cache: CacheClient) -> Planner {
        Planner {
            cache,
            kept: Arc::default(),
        }
    }

    /// Answers a query that runs operations.
    ///
    /// # Errors
    /// The errors of the query.
    pub(super) async fn answer(
        &self,
        service: &ClusterService,
        query: &Query,
        cancel: &CancellationToken,
    ) -> Result<Answer, Problem> {
        let mut kept = self.kept.lock().await;
        let mut connection = match kept.connection.take().filter(Connection::is_usable) {
            Some(connection) => connection,
            None => match Connection::open(service.connection_options()).await {
                Ok(connection) => connection.with_shared_cache(self.cache.clone()),
                Err(error) => return service.unreachable(query, error.into()),
            },
        };

        // The operation's progress updates are discarded.
        let (updates, _) = updates();
        let answer = Box::pin(service.query(
            query,
            &mut Run {
                connection: &mut connection,
                updates: &updates,
                cancel,
            },
        ))
        .await;

        // Keep the session for the next plan. It is closed after an idle period in which the count stays.
        kept.connection = Some(connection);
        kept.plans += 1;
        self.forget_after(kept.plans);
        answer
    }

    /// Closes the session after the idle period, unless another plan was made meanwhile.
    fn forget_after(&self, plans: u64) {
        let kept = Arc::downgrade(&self.kept);
        tokio::spawn(async move {
            tokio::time::sleep(KEPT).await;
            if let Some(kept) = kept.upgrade() {
                let mut kept = kept.lock().await;
                if kept.plans == plans
                    && let Some(connection) = kept.connection.take()
                {
                    connection.close().await;
                }
            }
        });
    }

    /// Ends the session.
    pub(super) async fn close(&self) {
        if let Some(connection) = self.kept.lock().await.connection.take() {
            connection.close().await;
        }
    }
}
