//! The page of search results.

use askama::Template;
use axum::http::StatusCode;
use treekeeper_app::service::{Answer, Query};
use treekeeper_report::znode::SearchReport;

use super::reads::read;
use super::{Frame, show};
use crate::server::RequestContext;
use crate::server::answer::Handled;
use crate::server::form::address;

#[derive(Template)]
#[template(path = "search.html")]
struct SearchPage<'a> {
    frame: Frame,
    report: &'a SearchReport,
}

/// Returns the managed znodes that contain a text.
pub(super) async fn page(context: &RequestContext, text: &str) -> Handled {
    let answer = read(context, Query::Search(text.to_owned())).await?;
    let Answer::Search(report) = &*answer else {
        unreachable!("hits answer a search");
    };
    let frame = Frame::new(context, "/tree", "Search");
    Ok(show(StatusCode::OK, &SearchPage { frame, report }))
}

impl SearchPage<'_> {
    fn page_of(&self, path: &str) -> String {
        address("/tree", &[("path", path)])
    }
}
