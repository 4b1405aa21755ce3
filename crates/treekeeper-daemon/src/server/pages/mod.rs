//! The dashboard: pages that work without scripts, each an HTML rendering of an API response.
//!
//! All text on the pages is untrusted. Templates escape markup, and [`shown`] writes invisible and reordering
//! characters as code points.

pub(super) mod activity;
mod card;
mod changes;
pub(super) mod choice;
mod code;
mod commit;
pub(super) mod fleet;
pub(super) mod fleet_commit;
pub(super) mod form;
pub(super) mod forms;
pub(super) mod history;
pub(super) mod hosts;
mod incident;
mod offers;
pub(super) mod overview;
mod pipeline;
pub(super) mod plan;
mod reads;
pub(super) mod refresh;
pub(super) mod refused;
mod search;
mod sentences;
mod side_tree;
mod solr;
mod steps;
mod timeline;
pub(super) mod tree;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use askama::Template;
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};
use treekeeper_model::code::Code;
use treekeeper_model::{CommandLine, Phrase, printable, unprintable, with_hidden};
use treekeeper_report::hint::Invocation;
use treekeeper_status::drift::{Drift, UnknownDrift};
use treekeeper_status::{ClusterStatus, HealthReason, HealthState, Kind, State, SyncState};
use treekeeper_sync::action::{ActionKind, Role};
use treekeeper_sync::operation::Timestamp;

pub(crate) use self::sentences::Part;
use super::form::address;
use super::prefix::Prefix;
use super::{RequestContext, assets};

/// Rows of a list on one page.
const ROWS_MAX: usize = 200;

/// The colour classes; each also has a symbol for colour-blind readers.
const GOOD: &str = "good";
const WAIT: &str = "wait";
const BAD: &str = "bad";
const PLAIN: &str = "plain";

/// The layout around a page's content: title, header and navigation.
#[derive(Default)]
pub(crate) struct Frame {
    pub(crate) title: String,
    /// The address of the part of the dashboard that the page belongs to.
    pub(crate) part: &'static str,
    pub(crate) cluster: String,
    /// The name and role of the signed-in user, if any.
    pub(crate) caller: Option<(String, Role)>,
    pub(crate) word: &'static str,
    pub(crate) tone: &'static str,
    /// The sync status and the health, each with its label and its color.
    pub(crate) tags: Vec<Tag>,
    invocation: Invocation,
    prefix: Prefix,
    /// The names of the known commits in sentences, by id.
    commit_names: BTreeMap<String, String>,
    pub(crate) is_stopped: bool,
    /// Whether the header has the stop button; without a sign-in, its form explains how to get one.
    pub(crate) may_stop: bool,
    /// Whether the daemon has several clusters.
    pub(crate) has_fleet: bool,
    /// Whether the cluster has agents, or may have.
    pub(crate) has_hosts: bool,
    /// Whether the daemon withholds the data of znodes until it has tokens.
    pub(crate) shows_only_status: bool,
    pub(crate) renewal: Renewal,
    /// The path and the query of the page.
    address: String,
    /// Whether the page's content may be older than an outage, so that none of it may look well.
    pub(crate) is_stale: bool,
    /// Why the branch may have newer commits than the page knows.
    pub(crate) git_failure: Option<Phrase>,
    /// Why the daemon still uses an older configuration or older credentials.
    pub(crate) reload_failures: Vec<String>,
    /// The generation of the published state; the page's content is at least this new.
    pub(crate) generation: u64,
}

/// How an open page stays current.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) enum Renewal {
    /// The page says nothing about a cluster.
    #[default]
    Never,
    /// The page asks for itself on news.
    OnNews,
    /// The page also asks every few seconds, because no news would announce its next change.
    Polled,
    /// The content stays, and the header follows the page at `source`. If that has another digest in `shown`, the
    /// content is out of date.
    Kept { source: String, shown: String },
}

/// The parts of the dashboard: address and name.
const PARTS: [(&str, &str); 6] = [
    ("/", "Overview"),
    ("/plan", "Plan"),
    ("/tree", "Tree"),
    ("/hosts", "Hosts"),
    ("/history", "History"),
    ("/activity", "Activity"),
];

