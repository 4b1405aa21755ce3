//! The gates, which decide whether a sync may continue now.
//!
//! A gate never waits and never looks anything up: it judges one reading of the cluster.
//! It returns every reason, not the first, so that an operator sees the complete list at once.

mod admission;
mod blocker;
mod conflicts;
mod convergence;
mod edits;
mod host_failure;
mod hosts;
mod pauses;
mod question;
mod restore;
#[cfg(test)]
mod tests;
mod undone;
mod withheld;

use std::collections::BTreeSet;

use jiff::Timestamp;
use treekeeper_model::cluster::{
    ClusterReading, ClusterState, FailingHost, Host, LockStyle, Meaning, StateNode, StopNote,
};
use treekeeper_model::code::Code;
use treekeeper_model::protect::{Glob, ProtectedBy, Protection};
use treekeeper_model::{
    BranchChoice, ClusterVersion, DataVersion, Intent, Observed, Relation, Revision, TargetBranch,
    whole_seconds,
};

use crate::action::Overrides;

pub use admission::{Admission, PastSync};
pub use blocker::Blocker;
pub use conflicts::Conflicts;
pub use convergence::{ConvergenceState, HostConvergence};
pub use host_failure::{Blame, HostFailure};
pub use hosts::{Absence, Expected, HostRules, MissingHost};
pub use pauses::{Automatic, AutomaticWork};
pub use question::{Asked, Question, refusals};
pub use restore::SeenGenerations;
pub(crate) use undone::differing;
pub use undone::{ADDITION_NEEDS_RETRY, ChangeOrigin, Recurrence, UndoneChange, changed_znodes, entries_of};
pub use withheld::Withheld;

/// The intent, grants and lock style of a sync, which the gates check against.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    /// The purpose of the sync.
    pub intent: Intent,
    /// The gates that the sync may override.
    pub overrides: Overrides,
    pub lock: LockStyle,
}

/// The commit to deploy.
#[derive(Clone, Debug)]
pub struct Target {
    pub revision: Revision,
    /// The repository's root commit.
    pub repository: Revision,
    /// Its branch; `None` if the commit was named.
    pub branch: Option<TargetBranch>,
    /// How its files are read.
    pub meaning: Meaning,
    /// How it relates to the deployed commit; `None` if there is nothing to compare.
    pub relation: Option<(Relation, Revision)>,
}

/// The facts about the commit to deploy.
#[derive(Clone, Debug)]
pub struct CommitFacts {
    pub target: Target,
    pub hosts: HostRules,
    /// The failed changes that it brings back.
    pub recurrences: Vec<Recurrence>,
    /// The digest of its tree, if any tree has failed.
    pub digest: Option<String>,
    pub is_heal: bool,
    /// Whether the hosts' version stays, so that no host is waited for.
    pub keeps_version: bool,
}

/// Returns a blocker if ALL STOP holds: the version is None, and it is not the same stop that `--force` has seen.
pub fn stopped(reading: &ClusterReading, policy: &Policy, seen: Option<DataVersion>) -> Option<Blocker> {
    let node = reading.hosts_node.as_ref()?;
    let stopped = node.version == Ok(ClusterVersion::Stop);
    let lifted = policy.overrides.force.stop && seen == Some(node.data_version);
    (stopped && !lifted).then(|| Blocker::Stopped {
        note: reading.stop_note().map(StopNote::reported),
        since: node.modified_ms.and_then(time),
        hosts: FailingHost::of(reading),
    })
}

/// Converts a znode's time to the precision that messages show.
fn time(milliseconds: i64) -> Option<jiff::Timestamp> {
    let time = jiff::Timestamp::from_millisecond(milliseconds).ok()?;
    Some(whole_seconds(time))
}

