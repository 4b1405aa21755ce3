//! Turns observations into the list of all conditions that hold. No condition hides another; the views rank them.

use std::cmp::Reverse;
use std::sync::Arc;

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::pauses::Hold;
use treekeeper_model::{ClusterVersion, Revision};
use treekeeper_promotion::{Comparison, Verdict, VerdictState, Wait};
use treekeeper_sync::gate::{Blame, Blocker, Recurrence, UndoneChange};

use super::condition::{Cause, Condition, FailedTree, NextCommit, NoDaemon};
use super::inputs::{HeldBack, StatusInputs};
use crate::Source;
use crate::condition::BrokenHosts;
use crate::drift::{Drift, UnknownDrift};
use crate::observation::DaemonPresence;
use crate::outcome::OutcomeWord;
use crate::reading::ReadingWithDrift;

/// Returns every condition that holds, in the order of their kinds.
pub(super) fn conditions(known: &StatusInputs) -> Vec<Condition> {
    let mut all = match (&known.outage, known.reading()) {
        (None, None) => vec![Condition::Starting],
        (Some(why), _) => vec![Condition::Unreachable(why.clone())],
        (None, Some(reading)) => [
            holds(reading),
            failures(known, reading),
            hosts(reading),
            progress(known, reading),
            commits(known, reading),
            tree(known, reading),
            Vec::from_iter(missing_daemon(known, reading)),
        ]
        .concat(),
    };

    // Losing ZooKeeper ends none of these.
    if let Some(reading) = known.reading().filter(|reading| reading.stopped) {
        all.push(Condition::Stopped(reading.cluster().stop_note().cloned()));
    } else if known.stage.is_stop_due {
        all.push(Condition::StopDue);
    }
    if known.daemon.is_stalled {
        all.push(Condition::Stalled(
            known
                .obstacle()
                .and_then(|poll| poll.reasons().into_iter().next()),
        ));
    }
    if let Some(failure) = &known.git.failure {
        all.push(Condition::GitDown(failure.clone()));
    }
    if known.source == Source::UnconfiguredCommand {
        all.push(Condition::Unconfigured);
    }
    if known.daemon.is_standby {
        all.push(Condition::Standby);
    }

    all.sort_by_key(Condition::kind);
    all
}

/// Returns the absence of a daemon, unless one has made these observations.
fn missing_daemon(known: &StatusInputs, reading: &ReadingWithDrift) -> Option<Condition> {
    let presence = reading.observation.records.daemon;
    // A daemon counts as running, unless it may not take part in the election and knows of no leader.
    let is_of_daemon = if known.daemon.is_standby {
        known.daemon.leader.is_some()
    } else {
        !known.is_complete()
    };
    if is_of_daemon || presence == DaemonPresence::Running {
        return None;
    }
    Some(Condition::NoDaemon(NoDaemon {
        presence,
        commit: reading.cluster().current(),
    }))
}

/// Returns the pauses, the pin, the lock, and an incomplete sync.
fn holds(reading: &ReadingWithDrift) -> Vec<Condition> {
    let cluster = reading.cluster();
    let mut all = Vec::from_iter(cluster.pin().cloned().map(Condition::Pinned));
    if reading.is_applying() {
        all.push(Condition::Applying {
            commit: cluster.state.state().and_then(|state| state.to.clone()),
            is_rollback: cluster.pin().is_some(),
        });
    } else if let Some(pin) = cluster.pin()
        && ![cluster.current(), cluster.deployed()].contains(&Some(pin.commit.clone()))
    {
        all.push(Condition::OffPin(pin.commit.clone()));
    }
    if !reading.observation.contenders.is_empty() {
        all.push(Condition::Locked);
    }
    if reading.paused {
        all.push(if reading.is_applying() {
            Condition::BetweenBatches
        } else {
            Condition::HostsPaused
        });
    }
    if !reading.is_applying()
        && cluster
            .stop_note()
            .is_some_and(|note| note.has_replaced_a_pause())
    {
        all.push(Condition::PausedUnderStop);
    }

    // Of several pauses, the longest determines when the work resumes.
    let mut pauses: Vec<_> = reading.pauses.iter().collect();
    pauses.sort_by_key(|pause| Reverse(pause.hold.until()));
    for pause in pauses {
        match pause.hold {
            Hold::Sync { .. } => all.push(Condition::SyncsPaused(pause.clone())),
            Hold::Heal { .. } => all.push(Condition::HealingPaused(pause.clone())),
            Hold::Hosts => {}
        }
    }
    all
}

