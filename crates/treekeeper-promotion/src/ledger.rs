//! The ledger: the verdicts and approvals that one cluster stores.

use std::collections::BTreeSet;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::cluster::{ClusterReading, HostsWrite};
use treekeeper_model::{Revision, Withhold, ZnodePath, printable};

use super::checks::CheckRun;
use super::records::{Rejection, Turn, short_digest};
use crate::FailedChange;

/// The most verdicts in a ledger. The znode is rewritten after every health check, so it is kept to about 30 KB.
pub(super) const VERDICTS_MAX: usize = 100;

const APPROVALS_MAX: usize = 20;
/// The most lifted verdicts that a ledger keeps.
const LIFTED_MAX: usize = 20;

/// How many admitted commits are remembered: more than one only while syncs race.
const ADMITTED_MAX: usize = 4;

/// How many top-level znodes that no file defines are remembered and named.
const ORPHANS_MAX: usize = 20;

/// The verdicts and approvals of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, Withhold)]
#[serde(default)]
pub struct Ledger {
    /// The commit that the cluster had when it was last read.
    pub current: Option<Revision>,
    /// The commit that the cluster had before the ledger existed.
    pub baseline: Option<Revision>,
    /// One verdict for each commit, oldest first.
    pub verdicts: Vec<Verdict>,
    #[public]
    pub approvals: Vec<Approval>,
    /// The rejections that are not this cluster's verdicts: for invalid files, for reverts, and from the rest of its
    /// stage.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub rejections: Vec<Rejection>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[public]
    pub stage: Option<StageRecord>,
    /// The last commits that the stage's gates have admitted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub admitted: Vec<Revision>,
    /// The commits that an operator has retried since the cluster's commit last changed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub retried: Vec<Revision>,
    /// The last verdicts that a retry has lifted, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub lifted: Vec<LiftedVerdict>,
    /// The claims on turns of `max_parallel` that the cluster stores as a witness.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub turns: Vec<Turn>,
    /// The rollback that was started last, if its target has no verdict.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[public]
    pub rollback: Option<StartedRollback>,
    /// Whether the operation that was started last is a rollback of the whole stage.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_stage_rolling_back: bool,
}

/// A verdict that a retry has lifted, kept for the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiftedVerdict {
    commit: Revision,
    state: VerdictState,
    /// When the watch began.
    since: Timestamp,
    pub(super) retried_at: Timestamp,
}

/// The place of a rollback's target among the verdicts, which only git's ancestry can tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartedRollback {
    target: Revision,
    /// The commit of the oldest verdict that the rollback undoes; `None` if the target is newer than all.
    first_undone: Option<Revision>,
}

/// The record that a cluster belongs to a stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageRecord {
    pub name: String,
    /// The name of the cluster's section.
    pub cluster: String,
}

/// The result of watching one commit in one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Withhold)]
pub struct Verdict {
    pub commit: Revision,
    #[public]
    pub state: VerdictState,
    /// When the watch began.
    pub since: Timestamp,
    /// How long the commit has been healthy with converged hosts.
    #[serde(default)]
    pub healthy_ms: u64,
    /// How long the commit must be healthy to pass.
    #[serde(default)]
    pub required_ms: u64,
    /// The number of consecutive failed checks.
    #[serde(default)]
    pub failures: u32,
    /// Why the commit failed, or why the last check failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The commits behind the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub change: Option<Box<FailedChange>>,
    /// The commit that the cluster returned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolled_back_to: Option<Revision>,
    /// Why the cluster was not rolled back automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_rollback: Option<String>,
    /// The reload or required command that must succeed before the commit can pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owed: Option<String>,
    /// Why the healthy time does not count: the znodes that no longer hold the commit's data, or why they or the
    /// hosts cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub differs: Option<String>,
    /// Whether the stage's timeout has expired without a verdict.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overdue: bool,
    /// Whether the commit was deployed without the gates of the cluster's stage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outside_stages: bool,
    /// The commit's top-level znodes that the rollback did not remove.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[public]
    pub left: Vec<String>,
    /// Why the check also fails after the rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub still_unhealthy: Option<String>,
    /// The other cluster of the stage whose failure has also failed the commit here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[public]
    pub failed_in: Option<String>,
    /// The last health checks, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckRun>,
    /// Whether the commit needed a reload that is not known to have succeeded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(super) is_unloaded: bool,
    /// Whether the commit repaired a collection, which a rollback past the commit would break again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(super) is_fix: bool,
    /// Internal bookkeeping, which may change in any release.
    #[serde(default)]
    #[schemars(with = "serde_json::Value")]
    #[public]
    pub(super) watch: Progress,
}

