//! The choice of a sync's commit, and the reads that the choice needs.

use std::sync::Arc;

use treekeeper_model::{Intent, Problem, Revision};
use treekeeper_promotion::{Grant, SyncTarget};
use treekeeper_sync::operation::Mode;

use super::Evidence;
use super::request::{SyncRequest, Trigger};
use super::rules::ServiceRules;

/// How much of the fleet a decision needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FleetRead {
    Nothing,
    /// The stops that the other clusters store.
    Stops,
    /// All facts. The branch is fetched first, unless a commit is given that is known to be fetched.
    Facts(Option<Revision>),
}

/// Returns how much of the fleet must be read for a request.
pub(crate) fn fleet_read(request: &SyncRequest, trigger: &Trigger, rules: &ServiceRules) -> FleetRead {
    // A rollback never waits for another cluster.
    if rules.section.is_none() || request.intent == Intent::Rollback {
        return FleetRead::Nothing;
    }
    match trigger {
        Trigger::PullRequest | Trigger::AutomaticRollback { .. } => FleetRead::Nothing,
        Trigger::FleetPlan => FleetRead::Stops,
        _ if rules.stage.is_none() => FleetRead::Stops,
        // The target already has the stage's wait, and nothing is written.
        Trigger::Status(_) | Trigger::StandbyPoll(Some(_)) => FleetRead::Nothing,
        Trigger::LeaderPoll(Some(SyncTarget { commit, .. })) | Trigger::Promotion(commit) => {
            FleetRead::Facts(Some(commit.clone()))
        }
        Trigger::Command
        | Trigger::DaemonRequest
        | Trigger::LeaderPoll(None)
        | Trigger::StandbyPoll(None) => FleetRead::Facts(rules.newest.clone()),
    }
}

/// Returns whether git must resolve the request's revision before the decision.
pub(crate) fn needs_resolving(request: &SyncRequest, trigger: &Trigger, rules: &ServiceRules) -> bool {
    match fleet_read(request, trigger, rules) {
        FleetRead::Facts(_) => request.revision.is_some() && !matches!(trigger, Trigger::Promotion(_)),
        FleetRead::Stops | FleetRead::Nothing => request.reviewed.is_some(),
    }
}

/// Returns whether the decision on an operator's sync waits for the git host.
pub(crate) fn waits_for_git(request: &SyncRequest, trigger: &Trigger, rules: &ServiceRules) -> bool {
    let is_sync = request.mode != Mode::Plan && request.intent != Intent::Rollback && !trigger.is_poll();
    is_sync
        && (fleet_read(request, trigger, rules) == FleetRead::Facts(None)
            || needs_resolving(request, trigger, rules))
}

/// Checks that an action would use the commit whose plan was reviewed. `which` names the actual commit in the error.
///
/// # Errors
/// Returns a refusal if the commits differ.
pub(crate) fn check_reviewed(reviewed: &Revision, actual: &Revision, which: &str) -> Result<(), Problem> {
    if reviewed == actual {
        return Ok(());
    }
    let message = format!("the reviewed plan was for {reviewed:.12}, but {which} is now {actual:.12}");
    Err(Problem::refused(message).with_hint("review the plan again"))
}

/// Returns the commit to deploy and its wait; `None` if the operation resolves the request's revision itself.
pub(super) fn choose(
    request: &SyncRequest,
    trigger: &Trigger,
    evidence: &Evidence,
) -> Result<Option<SyncTarget>, Problem> {
    // The order is: the commit that a poll or a status has already chosen, that of an interrupted sync during a
    // pause, the promoted commit, the stage's choice, and the tip of the branch if the caller has fetched it.
    let target = if let Some(chosen) = trigger.chosen() {
        Some(chosen.clone())
    } else if let Some(commit) = evidence.interrupted.clone() {
        Some(SyncTarget { commit, wait: None })
    } else if let Trigger::Promotion(commit) = trigger {
        promoted(commit, evidence)
    } else if let FleetRead::Facts(_) = fleet_read(request, trigger, &evidence.rules) {
        let target = in_stage(request, evidence);
        Some(target.ok_or_else(|| Problem::error("the branch has not been fetched yet"))?)
    } else if request.revision.is_none() {
        evidence
            .rules
            .newest
            .clone()
            .map(|commit| SyncTarget { commit, wait: None })
    } else {
        None
    };

    // If the operator has reviewed the plan of a commit, any other commit is refused.
    let actual = target
        .as_ref()
        .map(|target| &target.commit)
        .or(evidence.resolved.as_ref());
    if let (Some(reviewed), Some(actual)) = (&request.reviewed, actual) {
        let is_newest = target.is_none() && request.revision.is_none();
        check_reviewed(
            reviewed,
            actual,
            if is_newest {
                "the newest commit"
            } else {
                "the target"
            },
        )?;
    }
    Ok(target)
}

/// Returns the target of an operator's sync in a stage.
fn in_stage(request: &SyncRequest, evidence: &Evidence) -> Option<SyncTarget> {
    let (facts, member) = evidence.fleet()?;
    let target = facts.sync_target(member, evidence.resolved.as_ref(), evidence.now)?;

    // A repair does not wait for the next commit.
    if request.intent == Intent::Repair
        && request.revision.is_none()
        && target.wait.is_some()
        && let Some(current) = member.current()
    {
        return Some(SyncTarget {
            commit: current.clone(),
            wait: None,
        });
    }
    Some(target)
}

/// Returns the target as it would be after `promote`; `None` if that command would itself be refused.
pub(super) fn promoted(commit: &Revision, evidence: &Evidence) -> Option<SyncTarget> {
    let (facts, member) = evidence.fleet()?;
    let promotion = facts
        .approval(
            member.stage?,
            Grant::Promote,
            commit,
            &evidence.rules.actor,
            evidence.now,
        )
        .ok()?;

    let mut after = facts.clone();
    for other in after
        .members
        .iter_mut()
        .filter(|other| other.stage == member.stage)
    {
        Arc::make_mut(&mut other.health.ledger).approve(promotion.clone());
    }
    after.sync_target(after.member(&member.name)?, Some(commit), evidence.now)
}
