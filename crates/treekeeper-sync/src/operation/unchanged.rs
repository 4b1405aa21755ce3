//! Commits that leave the tree as deployed, so that `/hosts` need not change (`bump = "tree"`).
//!
//! `/hosts` keeps naming the deployed commit; the state only records the newer commit as seen.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::earlier::Next;
use super::encrypted::is_reencrypted;
use super::transaction::is_pinned_at;
use super::{Commitment, Goal, Mode, Op, Operation, OperationStep, Request, Transaction};
use crate::gate::Relation;
use crate::model::cluster::{ClusterState, HostsNode, StateNode};
use crate::model::{Bump, ClusterVersion, DataVersion, Intent, Observed, Revision};
use crate::plan::Plan;

/// Returns whether `/hosts`, which names no commit now, named the deployed commit or none before the batches began.
fn was_there(state: &ClusterState, deployed: &Revision) -> bool {
    match state.version_before() {
        None | Some(ClusterVersion::Stop | ClusterVersion::Paused) => true,
        Some(version) => version.is(deployed),
    }
}

impl Operation {
    /// Requests the hosts. Reads the deployed commit first if only its plaintext shows whether the tree is the same.
    pub(super) fn read_hosts_next(&mut self) -> Request {
        let new = self.files.desired.clone();
        let new =
            new.filter(|it| self.options.bump == Bump::Tree && !it.encrypted.is_empty() && it.is_decrypted());
        if let Some(new) = new
            && let Some(deployed) = self.cluster.deployed()
        {
            if let Some(unread) = self.first_unread(self.cluster.current()) {
                return self.read_earlier(unread, Next::ReadHosts);
            }
            let is_same = self.deployed_tree().is_some_and(|old| is_reencrypted(old, &new));
            let state = self
                .cluster
                .state
                .state()
                .filter(|it| is_same && it.commit == Some(deployed));
            self.files.reencrypts = state.and_then(|state| state.tree_sha256.clone());
        }

        self.request(
            OperationStep::ReadingHosts,
            Request::ReadCluster(self.hosts_depth()),
        )
    }

    /// Returns the deployed commit if the commit that is to be synced has its tree, and so `/hosts` stays at it.
    pub(super) fn stays_at(&self) -> Option<Revision> {
        if !matches!(self.goal, Goal::Sync) {
            return None;
        }
        let target = &self.commit.target.as_ref()?.revision;
        let state = self.cluster.state.state()?;
        let deployed = state.commit.clone()?;

        // The files may not have been read yet; a commit that was already seen need not be read again.
        let is_same_tree = || match &self.files.digest {
            Some(digest) => state
                .tree_sha256
                .as_ref()
                .is_some_and(|recorded| match &self.files.reencrypts {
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
        let goes_back = self.options.policy.intent == Intent::Rollback || is_pinned_at(state, target);
        let is_unchanged = self.options.bump == Bump::Tree && !goes_back && *target != deployed;
        (is_unchanged && is_there && is_same_tree()).then_some(deployed)
    }

    /// Returns the relation of the target to the deployed commit, or the request that relates it to the commit that was
    /// seen: a descendant of that one goes forward, also if a force push has removed the deployed commit.
    pub(super) fn settle_relation(
        &mut self,
        relation: Relation,
        step: OperationStep,
    ) -> ControlFlow<Request, Relation> {
        let is_forward = matches!(relation, Relation::Same | Relation::Forward);
        if let Some(to_deployed) = self.commit.to_deployed.take() {
            // This is the second answer, which relates the target to the commit that was seen.
            return ControlFlow::Continue(if is_forward {
                Relation::Forward
            } else {
                to_deployed
            });
        }

        // The seen commit is a later one that was synced without changing the tree or `/hosts`.
        let seen = self
            .cluster
            .current()
            .filter(|it| Some(it) != self.cluster.deployed().as_ref());
        if let Some(deployed) = seen
            && !is_forward
            && self.options.policy.intent != Intent::Rollback
        {
            self.commit.to_deployed = Some(relation);
            let target = self.target().revision.clone();
            return ControlFlow::Break(self.request(step, Request::Relate { deployed, target }));
        }
        ControlFlow::Continue(relation)
    }

    /// Returns the commit that `/hosts` names when the sync is done.
    pub(super) fn deployed_revision(&self) -> Revision {
        self.stays_at().unwrap_or_else(|| self.target().revision.clone())
    }

    /// Returns whether `/hosts` already has the version that this sync would set, and nothing is unfinished.
    pub(super) fn is_finished(&self) -> bool {
        let cluster = &self.cluster;
        let wanted = self.deployed_revision();
        cluster.version().is_ok_and(|version| version.is(&wanted)) && !cluster.state.is_applying()
    }

    /// Returns whether the state says that the version of `/hosts` was deployed, and treekeeper's nodes are all there:
    /// another client may have set it ahead of the tree, or removed any of them.
    pub(super) fn is_recorded(&self) -> bool {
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
    pub(super) fn only_notes(&self) -> bool {
        self.options.mode != Mode::Plan
            && (self.stays_at().is_some() || self.changes_branch())
            && self.is_finished()
            && !self.compares_at_equal_version()
    }

    /// Returns whether the commit was noted already.
    pub(super) fn is_noted(&self) -> bool {
        let state = self.cluster.state.state();
        state.is_some_and(|state| state.has_seen(&self.target().revision))
    }

    /// Returns whether the state has changed; the tree digests and the seen commit count only under `bump = "tree"`.
    pub(super) fn has_state_changed(&self, before: &ClusterState, after: &ClusterState) -> bool {
        let seen = |state: &ClusterState| {
            (
                state.tree_sha256.clone(),
                state.seen.clone(),
                state.seen_sha256.clone(),
            )
        };
        let is_reported = seen(before) == seen(after);
        !after.describes_same_tree(before) || (self.options.bump == Bump::Tree && !is_reported)
    }

    /// Returns the transaction that notes the commit; the recorded deployment is left as it is.
    pub(super) fn note(&self, hosts: &HostsNode, read: &ClusterState, version: DataVersion) -> Commitment {
        let mut state = read.clone();
        self.note_source(&mut state);
        state.see(&self.target().revision);
        state.protected = self.protected_from_now_on();
        state.ignores |= self.files.desired.iter().any(|it| it.ownership.has_ignores());

        let mut transactions = Vec::new();
        if self.has_state_changed(read, &state) {
            state.generation = state.generation.saturating_add(1);
            state.sync_id = self.context.sync_id.clone();
            state.remember(&self.context.sync_id, 0, &self.deployed_revision());
            let head = vec![
                Op::Check(self.hosts_path(), hosts.data_version),
                Op::Set(super::transaction::state_path(), state.to_bytes(), version),
            ];
            transactions.push(Transaction {
                head,
                changes: 0..0,
                tail: self.release(),
            });
        }
        Commitment::fenced(&self.candidates, &Arc::new(Plan::default()), transactions, 1)
    }
}
