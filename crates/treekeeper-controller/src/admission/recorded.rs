//! The gate of a configuration that lacks the stage or a safeguard that the cluster has recorded.
//!
//! `--outside-stages` skips the gate once, and together with `--adopt` it removes what is lacking from the record. A
//! rollback never meets the gate.

use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::safeguards::{self, RecordedSafeguard, Safeguard};
use treekeeper_model::{Intent, Problem, RecordFault, printable};
use treekeeper_status::observation::{DaemonPresence, Records};
use treekeeper_sync::gate::Admission;
use treekeeper_sync::operation::Mode;

use super::request::{SyncRequest, Trigger};
use super::rules::ServiceRules;
use super::verdicts::restrict_rollback_targets;
use super::{Evidence, Write};

/// Refuses a sync whose configuration lacks what the cluster has recorded, or may have recorded.
pub(super) fn check(
    request: &SyncRequest,
    trigger: &Trigger,
    evidence: &Evidence,
    gates: &mut Admission,
) -> Result<Option<Write>, Problem> {
    let Evidence { rules, records, .. } = evidence;
    if !request.drops_lacking() {
        gates.lacking = rules.safeguards_to_honor(records);
    }
    // Neither a pull request nor a working tree is deployed from the machine that plans it.
    if *trigger == Trigger::PullRequest {
        return Ok(None);
    }

    let write = check_stage(request, trigger, evidence, gates)?;
    // A status is about the cluster, so it is the same on every machine.
    if is_exempt(request) || rules.is_of_worktree || matches!(trigger, Trigger::Status(_)) {
        return Ok(write);
    }

    if let Some(fault) = records.safeguards.fault() {
        gates
            .unguarded
            .push(unreadable(fault, "may have safeguards", lift(trigger, records))?);
    } else if let Some(why) = rules.why_unguarded(records) {
        gates.unguarded.push((why, lift(trigger, records)));
    }

    Ok(write)
}

impl ServiceRules {
    /// Returns why this configuration may not sync or heal the cluster; safe to print.
    pub fn why_unguarded(&self, records: &Records) -> Option<String> {
        let lacking = records.lacking(&self.safeguards);
        (!lacking.is_empty()).then(|| describe(&lacking))
    }

    /// Returns the recorded safeguards that an operation with this configuration must honor by other means.
    pub fn safeguards_to_honor(&self, records: &Records) -> Vec<Safeguard> {
        let lacking = records.lacking(&self.safeguards).into_iter();
        lacking.map(|recorded| recorded.safeguard).collect()
    }
}

/// Refuses a sync whose configuration does not assign the cluster to its recorded stage.
fn check_stage(
    request: &SyncRequest,
    trigger: &Trigger,
    Evidence { rules, records, .. }: &Evidence,
    gates: &mut Admission,
) -> Result<Option<Write>, Problem> {
    // The plan of a working tree has the stage's configuration, but not its gates.
    if rules.stage.is_some() || (rules.is_in_stage && request.mode != Mode::Apply) {
        return Ok(None);
    }

    let ledger = match records.ledger.known() {
        Ok(Some(ledger)) => ledger,
        Ok(None) => return Ok(None),
        Err(_) if is_exempt(request) => return Ok(None),
        Err(fault) => {
            gates.unguarded.push(unreadable(
                fault,
                "may belong to a stage",
                LiftBlocker::OutsideStages,
            )?);
            return Ok(None);
        }
    };
    let Some(stage) = &ledger.stage else {
        return Ok(None);
    };

    // The configuration of the daemon that serves the cluster decides whether it has a stage.
    let is_own_daemon = trigger.is_served() && rules.section.as_ref() == Some(&stage.cluster);
    if is_own_daemon || request.drops_lacking() {
        let writes = request.mode == Mode::Apply || matches!(trigger, Trigger::LeaderPoll(_));
        return Ok(writes.then_some(Write::LeaveStage));
    }

    if request.intent == Intent::Rollback {
        restrict_rollback_targets(ledger, gates);
    }
    if !is_exempt(request) {
        let why = format!(
            "the cluster belongs to stage {}, but this configuration does not assign the cluster to \
             that stage",
            printable(&stage.name)
        );
        gates.unguarded.push((why, LiftBlocker::OutsideStages));
    }
    Ok(None)
}

fn is_exempt(request: &SyncRequest) -> bool {
    request.intent == Intent::Rollback || request.overrides.outside_stages
}

/// Returns the refusal for a record that ACLs hide. A damaged record is an error.
fn unreadable(fault: &RecordFault, doubt: &str, lift: LiftBlocker) -> Result<(String, LiftBlocker), Problem> {
    if !fault.is_denied() {
        return Err(fault.into());
    }
    Ok((format!("the cluster {doubt}: {fault}"), lift))
}

fn lift(trigger: &Trigger, records: &Records) -> LiftBlocker {
    if trigger.is_served() {
        return LiftBlocker::DaemonSafeguards;
    }
    LiftBlocker::Safeguards {
        has_daemon: records.daemon != DaemonPresence::None,
    }
}

fn describe(lacking: &[RecordedSafeguard]) -> String {
    format!(
        "this configuration lacks safeguards that {} recorded for the cluster: {}",
        safeguards::authors(lacking),
        safeguards::names(lacking)
    )
}
