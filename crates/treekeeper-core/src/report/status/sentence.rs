//! The headline of a status.

use super::observations::Observations;
use super::parts::{Condition, SyncReason, SyncStatus};
use crate::promotion::Verdict;
use crate::report::counted;
use crate::report::drift::{Drift, UnknownDrift};
use crate::report::reading::ReadingReport;

/// The reason why a daemon with `drift = "heal"` leaves drift.
pub const HEAL_WITHHELD: &str = "Self-healing only reports it, because on_drift is \"never-overwrite\"; \
                                 `treekeeper capture` keeps it, and `treekeeper diff` shows how to revert it.";

/// Returns the cluster's own sentence, or the one about its most serious fault.
pub(super) fn sentence(known: &Observations, state: Condition, sync: &SyncStatus) -> String {
    if let Some(why) = &known.outage {
        let last = known
            .cluster
            .as_ref()
            .map(|(_, at)| format!(" It was last read at {at}."));
        return format!("The cluster cannot be read: {why}.{}", last.unwrap_or_default());
    }
    let Some(cluster) = known.reading() else {
        return "The daemon is starting.".to_owned();
    };
    // A failed deployment, an overdue verdict or an owed reload comes first.
    if let Some(sentence) = of_deployment(cluster, state) {
        return sentence;
    }

    // This sentence describes only the state in ZooKeeper, such as "Converged: 3 of 3 hosts at ...".
    let own = &cluster.status;
    let message = &sync.message;
    if state == Condition::Unknown
        && !cluster.is_broken()
        && let Some(why) = known.unread()
    {
        return format!("The health is unknown: {why}.");
    }

    match (state, known.obstacle().and_then(|poll| poll.reasons.first())) {
        (Condition::Observing, _) if known.newest.is_some() => {
            format!("{own} The tree is being compared with the deployed commit.")
        }
        (Condition::Observing, Some(reason)) => format!("{own} No commit is known yet: {reason}."),
        (Condition::Observing, None) => "The daemon is starting.".to_owned(),
        (Condition::InSync | Condition::Converging, Some(reason)) if known.git_failure.is_some() => {
            format!("{own} Newer commits may be missing: {reason}.")
        }
        (Condition::Pending, _) if cluster.commit.is_none() && known.newest.is_none() => own.clone(),
        (Condition::Blocked | Condition::Stalled | Condition::Pending, _) => {
            capitalized(message.trim_end_matches('.')) + "."
        }
        (Condition::Drifted, _) => drifted(known, cluster),
        (Condition::Unknown, _) if cluster.is_broken() => own.clone(),
        (Condition::Unknown, _)
            if sync.reason == Some(SyncReason::Incomparable)
                && cluster.drift != Drift::Unknown(UnknownDrift::NoRepository) =>
        {
            // The comparison has failed, so this reads "Drift is unknown", followed by the cause.
            format!("Drift is {}.", cluster.drift.counted())
        }
        // Automatic syncs are paused, but host deploys are not.
        (Condition::Paused, _) if !cluster.paused => {
            known.sync_pause().map_or(own.clone(), |pause| pause.reported())
        }
        (Condition::Standby, _) => {
            let leader = known.leader.as_deref().unwrap_or("another replica");
            format!("{own} This replica is on standby; the leader is {leader}.")
        }
        _ => own.clone(),
    }
}

/// Capitalizes a sentence, unless it starts with something other than a plain word, such as a commit id.
pub fn capitalized(text: &str) -> String {
    let word = text.split(' ').next().unwrap_or_default();
    let is_word = word.bytes().all(|byte| byte.is_ascii_lowercase()) && word.len() != 12;
    match word.get(..1) {
        Some(initial) if is_word => initial.to_uppercase() + &text[1..],
        _ => text.to_owned(),
    }
}

/// Returns the sentence of a state that is due to a failed deployment, or to the steps after a write.
fn of_deployment(cluster: &ReadingReport, state: Condition) -> Option<String> {
    let steps = &cluster.after_sync;
    match state {
        Condition::Unhealthy => {
            let failure = cluster.failure().map(Verdict::sentence);
            Some(failure.or(steps.refusal().map(ToString::to_string))? + ".")
        }
        Condition::Unknown if cluster.verdict.as_ref().is_some_and(|it| it.overdue) => {
            Some(cluster.verdict.as_ref()?.sentence() + ".")
        }
        Condition::Unknown | Condition::Converging => {
            Some(format!("The tree is written, but {}.", steps.owed.as_ref()?))
        }
        _ => None,
    }
}

fn drifted(known: &Observations, cluster: &ReadingReport) -> String {
    let contested = match known.contested.len() {
        0 => String::new(),
        count => format!("; {} drifted again after every heal", counted(count, "znode")),
    };
    let failure = known.heal_failure.as_ref();
    let failure = failure.map_or(String::new(), |why| format!(" Self-healing failed: {why}."));
    let withheld = if known.is_heal_withheld {
        format!(" {HEAL_WITHHELD}")
    } else {
        String::new()
    };
    let drift = cluster.drift.counted();
    format!("The tree has drifted: {drift}{contested}.{failure}{withheld}")
}
