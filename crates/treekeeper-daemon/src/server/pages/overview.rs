//! The overview page: the cluster's status, the progress of the newest commit, and its blockers.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use treekeeper_core::access::Role;
use treekeeper_core::model::{Revision, printable, short_version, utc};
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::counted;
use treekeeper_core::report::drift::Drift;
use treekeeper_core::report::hosts::HostState;
use treekeeper_core::report::reading::HostReport;
use treekeeper_core::report::status::Busy;
use treekeeper_core::report::status::{ClusterStatus, Condition, SyncReason, capitalized};

use super::activity::Row as Note;
use super::commit::{self, Commit};
use super::hosts::{rank, since, tone};
use super::orders::ActionForm;
use super::recovery::{Recovery, RecoveryStep};
use super::review::{Button, Review, read_optional};
use super::solr::Collections;
use super::{BAD, Frame, GOOD, PLAIN, WAIT, may, show, shown_version};
use crate::app::service::Query as ClusterQuery;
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
    /// The safe steps for the blockers, and then their override.
    hints: Vec<String>,
    codes: Vec<&'static str>,
    solr: Option<Collections>,
    /// The actions that are available to the caller, most useful first.
    buttons: Vec<Button>,
    drift: String,
    is_drifted: bool,
    contested: Vec<String>,
    failed: Option<Recovery>,
    holds: Vec<RecoveryStep>,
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
    let (mut buttons, failed, solr) = tokio::join!(
        buttons(&context, &caller, report),
        Recovery::checked(&context, &caller, report),
        Collections::read(&context, report)
    );
    buttons.retain(|button| may(button.role));

    let page = Overview {
        commits: commits(&context, report).await,
        answers: action.iter().flat_map(Note::of_outcome).collect(),
        failed,
        solr,
        holds: report
            .holds
            .iter()
            .map(|hold| RecoveryStep::of_hold(hold, may))
            .collect(),
        notes: activities.iter().rev().take(NOTES_MAX).map(Note::new).collect(),
        ..page(
            Frame::new(&context, &caller, "/", "Overview").live(),
            &snapshot,
            buttons,
        )
    };
    show(StatusCode::OK, &page)
}

async fn commits(context: &RequestContext, report: &ClusterStatus) -> Vec<(&'static str, Commit)> {
    let newest = if report.target == report.commit {
        None
    } else {
        report.target.clone()
    };
    let known = commit::read(
        context,
        newest
            .iter()
            .chain(&report.commit)
            .map(ToString::to_string)
            .collect(),
    )
    .await;
    let labelled = [("newest", &newest), ("deployed", &report.commit)].into_iter();
    labelled
        .filter_map(|(label, id)| Some((label, Commit::new(id.as_ref()?.as_str(), &known))))
        .collect()
}

