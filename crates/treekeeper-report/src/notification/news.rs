//! The detection of new events, by comparing a published status with the state that was last notified.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::StopNote;
use treekeeper_model::code::Code;
use treekeeper_model::follow_up::{FAILURES_MAX, StepFailure};
use treekeeper_model::pauses::Pause;
use treekeeper_model::rewind::{Emptied, REWOUND};
use treekeeper_model::{CommandSpan, CommitSpan, NAMED_MAX, Phrase, Revision, listed, phrase, utc};
use treekeeper_promotion::VerdictState;
use treekeeper_status::drift::Drift;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::{ClusterStatus, Condition, Kind, capitalized};
use treekeeper_sync::gate::ConvergenceState;
use treekeeper_sync::operation::Timestamp;

use super::verdicts::{self, VerdictEvent};
use super::{Event, Part, TEXT_MAX, reindexes, shown};
use crate::fleet::{approval_required, stage_stuck};

/// The most failing hosts that are remembered by name.
const FAILING_MAX: usize = 200;
/// How long git may be unreachable before a notification is sent.
const GIT_STALE_AFTER: SignedDuration = SignedDuration::from_mins(15);

/// How long the loss of all data is news to a recipient that has not been told, as one that was just added.
const EMPTIED_NEWS_FOR: SignedDuration = SignedDuration::from_hours(24);

/// A new event with its message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct News {
    pub event: Event,
    /// A sentence or two; safe to print.
    pub text: String,
    /// The commit that the event concerns.
    pub commit: Option<String>,
    /// The commands in the text, to which the sender adds its options.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub commands: Vec<CommandSpan>,
    /// The commits in the text of a chat's message, to which the sender adds their subjects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub commits: Vec<CommitSpan>,
    /// For a restore: whether the daemon has paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
}

/// The state of a cluster that was last notified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct NotifiedState {
    /// The deployed commit.
    commit: Option<String>,
    /// The commit whose `[[allow]]` entries were notified.
    #[serde(skip_serializing_if = "Option::is_none")]
    allowed: Option<Revision>,
    /// The refused commit, and the codes of the reasons.
    refused: Option<(String, Vec<String>)>,
    /// The commit that all hosts have.
    converged: Option<String>,
    /// The events that describe an ongoing state, while that state lasts.
    lasting: BTreeSet<Event>,
    /// Hosts that report an error.
    failing: BTreeSet<String>,
    /// The keys of the verdicts' events.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdicts: Option<BTreeSet<String>>,
    /// The 0.3.0 form of `verdicts`: the start of the last failed watch, and whether its rollback was reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<(Timestamp, bool)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unapproved: Option<Revision>,
    /// Whether the cluster's stage is stuck.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_stuck: bool,
    /// The keys of the failed reloads and commands, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failed_steps: Vec<String>,
    /// The form of `failed_steps` up to 0.10.0: the time of the last failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    step_failed: Option<Timestamp>,
    /// Whether a reload is owed after an attempt without a verdict.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_delayed: bool,
    /// Whether a search handler fails while that reload is owed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_failing_search: bool,
    /// The collections whose reindex is owed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    reindexes: BTreeSet<String>,
    /// When the last restore of ZooKeeper was noticed.
    #[serde(skip_serializing_if = "Option::is_none")]
    rewound_at: Option<Timestamp>,
}

