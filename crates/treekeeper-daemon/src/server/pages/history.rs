//! The history pages: the list of deployments, and the changes of each.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use treekeeper_app::service::{Answer, Query as ClusterQuery};
use treekeeper_core::report::history::SavedZnode;
use treekeeper_model::{Revision, printable};
use treekeeper_sync::action::ActionKind;

use super::changes::{ChangeRange, Changes};
use super::review::read_optional;
use super::timeline::{Row, Timeline};
use super::{Frame, may, show};
use crate::server::gate::Caller;
use crate::server::{RequestContext, answer};

/// Znodes of a backup that a page lists.
const SAVED_SHOWN_MAX: usize = 200;

/// The page at `/history`.
#[derive(Template)]
#[template(path = "history.html")]
struct HistoryPage {
    frame: Frame,
    timeline: Timeline,
    /// The longest time to converge, which fills its bar.
    converge_ms_max: i64,
    /// Whether hosts are still deploying the newest deployment.
    is_converging: bool,
    may_go_back: bool,
}

/// Returns the page of the deployments.
pub(crate) async fn history(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
) -> Response {
    let answer = match context.reader().read(ClusterQuery::History).await {
        Ok(answer) => answer,
        Err(problem) => return answer::problem(&problem),
    };
    let Answer::History(report, commits) = &*answer else {
        unreachable!("a history answers a question about it");
    };

    let status = context.handle.snapshot().report;
    let timeline = Timeline::of(report, commits, &status);

    show(
        StatusCode::OK,
        &HistoryPage {
            frame: Frame::new(&context, &caller, "/history", "History").live(),
            converge_ms_max: timeline
                .rows
                .iter()
                .filter_map(|row| row.converge_ms)
                .max()
                .unwrap_or(0)
                .max(1),
            is_converging: status.hosts_unknown().is_none()
                && status.has(treekeeper_core::status::Kind::HostsConverging),
            timeline,
            may_go_back: may(&context, &caller, ActionKind::Rollback.role()),
        },
    )
}

/// The query parameters that select which changes of a deployment are shown.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct HistoryParams {
    root: String,
    from: usize,
}

/// The page of one deployment.
#[derive(Template)]
#[template(path = "deployment.html")]
struct DeploymentPage {
    frame: Frame,
    row: Row,
    changes: Changes,
    is_empty: bool,
    /// The first znodes of its backup, and how many more there are.
    backup: (Vec<SavedZnode>, usize),
    may_go_back: bool,
}

/// Returns the page with the changes of a deployment.
pub(crate) async fn deployment(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    number: Result<Path<u64>, PathRejection>,
    Query(params): Query<HistoryParams>,
) -> Response {
    let Ok(Path(number)) = number else {
        return answer::refusal(StatusCode::BAD_REQUEST, "expected a deployment number", None);
    };
    let reader = context.reader();
    let answer = match reader.read(ClusterQuery::Deployment(number)).await {
        Ok(answer) => answer,
        Err(problem) => return answer::problem(&problem),
    };
    let Answer::Deployment(known, plan, commits) = &*answer else {
        unreachable!("a deployment answers a question about it");
    };

    let shown = |saved: &SavedZnode| SavedZnode {
        path: printable(&saved.path).into_owned(),
        ..*saved
    };
    let page = format!("/history/{number}");
    let part = ChangeRange {
        page: &page,
        parameters: &[],
        root: &params.root,
        from: params.from,
    };
    let status = context.handle.snapshot().report;
    let row = Row::new(known, commits, &status, status.commit().map(Revision::as_str));

    // Plan the rollback, and hide its button if no override would get it accepted.
    // The button stays if the query fails or takes long, because its form plans again.
    let mut may_go_back = may(&context, &caller, ActionKind::Rollback.role());
    if may_go_back && row.is_deployment && !row.is_deployed {
        let planned = read_optional(&context, ClusterQuery::rollback(known.commit.clone())).await;
        may_go_back = planned.is_none_or(
            |answer| matches!(&*answer, Answer::Plan(plan, _) if plan.attempt().accepted().is_some()),
        );
    }

    show(
        StatusCode::OK,
        &DeploymentPage {
            frame: Frame::new(&context, &caller, "/history", format!("Deployment {number}")),
            row,
            changes: Changes::of(plan, part),
            is_empty: plan.count() == 0,
            backup: (
                known.backup.iter().take(SAVED_SHOWN_MAX).map(shown).collect(),
                known.backup.len().saturating_sub(SAVED_SHOWN_MAX),
            ),
            may_go_back,
        },
    )
}
