//! The data of `/treekeeper/state` that a sync writes with its marker and with its last transaction.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use treekeeper_model::cluster::{
    ClusterState, HostsNode, KeptGrants, Phase, Pin, RanBefore, UndoneDeployment,
};
use treekeeper_model::protect::Glob;
use treekeeper_model::{Bump, Intent, NAMED_REVIEW_MAX, Revision, RootScope, utc};
use treekeeper_plan::Plan;

use crate::gate::HostConvergence;
use crate::operation::Timestamp;
use crate::operation::evaluate::Deployment;
use crate::operation::fetch::versions::is_pinned_at;

impl Deployment<'_> {
    /// Returns the state that the last transaction of a sync writes.
    pub(crate) fn finished_state(
        &self,
        read: &ClusterState,
        plan: &Plan,
        identities: Option<&[String]>,
        now: Timestamp,
    ) -> ClusterState {
        let revision = self.versions.deployed_revision();
        let mut state = self.next_state(read, plan, identities, now);

        // Orphans are former roots that still exist: those that were not pruned, those that spared znodes
        // keep alive, and those that only overlays define now.
        let spared = plan.spared.iter().flat_map(|spared| spared.path.prefixes());
        let pruned = LazyCell::new(|| self.possible_orphans());
        let spared = spared.filter(|root| pruned.contains(*root)).map(str::to_owned);
        let kept = plan
            .orphans
            .iter()
            .flat_map(|orphan| orphan.path.prefixes().next_back());
        let kept = kept.map(str::to_owned);
        state.orphans = kept.chain(spared).chain(self.kept_by_overlays(read)).collect();
        state.roots = self.managed_roots(read);
        if !self.versions.only_notes() {
            state.shared_roots = self.shared_roots(plan);
        }

        state.phase = Phase::Clean;
        state.commit = Some(revision.clone());
        state.rollback_target.take_if(|target| *target != revision);
        if self.policy.intent == Intent::Rollback || is_pinned_at(read, &revision) {
            state.rollback_target = Some(revision.clone());
        }
        if read.commit != state.commit {
            state.undone = self.undone_deployment(read, plan, now);
            let commit = if state.rollback_target.is_none() {
                self.last_run(read)
            } else {
                None
            };
            state.ran_before = commit.map(|commit| RanBefore {
                at: revision.clone(),
                commit,
            });
        }
        state.from = None;
        state.to = None;
        state.interrupted.clear();
        self.note_ownership(&mut state);
        state.steps = 0;
        state.grants = KeptGrants::default();
        state.note_returned(&self.target.revision, self.recurrence_warnings());
        state.protected = self.protected_from_now_on();

        // A commit that only re-encrypts files counts as the same tree.
        state.tree_sha256 = match self.versions.reencrypts {
            Some(recorded) if self.versions.stays_at().is_some() => Some(recorded.to_owned()),
            _ => self
                .versions
                .digest
                .as_ref()
                .map(|digest| digest.force().to_owned()),
        };

        // Record the target as the newest commit with this tree.
        state.see(&self.target.revision);
        // After a lost reply, this entry proves that the sync finished.
        state.remember(&self.context.sync_id, 0, &revision);
        state
    }

    /// Returns the state that the marker writes, from which a later sync can finish an interrupted one.
    pub(crate) fn applying_state(
        &self,
        read: &ClusterState,
        plan: &Plan,
        hosts: &HostsNode,
        steps: usize,
        identities: Option<&[String]>,
        now: Timestamp,
    ) -> ClusterState {
        let revision = &self.target.revision;
        let mut state = self.next_state(read, plan, identities, now);

        // `from` is the version before the batches. An interrupted sync's value is kept, unless a tool that
        // does not write the state has deployed a commit since.
        let names_a_commit = || {
            self.cluster
                .version()
                .is_ok_and(|version| version.revision().is_some())
        };
        if state.phase == Phase::Clean || names_a_commit() {
            let version = hosts.properties.get("version");
            state.from = version.map(|version| String::from_utf8_lossy(&version.to_json()).into_owned());
        }

        state.phase = Phase::Applying;
        state.interrupted = self.interrupted_commits();
        state
            .interrupted
            .retain(|commit| *commit != self.versions.deployed_revision());
        state.to = Some(self.versions.deployed_revision());
        state.steps = steps;

        // The new commit's roots are managed from now on: a later commit must recognize them as orphans.
        let newer = self.managed_roots(read);
        let older = state.roots.difference(&newer).cloned().collect::<Vec<_>>();
        state.orphans.extend(older);
        state.orphans.extend(self.kept_by_overlays(read));
        state.roots = newer;
        state.shared_roots.extend(self.shared_roots(plan));

        // The sync that finishes an interrupted one must not need the operator's flags again.
        state.grants = self.policy.overrides.kept_for(revision);

        // The new commit's protections apply at once; protections that it removes last until it is completely applied.
        state.protected.extend(self.protected_from_now_on());
        state.protected.sort();
        state.protected.dedup();
        state
    }

    /// Returns the successor of `read`, with the changes that both the marker and the last transaction make.
    fn next_state(
        &self,
        read: &ClusterState,
        plan: &Plan,
        identities: Option<&[String]>,
        now: Timestamp,
    ) -> ClusterState {
        let mut state = read.clone();
        state.generation = state.generation.saturating_add(1);
        state.sync_id = self.context.sync_id.clone();
        state.by = self.context.actor.clone();
        state.at = utc(now);
        state.step = 0;
        state.stop = None;
        state.pause = None;

        state.lock = self.policy.lock;
        state.hosts = self.cluster.hosts_path.clone();
        state.repository = Some(self.target.repository.clone());
        self.versions.note_source(&mut state);
        state.note_allowed(&self.target.revision, &plan.allowed);

        // Record the identities of `self` and the secret znodes no later than their data are written.
        if let Some(identities) = identities {
            state.identities = identities.to_vec();
        }
        state.decrypted = self.secret_paths();
        state.decrypted.compact();

        // The marker pins too: if the rollback were interrupted, a plain sync would bring back the rolled-back commit.
        self.pin(&mut state, now);
        state
    }

    /// Returns the record of the deployment that a rollback undoes. Further rollbacks keep the first one's record.
    fn undone_deployment(
        &self,
        read: &ClusterState,
        plan: &Plan,
        now: Timestamp,
    ) -> Option<UndoneDeployment> {
        if self.policy.intent != Intent::Rollback {
            return None;
        }
        let at = self.versions.deployed_revision();
        let conflicts = plan.conflicts.iter().take(NAMED_REVIEW_MAX);
        let overwritten = conflicts.map(|path| path.as_str().to_owned()).collect();
        if let Some(earlier) = read.undone_deployment()
            && earlier.commit != self.target.revision
        {
            return Some(UndoneDeployment {
                at,
                overwritten,
                ..earlier.clone()
            });
        }

        let failure = HostConvergence::of(self.cluster, &self.context.hosts, now).failure;
        Some(UndoneDeployment {
            at,
            commit: self.cluster.current()?,
            failed_hosts: failure.map(|failure| failure.hosts).unwrap_or_default(),
            have_hosts_failed_again: false,
            overwritten,
        })
    }

    /// Returns the last commit that the hosts have run: the deployed one, unless a host has not got past its predecessor.
    fn last_run(&self, read: &ClusterState) -> Option<Revision> {
        let awaited = self
            .cluster
            .hosts
            .iter()
            .filter(|host| self.context.hosts.waits_for(host, self.cluster));
        let running: Vec<Revision> = awaited
            .filter_map(|host| host.known_version()?.revision())
            .collect();
        read.last_run()
            .into_iter()
            .chain(&read.commit)
            .find(|commit| running.contains(commit))
            .cloned()
    }

    fn note_ownership(&self, state: &mut ClusterState) {
        state.ignores = self.with_left_ownership(self.desired).ownership.has_ignores();
        state.left = self.left_from_now_on();
    }

    /// Returns the managed roots of earlier commits that only overlays define now: they are never trimmed,
    /// and become orphans when the overlays drop them.
    fn kept_by_overlays(&self, read: &ClusterState) -> Vec<String> {
        let desired = self.desired;
        let kept = desired
            .roots
            .iter()
            .filter(|(_, scope)| **scope != RootScope::Trim);
        let was_managed = |root: &&str| read.roots.contains(*root) || read.orphans.contains(*root);
        kept.map(|(root, _)| &**root)
            .filter(was_managed)
            .map(str::to_owned)
            .collect()
    }

    /// Returns the globs that the commit and the configuration protect.
    pub(crate) fn protected_from_now_on(&self) -> Vec<String> {
        let globs = self.context.protect.iter().chain(&self.files.protect);
        let globs: BTreeSet<&Glob> = globs.collect();
        globs.into_iter().map(|glob| glob.as_str().to_owned()).collect()
    }

    /// Pins the cluster at the commit that is rolled back to; an existing pin there keeps its author.
    pub fn pin(&self, state: &mut ClusterState, now: Timestamp) {
        let revision = &self.target.revision;
        let is_automatic = self.options.admission.undoes.is_some();
        if self.policy.intent != Intent::Rollback || is_automatic || is_pinned_at(state, revision) {
            return;
        }
        state.pinned = Some(Pin {
            commit: revision.clone(),
            by: self.context.actor.clone(),
            reason: self.options.reason.clone(),
            at: utc(now),
        });
    }

    /// Returns whether the state has changed; the tree digests and the seen commit count only under `bump = "tree"`.
    pub(crate) fn has_state_changed(&self, before: &ClusterState, after: &ClusterState) -> bool {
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
}
