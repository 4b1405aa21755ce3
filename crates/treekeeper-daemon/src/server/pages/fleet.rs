//! The pipeline page: whether a person is needed, the stages with their clusters, and the recent commits.

use askama::Template;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use treekeeper_model::{Phrase, Revision};
use treekeeper_promotion::Facts;

use super::card::Card;
use super::forms::outcome::{RUNNING, Submitted};
use super::offers::{Offer, Offers};
use super::pipeline::Pipeline;
use super::{BAD, Frame, GOOD, Part, WAIT, commit, overview, show};
use crate::server::{Context, RequestContext};

/// The number of newest commits in the table, and the limit on all rows, including older commits that clusters still
/// have.
const NEWEST_MAX: usize = 10;
const ROWS_MAX: usize = 16;

/// The most commits whose subjects are read; the page shows any others by their ids.
const DESCRIBED_MAX: usize = 64;

/// The page at `/fleet`.
#[derive(Template)]
#[template(path = "fleet.html")]
struct FleetPage {
    frame: Frame,
    /// The outcome of the action that was just submitted.
    answers: Vec<super::activity::Row>,
    /// Why a person is needed.
    attention: Option<Phrase>,
    /// The color of the headline.
    tone: &'static str,
    problems: Vec<Phrase>,
    /// The actions on all stages.
    offers: Vec<Offer>,
    stages: Vec<Card>,
    pipeline: Pipeline,
    /// Whether the clusters have pages below `/clusters`.
    has_names: bool,
}

/// Returns the front page: the overview of one cluster, or the pipeline if there are several.
pub(crate) async fn front(context: Context, asked: Query<Submitted>) -> Response {
    if context.is_chosen {
        overview::overview(context, asked).await
    } else {
        fleet(context, asked).await
    }
}

/// Returns the pipeline page.
pub(crate) async fn fleet(context: Context, Query(submitted): Query<Submitted>) -> Response {
    let answers = submitted.rows(&context).await;

    // The table has the newest commits, and older ones that clusters run or would roll back to.
    let rows = rows(&context.fleet.facts());
    let known = commit::read(&context, mentioned(&context, &rows)).await;

    // The headline, the rows and the buttons share one reading, so that they cannot contradict each other.
    let statuses = context.fleet.statuses();
    let facts = context.fleet.facts();
    let report = context.fleet.report_of(&facts, &statuses);
    let offers = Offers::new(&context, &facts, &statuses);

    let mut frame = Frame::new(&context, "/fleet", "Fleet").naming(&known);
    // The problems have the failure of a shared fetch.
    frame.git_failure.take_if(|_| !report.problems.is_empty());
    if answers.iter().any(|row| row.word == RUNNING) {
        frame.poll();
    }
    let card = |stage| Card::new(stage, &offers, &known);
    let stages: Vec<Card> = report.stages.iter().map(card).collect();

    let attention = report.attention();
    let page = FleetPage {
        frame,
        answers,
        tone: match &attention {
            None => GOOD,
            Some(_) if stages.iter().any(|card| card.tone() == BAD) => BAD,
            Some(_) => WAIT,
        },
        attention,
        problems: report.problems,
        offers: offers.of_fleet(),
        stages,
        pipeline: Pipeline::of(&offers, &rows, &known),
        // Only a configuration with `[clusters]` has shared git sources.
        has_names: !context.fleet.sources.is_empty(),
    };
    show(StatusCode::OK, &page)
}

/// Returns the ids of the commits in the table, and of those that the cards may name.
fn mentioned(context: &RequestContext, rows: &[Revision]) -> Vec<String> {
    let mut ids: Vec<String> = rows.iter().map(Revision::to_string).collect();
    let clusters = context.fleet.clusters.iter();
    for id in clusters.flat_map(|cluster| cluster.handle.snapshot().report.commits()) {
        if ids.len() < DESCRIBED_MAX && !ids.contains(&id) {
            ids.push(id);
        }
    }
    ids
}

/// Returns the newest commits, and the older ones that clusters have or would roll back to; none without stages.
fn rows(facts: &Facts) -> Vec<Revision> {
    let shown = facts.members.iter().filter(|it| !facts.hides(it));
    let ledgers = shown.map(|it| &it.health.ledger);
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
    /// Returns the words of the headline, which are wrapped whole although names have hyphens.
    fn words(&self, headline: &Phrase) -> Vec<String> {
        let parts = self.frame.phrase(headline).into_iter();
        let text = String::from_iter(parts.map(|part| match part {
            Part::Text(text) | Part::Code(text) | Part::Time(text) => text,
            Part::End(time) => format!("until {time}"),
        }));
        text.split(' ').map(str::to_owned).collect()
    }

    /// Returns whether no other stage is more troubled. A phone shows such a stage first.
    fn is_worst(&self, card: &Card) -> bool {
        card.urgency == self.stages.iter().filter_map(|other| other.urgency).min()
    }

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
}