/// The state of a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VerdictState {
    Watching,
    Passed,
    Failed,
    /// A rollback undid the commit, although it had not failed.
    RolledBack,
    /// Another commit replaced the commit during the watch.
    #[serde(other)]
    Superseded,
}

/// The state that the next leader needs to continue a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    pub tree: Option<String>,
    pub checked_at: Option<Timestamp>,
    /// The interval between checks, for a reader without the configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub every_ms: Option<u64>,
    /// Whether a check should have run by now. Only [`Ledger::observe`] sets it.
    #[serde(skip)]
    pub is_late: bool,
    /// Whether the last check was healthy with converged hosts, so that the time since then counts.
    pub is_counting: bool,
    /// Whether the hosts have converged and no recent check has seen that. Only [`Ledger::observe`] sets it.
    #[serde(skip)]
    pub awaits_check: bool,
    /// Whether the health period is over, even if the soak is not.
    pub is_settled: bool,
    /// Whether the commit has the same tree as a commit that had passed.
    pub is_proven: bool,
    /// Whether a failure is only reported: the commit was there before the ledger, or a rollback chose it.
    pub only_reports: bool,
    /// How often the response to the failure was started; `None` unless a response is due.
    pub responses: Option<u32>,
    /// Set if a reload or a required command refused the commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<RefusalResponse>,
    /// The configsets whose reload Solr refused, here or in the cluster whose failure this one has followed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refused_configsets: Vec<ZnodePath>,
    /// The collections that owe the commit's reindex or are filling again, in words. No failed check counts then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reindexed: Option<String>,
    /// Whether there have ever been any.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_reindex: bool,
    /// Whether no replica of Solr could be asked to load the commit yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_solr: bool,
    /// The total number of failed checks, consecutive or not.
    #[serde(skip_serializing_if = "is_zero")]
    pub failed_checks: u32,
    /// Whether the cluster has not been healthy since it was rolled back from this commit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_rechecking: bool,
    /// How many checks in a row have succeeded since that rollback.
    #[serde(skip_serializing_if = "is_zero")]
    pub healthy_checks: u32,
    /// Whether the commit has the tree of a rollback from which the cluster has not recovered, as a revert does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_recovery: bool,
    /// The top-level znodes that no file defined when the commit was deployed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub orphans: Vec<String>,
    /// Whether a watch has seen at least one host, and all hosts, run the commit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_run_on_hosts: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_failed_on_hosts: bool,
    /// The target of the rollback of the whole stage that has undone the commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage_target: Option<Revision>,
    /// The last write of `/hosts` before a retry. The failures that hosts report until the next one are the old ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retried_at: Option<HostsWrite>,
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// A person's permission for one commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    pub commit: Revision,
    pub grant: Grant,
    pub by: String,
    pub at: Timestamp,
    /// The newest commit that the stage had rejected by then. A later rejection cancels approvals of older commits.
    #[serde(default)]
    pub despite: Option<Revision>,
}

/// The kind of an approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Grant {
    /// Satisfies a stage that requires approval.
    Approve,
    /// Skips earlier stages, approval, windows and freezes.
    Promote,
}

/// The response to a commit that an application refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RefusalResponse {
    /// Roll back if that is possible, and otherwise only report.
    Default,
    /// Respond as `on_failure` specifies.
    Configured,
}

impl Verdict {
    /// Returns whether the commit failed or was rolled back.
    pub fn is_rejected(&self) -> bool {
        matches!(self.state, VerdictState::Failed | VerdictState::RolledBack)
    }

    /// Returns whether the hosts have converged and the health period is over, even if the soak is not.
    pub fn is_settled(&self) -> bool {
        self.state == VerdictState::Passed
            || (self.state == VerdictState::Watching
                && self.watch.is_settled
                && self.failures == 0
                && self.differs.is_none())
    }

    /// Returns whether the commit is watched, and was deployed by a sync while the ledger existed.
    pub(crate) fn is_new_deployment(&self) -> bool {
        self.state == VerdictState::Watching && !self.watch.only_reports
    }

