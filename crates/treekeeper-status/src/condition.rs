//! The conditions that can hold for a cluster, each with its facts and its message.

use std::sync::Arc;

use strum::{EnumDiscriminants, VariantArray};
use treekeeper_model::cluster::{Pin, StopNote};
use treekeeper_model::follow_up::StepFailure;
use treekeeper_model::pauses::Pause;
use treekeeper_model::rewind::REWOUND;
use treekeeper_model::{Fragment, GitFailure, NAMED_MAX, Phrase, Revision, listed, phrase, printable};
use treekeeper_plan::Counts;
use treekeeper_promotion::{FailedChange, RetryScope, Verdict, Wait};
use treekeeper_sync::gate::{Blame, HostConvergence, HostFailure};

use super::attempt::Attempt;
use super::inputs::HeldBack;
use crate::ReindexReport;
use crate::drift::{Drift, UnknownDrift};
use crate::observation::DaemonPresence;

/// A fact about a cluster that an operator should know. The variants are in the order of their next steps.
#[derive(Clone, Debug, PartialEq, Eq, EnumDiscriminants)]
#[strum_discriminants(
    name(Kind),
    derive(PartialOrd, Ord, VariantArray),
    doc = "A condition without its facts."
)]
pub enum Condition {
    /// ZooKeeper cannot be read, for this reason.
    Unreachable(String),
    /// A daemon has not read the cluster yet.
    Starting,
    /// A host or a record cannot be read, for this reason.
    UnreadRecord(String),
    /// `/hosts` or the state cannot be understood.
    Broken,
    /// The live commit has failed its reload or its health check.
    Failed(FailedTree),
    /// Hosts could not deploy the live commit.
    FailedOnHosts(FailedTree),
    /// The live commit has failed elsewhere in the stage or was rejected, or the stage was rolled back from it.
    Suspect(FailedTree),
    /// Hosts cannot deploy a commit that is not at fault.
    HostsBroken(BrokenHosts),
    /// The check also fails after the rollback from this commit.
    StillUnhealthy(Box<Verdict>),
    /// An application refuses the live files, which has not failed a commit.
    Unloaded(StepFailure),
    /// ALL STOP is set, by a host or manually if there is no note.
    Stopped(Option<StopNote>),
    /// Other clusters store a stop that this one has not applied yet.
    StopDue,
    /// A sync or a rollback has batches left.
    Applying {
        commit: Option<Revision>,
        is_rollback: bool,
    },
    /// Hosts deploy nothing until those batches are applied.
    BetweenBatches,
    /// This newer commit has failed, and was rolled back.
    RolledBack(Box<Verdict>),
    /// A search handler fails, and it is unknown whether the commit is the cause.
    SearchFails {
        commit: Revision,
        last_loaded: Option<Revision>,
    },
    /// Other clients have changed so many znodes.
    Drifted(Counts),
    /// These Solr collections hold documents from another schema, or may.
    ReindexOwed(Vec<ReindexReport>),
    /// The cluster is pinned at this commit, but has another one, as after a restore of ZooKeeper.
    OffPin(Revision),
    Pinned(Pin),
    HostsPaused,
    /// Host deploys stay paused when the stop is lifted.
    PausedUnderStop,
    SyncsPaused(Pause),
    /// Hosts that are waited for are offline.
    HostsAbsent(Box<HostConvergence>),
    /// No host is waited for, but all undrained ones are offline, and none is known to have the deployed commit.
    HostsGone,
    /// The leader's configuration lacks a safeguard of the cluster, as this sentence says.
    Unguarded(String),
    /// An operator's command was refused, or would be.
    Refused(Arc<Attempt>),
    /// The stage does not let the next commit pass yet.
    Withheld(NextCommit),
    /// A gate refuses the next commit, or its files have an error.
    Blocked(NextCommit),
    BlockedByPin(NextCommit),
    BlockedByStop(NextCommit),
    BlockedByHosts(NextCommit),
    /// The configuration reads the files differently than the last sync did, in this way.
    OtherFiles(String),
    /// The last fetch has failed.
    GitDown(GitFailure),
    /// The daemon has not succeeded for ten minutes; the last reason, if it is known.
    Stalled(Option<Phrase>),
    /// The next commit waits for a sync.
    Behind(NextCommit),
    /// A command has found no deployed commit; a daemon may still be waiting for its first poll.
    Undeployed,
    NeverSynced,
    /// Someone has written another version into `/hosts`.
    VersionChanged,
    /// The stage has released this commit, which no poll has seen yet.
    Released(Revision),
    /// These hosts keep their version after a restore of ZooKeeper, whose copy has this commit.
    HostsHolding {
        hosts: Vec<String>,
        commit: Revision,
        /// Whether the status has a daemon's notice of that restore.
        is_announced: bool,
    },
    /// The tree cannot be compared with the deployed commit.
    Incomparable(UnknownDrift),
    NoRepository,
    /// An attempt at these owed reloads has ended without a verdict, or nobody makes one.
    ReloadDelayed(Phrase),
    /// The stage's timeout has expired without a verdict, or nothing watches the commit.
    Overdue(Box<Verdict>),
    HostsConverging,
    /// These reloads are owed.
    Reloading(Phrase),
    /// The commit is in its health period or its soak.
    Watching(Box<Verdict>),
    /// A daemon's first poll, or a comparison, is due.
    Observing,
    /// The stage holds back a later commit.
    HeldBack(HeldBack),
    /// This commit was deployed without the gates of the stage.
    Ungated(Revision),
    HealingPaused(Pause),
    /// The hosts that could not deploy the commit which was rolled back have failed on the rollback's target too.
    HostsAtFault,
    /// The commit that has failed here was also rejected in other clusters of the stage.
    FailedInStage(RetryScope),
    /// No daemon is known to run. Only a command reports this.
    NoDaemon(NoDaemon),
    /// This machine lacks the settings with which the cluster is synced and watched. Only a command reports this.
    Unconfigured,
    /// The next commit brings back nothing that was rolled back.
    Reverted,
    /// The next commit brings back a change that was rolled back.
    Reintroduced,
    /// A sync or another client holds the cluster lock.
    Locked,
    Standby,
}