impl News {
    /// Returns an event, with the cluster's first step if it begins an incident.
    fn new(event: Event, mut text: Phrase, commit: Option<&Revision>, status: &ClusterStatus) -> News {
        if text.commands().is_empty() {
            text = Phrase::restored(&shown(&text, TEXT_MAX), &[], &text.printable().commits());
        }
        let is_live = status.failed_tree().map(|failed| &failed.commit) == commit;
        // The commits come after the truncation, so that a long cause cannot cut their list short.
        if matches!(
            event,
            Event::Stopped | Event::HostFailed | Event::DeploymentFailed | Event::RolledBack
        ) && let Some(origin) = commit.and_then(|commit| origin_of_failure(status, commit))
        {
            text = text.words(&format!(" The change comes from {origin}."));
        }
        if event == Event::RolledBack {
            text = text.words(&overwritten(status, commit.map(Revision::as_str)));
        }
        if (event == Event::Stopped || (event == Event::DeploymentFailed && is_live))
            && let Some(step) = status.steps().first()
        {
            text = text.words(" Next: ").then(&step.phrase());
        }
        News {
            event,
            text: text.to_string(),
            commit: commit.map(ToString::to_string),
            commands: text.commands(),
            commits: text.commits(),
            paused: None,
        }
    }

    /// Replaces the text, with its commands and commits.
    pub(super) fn set_text(&mut self, text: &Phrase) {
        self.text = text.to_string();
        self.commands = text.commands();
        self.commits = text.commits();
    }

    /// Returns the text with its commands and commits.
    pub fn phrase(&self) -> Phrase {
        Phrase::restored(&self.text, &self.commands, &self.commits)
    }
}

impl NotifiedState {
    /// Returns the new events in a status, and records them as notified.
    pub(super) fn news(&mut self, report: &ClusterStatus, now: Timestamp) -> Vec<(News, Part)> {
        // Without a reading of the cluster, no event can be known to start or end.
        if report.observed_at().is_none() {
            return Vec::new();
        }

        let mut news = Vec::new();
        let alone = |event, text: Phrase, commit: Option<&Revision>| {
            (News::new(event, text, commit, report), Part::Alone)
        };

        news.extend(self.of_restore(report, now).map(|news| (news, Part::Alone)));

        news.extend(self.of_lasting(report, now));
        news.extend(self.of_verdicts(report));
        news.extend(self.of_stage(report).into_iter().map(|news| (news, Part::Alone)));

        let deployed = report.commit().map(ToString::to_string);
        let allowed = self.of_allowances(report);
        if deployed.is_some() && (self.commit != deployed || allowed.is_some()) {
            let previous = std::mem::replace(&mut self.commit, deployed.clone());
            let previous = previous.and_then(|commit| Revision::parse(&commit));
            self.refused = None;
            let events = deployment(report, previous.as_ref(), &allowed.unwrap_or_default(), &news);
            news.extend(events);
        }
        for text in self.of_steps(report) {
            news.push(alone(Event::AfterSyncFailed, text, report.commit()));
        }

        for (event, text) in reindexes::news(&mut self.reindexes, report) {
            news.push(alone(event, text, report.commit()));
        }

        if report.is_leader() && !report.has(Kind::Unguarded) {
            self.refused.take_if(|refused| *refused == unguarded());
        }
        if let Some(refused) = refusal(report)
            && self.refused.as_ref() != Some(&refused)
        {
            self.refused = Some(refused);
            news.push(alone(Event::Refused, leading_sentence(report), report.target()));
        }

        if let Some(hosts) = report.convergence()
            && hosts.state == ConvergenceState::Converged
            && hosts.converged > 0
            && self.converged != deployed
        {
            self.converged.clone_from(&deployed);
            let text = match hosts.converged {
                1 => phrase!("The host is at {}.", short(report.commit())),
                hosts => phrase!("All {} hosts are at {}.", hosts, short(report.commit())),
            };
            news.push(alone(Event::Converged, text, report.commit()));
        }

        if let Some(text) = self.failing(report) {
            let failure = News::new(Event::HostFailed, text.into(), report.commit(), report);
            news.push((failure, Part::HostFailure));
        }
        news
    }