    /// Returns whether the failure still awaits a stop or a rollback.
    pub fn is_responding(&self) -> bool {
        self.watch.responses.is_some()
    }

    /// Returns the verdict of a commit whose watch begins now. `tree` is the digest of its desired tree.
    fn new(commit: Revision, tree: Option<String>, now: Timestamp) -> Verdict {
        Verdict {
            commit,
            state: VerdictState::Watching,
            since: now,
            healthy_ms: 0,
            required_ms: 0,
            failures: 0,
            reason: None,
            change: None,
            rolled_back_to: None,
            no_rollback: None,
            owed: None,
            differs: None,
            overdue: false,
            outside_stages: false,
            left: Vec::new(),
            still_unhealthy: None,
            failed_in: None,
            checks: Vec::new(),
            is_unloaded: false,
            is_fix: false,
            watch: Progress {
                tree,
                ..Progress::default()
            },
        }
    }

    /// Resets the progress of the watch, but keeps the digest of the tree and the origin of a failure.
    fn end_watch(&mut self) {
        self.owed = None;
        self.differs = None;
        self.overdue = false;
        self.watch = Progress {
            has_failed_on_hosts: self.has_failed_on_hosts(),
            tree: self.watch.tree.take(),
            stage_target: self.watch.stage_target.take(),
            refused_configsets: std::mem::take(&mut self.watch.refused_configsets),
            ..Progress::default()
        };
    }

    /// Continues the watch of a commit with the same tree.
    fn inherit(&mut self, previous: &Verdict) {
        match previous.state {
            VerdictState::Passed => self.watch.is_proven = true,
            VerdictState::Watching => {
                self.healthy_ms = previous.healthy_ms;
                self.required_ms = previous.required_ms;
                self.failures = previous.failures;
                self.watch = previous.watch.clone();
                self.differs.clone_from(&previous.differs);
            }
            _ => {}
        }
    }
}

impl Ledger {
    /// Returns the first ledger of a cluster.
    pub fn first(cluster: &ClusterReading) -> Ledger {
        Ledger {
            baseline: cluster.current(),
            ..Ledger::default()
        }
    }

    /// Returns the verdict of a commit.
    pub fn verdict(&self, commit: &Revision) -> Option<&Verdict> {
        self.verdicts.get(self.place(commit)?)
    }

    /// Returns the verdict of the cluster's commit.
    pub fn current_verdict(&self) -> Option<&Verdict> {
        self.verdict(self.current.as_ref()?)
    }

    /// Returns whether any commit has failed, or was rolled back or rejected.
    pub fn has_rejections(&self) -> bool {
        !self.rejections.is_empty() || self.verdicts.iter().any(Verdict::is_rejected)
    }

    /// Returns the verdict to show to operators: the verdict of the newest commit, even if that was rolled back.
    pub fn latest(&self) -> Option<&Verdict> {
        let current = self
            .current_verdict()
            .filter(|it| it.state == VerdictState::Failed);
        let unrecovered = self.rechecked().filter(|failed| failed.still_unhealthy.is_some());
        // The retry of the newest deployment does not make the one before it the newest.
        let last = self.verdicts.last();
        let is_outdated = last.is_some_and(|last| self.lifted.iter().any(|it| it.since > last.since));
        let last = if is_outdated {
            self.current_verdict().or(last)
        } else {
            last
        };
        current.or(unrecovered).or(last)
    }

    /// Returns whether a commit's deployment at this time had failed, before a retry lifted that verdict.
    pub fn had_failed(&self, commit: &str, deployed_at: Timestamp) -> bool {
        let mut later = self.lifted.iter().filter(|it| deployed_at < it.retried_at);
        later
            .find(|it| it.commit.as_str() == commit)
            .is_some_and(|it| it.state == VerdictState::Failed)
    }

    /// Returns whether a commit was promoted or deployed without the gates of the cluster's stage.
    pub fn has_skipped_gates(&self, commit: &Revision) -> bool {
        self.is_promoted(commit) || self.verdict(commit).is_some_and(|it| it.outside_stages)
    }

    /// Returns the commit to roll back to if the current commit fails.
    pub fn last_good(&self) -> Option<&Revision> {
        self.last_good_among(|_| true)
    }

