//! The rules that compare the trees of commits: a failed tree stays failed, and a revert ends a watch.
//!
//! The digests come from git. [`Facts::missing_trees`] lists the needed digests, and a commit waits until they are
//! known.

use std::collections::BTreeSet;

use treekeeper_model::Revision;
use treekeeper_sync::gate::UndoneChange;

use super::decide::StageEvaluator;
use super::facts::{ClusterBlocker, Facts, Member};
use super::ledger::{Ledger, Verdict, VerdictState};
use super::records::{Cause, Rejection};
use super::wait::Wait;
use crate::Comparison;

/// The most candidates of a stage, and the most commits after a watched one, whose trees are compared.
const COMPARED_MAX: usize = 20;

/// A commit, and the digest of its tree if that was stored.
pub(super) type Stored<'a> = (&'a Revision, Option<&'a str>);

impl Verdict {
    pub(super) fn stored(&self) -> Stored<'_> {
        (&self.commit, self.watch.tree.as_deref())
    }
}

impl Ledger {
    /// Returns the failed commits with their trees, unless the same tree has been given another chance or still works.
    pub fn failed_trees(&self) -> impl Iterator<Item = (&Revision, Option<&str>)> {
        let is_open = |(place, failed): &(usize, &Verdict)| {
            let mut later = self.verdicts[place + 1..].iter().chain(self.current_verdict());
            let is_same =
                |other: &Verdict| other.watch.tree.is_some() && other.watch.tree == failed.watch.tree;
            failed.state == VerdictState::Failed && !later.any(|it| is_same(it) && !it.is_rejected())
        };
        self.verdicts
            .iter()
            .enumerate()
            .filter(is_open)
            .map(|(_, it)| it.stored())
    }
}

impl Member {
    fn tree<'a>(&'a self, stored: Stored<'a>) -> Option<&'a str> {
        let (commit, digest) = stored;
        digest.or_else(|| self.trees.get(commit)?.as_deref())
    }

    pub(super) fn has_same_tree(&self, commit: &Revision, other: Stored) -> bool {
        self.tree((commit, None))
            .is_some_and(|tree| Some(tree) == self.tree(other))
    }

    pub(super) fn lacks(&self, stored: Stored) -> bool {
        let (commit, digest) = stored;
        digest.is_none() && !self.trees.contains_key(commit)
    }

    /// Returns the verdict of a new deployment that is still watched.
    fn soaking(&self) -> Option<&Verdict> {
        let verdict = self.health.ledger.current_verdict();
        verdict.filter(|it| it.is_new_deployment())
    }

    /// Returns the verdict whose watch a stop has interrupted.
    fn stopped(&self) -> Option<&Verdict> {
        match self.health.trouble {
            Some((ClusterBlocker::Stopped, _)) => self.soaking(),
            _ => None,
        }
    }

    /// Returns the last unrejected commit before the watched commit that had a different tree.
    fn previous(&self) -> Option<Stored<'_>> {
        let soaking = self.soaking()?;
        if soaking.watch.is_proven {
            return None;
        }

        let ledger = &self.health.ledger;
        let earlier = ledger.verdicts[..ledger.place(&soaking.commit)?].iter().rev();
        let mut earlier = earlier.filter(|it| !it.is_rejected()).map(Verdict::stored);
        let tree = soaking.watch.tree.as_deref()?;
        earlier.find(|it| self.tree(*it) != Some(tree))
    }
}

