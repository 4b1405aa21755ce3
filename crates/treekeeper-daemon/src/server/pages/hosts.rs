//! The hosts page, which lists the hosts that need attention first.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use axum::extract::Query;
use axum::http::StatusCode;
use serde::Deserialize;
use strum::VariantArray;
use treekeeper_app::service::{Answer, Query as ClusterQuery};
use treekeeper_model::{Phrase, SpanKind, phrase, short_version};
use treekeeper_report::hosts::{HostRow, HostsReport};
use treekeeper_status::hosts::HostState;
use treekeeper_sync::operation::Timestamp;

use super::reads::read;
use super::{BAD, Frame, GOOD, ROWS_MAX, WAIT, show};
use crate::server::Context;
use crate::server::answer::Handled;
use crate::server::form::address;

/// The query parameters that filter the hosts.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct HostFilter {
    state: String,
    role: String,
    /// A part of the host's name, in any case.
    name: String,
    from: usize,
}

impl HostFilter {
    fn admits(&self, host: &HostRow) -> bool {
        (self.state.is_empty() || host.state.into_str() == self.state)
            && (self.role.is_empty() || host.role.as_ref() == Some(&self.role))
            && host
                .name
                .to_lowercase()
                .contains(&self.name.trim().to_lowercase())
    }

    /// Returns the address of the same search for this state, from this row on.
    fn address(&self, state: &str, from: &str) -> String {
        address(
            "/hosts",
            &[
                ("state", state),
                ("role", &self.role),
                ("name", &self.name),
                ("from", from),
            ],
        )
    }
}

/// The page at `/hosts`.
#[derive(Template)]
#[template(path = "hosts.html")]
struct HostsPage {
    frame: Frame,
    sentence: String,
    rollout: Option<String>,
    version: String,
    /// The filters: each host state, its count, its link, and whether it is selected.
    states: Vec<(&'static str, usize, String, bool)>,
    /// The roles that hosts have.
    roles: BTreeSet<String>,
    asked: HostFilter,
    /// The address that shows all states.
    all_states: String,
    /// Whether the cluster is known to have no hosts.
    is_empty: bool,
    /// The number of known hosts, including drained hosts that are offline.
    all: usize,
    /// The number of hosts that should converge.
    total: usize,
    converged: usize,
    rows: Vec<Row>,
    /// The number of omitted hosts, and the link to them.
    more: Option<(usize, String)>,
}

struct Row {
    name: String,
    role: String,
    version: String,
    /// When the host's agent last started or deployed, or was last seen if it is missing.
    last: String,
    tone: &'static str,
    word: &'static str,
    /// The details of the state, such as its start or its reason.
    detail: Phrase,
    error: String,
}

impl Row {
    /// Returns the table row of a host. A failed deploy is shown in preference to a failed repair.
    fn new(host: &HostRow, last_seen: Option<&Timestamp>) -> Row {
        let absence = (host.state == HostState::Missing).then(|| since(&host.absence, last_seen));
        let drained = host.drained.as_ref().map(|drained| format!("drained {drained}"));
        let details: Vec<Phrase> = host
            .distance()
            .into_iter()
            .chain(drained)
            .map(Phrase::from)
            .chain(absence)
            .collect();
        let repair = host
            .repair_error
            .as_ref()
            .map(|why| format!("cannot repair its files: {why}"));

        Row {
            name: host.name.clone(),
            role: host.role.clone().unwrap_or_default(),
            version: host.version.as_deref().map(shown_version).unwrap_or_default(),
            last: last_seen
                .map(ToString::to_string)
                .or(host.last.clone())
                .unwrap_or_default(),
            tone: tone(host.state),
            word: host.state.into_str(),
            detail: Phrase::joined(&details, "; "),
            error: host.error.clone().or(repair).unwrap_or_default(),
        }
    }
}

/// Returns a host's version for display.
fn shown_version(version: &str) -> String {
    match version {
        // The host has never deployed.
        "None" => "none".to_owned(),
        _ => short_version(version),
    }
}

/// Returns the description of a host's absence without the leading word "missing". The roster's time is replaced if
/// this daemon has seen the host go.
pub(super) fn since(absence: &Phrase, last_seen: Option<&Timestamp>) -> Phrase {
    absence.replacing(|text, kind| match (text.strip_prefix("missing"), last_seen) {
        (Some(_), Some(_)) => Some("last seen at ".into()),
        (Some(rest), None) => Some(rest.trim_start_matches([',', ' ']).to_owned().into()),
        (None, Some(at)) if *kind == SpanKind::Time => Some(phrase!("{}", at)),
        (None, _) => None,
    })
}

pub(super) fn tone(state: HostState) -> &'static str {
    match state {
        HostState::Converged => GOOD,
        HostState::Missing | HostState::Failed | HostState::Unknown => BAD,
        HostState::Held | HostState::Waiting | HostState::Deploying | HostState::Behind => WAIT,
    }
}

