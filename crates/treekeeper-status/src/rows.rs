//! The rows of a status. The text, the overview and the cards only lay them out.
//!
//! Each condition has at most one account, and conditions of one [`Topic`] share it, so no screen has to look for text
//! that it has already shown.

use jiff::SignedDuration;
use treekeeper_model::code::Code;
use treekeeper_model::{Phrase, SpanKind, counted, listed, phrase};
use treekeeper_promotion::VerdictState;
use treekeeper_sync::gate::Blocker;

use crate::condition::NextCommit;
use crate::headline::Headline;
use crate::observation::DaemonPresence;
use crate::outcome::blockers::reasons;
use crate::row::{StatusRow, Topic};
use crate::table::layout;
use crate::{ClusterStatus, Condition, Kind, next};

/// The two ways out of a daemon that is down.
pub const DAEMON_DOWN_HINT: &str =
    "start the daemon, or run `treekeeper serve --retire` if the daemon was removed permanently";

/// The reason why a daemon with `drift = "heal"` leaves drift.
pub const HEAL_WITHHELD: &str =
    "Self-healing only reports the drift, because on_drift is \"never-overwrite\".";

/// The label of the row of advised reindexes.
pub const ADVICE: &str = "advice";

/// The most contested znodes that a row names.
const CONTESTED_SHOWN_MAX: usize = 10;

/// The age from which a health check that no daemon repeats is shown with its time.
const CHECK_AGE_MIN: SignedDuration = SignedDuration::from_secs(25);

/// The headline and the rows of a status, the most urgent first.
pub struct StatusRows {
    pub headline: Headline,
    pub rows: Vec<StatusRow>,
}

impl StatusRows {
    /// Returns the row that the headline is about.
    pub fn cause(&self) -> Option<&StatusRow> {
        self.rows.iter().find(|row| row.is_cause)
    }
}

impl ClusterStatus {
    /// Returns the headline and the rows.
    pub fn rows(&self) -> StatusRows {
        let subject = self.subject();
        let mut rows = subject.map(|subject| self.rows_of(subject)).unwrap_or_default();
        if let Some(first) = rows.first_mut() {
            first.is_cause = true;
        }

        for condition in self
            .conditions
            .iter()
            .filter(|condition| Some(*condition) != subject)
        {
            let topic = self.topic(condition);
            let is_shared = matches!(
                topic,
                Topic::Failure | Topic::NextCommit | Topic::Git | Topic::Verdict
            );
            if !is_shared || rows.iter().all(|row| row.topic != topic) {
                rows.extend(self.rows_of(condition));
            }
        }
        rows.extend(self.verdict_rows(&rows));
        rows.extend(self.fault_rows());
        rows.extend(self.advice_row());
        rows.extend(self.note_rows());

        let headline = self.headline(subject, rows.iter().find(|row| row.is_cause));
        StatusRows { headline, rows }
    }

    /// Returns the status in one sentence.
    pub fn sentence(&self) -> Phrase {
        let rows = self.rows();
        let sentence = match rows.cause() {
            Some(cause) if !rows.headline.has_cause && cause.topic != Topic::Reading => phrase!(
                "{}: {}",
                rows.headline.sentence.without_ending(&['.']),
                cause.text
            )
            .with_full_stop(),
            _ => rows.headline.sentence,
        };

        let daemon = &self.known.daemon;
        match &daemon.heal_failure {
            _ if !self.has(Kind::Drifted) => sentence,
            Some(why) => {
                phrase!("{} Self-healing failed: {}", sentence, Phrase::quotation(why)).with_full_stop()
            }
            None if daemon.is_heal_withheld => sentence.words(" ").words(HEAL_WITHHELD),
            None => sentence,
        }
    }

    /// Returns the daemon's current failures; safe to print.
    pub fn problems(&self) -> Vec<Phrase> {
        let kinds = [
            Kind::GitDown,
            Kind::Incomparable,
            Kind::Suspect,
            Kind::ReloadDelayed,
            Kind::Unloaded,
        ];
        let conditions = kinds.into_iter().filter_map(|kind| self.find(kind));
        let ledger = self.known.observation().and_then(|it| it.records.ledger.fault());

        let mut problems = Vec::from_iter(conditions.map(Condition::message));
        problems.extend(ledger.map(|fault| fault.to_string().into()));
        problems.extend(self.fault_rows().into_iter().map(|row| row.text));
        problems
    }

