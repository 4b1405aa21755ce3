//! The activities that follow from a daemon's notices, and from changes of its conditions.

use treekeeper_controller::daemon::Notice;
use treekeeper_model::{listed, phrase};
use treekeeper_reconciler::Role;
use treekeeper_report::activity::{Activity, ActivityKind};
use treekeeper_report::summary;
use treekeeper_status::drift::Drift;
use treekeeper_status::outcome::reasons::needs_another_commit;
use treekeeper_status::{Attempt, ClusterStatus, Kind};
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use super::journal::{of_action, sentence};

/// Znodes that an activity names.
const CONTESTED_SHOWN_MAX: usize = 5;

/// Returns the activity to record for a notice, if any.
pub(super) fn activity(notice: &Notice) -> Option<Activity> {
    match notice {
        Notice::Log(_) | Notice::RolledBack(_) | Notice::Retried(_) => None,
        Notice::Withheld(commit, wait) => Some(Activity::new(
            ActivityKind::Sync,
            phrase!("Holding back {}: {}.", commit, wait.phrase()),
        )),
        Notice::Judged(verdict) => {
            let kind = if verdict.is_rejected() {
                ActivityKind::Failure
            } else {
                ActivityKind::Sync
            };
            Some(Activity {
                commit: Some(verdict.commit.to_string()),
                ..Activity::new(kind, verdict.sentence().words("."))
            })
        }
        // Only the conditions know whether a refusal has kept a commit from the cluster.
        Notice::Polled(receipt)
            if matches!(receipt.outcome, Outcome::Refused(_)) || needs_another_commit(&receipt.outcome) =>
        {
            None
        }
        Notice::Polled(receipt) => of_receipt(receipt),
        Notice::Compared(drift) if drift.is_found() => {
            let text = format!("The tree has drifted: {}.", drift.counted());
            Some(Activity::new(ActivityKind::Drift, text))
        }
        Notice::Compared(Drift::Known(..)) => Some(Activity {
            is_resolved: true,
            ..Activity::new(ActivityKind::Drift, "The tree is in sync.")
        }),
        Notice::Compared(Drift::Unknown(_)) => None,
        Notice::Healed(receipt) => {
            let mut note = of_receipt(receipt)?;
            if let (Outcome::Applied, Some(plan)) = (&receipt.outcome, &receipt.plan) {
                note.text = summary::applied(receipt, plan, "Healed").into();
            } else if let Some(why) = Attempt::of(receipt, Command::Serve).reasons().first() {
                note.text = sentence(phrase!("the drift was not healed: {}", why));
            }
            note.kind = ActivityKind::Heal;
            Some(note)
        }
        Notice::Contested(paths) if paths.is_empty() => None,
        Notice::Contested(paths) => {
            let paths = listed(paths, CONTESTED_SHOWN_MAX);
            let text = format!("Another client keeps changing {paths} after every heal.");
            Some(Activity::new(ActivityKind::Heal, text))
        }
        Notice::Elected(Role::Leader) => {
            Some(Activity::new(ActivityKind::Leader, "This replica is the leader."))
        }
        Notice::Elected(Role::Standby) => Some(Activity::new(
            ActivityKind::Leader,
            "Another replica is the leader.",
        )),
        Notice::Action(entry) if entry.is_pending() => Some(of_action(entry)),
        // The journal records actions together with their outcomes.
        Notice::Action(_) => None,
        Notice::Unguarded(why) => Some(Activity::new(ActivityKind::Refusal, sentence(why.clone()))),
        Notice::Unreachable(problem) => Some(Activity::new(
            ActivityKind::Failure,
            sentence(problem.failure().message.clone()),
        )),
    }
}

/// Returns the activities for a stop or a blocked commit that an earlier status did not have.
pub(super) fn new_activities(old: &ClusterStatus, new: &ClusterStatus) -> Vec<Activity> {
    let mut notes = Vec::new();
    if let Some(origin) = new.find(Kind::Stopped).and_then(|stop| new.hold_origin(stop))
        && !old.has(Kind::Stopped)
    {
        notes.push(Activity::new(
            ActivityKind::Failure,
            sentence(phrase!("ALL STOP, {}", origin)),
        ));
    }
    for condition in new
        .conditions
        .iter()
        .filter(|condition| !old.conditions.contains(condition))
    {
        if let Some(next) = condition.blocked() {
            notes.push(Activity {
                commit: next.commit.as_ref().map(ToString::to_string),
                ..Activity::new(ActivityKind::Refusal, sentence(condition.message()))
            });
        }
    }
    notes
}

fn of_receipt(receipt: &Receipt) -> Option<Activity> {
    let ending = Attempt::of(receipt, Command::Serve);
    let commit = receipt.revision.as_ref().map(|commit| format!("{commit:.12}"));
    let commit = commit.unwrap_or_else(|| "The newest commit".to_owned());
    let reason = ending.reasons().into_iter().next().unwrap_or_default();
    let (kind, text) = match &receipt.outcome {
        Outcome::InSync | Outcome::Planned => return None,
        Outcome::Applied => {
            let plan = receipt.plan.as_ref()?;
            (
                ActivityKind::Sync,
                summary::applied(receipt, plan, "Synced").into(),
            )
        }
        Outcome::Refused(_) | Outcome::Stale(_) | Outcome::LockHeld(_) | Outcome::Invalid(_) => (
            ActivityKind::Refusal,
            sentence(phrase!("{} is not deployed: {}", commit, reason)),
        ),
        Outcome::Failed(_) | Outcome::Unknown(_) => (ActivityKind::Failure, sentence(reason)),
    };
    Some(Activity {
        commit: ending.commit.map(|commit| commit.to_string()),
        ..Activity::new(kind, text)
    })
}
