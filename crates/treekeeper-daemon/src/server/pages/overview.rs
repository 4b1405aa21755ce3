//! The overview page: the cluster's status, the progress of the newest commit, and its blockers.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use treekeeper_core::code::Code;
use treekeeper_core::model::{Revision, printable, short_version, utc};
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::counted;
use treekeeper_core::report::history::Commits;
use treekeeper_core::report::hosts::{HostState, RolloutReport};
use treekeeper_core::report::reading::HostReport;
use treekeeper_core::report::status::{Busy, Condition, Kind};
use treekeeper_core::report::status::{ClusterStatus, Summary, capitalized};

use super::activity::Row as Note;
use super::commit::{self, Commit};
use super::hosts::{rank, since, tone};
use super::incident::Incident;
use super::orders::ActionForm;
use super::solr::Collections;
use super::steps::StepView;
use super::{BAD, Frame, GOOD, PLAIN, WAIT, may, show, shown_version};
use crate::server::RequestContext;
use crate::server::gate::Caller;
use crate::supervisor::Snapshot;

/// The maximum number of hosts on the page; hosts that need attention come first.
const HOSTS_MAX: usize = 10;
/// Reasons and contested znodes on the page.
const LINES_MAX: usize = 10;
/// A longer first sentence is split at its colon.
const HEADLINE_BYTES_MAX: usize = 60;
/// Activities on the page.
const NOTES_MAX: usize = 6;
/// How long the page waits for the outcome of an action: it must also work without ZooKeeper.
const ACTION_READ_MAX: Duration = Duration::from_secs(1);

/// The query parameters of the overview.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct OverviewParams {
    /// The id of the action that was just submitted.
    order: String,
}