    /// Returns the events of the ongoing states that have begun, such as drift, and the end of a stop.
    fn of_lasting(&mut self, report: &ClusterStatus, now: Timestamp) -> Vec<(News, Part)> {
        // A rollback lifts the stop of a failure, so such a stop at another commit is a new one, even if no status has
        // shown the cluster without it.
        let deployed = report.commit().map(Revision::as_str);
        if automatic_stop(report).is_some() && deployed.is_some() && self.commit.as_deref() != deployed {
            self.lasting.remove(&Event::Stopped);
        }

        let mut news = Vec::new();
        for (event, holds, text) in lasting(report, now) {
            match holds {
                Some(true) if self.lasting.insert(event) => {
                    let part = if event == Event::Stopped {
                        Part::Stop
                    } else {
                        Part::Alone
                    };
                    news.push((News::new(event, text, report.commit(), report), part));
                }
                Some(false) if self.lasting.remove(&event) && event == Event::Stopped => {
                    let text = "The cluster is no longer stopped.".into();
                    news.push((
                        News::new(Event::Resumed, text, report.commit(), report),
                        Part::Alone,
                    ));
                }
                _ => {}
            }
        }
        news
    }

    /// Returns the sentence about the `[[allow]]` entries of a new deployment, and records them as notified.
    fn of_allowances(&mut self, report: &ClusterStatus) -> Option<String> {
        let cluster = report.reading()?.cluster();
        let notified = self.allowed.take();
        let used = cluster
            .state
            .state()?
            .allowed
            .as_ref()
            .filter(|used| Some(&used.at) == cluster.current().as_ref())?;
        self.allowed = Some(used.at.clone());
        (notified != self.allowed).then(|| format!(" Allowed by the commit: {}.", used.entries.join("; ")))
    }

    /// Returns the message about a new restore of ZooKeeper, and records it as notified.
    fn of_restore(&mut self, report: &ClusterStatus, now: Timestamp) -> Option<News> {
        let rewind = report.reading()?.observation.records.rewind.partial()?.as_ref()?;
        let is_new = self.rewound_at.replace(rewind.noticed_at) != Some(rewind.noticed_at);
        let is_paused = report.known.pauses().iter().any(Pause::is_of_a_rewind);
        let is_recent = rewind.emptied.is_some() && now.duration_since(rewind.noticed_at) < EMPTIED_NEWS_FOR;
        if !is_new || !(is_paused || is_recent) {
            return None;
        }

        let response = if is_paused {
            "Automatic syncs and self-healing are paused until you end the pauses."
        } else {
            "The daemon has not paused, so a sync refills the cluster from git."
        };
        let found = rewind
            .emptied
            .as_ref()
            .map_or(format!("{REWOUND}."), Emptied::losses);
        // The list of znodes has its own limit, and must not cut the response short.
        Some(News {
            text: format!("{found} {response}"),
            paused: Some(is_paused),
            ..News::new(Event::Restored, Phrase::default(), report.commit(), report)
        })
    }

    /// Returns the new events of verdicts, and records them as notified.
    fn of_verdicts(&mut self, report: &ClusterStatus) -> Vec<(News, Part)> {
        let Some(events) = verdicts::events(report) else {
            return Vec::new();
        };
        let notified = self
            .verdicts
            .replace(events.iter().map(|it| it.key.clone()).collect());
        let failed = self.failed.take();
        // Without a record of earlier notifications, older failures are not reported.
        let is_new = |derived: &VerdictEvent| match (&notified, failed) {
            (Some(notified), _) => !notified.contains(&derived.key),
            // Release 0.3.0 stored only when the last failed watch began, and whether its rollback was notified.
            (None, Some((since, is_back))) if since == derived.since => {
                derived.event == Event::RolledBack && !is_back
            }
            (None, _) => derived.is_latest,
        };

        let mut news = Vec::new();
        for derived in events.into_iter().filter(is_new) {
            let part = match derived.part {
                Part::Failure { is_repeat } => Part::Failure {
                    is_repeat: is_repeat && notified.iter().any(|keys| keys.contains(&derived.early_key())),
                },
                part => part,
            };
            news.push((
                News::new(derived.event, derived.text, Some(derived.commit), report),
                part,
            ));
        }
        news
    }

