//! The history pages: the list of deployments, and the changes of each.

use askama::Template;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use treekeeper_app::inspect::history::EntryName;
use treekeeper_app::service::{Answer, Query as ClusterQuery};
use treekeeper_model::{Revision, printable};
use treekeeper_report::history::{KnownDeployment, SavedZnode};
use treekeeper_report::masked_plan::MaskedPlan;
use treekeeper_sync::action::ActionKind;

use super::changes::{ChangeParams, Changes};
use super::reads::{read, read_optional};
use super::timeline::{Row, Timeline, verdict};
use super::{Frame, GOOD, may, show};
use crate::server::Context;
use crate::server::answer::{Handled, bad_request};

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
pub(crate) async fn history(context: Context) -> Handled {
    let answer = read(&context, ClusterQuery::History).await?;
    let Answer::History(report, commits) = &*answer else {
        unreachable!("a history answers a question about it");
    };

    let status = context.handle.snapshot().report;
    let timeline = Timeline::of(report, commits, &status);

    let page = HistoryPage {
        frame: Frame::new(&context, "/history", "History"),
        converge_ms_max: timeline
            .rows
            .iter()
            .filter_map(|row| row.entry.converge_ms)
            .max()
            .unwrap_or(0)
            .max(1),
        is_converging: status.hosts_unknown().is_none()
            && status.has(treekeeper_status::Kind::HostsConverging),
        timeline,
        may_go_back: may(&context, ActionKind::Rollback.role()),
    };
    Ok(show(StatusCode::OK, &page))
}

/// The page of one deployment.
#[derive(Template)]
#[template(path = "deployment.html")]
struct DeploymentPage {
    frame: Frame,
    row: Row,
    changes: Changes,
    /// Why the commit has failed.
    reason: Option<String>,
    /// Sentences about the list of changes.
    notes: Vec<String>,
    /// The first znodes of its backup, and how many more there are.
    backup: (Vec<SavedZnode>, usize),
    may_go_back: bool,
}

/// Returns the page with the changes of a deployment.
pub(crate) async fn deployment(
    context: Context,
    number: Result<Path<u64>, PathRejection>,
    Query(params): Query<ChangeParams>,
) -> Handled {
    let Path(number) = number.map_err(|_| bad_request("expected a deployment number"))?;
    let answer = read(&context, ClusterQuery::Deployment(EntryName::Number(number))).await?;
    let Answer::Deployment(known, plan, commits) = &*answer else {
        unreachable!("a deployment answers a question about it");
    };

    let shown = |saved: &SavedZnode| SavedZnode {
        path: printable(&saved.path).into_owned(),
        ..*saved
    };
    let page = format!("/history/{number}");
    let status = context.handle.snapshot().report;
    let mut row = Row::new(known, commits, &status, status.commit().map(Revision::as_str));
    // That a commit had passed does not show that a rollback to it has worked.
    row.verdict = verdict(known, &status)
        .filter(|(_, tone)| known.is_deployment() && !(row.is_rollback && *tone == GOOD));
    let stored =
        Revision::parse(&known.commit).and_then(|commit| status.reading()?.ledger()?.verdict(&commit));

    let live = status
        .failed_tree()
        .filter(|it| it.commit.as_str() == known.commit);

    // Plan the rollback, and hide its button if no override would get it accepted.
    // The button stays if the query fails or takes long, because its form plans again.
    let mut may_go_back = may(&context, ActionKind::Rollback.role());
    if may_go_back && known.is_deployment() && !row.is_deployed && !row.back.is_empty() {
        let planned = read_optional(&context, ClusterQuery::rollback(known.commit.clone())).await;
        may_go_back = planned.is_none_or(
            |answer| matches!(&*answer, Answer::Plan(plan, _) if plan.attempt().accepted().is_some()),
        );
    }

    let page = DeploymentPage {
        frame: Frame::new(&context, "/history", format!("Deployment {}", known.label())),
        row,
        changes: Changes::of(plan, params.on(&page)),
        reason: stored
            .and_then(|verdict| verdict.reason.clone())
            .or(live.map(|it| it.reason().into())),
        notes: notes(known, plan),
        backup: (
            known.backup.iter().take(SAVED_SHOWN_MAX).map(shown).collect(),
            known.backup.len().saturating_sub(SAVED_SHOWN_MAX),
        ),
        may_go_back,
    };
    Ok(show(StatusCode::OK, &page))
}

/// Returns why the list of a deployment's changes is empty, or differs from its counts.
fn notes(deployment: &KnownDeployment, plan: &MaskedPlan) -> Vec<String> {
    let unread = plan.ending().warnings;
    if !unread.is_empty() {
        return unread
            .iter()
            .map(|warning| format!("Warning: {warning}."))
            .collect();
    }

    let mut notes = Vec::from_iter(deployment.kept_sentences());
    if plan.count() == 0 && notes.is_empty() {
        notes.push("Both commits define the same tree.".to_owned());
    }
    if plan.changes().count() != deployment.created + deployment.changed + deployment.deleted {
        notes.push(
            "This is the difference between the commits. The counts above differ from it, \
             because other clients had changed the live tree."
                .to_owned(),
        );
    }
    notes
}
