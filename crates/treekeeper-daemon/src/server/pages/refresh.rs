//! The Refresh button, which triggers a fetch as a webhook does.

use axum::extract::RawQuery;
use axum::response::Redirect;

use crate::server::Context;
use crate::server::form::{fields, next};

/// Triggers a fetch, and returns to the page that the query names.
pub(crate) async fn submit(context: Context, RawQuery(query): RawQuery) -> Redirect {
    context.fleet.hook();
    Redirect::to(next(&fields(&query.unwrap_or_default())))
}