    /// Returns the new events of the cluster's stage, and records them as notified. Every cluster records them, so
    /// that no other cluster repeats them while the sender is down.
    fn of_stage(&mut self, report: &ClusterStatus) -> Vec<News> {
        let Some(stage) = &report.known.stage.news else {
            return Vec::new();
        };
        let unapproved = if self.unapproved == stage.unapproved {
            None
        } else {
            stage.unapproved.as_ref()
        };
        self.unapproved = stage.unapproved.clone().or(self.unapproved.take());
        let was_stuck = std::mem::replace(&mut self.is_stuck, stage.stuck.is_some());
        if !stage.is_sender {
            return Vec::new();
        }

        let mut news = Vec::new();
        if let Some(commit) = unapproved {
            let mut text = approval_required(&stage.stage, commit);
            for reindex in &stage.reindexes {
                text = text.words(&format!("; {reindex}"));
            }
            news.push(News::new(Event::ApprovalRequired, text, Some(commit), report));
        }
        if !was_stuck && let Some((commit, cluster)) = &stage.stuck {
            let text = stage_stuck(&stage.stage, commit, cluster);
            news.push(News::new(Event::StageStuck, text, Some(commit), report));
        }
        news
    }

    /// Returns the messages about new failures of reloads and commands, and records them as notified.
    fn of_steps(&mut self, report: &ClusterStatus) -> Vec<Phrase> {
        let Some(ReadingWithDrift {
            after_sync: steps, ..
        }) = report.reading()
        else {
            return Vec::new();
        };
        let failed = report.verdict().filter(|it| it.state == VerdictState::Failed);
        // A refused deployment has an event of its own.
        let has_own_event = |failure: &StepFailure| {
            failure.is_refusal && failure.commit.as_ref() == failed.map(|verdict| &verdict.commit)
        };
        let new = self.new_failures(&steps.failures).into_iter();
        let mut news: Vec<String> = new
            .filter(|failure| !has_own_event(failure))
            .map(ToString::to_string)
            .collect();

        // An owed reload is notified when an attempt first ends without a verdict, and again if searches then fail.
        let has_failing_search = report.has(Kind::SearchFails);
        let is_worse =
            (steps.is_delayed && !self.is_delayed) || (has_failing_search && !self.has_failing_search);
        self.is_delayed = steps.is_delayed;
        self.has_failing_search = has_failing_search;
        if is_worse {
            news.extend(steps.owed.clone().map(String::from));
        }
        let commit = short(report.commit());
        news.iter()
            .map(|why| phrase!("At {}, {}.", commit, why))
            .collect()
    }

    /// Returns the open failures that were not notified yet, and records them as notified.
    fn new_failures<'a>(&mut self, open: &'a [StepFailure]) -> Vec<&'a StepFailure> {
        // The time only tells two runs apart, since each failure can come from another clock.
        let key = |failure: &StepFailure| {
            let sync_id = failure.sync_ids.last().map_or("", String::as_str);
            format!("{sync_id} {}", failure.at)
        };

        // Releases up to 0.10.0 had notified the log as far as the failure with this time.
        let mark = self.step_failed.take();
        let marked = open.iter().rposition(|failure| Some(failure.at) == mark);
        let unmarked = open.iter().skip(marked.map_or(0, |place| place + 1));
        let new = unmarked
            .filter(|it| !self.failed_steps.contains(&key(it)))
            .collect();

        // The keys of closed failures stay for a while, because an unreadable log shows none as open.
        let keys: Vec<String> = open.iter().map(key).collect();
        self.failed_steps.retain(|old| !keys.contains(old));
        self.failed_steps.extend(keys);
        let excess = self.failed_steps.len().saturating_sub(FAILURES_MAX);
        self.failed_steps.drain(..excess);
        new
    }

    /// Records the failing hosts, and returns a message if any of them is new.
    fn failing(&mut self, report: &ClusterStatus) -> Option<String> {
        let failing = report.hosts().iter().filter(|host| host.error.is_some());
        let failing: Vec<_> = failing.take(FAILING_MAX).collect();
        let new = failing.iter().filter(|host| !self.failing.contains(&host.name));
        let new: Vec<String> = new
            .map(|host| format!("{} ({})", host.name, host.error.as_deref().unwrap_or_default()))
            .collect();
        self.failing = failing.iter().map(|host| host.name.clone()).collect();
        (!new.is_empty()).then(|| format!("Failed: {}.", listed(&new, NAMED_MAX)))
    }
}