/// Splits the status into a short headline and its details.
fn headline(report: &ClusterStatus) -> (String, String) {
    let sentence = &report.sentence;
    if let Some(details) = sentence.strip_prefix("ALL STOP, ") {
        return (
            "ALL STOP: deploys and syncs are blocked.".to_owned(),
            format!("Stopped {details}"),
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
fn page(frame: Frame, snapshot: &Snapshot, buttons: Vec<Button>) -> Overview {
    let report = &snapshot.report;
    // Failed hosts come first and missing ones next, so that truncating the list drops them last.
    let missing = report.missing.iter().map(|host| HostView {
        name: host.name.clone(),
        tone: BAD,
        word: "missing",
        version: String::new(),
        error: since(&host.absence),
    });
    let mut there: Vec<&HostReport> = report.hosts.iter().collect();
    there.sort_by_key(|host| rank(host.state));
    let (failed, others) = there.split_at(there.partition_point(|host| host.state == HostState::Failed));
    let hosts = failed.iter().map(|host| HostView::new(host)).chain(missing);
    let hosts = hosts.chain(others.iter().map(|host| HostView::new(host)));

    let some = |lines: &[String]| {
        let more = (lines.len() > LINES_MAX).then(|| format!("and {} more", lines.len() - LINES_MAX));
        lines.iter().take(LINES_MAX).cloned().chain(more).collect()
    };
    // The lines that show both sides of a conflict are displayed apart from the other blockers.
    let conflict_lines = report
        .conflicts
        .as_ref()
        .map(|conflicts| conflicts.sides.clone())
        .unwrap_or_default();
    let reasons: Vec<String> = report
        .blockers
        .iter()
        .filter(|line| !conflict_lines.contains(line))
        .cloned()
        .collect();

    let (mut sentence, details) = headline(report);
    if !frame.has_hosts {
        sentence = sentence.replace(" (no hosts online)", "");
    }

    Overview {
        frame,
        sentence,
        details,
        commits: Vec::new(),
        read_at: report.observed_at.map(utc).unwrap_or_default(),
        outage: snapshot.outage.clone().unwrap_or_default(),
        answers: Vec::new(),
        delivery_steps: delivery_steps(report),
        blockers: some(&reasons),
        conflict_lines,
        hints: report.hints.iter().map(|hint| capitalized(hint)).collect(),
        codes: report.codes.iter().map(|code| code.as_str()).collect(),
        solr: None,
        buttons,
        drift: match &report.drift {
            Drift::Known(_) if !report.drift.is_found() => "none".to_owned(),
            drift => drift.counted(),
        },
        is_drifted: report.drift.is_found(),
        contested: some(&report.contested),
        failed: None,
        holds: Vec::new(),
        problems: report
            .problems
            .iter()
            .chain(&report.unfollowed)
            .cloned()
            .collect(),
        health: match &report.verdict {
            Some(verdict) if report.state != Condition::Unhealthy => Some(verdict.sentence()),
            _ => None,
        },
        busy: report.busy.clone(),
        drift_at: report.observed.drift.map(utc).unwrap_or_default(),
        git_at: report.observed.git.map(utc).unwrap_or_default(),
        rollout: report
            .rollout
            .as_ref()
            .map(|it| it.text(Timestamp::now()))
            .unwrap_or_default(),
        hosts: hosts.take(HOSTS_MAX).collect(),
        there: report.hosts.len(),
        converged: converged(report),
        missing: report.missing.len(),
        are_hosts_unknown: report.hosts_unknown.is_some(),
        notes: Vec::new(),
    }
}

fn converged(report: &ClusterStatus) -> usize {
    let has_it = |host: &&HostReport| host.state == HostState::Converged;
    report.hosts.iter().filter(has_it).count()
}

/// Returns the steps from git to the hosts.
fn delivery_steps(report: &ClusterStatus) -> [DeliveryStep; 4] {
    let or_none = |commit: &Option<Revision>| {
        commit
            .as_ref()
            .map(|commit| format!("{commit:.12}"))
            .unwrap_or_default()
    };
    let at = |time: Option<Timestamp>| time.map(utc).unwrap_or_default();
    // The newest commit may be one that the stage holds back, and so be later than the sync's target.
    let newest = report
        .held_back
        .last()
        .map(|it| short_version(it.commit.as_str()));
    let target = newest.unwrap_or(or_none(&report.target));
    let commit = or_none(&report.commit);
    let is_deployed = report.commit.is_some() && (target == commit || report.behind == Some(0));

    let planned = match report.state {
        Condition::Blocked | Condition::Stalled => (BAD, "blocked"),
        _ if target.is_empty() => (PLAIN, "no commit fetched yet"),
        _ if !report.held_back.is_empty() => (WAIT, "held back by its stage"),
        _ if is_deployed => (GOOD, "nothing to deploy"),
        Condition::Stopped => (WAIT, "blocked by ALL STOP"),
        _ => (WAIT, "waiting for a sync"),
    };

    let applied = match (report.state, &report.commit) {
        (Condition::Applying, _) => (WAIT, "a sync is incomplete".to_owned()),
        (_, None) => (PLAIN, "never synced".to_owned()),
        (Condition::Unhealthy, _) => (BAD, "unhealthy".to_owned()),
        (_, Some(_)) if report.drift.is_found() => (WAIT, "drifted".to_owned()),
        (_, Some(_)) => match report.behind {
            None | Some(0) => (GOOD, "deployed".to_owned()),
            Some(behind) => (WAIT, format!("{} behind", counted(behind, "commit"))),
        },
    };

    let all = report.hosts.len();
    let converged = converged(report);
    let hosts = match (report.state, all, report.missing.len()) {
        _ if report.holds.iter().any(|hold| hold.kind == "hosts") => (WAIT, "deploys on hold".to_owned()),
        (Condition::Stopped, ..) => (BAD, "deploys on hold".to_owned()),
        _ if report.hosts_unknown.is_some() => (BAD, "unknown".to_owned()),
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
    let seen = match &report.branch {
        Some(branch) => (seen, format!("branch {}", printable(branch))),
        None => (seen, "newest commit".to_owned()),
    };
    let version = match report.version.as_deref() {
        Some(version) if converged > 0 && converged == all => shown_version(version),
        _ => String::new(),
    };
    [
        step("Git", seen, target.clone(), at(report.times.seen), "/history"),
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
            report.times.deployed.clone().unwrap_or_default(),
            "/drift",
        ),
        step("Hosts", hosts, version, at(report.times.converged), "/hosts"),
    ]
}

/// Returns the buttons that are useful in the cluster's state: safe steps first, and then an override.
async fn buttons(context: &RequestContext, caller: &Caller, report: &ClusterStatus) -> Vec<Button> {
    let form =
        |name| ActionForm::named(name).map(|form| Button::new(form.title, form.address, form.kind.role()));

    let mut buttons = Vec::new();
    match report.state {
        // Each hold has a button of its own.
        Condition::Stopped | Condition::Applying => {}
        Condition::Pending if report.sync.reason == Some(SyncReason::Waiting) => {
            buttons.extend(form("pause"))
        }
        Condition::Paused | Condition::Blocked | Condition::Stalled | Condition::Pending => {
            // There is a sync button only if a plan shows that the sync would be accepted, if necessary with
            // overrides.
            let sync = review(context, caller, Role::Operator, ClusterQuery::plan(None))
                .await
                .map(|review| review.sync_button());
            if sync.as_ref().is_none_or(|sync| sync.is_override) {
                buttons.push(Button::new("Review the plan", "/plan", Role::Viewer));
            }
            buttons.extend(sync);
            if report.state != Condition::Paused {
                buttons.extend(form("pause"));
            }
        }
        Condition::Unhealthy => buttons.extend(form("rollback")),
        Condition::Drifted => {
            let repair = review(context, caller, Role::Admin, ClusterQuery::Drift(None)).await;
            buttons.push(Button::new("Review the drift", "/drift", Role::Viewer));
            buttons.extend(repair.and_then(|review| review.heal_button()));
            buttons.extend(form("pause"));
        }
        _ => buttons.extend(form("pause")),
    }

    // A standby cannot see whether the leader is working on a pending commit.
    let may_be_running = report.busy.is_some()
        || report.state == Condition::Applying
        || (report.state == Condition::Pending && !report.is_leader);
    if may_be_running {
        buttons.extend(form("abort"));
    }
    buttons
}

/// Returns the action of a plan, if it would be accepted and the caller has the role to use it.
async fn review(
    context: &RequestContext,
    caller: &Caller,
    role: Role,
    query: ClusterQuery,
) -> Option<Review> {
    // A plan is expensive, so it is not made for a button that would be hidden.
    if !may(context, caller, role) {
        return None;
    }
    let answer = read_optional(context, query).await?;
    Review::of_answer(&answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(snapshot: &Snapshot) -> String {
        let page = page(Frame::bare("x"), snapshot, Vec::new());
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
        let mut snapshot = Snapshot::default();
        snapshot.outage = Some(evil.to_owned());
        snapshot.report.sentence = evil.to_owned();
        snapshot.report.blockers = vec![evil.to_owned()];
        snapshot.report.contested = vec![evil.to_owned()];
        snapshot.report.hosts = vec![
            host("a", false, None),
            host("b", true, None),
            host(evil, true, Some(evil)),
        ];
        let page = rendered(&snapshot);
        assert!(!page.contains("<script>") && !page.contains("\"'"), "{page}");
        assert!(page.matches("alert(1)").count() >= 6);
        let place = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text}: {page}"));
        assert!(place("failed") < place("behind") && place("behind") < place(">converged<"));
    }

    #[test]
    fn the_headline_is_one_short_sentence() {
        let split = |sentence: &str| {
            let mut report = Snapshot::default().report;
            report.sentence = sentence.to_owned();
            let (headline, details) = headline(&report);
            format!("{headline} | {details}")
        };
        let sentences = [
            "Converged: 2 of 2 hosts at 0defaced0def. More.",
            "ALL STOP, by ada since noon: disk full. `treekeeper resume` lifts the stop.",
            "0defaced0def is not deployed: the plan deletes 97% of /jobs (30 of 31 znodes); the limit is 30%.",
        ];
        insta::assert_snapshot!(sentences.map(split).join("\n"), @"
        Converged: 2 of 2 hosts at 0defaced0def. | More.
        ALL STOP: deploys and syncs are blocked. | Stopped by ada since noon: disk full. `treekeeper resume` lifts the stop.
        0defaced0def is not deployed. | The plan deletes 97% of /jobs (30 of 31 znodes); the limit is 30%.
        ");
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
        let mut snapshot = Snapshot::default();
        let host = |number| host(&format!("web-{number}"), false, None);
        snapshot.report.hosts = (0..5_000).map(host).collect();
        snapshot.report.blockers = vec!["a reason".to_owned(); 25];
        let page = rendered(&snapshot);
        assert!(page.contains("and 15 more"));
        assert!(page.contains("5000") && page.len() < 40_000, "{}", page.len());
    }
}