impl Kind {
    /// Returns whether the condition is a hold under which a daemon deploys no commit.
    pub fn holds_syncs(self) -> bool {
        matches!(
            self,
            Kind::Stopped | Kind::StopDue | Kind::Pinned | Kind::HostsPaused | Kind::SyncsPaused
        )
    }
}

/// A failed commit whose tree is live.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedTree {
    pub commit: Revision,
    pub cause: Cause,
    /// The last commit that has passed, or that the failing hosts still run.
    pub last_good: Option<Revision>,
    /// The commits behind the failure, unless its verdict names them.
    pub change: Option<Box<FailedChange>>,
    /// How many top-level znodes were already defined by no file.
    pub orphans: usize,
    /// The plan of the rollback to it, if one was made.
    pub rollback: Option<Arc<Attempt>>,
    pub hosts: Box<HostConvergence>,
    /// Whether no earlier deployment is known.
    pub is_first: bool,
    /// The name of the cluster's stage.
    pub stage: Option<String>,
}

/// Hosts that cannot deploy a commit which has passed, or which a rollback has chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenHosts {
    pub failure: HostFailure,
    /// The failing hosts that are on the roster and not drained.
    pub enrolled: Vec<String>,
    /// See [`HostConvergence::is_listed`].
    pub is_listed: bool,
    /// Whether the failure is the cause of ALL STOP.
    pub has_stopped: bool,
    /// The commit that the hosts still run, if none can deploy the target of a rollback.
    pub running: Option<Revision>,
    /// Whether that commit has failed here.
    pub has_running_failed: bool,
}

/// A cluster whose daemon is not known to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoDaemon {
    pub presence: DaemonPresence,
    /// The cluster's commit.
    pub commit: Option<Revision>,
}

/// The evidence against a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    Verdict(Box<Verdict>),
    /// The names of the failing hosts.
    Hosts(Vec<String>),
    /// The warning of the stage.
    Stage(Phrase),
}

/// The commit that a sync would deploy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextCommit {
    pub commit: Option<Revision>,
    /// The last attempt, unless its reasons have gone.
    pub attempt: Option<Arc<Attempt>>,
}