impl Facts {
    /// Returns the commits whose trees for a cluster are needed, and are not in [`Member::trees`].
    pub fn missing_trees(&self, member: &Member) -> Vec<Revision> {
        let Some(stage) = member.stage else {
            return Vec::new();
        };

        // The next commits are compared with two groups. A suspect holds back every commit with the same
        // tree, and an unjudged commit holds a turn because its health period is not over.
        let mut wanted = self.suspects(member);
        let is_compared = !wanted.is_empty();
        let unjudged = self.unjudged(member);
        if is_compared || !unjudged.is_empty() {
            let candidates = StageEvaluator::new(self, stage, jiff::Timestamp::MIN).candidates();
            let newest = candidates.into_iter().take(COMPARED_MAX).chain(self.branch.tip());
            let mut deployed = Vec::new();
            if !unjudged.is_empty() {
                deployed.extend(self.members_of(stage).filter_map(Member::current));
            }
            let is_other = |commit: &Revision| unjudged.iter().any(|(other, _)| *other != commit);
            let next = newest.chain(deployed).filter(|it| self.branch.age(it).is_some());
            let next = next.filter(|it| member.verdict(it).is_none() && (is_compared || is_other(it)));
            // `None` means that no digest of the commit's tree is stored.
            let next: Vec<Stored> = next.map(|it| (it, None)).collect();
            if !next.is_empty() {
                wanted.extend(unjudged.iter().chain(&next));
            }
        }

        // A newer commit reverts the watched one if it has the tree from before it.
        let newer: Vec<Stored> = self.possible_reverts(member).map(|it| (it, None)).collect();
        if !newer.is_empty()
            && let Some(previous) = member.previous()
        {
            wanted.extend(newer.into_iter().chain([previous]));
        }

        let mut missing: Vec<Revision> = wanted
            .into_iter()
            .filter(|it| member.lacks(*it))
            .map(|(commit, _)| commit.clone())
            .collect();
        missing.sort();
        missing.dedup();
        missing
    }

    /// Returns the comparisons that are needed for a cluster, and are not in [`Member::recurrences`].
    pub fn missing_comparisons(&self, member: &Member) -> Vec<Comparison> {
        let Some(stage) = member.stage else {
            return Vec::new();
        };
        if self.undone_in(member).is_empty() {
            return Vec::new();
        }
        let candidates = StageEvaluator::new(self, stage, jiff::Timestamp::MIN).candidates();
        let newest: BTreeSet<&Revision> = candidates
            .into_iter()
            .take(COMPARED_MAX)
            .chain(self.branch.tip())
            .collect();
        let needed = newest
            .into_iter()
            .flat_map(|commit| self.comparisons(member, commit));
        needed
            .filter(|comparison| !member.recurrences.contains_key(comparison))
            .collect()
    }

    /// Returns the rejection of a commit that would bring back the whole of a change that has failed in a cluster.
    pub(super) fn recurrence_in(&self, member: &Member, commit: &Revision) -> Option<Rejection> {
        let comparisons = self.comparisons(member, commit);
        let mut found = comparisons
            .iter()
            .filter_map(|comparison| member.recurrences.get(comparison)?.as_ref());
        let description = found.find(|recurrence| recurrence.is_whole)?.description();
        Some(Rejection::new(
            &member.name,
            commit,
            Cause::SameChange { description },
        ))
    }

    fn comparisons(&self, member: &Member, commit: &Revision) -> Vec<Comparison> {
        let changes = self.undone_in(member);
        let is_retried =
            |other: &Member| other.stage == member.stage && other.health.ledger.retried.contains(commit);
        if changes.is_empty() || self.is_judged_alone(member, commit) || self.members.iter().any(is_retried) {
            return Vec::new();
        }
        changes
            .into_iter()
            .map(|change| Comparison {
                commit: commit.clone(),
                change,
            })
            .collect()
    }

    fn undone_in(&self, member: &Member) -> Vec<UndoneChange> {
        let mut changes: Vec<UndoneChange> = member.health.ledger.undone_changes().collect();
        for copy in self.copied_failures(member) {
            if let Some(since) = copy.since.clone()
                && changes.iter().all(|change| change.failed != copy.commit)
            {
                changes.push(UndoneChange {
                    refused_configsets: copy.refused_configsets.clone(),
                    ..UndoneChange::between(&since, &copy.commit)
                });
            }
        }
        changes
    }

    /// Returns the copies that the other clusters keep of the failures of a cluster that cannot be read.
    fn copied_failures<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a Rejection> {
        let stage = if member.unavailable.is_some() {
            member.stage
        } else {
            None
        };
        let copies = stage.into_iter().flat_map(|stage| self.copies(stage));
        copies.filter(|it| it.cluster == member.name && it.cause == Cause::Failed)
    }

