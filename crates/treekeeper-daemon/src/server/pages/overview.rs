//! The overview page: one headline, its cause and the next step, whatever else needs attention, and the last deployments.

use askama::Template;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use treekeeper_model::code::Code;
use treekeeper_model::{Phrase, phrase, utc};
use treekeeper_promotion::FailedChange;
use treekeeper_report::history::Commits;
use treekeeper_report::hosts::RolloutReport;
use treekeeper_report::status::condensed;
use treekeeper_status::hosts::HostState;
use treekeeper_status::reading::HostReport;
use treekeeper_status::{ADVICE, Busy, ClusterStatus, Kind, ReindexReport, StatusRows, Topic};
use treekeeper_sync::operation::Timestamp;

use super::activity::Row as Note;
use super::commit::{self, Commit};
use super::form::{Form, Place};
use super::forms::outcome::{RUNNING, Submitted};
use super::hosts::{rank, since, tone};
use super::incident::Incident;
use super::solr::Collections;
use super::steps::StepView;
use super::timeline::Timeline;
use super::{BAD, Frame, may, show};
use crate::server::Context;
use crate::supervisor::Snapshot;

/// The maximum number of hosts on the page; hosts that need attention come first.
const HOSTS_MAX: usize = 10;
/// The most reasons on the page why syncs are blocked.
const LINES_MAX: usize = 10;

