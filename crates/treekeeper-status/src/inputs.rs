//! The facts about a cluster, each with its time: the input of its status.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::ClusterState;
use treekeeper_model::pauses::Pause;
use treekeeper_model::{GitFailure, Phrase, Revision, Withhold};
use treekeeper_promotion::{
    ClusterDecision, Comparison, FailedChange, RetryScope, StageEvents, SyncTarget, Wait,
};
use treekeeper_sync::gate::Recurrence;
use treekeeper_sync::operation::Timestamp;

use super::attempt::Attempt;
use crate::observation::ReadingWithRecords;
use crate::reading::ReadingWithDrift;

/// The observations of a cluster, by their source. Each part has one writer, and says when it was observed.
///
/// All times are in whole seconds, because reports compare and print them unchanged.
#[derive(Clone, Debug, Default, Withhold)]
pub struct StatusInputs {
    #[public]
    pub source: Source,
    /// The cluster, and when it was read.
    pub cluster: Option<(ReadingWithDrift, Timestamp)>,
    /// The place of that reading among the readings of a daemon.
    #[public]
    pub read_order: ReadOrder,
    /// Why the cluster can't be read now.
    #[public]
    pub outage: Option<String>,
    pub git: GitFacts,
    #[public]
    pub tree: TreeFacts,
    #[public]
    pub stage: StageFacts,
    pub recovery: RecoveryFacts,
    pub daemon: DaemonFacts,
}

/// The process that has made the observations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Source {
    /// A daemon, which keeps them current.
    #[default]
    Daemon,
    /// A daemon, once for one request.
    Request,
    Command,
    /// A command on a machine that lacks the settings with which the cluster is synced and watched.
    UnconfiguredCommand,
}

/// The results of fetches and polls.
#[derive(Clone, Debug, Default, Withhold)]
pub struct GitFacts {
    /// The outcome of the last poll of the newest commit; see [`StatusInputs::poll`].
    pub poll: Option<Arc<Attempt>>,
    /// The newest commit, as git last reported it.
    #[public]
    pub newest: Option<Newest>,
    /// The branch of that commit, if it is configured or a poll has named it.
    #[public]
    pub branch: Option<String>,
    /// The note about commits on a checked-out branch that the cluster does not follow.
    #[public]
    pub unfollowed: Option<String>,
    /// When git last responded, if polls use the result of a shared fetch.
    pub fetched_at: Option<Timestamp>,
    /// How many commits the deployed commit is behind the newest.
    pub behind: Option<usize>,
    /// Since when git has been unreachable, and why.
    #[public]
    pub failure: Option<GitFailure>,
    /// Whether the reader has asked for a fetch, which has not succeeded.
    pub is_missed: bool,
}

/// The age of the drift in the reading.
#[derive(Clone, Debug, Default)]
pub struct TreeFacts {
    /// Up to when the drift is known.
    pub compared_at: Option<Timestamp>,
    /// Whether the tree may have changed unseen since then, so that a comparison is due.
    pub is_unverified: bool,
}

/// The decision of the fleet about the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StageFacts {
    /// The commit that the cluster's stage needs an approval for.
    pub unapproved: Option<Revision>,
    /// The commits that the stage holds back, oldest first.
    pub held_back: Vec<HeldBack>,
    /// The commit that the stage has released for the cluster, which a poll may not have seen yet.
    pub released: Option<Revision>,
    /// The events of the stage, as a daemon knows them.
    pub news: Option<StageEvents>,
    /// The commits of the cluster that its stage has failed or rejected, each with the warning.
    pub suspects: Vec<(Revision, Phrase)>,
    /// The target of a rollback of the stage that the cluster has missed.
    pub target: Option<Revision>,
    /// The other clusters that a retry of this cluster's failed commit affects.
    pub retry_scope: Option<RetryScope>,
    /// Whether other clusters store a stop that this one has not applied yet.
    pub is_stop_due: bool,
}

/// The plans and comparisons about a failure. Each names the commits or the reading that it was made for.
#[derive(Clone, Debug, Default, Withhold)]
pub struct RecoveryFacts {
    /// The plan of the rollback from a failed commit that is live.
    pub rollback: Option<RollbackPlan>,
    /// The commits behind a failure that has no stored verdict.
    #[public]
    pub change: Option<FailedChange>,
    /// The comparison of the next commit with a change that was rolled back, and its result if both could be read.
    #[public]
    pub relapse: Option<(Comparison, Option<Recurrence>)>,
}