/// Returns the failures of the live commit, and of a newer one that was rolled back.
fn failures(known: &StatusInputs, reading: &ReadingWithDrift) -> Vec<Condition> {
    let current = reading.cluster().current();
    let on_hosts = reading
        .convergence()
        .failure
        .as_ref()
        .filter(|failure| failure.blame == Blame::Commit);
    let is_suspect = |commit: &Revision| known.stage.suspects.iter().any(|(suspect, _)| suspect == commit);
    let live = |commit: &Revision, cause| {
        let passed = reading.ledger().and_then(|ledger| {
            let of_stage = known.stage.target.as_ref().or(ledger.stage_target());
            let of_stage = of_stage.filter(|target| *target != commit);
            of_stage.or_else(|| ledger.way_back(is_suspect)).cloned()
        });
        let is_rejected = |commit: &Revision| {
            is_suspect(commit)
                || reading
                    .ledger()
                    .and_then(|ledger| ledger.verdict(commit))
                    .is_some_and(Verdict::is_rejected)
        };
        let last_good = passed.or_else(|| {
            on_hosts?
                .last_good
                .clone()
                .filter(|running| !is_rejected(running))
        });
        let is_named = matches!(&cause, Cause::Verdict(verdict) if verdict.change.is_some());
        FailedTree {
            change: known
                .recovery
                .change
                .clone()
                .filter(|change| change.failed == *commit && !is_named)
                .map(Box::new),
            commit: commit.clone(),
            cause,
            orphans: known.state().map_or(0, |state| state.orphans.len()),
            rollback: known
                .recovery
                .rollback
                .as_ref()
                .filter(|plan| plan.attempt.commit == last_good && plan.holds_for(reading))
                .map(|plan| Arc::clone(&plan.attempt)),
            last_good,
            is_first: is_first_deployment(reading.cluster(), commit),
            hosts: Box::new(reading.convergence().clone()),
            stage: reading
                .ledger()
                .and_then(|ledger| Some(ledger.stage.as_ref()?.name.clone())),
        }
    };

    let mut all = Vec::new();
    if let Some(verdict) = reading.verdict_in(VerdictState::Failed) {
        // A force push can remove the failed commit, after which the cluster has everything that it should.
        let is_at_tip = known.git.newest.is_some() && !known.is_behind() && known.stage.held_back.is_empty();
        let boxed = Box::new(verdict.clone());
        if Some(&verdict.commit) == current.as_ref() {
            all.push(Condition::Failed(live(&verdict.commit, Cause::Verdict(boxed))));
        } else if verdict.still_unhealthy.is_some() {
            all.push(Condition::StillUnhealthy(boxed));
        } else if !is_at_tip {
            all.push(Condition::RolledBack(boxed));
        }
    }

    // The ledger has a copy of the stage's rejections, but only while a daemon runs.
    let of_stage = known
        .stage
        .suspects
        .iter()
        .find(|(commit, _)| Some(commit) == current.as_ref());
    let warning = of_stage
        .map(|(_, warning)| warning.clone())
        .or_else(|| reading.ledger()?.rejection_warning());
    if let Some((commit, warning)) = current.as_ref().zip(warning)
        && !matches!(all[..], [Condition::Failed(_)])
    {
        all.push(Condition::Suspect(live(commit, Cause::Stage(warning))));
    }

    if let Some(failed) = &on_hosts {
        all.push(Condition::FailedOnHosts(live(
            &failed.commit,
            Cause::Hosts(failed.hosts.clone()),
        )));
    }
    all.extend(known.stage.retry_scope.clone().map(Condition::FailedInStage));
    all.extend(reading.after_sync.refusal().cloned().map(Condition::Unloaded));
    all
}

/// Returns whether neither the history nor a host shows a deployment before this one.
fn is_first_deployment(cluster: &ClusterReading, commit: &Revision) -> bool {
    let mut running = cluster.hosts.iter().filter_map(|host| host.known_version());
    cluster.history.as_ref().is_some_and(|entries| entries.len() <= 1)
        && running.all(|version| version.is(commit) || *version == ClusterVersion::Stop)
}

/// Returns why the hosts have not converged, unless the commit is at fault.
fn hosts(reading: &ReadingWithDrift) -> Vec<Condition> {
    let hosts = reading.convergence();
    let mut all = Vec::from_iter(broken_hosts(reading).map(Condition::HostsBroken));
    let undone = reading
        .cluster()
        .state
        .state()
        .and_then(|state| state.undone_deployment());
    // Broken hosts do not explain the failure of an older commit, or a failed health check.
    let explains_failure = |commit: &Revision| {
        let failed = reading.verdict_in(VerdictState::Failed);
        failed.is_none_or(|verdict| verdict.commit == *commit && verdict.has_failed_on_hosts())
    };
    if all.is_empty() && undone.is_some_and(|it| it.have_hosts_failed_again && explains_failure(&it.commit)) {
        all.push(Condition::HostsAtFault);
    }
    if hosts.is_waiting() {
        all.push(Condition::HostsConverging);
    }
    if !hosts.absences.is_empty() || !hosts.vanished.is_empty() {
        all.push(Condition::HostsAbsent(Box::new(hosts.clone())));
    } else if are_hosts_gone(reading) {
        all.push(Condition::HostsGone);
    }
    if let Some(commit) = reading.commit.clone()
        && !hosts.holding.is_empty()
    {
        all.push(Condition::HostsHolding {
            hosts: hosts.holding.clone(),
            is_announced: reading.rewind_notice().is_some(),
            commit,
        });
    }
    all
}

