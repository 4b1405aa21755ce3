//! The events derived from a cluster's stored verdicts, so that no event is lost when the next commit follows at once.

use treekeeper_model::cluster::Pin;
use treekeeper_model::{Phrase, Revision, phrase};
use treekeeper_promotion::{Cause, Verdict, VerdictState};
use treekeeper_status::ClusterStatus;
use treekeeper_sync::operation::Timestamp;

use super::{Event, Part};

/// One event of a verdict.
pub(super) struct VerdictEvent<'a> {
    /// A key that stays the same whenever this event is derived again.
    pub key: String,
    pub event: Event,
    pub text: Phrase,
    pub commit: &'a Revision,
    /// When the watch began.
    pub since: Timestamp,
    pub part: Part,
    /// Whether the event is of the verdict that the status shows, of a later one, or of the newest commit.
    pub is_latest: bool,
}

impl VerdictEvent<'_> {
    /// Returns the key of the same verdict's early failure.
    pub(crate) fn early_key(&self) -> String {
        key(EARLY, self.commit, self.since)
    }
}

/// The kind of event in the key of an early failure.
const EARLY: &str = "failing";

/// Returns all events of a cluster's verdicts, oldest first; `None` if it has none or they cannot be read.
pub(super) fn events(report: &ClusterStatus) -> Option<Vec<VerdictEvent<'_>>> {
    let Some(ledger) = report.reading().and_then(|it| it.ledger()) else {
        return report
            .verdict()
            .map(|verdict| of_verdict(verdict, pin(report), true));
    };

    let mut events = Vec::new();
    let mut is_latest = false;
    for verdict in &ledger.verdicts {
        is_latest |= report
            .verdict()
            .is_none_or(|shown| shown.commit == verdict.commit);
        events.extend(of_verdict(verdict, pin(report), is_latest));
    }

    let own = ledger.stage.as_ref().map(|it| &it.cluster);
    for rejection in ledger.rejections.iter().filter(|it| Some(&it.cluster) == own) {
        if let Cause::Invalid { reason, at } = &rejection.cause {
            let commit = &rejection.commit;
            let text = phrase!("{} failed: {}.", commit, reason);
            events.push(VerdictEvent {
                is_latest: report.target().is_none_or(|newest| newest == commit),
                ..event("invalid", Event::DeploymentFailed, text, commit, *at)
            });
        }
    }
    Some(events)
}

/// Returns the pin, which only a rollback by hand sets.
pub(super) fn pin(report: &ClusterStatus) -> Option<&Pin> {
    report.reading()?.cluster().pin()
}

/// Returns the sentence about the rollback that has set a pin.
pub(super) fn by_hand(from: &Revision, pin: &Pin) -> Phrase {
    let why = pin
        .reason
        .as_ref()
        .map(|reason| phrase!(": {}", reason.trim_end_matches('.')));
    phrase!(
        "Rolled back by hand from {} to {}, by {}{}.",
        from,
        pin.commit,
        pin.by,
        why.unwrap_or_default()
    )
}

fn of_verdict<'a>(verdict: &'a Verdict, pin: Option<&Pin>, is_latest: bool) -> Vec<VerdictEvent<'a>> {
    let commit = &verdict.commit;
    let mut events = Vec::new();
    let mut add = |key: &str, kind: Event, text: Phrase, part: Part| {
        events.push(VerdictEvent {
            part,
            is_latest,
            ..event(key, kind, text, commit, verdict.since)
        });
    };

    if verdict.state == VerdictState::Failed {
        let text = verdict.sentence_without_commits().words(".");
        // The outcome to report is not known until the response has finished.
        if verdict.is_responding() {
            add(EARLY, Event::DeploymentFailed, text, Part::EarlyFailure);
        } else {
            let is_repeat = verdict.no_rollback.is_none() && verdict.left.is_empty();
            add(
                "failed",
                Event::DeploymentFailed,
                text,
                Part::Failure { is_repeat },
            );
        }
        if let Some(to) = &verdict.rolled_back_to {
            match pin.filter(|pin| pin.commit == *to) {
                Some(pin) => add("back", Event::RolledBack, by_hand(commit, pin), Part::Alone),
                None => {
                    let text = phrase!("Rolled back from {} to {}.", commit, to);
                    add("back", Event::RolledBack, text, Part::AutomaticRollback);
                }
            }
            if let Some(why) = &verdict.still_unhealthy {
                let text = phrase!(
                    "The cluster is still unhealthy after the rollback to {}: {}.",
                    to,
                    why
                );
                add("unhealthy", Event::DeploymentFailed, text, Part::Alone);
            }
        }
    }
    if verdict.overdue {
        add(
            "overdue",
            Event::VerdictOverdue,
            verdict.sentence().words("."),
            Part::Alone,
        );
    }
    events
}

fn event<'a>(
    kind: &str,
    event: Event,
    text: Phrase,
    commit: &'a Revision,
    since: Timestamp,
) -> VerdictEvent<'a> {
    VerdictEvent {
        key: key(kind, commit, since),
        event,
        text,
        commit,
        since,
        part: Part::Alone,
        is_latest: false,
    }
}

fn key(kind: &str, commit: &Revision, since: Timestamp) -> String {
    format!("{kind} {commit:.12} {}", since.as_millisecond())
}
