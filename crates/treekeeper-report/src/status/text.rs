//! The text of `status`: what has happened, the next steps, and then the details.

use jiff::{SignedDuration, Timestamp};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Phrase, SpanKind, counted, phrase};
use treekeeper_status::{ClusterStatus, StatusRow, StatusRows, Topic};
use treekeeper_sync::action::Step;

use super::commit_rows::{branch_row, deployed_row};
use super::condensed;
use crate::age;
use crate::cluster::reading::{Row, Rows, reading_rows};
use crate::hint::Invocation;

/// The most owed reindexes that the text names.
const REINDEXES_SHOWN_MAX: usize = 5;
/// The age from which a daemon's reading is stale.
const STALE_AFTER: SignedDuration = SignedDuration::from_mins(2);
/// The width of the column of labels.
const LABEL_WIDTH: usize = 10;

/// Returns the status as text; safe to print.
pub fn status_text(
    status: &ClusterStatus,
    subjects: &Subjects,
    reader: &Invocation,
    rows: Rows,
    now: Timestamp,
) -> String {
    let StatusRows {
        headline,
        rows: facts,
    } = status.rows();
    let is_in_headline = |fact: &StatusRow| {
        let is_lift_shown = |lift: &Step| {
            status
                .decision()
                .iter()
                .any(|step| step.command() == lift.command())
        };
        fact.is_cause && headline.has_cause && fact.lift.as_ref().is_none_or(is_lift_shown)
    };
    let lines_of = |is_wanted: fn(Topic) -> bool| {
        let wanted = facts.iter().filter(|fact| is_wanted(fact.topic));
        let shown = wanted.filter(|fact| rows == Rows::All || !is_in_headline(fact));
        Vec::from_iter(shown.flat_map(|fact| fact_lines(fact, status, reader, rows, now)))
    };

    // Failures and holds are listed before the next steps.
    let mut lines = vec![("state", status.state().into_str().into())];
    lines.extend(
        status
            .failure_lines(subjects)
            .into_iter()
            .map(|line| ("failed", line.into())),
    );
    lines.extend(lines_of(|topic| topic == Topic::Failure));
    lines.extend(reindex_lines(status, subjects, rows, now));
    lines.extend(lines_of(|topic| matches!(topic, Topic::Hold | Topic::Daemon)));
    lines.extend(step_lines(status, subjects, reader, rows));

    if rows == Rows::All {
        lines.extend(part_lines(status));
    }
    lines.extend(lines_of(|topic| {
        !matches!(topic, Topic::Failure | Topic::Hold | Topic::Daemon)
    }));
    if let Some(reading) = status.reading() {
        let deployed = status
            .known
            .state()
            .and_then(|state| deployed_row(state, subjects, rows, now));
        let branch = branch_row(status, subjects, rows, now);
        let quoted_error = if rows == Rows::All {
            None
        } else {
            status.quoted_host_error()
        };
        lines.extend(reading_rows(reading, deployed, branch, quoted_error, rows, now));
    }
    let busy = status.known.daemon.busy.iter();
    lines.extend(busy.map(|busy| ("busy", phrase!("{} since {}", busy.work, busy.since))));

    let shown = |text: &Phrase| match rows {
        // With `--fetch`, the error of the fetch is shown in full.
        Rows::Notable if !status.known.git.is_missed => condensed(&text.printable()),
        _ => text.printable(),
    };
    let mut text = format!("{}\n", shown(&headline.sentence));
    text.extend(lines.iter().map(|(name, line)| row(name, &shown(line))));
    text
}

