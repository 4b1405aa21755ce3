//! Admission: the one decision on which commit a sync targets, which gates it meets, and which writes precede it.
//!
//! `decide` reads and writes nothing; `controller::admit` collects its evidence and performs its writes. The gates
//! that need the commit's files or the lock are in `gate`, and the operation checks the gates of this module with them.

mod recorded;
mod request;
mod rules;
mod target;
#[cfg(test)]
mod tests;
mod verdicts;

use std::sync::Arc;

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::fleet_stop::FleetStop;
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{ClusterVersion, Intent, Phrase, Problem, Revision};
use treekeeper_promotion::{Facts, Member, SyncTarget, Wait};
use treekeeper_status::observation::Records;
use treekeeper_sync::action::Overrides;
use treekeeper_sync::gate::{Admission, Automatic, AutomaticWork, Withheld};
use treekeeper_sync::operation::{HeldDrift, Mode};

pub use request::{SyncRequest, Trigger, sync_request};
pub use rules::ServiceRules;
pub(crate) use target::{FleetRead, check_reviewed, fleet_read, needs_resolving, waits_for_git};

/// Everything that was read for a decision.
#[derive(Clone, Debug)]
pub(crate) struct Evidence {
    pub rules: ServiceRules,
    pub now: Timestamp,
    /// The fleet, as far as [`fleet_read`] asks for it.
    pub facts: Option<Arc<Facts>>,
    /// The commit that the request names, or else the newest one, if [`needs_resolving`] asks for it.
    pub resolved: Option<Revision>,
    /// The cluster's own records. The ledger of a watched cluster includes its current commit.
    pub records: Records,
    /// The target of an interrupted sync, if a pause keeps the request from any newer commit.
    pub interrupted: Option<Revision>,
    pub written: WriteResults,
}

/// The results of the writes that an earlier decision on the same request has asked for.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteResults {
    pub stop: Option<StopResult>,
    /// The result of the claim on a turn.
    pub turn: Option<Result<(), Wait>>,
    /// The cluster's commit when the ledger was stored.
    pub replaced: Option<Revision>,
}

/// The result of applying a stored stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopResult {
    Applied,
    /// Another process had applied or lifted it.
    Obsolete,
}

/// The decision on one request.
#[derive(Clone, Debug)]
pub(crate) struct Decision {
    /// The writes that must precede the operation, in order. The result of one can change the decision.
    pub writes: Vec<Write>,
    /// The terms of the operation, or why it must not start.
    pub clearance: Result<Clearance, Problem>,
}

/// A write that precedes an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Write {
    /// Applies a stop that the other clusters store for this one.
    ApplyStop(FleetStop),
    /// Claims a turn of `max_parallel` for a commit.
    ClaimTurn(Revision),
    /// Removes the record that the cluster belongs to a stage.
    LeaveStage,
    /// Stores the ledger, so that it records the commit that is about to be replaced.
    StoreLedger {
        /// The commit that the stage has admitted.
        admitted: Option<Revision>,
        /// Whether a host's failure must be recorded first, because the sync may lift the stop that reports it.
        may_lift_stop: bool,
    },
}

/// The terms on which an operation runs: its target, its blockers and its overrides.
#[derive(Clone, Debug)]
pub struct Clearance {
    /// The commit, tag or branch; `None` for the tip of the branch.
    pub revision: Option<String>,
    /// Whether `revision` is read from the mirror if it is there.
    pub is_fetched: bool,
    /// The blockers, which the operation checks again under the lock.
    pub gates: Admission,
    pub held: HeldDrift,
    pub overrides: Overrides,
}

/// Decides on a sync, a rollback or a plan.
pub(crate) fn decide(request: &SyncRequest, trigger: &Trigger, evidence: &Evidence) -> Decision {
    // A stored stop comes first, and arrives even if the sync then fails.
    let mut writes = Vec::from_iter(stop_write(request, evidence));

    let clearance = clear(request, trigger, evidence).map(|(clearance, more)| {
        writes.extend(more);
        clearance
    });
    Decision { writes, clearance }
}

/// Returns the write that applies a stop which the other clusters store, if one is due.
pub(crate) fn stop_write(request: &SyncRequest, evidence: &Evidence) -> Option<Write> {
    let stop = evidence.stop_due()?;
    (request.mode == Mode::Apply).then(|| Write::ApplyStop(stop.clone()))
}

