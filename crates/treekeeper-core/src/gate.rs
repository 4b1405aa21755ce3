//! The gates, which decide whether a sync may continue now.
//!
//! A gate never waits and never looks anything up: it judges one reading of the cluster.
//! It returns every reason, not the first, so that an operator sees the complete list at once.

mod admission;
mod conflicts;
mod hosts;

use jiff::Timestamp;

use crate::code::Code;
use crate::model::cluster::{
    ClusterReading, FailingHost, HostsPath, LockStyle, Meaning, Pin, StateReading, StopNote,
};
use crate::model::protect::{Glob, ProtectedBy, Protection};
use crate::model::remedy::{LiftBlocker, Remedy};
use crate::model::{ClusterVersion, DataVersion, Intent, Revision, SyncGrants, ZnodePath, printable, utc};
use crate::plan::acls::AclFault;
use crate::plan::configsets::BrokenConfigset;
use crate::plan::{NestedCluster, OverBudget, TakeoverLosses};

pub use admission::{Admission, Withheld, replaced_before_heal};
pub use conflicts::Conflicts;
pub use hosts::{Absence, Expected, HostRules, MissingHost};

/// How the commit to deploy relates to the deployed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    Same,
    /// The deployed commit is an ancestor: the ordinary case.
    Forward,
    /// The deployed commit descends from the new one.
    Backward,
    /// Each has commits that the other lacks.
    Diverged,
    /// The deployed commit is not in the repository.
    Unknown,
}

/// A reason why a sync may not continue. `Display` describes it, and [`Blocker::remedy`] returns the way to lift it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Blocker {
    /// An operator, or an agent, stopped the cluster.
    #[error("the cluster is stopped{}", stop(note.as_deref(), since.as_deref()))]
    Stopped {
        /// By whom, since when and why, if treekeeper's own `stop` was used; safe to print.
        note: Option<String>,
        /// When `/hosts` was last written, if that was read; RFC 3339.
        since: Option<String>,
        /// The hosts that report an error, as far as they were read.
        hosts: Vec<FailingHost>,
    },
    /// A host has not reached the version that it should run.
    #[error("host {host} has not converged ({} -> {expected})", shown(actual.as_ref()))]
    NotConverged {
        host: String,
        /// The version that the host reports, if any.
        actual: Option<ClusterVersion>,
        /// The version in `/hosts`.
        expected: ClusterVersion,
    },
    /// Hosts are missing.
    #[error("{0}")]
    Absent(Absence),
    /// The deployed commit is not an ancestor of the new one.
    #[error("{}", history(*relation, deployed, target))]
    History {
        relation: Relation,
        deployed: Revision,
        target: Revision,
    },
    /// The tree was deployed from another repository.
    #[error(
        "this tree was deployed from another repository (root commit {recorded:.12}, this one has {ours:.12})"
    )]
    OtherRepository {
        /// Root commit in the state.
        recorded: Revision,
        /// Root commit of the configured repository.
        ours: Revision,
    },
    /// The tree was deployed from the same repository, but with other settings for reading its files.
    #[error("earlier syncs of this tree read {}, but this one would read {}", recorded.against(ours).0, recorded.against(ours).1)]
    OtherMeaning {
        /// The settings recorded in the state.
        recorded: Meaning,
        /// The configured settings.
        ours: Meaning,
    },
    /// The cluster is held at a commit.
    #[error("the cluster is pinned {}", pin.reported())]
    Pinned { pin: Pin },
    /// The syncer before used another lock, so that the two would not exclude each other.
    #[error("earlier syncs of this tree took {}, but this one would take {}", recorded.locks(), ours.locks())]
    OtherLock {
        /// The style in the state.
        recorded: LockStyle,
        /// The configured style.
        ours: LockStyle,
    },
    /// The hosts of the cluster are at another node than the configured one.
    #[error("this cluster keeps its hosts at {recorded}, but this configuration uses {ours}")]
    OtherHosts {
        /// The node in the state.
        recorded: HostsPath,
        /// The configured node.
        ours: HostsPath,
    },
    /// The commit has no tree files at all, and the roots of earlier ones would be pruned.
    #[error("the commit has no tree files, so pruning would delete everything that earlier commits \
         defined: {roots} top-level znode{}", if *roots == 1 { "" } else { "s" })]
    NoFiles {
        /// How many top-level znodes earlier commits defined.
        roots: usize,
    },
    /// The plan deletes protected znodes.
    #[error(
        "the plan deletes {}{}, protected by {} {}",
        printable(path),
        others(*more),
        printable(protection.glob.as_str()),
        protection.protected_by
    )]
    Protected {
        /// The first znode.
        path: String,
        /// How many more the same glob protects.
        more: usize,
        protection: Protection,
    },
    /// The plan changes the own znodes of another cluster.
    #[error(
        "the plan changes the version or the state of another cluster, which is rooted at {}{}",
        printable(_0.root.as_str()),
        _0.by.as_ref().map(|by| format!(" and was last synced by {}", printable(by))).unwrap_or_default()
    )]
    OtherCluster(NestedCluster),
    /// The plan would break a Solr collection.
    #[error("{0}")]
    ConfigsetInUse(BrokenConfigset),
    /// The plan deletes more than the policy allows.
    #[error("{0}")]
    TooManyDeletes(OverBudget),
    /// The plan deletes undefined znodes below top-level znodes that were never synced.
    #[error("{0}")]
    NotTakenOver(TakeoverLosses),
    /// The plan overwrites drift at these znodes, under `on_drift = "refuse"`.
    #[error("the sync would overwrite drift at {}{}", _0.first().map(|it| printable(it.as_str())).unwrap_or_default(), others(_0.len().saturating_sub(1)))]
    Drift(Vec<ZnodePath>),
    /// The plan undoes writes of other clients, under `on_drift = "never-overwrite"`.
    #[error("{0}")]
    Conflict(Conflicts),
    /// A daemon cannot back up the znodes that the plan overwrites.
    #[error("the sync would overwrite {znodes} znode{} that cannot be restored from git, and {why}", if *znodes == 1 { "" } else { "s" })]
    NoBackup { znodes: usize, why: String },
    /// An ACL is refused; `more` further znodes have a fault of the same kind.
    #[error("{fault}{}", likewise(*more))]
    Acl { fault: AclFault, more: usize },
    /// The commit has failed here before, or its stage may not deploy it yet.
    #[error("{}", _0.why)]
    Withheld(Withheld),
    /// A command of `[[before_sync]]` did not succeed.
    #[error("the [[before_sync]] command {program} {how}")]
    Vetoed {
        program: String,
        /// How the command ended, as the end of a sentence.
        how: String,
        /// The end of the command's output, safe to print.
        output: Vec<String>,
    },
}

