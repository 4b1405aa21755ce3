//! The views of a status that commands print: text, exit code, JSON and the line for monitoring.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    ClusterStatus, Condition, Health, HealthReason, HealthState, HeldBack, ObservationTimes, SyncState,
    SyncStatus,
};
use crate::convergence::monitor::{self, Finding, Level};
use crate::model::{Revision, listed, printable};
use crate::report::exit::Exit;
use crate::report::reading::ReadingReport;
use crate::report::recovery::FailedDeployReport;
use crate::report::reply::{OutcomeWord, Reply};
use crate::report::subjects::Subjects;
use crate::report::{age, counted};

/// The most contested znodes that the text names.
const CONTESTED_SHOWN_MAX: usize = 10;

/// The JSON of `status` without a daemon, in which `state` is treekeeper's own znode.
#[derive(Serialize, JsonSchema)]
pub struct LocalStatus<'a> {
    #[serde(flatten)]
    reading: &'a ReadingReport,
    /// The daemon's `state`.
    condition: Condition,
    /// One sentence about the whole status.
    sentence: &'a str,
    sync: &'a SyncStatus,
    health: &'a Health,
    /// The commits that the cluster's stage holds back, oldest first.
    held_back: &'a [HeldBack],
    /// The newest commit, as it was last resolved.
    target: Option<&'a str>,
    /// The branch that syncs deploy, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    branch: Option<&'a str>,
    /// A note if the clone has another branch checked out, whose commits are not deployed.
    #[serde(skip_serializing_if = "Option::is_none")]
    unfollowed: Option<&'a str>,
    /// How many commits the deployed commit is behind the newest, if known.
    behind: Option<usize>,
    /// Why the newest commit is not deployed.
    blockers: &'a [String],
    problems: &'a [String],
    observed: &'a ObservationTimes,
}

/// The JSON of `monitor`.
#[derive(Serialize, JsonSchema)]
pub struct MonitorReport<'a> {
    level: u8,
    text: &'a str,
    /// Present only for a whole cluster, like `health`.
    #[serde(skip_serializing_if = "Option::is_none")]
    sync: Option<&'a SyncStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    health: Option<&'a Health>,
}

impl<'a> MonitorReport<'a> {
    /// Returns the reply about a finding, and about the status that it was derived from.
    pub fn reply(found: &'a Finding, status: Option<&'a ClusterStatus>) -> Reply<MonitorReport<'a>> {
        let outcome = if found.level == Level::Ok {
            OutcomeWord::Ok
        } else {
            OutcomeWord::Failed
        };
        let (sync, health) = status.map(|it| (&it.sync, &it.health)).unzip();
        Reply::new(
            outcome,
            Vec::new(),
            MonitorReport {
                level: found.level as u8,
                text: &found.text,
                sync,
                health,
            },
        )
    }
}

impl Condition {
    /// Returns the exit code of `status --exit-code`.
    pub fn exit(self) -> Exit {
        match self {
            Condition::InSync | Condition::Standby => Exit::Done,
            Condition::Stopped => Exit::Stopped,
            Condition::Converging => Exit::NotConverged,
            Condition::Observing | Condition::Unknown => Exit::Unknown,
            _ => Exit::Differences,
        }
    }
}

impl ClusterStatus {
    /// Returns the exit code of `status --exit-code`.
    pub fn exit(&self) -> Exit {
        let awaits_hosts = self.hosts.iter().any(|host| host.behind)
            || self
                .reading
                .as_deref()
                .is_some_and(ReadingReport::has_vanished_hosts);
        let is_reloading = self.state == Condition::Converging && !awaits_hosts;
        if is_reloading {
            Exit::Unknown
        } else {
            self.state.exit()
        }
    }

    /// Returns the ids of the commits that the text names by their subjects.
    pub fn commits(&self) -> Vec<String> {
        let held_back = self.held_back.iter().map(|held| &held.commit);
        held_back
            .chain(&self.commit)
            .chain(&self.target)
            .chain(&self.released)
            .map(ToString::to_string)
            .collect()
    }

    /// Returns why the cluster cannot be read now.
    pub fn unreachable(&self) -> Option<&str> {
        (self.health.reason == Some(HealthReason::Unreachable)).then_some(&self.health.message)
    }

