//! Keeps the cluster's record of its safeguards current after a sync, and tells the operator what changed.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::safeguards::{self, Safeguard, SafeguardRecord, Safeguards};
use treekeeper_status::observation::Records;
use treekeeper_sync::operation::{Mode, Outcome, Receipt};
use treekeeper_sync::remedies;

use super::connection::ClusterClient;
use super::store::records;
use crate::admission::{SyncRequest, Trigger, drops_safeguards, may_record};

/// Records the safeguards of the configuration with which a sync has run.
pub(super) async fn record(
    session: &impl ClusterClient,
    request: &SyncRequest,
    trigger: &Trigger,
    (records, configured): (&Records, &Safeguards),
    receipt: &mut Receipt,
) {
    let Ok(stored) = records.safeguards.known() else {
        return;
    };
    if !is_accepted(request, trigger, receipt) {
        return;
    }
    if !may_record(trigger, records) {
        if request.drops_lacking() && !records.lacking(configured).is_empty() {
            receipt.warnings.push(remedies::UNDROPPED_SAFEGUARDS.to_owned());
        }
        return;
    }

    let drops = drops_safeguards(request, trigger, records);
    let updated = |old: &SafeguardRecord| {
        if drops {
            old.replaced_by(configured)
        } else {
            old.extended_by(configured)
        }
    };
    if stored.as_ref().is_some_and(|old| updated(old) == *old) {
        return;
    }

    let written = records::replace(session, async |old: Option<&SafeguardRecord>| {
        let old = old.cloned().unwrap_or_default();
        let new = updated(&old);
        Ok((changes(&old, &new), Some(new)))
    });
    match written.await {
        Ok(changes) => receipt.notes.extend(changes),
        Err(why) => receipt.warnings.push(format!(
            "cannot record the safeguards, so other machines may sync without them: {why}"
        )),
    }
}

/// Returns the warning of a rollback about the recorded safeguards that it can neither apply nor leave owed.
pub(super) fn unapplied(records: &Records, configured: &Safeguards) -> Option<String> {
    if let Some(fault) = records.safeguards.fault() {
        return Some(format!(
            "the cluster's safeguards are unknown, so its applications may need a reload: {fault}"
        ));
    }

    let mut lacking = records.lacking(configured);
    lacking.retain(|recorded| {
        matches!(
            recorded.safeguard,
            Safeguard::Hosts { .. }
                | Safeguard::Acl { .. }
                | Safeguard::AuthAcl
                | Safeguard::OnDrift { .. }
                | Safeguard::BeforeSync { .. }
        )
    });
    let names = safeguards::names(&lacking);
    (!lacking.is_empty())
        .then(|| format!("the rollback runs without safeguards that this configuration lacks: {names}"))
}

/// Returns whether the sync has shown its configuration to be one for this cluster.
fn is_accepted(request: &SyncRequest, trigger: &Trigger, receipt: &Receipt) -> bool {
    if !matches!(trigger, Trigger::LeaderPoll(_)) {
        return request.mode == Mode::Apply && receipt.outcome.is_success();
    }

    // A daemon may only plan or wait for a long time, during which its safeguards must count.
    let is_foreign = |lift: LiftBlocker| {
        matches!(
            lift,
            LiftBlocker::OtherRepository
                | LiftBlocker::Takeover
                | LiftBlocker::OutsideStages
                | LiftBlocker::DaemonSafeguards
        )
    };
    let has_met_gates = receipt.outcome.is_success() || matches!(receipt.outcome, Outcome::Refused(_));
    let mut blockers = receipt.found_blockers().iter();
    has_met_gates && receipt.revision.is_some() && !blockers.any(|blocker| is_foreign(blocker.lift()))
}

fn changes(old: &SafeguardRecord, new: &SafeguardRecord) -> Vec<String> {
    let sentences = [
        ("every sync of this cluster now needs", new.beyond(old)),
        ("syncs of this cluster no longer need", old.beyond(new)),
    ];
    let changed = sentences.into_iter().filter(|(_, changed)| !changed.is_empty());
    changed
        .map(|(start, changed)| format!("{start} these safeguards: {}", safeguards::names(&changed)))
        .collect()
}
