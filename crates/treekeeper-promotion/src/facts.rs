//! The input of every decision about promotion: the stages, the branch, and the state of each cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::fleet_stop::FleetStop;
use treekeeper_model::pauses::Pauses;
use treekeeper_model::{ClusterVersion, Observed, Phrase, Revision, Withhold, phrase};
use treekeeper_sync::gate::{self, Blame, HostConvergence, Recurrence, UndoneChange};

use super::branch::{Branch, Divergence};
use super::calendar::Calendar;
use super::ledger::{Ledger, Verdict, VerdictState};

/// The known state of a fleet: its stages, its clusters and the branch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Withhold)]
pub struct Facts {
    /// In the order of promotion; without any, every cluster follows its branch.
    #[public]
    pub stages: Arc<[Stage]>,
    /// Sorted by name.
    pub members: Vec<Member>,
    #[public]
    pub branch: Arc<Branch>,
    /// The comparisons with the branch of the commits that clusters have and that a force push has removed.
    #[public]
    pub divergences: Arc<BTreeMap<Revision, Divergence>>,
}

/// A group of clusters that deploy a commit together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stage {
    pub name: String,
    pub soak: Duration,
    /// How long the stage keeps a commit that neither passes nor fails, after the last cluster has deployed it.
    pub timeout: Duration,
    pub needs_approval: bool,
    /// How many clusters may be between their sync and the end of their health period.
    pub max_parallel: Option<usize>,
    pub calendar: Calendar,
    /// Whether a failure in one cluster rolls back the others that have the commit.
    pub rolls_back_all: bool,
    /// Whether the reader of these facts may not see the stage. No gate depends on it.
    pub is_hidden: bool,
}

/// One cluster of a fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Withhold)]
pub struct Member {
    #[public]
    pub name: String,
    /// Whether the configuration has a section of this name, which `--cluster` selects.
    pub has_section: bool,
    /// The index of the cluster's stage.
    pub stage: Option<usize>,
    /// The cluster's state as last read; empty if it was never read.
    pub health: ClusterHealth,
    /// Why that state may be outdated or incomplete.
    #[public]
    pub unavailable: Option<Unavailable>,
    /// The stops that the cluster stores; `None` if no server of it has answered yet.
    #[public]
    pub stops: Option<Observed<Arc<[FleetStop]>>>,
    /// The digests of some commits' trees for this cluster; `None` for files with errors.
    #[public]
    pub trees: Arc<BTreeMap<Revision, Option<String>>>,
    /// How much of the cluster's failed changes some commits would bring back.
    #[public]
    pub recurrences: Arc<BTreeMap<Comparison, Option<Recurrence>>>,
    /// When a daemon first read the cluster's current verdict, by its own clock. No verdict has begun later.
    pub verdict_seen_at: Option<Timestamp>,
    /// A number shared by the clusters that notify the same recipients.
    pub audience: usize,
}

/// A commit, and a failed change that it may bring back.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Comparison {
    pub commit: Revision,
    pub change: UndoneChange,
}

/// The reason why a cluster cannot be read now; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// No server answers.
    #[error("{0}")]
    Unreachable(String),
    /// A record is denied or damaged, but other znodes may be readable.
    #[error("{0}")]
    Unreadable(String),
}

/// The state of one cluster, as far as it affects promotion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Withhold)]
pub struct ClusterHealth {
    pub ledger: Arc<Ledger>,
    /// The commit of an incomplete sync.
    pub applying: Option<Revision>,
    /// Whether the daemon is still busy with the sync that wrote the current commit.
    pub is_deploying: bool,
    /// Why the cluster cannot deploy another commit now, with a message that is safe to print.
    pub trouble: Option<(ClusterBlocker, Phrase)>,
    /// Why the hosts are not known to run the current commit, even if `trouble` is a more serious blocker.
    pub lag: Option<(ClusterBlocker, Phrase)>,
    /// Whether the hosts that failed on the commit which was rolled back have failed on the rollback's target too.
    pub have_hosts_failed_again: bool,
    /// The collections whose reindex is owed. No gate depends on them.
    #[public]
    pub reindexes: Vec<String>,
}

/// A reason why a cluster cannot deploy another commit, the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Withhold)]
pub enum ClusterBlocker {
    Stopped,
    Blocked,
    Pinned,
    Paused,
    /// A host or a record cannot be read.
    Unknown,
    Converging,
}

