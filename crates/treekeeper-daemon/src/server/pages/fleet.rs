//! The pipeline page: whether a person is needed, the stages with their clusters, and the recent commits.

use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use treekeeper_core::promotion::Facts;
use treekeeper_core::report::fleet::{ClusterReport, StageReport};
use treekeeper_core::status::ClusterCondition;
use treekeeper_model::{Revision, counted};

use super::offers::{Offer, Offers};
use super::pipeline::Pipeline;
use super::{BAD, Frame, GOOD, PLAIN, WAIT, commit, overview, show, tone};
use crate::server::RequestContext;
use crate::server::gate::Caller;

/// The number of newest commits in the table, and the limit on all rows, including older commits that clusters still
/// have.
const NEWEST_MAX: usize = 10;
const ROWS_MAX: usize = 16;

/// Clusters of a stage that are shown in full; the others are one line each, behind a summary.
const SHOWN_MAX: usize = 4;

/// The page at `/fleet`.
#[derive(Template)]
#[template(path = "fleet.html")]
struct FleetPage {
    frame: Frame,
    /// Why a person is needed.
    attention: Option<String>,
    /// The color of the headline.
    tone: &'static str,
    problems: Vec<String>,
    stages: Vec<Card>,
    pipeline: Pipeline,
    /// Whether the clusters have pages below `/clusters`.
    has_names: bool,
}

/// One stage, with its most troubled clusters in `report`.
struct Card {
    report: StageReport,
    others: Vec<ClusterReport>,
    offers: Vec<Offer>,
}

/// Returns the front page: the overview of one cluster, or the pipeline if there are several.
pub(crate) async fn front(
    context: Extension<Arc<RequestContext>>,
    caller: Extension<Caller>,
    asked: Query<overview::OverviewParams>,
) -> Response {
    if context.is_chosen {
        overview::overview(context, caller, asked).await
    } else {
        fleet(context, caller).await
    }
}

/// Returns the pipeline page.
pub(crate) async fn fleet(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
) -> Response {
    // The table has the newest commits, and older ones that clusters run or would roll back to.
    let rows = rows(&context.fleet.promoter.facts());
    let known = commit::read(&context, rows.iter().map(Revision::to_string).collect()).await;
    let report = context.fleet_report(&caller);
    let facts = context.fleet.promoter.facts();
    let offers = Offers::new(&context, &caller, &facts);

    let attention = report.attention();
    let clusters = report.stages.iter().flat_map(|it| &it.clusters);
    let tones: Vec<&str> = clusters.map(|it| tone(it.state)).collect();
    let card = |mut report: StageReport| Card {
        others: report.clusters.split_off(report.clusters.len().min(SHOWN_MAX)),
        offers: offers.of_stage(report.name.as_ref().and_then(|name| facts.stage(name))),
        report,
    };

    let page = FleetPage {
        frame: Frame::new(&context, &caller, "/fleet", "Fleet").live(),
        tone: match &attention {
            None => GOOD,
            Some(_) if tones.contains(&BAD) => BAD,
            Some(_) => WAIT,
        },
        attention,
        problems: report.problems,
        stages: report.stages.into_iter().map(card).collect(),
        pipeline: Pipeline::of(&offers, &rows, &known),
        // Only a configuration with `[clusters]` has shared git sources.
        has_names: !context.fleet.sources.is_empty(),
    };
    show(StatusCode::OK, &page)
}

/// Returns the newest commits, and the older ones that clusters have or would roll back to; none without stages.
fn rows(facts: &Facts) -> Vec<Revision> {
    let ledgers = facts.members.iter().map(|it| &it.health.ledger);
    let deployed = ledgers.flat_map(|it| it.current.iter().chain(it.last_good()));
    let mut ages: Vec<usize> = deployed
        .filter_map(|it| facts.branch.age(it))
        .chain(0..NEWEST_MAX)
        .collect();
    ages.sort_unstable();
    ages.dedup();
    let commits = ages.into_iter().filter_map(|age| facts.branch.commits().get(age));
    commits
        .take(if facts.stages.is_empty() { 0 } else { ROWS_MAX })
        .cloned()
        .collect()
}

impl FleetPage {
    /// Returns the approval of the newest commit that waits for one, for each stage.
    fn approvals(&self) -> Vec<&Offer> {
        let newest = |stage: usize| {
            let cells = self.pipeline.rows.iter().filter_map(|row| row.cells.get(stage));
            cells
                .flat_map(|cell| &cell.offers)
                .find(|offer| offer.is_approval)
        };
        (0..self.pipeline.stages.len()).filter_map(newest).collect()
    }

    fn tone(&self, state: &ClusterCondition) -> &'static str {
        tone(*state)
    }
}

impl Card {
    /// Returns the causes of a cluster's state that neither the stage's sentence nor an earlier cluster has given.
    fn new_causes(&self, cluster: &ClusterReport) -> String {
        let earlier = self
            .report
            .clusters
            .iter()
            .take_while(|other| other.name != cluster.name);
        let told: Vec<&String> = earlier
            .map(|other| &other.detail)
            .chain([&self.report.sentence])
            .collect();
        let causes = cluster
            .detail
            .split("; ")
            .filter(|cause| !told.iter().any(|text| text.contains(cause)));
        causes.collect::<Vec<_>>().join("; ")
    }

    fn tone(&self) -> &'static str {
        self.report
            .clusters
            .first()
            .map_or(PLAIN, |worst| tone(worst.state))
    }

    /// Returns how many of the other clusters are in each state.
    fn summary(&self) -> String {
        let alike = self.others.chunk_by(|one, other| one.state == other.state);
        let counts: Vec<String> = alike
            .map(|it| format!("{} {}", it.len(), it[0].state.into_str()))
            .collect();
        format!(
            "{}: {}",
            counted(self.others.len(), "more cluster"),
            counts.join(", ")
        )
    }
}