    /// Returns the failure that a commit inherits from a commit with the same tree.
    pub(super) fn inherited(&self, member: &Member, commit: &Revision) -> Option<Rejection> {
        if !member.trees.contains_key(commit) || self.is_judged_alone(member, commit) {
            return None;
        }
        let is_same = |other: &Stored| member.has_same_tree(commit, *other);
        let cause = match self.failed_in(member).find(is_same) {
            Some((failed, _)) => Cause::SameTree {
                failed: failed.clone(),
            },
            None => Cause::SameAsWithdrawn {
                withdrawn: self.withdrawn_from(member).find(is_same)?.0.clone(),
            },
        };
        Some(Rejection::new(&member.name, commit, cause))
    }

    /// Returns the rejection of a watched commit that a newer commit reverts.
    pub(super) fn revert_in(&self, member: &Member) -> Option<Rejection> {
        let soaking = member.soaking()?;
        let previous = member.previous()?;
        let by = self
            .possible_reverts(member)
            .find(|it| member.has_same_tree(it, previous))?;
        let rejection = Rejection::new(&member.name, &soaking.commit, Cause::Reverted { by: by.clone() });
        Some(rejection).filter(|it| !member.health.ledger.is_promoted(&it.commit))
    }

    /// Returns the wait caused by a cluster that was stopped while it watched this commit, or a commit with the same
    /// tree.
    pub(super) fn stop_in(&self, stage: usize, commit: &Revision) -> Option<Wait> {
        let holds = |member: &&Member| {
            let has_its_tree = |verdict: &Verdict| {
                member.has_same_tree(commit, verdict.stored()) && !self.is_judged_alone(member, commit)
            };
            member
                .stopped()
                .is_some_and(|verdict| verdict.commit == *commit || has_its_tree(verdict))
        };
        let cluster = self.members_of(stage).find(holds)?.name.clone();
        Some(Wait::Stopped { cluster })
    }

    /// Returns the wait for a commit whose tree has not yet been compared with the trees that could hold it back.
    pub(super) fn comparison_in(&self, stage: usize, commit: &Revision) -> Option<Wait> {
        let is_due = |member: &&Member| {
            if self
                .comparisons(member, commit)
                .iter()
                .any(|comparison| !member.recurrences.contains_key(comparison))
            {
                return true;
            }
            let suspects = self.suspects(member);
            !suspects.is_empty()
                && suspects
                    .into_iter()
                    .chain([(commit, None)])
                    .any(|it| member.lacks(it))
                && !self.is_judged_alone(member, commit)
        };
        let cluster = self.members_of(stage).find(is_due)?.name.clone();
        Some(Wait::Comparison { cluster })
    }

    /// Returns whether a commit has its own verdict in a cluster, or an operator has promoted it.
    fn is_judged_alone(&self, member: &Member, commit: &Revision) -> bool {
        let mut stage = self.members.iter().filter(|it| it.stage == member.stage);
        member.verdict(commit).is_some() || stage.any(|it| it.health.ledger.is_promoted(commit))
    }

    fn failed_in<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = Stored<'a>> {
        let copies = self.copied_failures(member);
        let all = member
            .health
            .ledger
            .failed_trees()
            .chain(copies.map(|it| (&it.commit, it.tree.as_deref())));
        // A stored verdict may have no digest, and git may have lost a commit that left the branch.
        all.filter(|(commit, tree)| tree.is_some() || self.branch.age(commit).is_some())
    }

    /// Returns the commits that a person has rejected, and whose trees would be a change for a cluster.
    fn withdrawn_from<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = Stored<'a>> {
        let current = member.health.ledger.current_verdict();
        let is_change = move |commit: &&Revision| {
            self.branch.is_newer(commit, member.current())
                && current.is_none_or(|it| !member.has_same_tree(commit, it.stored()))
        };
        let withdrawn = member.own_rejections().filter(|it| it.is_withdrawal());
        withdrawn
            .map(|it| &it.commit)
            .filter(is_change)
            .map(|it| (it, None))
    }

    /// Returns the commits that hold back every other commit with the same tree.
    fn suspects<'a>(&'a self, member: &'a Member) -> Vec<Stored<'a>> {
        self.failed_in(member)
            .chain(self.withdrawn_from(member))
            .chain(member.stopped().map(Verdict::stored))
            .collect()
    }

    /// Returns the first commits after the watched one, and the newest.
    fn possible_reverts<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a Revision> {
        let newer = member
            .soaking()
            .map_or(&[][..], |it| self.branch.after(&it.commit));
        newer.iter().rev().take(COMPARED_MAX).chain(newer.first())
    }
}
