//! The text of `status`: what has happened, the next steps, and then the details.

use jiff::{SignedDuration, Timestamp};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Phrase, counted, listed, phrase};
use treekeeper_promotion::VerdictState;
use treekeeper_status::{ClusterStatus, HealthReason, HoldRow, Kind, SyncReason};
use treekeeper_sync::action::Step;
use treekeeper_sync::gate::Blocker;

use super::commit_rows::{branch_row, deployed_row};
use super::quotations::Quotations;
use crate::age;
use crate::cluster::reading::{Row, Rows, reading_rows};
use crate::hint::Invocation;

/// The most contested znodes that the text names.
const CONTESTED_SHOWN_MAX: usize = 10;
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
    let mut lines = vec![("state", status.state().into_str().into())];
    if let Some((_, cause)) = status.failure() {
        let failed = status.failure_lines(subjects).into_iter();
        lines.extend(failed.map(|line| ("failed", line.into())));
        lines.push(("cause", cause));
    }
    lines.extend(reindex_lines(status, subjects, rows));
    lines.extend(hold_lines(status, reader, rows));
    lines.extend(
        status
            .daemon_note()
            .map(|note| ("daemon", reader.complete(&note))),
    );

    lines.extend(step_lines(status, subjects, reader, rows));

    // No row repeats the headline or the incident.
    let mut told = status.incident_messages();
    told.push(status.headline());
    let is_told = |message: &str| {
        told.iter()
            .any(|text| text.to_lowercase().contains(&message.to_lowercase()))
    };
    let mut sync = status.sync();
    if sync.reason.is_none() && status.known.git_at().is_none() {
        sync.message = "with the deployed commit; newer commits are unknown".into();
    }
    let health = status.health();
    // The holds and the hosts have rows of their own.
    let is_notable = [
        !matches!(
            sync.reason,
            None | Some(SyncReason::Pinned | SyncReason::Drifted | SyncReason::Incomparable)
        ) && !status.has(Kind::BlockedByStop),
        !matches!(
            health.reason,
            None | Some(
                HealthReason::Stopped
                    | HealthReason::Paused
                    | HealthReason::Converging
                    | HealthReason::Reindex
            )
        ),
    ];
    let parts = [
        ("sync", sync.status.into_str(), &sync.message),
        ("health", health.status.into_str(), &health.message),
    ];
    for ((name, word, message), is_notable) in parts.into_iter().zip(is_notable) {
        match (rows, is_told(message)) {
            (Rows::All, true) => lines.push((name, word.into())),
            (_, false) if rows == Rows::All || is_notable => {
                lines.push((name, phrase!("{}: {}", word, message)))
            }
            _ => {}
        }
    }

    if let Some(reading) = status.reading() {
        let state = reading.cluster().state.state();
        let deployed = state.and_then(|state| deployed_row(state, subjects, rows, now));
        let branch = branch_row(status, subjects, rows, now);
        let own = reading_rows(reading, deployed, branch, rows, now).into_iter();
        let is_repeat = |(name, text): &Row| ["reload", "drift"].contains(name) && is_told(text);
        lines.extend(own.filter(|row| rows == Rows::All || !is_repeat(row)));
    }
    for (name, text) in details(status, rows) {
        // Indented lines can be equal for two conflicts.
        let is_repeat = is_told(&text) || lines.iter().any(|(_, line)| line.contains(&*text));
        if text.starts_with(' ') || !is_repeat {
            lines.push((name, text));
        }
    }

    // A screen has each error of another program once, and abridged.
    let mut quotations = Quotations::default();
    let mut shown = |text: &Phrase| match rows {
        Rows::Notable => quotations.condense(&text.printable()),
        Rows::All => Some(text.printable()),
    };
    let mut text = format!("{}\n", shown(&status.headline()).unwrap_or_default());
    text.extend(
        lines
            .iter()
            .filter_map(|(name, line)| Some(row(name, &shown(line)?))),
    );
    text
}