/// Returns whether all undrained hosts are offline, and none of them has deployed the cluster's commit.
fn are_hosts_gone(reading: &ReadingWithDrift) -> bool {
    let cluster = reading.cluster();
    let (Some(commit), Some(records)) = (&reading.commit, &cluster.host_records) else {
        return false;
    };
    let is_drained = |name: &str| records.entry(name).is_some_and(|entry| entry.drained.is_some());
    let mut deploys = cluster
        .missing_hosts()
        .filter_map(|(_, entry)| entry.last_deploy.as_ref());

    !reading.missing.is_empty()
        && cluster.hosts.iter().all(|host| is_drained(&host.name))
        && !deploys.any(|last| last.has_succeeded && last.commit == commit.as_str())
}

/// Returns the hosts whose failure is their own.
fn broken_hosts(reading: &ReadingWithDrift) -> Option<BrokenHosts> {
    let cluster = reading.cluster();
    let hosts = reading.convergence();
    let failure = hosts
        .failure
        .clone()
        .filter(|failure| failure.blame == Blame::Host)?;
    let is_enrolled = |name: &&String| {
        let entry = cluster
            .host_records
            .as_ref()
            .and_then(|records| records.entry(name));
        entry.is_some_and(|entry| entry.drained.is_none())
    };
    let mut versions = cluster
        .hosts
        .iter()
        .filter_map(|host| host.known_version()?.revision());
    let running = if cluster.is_rolled_back() && failure.succeeded == 0 {
        versions.find(|commit| *commit != failure.commit)
    } else {
        None
    };
    let verdict = running
        .as_ref()
        .and_then(|commit| reading.ledger()?.verdict(commit));

    Some(BrokenHosts {
        has_running_failed: verdict.is_some_and(|verdict| verdict.state == VerdictState::Failed),
        running,
        enrolled: failure.hosts.iter().filter(is_enrolled).cloned().collect(),
        is_listed: hosts.is_listed,
        has_stopped: reading.stopped && cluster.stop_note().is_none_or(|note| note.is_failure),
        failure,
    })
}

/// Returns what the deployment still waits for, and the evidence that cannot be read.
fn progress(known: &StatusInputs, reading: &ReadingWithDrift) -> Vec<Condition> {
    let mut all = Vec::from_iter(known.unread().map(Condition::UnreadRecord));
    if reading.is_broken() {
        all.push(Condition::Broken);
    }
    if let Some((owed, commit)) = reading
        .observation
        .follow_ups
        .known_owed()
        .zip(reading.cluster().current())
        && owed.attempt.is_some()
        && owed
            .reloads()
            .iter()
            .any(|reload| !reload.doubted_handlers.is_empty())
    {
        all.push(Condition::SearchFails {
            commit,
            last_loaded: reading.ledger().and_then(|ledger| ledger.last_loaded()).cloned(),
        });
    }
    let reindexes = &reading.after_sync.reindexes;
    if !reindexes.is_empty() {
        all.push(Condition::ReindexOwed(reindexes.clone()));
    }

    // Work that nobody is doing is no progress.
    let has_daemon = missing_daemon(known, reading).is_none();
    if let Some(owed) = reading.after_sync.owed.clone() {
        all.push(
            if reading.after_sync.is_delayed || !(has_daemon || reading.is_busy()) {
                Condition::ReloadDelayed(owed)
            } else {
                Condition::Reloading(owed)
            },
        );
    }
    if let Some(verdict) = reading.verdict_in(VerdictState::Watching) {
        let verdict = Box::new(verdict.clone());
        all.push(if verdict.overdue || (!has_daemon && verdict.is_check_late()) {
            Condition::Overdue(verdict)
        } else {
            Condition::Watching(verdict)
        });
    }
    if let Some(ledger) = reading.ledger().filter(|ledger| ledger.stage.is_some())
        && let Some(verdict) = ledger.current_verdict().filter(|verdict| verdict.outside_stages)
    {
        all.push(Condition::Ungated(verdict.commit.clone()));
    }
    all
}

