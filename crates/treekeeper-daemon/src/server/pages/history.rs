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
use treekeeper_core::report::history::{Commits, Deployment, KnownDeployment, SavedZnode, took};
use treekeeper_core::status::ClusterStatus;
use treekeeper_model::{Revision, printable};
use treekeeper_sync::action::ActionKind;

use super::changes::{ChangeRange, Changes};
use super::commit::Commit;
use super::review::{Review, read_optional};
use super::{Frame, can_return_to, may, show};
use crate::server::form::address;
use crate::server::gate::Caller;
use crate::server::{RequestContext, answer};

/// Znodes of a backup that a page lists.
const SAVED_SHOWN_MAX: usize = 200;

/// The page at `/history`.
#[derive(Template)]
#[template(path = "history.html")]
struct HistoryPage {
    frame: Frame,
    rows: Vec<Row>,
    /// The longest time to converge, which fills its bar.
    converge_ms_max: i64,
    /// Whether hosts are still deploying the newest deployment.
    is_converging: bool,
    /// Entries that can't be read, and why.
    unreadable: Vec<(u64, String)>,
    may_go_back: bool,
}

/// A deployment.
struct Row {
    number: u64,
    commit: Commit,
    at: String,
    by: String,
    kind: String,
    /// Whether the operation deployed its commit.
    is_deployment: bool,
    saved: usize,
    failures: Vec<String>,
    created: usize,
    acls: usize,
    changed: usize,
    deleted: usize,
    took: String,
    converge_ms: Option<i64>,
    /// The link to the form that rolls back to this deployment; empty if its commit has failed.
    back: String,
    is_deployed: bool,
}

impl Row {
    fn converged_in(&self) -> String {
        self.converge_ms.map(took).unwrap_or_default()
    }

    /// Returns the row of a deployment; `deployed` is the cluster's current commit.
    fn new(
        known: &KnownDeployment,
        commits: &Commits,
        status: &ClusterStatus,
        deployed: Option<&str>,
    ) -> Row {
        let commit = Commit::new(&known.commit, commits);
        Row {
            number: known.number,
            at: known.at.clone(),
            by: known.by.clone(),
            kind: known.kind_text(),
            is_deployment: known.is_deployment(),
            // `saved` counts the znodes that were backed up; the losses are skipped and evicted backups.
            saved: known.saved,
            failures: known
                .losses()
                .map(|loss| format!("the operation {loss}"))
                .chain(known.failures.clone())
                .collect(),
            created: known.created,
            acls: known.acls,
            changed: known.changed,
            deleted: known.deleted,
            took: known.took(),
            // A commit that has failed or was rejected in this cluster gets no rollback link.
            back: if can_return_to(status, &known.commit) {
                address("/orders/rollback", &[("target", &commit.id)])
            } else {
                String::new()
            },
            is_deployed: known.is_deployment() && deployed == Some(known.commit.as_str()),
            converge_ms: known.converge_ms,
            commit,
        }
    }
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
    let mut deployed = status.commit().map(Revision::as_str);
    let mut rows = Vec::new();
    let mut unreadable = Vec::new();
    for deployment in &report.deployments {
        match deployment {
            Deployment::Known(known) => {
                rows.push(Row::new(known, commits, &status, deployed));
                // An earlier deployment of the same commit is not the current one.
                if known.is_deployment() {
                    deployed = None;
                }
            }
            Deployment::Unreadable {
                number,
                unreadable: why,
            } => unreadable.push((*number, why.clone())),
        }
    }

    show(
        StatusCode::OK,
        &HistoryPage {
            frame: Frame::new(&context, &caller, "/history", "History").live(),
            converge_ms_max: rows
                .iter()
                .filter_map(|row| row.converge_ms)
                .max()
                .unwrap_or(0)
                .max(1),
            is_converging: status.hosts_unknown().is_none()
                && status.has(treekeeper_core::status::Kind::HostsConverging),
            rows,
            unreadable,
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

    // Plan the rollback, and hide its button if no override would get it accepted: such a plan has no
    // `Review`. The button stays if the query fails or takes long, because its form plans again.
    let mut may_go_back = may(&context, &caller, ActionKind::Rollback.role());
    if may_go_back && row.is_deployment && !row.is_deployed {
        let planned = read_optional(&context, ClusterQuery::rollback(known.commit.clone())).await;
        may_go_back = planned
            .is_none_or(|answer| matches!(&*answer, Answer::Plan(plan, _) if Review::of(plan).is_some()));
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
