//! Reads for pages that also work without them.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_app::service::{Answer, Query};

use crate::server::RequestContext;

/// How long a page waits for a part that it can do without.
pub(super) const OPTIONAL_READ_MAX: Duration = Duration::from_secs(2);

/// Answers a query for a page that must also work without it; `None` if it fails or takes long.
pub(super) async fn read_optional(context: &RequestContext, query: Query) -> Option<Arc<Answer>> {
    if context.handle.published().borrow().outage.is_some() {
        return None;
    }

    let reader = context.reader();
    tokio::time::timeout(OPTIONAL_READ_MAX, reader.read(query))
        .await
        .ok()?
        .ok()
}
