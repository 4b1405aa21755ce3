//! The page of one commit: its state, its change and its health checks in each stage.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::future::join_all;
use treekeeper_app::Problem;
use treekeeper_core::promotion::{Facts, Member};
use treekeeper_core::report::fleet_plan::FleetPlan;
use treekeeper_core::report::progress::{ClusterProgress, CommitState};
use treekeeper_model::Revision;

use super::offers::Offers;
use super::pipeline::{Cell, Pipeline, Row, tone};
use super::{Frame, commit, show};
use crate::server::fleet::CommitParams;
use crate::server::gate::Caller;
use crate::server::{RequestContext, answer};

/// Clusters of a stage whose checks are shown without a click.
const SHOWN_MAX: usize = 8;

/// The page at `/fleet/commit`.
#[derive(Template)]
#[template(path = "fleet_commit.html")]
struct CommitPage {
    frame: Frame,
    row: Row,
    /// Its change in the stage of each cell.
    plans: Vec<FleetPlan>,
}

/// Returns the page of a commit.
pub(crate) async fn page(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    followed: Result<Query<CommitParams>, QueryRejection>,
) -> Response {
    let Ok(Query(followed)) = followed else {
        return answer::problem(&Problem::usage("`revision` must be specified exactly once"));
    };
    let (commit, facts) = match context.followed(&followed.revision).await {
        Ok(found) => found,
        Err(problem) => return answer::problem(&problem),
    };

    // In each visible stage, compare the commit with the one that each cluster had before it.
    let mut changes = Vec::new();
    for stage in facts.shown_stages() {
        changes.push(
            context
                .fleet
                .changes(&facts, stage, &commit, |member| before(&facts, member, &commit)),
        );
    }
    let (plans, known) = tokio::join!(
        join_all(changes),
        commit::read(&context, vec![commit.to_string()])
    );

    // The page shows this commit's row of the pipeline table, with the buttons that the caller may use.
    let offers = Offers::new(&context, &caller, &facts);
    let mut row = Pipeline::of(&offers, std::slice::from_ref(&commit), &known)
        .rows
        .remove(0);
    for cell in &mut row.cells {
        cell.progress.clusters.sort_by_key(|cluster| cluster.state);
    }

    let frame = Frame::new(&context, &caller, "/fleet", format!("Commit {commit:.12}")).live();
    show(StatusCode::OK, &CommitPage { frame, row, plans })
}

/// Returns the commit that a cluster had before this one, or has now; otherwise the one before it on the branch.
fn before(facts: &Facts, member: &Member, commit: &Revision) -> Option<Revision> {
    let is_older = |other: &&Revision| *other != commit && !facts.branch.is_newer(other, Some(commit));
    let had = member
        .health
        .ledger
        .verdicts
        .iter()
        .filter(|it| it.rolled_back_to.is_none());
    let had = had.map(|it| &it.commit).rfind(is_older);
    had.or_else(|| facts.branch.commits().get(facts.branch.age(commit)? + 1))
        .cloned()
}

impl CommitPage {
    fn tone(&self, state: &CommitState) -> &'static str {
        tone(state)
    }

    /// Returns the clusters of a stage that are shown at once, and the others.
    fn clusters<'a>(&self, cell: &'a Cell) -> (&'a [ClusterProgress], &'a [ClusterProgress]) {
        cell.progress
            .clusters
            .split_at(cell.progress.clusters.len().min(SHOWN_MAX))
    }
}