    fn topic(&self, condition: &Condition) -> Topic {
        match layout(condition.kind()).topic {
            Topic::Git if !self.has(Kind::GitDown) => Topic::Other,
            topic => topic,
        }
    }

    /// Returns the rows of a condition; only a blocked commit has several.
    fn rows_of(&self, condition: &Condition) -> Vec<StatusRow> {
        if let Some(hold) = self.hold_row(condition) {
            let lift = match condition.kind() {
                // The stop must be lifted before the pause below it can be.
                Kind::PausedUnderStop => None,
                // The next sync would deploy the change that was rolled back.
                Kind::Pinned if self.has(Kind::Reintroduced) => None,
                _ => next::lifting(condition),
            };
            return vec![StatusRow {
                lift,
                ..StatusRow::new(Topic::Hold, hold.label, hold.sentence())
            }];
        }
        if let Some(next) = condition.blocked() {
            return self.blocker_rows(next);
        }
        if let Condition::Withheld(next) = condition {
            return self.blocker_rows(next);
        }

        let label = layout(condition.kind()).label;
        match self.row_text(condition) {
            Some(text) if !label.is_empty() => vec![StatusRow::new(self.topic(condition), label, text)],
            _ => Vec::new(),
        }
    }

    /// Returns the text of a condition's row; `None` if the row of the failure says that.
    fn row_text(&self, condition: &Condition) -> Option<Phrase> {
        use Condition as Is;

        let failed = self.failure();
        let is_failed = |commit| failed.as_ref().is_some_and(|(failed, _)| Some(*failed) == commit);
        Some(match condition {
            _ if self.topic(condition) == Topic::Failure => failed?.1,
            Is::Unloaded(failure) if is_failed(failure.commit.as_ref()) => return None,
            // The row of the owed reload has the reason.
            Is::Unloaded(_) if self.has(Kind::ReloadDelayed) => return None,
            Is::ReloadDelayed(owed) => owed.replacing(|text, kind| {
                let is_known = *kind == SpanKind::Quotation && self.rolled_back()?.has_reason(text);
                is_known.then(|| "it fails as it did before the rollback".into())
            }),
            Is::HeldBack(held) if is_failed(Some(&held.commit)) => return None,
            Is::Behind(next) if self.has(Kind::GitDown) => phrase!("{} is not deployed yet", next.name()),
            Is::Applying { .. } => {
                let state = self.known.state()?;
                let to = Phrase::commit(state.applying_commit());
                let at = Phrase::time(&state.at);
                phrase!(
                    "{}, {} of {} batches applied; started by {} at {}",
                    to,
                    state.step,
                    state.steps,
                    state.by,
                    at
                )
            }
            Is::Drifted(_) | Is::Incomparable(_) | Is::NoRepository => self.drift().reported(),
            Is::NoDaemon(daemon) => match daemon.presence {
                DaemonPresence::Down => {
                    phrase!("{}; {}", condition.message(), Phrase::from(DAEMON_DOWN_HINT))
                }
                DaemonPresence::Unknown => condition.message(),
                DaemonPresence::Running | DaemonPresence::None => return None,
            },
            Is::Standby => phrase!(
                "the leader is {}",
                self.known.daemon.leader.as_deref().unwrap_or("another replica")
            ),
            _ => condition.message(),
        })
    }

