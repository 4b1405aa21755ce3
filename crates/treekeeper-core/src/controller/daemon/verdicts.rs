//! The daemon's reaction to the observed verdicts: it logs a new one, and wakes the watcher.

use super::process::Process;
use super::{Daemon, Notice};
use crate::observation::ClusterObservation;
use crate::promotion::{Verdict, VerdictState};
use crate::reconciler::Role;

impl<P: Process> Daemon<P> {
    /// Wakes the watcher if it has work, and logs a verdict that the previous observation did not have.
    pub(super) async fn note_verdicts(&self, observation: &ClusterObservation) {
        self.is_watch_due
            .set(needs_watcher(observation) && self.reconciler.role() == Some(Role::Leader));

        if let Some(previous) = self.known.observation()
            && let Some(verdict) = final_verdict(observation)
            && final_verdict(previous).is_none_or(|before| before.sentence() != verdict.sentence())
        {
            self.process
                .announce(Notice::Judged(Box::new(verdict.clone())))
                .await;
        }
    }
}

fn needs_watcher(observation: &ClusterObservation) -> bool {
    let Some(ledger) = observation.known_verdicts() else {
        return false;
    };
    let is_stored = observation
        .records
        .ledger
        .known()
        .is_ok_and(|stored| stored.as_ref() == Some(ledger));
    !is_stored
        || ledger.is_open()
        || ledger.due_follow_ups(&observation.follow_ups).is_some()
        || observation.follow_ups.known_skipped().is_some()
}

/// Returns the verdict on the newest deployment, once its watch and the response to it have ended.
fn final_verdict(observation: &ClusterObservation) -> Option<&Verdict> {
    let verdict = observation.known_verdicts()?.latest();
    verdict.filter(|verdict| verdict.state != VerdictState::Watching && !verdict.is_responding())
}