impl Frame {
    /// Returns the header and navigation of a page whose reads have ended; `part` is the path of its navigation entry.
    fn new(context: &RequestContext, part: &'static str, title: impl Into<String>) -> Frame {
        let report = &context.handle.snapshot().report;
        let state = report.state();
        let is_stopped = report.has(Kind::Stopped);
        // Only a page about a single cluster shows a cluster's name and state in its header.
        let is_of_one = context.is_chosen && part != "/fleet";

        Frame {
            title: title.into(),
            part,
            has_hosts: has_hosts(report) || context.handle.requires_hosts(),
            has_fleet: !context.fleet.sources.is_empty() || !is_of_one,
            cluster: if is_of_one {
                context.cluster.name.clone()
            } else {
                String::new()
            },
            caller: context
                .caller
                .holder
                .as_ref()
                .map(|holder| (holder.name.clone(), holder.role)),
            word: if is_of_one { state.into_str() } else { "" },
            tone: tone(report),
            tags: tags(report).into(),
            invocation: context.invocation(),
            prefix: context.prefix.clone(),
            commit_names: BTreeMap::new(),
            is_stopped,
            // On a stopped cluster, the button resumes it. A visitor who is not signed in sees the button
            // too, and its form explains how to sign in.
            may_stop: context.caller.holder.as_ref().is_none_or(|holder| {
                holder.role
                    >= if is_stopped && is_of_one {
                        ActionKind::Resume.role()
                    } else {
                        ActionKind::Stop.role()
                    }
            }),
            shows_only_status: context.shows_only_status(),
            renewal: if context.is_outdated.load(Ordering::Relaxed) {
                Renewal::Polled
            } else {
                Renewal::OnNews
            },
            address: context.target.clone(),
            is_stale: is_of_one && report.has(Kind::Unreachable),
            git_failure: report.fetch_failure(),
            reload_failures: reload_failures(context),
            generation: context.caller.generation,
        }
    }

    /// Returns a frame that reveals nothing about the cluster.
    pub(super) fn bare(prefix: &Prefix, title: &str) -> Frame {
        Frame {
            title: title.to_owned(),
            tone: PLAIN,
            prefix: prefix.clone(),
            has_hosts: true,
            ..Frame::default()
        }
    }

    /// Returns the address of a route, below the prefixes of the request.
    pub(crate) fn link(&self, address: impl AsRef<str>) -> String {
        self.prefix.link(address.as_ref())
    }

    /// Returns a command with the options that its reader needs.
    pub(crate) fn command(&self, command: &CommandLine) -> String {
        self.invocation.command(command).to_string()
    }

    /// Like [`Frame::command`], for fixed words and the argument after them, if it is not empty.
    pub(crate) fn command_with(&self, words: &'static str, argument: impl ToString) -> String {
        let argument = Some(argument.to_string()).filter(|argument| !argument.is_empty());
        self.command(&CommandLine::new(words).with_all(argument))
    }

    /// Returns whether the whole page is replaced when it is renewed.
    pub(crate) fn is_live(&self) -> bool {
        matches!(self.renewal, Renewal::OnNews | Renewal::Polled)
    }

    /// Returns the address that fetches the branch, and then returns to this page.
    pub(crate) fn refresh(&self) -> String {
        address("/refresh", &[("next", &self.address)])
    }

    /// Makes the page ask for itself every few seconds.
    fn poll(&mut self) {
        self.renewal = Renewal::Polled;
    }

    /// Marks a page whose read has failed. That can be the first sign of an outage, which the header does not have yet.
    fn mark_unread(&mut self) {
        self.poll();
        self.is_stale = true;
        if self.tone == GOOD && !self.word.is_empty() {
            self.word = State::Unknown.into_str();
            self.tone = PLAIN;
        }
        self.tags.retain(|(_, _, tone)| *tone != GOOD);
    }

    pub(crate) fn parts(&self) -> impl Iterator<Item = &'static (&'static str, &'static str)> {
        PARTS
            .iter()
            .filter(|(address, _)| *address != "/hosts" || self.has_hosts || self.part == "/hosts")
    }

    pub(crate) fn style(&self) -> String {
        assets::STYLE.address()
    }

    pub(crate) fn scripts(&self) -> [String; 2] {
        [assets::PAGE_SCRIPT.address(), assets::LIVE_SCRIPT.address()]
    }

    pub(crate) fn icon(&self) -> String {
        assets::ICON.address()
    }
}

