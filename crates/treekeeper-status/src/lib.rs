//! The status of a cluster: the conditions that follow from its observations, and the next steps that follow from them.
//!
//! Text, JSON, pages, the fleet, `monitor`, metrics, notifications and exit codes only render these two lists. This
//! crate is pure, and knows neither those layouts nor how the observations are made.
//!
//! Start with [`ClusterStatus`], which derives each [`Condition`] from the [`StatusInputs`]. [`observation`] is one
//! reading of a cluster, [`next`] has the steps, [`StatusRows`] the screens, and [`outcome`] gives the result of an operation its exit code.

mod attempt;
mod concealed;
mod condition;
pub mod drift;
mod effect;
mod evaluate;
mod headline;
mod holds;
pub mod hosts;
mod incident;
mod inputs;
pub mod next;
pub mod observation;
pub mod outcome;
pub mod owed;
mod parts;
pub mod reading;
mod reading_sentence;
mod row;
mod rows;
mod table;

use std::sync::Arc;

use treekeeper_model::{Phrase, Revision, phrase};

pub use attempt::Attempt;
pub use condition::{Cause, Condition, FailedTree, Kind};
pub use headline::{Headline, capitalized};
pub use holds::HoldRow;
pub use inputs::{Busy, HeldBack, Newest, ReadOrder, RollbackPlan, Source, StageFacts, StatusInputs};
pub use owed::ReindexReport;
pub use parts::{Health, HealthReason, HealthState, State, SyncReason, SyncState, SyncStatus};
pub use row::{StatusRow, Topic};
pub use rows::{ADVICE, DAEMON_DOWN_HINT, HEAL_WITHHELD, StatusRows};

use jiff::Timestamp;
use treekeeper_model::code::Code;
use treekeeper_promotion::{Comparison, FailedChange, Verdict};
use treekeeper_sync::action::Step;
use treekeeper_sync::gate::HostConvergence;

use crate::drift::{Drift, UnknownDrift};
use crate::hosts::MissingReport;
use crate::observation::DaemonPresence;
use crate::reading::{HostReport, ReadingWithDrift};

/// The status of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterStatus {
    pub known: Arc<StatusInputs>,
    /// Every condition that holds, in the order of [`Kind`].
    pub conditions: Vec<Condition>,
}

impl ClusterStatus {
    /// Returns the status that follows from these observations.
    pub fn of(known: &StatusInputs) -> ClusterStatus {
        ClusterStatus {
            conditions: evaluate::conditions(known),
            known: Arc::new(known.clone()),
        }
    }

    /// Returns the status after a change of its observations.
    pub fn amended(&self, change: impl FnOnce(&mut StatusInputs)) -> ClusterStatus {
        let mut known = StatusInputs::clone(&self.known);
        change(&mut known);
        ClusterStatus {
            conditions: evaluate::conditions(&known),
            known: Arc::new(known),
        }
    }

    /// Returns the next steps, the safest first.
    pub fn steps(&self) -> Vec<Step> {
        next::steps(&self.conditions)
    }

    /// Returns the steps that a screen shows: those of the most urgent condition.
    pub fn decision(&self) -> Vec<Step> {
        next::decision(&self.conditions)
    }