    pub(super) fn last_good_among(&self, is_usable: impl Fn(&Verdict) -> bool) -> Option<&Revision> {
        let earlier = self.rollback_candidates()?;
        let earlier = || {
            earlier
                .iter()
                .filter(|it| !self.is_withdrawn(it) && is_usable(it))
        };
        let passed = earlier().rfind(|it| it.state == VerdictState::Passed);
        let is_baseline = |it: &&Verdict| Some(&it.commit) == self.baseline.as_ref() && !it.is_rejected();
        passed
            .or_else(|| earlier().find(is_baseline))
            .map(|it| &it.commit)
    }

    /// Returns the verdicts before the current one, as far back as the last fix of a broken collection.
    pub(super) fn rollback_candidates(&self) -> Option<&[Verdict]> {
        let current = self.place(self.current.as_ref()?)?;
        let fix = self.verdicts[..=current].iter().rposition(|it| it.is_fix);
        Some(&self.verdicts[fix.unwrap_or(0)..current])
    }

    /// Returns the commit that [`Ledger::follow`] would record, if the cluster has changed to another one.
    pub fn unrecorded(&self, cluster: &ClusterReading) -> Option<Revision> {
        // `/hosts` alone can name an older commit with the same tree, which would look like a rollback.
        if cluster.state.fault().is_some() {
            return None;
        }
        let commit = match cluster.pin() {
            // An interrupted rollback already rejects the commit that it leaves.
            Some(pin) if cluster.state.is_applying() => Some(pin.commit.clone()),
            _ => cluster.current(),
        };
        commit.filter(|commit| Some(commit) != self.current.as_ref())
    }

    /// Records that the cluster has changed to another commit, if it has. The digest of a tree does not cover ACLs,
    /// so `has_changed_acls` says whether the last deployment changed any.
    pub fn follow(&mut self, cluster: &ClusterReading, has_changed_acls: bool, now: Timestamp) {
        let Some(commit) = self.unrecorded(cluster) else {
            return;
        };

        let state = if cluster.state.is_applying() {
            None
        } else {
            cluster.known_state()
        };
        let tree = state.and_then(|state| state.tree_sha256.as_deref());
        let mut new = Verdict::new(commit.clone(), tree.map(short_digest), now);
        self.retried.clear();

        // Orphans are top-level znodes that no file defines. A rollback compares them to find those it left
        // behind.
        let orphans = state.iter().flat_map(|state| &state.orphans).take(ORPHANS_MAX);
        new.watch.orphans = orphans
            .map(|root| printable(&format!("/{root}")).into_owned())
            .collect();

        let is_recovering = self.rechecked().is_some();
        // `left` and `place` are the indexes of the old and the new commit in the verdicts, which are oldest
        // first.
        let left = self
            .current
            .replace(commit.clone())
            .and_then(|left| self.place(&left));
        let place = self.place(&commit);

        // A rollback returns to an earlier verdict, or pins a commit that has none.
        let started = self.rollback.take().filter(|started| started.target == commit);
        let first_undone = match (place, started) {
            (Some(place), _) => (Some(place) < left).then_some(place + 1),
            (None, _) if cluster.pin().is_none() => None,
            (None, Some(started)) => started.first_undone.map(|first| self.place(&first).unwrap_or(0)),
            // Without git's ancestry, the rollback may have undone any commit.
            (None, None) => Some(0),
        };
        let is_of_stage = std::mem::take(&mut self.is_stage_rolling_back) && cluster.pin().is_some();
        if let Some(first_undone) = first_undone {
            if is_of_stage {
                for undone in &mut self.verdicts[first_undone..] {
                    undone.watch.stage_target = Some(commit.clone());
                }
            }
            return self.go_back(first_undone, new);
        }

        // If the commit was deployed before the ledger existed, its failure causes no rollback or stop.
        new.watch.only_reports = self.verdicts.is_empty() && self.baseline.as_ref() == Some(&commit);
        new.outside_stages =
            self.stage.is_some() && cluster.pin().is_none() && !self.admitted.contains(&commit);
        if let Some(previous) = left.map(|left| &mut self.verdicts[left]) {
            // A commit that changes nothing in the cluster continues the watch of the previous one.
            if new.watch.tree.is_some() && new.watch.tree == previous.watch.tree && !has_changed_acls {
                new.inherit(previous);
                new.watch.awaits_recovery = is_recovering;
            }
            previous.end_watch();
            if previous.state == VerdictState::Watching {
                previous.state = VerdictState::Superseded;
            }
        }

        self.verdicts.retain(|verdict| verdict.commit != commit);
        self.verdicts.push(new);
        self.trim();
    }

