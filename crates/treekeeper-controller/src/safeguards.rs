//! Keeps the cluster's record of its safeguards current after a sync, and tells the operator what changed.

use treekeeper_model::Problem;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::safeguards::{self, Safeguard, SafeguardRecord, Safeguards};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_status::observation::{DaemonPresence, Records};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Mode, Outcome, Receipt};

use super::connection::ClusterClient;
use super::store::records;
use crate::admission::{SyncRequest, Trigger};
use crate::operate::audit_event;
use crate::service::Service;
use crate::steps::{drop_advice, drop_owed};

/// Records the safeguards of the configuration with which a sync has run.
pub(super) async fn record(
    service: &impl Service,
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

    // A daemon that is not retired owns the record, so a command beside it can only drop from it.
    let may_add = trigger.is_served() || records.daemon == DaemonPresence::None;
    let updated = |old: &SafeguardRecord| {
        let mut new = if may_add {
            old.extended_by(configured)
        } else {
            old.clone()
        };
        if request.drops_lacking() {
            new.safeguards.retain(|it| configured.covers(&it.safeguard));
        }
        // One configuration can serve several clusters, of which only some are Solr's.
        if !receipt.files.has_configset {
            new.safeguards
                .retain(|it| it.safeguard != Safeguard::Solr || old.safeguards.contains(it));
        }
        new
    };
    if stored.as_ref().map_or(!may_add, |old| updated(old) == *old) {
        return;
    }

    let written = async {
        let (old, new) = records::replace(session, async |old: Option<&SafeguardRecord>| {
            let old = old.cloned().unwrap_or_default();
            let new = updated(&old);
            Ok(((old, new.clone()), Some(new)))
        })
        .await?;

        let mut notices = changes(&old, &new);
        let dropped = old.beyond(&new);
        if !dropped.is_empty() {
            // The sync's own entry may say that it was refused.
            let description = format!("drop {}", safeguards::names(&dropped));
            let ended = Conclusion::done("Dropped the safeguards.");
            audit_event(
                service,
                session,
                "safeguards",
                &description,
                &ended,
                "the dropped safeguards",
            )
            .await;
        }
        if dropped.iter().any(|it| it.safeguard.is_step()) {
            notices.extend(
                drop_owed(session, configured)
                    .await?
                    .map(|steps| format!("dropped {steps}")),
            );
        }
        if dropped.iter().any(|it| it.safeguard == Safeguard::Solr) {
            notices.extend(
                drop_advice(session)
                    .await?
                    .map(|advice| format!("dropped {advice}")),
            );
        }
        Ok::<_, Problem>(notices)
    };
    match written.await {
        Ok(notices) => receipt.notices.extend(notices),
        Err(why) => receipt.warn_once(format!(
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
    // A daemon may only plan or wait for a long time, during which its safeguards must count.
    let is_leader = matches!(trigger, Trigger::LeaderPoll(_));
    let is_excused = |blocker: &Blocker| match blocker.lift() {
        LiftBlocker::OtherRepository
        | LiftBlocker::Takeover
        | LiftBlocker::OutsideStages
        | LiftBlocker::DaemonSafeguards => false,
        // A hold says nothing against the configuration.
        _ => is_leader || [Code::PROMOTION, Code::PINNED, Code::PAUSED].contains(&blocker.code()),
    };

    let has_met_gates = receipt.outcome.is_success() || matches!(receipt.outcome, Outcome::Refused(_));
    (is_leader || request.mode == Mode::Apply)
        && has_met_gates
        && receipt.revision.is_some()
        && receipt.found_blockers().iter().all(is_excused)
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