/// A label, its word, and the word's color.
pub(crate) type Tag = (&'static str, &'static str, &'static str);

/// Returns the tags of both parts of a status.
fn tags(status: &ClusterStatus) -> [Tag; 2] {
    let sync = status.sync();
    let health = status.health();
    let (sync_word, of_sync) = match sync.status {
        // The branch may have moved.
        SyncState::Synced if status.fetch_failure().is_some() => ("git is down", WAIT),
        SyncState::Synced => (sync.status.into_str(), GOOD),
        SyncState::OutOfSync => (sync.status.into_str(), WAIT),
        SyncState::Unknown => (sync.status.into_str(), PLAIN),
    };
    let of_health = match health.status {
        HealthState::Healthy => GOOD,
        HealthState::Progressing => WAIT,
        HealthState::Suspended if health.reason == Some(HealthReason::Paused) => WAIT,
        HealthState::Degraded
            if health.reason == Some(HealthReason::RolledBack) && status.has_recovered() =>
        {
            WAIT
        }
        HealthState::Suspended | HealthState::Degraded => BAD,
        HealthState::Unknown => PLAIN,
    };
    [
        ("sync", sync_word, of_sync),
        ("health", health.status.into_str(), of_health),
    ]
}

/// Returns whether any host is online, in the roster, awaited or unknown.
fn has_hosts(status: &ClusterStatus) -> bool {
    let Some(reading) = status.reading() else {
        return true;
    };

    let host_records = reading.cluster().host_records.as_ref();
    let has_roster = host_records
        .is_some_and(|host_records| !host_records.roster.known().is_ok_and(|roster| roster.is_empty()));
    has_roster
        || !status.hosts().is_empty()
        || !status.missing().is_empty()
        || status.hosts_unknown().is_some()
        || status.codes().contains(&Code::MISSING_HOSTS)
}

/// Returns the color of a cluster. Red is for one that has failed, is stopped or cannot be read.
fn tone(status: &ClusterStatus) -> &'static str {
    // A comparison also fails if git is down, which says nothing about the cluster.
    let is_tree_unread =
        matches!(status.drift(), Drift::Unknown(UnknownDrift::Failed(_))) && !status.has(Kind::GitDown);
    let is_unread = is_tree_unread || status.has(Kind::UnreadRecord) || status.has(Kind::Broken);
    if is_unread || status.has(Kind::SearchFails) {
        return BAD;
    }

    match status.state() {
        State::Failed if status.has_recovered() && status.failed_tree().is_none() => WAIT,
        State::Unreachable | State::Stopped | State::Failed => BAD,
        State::Ok if status.problems().is_empty() => GOOD,
        _ => WAIT,
    }
}

/// Returns the color of a line of a plan, by its sign.
pub(crate) fn line_tone(line: &str) -> &'static str {
    match line.trim_start().get(..2) {
        Some("+ ") => GOOD,
        Some("- ") => BAD,
        Some("~ ") => WAIT,
        _ => PLAIN,
    }
}

/// Formats a time for display. With scripts, the page shows an age, and this text is its tooltip.
pub(crate) fn time(at: impl AsRef<str>) -> String {
    let at = at.as_ref();
    at.parse::<Timestamp>().map_or_else(
        |_| at.to_owned(),
        |time| time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
    )
}

/// Returns the failed reloads to an admin of all stages. They can mean that a revoked token still works.
fn reload_failures(context: &RequestContext) -> Vec<String> {
    if !may(context, Role::Admin) || !context.fleet.hidden().is_empty() {
        return Vec::new();
    }
    let failures = context.server_config.borrow().reload_failures.clone();
    failures.into_iter().flatten().collect()
}

/// Returns whether the caller has a role.
fn may(context: &RequestContext, role: Role) -> bool {
    context.require(role).is_ok()
}

/// Renders a page as a response.
pub(crate) fn show(status: StatusCode, page: &impl Template) -> Response {
    match page.render() {
        Ok(page) => (status, Html(shown(&page).into_owned())).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Returns a page with its invisible characters written as code points.
fn shown(page: &str) -> Cow<'_, str> {
    let is_hidden = |character: char| character != '\n' && unprintable(character);
    if !page.contains(is_hidden) {
        return Cow::Borrowed(page);
    }
    let mut text = String::with_capacity(page.len() + 64);
    for (character, is_hidden) in with_hidden(page) {
        if is_hidden && character != '\n' {
            text.push_str(&printable(&character.to_string()))
        } else {
            text.push(character)
        }
    }
    Cow::Owned(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_displayed_in_utc() {
        assert_eq!(time("2026-01-05T11:00:00+02:00"), "2026-01-05 09:00:00 UTC");
        assert_eq!(time("whenever"), "whenever");
    }

    #[test]
    fn invisible_characters_are_escaped_on_pages() {
        assert_eq!(shown("<p>a\n</p>"), "<p>a\n</p>");
        assert_eq!(
            shown("a\u{202e}b\u{200b}\u{1b}\t"),
            "a\\u{202e}b\\u{200b}\\u{1b}\\t"
        );
    }
}
