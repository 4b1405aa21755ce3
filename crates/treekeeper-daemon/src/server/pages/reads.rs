//! The reads of a page. Pages share answers, and none waits long for a cluster that is known to be down.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::timeout;
use treekeeper_app::service::{Answer, Query};
use treekeeper_model::Problem;

use crate::server::RequestContext;

/// How long a page waits for a part that it can do without.
pub(super) const OPTIONAL_READ_MAX: Duration = Duration::from_secs(2);
/// How long a page waits during an outage, in which a server without a quorum can still answer.
const IN_OUTAGE_MAX: Duration = Duration::from_secs(1);

/// Answers a query for a page.
pub(super) async fn read(context: &RequestContext, query: Query) -> Result<Arc<Answer>, Problem> {
    let reader = context.reader();
    let outage = context.handle.snapshot().outage;
    let shared = match outage {
        Some(why) => timeout(IN_OUTAGE_MAX, reader.read_shared(query))
            .await
            .map_err(|_| Problem::error(why))?,
        None => reader.read_shared(query).await,
    };
    context
        .is_outdated
        .fetch_or(shared.is_outdated, Ordering::Relaxed);
    shared.answer
}

/// Answers a query for a page that must also work without it; `None` if it fails or takes long.
pub(super) async fn read_optional(context: &RequestContext, query: Query) -> Option<Arc<Answer>> {
    if context.handle.published().borrow().outage.is_some() {
        return None;
    }

    let answer = timeout(OPTIONAL_READ_MAX, read(context, query)).await;
    context.is_outdated.fetch_or(answer.is_err(), Ordering::Relaxed);
    answer.ok()?.ok()
}