/// The present state of the daemon itself; a command has none.
#[derive(Clone, Debug, Default, Withhold)]
pub struct DaemonFacts {
    /// The long-running task that the daemon is busy with.
    #[public]
    pub busy: Option<Busy>,
    /// Whether the running task has written a commit, and has not finished its reloads and commands.
    pub is_deploying: bool,
    /// Whether nothing has succeeded for so long that an operator should be told.
    pub is_stalled: bool,
    /// Why the configuration may neither sync nor heal the cluster; safe to print.
    #[public]
    pub unguarded: Option<String>,
    /// Whether another replica leads.
    pub is_standby: bool,
    /// The leader; safe to print.
    #[public]
    pub leader: Option<String>,
    /// Since when git has been unreachable for the leader, and why, if this replica is a standby.
    #[public]
    pub leader_git_failure: Option<(String, String)>,
    /// Znodes that drift again after every heal.
    #[public]
    pub contested: Vec<String>,
    /// Why the last heal was refused or failed.
    pub heal_failure: Option<String>,
    /// Whether self-healing leaves the drift because `on_drift` is `never-overwrite`.
    pub is_heal_withheld: bool,
}

/// The place of a reading among those of one daemon.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadOrder {
    /// Rises with each read that begins.
    pub number: u64,
    /// Whether the observer has made it, on a session whose server may lag behind that of the daemon, or be ahead.
    pub is_of_observer: bool,
}

/// The plan of a rollback, and the reading that it was made for.
#[derive(Clone, Debug, Withhold)]
pub struct RollbackPlan {
    pub attempt: Arc<Attempt>,
    pub reading: Arc<ReadingWithDrift>,
}

impl RollbackPlan {
    /// Returns whether the cluster still has the commit, the drift and the blockers that the plan has found.
    pub(super) fn holds_for(&self, now: &ReadingWithDrift) -> bool {
        let basis = |reading: &ReadingWithDrift| {
            (
                reading.cluster().current(),
                reading.cluster().version().ok(),
                reading.drift.clone(),
                reading.convergence().passes_gate(),
            )
        };
        basis(&self.reading) == basis(now)
    }
}

/// The tip of the branch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Newest {
    pub commit: Revision,
    /// The deployed commit, if that has the same tree and stays.
    pub stays_at: Option<Revision>,
    /// When git first reported the commit.
    pub seen_at: Timestamp,
    /// When git last reported the commit.
    pub observed_at: Timestamp,
}

/// A commit that a stage does not deploy to the cluster yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HeldBack {
    pub commit: Revision,
    pub reason: Phrase,
    #[serde(skip)]
    pub wait: Wait,
}

/// A long-running task of the daemon.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Busy {
    pub work: String,
    /// RFC 3339.
    pub since: String,
}

impl StageFacts {
    /// Returns the facts of a decision about the cluster's next commit and later commits.
    pub fn of(decision: &ClusterDecision) -> StageFacts {
        let next_commit = |is_wanted: fn(&Option<Wait>) -> bool| {
            let next = decision.next.as_ref()?;
            is_wanted(&next.wait).then(|| next.commit.clone())
        };
        let held = |target: &SyncTarget| {
            Some(HeldBack {
                commit: target.commit.clone(),
                reason: target.wait.as_ref()?.phrase(),
                wait: target.wait.clone()?,
            })
        };

        StageFacts {
            unapproved: next_commit(|wait| matches!(wait, Some(Wait::Approval { .. }))),
            held_back: decision
                .next
                .iter()
                .chain(&decision.held_back)
                .filter_map(held)
                .collect(),
            released: next_commit(Option::is_none),
            news: decision.news.clone(),
            suspects: decision.suspects.clone(),
            target: decision.stage_target.clone(),
            retry_scope: decision.retry_scope.clone(),
            is_stop_due: decision.is_stop_due,
        }
    }
}

impl StatusInputs {
    /// Returns whether no further observation is due.
    pub fn is_complete(&self) -> bool {
        self.source != Source::Daemon
    }

    /// Returns the outcome of the last poll, unless the cluster has got another commit since.
    pub fn poll(&self) -> Option<&Arc<Attempt>> {
        let poll = self.git.poll.as_ref()?;
        let is_outdated = match (&poll.found, self.reading()) {
            (Some(found), Some(reading)) => *found != reading.cluster().current(),
            _ => false,
        };
        (!is_outdated).then_some(poll)
    }

