//! The activity page: the audit log and this replica's recent events, newest first.

use std::time::Duration;

use askama::Template;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use treekeeper_app::service::{Answer, Query as ClusterQuery};
use treekeeper_model::Phrase;
use treekeeper_report::activity::{Activity, ActivityKind};
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::ActionState;

use super::reads::read;
use super::{BAD, Frame, GOOD, PLAIN, WAIT, show};
use crate::server::form::address;
use crate::server::{Context, RequestContext};

/// Activities on one page.
const ROWS_MAX: usize = 100;
/// How long the page waits for the audit log: the rest of the page also works without ZooKeeper.
const AUDIT_READ_MAX: Duration = Duration::from_secs(3);

/// The query parameters of the activity page.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ActivityParams {
    kind: String,
    /// Shows only the activities before this id.
    before: Option<u64>,
    /// The offset into the audit log.
    from: usize,
}

/// The page at `/activity`.
#[derive(Template)]
#[template(path = "activity.html")]
struct ActivityPage {
    frame: Frame,
    /// The filters: each kind, its count, its link, and whether it is selected.
    kinds: Vec<(&'static str, usize, String, bool)>,
    /// Whether all kinds are shown.
    is_all: bool,
    rows: Vec<Row>,
    /// The link to older activities.
    older: String,
    audit: Audit,
}

/// A page of the audit log.
#[derive(Default)]
struct Audit {
    rows: Vec<Row>,
    /// The error, if the log or a part of it cannot be read.
    fault: String,
    /// The number of older entries, and the link to them.
    more: Option<(usize, String)>,
}

/// An activity as a line.
pub(super) struct Row {
    pub(super) at: String,
    pub(super) tone: &'static str,
    pub(super) word: &'static str,
    pub(super) text: Phrase,
    pub(super) by: String,
}

impl Row {
    pub(super) fn new(activity: &Activity) -> Row {
        Row {
            at: activity.at.clone(),
            tone: match activity.kind {
                ActivityKind::Sync | ActivityKind::Heal => GOOD,
                ActivityKind::Drift if activity.is_resolved => GOOD,
                ActivityKind::Refusal | ActivityKind::Drift => WAIT,
                ActivityKind::Failure => BAD,
                _ => PLAIN,
            },
            word: label(activity.kind),
            text: activity.text.clone(),
            by: activity.by.clone().unwrap_or_default(),
        }
    }

    fn of_action(entry: &AuditEntry) -> Row {
        Row {
            at: entry.at.clone(),
            tone: match entry.state {
                ActionState::Succeeded => GOOD,
                ActionState::Pending => WAIT,
                ActionState::Refused | ActionState::Failed | ActionState::Unknown => BAD,
            },
            word: entry.state.into_str(),
            text: entry.sentence(),
            by: format!("{}, action {}", entry.by, entry.id),
        }
    }
}

/// Returns the manual's word for a kind; the API calls an action an order.
fn label(kind: ActivityKind) -> &'static str {
    if kind == ActivityKind::Order {
        "action"
    } else {
        kind.into_str()
    }
}

/// Returns one page of the audit log, or the reason why it cannot be read.
async fn audit(context: &RequestContext, from: usize) -> Audit {
    let failed = |why: &str| Audit {
        fault: format!("The audit log cannot be read: {why}."),
        ..Audit::default()
    };
    let answer = match tokio::time::timeout(AUDIT_READ_MAX, read(context, ClusterQuery::Audit)).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(problem)) => return failed(problem.message()),
        Err(_) => return failed("ZooKeeper is not responding"),
    };
    let Answer::Audit(log) = &*answer else {
        unreachable!("the log answers a question about it");
    };

    let next = from.saturating_add(ROWS_MAX);
    let left_out = log.entries.len().saturating_sub(next);
    Audit {
        rows: log
            .entries
            .iter()
            .skip(from)
            .take(ROWS_MAX)
            .map(Row::of_action)
            .collect(),
        fault: log.fault().unwrap_or_default(),
        more: (left_out > 0).then(|| (left_out, address("/activity", &[("from", &next.to_string())]))),
    }
}

/// Returns the page of the activities.
pub(crate) async fn activity(context: Context, Query(params): Query<ActivityParams>) -> Response {
    let audit = audit(&context, params.from).await;
    let mut activities = context.handle.activity().activities;

    // Count before filtering, so that every kind keeps its filter link.
    // Each link has a label, a count, an address, and whether it is selected.
    let mut kinds: Vec<(&'static str, usize, String, bool)> = Vec::new();
    for activity in &activities {
        let kind = activity.kind.into_str();
        let word = label(activity.kind);
        match kinds.iter_mut().find(|(known, ..)| *known == word) {
            Some((_, count, ..)) => *count += 1,
            None => kinds.push((
                word,
                1,
                address("/activity", &[("kind", kind)]),
                kind == params.kind,
            )),
        }
    }
    kinds.sort_by_key(|(word, ..)| *word);

    activities.retain(|activity| params.kind.is_empty() || activity.kind.into_str() == params.kind);
    activities.retain(|activity| params.before.is_none_or(|before| activity.id < before));
    let shown: Vec<&Activity> = activities.iter().rev().take(ROWS_MAX).collect();
    let older = if activities.len() > shown.len()
        && let Some(last) = shown.last()
    {
        let before = last.id.to_string();
        address("/activity", &[("kind", &params.kind), ("before", &before)])
    } else {
        String::new()
    };

    let mut frame = Frame::new(&context, "/activity", "Activity");
    if audit.rows.is_empty() && !audit.fault.is_empty() {
        frame.poll();
    }
    show(
        StatusCode::OK,
        &ActivityPage {
            frame,
            kinds,
            is_all: params.kind.is_empty(),
            rows: shown.into_iter().map(Row::new).collect(),
            older,
            audit,
        },
    )
}