/// Returns the events of a new deployment, which may be a rollback from the `previous` commit. `earlier` has the other
/// events of the same observation.
fn deployment(
    status: &ClusterStatus,
    previous: Option<&Revision>,
    allowed: &str,
    earlier: &[(News, Part)],
) -> Vec<(News, Part)> {
    let undone = status.known.state().and_then(|state| state.undone_deployment());
    let undone = undone.map(|undone| &undone.commit);
    let warnings = returned_changes(status) + allowed;
    let synced = |text: Phrase, is_reported: bool| {
        let part = if is_reported && warnings.is_empty() {
            Part::Return
        } else {
            Part::Alone
        };
        let text = text.words(&warnings);
        (News::new(Event::Synced, text, status.commit(), status), part)
    };

    let pin = verdicts::pin(status).filter(|pin| Some(&pin.commit) == status.commit());
    let left = previous.filter(|previous| Some(*previous) != status.commit());
    let Some((pin, from)) = pin.zip(left.or(undone)) else {
        let verdict = undone.and_then(|undone| status.reading()?.ledger()?.verdict(undone));
        let has_failed = verdict.is_some_and(|it| it.state == VerdictState::Failed);
        return vec![synced(
            phrase!("Deployed {}.", short(status.commit())),
            has_failed,
        )];
    };

    // A verdict reports only the first rollback from its commit, and only if that has failed.
    let is_reported = earlier.iter().any(|(news, _)| news.event == Event::RolledBack);
    let by_hand = verdicts::by_hand(from, pin);
    let losses = overwritten(status, undone.map(Revision::as_str));
    let mut events = vec![synced(phrase!("{}{}", by_hand, losses), is_reported)];
    if !is_reported {
        let rolled_back = News::new(Event::RolledBack, by_hand, Some(from), status);
        events.push((rolled_back, Part::ManualRollback));
    }
    events
}

/// Returns the sentence about the other clients' writes that the rollback from a commit has overwritten, if any.
pub(super) fn overwritten(status: &ClusterStatus, commit: Option<&str>) -> String {
    let undone = status.known.state().and_then(|state| state.undone_deployment());
    let mut left = undone
        .map(|undone| &undone.commit)
        .into_iter()
        .chain(status.verdict().map(|verdict| &verdict.commit));
    match status.overwritten_by_rollback() {
        Some(clause) if left.any(|left| Some(left.as_str()) == commit) => {
            format!(" {}.", capitalized(&clause))
        }
        _ => String::new(),
    }
}

/// Returns the note of the current stop, if the failure of a commit has raised it.
pub(super) fn automatic_stop(status: &ClusterStatus) -> Option<&StopNote> {
    let note = status.reading()?.cluster().stop_note()?;
    note.is_automatic().then_some(note)
}

/// Returns the commits behind the failure of a commit, even if a later one has failed since.
fn origin_of_failure(status: &ClusterStatus, commit: &Revision) -> Option<String> {
    let latest = status.failed_change().filter(|change| change.failed == *commit);
    let stored = || status.reading()?.ledger()?.verdict(commit)?.change.as_deref();
    latest.or_else(stored)?.origin()
}

