//! The commits that the live tree was deployed from. A sync needs them to tell drift from a commit's changes, to find
//! the protected znodes of other clients, and to honor their ownership rules in a rollback.
//!
//! They are read only where a plan needs them.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::cluster::{LeftCommits, Phase};
use treekeeper_model::{DesiredTree, Intent, OnDrift, Ownership, Relation, Revision, ZnodePath};

use super::{Deployment, Evaluated};
use crate::operation::read::Reading;
use crate::operation::run::{End, Run};

/// The maximum number of interrupted commits, and of rolled-back commits, that the state records.
const REMEMBERED_MAX: usize = 8;

/// The trees of the earlier commits that were read.
#[derive(Debug, Default)]
pub struct EarlierCommits {
    /// `None` for a commit that cannot be read.
    pub trees: BTreeMap<Revision, Option<Arc<DesiredTree>>>,
    pub between: IntermediateCommits,
}

/// The commits between the deployed and the new one.
#[derive(Debug, Default)]
pub struct IntermediateCommits {
    /// The deployed and the new commit that `commits` was listed for.
    pub ends: Option<(Revision, Revision)>,
    pub commits: Vec<Revision>,
}

impl EarlierCommits {
    /// Returns the trees of all commits that were read.
    pub(crate) fn all_read(&self) -> impl Iterator<Item = &Arc<DesiredTree>> {
        self.trees.values().flatten()
    }
}

impl Evaluated {
    /// Reads an earlier commit, which may be invalid, or gone from a rewritten history.
    pub(crate) async fn read_earlier(
        &mut self,
        run: &mut Run<'_>,
        reading: &Reading<'_>,
        revision: Revision,
    ) -> Result<(), End> {
        let versions = self.resolved.versions(reading);
        let files = versions.read_other(run, revision.clone()).await?;
        let tree = files.map(|files| files.desired);
        self.earlier.trees.insert(revision, tree);
        Ok(())
    }
}

