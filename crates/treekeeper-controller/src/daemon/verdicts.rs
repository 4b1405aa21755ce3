//! The daemon's reaction to the observed verdicts: it logs a new one, and wakes the watcher.

use treekeeper_promotion::{HostsState, Verdict, VerdictState};
use treekeeper_reconciler::{Event, Role};
use treekeeper_status::observation::ReadingWithRecords;

use super::process::Process;
use super::{Daemon, Notice};

impl<P: Process> Daemon<P> {
    /// Wakes the watcher if it has work, and logs a verdict that the previous observation did not have.
    pub(super) async fn note_verdicts(&mut self, observation: &ReadingWithRecords) {
        // A retry may admit the commit that the last poll has refused.
        if self
            .known
            .observation()
            .is_some_and(|previous| has_new_retry(previous, observation))
        {
            self.handle_event(Event::PollBy(self.now()));
        }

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

fn has_new_retry(previous: &ReadingWithRecords, observation: &ReadingWithRecords) -> bool {
    let Some((before, after)) = previous.known_verdicts().zip(observation.known_verdicts()) else {
        return false;
    };
    after.failed_trees().count() < before.failed_trees().count()
        || after
            .retried
            .iter()
            .any(|commit| !before.retried.contains(commit))
}

fn needs_watcher(observation: &ReadingWithRecords) -> bool {
    let Some(ledger) = observation.known_verdicts() else {
        return false;
    };
    let is_stored = observation
        .records
        .ledger
        .known()
        .is_ok_and(|stored| stored.as_ref() == Some(ledger));
    let is_refuted = matches!(HostsState::from(&observation.convergence), HostsState::Failed(_))
        && ledger
            .current_verdict()
            .is_some_and(|verdict| verdict.state == VerdictState::Passed);
    !is_stored
        || is_refuted
        || ledger.is_open()
        || ledger.due_follow_ups(&observation.follow_ups).is_some()
        || observation.follow_ups.known_skipped().is_some()
        || !observation.follow_ups.known_reindexes().is_empty()
        || !observation.follow_ups.advice.changes.is_empty()
}

/// Returns the verdict on the newest deployment, once its watch and the response to it have ended.
fn final_verdict(observation: &ReadingWithRecords) -> Option<&Verdict> {
    let verdict = observation.known_verdicts()?.latest();
    verdict.filter(|verdict| verdict.state != VerdictState::Watching && !verdict.is_responding())
}