/// Returns every reason why `target` may not be synced to the cluster as it was read at `now`, except ALL STOP and the
/// delete budget.
fn blockers(
    reading: &ClusterReading,
    target: &Target,
    policy: &Policy,
    rules: &HostRules,
    now: Timestamp,
) -> Vec<Blocker> {
    let mut blockers = unconverged(reading, &target.revision, policy, rules, now);

    let recorded = reading.known_state().and_then(|state| state.repository.as_ref());
    let is_taken_over = policy.overrides.adopt && recorded.is_some_and(|root| *root != target.repository);
    // Another repository has no history in common: `--adopt` says that this is meant.
    if let Some((relation, deployed)) = &target.relation
        && !policy.overrides.allow_rewind
        && !is_taken_over
        && !matches!(relation, Relation::Same | Relation::Forward)
    {
        let recorded = reading.known_state().and_then(|state| state.branch.as_ref());
        let is_followed = target
            .branch
            .as_ref()
            .is_some_and(|branch| recorded == Some(&branch.name));
        let is_remote = target.branch.as_ref().is_some_and(|branch| !branch.is_of_clone);
        let deployed = deployed.clone();
        let target = target.revision.clone();
        let is_unseen = *relation == Relation::Unknown && is_remote;
        blockers.push(if is_followed && (is_unseen || *relation == Relation::Diverged) {
            Blocker::Rewritten {
                deployed,
                target,
                is_unseen,
            }
        } else {
            Blocker::History {
                relation: *relation,
                deployed,
                target,
            }
        });
    }

    // The sync must match the recorded repository, branch, settings for reading the files (the "meaning"),
    // lock style and hosts znode.
    if let Observed::Known(StateNode::Present(state, _)) = &reading.state {
        if let Some(recorded) = &state.repository
            && !is_of(recorded, target)
            && !policy.overrides.adopt
        {
            // Another repository has no history in common, so a history blocker would hide the cause.
            blockers.retain(|blocker| blocker.code() != Code::HISTORY);
            blockers.push(Blocker::OtherRepository {
                recorded: recorded.clone(),
                ours: target.repository.clone(),
            });
        }

        if state
            .repository
            .as_ref()
            .is_some_and(|recorded| is_of(recorded, target))
            && let Some(blocker) = other_branch(state, target)
        {
            // The history of another branch was not rewritten.
            blockers.retain(|blocker| blocker.code() != Code::HISTORY);
            blockers.push(blocker);
        }

        if !policy.overrides.adopt {
            blockers.extend(other_meaning(reading, target));
        }
        blockers.extend(other_lock(reading, policy));
        // The reading has the recorded hosts' znode, which a rollback can use whatever the configuration says.
        if policy.intent != Intent::Rollback {
            blockers.extend(other_hosts(reading));
        }
        if let Some(pin) = &state.pinned
            && pin.commit != target.revision
            && policy.intent != Intent::Rollback
        {
            blockers.push(Blocker::Pinned { pin: pin.clone() });
        }
    }
    blockers
}

/// Returns whether the recorded root commit is that of the target's repository.
///
/// A merge of an unrelated history brings another root, and the deployed commit stays in the history.
pub(crate) fn is_of(recorded: &Revision, target: &Target) -> bool {
    let relation = target.relation.as_ref().map(|(relation, _)| relation);
    let is_in_history = matches!(
        relation,
        Some(Relation::Same | Relation::Forward | Relation::Backward)
    );
    *recorded == target.repository || is_in_history
}

/// Returns a blocker if the deployed tree was read from its commits with other settings than this sync uses.
///
/// Another repository is a blocker by itself, so its settings are not compared.
pub(crate) fn other_meaning(reading: &ClusterReading, target: &Target) -> Option<Blocker> {
    let state = reading.known_state()?;
    let recorded = state.other_meaning(&target.meaning)?;
    let is_ours = state
        .repository
        .as_ref()
        .is_some_and(|recorded| is_of(recorded, target));
    is_ours.then(|| Blocker::OtherMeaning {
        recorded: recorded.clone(),
        ours: target.meaning.clone(),
    })
}