    /// Records the cluster's stage, and the commit that the stage has admitted for a sync that is about to start.
    pub fn admit(&mut self, stage: &StageRecord, commit: Option<&Revision>) {
        self.stage = Some(stage.clone());
        if let Some(commit) =
            commit.filter(|it| Some(*it) != self.current.as_ref() && !self.admitted.contains(it))
        {
            self.admitted.push(commit.clone());
            self.admitted
                .drain(..self.admitted.len().saturating_sub(ADMITTED_MAX));
        }
    }

    /// Records that a rollback to a commit without a verdict is about to undo these commits.
    pub fn start_rollback(&mut self, target: &Revision, undone: &BTreeSet<Revision>) {
        let first = self.verdicts.iter().find(|it| undone.contains(&it.commit));
        self.rollback = Some(StartedRollback {
            target: target.clone(),
            first_undone: first.map(|verdict| verdict.commit.clone()),
        });
    }

    /// Records an approval; a promotion also lifts an earlier rejection of its commit.
    pub fn approve(&mut self, approval: Approval) {
        if approval.grant == Grant::Promote {
            self.forgive(&approval.commit, approval.at);
        }
        self.approvals
            .retain(|it| (&it.commit, it.grant) != (&approval.commit, approval.grant));
        self.approvals.push(approval);
        self.approvals
            .drain(..self.approvals.len().saturating_sub(APPROVALS_MAX));
    }

    /// Lifts the rejection of a commit. If it is the cluster's current commit, it is watched again.
    pub fn forgive(&mut self, commit: &Revision, now: Timestamp) {
        self.rejections.retain(|it| it.commit != *commit);
        let Some(place) = self
            .place(commit)
            .filter(|place| self.verdicts[*place].is_rejected())
        else {
            return;
        };
        let old = self.verdicts.remove(place);
        self.lifted.push(LiftedVerdict {
            commit: commit.clone(),
            state: old.state,
            since: old.since,
            retried_at: now,
        });
        self.lifted.drain(..self.lifted.len().saturating_sub(LIFTED_MAX));
        if self.current.as_ref() == Some(commit) {
            self.verdicts
                .insert(place, Verdict::new(old.commit, old.watch.tree, now));
        }
    }

    pub(super) fn current_verdict_mut(&mut self) -> Option<&mut Verdict> {
        let place = self.place(self.current.as_ref()?)?;
        self.verdicts.get_mut(place)
    }

    /// Rejects the verdicts from `first_undone` on, which a rollback to the commit of `new` has undone.
    fn go_back(&mut self, first_undone: usize, mut new: Verdict) {
        let place = self.place(&new.commit);
        // A target that has passed is not watched again, so a recheck must show that the cluster has
        // recovered.
        let is_unwatched = place.is_some_and(|place| self.verdicts[place].state == VerdictState::Passed);
        let undone = &mut self.verdicts[first_undone..];

        // A root that only became an orphan now was left behind by the rollback.
        let mut left = std::mem::take(&mut new.watch.orphans);
        left.retain(|root| undone.iter().all(|it| !it.watch.orphans.contains(root)));

        for undone in undone.iter_mut() {
            undone.rolled_back_to = Some(new.commit.clone());
            undone.end_watch();
            undone.is_fix = false;
            undone.still_unhealthy = None;
            if undone.state != VerdictState::Failed {
                undone.state = VerdictState::RolledBack;
                undone.reason = None;
            }
        }

        if let Some(last) = undone.last_mut() {
            last.left = left;
            last.watch.is_rechecking = is_unwatched && last.state == VerdictState::Failed;
        }

        // A failure of the rollback's target must not cause another rollback.
        new.watch.only_reports = true;
        match place.map(|place| &mut self.verdicts[place]) {
            // The target was replaced before it passed, so its watch starts again.
            Some(old) if old.state == VerdictState::Superseded => *old = new,
            Some(old) => {
                old.watch.tree = new.watch.tree;
                if old.state == VerdictState::Failed {
                    old.rolled_back_to = None;
                    old.watch.stage_target = None;
                }
            }
            None => self.verdicts.insert(first_undone, new),
        }
        self.trim();
    }

    pub(super) fn place(&self, commit: &Revision) -> Option<usize> {
        self.verdicts
            .iter()
            .rposition(|verdict| verdict.commit == *commit)
    }
}