impl<'a> Deployment<'a> {
    /// Returns the tree of a commit that was read, or is the target.
    pub fn tree_of(&self, revision: &Revision) -> Option<&'a Arc<DesiredTree>> {
        if *revision == self.target.revision {
            Some(self.desired)
        } else {
            self.earlier.trees.get(revision)?.as_ref()
        }
    }

    /// Returns the deployed tree, if it was read. It comes from the last commit that was synced: a force push may have
    /// replaced the deployed commit with one that has the same tree.
    pub(crate) fn deployed_tree(&self) -> Option<&'a Arc<DesiredTree>> {
        self.tree_of(&self.cluster.current()?)
    }

    /// Returns the first of these commits that has not been read yet.
    pub(crate) fn first_unread(&self, revisions: impl IntoIterator<Item = Revision>) -> Option<Revision> {
        let is_unread =
            |commit: &Revision| *commit != self.target.revision && !self.earlier.trees.contains_key(commit);
        revisions.into_iter().find(is_unread)
    }

    /// Returns the commits whose syncs were interrupted since the last complete one.
    pub(crate) fn interrupted_commits(&self) -> Vec<Revision> {
        let state = self.cluster.known_state();
        let applying = state.filter(|state| state.phase == Phase::Applying);
        let all = applying
            .iter()
            .flat_map(|state| state.interrupted.iter().chain(&state.to));
        let mut distinct = distinct(all.cloned());
        // One entry beyond the limit shows that some commits were dropped.
        distinct.truncate(REMEMBERED_MAX + 1);
        distinct
    }

    /// Returns whether the deployed commit, or one whose sync was interrupted, defines a znode.
    pub(crate) fn was_defined(&self, path: &ZnodePath) -> bool {
        let commits = self
            .cluster
            .current()
            .into_iter()
            .chain(self.interrupted_commits());
        let mut trees = commits.filter_map(|commit| self.tree_of(&commit));
        trees.any(|old| old.tree.find(path).is_some())
    }

    /// Returns the commit that `/hosts` names, unless it is the deployed one: a syncer that keeps no state may have
    /// deployed it.
    fn named(&self) -> Option<Revision> {
        let named = self.cluster.version().ok()?.revision();
        named.filter(|named| Some(named) != self.cluster.deployed().as_ref())
    }

    /// Returns the trees that the live tree was deployed from; empty unless all of them can be read from git.
    pub(crate) fn earlier_trees(&self) -> Vec<DesiredTree> {
        let interrupted = self.interrupted_commits();
        if self.is_history_lost() || interrupted.len() > REMEMBERED_MAX {
            return Vec::new();
        }
        let needed = [self.deployed_tree()].into_iter();
        let needed = needed.chain(interrupted.iter().map(|commit| self.tree_of(commit)));
        let Some(mut trees) = needed.collect::<Option<Vec<_>>>() else {
            return Vec::new();
        };
        trees.extend(self.named().and_then(|named| self.tree_of(&named)));
        trees.into_iter().map(|tree| self.comparable(tree)).collect()
    }

    /// Returns whether the deployed commit cannot show what wrote the live tree, although the mirror may have it: it is
    /// from another repository, or was read with other settings.
    fn is_history_lost(&self) -> bool {
        let is_adopted = self.policy.overrides.adopt && self.is_deployed_commit_dropped();
        is_adopted || (self.versions.is_other_meaning() && self.versions.moved_from().is_none())
    }

    /// Returns whether the branch may no longer have the deployed commit, as after a force push. A sync of a named
    /// commit does not read the branch.
    pub(crate) fn is_deployed_commit_dropped(&self) -> bool {
        match self.target.relation.as_ref().map(|(relation, _)| relation) {
            None | Some(Relation::Same | Relation::Forward) => false,
            Some(Relation::Backward | Relation::Diverged) => self.policy.intent != Intent::Rollback,
            Some(Relation::Unknown) => true,
        }
    }

    /// Returns the commits that were rolled back to the target, including the commit that this sync rolls back.
    fn left_commits(&self) -> Vec<Revision> {
        let target = &self.target.revision;
        let deployed = self.cluster.deployed();
        let goes_back = self.policy.intent == Intent::Rollback;
        let left = self.cluster.known_state().and_then(|state| state.left.as_ref());
        let left =
            left.filter(|left| left.at == *target || (goes_back && Some(&left.at) == deployed.as_ref()));

        let mut all = left.map(|left| left.commits.clone()).unwrap_or_default();
        if goes_back {
            all.extend(deployed);
            all.extend(self.interrupted_commits());
        }
        distinct(all.into_iter().filter(|commit| commit != target))
    }

    /// Returns the strictest `on_drift` of the target and of the commits that were rolled back to it.
    pub fn repository_on_drift(&self) -> OnDrift {
        let desired = self.desired;
        let left = self.left_commits();
        let left = left
            .iter()
            .filter_map(|commit| Some(self.tree_of(commit)?.on_drift));
        left.fold(desired.on_drift, OnDrift::max)
    }

    /// Returns the rolled-back commits that leave znodes to applications where the target does not.
    fn owners_left(&self) -> Vec<(Revision, &Ownership)> {
        let left = self.left_commits().into_iter().filter_map(|commit| {
            let tree = self.tree_of(&commit)?;
            let owns = !tree.ownership.is_empty() && tree.ownership != self.desired.ownership;
            let is_stricter = tree.on_drift > self.desired.on_drift;
            (owns || is_stricter).then_some((commit, &tree.ownership))
        });
        left.collect()
    }

    /// Returns the target's tree with the ownership that counts for this sync.
    pub(crate) fn with_left_ownership(&self, desired: &DesiredTree) -> DesiredTree {
        let left = self.owners_left().into_iter();
        DesiredTree {
            ownership: left.fold(desired.ownership.clone(), |all, (_, more)| all.with(more)),
            ..desired.clone()
        }
    }

    /// Returns the rolled-back commits to record in the state: their ownership holds for as long as the target stays
    /// deployed.
    pub(crate) fn left_from_now_on(&self) -> Option<LeftCommits> {
        let left = self.owners_left().into_iter().take(REMEMBERED_MAX);
        let commits: Vec<Revision> = left.map(|(commit, _)| commit).collect();
        (!commits.is_empty()).then(|| LeftCommits {
            at: self.target.revision.clone(),
            commits,
        })
    }

    /// Returns the target's tree as it is compared with the live one.
    pub(crate) fn planned_tree(&self, desired: &DesiredTree) -> DesiredTree {
        self.comparable(&self.with_left_ownership(desired))
    }

    /// Returns a tree under the redaction that the live tree was read with, if any.
    pub(crate) fn comparable(&self, tree: &DesiredTree) -> DesiredTree {
        let redacted = self
            .redaction
            .as_ref()
            .map(|redaction| redaction.redact_tree(tree));
        self.without_uncompared(redacted.unwrap_or_else(|| tree.clone()))
    }

    /// Returns a commit whose ownership must be known before the tree is read.
    pub(crate) fn unread_left(&self) -> Option<Revision> {
        self.first_unread(self.left_commits())
    }

    /// Returns a commit that can have written the live tree, or that Solr has loaded last, and that has not been read.
    pub(crate) fn unread_origin(&self) -> Option<Revision> {
        let deployed = self.cluster.current()?;
        self.first_unread(
            [deployed]
                .into_iter()
                .chain(self.interrupted_commits())
                .chain(self.named())
                .chain(self.options.admission.last_loaded.clone()),
        )
    }
}

/// Returns each commit once, in order.
fn distinct(commits: impl Iterator<Item = Revision>) -> Vec<Revision> {
    commits.fold(Vec::new(), |mut all, commit| {
        if !all.contains(&commit) {
            all.push(commit);
        }
        all
    })
}