    /// Returns treekeeper's state znode, as last read.
    pub fn state(&self) -> Option<&ClusterState> {
        self.cluster.as_ref()?.0.cluster().state.state()
    }

    /// Replaces the reading by a later one that has not compared the tree, and returns whether it has another commit.
    pub fn advance(&mut self, mut read: ReadingWithDrift, at: Timestamp, order: ReadOrder) -> bool {
        let before = self.cluster.take().map(|(before, _)| before);
        let same = before.filter(|before| before.commit == read.commit);
        let has_other_commit = same.is_none();
        if let Some(before) = same {
            read.drift = before.drift;
            read.files = before.files;
        } else {
            if let Some(commit) = &read.commit {
                self.note_newest(commit, at);
            }
            self.git.poll = None;
            self.git.behind = None;
            self.tree.is_unverified = true;
        }

        self.cluster = Some((read, at));
        self.read_order = order;
        has_other_commit
    }

    /// Records the newest commit that git has reported.
    pub fn note_newest(&mut self, commit: &Revision, at: Timestamp) {
        let same = self.git.newest.take().filter(|newest| newest.commit == *commit);
        let (stays_at, seen_at) = same.map_or((None, at), |same| (same.stays_at, same.seen_at));
        self.git.newest = Some(Newest {
            commit: commit.clone(),
            stays_at,
            seen_at,
            observed_at: at,
        });
    }

    /// Records the commit of a poll that is still running. The last poll's result for another commit becomes obsolete.
    pub fn note_fetched(&mut self, commit: &Revision, at: Timestamp) {
        if self
            .git
            .newest
            .as_ref()
            .is_none_or(|newest| newest.commit != *commit)
        {
            self.git.poll = None;
            self.git.behind = None;
        }
        self.note_newest(commit, at);
    }

    /// Records the outcome of a poll of the newest commit.
    pub fn record_poll(&mut self, poll: Attempt, at: Timestamp) {
        if let Some(commit) = &poll.commit {
            self.note_newest(commit, at);
            self.git
                .newest
                .iter_mut()
                .for_each(|newest| newest.stays_at.clone_from(&poll.stays_at));
        }
        if poll.branch.is_some() {
            self.git.branch.clone_from(&poll.branch);
            self.git.unfollowed.clone_from(&poll.unfollowed);
        }
        self.git.poll = Some(Arc::new(poll));
    }

    /// Returns the outcome of the last poll if it was not a success and its reasons still apply, as far as the cluster
    /// shows.
    pub fn obstacle(&self) -> Option<&Arc<Attempt>> {
        let poll = self.poll().filter(|poll| poll.has_obstacle())?;
        let Some((cluster, at)) = &self.cluster else {
            return Some(poll);
        };
        (!poll.is_lifted(cluster, *at)).then_some(poll)
    }

    /// Returns the active pauses of automatic syncs and self-healing, as far as they are known.
    pub fn pauses(&self) -> &[Pause] {
        self.reading().map_or(&[], |reading| &reading.pauses)
    }

    /// Returns the last observation of the cluster.
    pub fn observation(&self) -> Option<&ReadingWithRecords> {
        Some(&self.reading()?.observation)
    }

    /// Returns the last reading.
    pub fn reading(&self) -> Option<&ReadingWithDrift> {
        self.cluster.as_ref().map(|(reading, _)| reading)
    }

    /// Returns why the health is unknown, if a znode that it depends on cannot be read.
    pub fn unread(&self) -> Option<String> {
        self.observation()?.fault_summary()
    }

    /// Returns whether a sync would deploy another commit. A commit with the same tree as the deployed commit counts as
    /// deployed.
    pub fn is_behind(&self) -> bool {
        let Some(newest) = &self.git.newest else {
            return false;
        };
        let Some(reading) = self.reading() else {
            return false;
        };

        let current = reading.cluster().current();
        newest.stays_at.as_ref().or(Some(&newest.commit)) != reading.commit.as_ref()
            && current.is_none_or(|current| current != newest.commit)
    }

    /// Returns when git last reported the newest commit.
    pub fn git_at(&self) -> Option<Timestamp> {
        Some(
            self.git
                .fetched_at
                .unwrap_or(self.git.newest.as_ref()?.observed_at),
        )
    }

    /// Returns the commit that the stage has released, unless it is deployed.
    pub fn pending_release(&self) -> Option<&Revision> {
        let current = self.reading()?.cluster().current();
        self.stage
            .released
            .as_ref()
            .filter(|released| current.as_ref() != Some(released))
    }
}
