//! The page of one commit: its state, its change and its health checks in each stage.

use askama::Template;
use axum::extract::RawQuery;
use axum::http::StatusCode;
use futures_util::future::join_all;
use treekeeper_model::{Problem, Revision};
use treekeeper_promotion::{Facts, Member};
use treekeeper_report::fleet_plan::FleetPlan;
use treekeeper_report::progress::{ClusterProgress, CommitState};

use super::offers::Offers;
use super::pipeline::{Cell, Pipeline, Row, tone};
use super::{Frame, commit, show};
use crate::server::Context;
use crate::server::answer::Handled;
use crate::server::form::{field, fields};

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
    is_on_branch: bool,
    /// Whether long values are shown in full.
    is_full: bool,
}

/// Returns the page of a commit.
pub(crate) async fn page(context: Context, RawQuery(query): RawQuery) -> Handled {
    let fields = fields(&query.unwrap_or_default());
    let Some(revision) = field(&fields, "revision") else {
        return Err(Problem::usage("`revision` must be specified").into());
    };
    let is_full = field(&fields, "full").is_some();
    let (commit, facts) = context.followed(revision).await?;

    let known = commit::read(&context, vec![commit.to_string()]).await;
    let parent = known
        .get(commit.as_str())
        .and_then(|commit| commit.parents.first());
    let before = |member: &Member| before(&facts, member, &commit).or(parent.cloned());

    // In each visible stage, compare the commit with the one that each cluster had before it.
    let mut changes = Vec::new();
    for stage in facts.shown_stages() {
        changes.push(context.fleet.changes(&facts, stage, &commit, before, is_full));
    }
    let plans = join_all(changes).await;

    // The page shows this commit's row of the pipeline table, with the buttons that the caller may use.
    let offers = Offers::new(&context, &facts, &context.fleet.statuses());
    let mut row = Pipeline::of(&offers, std::slice::from_ref(&commit), &known)
        .rows
        .remove(0);
    for cell in &mut row.cells {
        cell.progress.clusters.sort_by_key(|cluster| cluster.state);
    }

    let mut frame = Frame::new(&context, "/fleet", format!("Commit {commit:.12}"));
    if !plans.iter().all(FleetPlan::is_complete) {
        frame.poll();
    }
    let page = CommitPage {
        frame,
        row,
        plans,
        is_on_branch: facts.branch.age(&commit).is_some(),
        is_full,
    };
    Ok(show(StatusCode::OK, &page))
}

/// Returns the commit that a cluster had before this one, or has now, if its verdicts tell.
fn before(facts: &Facts, member: &Member, commit: &Revision) -> Option<Revision> {
    let verdicts = member.health.ledger.verdicts.iter();
    let earlier = verdicts.take_while(|it| it.commit != *commit);
    let had = earlier
        .filter(|it| it.rolled_back_to.is_none())
        .map(|it| &it.commit);
    // The branch cannot order a commit that a force push has removed.
    if facts.branch.age(commit).is_none() {
        return member.verdict(commit).and(had.last()).cloned();
    }
    had.filter(|other| !facts.branch.is_newer(other, Some(commit)))
        .last()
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