impl Condition {
    /// Returns the condition's kind.
    pub fn kind(&self) -> Kind {
        self.into()
    }

    /// Returns the failed commit that is live, if this condition is about one.
    pub fn failed_tree(&self) -> Option<&FailedTree> {
        match self {
            Self::Failed(tree) | Self::FailedOnHosts(tree) | Self::Suspect(tree) => Some(tree),
            _ => None,
        }
    }

    /// Returns the next commit, if this condition says that it is blocked.
    pub fn blocked(&self) -> Option<&NextCommit> {
        match self {
            Self::Blocked(next)
            | Self::BlockedByPin(next)
            | Self::BlockedByStop(next)
            | Self::BlockedByHosts(next) => Some(next),
            _ => None,
        }
    }

    /// Describes the condition, in lower case and without a full stop.
    pub fn message(&self) -> Phrase {
        match self {
            Self::Unreachable(why) | Self::UnreadRecord(why) | Self::OtherFiles(why) => why.clone().into(),
            Self::ReloadDelayed(why) | Self::Reloading(why) => why.clone(),
            Self::Unguarded(why) => phrase!(
                "the daemon can neither deploy nor heal: {}",
                Phrase::quotation(why)
            ),
            Self::GitDown(GitFailure { since, reason, .. }) => phrase!(
                "git fetch has been failing since {}: {}",
                since,
                Phrase::quotation(reason)
            ),
            Self::Starting => "the cluster has not been read yet".into(),
            Self::Broken => "the cluster's state cannot be read".into(),
            Self::Failed(tree) | Self::FailedOnHosts(tree) | Self::Suspect(tree) => tree.message(),
            Self::StillUnhealthy(verdict)
            | Self::RolledBack(verdict)
            | Self::Overdue(verdict)
            | Self::Watching(verdict) => verdict.sentence(),
            Self::Unloaded(failure) => Phrase::quotation(&failure.to_string()),
            Self::SearchFails { .. } => "a search handler is failing".into(),
            Self::ReindexOwed(owed) => {
                let names = Vec::from_iter(owed.iter().map(|it| &it.collection));
                phrase!("a reindex is owed for {}", printable(&listed(&names, NAMED_MAX)))
            }
            Self::Stopped(_) => "the cluster is stopped".into(),
            Self::StopDue => {
                "a stop is stored for this cluster and will be applied before the next sync".into()
            }
            Self::Applying { .. } | Self::BetweenBatches => "a sync is incomplete".into(),
            Self::Drifted(counts) => phrase!("the tree has drifted: {}", Drift::Known(*counts).counted()),
            Self::Pinned(pin) => phrase!("the cluster is pinned {}", pin.reported()),
            Self::OffPin(commit) => phrase!("the pinned commit {} is not deployed", commit),
            Self::HostsGone => "all hosts are offline, and none has reported the deployed commit".into(),
            Self::HostsPaused | Self::PausedUnderStop => "host deploys are paused".into(),
            Self::SyncsPaused(_) => "automatic syncs are paused".into(),
            Self::HealingPaused(_) => "self-healing is paused".into(),
            Self::Refused(attempt) => Phrase::joined(&attempt.reasons(), "; "),
            Self::Blocked(next)
            | Self::BlockedByPin(next)
            | Self::BlockedByStop(next)
            | Self::BlockedByHosts(next) => next.message("is not deployed"),
            Self::Behind(next) if next.attempt.is_some() && next.reason().is_none() => {
                next.message("is planned and waiting for a sync")
            }
            Self::Withheld(next) | Self::Behind(next) => next.message("is not deployed yet"),
            Self::Stalled(why) => with_reason(
                "no successful reconciliation for ten minutes".into(),
                why.as_ref(),
            ),
            Self::Undeployed | Self::NeverSynced => "no commit is deployed".into(),
            Self::VersionChanged => "the cluster version was changed manually".into(),
            Self::Released(commit) => phrase!("{} is not deployed yet", commit),
            Self::Incomparable(why) => phrase!("the tree cannot be compared: {}", why),
            Self::NoRepository => Self::Incomparable(UnknownDrift::NoRepository).message(),
            Self::HostsBroken(broken) => broken.failure.of_hosts(),
            Self::HostsAbsent(_) => "hosts are offline".into(),
            Self::HostsHolding {
                hosts,
                commit,
                is_announced: true,
            } => {
                phrase!(
                    "the restored commit {} is not deployed on {}",
                    commit,
                    listed(hosts, NAMED_MAX)
                )
            }
            Self::HostsHolding { hosts, commit, .. } => {
                phrase!(
                    "{}, so the restored commit {} is not deployed on {}",
                    REWOUND,
                    commit,
                    listed(hosts, NAMED_MAX)
                )
            }
            Self::HostsConverging => "hosts have not converged".into(),
            Self::Observing => "a comparison is due".into(),
            Self::HeldBack(HeldBack { commit, wait, reason }) => match wait {
                Wait::Rejected(_) => phrase!("{} will not be deployed: {}", commit, reason),
                _ => phrase!("{} is not deployed yet: {}", commit, reason),
            },
            Self::Ungated(commit) => {
                phrase!(
                    "{} was deployed outside the stages, bypassing their gates",
                    commit
                )
            }
            Self::HostsAtFault => "the hosts also failed to deploy the rollback's target".into(),
            Self::FailedInStage(scope) => phrase!("{} was also rejected in other clusters", scope.commit),
            Self::NoDaemon(daemon) => daemon.presence.message().into(),
            Self::Reintroduced => "the next commit reintroduces a change that was rolled back".into(),
            Self::Reverted => "the next commit does not reintroduce any change that was rolled back".into(),
            Self::Unconfigured => "this machine lacks the cluster's safeguards".into(),
            Self::Locked => "the cluster lock is held".into(),
            Self::Standby => "another replica is the leader".into(),
        }
    }
}

