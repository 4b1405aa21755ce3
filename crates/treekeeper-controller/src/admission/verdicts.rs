//! The gates that come from the cluster's own ledger: the commits that have failed in it.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{Intent, Phrase, Problem, phrase};
use treekeeper_promotion::{Ledger, VerdictState};
use treekeeper_sync::gate::{Admission, Withheld};

use super::request::{SyncRequest, Trigger};
use super::{Clearance, Evidence};

/// Adds the gates of the cluster's verdicts.
pub(super) fn add_gates(
    request: &SyncRequest,
    trigger: &Trigger,
    evidence: &Evidence,
    Clearance { gates, overrides, .. }: &mut Clearance,
) -> Result<(), Problem> {
    let ledger = match evidence.records.ledger.known() {
        Ok(ledger) => ledger.clone().unwrap_or_default(),
        // A rollback must never be prevented. Without verdicts, it can only go to an older commit.
        Err(_) if request.intent == Intent::Rollback => Default::default(),
        Err(fault) => return Err(fault.into()),
    };

    // If the deployed commit has failed or was not loaded, this is the last commit that Solr has loaded.
    gates.last_loaded = ledger.loaded_before_incident().cloned();
    if !overrides.force.failed {
        // A repair must not write files again that an application has refused.
        gates.unrepairable = ledger.why_unrepairable();
    }

    if request.intent != Intent::Rollback {
        gates.undone = ledger.undone_changes().collect();
    }

    match (trigger, &evidence.rules.stage) {
        // A promotion lifts the rejection of its commit.
        (Trigger::Promotion(_), _) => {}
        (Trigger::FleetPlan, Some(_)) => {
            withhold_failed(&ledger, gates);
            withhold_rejected(&ledger, gates);
        }
        (_, Some(_)) if request.intent == Intent::Rollback => restrict_rollback_targets(&ledger, gates),
        (_, Some(_)) => {
            withhold_rejected(&ledger, gates);
            withhold_undone(&ledger, gates);
        }
        // Without stages, an operator can deploy a failed commit by forcing the sync or naming its id.
        (_, None) if overrides.force.failed || request.intent == Intent::Rollback => return Ok(()),
        (Trigger::PullRequest, None) => withhold_failed(&ledger, gates),
        (_, None) => {
            withhold_failed(&ledger, gates);
            gates.named_failure = gates
                .withheld
                .iter()
                .find(|failed| request.names(&failed.commit))
                .cloned();
        }
    }

    // The cluster's commit can fail and be rolled back before this sync has the lock.
    gates.admitted_at.clone_from(&evidence.written.replaced);
    if let Some(commit) = &evidence.written.replaced
        && (evidence.rules.stage.is_some() || !request.names(commit))
    {
        gates.withheld.push(Withheld {
            commit: commit.clone(),
            why: "the commit was replaced during this sync".into(),
            lift: LiftBlocker::FailedCommit,
        });
    }
    Ok(())
}

/// Withholds the commits that a cluster of a stage has rejected since the stage's facts were read.
fn withhold_rejected(ledger: &Ledger, gates: &mut Admission) {
    let rejected = ledger.verdicts.iter().filter(|verdict| verdict.is_rejected());
    gates.withheld.extend(rejected.map(|verdict| Withheld {
        commit: verdict.commit.clone(),
        why: "the commit failed or was rolled back in this cluster".into(),
        lift: LiftBlocker::Promotion(None),
    }));
}

/// Withholds the commits that have failed in the cluster, and all commits with the same trees.
fn withhold_failed(ledger: &Ledger, gates: &mut Admission) {
    let failed = ledger
        .verdicts
        .iter()
        .filter(|verdict| verdict.state == VerdictState::Failed);
    gates.withheld.extend(failed.map(|verdict| Withheld {
        commit: verdict.commit.clone(),
        why: phrase!(
            "the commit already failed in this cluster: {}",
            Phrase::quotation(verdict.reason.as_deref().unwrap_or_default()).printable()
        ),
        lift: LiftBlocker::FailedCommit,
    }));

    let trees = ledger
        .failed_trees()
        .filter_map(|(commit, tree)| Some((commit.clone(), tree?.to_owned())));
    gates.failed_trees = trees.collect();
    withhold_undone(ledger, gates);
}

/// Withholds the commits that would bring a failed change back.
fn withhold_undone(ledger: &Ledger, gates: &mut Admission) {
    gates.holds_undone = true;
    gates.retried = ledger.admitted_despite_failures().cloned().collect();
}

/// Restricts the rollback of a cluster in a stage to commits that the cluster has deployed and not rejected.
pub(super) fn restrict_rollback_targets(ledger: &Ledger, gates: &mut Admission) {
    let known = ledger.verdicts.iter().filter(|verdict| !verdict.is_rejected());
    gates.rollback_targets = Some(known.map(|verdict| verdict.commit.clone()).collect());
}