fn likewise(more: usize) -> String {
    match more {
        0 => String::new(),
        more => format!(" (and {more} more like it)"),
    }
}

fn others(more: usize) -> String {
    match more {
        0 => String::new(),
        1 => " and 1 more znode".to_owned(),
        more => format!(" and {more} more znodes"),
    }
}

fn stop(note: Option<&str>, since: Option<&str>) -> String {
    match (note, since) {
        (Some(note), _) => format!(" {note}"),
        (None, Some(since)) => format!(" since {since}, by a host or by hand"),
        (None, None) => ", by a host or by hand".to_owned(),
    }
}

fn shown(version: Option<&ClusterVersion>) -> String {
    version.map_or_else(|| "no version".to_owned(), ToString::to_string)
}

fn history(relation: Relation, deployed: &Revision, target: &Revision) -> String {
    match relation {
        Relation::Backward => format!("{target:.12} is older than the deployed commit {deployed:.12}"),
        Relation::Unknown => {
            format!("the deployed commit {deployed:.12} is not in the repository: history was rewritten")
        }
        Relation::Diverged | Relation::Same | Relation::Forward => {
            format!(
                "history was rewritten: {target:.12} does not descend from the deployed commit {deployed:.12}"
            )
        }
    }
}

impl Blocker {
    /// Returns the code for `explain`.
    pub fn code(&self) -> Code {
        match self {
            Blocker::Stopped { .. } => Code::STOPPED,
            Blocker::NotConverged { .. } => Code::NOT_CONVERGED,
            Blocker::Absent(_) => Code::MISSING_HOSTS,
            Blocker::History { .. } => Code::HISTORY,
            Blocker::OtherRepository { .. } => Code::OTHER_REPOSITORY,
            Blocker::OtherMeaning { .. } => Code::OTHER_MEANING,
            Blocker::OtherLock { .. } => Code::OTHER_LOCK,
            Blocker::OtherHosts { .. } => Code::OTHER_HOSTS,
            Blocker::Pinned { .. } => Code::PINNED,
            Blocker::TooManyDeletes(_) => Code::DELETE_BUDGET,
            Blocker::NotTakenOver(_) => Code::NOT_TAKEN_OVER,
            Blocker::Drift(_) => Code::DRIFT,
            Blocker::Conflict(_) => Code::CONFLICT,
            Blocker::NoBackup { .. } => Code::NO_BACKUP,
            Blocker::Acl { fault, .. } => fault.code(),
            Blocker::Vetoed { .. } => Code::BEFORE_SYNC,
            Blocker::Withheld(Withheld {
                lift: LiftBlocker::FailedCommit,
                ..
            }) => Code::FAILED_COMMIT,
            Blocker::Withheld(_) => Code::PROMOTION,
            Blocker::Protected { .. } => Code::PROTECTED,
            Blocker::OtherCluster(_) => Code::OTHER_CLUSTER,
            Blocker::ConfigsetInUse(_) => Code::CONFIGSET_IN_USE,
            Blocker::NoFiles { .. } => Code::NO_FILES,
        }
    }