    /// Returns the first condition of a kind.
    pub fn find(&self, kind: Kind) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.kind() == kind)
    }

    /// Returns whether a condition of this kind holds.
    pub fn has(&self, kind: Kind) -> bool {
        self.find(kind).is_some()
    }

    /// Returns the failed commit that is live, if there is one.
    pub fn failed_tree(&self) -> Option<&FailedTree> {
        self.conditions.iter().find_map(Condition::failed_tree)
    }

    /// Returns whether the cluster can be rolled back to a commit: one that failed there is never offered.
    pub fn can_return_to(&self, commit: &str) -> bool {
        let Some(ledger) = self.reading().and_then(|it| it.ledger()) else {
            return true;
        };
        let verdict = ledger.verdicts.iter().find(|it| it.commit.as_str() == commit);
        !verdict.is_some_and(|it| it.is_rejected())
            && ledger.rejections.iter().all(|it| it.commit.as_str() != commit)
    }

    /// Returns the last good commit and the failed one, which may be live or rolled back.
    pub fn failed_range(&self) -> Option<(&Revision, &Revision)> {
        let judged = self
            .reading()?
            .ledger()
            .and_then(|ledger| ledger.failed_range())
            .map(|(since, failed)| (since, &failed.commit));
        match self.failed_tree() {
            Some(live) if judged.is_none_or(|(_, failed)| *failed != live.commit) => {
                Some((live.last_good.as_ref()?, &live.commit))
            }
            _ => judged,
        }
    }

    /// Returns whether the next commit is another one than the failed commit that was rolled back.
    pub fn holds_successor(&self) -> bool {
        self.verdict()
            .is_some_and(|verdict| verdict.rolled_back_to.is_some() && Some(&verdict.commit) != self.target())
    }

    /// Returns the commits behind the failure, if they are known.
    pub fn failed_change(&self) -> Option<&FailedChange> {
        let range = self.failed_range()?;
        let stored = self
            .verdict()
            .and_then(|verdict| verdict.change.as_deref())
            .filter(|change| change.changes.is_some());
        stored
            .into_iter()
            .chain(&self.known.recovery.change)
            .find(|change| (&change.since, &change.failed) == range)
    }

    /// Returns the comparison that shows whether the next commit brings back a change that was rolled back.
    pub fn relapse_comparison(&self) -> Option<Comparison> {
        evaluate::relapse_comparison(&self.known, self.reading()?)
    }

    /// Returns the warning that the next commit brings back a change that was rolled back, unless that blocks the
    /// commit; safe to print.
    pub fn relapse_warning(&self) -> Option<String> {
        let (commit, recurrence) = evaluate::relapse(&self.known, self.reading()?)?;
        let is_blocked = recurrence.is_whole && self.failed_range().is_some();
        if recurrence.changes.is_empty() || is_blocked {
            return None;
        }
        Some(format!(
            "the next commit, {commit:.12}, reintroduces {}, which was rolled back; push a revert \
             unless that is intended",
            recurrence.description()
        ))
    }

    /// Returns the last reading.
    pub fn reading(&self) -> Option<&ReadingWithDrift> {
        self.known.reading()
    }

    /// Returns when the cluster was read.
    pub fn observed_at(&self) -> Option<Timestamp> {
        self.known.cluster.as_ref().map(|(_, at)| *at)
    }

    /// Returns the deployed commit.
    pub fn commit(&self) -> Option<&Revision> {
        self.reading()?.commit.as_ref()
    }

    /// Returns the newest commit, as it was last resolved.
    pub fn target(&self) -> Option<&Revision> {
        Some(&self.known.git.newest.as_ref()?.commit)
    }

    /// Returns the branch that syncs deploy, if it is known.
    pub fn branch(&self) -> Option<&str> {
        self.known
            .git
            .branch
            .as_deref()
            .or_else(|| self.known.state()?.branch.as_deref())
    }

    /// Returns the drift.
    pub fn drift(&self) -> &Drift {
        self.reading()
            .map_or(&Drift::Unknown(UnknownDrift::NothingDeployed), |reading| {
                &reading.drift
            })
    }

    /// Returns the verdict on the newest deployment.
    pub fn verdict(&self) -> Option<&Verdict> {
        self.reading()?.verdict.as_ref()
    }

    /// Returns the online hosts, sorted by name.
    pub fn hosts(&self) -> &[HostReport] {
        self.reading().map_or(&[], |reading| &reading.hosts)
    }

    /// Returns the hosts in the roster that are offline and not drained.
    pub fn missing(&self) -> &[MissingReport] {
        self.reading().map_or(&[], |reading| &reading.missing)
    }

    /// Returns why it is unknown whether the hosts have converged.
    pub fn hosts_unknown(&self) -> Option<&str> {
        self.reading()?.hosts_unknown.as_deref()
    }

    /// Returns why the last poll did not deploy the newest commit.
    pub fn blockers(&self) -> Vec<Phrase> {
        self.known
            .obstacle()
            .map(|poll| poll.reasons())
            .unwrap_or_default()
    }

    /// Returns the codes of those reasons.
    pub fn codes(&self) -> &[Code] {
        self.known.obstacle().map_or(&[], |poll| &poll.codes)
    }

    /// Returns whether this replica deploys, heals and notifies.
    pub fn is_leader(&self) -> bool {
        !self.known.daemon.is_standby && !self.has(Kind::Unreachable)
    }

    /// Returns whether a daemon serves the cluster.
    pub fn daemon(&self) -> DaemonPresence {
        match self.find(Kind::NoDaemon) {
            Some(Condition::NoDaemon(daemon)) => daemon.presence,
            _ if self.known.is_complete() && self.has(Kind::Unreachable) => DaemonPresence::Unknown,
            _ => DaemonPresence::Running,
        }
    }

    /// Returns the hosts' progress with the version.
    pub fn convergence(&self) -> Option<&HostConvergence> {
        self.reading().map(ReadingWithDrift::convergence)
    }

    /// Returns the failure of this replica's fetches, or else that of the leader's; safe to print.
    pub fn fetch_failure(&self) -> Option<Phrase> {
        let own = self.find(Kind::GitDown).map(Condition::message);
        own.or_else(|| self.leader_fetch_failure())
    }

    fn leader_fetch_failure(&self) -> Option<Phrase> {
        let (since, why) = self.known.daemon.leader_git_failure.as_ref()?;
        Some(phrase!(
            "the leader's git fetch has been failing since {}: {}",
            Phrase::time(since),
            Phrase::quotation(why)
        ))
    }

    /// Returns the ids of the commits that are named by their subjects.
    pub fn commits(&self) -> Vec<String> {
        let held_back = self.known.stage.held_back.iter().map(|held| &held.commit);
        let of_incident = self
            .failed_tree()
            .into_iter()
            .flat_map(|failed| failed.last_good.iter().chain([&failed.commit]));
        held_back
            .chain(self.commit())
            .chain(self.target())
            .chain(self.known.pending_release())
            .chain(of_incident)
            .chain(self.reindexes().iter().filter_map(|it| it.commit.as_ref()))
            .chain(self.failed_change().and_then(FailedChange::only_commit))
            .chain(self.verdict().map(|verdict| &verdict.commit))
            .map(ToString::to_string)
            .collect()
    }

    /// Returns the reindexes that are owed.
    pub fn reindexes(&self) -> &[ReindexReport] {
        self.reading()
            .map_or(&[], |reading| &reading.after_sync.reindexes)
    }

    /// Returns the advised reindexes, oldest first.
    pub fn advised_reindexes(&self) -> &[ReindexReport] {
        self.reading()
            .map_or(&[], |reading| &reading.after_sync.advised_reindexes)
    }
}