/// Returns a blocker if the configured lock would not exclude the previous syncers.
pub(crate) fn other_lock(reading: &ClusterReading, policy: &Policy) -> Option<Blocker> {
    let state = reading.known_state()?;
    let differs = state.lock != policy.lock && state.generation > 0 && !policy.overrides.adopt;
    differs.then_some(Blocker::OtherLock {
        recorded: state.lock,
        ours: policy.lock,
    })
}

/// Returns a blocker if the cluster's hosts are not at the configured znode. An adopting sync has read the configured
/// znode.
pub(crate) fn other_hosts(reading: &ClusterReading) -> Option<Blocker> {
    reading.other_hosts.clone().map(|ours| Blocker::OtherHosts {
        recorded: reading.hosts_path.clone(),
        ours,
    })
}

/// Returns the protected globs: those of the configuration, of the repository at the commit, and of the cluster's
/// state.
///
/// Invalid globs in the state protect nothing; such a state is refused earlier.
pub(crate) fn protections(
    configured: &[Glob],
    repository: &[Glob],
    reading: &ClusterReading,
) -> Vec<Protection> {
    let remembered = reading.known_state().map(|state| state.protected.as_slice());
    let remembered: Vec<Glob> = remembered
        .unwrap_or_default()
        .iter()
        .filter_map(|text| Glob::parse(text).ok())
        .collect();
    let by = |globs: &[Glob], protected_by| -> Vec<Protection> {
        let globs = globs.iter().cloned();
        globs.map(|glob| Protection { glob, protected_by }).collect()
    };
    [
        by(configured, ProtectedBy::Configuration),
        by(repository, ProtectedBy::Repository),
        by(&remembered, ProtectedBy::Cluster),
    ]
    .concat()
}

/// Returns blockers for the hosts that are missing or not at the version of `/hosts`. There are none if the
/// cluster is paused or stopped, or with `--force`.
///
/// A repair of the deployed commit waits for no host: hosts that still deploy it need its tree now.
fn unconverged(
    reading: &ClusterReading,
    target: &Revision,
    policy: &Policy,
    rules: &HostRules,
    now: Timestamp,
) -> Vec<Blocker> {
    let Ok(expected) = reading.version() else {
        return Vec::new();
    };
    if policy.overrides.force.hosts || expected.is(target) {
        return Vec::new();
    }

    let HostConvergence { behind, absences, .. } = HostConvergence::of(reading, rules, now);
    let behind = BTreeSet::from_iter(behind);
    let (unread, lagging): (Vec<&Host>, Vec<&Host>) = reading
        .hosts
        .iter()
        .filter(|host| behind.contains(&host.name))
        .partition(|host| host.is_denied());
    let lagging = lagging.into_iter().map(|host| Blocker::NotConverged {
        host: host.name.clone(),
        actual: host.known_version().cloned(),
        expected: expected.clone(),
    });
    let unread = (!unread.is_empty()).then(|| Blocker::UnreadHosts {
        hosts: unread.iter().map(|host| host.name.clone()).collect(),
        denial: reading.host_fault_summary().unwrap_or_default(),
        expected: expected.clone(),
    });

    let absences = absences.into_iter().map(Blocker::Absent);
    lagging.chain(unread).chain(absences).collect()
}

/// Returns a blocker if the sync would leave the cluster's branch without being asked to.
fn other_branch(state: &ClusterState, target: &Target) -> Option<Blocker> {
    let recorded = state.branch.as_ref()?;
    let ours = target.branch.as_ref()?;
    let is_allowed = match ours.choice {
        BranchChoice::Explicit => true,
        BranchChoice::Default => ours.name == *recorded,
        BranchChoice::Successor => matches!(
            target.relation,
            None | Some((Relation::Same | Relation::Forward, _))
        ),
    };
    (!is_allowed).then(|| Blocker::OtherBranch {
        recorded: recorded.clone(),
        ours: ours.clone(),
    })
}
