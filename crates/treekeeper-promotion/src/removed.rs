//! The commits that clusters have, and that a force push has removed from the branch.
//!
//! The branch cannot order such a commit. Only git's ancestry tells which commits would take a stage back.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::Revision;

use super::branch::Divergence;
use super::facts::{Facts, Member};

impl Facts {
    /// Returns the commits that a stage has or is applying, and that are not on the branch.
    pub(super) fn removed_in(&self, stage: usize) -> BTreeSet<&Revision> {
        let owned = self.members_of(stage).flat_map(Member::owned);
        owned.filter(|commit| self.branch.age(commit).is_none()).collect()
    }

    /// Returns whether a commit may replace a removed one: it is the tip, or it is known not to be an ancestor.
    pub(super) fn may_replace(&self, commit: &Revision, removed: &Revision) -> bool {
        let divergence = self.divergences.get(removed);
        self.branch.tip() == Some(commit) || divergence.is_some_and(|it| it.newer.contains(commit))
    }

    /// Returns whether a removed commit was compared with the present branch.
    pub(super) fn has_divergence(&self, removed: &Revision) -> bool {
        let divergence = self.divergences.get(removed);
        divergence.is_some_and(|it| Some(&it.tip) == self.branch.tip())
    }

    /// Returns the removed commits that must be compared with the branch, each with the tip. Of the clusters of a
    /// stage that have the same commit, only the first one compares it.
    pub fn missing_divergences(&self, member: &Member) -> Vec<(Revision, Revision)> {
        let (Some(stage), Some(tip)) = (member.stage, self.branch.tip()) else {
            return Vec::new();
        };
        let is_first = |commit: &Revision| {
            let mut members = self.members_of(stage);
            let first = members.find(|other| other.owned().any(|owned| owned == commit));
            first.is_some_and(|first| first.name == member.name)
        };

        member
            .owned()
            .filter(|commit| self.branch.age(commit).is_none())
            .filter(|commit| !self.has_divergence(commit) && is_first(commit))
            .map(|commit| (commit.clone(), tip.clone()))
            .collect()
    }

    /// Records the comparison of a removed commit, and drops those of commits that no cluster has any longer.
    pub fn note_divergence(&mut self, removed: Revision, divergence: Divergence) {
        let owned: BTreeSet<&Revision> = self.members.iter().flat_map(Member::owned).collect();
        let divergences = Arc::make_mut(&mut self.divergences);
        divergences.retain(|commit, _| owned.contains(commit));
        divergences.insert(removed, divergence);
    }
}
