//! The comparison of a commit with the deployed one, which decides whether a sync has anything to do.
//!
//! Under `bump = "tree"`, a commit with the deployed tree leaves `/hosts` as it is; the state only records it as seen.

use treekeeper_model::cluster::{ClusterReading, ClusterState, StateNode};
use treekeeper_model::{Allowance, Allowed, Bump, ClusterVersion, Intent, Observed, Revision, ZnodePath};
use treekeeper_plan::TreeDigest;

use crate::gate::{self, Policy, Target};
use crate::operation::{Mode, SyncOptions};

/// A commit beside the versions that a cluster records.
#[derive(Clone, Copy)]
pub struct Versions<'a> {
    pub options: &'a SyncOptions,
    pub policy: &'a Policy,
    pub cluster: &'a ClusterReading,
    pub target: &'a Target,
    pub former_path: Option<&'a str>,
    /// The digest of the desired tree, once it is known, and if it is stored or compared.
    pub digest: Option<&'a TreeDigest>,
    /// The digest in the state, if its tree differs from this one only in how files are encrypted.
    pub reencrypts: Option<&'a str>,
    /// The commit's `[[allow]]` entries, once they are known.
    pub allowances: &'a [Allowance],
}

impl Versions<'_> {
    /// Returns whether a sync ends without reading the files and the tree, since the version is equal.
    pub(crate) fn is_already_deployed(&self) -> bool {
        let revision = &self.target.revision;
        let is_known = self.cluster.version().is_ok_and(|version| version.is(revision));
        (is_known || self.stays_at().is_some()) && self.is_finished() && !self.compares_at_equal_version()
    }

    /// Returns whether there may be something to do at an equal version.
    pub(crate) fn compares_at_equal_version(&self) -> bool {
        let revision = &self.target.revision;
        let state = self.cluster.known_state();
        let is_requested = match self.policy.intent {
            Intent::Deploy => !self.policy.overrides.overwrite.is_empty(),
            Intent::Repair => true,
            Intent::Rollback => {
                !state.is_some_and(|state| is_pinned_at(state, revision))
                    || !self.policy.overrides.remove_configset.is_empty()
            }
        };
        // With another hosts znode, too, an equal commit does not mean an equal deployment.
        let is_elsewhere = self.is_other_meaning() || self.cluster.other_hosts.is_some();
        is_requested || self.only_prunes() || self.adopts() || is_elsewhere || !self.is_recorded()
    }

    /// Returns whether the commit is deployed, so that `--prune-roots` deletes its orphans and changes nothing else.
    pub fn only_prunes(&self) -> bool {
        (self.options.prunes_deployed || self.declares_pruning())
            && self
                .cluster
                .known_state()
                .is_some_and(|state| !state.orphans.is_empty())
            && self.is_finished()
            && self.is_recorded()
            && !self.adopts()
            && !self.is_other_meaning()
    }

    /// Returns whether a new commit may prune an orphan, although it may have the deployed tree.
    fn declares_pruning(&self) -> bool {
        let is_orphan = |root: &ZnodePath| {
            self.cluster
                .known_state()
                .is_some_and(|state| state.orphans.contains(&root.as_str()[1..]))
        };
        self.policy.intent == Intent::Deploy
            && self
                .allowances
                .iter()
                .any(|entry| matches!(&entry.allowed, Allowed::Prune(root) if is_orphan(root)))
            && self.cluster.current().as_ref() != Some(&self.target.revision)
    }

    /// Returns whether `--adopt` has something to take over.
    fn adopts(&self) -> bool {
        if !self.policy.overrides.adopt {
            return false;
        }
        let Some(state) = self.cluster.known_state() else {
            return false;
        };
        let other_repository = state.repository.as_ref() != Some(&self.target.repository);
        state.lock != self.policy.lock || other_repository || !state.identities.is_empty()
    }

    /// Returns whether the deployed tree comes from a sync that read the same repository with other settings.
    pub(crate) fn is_other_meaning(&self) -> bool {
        gate::other_meaning(self.cluster, self.target).is_some()
    }

    /// Returns the deployed commit if the commit that is to be synced has its tree, and so `/hosts` stays at it.
    pub fn stays_at(&self) -> Option<Revision> {
        let target = &self.target.revision;
        let state = self.cluster.known_state()?;
        let deployed = state.commit.clone()?;

        // The files may not have been read yet; a commit that was already seen need not be read again.
        let is_same_tree = || match self.digest {
            Some(digest) => state
                .tree_sha256
                .as_ref()
                .is_some_and(|recorded| match self.reencrypts {
                    // A tree that differs only in how its files are encrypted counts as the same.
                    Some(same) => same == recorded,
                    None => digest.is_recorded_as(recorded),
                }),
            None => state.has_seen(target),
        };

        // `/hosts` can stay only if it names the deployed commit, and not a version that another client set.
        let is_there = match self.cluster.version() {
            Ok(ClusterVersion::Paused | ClusterVersion::Stop) => was_there(state, &deployed),
            Ok(version) => version.is(&deployed),
            Err(_) => false,
        };

        // The target of an interrupted rollback goes into `/hosts` even if its tree is the same: the cluster is pinned
        // at it.
        let goes_back = self.policy.intent == Intent::Rollback || is_pinned_at(state, target);
        let is_unchanged = self.options.bump == Bump::Tree && !goes_back && *target != deployed;
        (is_unchanged && is_there && is_same_tree()).then_some(deployed)
    }

    /// Returns the commit that `/hosts` names when the sync is done.
    pub(crate) fn deployed_revision(&self) -> Revision {
        self.stays_at().unwrap_or_else(|| self.target.revision.clone())
    }

    /// Returns whether `/hosts` already has the version that this sync would set.
    pub(crate) fn is_in_hosts(&self) -> bool {
        let wanted = self.deployed_revision();
        self.cluster.version().is_ok_and(|version| version.is(&wanted))
    }

    /// Returns whether `/hosts` already has the version that this sync would set, and nothing is unfinished.
    pub fn is_finished(&self) -> bool {
        self.is_in_hosts() && !self.cluster.state.is_applying()
    }

    /// Returns whether the state says that the version of `/hosts` was deployed, and treekeeper's nodes are all there:
    /// another client may have set it ahead of the tree, or removed any of them.
    fn is_recorded(&self) -> bool {
        let Some(named) = self.cluster.version().ok().and_then(|version| version.revision()) else {
            return true;
        };
        match &self.cluster.state {
            Observed::Known(StateNode::Present(state, _)) => {
                let is_whole = self.cluster.state.is_whole() && !self.cluster.is_history_gone;
                state.commit.as_ref() == Some(&named) && is_whole
            }
            // A tree that zc.zkdeployment manages has no state, and is left alone at an equal version.
            Observed::Known(StateNode::Absent) => !self.cluster.is_state_gone && !self.options.was_synced,
            Observed::Unreadable { .. } => true,
        }
    }

    /// Returns whether the sync only has to record the commit, without reading the tree.
    pub(crate) fn only_notes(&self) -> bool {
        self.options.mode != Mode::Plan
            && (self.stays_at().is_some() || self.changes_branch())
            && self.is_finished()
            && !self.compares_at_equal_version()
    }

    /// Returns whether the commit was noted already.
    pub(crate) fn is_noted(&self) -> bool {
        let state = self.cluster.known_state();
        state.is_some_and(|state| state.has_seen(&self.target.revision))
    }
}

/// Returns whether the cluster is pinned at this very commit.
pub(crate) fn is_pinned_at(state: &ClusterState, commit: &Revision) -> bool {
    state.pinned.as_ref().is_some_and(|pin| pin.commit == *commit)
}

/// Returns whether `/hosts`, which names no commit now, named the deployed commit or none before the batches began.
fn was_there(state: &ClusterState, deployed: &Revision) -> bool {
    match state.version_before() {
        None | Some(ClusterVersion::Stop | ClusterVersion::Paused) => true,
        Some(version) => version.is(deployed),
    }
}
