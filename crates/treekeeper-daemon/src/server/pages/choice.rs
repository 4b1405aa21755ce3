//! The choice of a cluster, in place of a page about one cluster if the address names none.

use askama::Template;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;

use super::{Frame, show};
use crate::server::{Context, RequestContext};

#[derive(Template)]
#[template(path = "choice.html")]
struct ChoicePage<'a> {
    frame: Frame,
    context: &'a RequestContext,
}

/// Runs the route of a cluster's page, or lists that page of each cluster.
pub(crate) async fn unless_chosen(context: Context, request: Request, next: Next) -> Response {
    if context.is_chosen {
        return next.run(request).await;
    }
    let page = ChoicePage {
        frame: Frame::new(&context, "/fleet", "Choose a cluster"),
        context: &context,
    };
    show(StatusCode::OK, &page)
}