/// Returns the sort key of a host state: healthier hosts come later.
pub(super) fn rank(state: HostState) -> u8 {
    match state {
        HostState::Failed => 0,
        HostState::Missing | HostState::Unknown => 1,
        HostState::Behind | HostState::Held => 2,
        HostState::Waiting | HostState::Deploying => 3,
        HostState::Converged => 4,
    }
}

/// Returns the page of the hosts.
pub(crate) async fn hosts(context: Context, Query(filter): Query<HostFilter>) -> Handled {
    let answer = read(&context, ClusterQuery::Hosts).await?;
    let Answer::Hosts(report) = &*answer else {
        unreachable!("hosts answer a question about them");
    };
    let frame = Frame::new(&context, "/hosts", "Hosts");
    let page = page(frame, report, &filter, &context.handle.snapshot().last_seen);
    Ok(show(StatusCode::OK, &page))
}

/// Returns one page of the hosts that match the filter; its totals count all hosts.
fn page(
    frame: Frame,
    report: &HostsReport,
    filter: &HostFilter,
    last_seen: &BTreeMap<String, Timestamp>,
) -> HostsPage {
    let mut hosts: Vec<&HostRow> = report.hosts.iter().collect();
    hosts.sort_by_key(|host| rank(host.state));

    let count = |state: HostState| hosts.iter().filter(|host| host.state == state).count();
    let mut states: Vec<_> = HostState::VARIANTS
        .iter()
        .copied()
        .map(|state| (state.into_str(), count(state)))
        .filter(|(_, count)| *count > 0)
        .map(|(word, count)| (word, count, filter.address(word, ""), word == filter.state))
        .collect();
    // Filter links are useless if all hosts have the same state and no state is selected.
    if states.len() < 2 && filter.state.is_empty() {
        states.clear();
    }

    let all = hosts.len();
    let converged = count(HostState::Converged);

    hosts.retain(|host| filter.admits(host));
    let next = filter.from.saturating_add(ROWS_MAX);
    let left_out = hosts.len().saturating_sub(next);
    let shown = hosts.iter().skip(filter.from).take(ROWS_MAX);

    HostsPage {
        frame,
        sentence: report.sentence(),
        rollout: report
            .rollout
            .as_ref()
            .map(|rollout| rollout.text(Timestamp::now())),
        // During a stop or a pause, the hosts have no target version.
        version: report
            .version
            .clone()
            .filter(|version| !matches!(&version[..], "None" | "False"))
            .unwrap_or_default(),
        states,
        roles: report.hosts.iter().filter_map(|host| host.role.clone()).collect(),
        asked: filter.clone(),
        all_states: filter.address("", ""),
        is_empty: all == 0 && report.hosts_unknown.is_none(),
        all,
        total: report.total,
        converged,
        rows: shown
            .map(|host| Row::new(host, last_seen.get(&host.name)))
            .collect(),
        more: (left_out > 0).then(|| (left_out, filter.address(&filter.state, &next.to_string()))),
    }
}
