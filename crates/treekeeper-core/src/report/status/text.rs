//! The text of `status`: what has happened, the next steps, and then the details.

use jiff::Timestamp;

use super::ClusterStatus;
use super::condition::{Condition, FailedTree, Kind};
use crate::model::{Revision, listed, printable};
use crate::promotion::FailedChange;
use crate::report::drift::Drift;
use crate::report::hint::Invocation;
use crate::report::subjects::Subjects;
use crate::report::{age, counted};

/// The most contested znodes that the text names.
const CONTESTED_SHOWN_MAX: usize = 10;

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
            .chain(self.verdict().map(|verdict| &verdict.commit))
            .map(ToString::to_string)
            .collect()
    }

    /// Returns the status as text; safe to print.
    pub fn text(&self, subjects: &Subjects, reader: &Invocation, now: Timestamp) -> String {
        let headline = self.headline();
        let mut lines = vec![headline.clone(), row("state", self.word().into_str())];
        if let Some(failed) = self.failed_tree() {
            lines.push(row("failed", &subjects.name(failed.commit.as_str())));
            lines.extend(
                self.failed_change()
                    .and_then(FailedChange::origin)
                    .map(|origin| row("commits", &format!("the change comes from {origin}"))),
            );
            lines.extend(
                changed(failed).map(|paths| row("changed", &format!("{paths} (since the last good commit)"))),
            );
            lines.push(row("cause", &failed.reason()));
            lines.extend(self.stop_origin().map(|origin| row("stopped", &origin)));
        }
        for step in self.steps() {
            lines.push(row(
                "next",
                &reader.complete(&step.phrase_with(|id| subjects.name(id))),
            ));
        }

        // No row repeats the headline or the incident.
        let mut told = self.incident_messages();
        told.push(headline);
        let is_told = |message: &str| {
            told.iter()
                .any(|text| text.to_lowercase().contains(&message.to_lowercase()))
        };
        let mut sync = self.sync();
        if sync.reason.is_none() && self.known.git_at().is_none() {
            sync.message = "with the deployed commit; newer commits are unknown".to_owned();
        }
        let health = self.health();
        for (name, word, message) in [
            ("sync", sync.status.into_str(), &sync.message),
            ("health", health.status.into_str(), &health.message),
        ] {
            lines.push(if is_told(message) {
                row(name, word)
            } else {
                row(name, &format!("{word}: {message}"))
            });
        }

        if let Some(reading) = self.reading() {
            lines.extend(reading.rows(self.branch_row(subjects, now), subjects, now));
        }
        for (name, text) in self.details() {
            // Indented lines can be equal for two conflicts.
            if text.starts_with(' ') || !(is_told(&text) || lines.iter().any(|line| line.contains(&text))) {
                lines.push(row(name, &text));
            }
        }
        lines
            .iter()
            .map(|line| printable(line).into_owned() + "\n")
            .collect()
    }

    /// Returns the messages that would repeat the cause of an incident.
    pub fn incident_messages(&self) -> Vec<String> {
        if self.failed_tree().is_none() {
            return Vec::new();
        }
        // In a stopped cluster, the first reason for a commit that is not deployed is the stop with its cause.
        let quotes_stop = |condition: &Condition| {
            self.has(Kind::Stopped) && (condition.blocked().is_some() || condition.kind() == Kind::Withheld)
        };
        self.conditions
            .iter()
            .filter(|condition| condition.failed_tree().is_some() || quotes_stop(condition))
            .map(Condition::message)
            .collect()
    }

    /// Returns the rows that say when a daemon has made its observations.
    pub fn time_rows(&self) -> String {
        let zxid = self
            .reading()
            .and_then(|reading| reading.zxid())
            .map(|zxid| format!(", transaction 0x{:x}", zxid.0))
            .unwrap_or_default();
        let times = [(self.observed_at(), &zxid[..]), (self.known.drift_at, ", drift")];
        times
            .into_iter()
            .filter_map(|(at, what)| Some(row("read at", &format!("{}{what}\n", at?))))
            .collect()
    }

    /// Returns the names and the texts of the last rows.
    fn details(&self) -> Vec<(&'static str, String)> {
        let known = &self.known;
        let mut rows = Vec::from_iter(self.verdict().map(|verdict| ("verdict", verdict.sentence())));
        if known.is_behind() {
            rows.extend(self.blockers().iter().map(|reason| ("blocked", reason.clone())));
        }
        for held in &known.held_back {
            rows.push(("held", format!("{:.12} is held back: {}", held.commit, held.wait)));
        }
        if !known.contested.is_empty() {
            rows.push(("contested", listed(&known.contested, CONTESTED_SHOWN_MAX)));
        }
        rows.extend(self.notes().into_iter().map(|note| ("note", note)));
        rows.extend(self.problems().into_iter().map(|problem| ("problem", problem)));
        rows.extend(
            known
                .busy
                .iter()
                .map(|busy| ("busy", format!("{} since {}", busy.work, busy.since))),
        );
        rows
    }

    /// Returns the facts that neither the sync status nor the health shows.
    pub fn notes(&self) -> Vec<String> {
        let unranked = [Kind::StopDue, Kind::OffPin, Kind::Ungated, Kind::HostsHolding]
            .into_iter()
            .filter_map(|kind| self.find(kind));
        unranked
            .map(Condition::message)
            .chain(self.known.unfollowed.clone())
            .collect()
    }

    /// Returns the row that names the branch, and says how far it is ahead.
    fn branch_row(&self, subjects: &Subjects, now: Timestamp) -> Option<String> {
        let parts: Vec<String> = self
            .branch()
            .map(str::to_owned)
            .into_iter()
            .chain(self.branch_lead(subjects, now))
            .collect();
        (!parts.is_empty()).then(|| format!("branch    {}", parts.join(", ")))
    }

    /// Returns how far the branch is ahead of the cluster, and when it was fetched.
    fn branch_lead(&self, subjects: &Subjects, now: Timestamp) -> Option<String> {
        let Some(fetched) = self.known.git_at() else {
            let is_compared = matches!(self.drift(), Drift::Known(_));
            return is_compared.then(|| "not fetched yet; --fetch looks for newer commits".to_owned());
        };

        // Name the newest commit that the stage holds back, or else the commit that is to be deployed.
        let tip = self.known.held_back.last().map(|it| it.commit.as_str());
        let target = if self.known.is_behind() {
            self.target().map(Revision::as_str)
        } else {
            None
        };
        let released = self.known.pending_release().map(Revision::as_str);
        let ahead = match (self.known.behind?, tip.or(released).or(target)) {
            (0, None) => "up to date".to_owned(),
            (0, Some(tip)) => format!("at {}, which is not newer", subjects.name(tip)),
            (commits, None) => format!("{} ahead, with the same tree", counted(commits, "commit")),
            (commits, Some(tip)) => {
                format!("{} ahead, at {}", counted(commits, "commit"), subjects.name(tip))
            }
        };

        Some(format!(
            "{ahead} (fetched {} ago; --fetch refreshes)",
            age(fetched.as_millisecond(), now)
        ))
    }
}

fn row(name: &str, value: &str) -> String {
    format!("{name:<10}{value}")
}

/// Lists the znodes in which a failed commit differs from the last good one.
fn changed(failed: &FailedTree) -> Option<String> {
    let plan = failed.rollback.as_ref()?.plan.as_ref()?;
    let named = listed(&plan.changed, plan.changed.len());
    match plan.changes - plan.changed.len() {
        _ if plan.changes == 0 => None,
        0 => Some(named),
        more => Some(format!("{named} and {more} more")),
    }
}
