//! The backlog of a stage: the commits that wait for it, and whether the stage is stuck.
//!
//! A daemon keeps these timers in memory. They start again after a restart, except where a stored verdict records the
//! time.

use std::collections::BTreeMap;

use jiff::Timestamp;
use treekeeper_model::Revision;

use super::decide::ApprovalState;
use super::facts::{Facts, Member};
use super::ledger::VerdictState;
use super::view::StageView;
use super::wait::Wait;

/// The open work of one stage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// The number of commits that the stage could take and that at least one of its clusters lacks.
    pub waiting: usize,
    /// The commit that has not passed within the stage's timeout, and the first cluster that holds it up.
    pub stuck: Option<(Revision, String)>,
    /// When the stage becomes stuck unless the facts change.
    pub expires_at: Option<Timestamp>,
    /// Since when each waiting commit has been available to the stage.
    available: BTreeMap<Revision, Timestamp>,
    /// The clusters that owe a verdict, each with its last passed commit and the time since which it owes the verdict.
    open: BTreeMap<String, (Option<Revision>, Timestamp)>,
}

impl Backlog {
    /// Returns since when the oldest commit has been waiting.
    pub fn oldest(&self) -> Option<Timestamp> {
        self.available.values().min().copied()
    }

    /// Returns this backlog, updated with the current facts.
    pub fn after(&self, facts: &Facts, view: &StageView, now: Timestamp) -> Backlog {
        let branch = &facts.branch;
        let stage = &facts.stages[view.index];
        // The age of a commit is the number of newer commits, so `behind` belongs to the cluster that lags
        // most.
        let ages = facts
            .members_of(view.index)
            .filter_map(|it| branch.age(it.current()?));
        let behind = ages.max();

        // A commit waits if a cluster lacks it, the earlier stages let it through, and this stage has not
        // rejected it.
        let is_waiting = |commit: &Revision| {
            branch
                .age(commit)
                .is_some_and(|age| behind.is_none_or(|behind| age < behind))
                && view
                    .judge
                    .earlier_gate(commit, ApprovalState::Unapproved)
                    .is_none()
                && view.rejection(commit).is_none()
        };

        // A commit that was already waiting keeps the time at which it became available.
        let mut available = self.available.clone();
        available.retain(|commit, _| is_waiting(commit));
        for commit in view.judge.candidates().into_iter().filter(|it| is_waiting(it)) {
            let passed = || passed_at(facts, view.index.checked_sub(1)?, commit);
            available
                .entry(commit.clone())
                .or_insert_with(|| passed().unwrap_or(now));
        }
        let newest = available.keys().filter_map(|it| branch.age(it)).min();

        // A cluster's timeout starts again whenever another commit passes there.
        let since = |member: &Member| {
            let verdicts = &member.health.ledger.verdicts;
            let passed = verdicts
                .iter()
                .rfind(|it| it.state == VerdictState::Passed)
                .map(|it| it.commit.clone());
            let known = self
                .open
                .get(&member.name)
                .filter(|(before, _)| *before == passed);
            (
                member.name.clone(),
                (passed, known.map_or(now, |(_, since)| *since)),
            )
        };
        let owing = facts
            .members_of(view.index)
            .filter(|it| owes_verdict(facts, view, it));
        let open: BTreeMap<_, _> = owing.map(since).collect();

        // A timeout that is shorter than the soak starts after it.
        let limit = if stage.timeout > stage.soak {
            stage.timeout
        } else {
            stage.soak + stage.timeout
        };
        // The stage is stuck once the first cluster that owes a verdict has reached the limit.
        let ends = open
            .iter()
            .filter_map(|(name, (_, since))| Some((since.checked_add(limit).ok()?, name)));
        let (end, cluster) = ends.min().unzip();
        let cluster = if end <= Some(now) { cluster.cloned() } else { None };
        Backlog {
            waiting: newest.map_or(0, |newest| behind.map_or(1, |behind| behind - newest)),
            stuck: view.decision.commit.clone().zip(cluster),
            expires_at: end.filter(|end| *end > now),
            available,
            open,
        }
    }
}

/// Returns when a commit passed the last cluster of a stage.
fn passed_at(facts: &Facts, stage: usize, commit: &Revision) -> Option<Timestamp> {
    let verdicts = facts.members_of(stage).filter_map(|it| it.verdict(commit));
    verdicts
        .map(|it| it.checks.last().map_or(it.since, |run| run.last))
        .max()
}

/// Returns whether a cluster keeps the stage's commit from passing, other than by an ordinary wait.
fn owes_verdict(facts: &Facts, view: &StageView, member: &Member) -> bool {
    let Some(commit) = &view.decision.commit else {
        return false;
    };

    let target = view
        .decision
        .targets
        .get(&member.name)
        .filter(|target| target.commit == *commit);
    // A cluster that was down has missed the approval with which the others went ahead.
    let is_missed = |wait: &Wait| {
        matches!(wait, Wait::Approval { .. })
            && facts
                .members_of(view.index)
                .any(|it| it.current() == Some(commit))
    };
    let is_ordinary = target
        .and_then(|target| target.wait.as_ref())
        .is_some_and(|wait| wait.is_ordinary() && !is_missed(wait));

    let is_past = member
        .current()
        .is_some_and(|it| facts.branch.is_newer(it, Some(commit)));
    // A cluster that went down after the commit had passed there only holds up later stages that lack the commit.
    let is_awaited = || {
        let lacks_it =
            |other: &Member| other.stage > member.stage && facts.branch.is_newer(commit, other.current());
        member
            .verdict(commit)
            .is_none_or(|it| it.state != VerdictState::Passed)
            || facts.members.iter().any(lacks_it)
    };
    !member.has_passed(commit) && !is_ordinary && !is_past && is_awaited()
}

impl Facts {
    /// Returns whether a cluster sends its stage's notifications: it is the first reachable cluster with the same
    /// recipients.
    pub fn is_sender(&self, member: &Member) -> bool {
        let mut alike = self
            .members
            .iter()
            .filter(|it| (it.stage, it.audience) == (member.stage, member.audience));
        let first = alike.find(|it| it.unavailable.is_none());
        first.is_some_and(|first| first.name == member.name)
    }
}