impl FailedTree {
    fn message(&self) -> Phrase {
        let message = match &self.cause {
            Cause::Verdict(verdict) => verdict.sentence(),
            Cause::Hosts(hosts) => phrase!(
                "the deploy of {} failed on {}",
                self.commit,
                listed(hosts, NAMED_MAX)
            ),
            Cause::Stage(warning) => warning.clone(),
        };
        let origin = self.change.as_ref().map(|change| change.clause());
        self.with_successes(message).words(&origin.unwrap_or_default())
    }

    fn with_successes(&self, text: Phrase) -> Phrase {
        match &self.hosts.failure {
            Some(failure) if failure.blame == Blame::Commit => phrase!("{}; {}", text, failure.successes()),
            _ => text,
        }
    }

    /// Returns why the commit has failed, such as the output of the health check.
    pub fn reason(&self) -> Phrase {
        let reason = match &self.cause {
            Cause::Verdict(verdict) => {
                let reason = Phrase::quotation(verdict.reason.as_deref().unwrap_or_default());
                match &verdict.no_rollback {
                    Some(why) => phrase!("{}; the commit was not rolled back at the time: {}", reason, why),
                    None => reason,
                }
            }
            Cause::Hosts(hosts) => with_reason(
                phrase!("the deploy failed on {}", listed(hosts, NAMED_MAX)),
                self.hosts
                    .failure
                    .as_ref()
                    .map(|failure| Phrase::quotation(&failure.error)),
            ),
            Cause::Stage(warning) => warning.clone(),
        };
        self.with_successes(reason)
    }
}

impl NextCommit {
    fn reason(&self) -> Option<Phrase> {
        self.attempt.as_ref()?.reasons().into_iter().next()
    }

    fn message(&self, predicate: &str) -> Phrase {
        with_reason(phrase!("{} {}", self.name(), predicate), self.reason())
    }

    /// Returns the commit as the subject of a sentence.
    pub(crate) fn name(&self) -> Phrase {
        self.commit
            .as_ref()
            .map_or("the newest commit".into(), |commit| phrase!("{}", commit))
    }
}

fn with_reason(text: Phrase, reason: Option<impl Fragment>) -> Phrase {
    match reason {
        Some(reason) => phrase!("{}: {}", text, reason),
        None => text,
    }
}
