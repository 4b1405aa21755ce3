//! The Refresh button, which triggers a fetch as a webhook does.

use std::sync::Arc;

use axum::Extension;
use axum::response::Redirect;

use super::PARTS;
use crate::server::RequestContext;
use crate::server::form::{field, fields};

/// Triggers a fetch, and returns to the part of the dashboard that the form names.
pub(crate) async fn submit(Extension(context): Extension<Arc<RequestContext>>, body: String) -> Redirect {
    context.fleet.hook();

    let fields = fields(&body);
    let mut parts = PARTS.into_iter().map(|(address, _)| address).chain(["/fleet"]);
    Redirect::to(
        parts
            .find(|part| field(&fields, "part") == part.strip_prefix('/'))
            .unwrap_or("/"),
    )
}