    /// Returns whether the blocker concerns hosts, which a sync need not wait for if their version does not change.
    pub fn is_of_hosts(&self) -> bool {
        matches!(self, Blocker::NotConverged { .. } | Blocker::Absent(_))
    }

    /// Returns the next step that lifts the blocker.
    pub fn remedy(&self) -> Remedy {
        match self {
            Blocker::Stopped { .. } => LiftBlocker::Stop,
            Blocker::NotConverged { actual: None, .. } => LiftBlocker::SilentHosts,
            Blocker::NotConverged { .. } => LiftBlocker::Convergence,
            Blocker::Absent(Absence::NoCanary { .. }) => LiftBlocker::Canaries,
            Blocker::Absent(Absence::Missing(hosts)) if hosts.iter().all(|host| host.is_remembered) => {
                LiftBlocker::MissingHosts(hosts.first().map(|host| host.name.clone()).unwrap_or_default())
            }
            Blocker::Absent(_) => LiftBlocker::ConfiguredHosts,
            Blocker::History { .. } => LiftBlocker::History,
            Blocker::OtherRepository { .. }
            | Blocker::OtherMeaning { .. }
            | Blocker::OtherLock { .. }
            | Blocker::OtherHosts { .. } => LiftBlocker::Takeover,
            Blocker::Pinned { .. } => LiftBlocker::Pin,
            Blocker::ConfigsetInUse(it) => LiftBlocker::Configset(it.configset.clone()),
            Blocker::NoFiles { .. } => LiftBlocker::NoFiles,
            Blocker::OtherCluster(nested) => LiftBlocker::OtherCluster(nested.root.clone()),
            Blocker::Protected { protection, .. } => LiftBlocker::Protection(protection.protected_by),
            Blocker::TooManyDeletes(over) => LiftBlocker::DeleteBudget(over.allowance),
            Blocker::NotTakenOver(unnamed) => LiftBlocker::FirstSync(unnamed.roots.clone()),
            Blocker::Drift(_) => LiftBlocker::Drift,
            Blocker::Conflict(conflicts) => conflicts.lift(),
            Blocker::NoBackup { .. } => LiftBlocker::Backup,
            Blocker::Acl { fault, .. } => fault.lift(),
            Blocker::Vetoed { .. } => LiftBlocker::Veto,
            Blocker::Withheld(withheld) => withheld.lift.clone(),
        }
        .into()
    }
}

/// The intent, grants and lock style of a sync, which the gates check against.
#[derive(Clone, Copy, Debug, Default)]
pub struct Policy {
    /// The purpose of the sync.
    pub intent: Intent,
    /// The gates that the sync may override.
    pub grants: SyncGrants,
    pub lock: LockStyle,
}

/// The commit to deploy.
#[derive(Clone, Debug)]
pub struct Target {
    pub revision: Revision,
    /// The repository's root commit.
    pub repository: Revision,
    /// How its files are read.
    pub meaning: Meaning,
    /// How it relates to the deployed commit; `None` if there is nothing to compare.
    pub relation: Option<(Relation, Revision)>,
}

/// Returns a blocker if ALL STOP holds: the version is None, and it is not the same stop that `--force` has seen.
pub fn stopped(reading: &ClusterReading, policy: &Policy, seen: Option<DataVersion>) -> Option<Blocker> {
    let node = reading.hosts_node.as_ref()?;
    let stopped = node.version == Ok(ClusterVersion::Stop);
    let lifted = policy.grants.force && seen == Some(node.data_version);
    (stopped && !lifted).then(|| Blocker::Stopped {
        note: reading.stop_note().map(StopNote::reported),
        since: node.modified_ms.and_then(time),
        hosts: FailingHost::of(reading),
    })
}

/// Formats a time for people.
fn time(milliseconds: i64) -> Option<String> {
    let time = jiff::Timestamp::from_millisecond(milliseconds).ok()?;
    Some(utc(time))
}