/// Returns a row for each owed reindex that is shown, and one that counts the others.
fn reindex_lines(status: &ClusterStatus, subjects: &Subjects, rows: Rows) -> Vec<Row> {
    let all = status.reindexes();
    let shown = match rows {
        Rows::Notable => all.len().min(REINDEXES_SHOWN_MAX),
        Rows::All => all.len(),
    };
    let mut lines = Vec::from_iter(
        all[..shown]
            .iter()
            .map(|it| ("reindex", subjects.added_to(&it.message))),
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

/// Returns a row for each hold with the command that lifts it, unless the headline and the steps have all of that.
fn hold_lines(status: &ClusterStatus, reader: &Invocation, rows: Rows) -> Vec<Row> {
    let holds = status.hold_rows();
    if let ([only], Rows::Notable) = (&holds[..], rows) {
        let origin: &str = if only.author.is_some() {
            &only.origin
        } else {
            &only.scope
        };
        let is_in_headline = only.label == status.state().into_str() && status.headline().contains(origin);
        if is_in_headline
            && status
                .decision()
                .iter()
                .any(|step| step.command() == only.command)
        {
            return Vec::new();
        }
    }

    let line = |hold: &HoldRow| {
        let mut text = hold.text();
        if let Some(command) = &hold.command {
            let lift = if hold.kind == Kind::Stopped && status.failed_tree().is_some() {
                "; lifting it leaves the failed commit live: "
            } else {
                "; to lift it: "
            };
            text = text
                .words(lift)
                .command(command.clone())
                .needing(hold.role.into_str());
        }
        (hold.label, reader.complete(&text))
    };
    holds.iter().map(line).collect()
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

/// Returns the names and the texts of the last rows.
fn details(status: &ClusterStatus, shown: Rows) -> Vec<Row> {
    let known = &status.known;
    let verdict = status
        .verdict()
        .filter(|verdict| shown == Rows::All || verdict.state != VerdictState::Passed);
    let mut rows = Vec::from_iter(verdict.map(|verdict| ("verdict", verdict.sentence())));
    if known.is_behind() {
        let reasons = match shown {
            Rows::Notable => brief_blockers(status),
            Rows::All => status.blockers(),
        };
        rows.extend(reasons.into_iter().map(|reason| ("blocked", reason)));
    }
    let sync = status.sync().message;
    for held in known
        .stage
        .held_back
        .iter()
        .filter(|held| shown == Rows::All || !sync.ends_with(&*held.reason))
    {
        rows.push(("held", phrase!("{} is held back: {}", held.commit, held.reason)));
    }
    if !known.daemon.contested.is_empty() {
        rows.push((
            "contested",
            listed(&known.daemon.contested, CONTESTED_SHOWN_MAX).into(),
        ));
    }
    rows.extend(status.notes().into_iter().map(|note| ("note", note)));
    rows.extend(status.problems().into_iter().map(|problem| ("problem", problem)));
    rows.extend(
        known
            .daemon
            .busy
            .iter()
            .map(|busy| ("busy", phrase!("{} since {}", busy.work, busy.since))),
    );
    rows
}

/// Returns why the next commit is not deployed, without the details that `plan` has and the holds that have rows.
fn brief_blockers(status: &ClusterStatus) -> Vec<Phrase> {
    let Some(poll) = status.known.obstacle() else {
        return Vec::new();
    };
    let mut reasons = Vec::new();
    for blocker in &poll.blockers {
        if !matches!(
            blocker,
            Blocker::Stopped { .. } | Blocker::Pinned { .. } | Blocker::NotConverged { .. }
        ) {
            reasons.push(blocker.phrase());
        }
        if let Blocker::Vetoed { output, .. } = blocker {
            reasons.extend(output.last().map(|line| Phrase::quotation(line)));
        }
    }
    if !poll.is_gated() {
        reasons.extend(poll.errors.first().cloned());
    }
    reasons
}

fn row(name: &str, value: &str) -> String {
    format!("{name:<LABEL_WIDTH$}{value}\n")
}