/// Returns the events of ongoing states, each with whether the state holds (`None` if unknown) and its message.
fn lasting(report: &ClusterStatus, now: Timestamp) -> [(Event, Option<bool>, Phrase); 5] {
    let drift = match report.drift() {
        Drift::Known(..) => Some(report.drift().is_found()),
        Drift::Unknown(_) => None,
    };
    let drifted = match drift {
        Some(true) => phrase!("The tree has drifted: {}.", report.drift().counted()),
        _ => Phrase::default(),
    };

    let contested = phrase!(
        "Another client keeps changing {} after every heal.",
        listed(&report.known.daemon.contested, NAMED_MAX)
    );

    // A stall is not news while a hold, a failure or a blocker explains it.
    let stalled = match report.leading().map(Condition::kind) {
        _ if !report.has(Kind::Stalled) => Some(false),
        Some(Kind::Stalled | Kind::Unreachable | Kind::Broken) => Some(true),
        _ => None,
    };
    let is_stopped = report.has(Kind::Stopped);
    let stale_since = report.known.git.failure.as_ref().map(|failure| failure.since);
    let is_git_stale = stale_since.is_some_and(|since| now.duration_since(since) >= GIT_STALE_AFTER);
    let since = stale_since.map(utc).unwrap_or_default();
    let git_stale = phrase!("Git has been unreachable since {}.", since);

    [
        (Event::Stopped, Some(is_stopped), stop_sentence(report)),
        (Event::Drift, drift, drifted),
        (
            Event::Contested,
            Some(!report.known.daemon.contested.is_empty()),
            contested,
        ),
        (Event::Stalled, stalled, leading_sentence(report)),
        (Event::GitStale, Some(is_git_stale), git_stale),
    ]
}

/// Returns the warnings about the failed changes that the cluster's commit has brought back, as sentences.
fn returned_changes(report: &ClusterStatus) -> String {
    let current = report.reading().and_then(|reading| reading.cluster().current());
    let returned = report.known.state().and_then(|state| state.returned.as_ref());
    returned
        .into_iter()
        .filter(|returned| Some(&returned.at) == current.as_ref())
        .flat_map(|returned| &returned.warnings)
        .map(|warning| format!(" Warning: {warning}."))
        .collect()
}

/// Returns the refused commit and the reasons; `None` if the sync only waits for hosts.
fn refusal(report: &ClusterStatus) -> Option<(String, Vec<String>)> {
    // The lack is news once, whichever commits it then blocks.
    if report
        .leading()
        .is_some_and(|leading| leading.kind() == Kind::Unguarded)
    {
        return Some(unguarded());
    }

    // A failed commit has an event of its own.
    let is_refused = report.is_blocked()
        && !report.has(Kind::BlockedByHosts)
        && (report.codes() != [Code::FAILED_COMMIT] || report.holds_successor());
    if !is_refused {
        return None;
    }

    let target = report.target()?.to_string();
    let codes = report.codes().iter().map(|code| code.as_str().to_owned());
    Some((target, codes.collect()))
}

/// Returns the sentence about the condition that keeps the daemon from deploying.
fn leading_sentence(report: &ClusterStatus) -> Phrase {
    let message = report.leading().map(Condition::message);
    message.unwrap_or_default().with_full_stop().capitalized()
}

/// Returns the sentence about a stop, with its cause.
fn stop_sentence(report: &ClusterStatus) -> Phrase {
    match report.find(Kind::Stopped) {
        Some(Condition::Stopped(Some(note))) if !report.has(Kind::HostsBroken) => {
            phrase!("ALL STOP, {}.", note.reported())
        }
        Some(_) => report.sentence(),
        None => Phrase::default(),
    }
}

/// Returns the refusal of a daemon that lacks a safeguard.
fn unguarded() -> (String, Vec<String>) {
    (String::new(), vec![Code::SAFEGUARDS.as_str().to_owned()])
}

/// Returns the abbreviated id of a commit.
fn short(commit: Option<&Revision>) -> Phrase {
    commit.map_or("nothing".into(), |commit| phrase!("{}", commit))
}