    /// Returns the JSON form without a daemon; `None` if the cluster was never read.
    pub fn local(&self) -> Option<Reply<LocalStatus<'_>>> {
        let status = LocalStatus {
            reading: self.reading.as_deref()?,
            condition: self.state,
            sentence: &self.sentence,
            sync: &self.sync,
            health: &self.health,
            held_back: &self.held_back,
            target: self.target.as_ref().map(Revision::as_str),
            branch: self.branch.as_deref(),
            unfollowed: self.unfollowed.as_deref(),
            behind: self.behind,
            blockers: &self.blockers,
            problems: &self.problems,
            observed: &self.observed,
        };
        Some(Reply::new(OutcomeWord::Ok, self.codes.clone(), status))
    }

    /// Returns the line and the level of `monitor --cluster`. Only the health can raise the level.
    pub fn finding(&self, now: Timestamp) -> Finding {
        if self.unreachable().is_some() {
            return Finding::unknown(&self.health.message);
        }
        let Some(reading) = &self.reading else {
            return Finding::unknown(&self.health.message);
        };

        // Start from the finding about the version and the hosts. A problem with `Level::Ok` only adds text
        // to it.
        let found = monitor::cluster(reading.reading(), now);
        let health = &self.health;
        let found = match health.reason {
            // The level of a host's failure grows with the time that the host is late.
            Some(HealthReason::Failed) if !reading.is_unhealthy() => {
                found.with_problem(Level::Ok, &health.message)
            }
            Some(HealthReason::Failed) => {
                found.replaced(Level::Critical, &format!("Unhealthy: {}", health.message))
            }
            Some(HealthReason::RolledBack) => {
                found.replaced(Level::Warning, &format!("Degraded: {}", health.message))
            }
            Some(HealthReason::NoVerdict) => {
                let fault = reading.observation.fault_summary();
                found.with_problem(Level::Warning, fault.as_ref().unwrap_or(&health.message))
            }
            _ => found,
        };

        // Without a repository, the sync status is unknown and is left out.
        let is_checked = reading.drift != super::Drift::Unknown(super::UnknownDrift::NoRepository);
        if self.sync.status == SyncState::Synced || !is_checked {
            return found;
        }
        found.with_problem(Level::Ok, &self.sync.text())
    }

    /// Returns the status as text; safe to print. With `has_times`, the text includes the times of the observations.
    pub fn text(&self, has_times: bool, subjects: &Subjects, now: Timestamp) -> String {
        let row = |name: &str, value: &str| format!("{name:<10}{value}");
        // A row omits its message if the headline already contains it.
        let brief = |word: &str, text: String, message: &str| {
            let is_in_sentence = self.sentence.to_lowercase().contains(&message.to_lowercase());
            if is_in_sentence { word.to_owned() } else { text }
        };

        let mut lines = vec![
            self.sentence.clone(),
            row("state", self.word().into_str()),
            row(
                "sync",
                &brief(self.sync.status.into_str(), self.sync.text(), &self.sync.message),
            ),
            row(
                "health",
                &brief(
                    self.health.status.into_str(),
                    self.health.text(),
                    &self.health.message,
                ),
            ),
        ];
        lines.extend(self.failed_deploy.iter().flat_map(FailedDeployReport::rows));
        if let Some(reading) = &self.reading {
            lines.extend(reading.rows(self.branch_row(subjects, now), &self.pauses, subjects, now));
        }

        let held = self
            .held_back
            .iter()
            .map(|it| ("held", format!("{:.12} is held back: {}", it.commit, it.reason)));
        let contested =
            (!self.contested.is_empty()).then(|| ("contested", listed(&self.contested, CONTESTED_SHOWN_MAX)));
        let blockers = if self.is_behind { &self.blockers[..] } else { &[] };
        let others = (self.verdict.iter().map(|it| ("verdict", it.sentence())))
            .chain(blockers.iter().map(|it| ("blocked", it.clone())))
            .chain(held)
            .chain(contested)
            .chain(self.unfollowed.iter().map(|note| ("note", note.clone())))
            .chain(self.problems.iter().map(|it| ("problem", it.clone())))
            .chain(
                self.busy
                    .iter()
                    .map(|it| ("busy", format!("{} since {}", it.work, it.since))),
            );

        for (name, text) in others {
            // Skip a text that is already shown, except for indented lines, which can be equal for two
            // conflicts.
            if text.starts_with(' ') || !lines.iter().any(|line| line.contains(&text)) {
                lines.push(row(name, &text));
            }
        }
        if self.failed_deploy.is_none() && (self.conflicts.is_some() || self.unapproved.is_some()) {
            lines.extend(self.hints.iter().map(|hint| row("next", hint)));
        }

        let zxid = self
            .zxid
            .map(|zxid| format!(", transaction 0x{zxid:x}"))
            .unwrap_or_default();
        for (at, what) in [(self.observed_at, &zxid[..]), (self.observed.drift, ", drift")] {
            if has_times && let Some(at) = at {
                lines.push(row("read at", &format!("{at}{what}")));
            }
        }

        lines
            .iter()
            .map(|line| printable(line).into_owned() + "\n")
            .collect()
    }

    /// Returns the row that names the branch, and says how far it is ahead.
    fn branch_row(&self, subjects: &Subjects, now: Timestamp) -> Option<String> {
        let parts: Vec<String> = self
            .branch
            .clone()
            .into_iter()
            .chain(self.branch_lead(subjects, now))
            .collect();
        (!parts.is_empty()).then(|| format!("branch    {}", parts.join(", ")))
    }

    /// Returns how far the branch is ahead of the cluster, and when it was fetched.
    fn branch_lead(&self, subjects: &Subjects, now: Timestamp) -> Option<String> {
        let Some(fetched) = self.observed.git else {
            let is_compared = self
                .reading
                .as_ref()
                .is_some_and(|it| matches!(it.drift, super::Drift::Known(_)));
            return is_compared.then(|| "not fetched yet; --fetch looks for newer commits".to_owned());
        };

        // Name the newest commit that the stage holds back, or else the commit that is to be deployed.
        let tip = self.held_back.last().map(|it| it.commit.as_str());
        let target = if self.is_behind {
            self.target.as_ref().map(Revision::as_str)
        } else {
            None
        };
        let released = self.released.as_ref().map(Revision::as_str);
        let ahead = match (self.behind?, tip.or(released).or(target)) {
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

impl SyncStatus {
    /// Formats the sync state with its message.
    pub fn text(&self) -> String {
        joined(self.status.into_str(), &self.message)
    }
}

impl Health {
    /// Formats the health state with its message.
    pub fn text(&self) -> String {
        joined(self.status.into_str(), &self.message)
    }

    /// Returns whether the health needs an operator's attention.
    pub fn is_bad(&self) -> bool {
        !matches!(self.status, HealthState::Healthy | HealthState::Progressing)
    }
}

fn joined(word: &str, message: &str) -> String {
    if message.is_empty() {
        word.to_owned()
    } else {
        format!("{word}: {message}")
    }
}
