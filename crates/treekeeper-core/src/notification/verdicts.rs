//! The events derived from a cluster's stored verdicts, so that no event is lost when the next commit follows at once.

use treekeeper_model::Revision;
use treekeeper_sync::operation::Timestamp;

use super::Event;
use crate::promotion::{Cause, Verdict, VerdictState};
use crate::status::ClusterStatus;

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
    let Some(ledger) = report.reading().and_then(|it| it.ledger()) else {
        return report.verdict().map(of_verdict);
    };
    let own = ledger.stage.as_ref().map(|it| &it.cluster);
    let invalid = ledger.rejections.iter().filter_map(|it| match &it.cause {
        Cause::Invalid { reason, at } if Some(&it.cluster) == own => {
            let text = format!("{:.12} failed: {reason}.", it.commit);
            Some(event("invalid", Event::DeploymentFailed, text, &it.commit, *at))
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
    let mut events = Vec::new();
    let mut add = |key: &str, kind: Event, text: String| {
        events.push(event(key, kind, text, commit, verdict.since));
    };

    // The outcome to report is not known until the response has finished.
    if verdict.state == VerdictState::Failed && !verdict.is_responding() {
        let text = verdict.sentence_without_commits() + ".";
        add("failed", Event::DeploymentFailed, text);
        if let Some(to) = &verdict.rolled_back_to {
            let text = format!("Rolled back from {commit:.12} to {to:.12}.");
            add("back", Event::RolledBack, text);
            if let Some(why) = &verdict.still_unhealthy {
                let text = format!("The cluster is still unhealthy after the rollback to {to:.12}: {why}.");
                add("unhealthy", Event::DeploymentFailed, text);
            }
        }
    }
    if verdict.overdue {
        add("overdue", Event::VerdictOverdue, verdict.sentence() + ".");
    }
    events
}

fn event<'a>(
    kind: &str,
    event: Event,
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
