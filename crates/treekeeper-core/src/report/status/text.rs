//! The text of `status`: what has happened, the next steps, and then the details.

use jiff::{SignedDuration, Timestamp};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Phrase, counted, listed, phrase};
use treekeeper_sync::action::Step;
use treekeeper_sync::gate::Blocker;

use super::briefing::HoldRow;
use super::commit_rows::deployed_row;
use super::quotations::Quotations;
use crate::promotion::{FailedChange, VerdictState};
use crate::report::age;
use crate::report::cluster::reading::{Row, Rows};
use crate::report::hint::Invocation;
use crate::status::{ClusterStatus, Condition, HealthReason, Kind, SyncReason};

/// The most contested znodes that the text names.
const CONTESTED_SHOWN_MAX: usize = 10;
/// The most owed reindexes that the text names.
const REINDEXES_SHOWN_MAX: usize = 5;
/// The age from which a daemon's reading is stale.
const STALE_AFTER: SignedDuration = SignedDuration::from_mins(2);
/// The width of the column of labels.
const LABEL_WIDTH: usize = 10;

impl ClusterStatus {
    /// Returns the ids of the commits that are named by their subjects.
    pub fn commits(&self) -> Vec<String> {
        let held_back = self.known.held_back.iter().map(|held| &held.commit);
        let of_incident = self
            .failed_tree()
            .into_iter()
            .flat_map(|failed| failed.last_good.iter().chain([&failed.commit]));
        held_back
            .chain(self.commit())
            .chain(self.target())
            .chain(self.known.pending_release())
            .chain(of_incident)
            .chain(self.reindexes().iter().filter_map(|it| it.commit.as_ref()))
            .chain(self.failed_change().and_then(FailedChange::only_commit))
            .chain(self.verdict().map(|verdict| &verdict.commit))
            .map(ToString::to_string)
            .collect()
    }