    /// Returns why the next commit is not deployed, apart from the holds, the hosts and the stage, which have rows.
    fn blocker_rows(&self, next: &NextCommit) -> Vec<StatusRow> {
        let row = |text: Phrase| StatusRow::new(Topic::NextCommit, "blocked", text);
        let Some(attempt) = &next.attempt else {
            return Vec::new();
        };
        if let Some((first, others)) = attempt.errors.split_first() {
            let details = others.iter().map(|error| error.printable().into()).collect();
            return vec![StatusRow {
                details,
                ..row(first.clone())
            }];
        }

        let is_rolled_back = self
            .rolled_back()
            .is_some_and(|it| Some(&it.commit) == next.commit.as_ref());
        let is_held_back = self
            .known
            .stage
            .held_back
            .iter()
            .any(|it| Some(&it.commit) == next.commit.as_ref());
        let mut rows = Vec::new();
        for (blocker, reason) in attempt.blockers.iter().zip(reasons(&attempt.blockers)) {
            let has_own_row = match reason.code {
                Code::STOPPED | Code::PINNED | Code::NOT_CONVERGED | Code::PAUSED => true,
                Code::FAILED_COMMIT => is_rolled_back,
                Code::PROMOTION => is_held_back,
                Code::SAFEGUARDS => self.has(Kind::Unguarded),
                _ => false,
            };
            if has_own_row {
                continue;
            }
            let text = match blocker {
                Blocker::Vetoed { output, .. } if let Some(last) = output.last() => {
                    phrase!("{}: {}", reason.text, Phrase::quotation(last))
                }
                _ => reason.text,
            };
            rows.push(StatusRow {
                details: reason.details,
                code: Some(reason.code),
                ..row(text)
            });
        }
        rows
    }

    /// Returns a verdict that no condition is about, and the time of a check that nothing repeats.
    fn verdict_rows(&self, earlier: &[StatusRow]) -> Vec<StatusRow> {
        let Some(verdict) = self
            .verdict()
            .filter(|verdict| verdict.state != VerdictState::Passed)
        else {
            return Vec::new();
        };
        let mut rows = Vec::new();
        if earlier
            .iter()
            .all(|row| !matches!(row.topic, Topic::Failure | Topic::Verdict))
        {
            rows.push(StatusRow::new(Topic::Verdict, "verdict", verdict.sentence()));
        }

        if self.has(Kind::NoDaemon)
            && let Some((last, now)) = verdict.last_check().zip(self.observed_at())
            && now.duration_since(last) >= CHECK_AGE_MIN
        {
            rows.push(StatusRow::new(
                Topic::Aged,
                "checked",
                phrase!("the last health check ran {}", last),
            ));
        }
        rows
    }

    /// Returns the failures that are no conditions.
    fn fault_rows(&self) -> Vec<StatusRow> {
        let problem = |text| StatusRow::new(Topic::Other, "problem", text);
        let reload = |text| StatusRow::new(Topic::Other, "reload", text);
        let heal_failure = self.known.daemon.heal_failure.as_ref();

        let mut rows = Vec::from_iter(self.leader_fetch_failure().map(problem));
        rows.extend(
            heal_failure.map(|why| problem(phrase!("self-healing failed: {}", Phrase::quotation(why)))),
        );
        if let Some(reading) = self.reading() {
            rows.extend(reading.rewind_notice().map(problem));
            rows.extend(reading.after_sync.other_failures().map(reload));
        }
        rows
    }

    /// Returns the newest change after which searches can miss old documents, and counts the others.
    fn advice_row(&self) -> Option<StatusRow> {
        let (newest, others) = self.advised_reindexes().split_last()?;
        let mut text = phrase!("reindex {}", newest.advice());
        if !others.is_empty() {
            text = phrase!(
                "{}; {}: `treekeeper collections`",
                text,
                counted(others.len(), "earlier change")
            );
        }
        Some(StatusRow::new(Topic::Aged, ADVICE, text))
    }

    fn note_rows(&self) -> Vec<StatusRow> {
        let note = |text: Phrase| StatusRow::new(Topic::Other, "note", text);
        let daemon = &self.known.daemon;

        let mut rows = Vec::from_iter(self.known.git.unfollowed.clone().map(|text| note(text.into())));
        if daemon.is_heal_withheld && self.has(Kind::Drifted) {
            rows.push(note(HEAL_WITHHELD.into()));
        }
        if !daemon.contested.is_empty() {
            let text = phrase!(
                "{} drifted again after every heal",
                listed(&daemon.contested, CONTESTED_SHOWN_MAX)
            );
            rows.push(StatusRow::new(Topic::Other, "contested", text));
        }
        rows
    }
}
