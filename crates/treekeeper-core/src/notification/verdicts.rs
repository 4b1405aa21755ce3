//! The events derived from a cluster's stored verdicts, so that no event is lost when the next commit follows at once.

use super::Event;
use crate::model::Revision;
use crate::operation::Timestamp;
use crate::promotion::{Cause, Verdict, VerdictState};
use crate::report::status::ClusterStatus;

/// One event of a verdict.
pub(super) struct VerdictEvent<'a> {
    /// A key that stays the same whenever this event is derived again.
    pub key: String,
    pub event: Event,
    pub text: String,
    pub commit: &'a Revision,
    /// When the watch began.
    pub since: Timestamp,
}

/// Returns all events of a cluster's verdicts, oldest first; `None` if it has none or they cannot be read.
pub(super) fn events(report: &ClusterStatus) -> Option<Vec<VerdictEvent<'_>>> {
    let Some(ledger) = report.reading.as_ref().and_then(|it| it.ledger()) else {
        return report.verdict.as_ref().map(of_verdict);
    };
    let own = ledger.stage.as_ref().map(|it| &it.cluster);
    let invalid = ledger.rejections.iter().filter_map(|it| match &it.cause {
        Cause::Invalid { reason, at } if Some(&it.cluster) == own => {
            let text = format!("{:.12} failed: {reason}.", it.commit);
            Some(event(("invalid", Event::DeploymentFailed), text, &it.commit, *at))
        }
        _ => None,
    });
    Some(
        ledger
            .verdicts
            .iter()
            .flat_map(of_verdict)
            .chain(invalid)
            .collect(),
    )
}

fn of_verdict(verdict: &Verdict) -> Vec<VerdictEvent<'_>> {
    let commit = &verdict.commit;
    let sentence = || verdict.sentence() + ".";
    // The outcome to report is not known until the response has finished.
    let has_failed = verdict.state == VerdictState::Failed && !verdict.is_responding();
    let back = verdict.rolled_back_to.as_ref().filter(|_| has_failed);
    let unhealthy = back.zip(verdict.still_unhealthy.as_ref());
    let all = [
        (("failed", Event::DeploymentFailed), has_failed.then(sentence)),
        (
            ("back", Event::RolledBack),
            back.map(|to| format!("Rolled back from {commit:.12} to {to:.12}.")),
        ),
        (
            ("unhealthy", Event::DeploymentFailed),
            unhealthy.map(|(to, why)| {
                format!("The cluster is still unhealthy after the rollback to {to:.12}: {why}.")
            }),
        ),
        (("overdue", Event::VerdictOverdue), verdict.overdue.then(sentence)),
    ];
    all.into_iter()
        .filter_map(|(kind, text)| Some(event(kind, text?, commit, verdict.since)))
        .collect()
}

fn event<'a>(
    (kind, event): (&str, Event),
    text: String,
    commit: &'a Revision,
    since: Timestamp,
) -> VerdictEvent<'a> {
    let key = format!("{kind} {commit:.12} {}", since.as_millisecond());
    VerdictEvent {
        key,
        event,
        text,
        commit,
        since,
    }
}