    /// Returns the status as text; safe to print.
    pub fn text(&self, subjects: &Subjects, reader: &Invocation, rows: Rows, now: Timestamp) -> String {
        let mut lines = vec![("state", self.state().into_str().into())];
        if let Some((_, cause)) = self.failure() {
            let failed = self.failure_lines(subjects).into_iter();
            lines.extend(failed.map(|line| ("failed", line.into())));
            lines.push(("cause", cause));
        }
        lines.extend(self.reindex_lines(subjects, rows));
        lines.extend(self.hold_lines(reader, rows));
        lines.extend(self.daemon_note().map(|note| ("daemon", reader.complete(&note))));

        lines.extend(self.step_lines(subjects, reader, rows));

        // No row repeats the headline or the incident.
        let mut told = self.incident_messages();
        told.push(self.headline());
        let is_told = |message: &str| {
            told.iter()
                .any(|text| text.to_lowercase().contains(&message.to_lowercase()))
        };
        let mut sync = self.sync();
        if sync.reason.is_none() && self.known.git_at().is_none() {
            sync.message = "with the deployed commit; newer commits are unknown".into();
        }
        let health = self.health();
        // The holds and the hosts have rows of their own.
        let is_notable = [
            !matches!(
                sync.reason,
                None | Some(SyncReason::Pinned | SyncReason::Drifted | SyncReason::Incomparable)
            ) && !self.has(Kind::BlockedByStop),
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

        if let Some(reading) = self.reading() {
            let state = reading.cluster().state.state();
            let deployed = state.and_then(|state| deployed_row(state, subjects, rows, now));
            let branch = self.branch_row(subjects, rows, now);
            let own = reading.rows(deployed, branch, rows, now).into_iter();
            let is_repeat = |(name, text): &Row| ["reload", "drift"].contains(name) && is_told(text);
            lines.extend(own.filter(|row| rows == Rows::All || !is_repeat(row)));
        }
        for (name, text) in self.details(rows) {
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
        let mut text = format!("{}\n", shown(&self.headline()).unwrap_or_default());
        text.extend(
            lines
                .iter()
                .filter_map(|(name, line)| Some(row(name, &shown(line)?))),
        );
        text
    }

    /// Returns a row for each owed reindex that is shown, and one that counts the others.
    fn reindex_lines(&self, subjects: &Subjects, rows: Rows) -> Vec<Row> {
        let all = self.reindexes();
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
    fn step_lines(&self, subjects: &Subjects, reader: &Invocation, rows: Rows) -> Vec<Row> {
        let all = self.steps();
        let shown = match rows {
            Rows::Notable => self.decision(),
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
    fn hold_lines(&self, reader: &Invocation, rows: Rows) -> Vec<Row> {
        let holds = self.hold_rows();
        if let ([only], Rows::Notable) = (&holds[..], rows) {
            let origin: &str = if only.author.is_some() {
                &only.origin
            } else {
                &only.scope
            };
            let is_in_headline = only.label == self.state().into_str() && self.headline().contains(origin);
            if is_in_headline && self.decision().iter().any(|step| step.command() == only.command) {
                return Vec::new();
            }
        }

        let line = |hold: &HoldRow| {
            let mut text = hold.text();
            if let Some(command) = &hold.command {
                let lift = if hold.kind == Kind::Stopped && self.failed_tree().is_some() {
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

    /// Returns the messages that would repeat the cause of an incident.
    pub fn incident_messages(&self) -> Vec<Phrase> {
        if self.failure().is_none() {
            return Vec::new();
        }
        // In a stopped cluster, the first reason for a commit that is not deployed is the stop with its cause.
        let quotes_stop = |condition: &Condition| {
            self.has(Kind::Stopped) && (condition.blocked().is_some() || condition.kind() == Kind::Withheld)
        };
        self.conditions
            .iter()
            .filter(|condition| {
                condition.failed_tree().is_some()
                    || quotes_stop(condition)
                    || self.repeats_rollback(condition)
            })
            .map(Condition::message)
            .collect()
    }

    /// Returns whether a condition only says that a commit was rolled back, and is not deployed again.
    fn repeats_rollback(&self, condition: &Condition) -> bool {
        let Some(failed) = self.rolled_back().map(|verdict| &verdict.commit) else {
            return false;
        };
        match condition {
            Condition::RolledBack(_) | Condition::StillUnhealthy(_) => true,
            Condition::HeldBack(held) => held.commit == *failed,
            _ => condition
                .blocked()
                .is_some_and(|next| next.commit.as_ref() == Some(failed)),
        }
    }

    /// Returns the rows that say when a daemon has made its observations; without `-v`, only for a stale reading.
    pub fn time_rows(&self, rows: Rows, now: Timestamp) -> String {
        let Some(at) = self.observed_at() else {
            return String::new();
        };
        if rows == Rows::Notable {
            if self.known.outage.is_none() && now.duration_since(at) < STALE_AFTER {
                return String::new();
            }
            return row(
                "read at",
                &format!("{at:.0}, {} ago", age(at.as_millisecond(), now)),
            );
        }

        let zxid = self.reading().and_then(|reading| reading.zxid());
        let zxid = zxid.map(|zxid| format!(", transaction 0x{:x}", zxid.0));
        let drift = self
            .known
            .drift_at
            .map(|at| row("read at", &format!("{at}, drift")));
        row("read at", &format!("{at}{}", zxid.unwrap_or_default())) + &drift.unwrap_or_default()
    }

    /// Returns the names and the texts of the last rows.
    fn details(&self, shown: Rows) -> Vec<Row> {
        let known = &self.known;
        let verdict = self
            .verdict()
            .filter(|verdict| shown == Rows::All || verdict.state != VerdictState::Passed);
        let mut rows = Vec::from_iter(verdict.map(|verdict| ("verdict", verdict.sentence())));
        if known.is_behind() {
            let reasons = match shown {
                Rows::Notable => self.brief_blockers(),
                Rows::All => self.blockers().to_vec(),
            };
            rows.extend(reasons.into_iter().map(|reason| ("blocked", reason)));
        }
        let sync = self.sync().message;
        for held in known
            .held_back
            .iter()
            .filter(|held| shown == Rows::All || !sync.ends_with(&*held.reason))
        {
            rows.push(("held", phrase!("{} is held back: {}", held.commit, held.reason)));
        }
        if !known.contested.is_empty() {
            rows.push(("contested", listed(&known.contested, CONTESTED_SHOWN_MAX).into()));
        }
        rows.extend(self.notes().into_iter().map(|note| ("note", note)));
        rows.extend(self.problems().into_iter().map(|problem| ("problem", problem)));
        rows.extend(
            known
                .busy
                .iter()
                .map(|busy| ("busy", phrase!("{} since {}", busy.work, busy.since))),
        );
        rows
    }

    /// Returns why the next commit is not deployed, without the details that `plan` has and the holds that have rows.
    fn brief_blockers(&self) -> Vec<Phrase> {
        let Some(poll) = self.known.obstacle() else {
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
            reasons.extend(poll.reasons.first().cloned());
        }
        reasons
    }

    /// Returns the facts that neither the sync status nor the health shows.
    pub fn notes(&self) -> Vec<Phrase> {
        let unranked = [Kind::StopDue, Kind::OffPin, Kind::Ungated, Kind::HostsHolding]
            .into_iter()
            .filter_map(|kind| self.find(kind));
        unranked
            .map(Condition::message)
            .chain(self.known.unfollowed.clone().map(Phrase::from))
            .collect()
    }
}

fn row(name: &str, value: &str) -> String {
    format!("{name:<LABEL_WIDTH$}{value}\n")
}