/// The page at `/`.
#[derive(Template)]
#[template(path = "overview.html")]
struct Overview {
    frame: Frame,
    /// The first sentence of the status, and the others.
    sentence: String,
    details: String,
    /// The deployed commit, and the newest one if it differs, each with its label.
    commits: Vec<(&'static str, Commit)>,
    /// When the cluster was read.
    read_at: String,
    /// Why the cluster can't be read now.
    outage: String,
    /// The outcome of the action that was just submitted.
    answers: Vec<Note>,
    delivery_steps: [DeliveryStep; 4],
    blockers: Vec<String>,
    /// Both sides of each conflict.
    conflict_lines: Vec<String>,
    codes: Vec<&'static str>,
    solr: Option<Collections>,
    /// The forms that the caller may use besides the next steps.
    forms: Vec<ActionForm>,
    drift: String,
    is_drifted: bool,
    contested: Vec<String>,
    incident: Option<Incident>,
    steps: Vec<StepView>,
    /// The pin and the pauses.
    holds: Vec<String>,
    problems: Vec<String>,
    /// The verdict on the newest deployment.
    health: Option<String>,
    busy: Option<Busy>,
    /// When the drift and the branch were last observed.
    drift_at: String,
    git_at: String,
    rollout: String,
    hosts: Vec<HostView>,
    /// The numbers of present, converged and missing hosts.
    there: usize,
    converged: usize,
    missing: usize,
    /// Whether ACLs hide a host or the roster.
    are_hosts_unknown: bool,
    notes: Vec<Note>,
}

/// One step of a commit's progress from git to the hosts.
struct DeliveryStep {
    name: &'static str,
    tone: &'static str,
    commit: String,
    /// A description of the step's state.
    text: String,
    at: String,
    address: &'static str,
}

struct HostView {
    name: String,
    tone: &'static str,
    word: &'static str,
    version: String,
    error: String,
}

impl HostView {
    fn new(host: &HostReport) -> HostView {
        HostView {
            name: host.name.clone(),
            tone: tone(host.state),
            word: host.state.into_str(),
            version: host.version.as_deref().map(shown_version).unwrap_or_default(),
            error: host.error.clone().unwrap_or_default(),
        }
    }
}

/// Returns the overview.
pub(crate) async fn overview(
    Extension(context): Extension<Arc<RequestContext>>,
    Extension(caller): Extension<Caller>,
    Query(params): Query<OverviewParams>,
) -> Response {
    let snapshot = context.handle.snapshot();
    let activities = context.handle.activity().activities;
    // `order` is the id of the action that a form has just submitted. This replica's own record of it is the
    // fallback if the lookup fails or takes long.
    let mut action = context.handle.action(&params.order);
    if !params.order.is_empty()
        && let Ok(Ok(read)) = tokio::time::timeout(ACTION_READ_MAX, context.action(&params.order)).await
    {
        action = Some(read);
    }

    let report = &snapshot.report;
    let may = |role| may(&context, &caller, role);
    let known = commit::read(&context, report.commits()).await;
    let (incident, solr) = tokio::join!(
        Incident::read(&context, report, &known),
        Collections::read(&context, report)
    );

    let page = Overview {
        commits: commits(report, &known),
        answers: action.iter().flat_map(Note::of_outcome).collect(),
        incident,
        solr,
        steps: report
            .steps()
            .iter()
            .map(|step| StepView::new(step, &known, may))
            .collect(),
        forms: forms(report).filter(|form| may(form.kind.role())).collect(),
        notes: activities.iter().rev().take(NOTES_MAX).map(Note::new).collect(),
        ..page(Frame::new(&context, &caller, "/", "Overview").live(), &snapshot)
    };
    show(StatusCode::OK, &page)
}

/// Returns the newest and the deployed commit, except for the one that an incident shows.
fn commits(report: &ClusterStatus, known: &Commits) -> Vec<(&'static str, Commit)> {
    let failed = report.failed_tree().map(|failed| &failed.commit);
    let newest = report.target().filter(|newest| Some(*newest) != report.commit());
    let labelled = [("newest", newest), ("deployed", report.commit())].into_iter();
    labelled
        .filter(|(_, id)| *id != failed)
        .filter_map(|(label, id)| Some((label, Commit::new(id?.as_str(), known))))
        .collect()
}

/// Splits the status into a short headline and its details.
fn headline(report: &ClusterStatus) -> (String, String) {
    let sentence = report.headline();
    if report.failed_tree().is_some() {
        return (sentence, String::new());
    }
    if let (Summary::Stopped, Some(origin)) = (report.summary(), report.stop_origin()) {
        return (
            "ALL STOP: deploys and syncs are blocked.".to_owned(),
            format!("Stopped {origin}."),
        );
    }
    let first = sentence.find(". ").map_or(sentence.len(), |at| at + 1);
    match sentence[..first].split_once(": ") {
        Some((state, _)) if first > HEADLINE_BYTES_MAX => {
            (format!("{state}."), capitalized(&sentence[state.len() + 2..]))
        }
        _ => (
            sentence[..first].to_owned(),
            sentence[first..].trim_start().to_owned(),
        ),
    }
}

/// Returns the parts of the overview that need only the snapshot.
fn page(frame: Frame, snapshot: &Snapshot) -> Overview {
    let report = &snapshot.report;
    // Failed hosts come first and missing ones next, so that truncating the list drops them last.
    let missing = report.missing().iter().map(|host| HostView {
        name: host.name.clone(),
        tone: BAD,
        word: "missing",
        version: String::new(),
        error: since(&host.absence),
    });
    let mut there: Vec<&HostReport> = report.hosts().iter().collect();
    there.sort_by_key(|host| rank(host.state));
    let (failed, others) = there.split_at(there.partition_point(|host| host.state == HostState::Failed));
    let hosts = failed.iter().map(|host| HostView::new(host)).chain(missing);
    let hosts = hosts.chain(others.iter().map(|host| HostView::new(host)));

    let some = |lines: &[String]| {
        let more = (lines.len() > LINES_MAX).then(|| format!("and {} more", lines.len() - LINES_MAX));
        lines.iter().take(LINES_MAX).cloned().chain(more).collect()
    };
    let (reasons, conflict_lines) = blockers(report);
    let (sentence, details) = headline(report);
    let is_shown =
        |text: &String| report.incident_messages().contains(text) || report.headline().starts_with(text);
    let hold = |condition: &Condition| match condition {
        Condition::Pinned(_) => Some(capitalized(&condition.message()) + "."),
        Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => Some(pause.reported()),
        _ => None,
    };

    Overview {
        frame,
        sentence,
        details,
        commits: Vec::new(),
        read_at: report.observed_at().map(utc).unwrap_or_default(),
        outage: snapshot.outage.clone().unwrap_or_default(),
        answers: Vec::new(),
        delivery_steps: delivery_steps(report),
        blockers: some(&reasons),
        conflict_lines,
        codes: report.codes().iter().map(|code| code.as_str()).collect(),
        solr: None,
        forms: Vec::new(),
        drift: report.drift().reported(),
        is_drifted: report.drift().is_found(),
        contested: some(&report.known.contested),
        incident: None,
        steps: Vec::new(),
        holds: report
            .conditions
            .iter()
            .filter_map(hold)
            .filter(|text| !is_shown(text))
            .collect(),
        problems: report
            .problems()
            .into_iter()
            .chain(report.notes())
            .filter(|text| !is_shown(text))
            .collect(),
        health: report
            .verdict()
            .map(|verdict| verdict.sentence())
            .filter(|text| report.failed_tree().is_none() && !is_shown(text)),
        busy: report.known.busy.clone(),
        drift_at: report.known.drift_at.map(utc).unwrap_or_default(),
        git_at: report.known.git_at().map(utc).unwrap_or_default(),
        rollout: report
            .reading()
            .and_then(|reading| RolloutReport::of(reading.reading()))
            .map(|it| it.text(Timestamp::now()))
            .unwrap_or_default(),
        hosts: hosts.take(HOSTS_MAX).collect(),
        there: report.hosts().len(),
        converged: converged(report),
        missing: report.missing().len(),
        are_hosts_unknown: report.hosts_unknown().is_some(),
        notes: Vec::new(),
    }
}

fn converged(report: &ClusterStatus) -> usize {
    let has_it = |host: &&HostReport| host.state == HostState::Converged;
    report.hosts().iter().filter(has_it).count()
}

/// Returns the steps from git to the hosts.
fn delivery_steps(report: &ClusterStatus) -> [DeliveryStep; 4] {
    let or_none =
        |commit: Option<&Revision>| commit.map(|commit| format!("{commit:.12}")).unwrap_or_default();
    let at = |time: Option<Timestamp>| time.map(utc).unwrap_or_default();
    // The newest commit may be one that the stage holds back, and so be later than the sync's target.
    let newest = report
        .known
        .held_back
        .last()
        .map(|it| short_version(it.commit.as_str()));
    let target = newest.unwrap_or(or_none(report.target()));
    let commit = or_none(report.commit());
    let is_deployed = report.commit().is_some() && (target == commit || report.known.behind == Some(0));

    let planned = match report.summary() {
        Summary::Blocked | Summary::Stalled => (BAD, "blocked"),
        _ if target.is_empty() => (PLAIN, "no commit fetched yet"),
        _ if !report.known.held_back.is_empty() => (WAIT, "held back by its stage"),
        _ if is_deployed => (GOOD, "nothing to deploy"),
        Summary::Stopped => (WAIT, "blocked by ALL STOP"),
        _ => (WAIT, "waiting for a sync"),
    };

    let applied = match (report.summary(), report.commit()) {
        (Summary::Applying, _) => (WAIT, "a sync is incomplete".to_owned()),
        (_, None) => (PLAIN, "never synced".to_owned()),
        (Summary::Unhealthy, _) => (BAD, "unhealthy".to_owned()),
        (_, Some(_)) if report.drift().is_found() => (WAIT, "drifted".to_owned()),
        (_, Some(_)) => match report.known.behind {
            None | Some(0) => (GOOD, "deployed".to_owned()),
            Some(behind) => (WAIT, format!("{} behind", counted(behind, "commit"))),
        },
    };

    let all = report.hosts().len();
    let converged = converged(report);
    let hosts = match (report.summary(), all, report.missing().len()) {
        _ if report.has(Kind::HostsPaused) => (WAIT, "deploys on hold".to_owned()),
        (Summary::Stopped, ..) => (BAD, "deploys on hold".to_owned()),
        _ if report.hosts_unknown().is_some() => (BAD, "unknown".to_owned()),
        (_, 0, 0) => (PLAIN, "no hosts registered".to_owned()),
        (_, _, 0) if converged == all => (GOOD, format!("all {}", counted(all, "host"))),
        (_, _, 0) => (WAIT, format!("{converged} of {}", counted(all, "host"))),
        (_, _, missing) => {
            let there = counted(all, "host");
            (WAIT, format!("{converged} of {there}, {missing} missing"))
        }
    };

    let step = |name, (tone, text): (&'static str, String), commit, at, address| DeliveryStep {
        name,
        tone,
        commit,
        text,
        at,
        address,
    };
    let seen = if target.is_empty() { PLAIN } else { GOOD };
    let seen = match report.branch() {
        Some(branch) => (seen, format!("branch {}", printable(branch))),
        None => (seen, "newest commit".to_owned()),
    };
    let version = match report.reading().and_then(|reading| reading.version()).as_deref() {
        Some(version) if converged > 0 && converged == all => shown_version(version),
        _ => String::new(),
    };
    [
        step("Git", seen, target.clone(), at(report.times().seen), "/history"),
        step(
            "Plan",
            (planned.0, planned.1.to_owned()),
            target,
            String::new(),
            "/plan",
        ),
        step(
            "Tree",
            applied,
            commit,
            report.times().deployed.unwrap_or_default(),
            "/drift",
        ),
        step("Hosts", hosts, version, at(report.times().converged), "/hosts"),
    ]
}

/// Returns why the next commit is not deployed, and the lines that show both sides of its conflicts.
fn blockers(report: &ClusterStatus) -> (Vec<String>, Vec<String>) {
    let Some(poll) = report.known.obstacle() else {
        return Default::default();
    };
    if !poll.is_gated() {
        return (poll.reasons.clone(), Vec::new());
    }

    let mut texts = Vec::new();
    let mut sides = Vec::new();
    for reason in treekeeper_core::report::blockers::reasons(&poll.blockers) {
        // The page has already shown these.
        if [Code::STOPPED, Code::PINNED].contains(&reason.code)
            || (reason.code == Code::FAILED_COMMIT
                && report.has(Kind::RolledBack)
                && !report.holds_successor())
        {
            continue;
        }
        texts.push(reason.text);
        if reason.code == Code::CONFLICT {
            sides = reason.details;
        } else {
            texts.extend(reason.details);
        }
    }
    (texts, sides)
}

/// Returns the forms that hold back the daemon's own work, if it may have any.
fn forms(report: &ClusterStatus) -> impl Iterator<Item = ActionForm> {
    let is_held = matches!(
        report.summary(),
        Summary::Stopped | Summary::Paused | Summary::Applying
    );
    let may_pause = !is_held && report.failed_tree().is_none();
    // A standby cannot see whether the leader is working on a pending commit.
    let may_be_running = report.known.busy.is_some()
        || report.has(Kind::Applying)
        || (report.has(Kind::Behind) && !report.is_leader());
    [may_pause.then_some("pause"), may_be_running.then_some("abort")]
        .into_iter()
        .flatten()
        .filter_map(ActionForm::named)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(snapshot: &Snapshot) -> String {
        let page = page(Frame::bare("x"), snapshot);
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
    fn what_others_write_is_text_and_never_markup() {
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
        assert!(page.matches("alert(1)").count() >= 6);
        let place = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text}: {page}"));
        assert!(place("failed") < place("behind") && place("behind") < place(">converged<"));
    }

    #[test]
    fn the_headline_is_one_short_sentence() {
        let (headline, details) = headline(&Snapshot::blocked(vec!["failed".to_owned()], |_| {}).report);
        assert_eq!(headline, "111111111111 is not deployed.");
        assert_eq!(details, "The [[before_sync]] command check failed.");
    }

    #[test]
    fn a_stop_and_a_pause_are_shown_in_words() {
        assert_eq!(
            ["None", "False", "v1"].map(shown_version),
            ["stopped", "paused", "v1"]
        );
    }

    #[test]
    fn thousands_of_hosts_fit() {
        let host = |number| host(&format!("web-{number}"), false, None);
        let snapshot = Snapshot::blocked(vec!["a reason".to_owned(); 24], |reading| {
            reading.hosts = (0..5_000).map(host).collect()
        });
        let page = rendered(&snapshot);
        assert!(page.contains("and 15 more"));
        assert!(page.contains("5000") && page.len() < 40_000, "{}", page.len());
    }
}