/// Returns the terms of a sync that a stop refuses, whichever commit it would have deployed.
pub(crate) fn stopped(
    request: &SyncRequest,
    evidence: &Evidence,
    cluster: &ClusterReading,
) -> Option<Clearance> {
    let mut clearance = Clearance::ungated(request);
    if request.mode != Mode::Apply {
        clearance.gates.stored_stop = evidence.stop_due().map(FleetStop::reported);
    }
    let is_lifted = request.overrides.force.stop && evidence.written.stop != Some(StopResult::Applied);
    let is_stopped = cluster.version() == Ok(ClusterVersion::Stop) && !is_lifted;
    if !is_stopped && clearance.gates.stored_stop.is_none() {
        return None;
    }

    // No other gate was evaluated, so a resume at this moment must not let the sync pass.
    let why = "the cluster was stopped when this sync began".to_owned();
    clearance.overrides.force.stop = false;
    clearance.gates.unrepairable = Some(why.clone());
    clearance.gates.closed = Some((why.into(), LiftBlocker::Promotion(None)));
    Some(clearance)
}

/// Returns the terms of the operation, and the writes that they need.
fn clear(
    request: &SyncRequest,
    trigger: &Trigger,
    evidence: &Evidence,
) -> Result<(Clearance, Vec<Write>), Problem> {
    let Evidence {
        rules,
        records,
        written,
        ..
    } = evidence;
    let mut clearance = Clearance::ungated(request);
    clearance.gates.is_poll = trigger.is_poll();
    let mut writes = Vec::new();

    // An operator's repair reverts all drift, as a requested heal does.
    if request.intent != Intent::Repair {
        clearance.held = records.held_drift(evidence.now);
    }

    yield_to_pauses(request, trigger, evidence, &mut clearance);

    // No record and no other cluster may keep a failed commit deployed.
    if let Trigger::AutomaticRollback {
        failed,
        undone_syncs,
        overwritten,
    } = trigger
    {
        clearance.gates.undoes = Some(failed.clone());
        clearance.gates.undone_syncs.clone_from(undone_syncs);
        clearance.gates.overwritten.clone_from(overwritten);
        clearance.gates.lacking = rules.safeguards_to_honor(records);
        return Ok((clearance, writes));
    }

    // The stage chooses the commit, and limits how many clusters take it at once.
    let mut target = target::choose(request, trigger, evidence)?;
    if request.overrides.force.stop
        && evidence
            .fleet()
            .is_some_and(|(_, member)| member.is_stopped_by_failure())
    {
        // The queue protects healthy clusters, and this one needs its fix first.
        if let Some(target) = &mut target {
            target.wait.take_if(|wait| matches!(wait, Wait::Turn { .. }));
        }
    } else if request.mode == Mode::Apply
        && let Some(SyncTarget {
            commit,
            wait: wait @ None,
        }) = &mut target
        && evidence
            .fleet()
            .is_some_and(|(facts, member)| facts.needs_claim(member, commit))
    {
        writes.push(Write::ClaimTurn(commit.clone()));
        // The decision is made again after the write. If the claim failed, the target then has to wait.
        *wait = written.turn.clone().and_then(Result::err);
    }
    if let Some(target) = &target {
        clearance.revision = Some(target.commit.to_string());
        clearance.is_fetched = true;
        clearance
            .gates
            .withheld
            .extend(withheld(target, trigger, evidence));
    } else if let Some(reviewed) = &request.reviewed {
        clearance.revision = Some(reviewed.to_string());
    }

    // A forced sync must not override a stop that the operator has not seen yet.
    if written.stop == Some(StopResult::Applied) {
        clearance.overrides.force.stop = false;
    }
    // A status reports a stored stop by itself, and a preview does not apply it.
    if request.mode != Mode::Apply && trigger.chosen().is_none() {
        clearance.gates.stored_stop = evidence.stop_due().map(FleetStop::reported);
    }
    clearance.gates.closed = unreadable_pauses(request, trigger, evidence)?;

    // The cluster's own records have its stage, its safeguards and its failed commits.
    writes.extend(recorded::check(request, trigger, evidence, &mut clearance.gates)?);
    if rules.has_verdicts(records) {
        verdicts::add_gates(request, trigger, evidence, &mut clearance)?;
        if request.mode == Mode::Apply && clearance.gates.unguarded.is_empty() {
            writes.push(Write::StoreLedger {
                admitted: match target {
                    Some(SyncTarget { commit, wait }) => wait.is_none().then_some(commit),
                    None => request.revision.as_deref().and_then(Revision::parse),
                },
                may_lift_stop: clearance.overrides.force.stop || request.intent == Intent::Rollback,
            });
        }
    }
    Ok((clearance, writes))
}

/// Makes a poll, and a requested sync that names no commit, obey pauses.
fn yield_to_pauses(request: &SyncRequest, trigger: &Trigger, evidence: &Evidence, clearance: &mut Clearance) {
    let pauses = &evidence.records.pauses;
    let work = if trigger.is_poll() {
        AutomaticWork::Sync
    } else if request.obeys_pauses(trigger) && pauses.fault().is_none() {
        clearance.gates.pauses = Some(pauses.clone());
        AutomaticWork::Command
    } else {
        return;
    };
    clearance.gates.automatic = Some(Automatic {
        work,
        since: evidence.now,
        spared: clearance.held.paths.clone(),
    });
}