impl ClusterHealth {
    /// Returns the state of a cluster. The ledger must already be up to date with this reading.
    pub fn of(cluster: &ClusterReading, ledger: Arc<Ledger>, hosts: &HostConvergence) -> ClusterHealth {
        let applying = cluster.known_state().and_then(|state| state.to.clone());
        let stop = gate::stopped(cluster, &gate::Policy::default(), None);
        let is_deployed = applying.is_none() && ledger.current.is_some();
        let is_paused = cluster.version() == Ok(ClusterVersion::Paused);

        // `lag` says why the hosts are not known to run the commit.
        let lag = match cluster.host_fault_summary() {
            _ if !is_deployed => None,
            Some(why) => Some((ClusterBlocker::Unknown, why.into())),
            None if is_paused || (hosts.is_of_deployed_commit && hosts.passes_gate()) => None,
            None => Some((ClusterBlocker::Converging, "hosts have not converged".into())),
        };

        // `trouble` is the most serious reason why the cluster cannot deploy another commit.
        let trouble = match (stop, cluster.pin()) {
            (Some(stop), _) => Some((ClusterBlocker::Stopped, stop.phrase())),
            (_, Some(pin)) => Some((
                ClusterBlocker::Pinned,
                phrase!("the cluster is pinned {}", pin.reported()),
            )),
            _ if is_deployed && is_paused => Some((ClusterBlocker::Paused, "host deploys are paused".into())),
            _ => lag.clone(),
        };

        // The state records the second failure only once an operator lifts its stop.
        let is_failing = hosts
            .failure
            .as_ref()
            .is_some_and(|failure| failure.blame == Blame::Host);
        let undone = cluster.known_state().and_then(|state| state.undone_deployment());

        ClusterHealth {
            reindexes: Vec::new(),
            have_hosts_failed_again: undone
                .is_some_and(|undone| undone.have_hosts_failed_again || is_failing),
            ledger,
            applying,
            is_deploying: false,
            trouble,
            lag,
        }
    }

    /// Adds a blocker that the reading does not show. Only the most serious blocker is kept.
    pub fn add_blocker(&mut self, blocker: ClusterBlocker, why: Phrase) {
        self.trouble = self.trouble.take().into_iter().chain([(blocker, why)]).min();
    }
}

impl Member {
    /// Returns whether the cluster is stopped, and still has a commit that failed there.
    pub fn is_stopped_by_failure(&self) -> bool {
        let has_failed = self
            .health
            .ledger
            .current_verdict()
            .is_some_and(|verdict| verdict.state == VerdictState::Failed);
        has_failed && matches!(self.health.trouble, Some((ClusterBlocker::Stopped, _)))
    }

    /// Returns whether no reading of the cluster is known, so that its empty ledger says nothing.
    pub fn is_unread(&self) -> bool {
        self.unavailable.is_some() && self.current().is_none()
    }

    /// Records the state that was observed.
    pub fn note_health(&mut self, health: &Observed<ClusterHealth>) {
        self.unavailable = health
            .fault()
            .map(|fault| Unavailable::Unreadable(fault.to_string()));
        if let Some(health) = health.partial() {
            self.health = health.clone();
        }
    }

    /// Records the stops in the cluster's pauses. The known stops still apply while the pauses are unreadable.
    pub fn note_stops(&mut self, pauses: &Observed<Pauses>) {
        let mut stops = pauses.map(|pauses| Arc::from(&pauses.stops[..]));
        if let Some(earlier) = &self.stops {
            stops.remember(earlier);
        }
        self.stops = Some(stops);
    }

    /// Returns the stops that the cluster is known to store.
    pub fn known_stops(&self) -> &[FleetStop] {
        self.stops
            .as_ref()
            .and_then(Observed::partial)
            .map_or(&[], |stops| stops)
    }

    /// Returns the cluster's current commit.
    pub fn current(&self) -> Option<&Revision> {
        self.health.ledger.current.as_ref()
    }

    /// Returns the cluster's current commit, and that of an incomplete sync.
    pub(super) fn owned(&self) -> impl Iterator<Item = &Revision> {
        self.current().into_iter().chain(&self.health.applying)
    }

    /// Returns the cluster's verdict on a commit, as last read.
    pub fn verdict(&self, commit: &Revision) -> Option<&Verdict> {
        self.health.ledger.verdict(commit)
    }

    /// Returns when the watch of a commit began, which is no later than when this process learned of it.
    pub(super) fn watched_since(&self, commit: &Revision) -> Option<Timestamp> {
        let since = self.verdict(commit)?.since;
        Some(self.verdict_seen_at.map_or(since, |seen_at| seen_at.min(since)))
    }

    /// Returns whether the cluster is reachable and the commit has passed there.
    pub fn has_passed(&self, commit: &Revision) -> bool {
        self.unavailable.is_none()
            && self
                .verdict(commit)
                .is_some_and(|it| it.state == VerdictState::Passed)
    }
}

impl Facts {
    /// Returns the index of a stage.
    pub fn stage(&self, name: &str) -> Option<usize> {
        self.stages.iter().position(|stage| stage.name == name)
    }

    /// Returns the cluster with this name.
    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }

    /// Returns the clusters of a stage.
    pub fn members_of(&self, stage: usize) -> impl Iterator<Item = &Member> + Clone {
        self.members
            .iter()
            .filter(move |member| member.stage == Some(stage))
    }

    /// Returns whether a commit has passed in every cluster of a stage.
    pub fn has_passed(&self, stage: usize, commit: &Revision) -> bool {
        self.members_of(stage).all(|member| member.has_passed(commit))
    }
}