/// Returns every reason why `target` may not be synced to the cluster as it was read at `now`, except ALL STOP and the
/// delete budget.
pub fn blockers(
    reading: &ClusterReading,
    target: &Target,
    policy: &Policy,
    rules: &HostRules,
    now: Timestamp,
) -> Vec<Blocker> {
    let mut blockers = unconverged(reading, &target.revision, policy, rules, now);
    let recorded = reading.state.state().and_then(|state| state.repository.as_ref());
    let is_taken_over = policy.grants.adopt && recorded.is_some_and(|root| *root != target.repository);
    // Another repository has no history in common: `--adopt` says that this is meant.
    if let Some((relation, deployed)) = &target.relation
        && !policy.grants.rewind
        && !is_taken_over
        && !matches!(relation, Relation::Same | Relation::Forward)
    {
        blockers.push(Blocker::History {
            relation: *relation,
            deployed: deployed.clone(),
            target: target.revision.clone(),
        });
    }
    if let StateReading::Present(state, _) = &reading.state {
        if let Some(recorded) = &state.repository
            && !is_of(recorded, target)
            && !policy.grants.adopt
        {
            // Another repository has no history in common; saying so twice would hide the reason.
            blockers.retain(|blocker| !matches!(blocker, Blocker::History { .. }));
            blockers.push(Blocker::OtherRepository {
                recorded: recorded.clone(),
                ours: target.repository.clone(),
            });
        }
        blockers.extend(other_meaning(reading, target).filter(|_| !policy.grants.adopt));
        blockers.extend(other_lock(reading, policy));
        blockers.extend(other_hosts(reading));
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
fn is_of(recorded: &Revision, target: &Target) -> bool {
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
pub fn other_meaning(reading: &ClusterReading, target: &Target) -> Option<Blocker> {
    let state = reading.state.state()?;
    let recorded = state.meaning.as_ref()?;
    let is_ours = state
        .repository
        .as_ref()
        .is_some_and(|recorded| is_of(recorded, target));
    (is_ours && *recorded != target.meaning).then(|| Blocker::OtherMeaning {
        recorded: recorded.clone(),
        ours: target.meaning.clone(),
    })
}

/// Returns a blocker if the configured lock would not exclude the previous syncers.
pub fn other_lock(reading: &ClusterReading, policy: &Policy) -> Option<Blocker> {
    let state = reading.state.state()?;
    let differs = state.lock != policy.lock && state.generation > 0 && !policy.grants.adopt;
    differs.then_some(Blocker::OtherLock {
        recorded: state.lock,
        ours: policy.lock,
    })
}

/// Returns a blocker if the cluster's hosts are not at the configured znode. An adopting sync has read the configured
/// znode.
pub fn other_hosts(reading: &ClusterReading) -> Option<Blocker> {
    reading.other_hosts.clone().map(|ours| Blocker::OtherHosts {
        recorded: reading.hosts_path.clone(),
        ours,
    })
}

/// Returns the protected globs: those of the configuration, of the repository at the commit, and of the cluster's
/// state.
///
/// Invalid globs in the state protect nothing; such a state is refused earlier.
pub fn protections(configured: &[Glob], repository: &[Glob], reading: &ClusterReading) -> Vec<Protection> {
    let remembered = reading.state.state().map(|state| state.protected.as_slice());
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

/// Returns whether `/hosts` names the deployed commit, and every host that a sync waits for runs it.
pub fn has_converged(reading: &ClusterReading, rules: &HostRules, now: Timestamp) -> bool {
    let version = reading
        .version()
        .ok()
        .filter(|it| it.revision().is_some() && it.revision() == reading.deployed());
    version.is_some_and(|it| hosts::lagging(reading, rules, &it).next().is_none())
        && reading.denied_hosts.is_empty()
        && rules.absences(reading, now).is_empty()
}

/// Returns the hosts that are not at the version of `/hosts`, or not there, unless the version is False or `--force` was
/// given.
///
/// A repair waits for nobody: hosts that still deploy the version need its tree now.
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
    let is_held = matches!(expected, ClusterVersion::Paused | ClusterVersion::Stop);
    if policy.grants.force || is_held || expected.is(target) {
        return Vec::new();
    }
    let lagging = hosts::lagging(reading, rules, &expected).map(|host| Blocker::NotConverged {
        host: host.name.clone(),
        actual: host.version.clone(),
        expected: expected.clone(),
    });
    let absences = rules.absences(reading, now);
    lagging.chain(absences.into_iter().map(Blocker::Absent)).collect()
}