/// Returns the hold on all new commits while pauses are unreadable: those of another cluster may contain a stop, and
/// the cluster's own may forbid automatic syncs.
fn unreadable_pauses(
    request: &SyncRequest,
    trigger: &Trigger,
    evidence: &Evidence,
) -> Result<Option<(Phrase, LiftBlocker)>, Problem> {
    match (trigger, evidence.records.pauses.fault(), &evidence.rules.section) {
        // A changed ACL sends no event, so the daemon may have missed a pause since it last read the cluster.
        (Trigger::LeaderPoll(_), Some(fault), _) if request.mode == Mode::Apply => return Err(fault.into()),
        (Trigger::Promotion(_), Some(fault), Some(_)) => {
            let why = format!("automatic syncs are held until the pauses can be read ({fault})");
            return Ok(Some((why.into(), LiftBlocker::UnreadStops)));
        }
        (_, Some(fault), _) if request.obeys_pauses(trigger) => {
            let why = format!("a sync that names no commit is held until the pauses can be read ({fault})");
            return Ok(Some((why.into(), LiftBlocker::UnreadStops)));
        }
        _ => {}
    }

    let wait = evidence
        .fleet()
        .and_then(|(facts, member)| facts.unread_stops(member));
    Ok(wait.map(|wait| (wait.phrase(), remedy(&wait))))
}

/// Returns the blocker of a target that has to wait.
fn withheld(
    SyncTarget { commit, wait }: &SyncTarget,
    trigger: &Trigger,
    evidence: &Evidence,
) -> Option<Withheld> {
    let wait = wait.as_ref()?;

    // Trying a promotion copies the facts, which is too slow for the polls of a large fleet.
    let is_skippable =
        || !trigger.is_poll() && target::promoted(commit, evidence).is_some_and(|after| after.wait.is_none());
    // `lift` tells the operator how to end the wait. A promotion is suggested only if it would do so.
    let lift = match (wait, &evidence.rules.stage) {
        (Wait::Approval { stage }, _) => LiftBlocker::Approval {
            stage: stage.clone(),
            commit: commit.clone(),
        },
        (Wait::Rejected(_), _) => LiftBlocker::Rejected(commit.clone()),
        (Wait::Turn { .. }, _)
            if evidence
                .records
                .ledger
                .partial()
                .and_then(|ledger| ledger.as_ref()?.failed_deploy())
                .is_some() =>
        {
            LiftBlocker::Turn
        }
        // No promotion skips the queue of `max_parallel`, the clusters that must record a place in it (the
        // witnesses), or a stop that may be stored.
        (Wait::Turn { .. } | Wait::Witnesses { .. } | Wait::UnreadStops { .. }, _) => remedy(wait),
        (_, Some(stage)) if is_skippable() => {
            LiftBlocker::Promotion(Some((stage.name.clone(), commit.clone())))
        }
        _ => remedy(wait),
    };

    Some(Withheld {
        commit: commit.clone(),
        why: wait.phrase(),
        lift,
    })
}

/// Returns the next step for a wait that no command ends.
fn remedy(wait: &Wait) -> LiftBlocker {
    match wait {
        Wait::UnreadStops { .. } => LiftBlocker::UnreadStops,
        _ => LiftBlocker::Promotion(None),
    }
}

impl Clearance {
    /// Returns the terms of a request that needs no admission, such as a comparison or a plan against a snapshot.
    pub fn ungated(request: &SyncRequest) -> Clearance {
        Clearance {
            revision: request.revision.clone(),
            is_fetched: request.is_fetched,
            gates: Admission::default(),
            held: HeldDrift::default(),
            overrides: request.overrides.clone(),
        }
    }
}

impl ServiceRules {
    /// Returns whether verdicts apply: the configuration gives them, or the cluster stores some.
    pub fn has_verdicts(&self, records: &Records) -> bool {
        let is_stored = matches!(records.ledger.known(), Ok(Some(_)));
        !self.is_of_worktree && (self.watch.is_some() || is_stored)
    }
}

impl Evidence {
    /// Returns the fleet, and this cluster in it.
    fn fleet(&self) -> Option<(&Facts, &Member)> {
        let facts = self.facts.as_deref()?;
        Some((facts, facts.member(self.rules.section.as_ref()?)?))
    }

    /// Returns the stop that the other clusters store for this one, unless its own, newer records show it as applied.
    fn stop_due(&self) -> Option<&FleetStop> {
        let (facts, member) = self.fleet()?;
        let mut own = self
            .records
            .pauses
            .partial()
            .into_iter()
            .flat_map(|pauses| &pauses.stops);
        let own = own.find(|stop| stop.names(&member.name));
        facts.stop_due(member).filter(|stop| stop.is_after(own))
    }
}
