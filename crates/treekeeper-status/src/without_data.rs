//! The status and the stages for a reader who may not see the data of znodes.
//!
//! A conflict quotes that data, and so can the output of any program that has read it: a health check, a command, Solr
//! or an agent's check. The causes that are recorded with such output are replaced as a whole.

use std::sync::Arc;

use treekeeper_model::cluster::StateNode;
use treekeeper_model::follow_up::FollowUps;
use treekeeper_model::{Observed, Phrase, SpanKind};
use treekeeper_promotion::{Facts, Ledger, Verdict};
use treekeeper_sync::gate::Blocker;

use super::owed::FollowUpReport;
use super::reading::ReadingWithDrift;
use super::{Attempt, ClusterStatus};
use crate::observation::ReadingWithRecords;

/// The text in place of a cause.
pub const WITHHELD: &str = "the cause is shown only with a token";
/// The text in place of the output of a failed step.
pub const STEP_FAILED: &str = "a reload or a command failed";

impl ClusterStatus {
    /// Returns the status without anything that can quote the data of znodes.
    #[must_use]
    pub fn without_data(&self) -> ClusterStatus {
        self.amended(|known| {
            if let Some((reading, _)) = &mut known.cluster {
                reading.remove_data();
            }
            if let Some(poll) = &mut known.git.poll {
                Arc::make_mut(poll).remove_data();
            }
            if let Some(rollback) = &mut known.recovery.rollback {
                Arc::make_mut(&mut rollback.attempt).remove_data();
            }
            withhold(&mut known.daemon.heal_failure);
        })
    }
}

/// Returns the facts without anything that can quote the data of znodes.
#[must_use]
pub fn facts_without_data(mut facts: Facts) -> Facts {
    for member in &mut facts.members {
        member.health.ledger = ledger_without_data(&member.health.ledger);
        if let Some((_, why)) = &mut member.health.trouble {
            remove_quotations(why);
        }
    }
    facts
}

impl ReadingWithDrift {
    fn remove_data(&mut self) {
        let observation = Arc::make_mut(&mut self.observation);
        observation.remove_data();

        self.after_sync = FollowUpReport::of(
            &observation.follow_ups,
            observation.cluster.current().as_ref(),
            observation.records.daemon,
        );
        self.verdict.iter_mut().for_each(remove_causes);
        for host in &mut self.hosts {
            withhold(&mut host.repair_error);
        }
    }
}

impl ReadingWithRecords {
    fn remove_data(&mut self) {
        for host in &mut self.cluster.hosts {
            host.output = None;
            withhold(&mut host.repair_error);
        }
        if let Some(failure) = &mut self.convergence.failure {
            WITHHELD.clone_into(&mut failure.error);
        }
        if let Observed::Known(StateNode::Present(state, _)) = &mut self.cluster.state
            && let Some(stop) = &mut state.stop
            && stop.is_automatic()
        {
            stop.reason = None;
        }

        let stored = |ledger: &Option<Arc<Ledger>>| ledger.as_deref().map(ledger_without_data);
        self.records.ledger = self.records.ledger.map(stored);
        if let Some(verdicts) = &mut self.verdicts {
            *verdicts = verdicts.map(|ledger| ledger_without_data(ledger));
        }
        remove_step_output(&mut self.follow_ups);
    }
}

fn remove_causes(verdict: &mut Verdict) {
    withhold(&mut verdict.reason);
    withhold(&mut verdict.owed);
    withhold(&mut verdict.no_rollback);
    withhold(&mut verdict.still_unhealthy);
    for run in &mut verdict.checks {
        withhold(&mut run.failure);
    }
}

impl Attempt {
    fn remove_data(&mut self) {
        for blocker in &mut self.blockers {
            let mut lines = Vec::new();
            match blocker {
                Blocker::Conflict(conflicts) => lines.append(&mut conflicts.sides),
                // The command has read the plan.
                Blocker::Vetoed { output, .. } => lines.append(output),
                Blocker::Stopped { note: Some(note), .. } => remove_quotations(note),
                Blocker::Withheld(withheld) => remove_quotations(&mut withheld.why),
                _ => {}
            }
        }
    }
}

fn ledger_without_data(ledger: &Ledger) -> Arc<Ledger> {
    let mut ledger = ledger.clone();
    ledger.verdicts.iter_mut().for_each(remove_causes);
    Arc::new(ledger)
}

fn remove_step_output(follow_ups: &mut FollowUps) {
    follow_ups.owed = follow_ups.owed.map(|owed| {
        let mut owed = owed.clone()?;
        if let Some(attempt) = &mut owed.attempt {
            WITHHELD.clone_into(&mut attempt.reason);
        }
        Some(owed)
    });
    follow_ups.reindexes = follow_ups.reindexes.map(|record| {
        let mut record = record.clone();
        record.collections.iter_mut().for_each(|it| it.formats.clear());
        record
    });
    follow_ups.log = follow_ups.log.map(|log| {
        let mut log = log.clone();
        for failure in &mut log.failures {
            failure.reason = format!("{STEP_FAILED}; {WITHHELD}");
        }
        log
    });
}

fn remove_quotations(phrase: &mut Phrase) {
    *phrase = phrase.replacing(|_, span| (*span == SpanKind::Quotation).then(|| Phrase::quotation(WITHHELD)));
}

fn withhold(cause: &mut Option<String>) {
    if let Some(cause) = cause {
        WITHHELD.clone_into(cause);
    }
}