/// Returns the line of a row, with the command that lifts a hold, and with `-v` its details.
fn fact_lines(
    fact: &StatusRow,
    status: &ClusterStatus,
    reader: &Invocation,
    rows: Rows,
    now: Timestamp,
) -> Vec<Row> {
    let mut text = if fact.topic == Topic::Aged {
        with_ages(&fact.text, now)
    } else {
        fact.text.clone()
    };
    if let Some((lift, command)) = fact.lift.as_ref().and_then(|lift| Some((lift, lift.command()?))) {
        let keeps_failure = fact.label == "stopped" && status.failed_tree().is_some();
        text = text.words(if keeps_failure {
            "; lifting it leaves the failed commit live: "
        } else {
            "; to lift it: "
        });
        text = text.command(command).needing(lift.role().into_str());
    }

    let mut lines = vec![(fact.label, reader.complete(&text))];
    if rows == Rows::All {
        lines.extend(fact.details.iter().map(|line| (fact.label, line.clone().into())));
    }
    lines
}

/// Returns the rows with the sync status and the health. Other rows have the reasons.
fn part_lines(status: &ClusterStatus) -> [Row; 2] {
    let mut sync = status.sync();
    let is_unfetched = sync.reason.is_none() && status.known.git_at().is_none();
    sync.message = if is_unfetched {
        "with the deployed commit; newer commits are unknown"
    } else {
        ""
    }
    .into();

    let mut health = status.health();
    if health.reason.is_some() {
        health.message = Phrase::default();
    }
    [("sync", sync.text()), ("health", health.text())]
}

/// Returns a text with its times as ages, such as `17m ago`.
fn with_ages(text: &Phrase, now: Timestamp) -> Phrase {
    text.replacing(|text, kind| {
        let at: Timestamp = (*kind == SpanKind::Time).then(|| text.parse().ok())??;
        Some(format!("{} ago", age(at.as_millisecond(), now)).into())
    })
}

/// Returns a row for each owed reindex that is shown, and one that counts the others.
fn reindex_lines(status: &ClusterStatus, subjects: &Subjects, rows: Rows, now: Timestamp) -> Vec<Row> {
    let all = status.reindexes();
    let shown = match rows {
        Rows::Notable => all.len().min(REINDEXES_SHOWN_MAX),
        Rows::All => all.len(),
    };
    let mut lines = Vec::from_iter(
        all[..shown]
            .iter()
            .map(|it| ("reindex", subjects.added_to(&with_ages(&it.message, now)))),
    );
    if shown < all.len() {
        let others = counted(all.len() - shown, "other collection");
        lines.push(("reindex", phrase!("{}; -v shows all", others)));
    }
    lines
}

/// Returns a row for each step that is shown, and one that counts the others.
fn step_lines(status: &ClusterStatus, subjects: &Subjects, reader: &Invocation, rows: Rows) -> Vec<Row> {
    let all = status.steps();
    let shown = match rows {
        Rows::Notable => status.decision(),
        Rows::All => all.clone(),
    };
    let line = |step: &Step| ("next", reader.complete(&subjects.added_to(&step.phrase())));
    let mut lines = Vec::from_iter(shown.iter().map(line));

    if shown.len() < all.len() {
        let others = counted(all.len() - shown.len(), "other step");
        lines.push(("more", phrase!("{}; -v shows all", others)));
    }
    lines
}

/// Returns the rows that say when a daemon has made its observations; without `-v`, only for a stale reading.
pub fn time_rows(status: &ClusterStatus, rows: Rows, now: Timestamp) -> String {
    let Some(at) = status.observed_at() else {
        return String::new();
    };
    if rows == Rows::Notable {
        if status.known.outage.is_none() && now.duration_since(at) < STALE_AFTER {
            return String::new();
        }
        return row(
            "read at",
            &format!("{at:.0}, {} ago", age(at.as_millisecond(), now)),
        );
    }

    let zxid = status.reading().and_then(|reading| reading.zxid());
    let zxid = zxid.map(|zxid| format!(", transaction 0x{:x}", zxid.0));
    let drift = status
        .known
        .tree
        .compared_at
        .map(|at| row("read at", &format!("{at}, drift")));
    row("read at", &format!("{at}{}", zxid.unwrap_or_default())) + &drift.unwrap_or_default()
}

fn row(name: &str, value: &str) -> String {
    format!("{name:<LABEL_WIDTH$}{value}\n")
}