/// The page at `/`.
#[derive(Default, Template)]
#[template(path = "overview.html")]
struct Overview {
    frame: Frame,
    headline: String,
    /// The cause of the headline, with its label.
    cause: Option<(&'static str, Phrase)>,
    /// The holds and the other facts, each with its label.
    facts: Vec<(&'static str, Phrase)>,
    /// The deployed commit, and the newest one if it differs, each with its label.
    commits: Vec<(&'static str, Commit)>,
    /// When the cluster was read.
    read_at: String,

    /// The outcome of the action that was just submitted.
    answers: Vec<Note>,

    blockers: Vec<Phrase>,
    /// Both sides of each conflict.
    conflict_lines: Vec<String>,
    codes: Vec<&'static str>,
    solr: Option<Collections>,
    /// The forms that the caller may use besides the next steps.
    forms: Vec<Form>,

    incident: Option<Incident>,
    steps: Vec<StepView>,
    reindexes: Vec<ReindexReport>,
    busy: Option<Busy>,
    branch: Option<String>,
    /// When the branch was last fetched.
    git_at: String,
    rollout: String,
    hosts: Vec<HostView>,
    /// The number of hosts, including the missing ones.
    total: usize,
    converged: usize,
    missing: usize,
    timeline: Timeline,
}

struct HostView {
    name: String,
    tone: &'static str,
    word: &'static str,

    error: Phrase,
}

impl HostView {
    fn new(host: &HostReport) -> HostView {
        HostView {
            name: host.name.clone(),
            tone: tone(host.state),
            word: host.state.into_str(),

            error: Phrase::quotation(host.error.as_deref().unwrap_or_default()),
        }
    }
}

/// Returns the overview.
pub(crate) async fn overview(context: Context, Query(submitted): Query<Submitted>) -> Response {
    let answers = submitted.rows(&context).await;
    let snapshot = context.handle.snapshot();
    let report = &snapshot.report;
    let may = |role| may(&context, role);
    let mut ids = report.commits();
    let suspects = report
        .failed_change()
        .into_iter()
        .flat_map(FailedChange::named_commits);
    ids.extend(suspects.map(ToString::to_string));
    let known = commit::read(&context, ids).await;
    let (incident, solr, timeline) = tokio::join!(
        Incident::read(&context, report, &known),
        Collections::read(&context, report),
        Timeline::recent(&context, report)
    );

    let mut frame = Frame::new(&context, "/", "Overview").naming(&known);
    // The facts have this warning.
    frame.git_failure = None;
    if answers.iter().any(|row| row.word == RUNNING) || !timeline.faults.is_empty() {
        frame.poll();
    }

    let page = Overview {
        commits: commits(report, &known),
        answers,
        incident,
        solr,
        timeline,
        steps: report
            .steps()
            .iter()
            .map(|step| StepView::new(step, may))
            .collect(),
        forms: forms(report).filter(|form| may(form.kind().role())).collect(),

        ..page(frame, &snapshot)
    };
    show(StatusCode::OK, &page)
}

/// Returns the newest and the deployed commit, except for the one that an incident shows.
fn commits(report: &ClusterStatus, known: &Commits) -> Vec<(&'static str, Commit)> {
    let failed = report.failure().map(|(commit, _)| commit);
    let held_back = report.known.stage.held_back.last().map(|held| &held.commit);
    let newest = held_back
        .or(report.target())
        .filter(|newest| Some(*newest) != report.commit());
    let labelled = [("newest", newest), ("deployed", report.commit())].into_iter();
    labelled
        .filter(|(_, id)| *id != failed)
        .filter_map(|(label, id)| Some((label, Commit::new(id?.as_str(), known))))
        .collect()
}

/// Returns the parts of the overview that need only the snapshot.
fn page(frame: Frame, snapshot: &Snapshot) -> Overview {
    let report = &snapshot.report;
    // Failed hosts come first and missing ones next, so that truncating the list drops them last.
    let missing = report.missing().iter().map(|host| HostView {
        name: host.name.clone(),
        tone: BAD,
        word: "missing",

        error: since(&host.absence, snapshot.last_seen.get(&host.name)),
    });
    let mut there: Vec<&HostReport> = report
        .hosts()
        .iter()
        .filter(|host| host.state != HostState::Converged)
        .collect();
    there.sort_by_key(|host| rank(host.state));
    let (failed, others) = there.split_at(there.partition_point(|host| host.state == HostState::Failed));
    let hosts = failed.iter().map(|host| HostView::new(host)).chain(missing);
    let hosts = hosts.chain(others.iter().map(|host| HostView::new(host)));

    let some = |lines: &[Phrase]| {
        let more = (lines.len() > LINES_MAX).then(|| phrase!("and {} more", lines.len() - LINES_MAX));
        lines.iter().take(LINES_MAX).cloned().chain(more).collect()
    };
    let total = report.convergence().map_or(0, |hosts| hosts.total);
    let mut hosts: Vec<HostView> = hosts.take(HOSTS_MAX).collect();
    for host in &mut hosts {
        let is_quoted = report.quoted_host_error() == Some(&host.error);
        host.error = if is_quoted {
            Phrase::default()
        } else {
            condensed(&host.error)
        };
    }

    // The blockers have a section of their own, apart from the one that is the cause.
    let StatusRows { headline, rows } = report.rows();
    let mut cause = None;
    let mut facts = Vec::new();
    let mut reasons = Vec::new();
    let mut conflict_lines = Vec::new();
    for row in rows {
        match row.topic {
            Topic::Hold if row.is_cause => cause = Some((row.label, row.text)),
            _ if row.is_cause => cause = Some(("cause", row.text)),
            Topic::NextCommit if row.label == "blocked" => reasons.push(row.text),
            // A page has room for all of them.
            _ if row.label == ADVICE => {
                let newest = report.advised_reindexes().iter().rev().take(super::ROWS_MAX);
                facts.extend(newest.map(|it| (ADVICE, phrase!("reindex {}", it.advice()))));
            }
            _ => facts.push((row.label, row.text)),
        }
        if row.code == Some(Code::CONFLICT) {
            conflict_lines = row.details;
        } else {
            reasons.extend(row.details.into_iter().map(Phrase::from));
        }
    }

    Overview {
        cause,
        facts,
        frame,
        headline: headline.title,
        read_at: report.observed_at().map(utc).unwrap_or_default(),

        blockers: some(&reasons),
        conflict_lines,
        codes: report.codes().iter().map(|code| code.as_str()).collect(),
        reindexes: report.reindexes().iter().take(super::ROWS_MAX).cloned().collect(),
        busy: report.known.daemon.busy.clone(),
        branch: report
            .branch()
            .map(|branch| treekeeper_model::printable(branch).into_owned()),
        git_at: report.known.git_at().map(utc).unwrap_or_default(),
        rollout: report
            .reading()
            .and_then(|reading| RolloutReport::of(reading.cluster()))
            .map(|it| it.text(Timestamp::now()))
            .unwrap_or_default(),
        hosts,
        total,
        converged: converged(report),
        missing: total.saturating_sub(report.hosts().len()),
        ..Overview::default()
    }
}

fn converged(report: &ClusterStatus) -> usize {
    let has_it = |host: &&HostReport| host.state == HostState::Converged;
    report.hosts().iter().filter(has_it).count()
}

/// Returns the forms that hold back the daemon's own work, if it may have any.
fn forms(report: &ClusterStatus) -> impl Iterator<Item = Form> {
    let is_held = report.is_held() || report.has(Kind::Applying);
    let may_pause = !is_held && report.failed_tree().is_none() && !report.has(Kind::Unreachable);
    // A standby cannot see whether the leader is working on a pending commit.
    let may_be_running = report.known.daemon.busy.is_some()
        || report.has(Kind::Applying)
        || (report.has(Kind::Behind) && !report.is_leader());
    [
        may_pause.then_some(Form::Pause),
        may_be_running.then_some(Form::Abort),
    ]
    .into_iter()
    .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::prefix::Prefix;

    fn rendered(snapshot: &Snapshot) -> String {
        let page = page(Frame::bare(&Prefix::default(), "x"), snapshot);
        page.render().unwrap()
    }

    fn host(name: &str, behind: bool, error: Option<&str>) -> HostReport {
        HostReport {
            repair_error: None,
            name: name.to_owned(),
            version: Some("new".to_owned()),
            behind,
            state: match (error, behind) {
                (Some(_), _) => HostState::Failed,
                (None, true) => HostState::Behind,
                (None, false) => HostState::Converged,
            },
            error: error.map(str::to_owned),
        }
    }

    #[test]
    fn untrusted_text_is_html_escaped() {
        let evil = "</td><script>alert(1)</script>\"'";
        let hosts = vec![
            host("a", false, None),
            host("b", true, None),
            host(evil, true, Some(evil)),
        ];
        let mut snapshot = Snapshot::blocked(vec![evil.to_owned()], |reading| reading.hosts = hosts);
        snapshot.outage = Some(evil.to_owned());
        let page = rendered(&snapshot);
        assert!(!page.contains("<script>") && !page.contains("\"'"), "{page}");
        assert!(page.matches("alert(1)").count() >= 3);
        let place = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text}: {page}"));
        assert!(place("failed") < place("behind"));
    }

    #[test]
    fn blocked_commit_has_a_short_headline_and_a_cause() {
        let rows = Snapshot::blocked(vec!["failed".to_owned()], |_| {}).report.rows();
        assert_eq!(rows.headline.title, "The next commit is blocked.");
        assert_eq!(
            rows.cause().unwrap().text,
            "the [[before_sync]] command check failed: failed"
        );
    }

    #[test]
    fn page_size_is_bounded_with_thousands_of_hosts() {
        let host = |number| host(&format!("web-{number}"), true, None);
        let snapshot = Snapshot::blocked(
            (10..35).map(|number| format!("reason {number}")).collect(),
            |reading| {
                reading.hosts = (0..5_000).map(host).collect();
                std::sync::Arc::make_mut(&mut reading.observation)
                    .convergence
                    .total = 5_000;
            },
        );
        let page = rendered(&snapshot);
        assert!(page.contains("and 15 more"));
        assert!(page.contains("5000") && page.len() < 40_000, "{}", page.len());
    }
}