/// Returns why the cluster does not have the commit that it should have.
fn commits(known: &StatusInputs, reading: &ReadingWithDrift) -> Vec<Condition> {
    let mut all = Vec::from_iter(next_commit(known, reading));
    all.extend(reading.files.clone().map(Condition::OtherFiles));
    all.extend(
        known
            .daemon
            .unguarded
            .clone()
            .filter(|_| !known.daemon.is_standby)
            .map(Condition::Unguarded),
    );
    all.extend(known.stage.held_back.iter().cloned().map(Condition::HeldBack));
    if reading.commit.is_none() {
        all.push(Condition::NeverSynced);
        if known.is_complete() && !known.is_behind() {
            all.push(Condition::Undeployed);
        }
    }
    if let Some((_, recurrence)) = relapse(known, reading) {
        all.push(if recurrence.changes.is_empty() {
            Condition::Reverted
        } else {
            Condition::Reintroduced
        });
    }
    if reading.names_another_version() {
        all.push(Condition::VersionChanged);
    }
    all
}

/// Returns the next commit and the undone changes that it brings back, if they have been compared.
pub(super) fn relapse<'a>(
    known: &'a StatusInputs,
    reading: &ReadingWithDrift,
) -> Option<(&'a Revision, &'a Recurrence)> {
    let (compared, recurrence) = known.recovery.relapse.as_ref()?;
    if relapse_comparison(known, reading)? != *compared {
        return None;
    }
    Some((&compared.commit, recurrence.as_ref()?))
}

/// Returns the comparison of the next commit with the change that the last rollback has undone.
pub(super) fn relapse_comparison(known: &StatusInputs, reading: &ReadingWithDrift) -> Option<Comparison> {
    let current = reading.cluster().current()?;
    let failed = reading.ledger().and_then(|ledger| ledger.failed_range());
    let change = match failed {
        Some((since, verdict)) if verdict.commit != current => verdict.change_since(since),
        _ => UndoneChange::of_last_rollback(reading.cluster())?,
    };

    let is_coming = |held: &&HeldBack| !matches!(held.wait, Wait::Rejected(_));
    let commit = match known.stage.held_back.iter().rfind(is_coming) {
        Some(held) => &held.commit,
        None => known
            .pending_release()
            .or(known.git.newest.as_ref().map(|newest| &newest.commit))?,
    };
    Some(Comparison {
        commit: commit.clone(),
        change,
    })
}

/// Returns why the commit of the last poll is not deployed.
fn next_commit(known: &StatusInputs, reading: &ReadingWithDrift) -> Option<Condition> {
    let is_behind = known.is_behind();
    let next = NextCommit {
        commit: known.git.newest.as_ref().map(|newest| newest.commit.clone()),
        attempt: known
            .obstacle()
            .or(known.poll().filter(|poll| !poll.has_obstacle()))
            .cloned(),
    };
    let Some(poll) = known.obstacle() else {
        return is_behind.then_some(Condition::Behind(next));
    };

    // A stop alone blocks nothing if the cluster already has the newest commit.
    let is_only_stopped = poll.is_blocked_only_by(|blocker| matches!(blocker, Blocker::Stopped { .. }));
    let is_blocked = match poll.outcome {
        OutcomeWord::Refused => is_behind || !is_only_stopped,
        OutcomeWord::Planned => is_behind,
        _ => poll.needs_another_commit,
    };
    if !is_blocked {
        return is_behind.then_some(Condition::Behind(next));
    }

    Some(if is_behind && poll.codes.contains(&Code::PROMOTION) {
        Condition::Withheld(next)
    } else if reading.cluster().pin().is_some() {
        Condition::BlockedByPin(next)
    } else if is_only_stopped {
        Condition::BlockedByStop(next)
    } else if poll.is_blocked_only_by(|blocker| matches!(blocker, Blocker::NotConverged { .. })) {
        Condition::BlockedByHosts(next)
    } else {
        Condition::Blocked(next)
    })
}

/// Returns why the tree is not known to be that of the deployed commit.
fn tree(known: &StatusInputs, reading: &ReadingWithDrift) -> Vec<Condition> {
    let mut all = Vec::new();
    match &reading.drift {
        Drift::Known(counts) if reading.drift.is_found() => all.push(Condition::Drifted(*counts)),
        Drift::Unknown(UnknownDrift::NoRepository) => all.push(Condition::NoRepository),
        Drift::Unknown(
            why @ (UnknownDrift::Failed(_) | UnknownDrift::Removed(_) | UnknownDrift::Unplannable),
        ) => all.push(Condition::Incomparable(why.clone())),
        Drift::Known(..) | Drift::Unknown(_) => {}
    }

    // Only a daemon compares later. If git has been unreachable since its start, the desired tree is unknown.
    let is_due = known.git.poll.is_none() || known.tree.is_unverified || reading.commit.is_none();
    if is_due && !known.is_complete() {
        all.push(Condition::Observing);
    } else if let Some(released) = known.pending_release() {
        all.push(Condition::Released(released.clone()));
    }
    all
}
