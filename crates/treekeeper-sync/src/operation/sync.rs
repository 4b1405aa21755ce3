//! A sync up to the plan: reading, fetching, parsing, the gates, the lock, and the gates again.
//!
//! `apply` continues with the plan, and `lost_reply` recovers from lost replies.

use crate::code::Code;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::transaction::is_pinned_at;
use super::unusable::{unusable, unusable_hosts};
use super::{
    Absent, CommitChoice, Depth, Event, Failure, Goal, LockHeld, Mode, Operation, OperationStep, Outcome,
    Request, Scope, Timestamp,
};
use crate::gate::{self, Blocker, Relation, Target, TargetBranch};
use crate::layer;
use crate::model::cluster::{ClusterReading, ClusterState, INITIAL_VERSION, LockStyle, ROOTS_PATH};
use crate::model::remedy::Inspect;
use crate::model::{
    Bump, ClusterVersion, DesiredTree, Intent, Properties, Revision, Text, Value, encode, utc,
};
use crate::plan::{Plan, TreeDigest};
use crate::treefile::SourceFile;

impl Operation {
    /// Checks the first reading: ALL STOP ends the operation before anything is fetched.
    pub(super) fn begin(&mut self, cluster: ClusterReading, _now: Timestamp) -> Request {
        if let Some(failure) = unusable(&cluster) {
            return self.end(Outcome::Failed(failure));
        }

        self.receipt.from = cluster.version().ok();
        self.receipt.altered_by_hand = altered_by_hand(&cluster);
        if let odd @ 1.. = cluster.state.state().map_or(0, |state| state.odd_roots) {
            self.receipt
                .notes
                .push(format!("skipped {odd} invalid znode names in {ROOTS_PATH}"));
        }

        // An automatic rollback may lift only the stop that the failure of the deployed commit caused.
        let undoes_its_cause = || {
            cluster
                .deployed()
                .is_some_and(|it| cluster.is_stopped_by_failure_of(&it))
        };
        let may_lift = self.options.admission.undoes.is_none() || undoes_its_cause();
        if cluster.version() == Ok(ClusterVersion::Stop) && may_lift {
            self.stop_seen = cluster.hosts_node.as_ref().map(|node| node.data_version);
        }

        self.take_cluster(cluster);
        if let Some(request) = self.refuse_when_stopped() {
            return request;
        }

        match &self.goal {
            Goal::Sync => self.fetch(),
            Goal::Edit(_) if self.options.mode == Mode::DryRun => self.observe_for_edit(),
            Goal::Edit(_) => self.prepared(),
        }
    }

    /// Ends the operation if ALL STOP holds; under `--force` (or in a plan) only reports it.
    fn refuse_when_stopped(&mut self) -> Option<Request> {
        let cluster = &self.cluster;
        let is_stopped = cluster.version() == Ok(ClusterVersion::Stop);
        // A preview also reports a stored stop, which a real sync would have applied to `/hosts` first.
        let stored = self
            .options
            .admission
            .stored_stop
            .clone()
            .map(|note| Blocker::Stopped {
                note: Some(note),
                since: None,
                hosts: Vec::new(),
            });
        let blocker = gate::stopped(cluster, &self.options.policy, self.stop_seen).or(stored);

        if self.options.mode == Mode::Plan {
            self.receipt.blockers.extend(blocker);
            return None;
        }
        // A stop that `--force` overrides is logged only once; one that ends the operation always is.
        if is_stopped && (blocker.is_some() || !self.output.stop) {
            self.output.stop = true;
            self.output.events.push(Event::AllStop);
        }
        blocker.map(|blocker| self.refuse(vec![blocker]))
    }

    /// Compares the fetched commit with the deployed commit.
    pub(super) fn fetched(
        &mut self,
        revision: Revision,
        mut repository: Revision,
        branch: Option<TargetBranch>,
    ) -> Request {
        // A repository is identified by its root commit, which a shallow clone lacks, so trust the state.
        if self.options.lacks_history
            && let Some(recorded) = self
                .cluster
                .state
                .state()
                .and_then(|state| state.repository.clone())
        {
            repository = recorded;
        }

        self.receipt.revision = Some(revision.clone());
        self.receipt.branch = branch.as_ref().map(|branch| branch.name.clone());
        // Digests computed earlier may belong to another commit.
        self.files.digest = None;
        self.files.reencrypts = None;
        self.commit.target = Some(Target {
            revision: revision.clone(),
            repository,
            meaning: self.options.meaning(),
            relation: None,
            branch,
        });
        self.receipt.is_of_other_branch = self.changes_branch();
        // If the files have moved since this commit was deployed, they are read from their old directory.
        self.commit.former_path = self.former_path();
        if let Some(fault) = &self.options.admission.history_fault {
            self.receipt.warn_once(format!(
                "the rollback cannot use the directories and backups of earlier syncs: {fault}"
            ));
        }

        if let Some(request) = self.refuse_other_repository() {
            return request;
        }
        let Some(deployed) = self.cluster.deployed() else {
            return self.compare();
        };
        if self.options.lacks_history {
            self.receipt.warn_once(format!("this clone is shallow or partial, so the files were not checked against the history of the deployed \
                 commit {deployed:.12}, and drift can appear as changes; check out with `fetch-depth: 0` and no filter"));
            return self.compare();
        }
        if deployed == revision {
            self.set_relation(Relation::Same, deployed);
            return self.compare();
        }
        self.request(
            OperationStep::Relating,
            Request::Relate {
                deployed,
                target: revision,
            },
        )
    }

    /// Returns whether `--adopt` has something to take over.
    fn adopts(&self) -> bool {
        if !self.options.policy.overrides.adopt {
            return false;
        }
        let Some(state) = self.cluster.state.state() else {
            return false;
        };
        let other_repository = state.repository.as_ref() != Some(&self.target().repository);
        state.lock != self.options.policy.lock || other_repository || !state.identities.is_empty()
    }

    /// Returns whether the deployed tree comes from a sync that read the same repository with other settings.
    pub(super) fn is_other_meaning(&self) -> bool {
        gate::other_meaning(&self.cluster, self.target()).is_some()
    }

    /// Returns whether there may be something to do at an equal version.
    pub(super) fn compares_at_equal_version(&self) -> bool {
        let revision = &self.target().revision;
        let state = self.cluster.state.state();
        let is_requested = match self.options.policy.intent {
            Intent::Deploy => !self.options.policy.overrides.overwrite.is_empty(),
            Intent::Repair => true,
            Intent::Rollback => {
                !state.is_some_and(|state| is_pinned_at(state, revision))
                    || !self.options.policy.overrides.remove_configset.is_empty()
            }
        };
        // With another hosts znode, too, an equal commit does not mean an equal deployment.
        let is_elsewhere = self.is_other_meaning() || self.cluster.other_hosts.is_some();
        is_requested || self.adopts() || is_elsewhere || !self.is_recorded()
    }

    fn set_relation(&mut self, relation: Relation, deployed: Revision) {
        if let Some(target) = &mut self.commit.target {
            target.relation = Some((relation, deployed));
        }
    }

    /// Returns whether it is known how the commit relates to `deployed`.
    fn is_related(&self, deployed: &Revision) -> bool {
        self.target()
            .relation
            .as_ref()
            .is_some_and(|(_, known)| known == deployed)
    }

    pub(super) fn target(&self) -> &Target {
        self.commit
            .target
            .as_ref()
            .unwrap_or_else(|| unreachable!("the commit is resolved before it is compared"))
    }

    /// Handles the relation of the two commits; fetches once more if another syncer was faster.
    pub(super) fn related(&mut self, relation: Relation) -> Request {
        let relation = match self.settle_relation(relation, OperationStep::Relating) {
            ControlFlow::Continue(relation) => relation,
            ControlFlow::Break(request) => return request,
        };
        let overtaken = matches!(relation, Relation::Backward | Relation::Unknown);
        if overtaken && !self.commit.fetched_again && self.options.wanted == CommitChoice::Newest {
            self.commit.fetched_again = true;
            return self.fetch();
        }
        if let Some(deployed) = self.cluster.deployed() {
            self.set_relation(relation, deployed);
        }
        self.compare()
    }

    /// Ends the sync if the commit is deployed already, and otherwise requests its files.
    fn compare(&mut self) -> Request {
        let revision = self.target().revision.clone();
        let version = match self.cluster.version() {
            Ok(version) => version,
            Err(fault) => return self.fail(unusable_hosts(&self.cluster, &fault)),
        };
        if self.options.mode != Mode::Plan {
            self.output.events.push(Event::VcsVersion(revision.clone()));
            self.output.events.push(Event::ZkVersion(version.clone()));
        }
        if self.options.mode != Mode::Plan && self.is_already_deployed() && !self.changes_branch() {
            self.receipt.stays_at = self.stays_at();
            return self.end(Outcome::InSync);
        }

        let request = self.files_request(revision, self.prefetch_scope());
        self.request(OperationStep::ReadingFiles, request)
    }

    /// Returns whether a sync ends without reading the files and the tree, since the version is equal.
    pub(super) fn is_already_deployed(&self) -> bool {
        let revision = &self.target().revision;
        let is_known = self.cluster.version().is_ok_and(|version| version.is(revision));
        (is_known || self.stays_at().is_some()) && self.is_finished() && !self.compares_at_equal_version()
    }

    /// Returns the znodes to prefetch. Only operations without the lock prefetch, since an applied plan must be based
    /// on reads under the lock. The scope is empty if the tree is cached or only a subtree is compared.
    pub(super) fn prefetch_scope(&self) -> Scope {
        let may_prefetch = !self.takes_lock() && self.memory.is_none() && self.options.within.is_none();
        let state = self.cluster.state.state();
        let state = state.filter(|state| may_prefetch && !state.ignores);
        let roots = state.iter().flat_map(|state| state.roots.union(&state.orphans));
        Scope::of_roots(roots.map(String::as_str))
    }

    /// Parses and merges every file.
    pub(super) fn read_files(&mut self, files: Vec<SourceFile>) -> Request {
        let names = files.iter().map(|file| file.name.clone()).collect();
        let files: Vec<_> = files.into_iter().map(Arc::new).collect();
        let (desired, diagnostics) = layer::read(&files, &self.options.rules);
        match desired {
            Some(desired) if diagnostics.is_empty() => self.files_read(names, desired),
            _ => self.end(Outcome::Invalid(diagnostics)),
        }
    }

    /// Handles the desired tree of valid files.
    pub(super) fn files_read(&mut self, names: Arc<[String]>, desired: DesiredTree) -> Request {
        self.receipt.sources = Arc::clone(&names);
        self.files.names = names;
        self.receipt.roots = Arc::clone(&desired.roots);
        if self.options.mode == Mode::Apply || self.options.bump == Bump::Tree {
            self.files.digest = Some(TreeDigest::of(&desired));
        }
        for warning in desired.mounted.iter().flat_map(|mounted| &mounted.warnings) {
            self.receipt.warn_once(warning.clone());
        }
        self.files.desired = Some(Arc::new(desired));

        if let Some(failure) = self
            .defines_hosts()
            .or_else(|| self.owns_run_time_data())
            .or_else(|| self.lacks_tree_files())
            .or_else(|| self.lacks_plaintext())
        {
            return self.fail(failure);
        }
        self.read_hosts_next()
    }

    /// Runs the gates that need no tree.
    pub(super) fn read_hosts(&mut self, cluster: ClusterReading, now: Timestamp) -> Request {
        if let Some(failure) = unusable(&cluster) {
            return self.fail(failure);
        }
        self.take_cluster(cluster);
        self.receipt.blockers.clear();

        if let Some(request) = self.refuse_when_stopped() {
            return request;
        }
        if let Some(request) = self.find_stale_changes() {
            return request;
        }
        if let Some(request) = self.refuse_when_blocked() {
            return request;
        }

        self.receipt.stays_at = self.stays_at();
        match self.options.mode {
            Mode::DryRun if self.only_notes() => self.end(Outcome::InSync),
            Mode::Plan | Mode::DryRun => self.observe(),
            Mode::Apply => self.prepare(now),
        }
    }

    /// Reads everything again, now that no other client can pass the gates.
    pub(super) fn reread_under_lock(&mut self) -> Request {
        let depth = match self.goal {
            Goal::Sync => self.hosts_depth(),
            // An edit is numbered in the history, and needs no permission to read it.
            Goal::Edit(_) => Depth::Permitted,
        };
        self.request(OperationStep::LockedReading, Request::ReadCluster(depth))
    }

    /// Ends the operation if a gate that needs no tree refuses it; a plan only reports the blockers.
    fn refuse_when_blocked(&mut self) -> Option<Request> {
        // The operator's overrides for an interrupted sync of this commit still apply.
        self.grant_again();
        let mut blockers = self.judge();
        blockers.extend(self.lost_files());
        // The sync may only have to record a commit with the same tree, or a new branch name.
        let keeps_version = self.stays_at().is_some() || (self.changes_branch() && self.is_finished());
        if keeps_version && !self.compares_at_equal_version() {
            // The version does not change, so unconverged hosts do not block the sync.
            blockers.retain(|blocker| !blocker.is_of_hosts());
        }
        if blockers.is_empty() {
            return None;
        }

        if self.options.mode == Mode::Plan {
            // A sync at an equal version runs none of these gates.
            if !self.is_already_deployed() || self.changes_branch() {
                self.receipt.blockers.extend(blockers);
            }
            return None;
        }

        let logged = blockers.iter().flat_map(Blocker::logged);
        self.output.events.extend(logged.map(Event::NotConverged));
        // The roster records when a host was first found missing.
        self.note_missed(&blockers);
        Some(self.refuse(blockers))
    }

    /// Restores the grants that an operator gave for this commit before a sync of it was interrupted.
    ///
    /// Checked again for each commit that the sync turns to: grants are for one commit only.
    fn grant_again(&mut self) {
        let revision = self.commit.target.as_ref().map(|target| &target.revision);
        let reading = &self.cluster.state;
        let interrupted = reading
            .state()
            .filter(|state| reading.is_applying() && state.grants.commit.as_ref() == revision);
        let kept = interrupted.map(|state| state.grants.clone()).unwrap_or_default();
        self.options.policy.overrides = self.given_overrides.union(&kept.into());
    }

    /// Requests the creation of the znodes that a real sync needs and that may be absent.
    pub(super) fn prepare(&mut self, now: Timestamp) -> Request {
        match self.absent_nodes(now) {
            (None, None) => self.prepared(),
            (hosts, state) => self.request(OperationStep::Preparing, Request::Prepare { hosts, state }),
        }
    }

    /// Returns the hosts' node and the data of the state node, each if it is absent.
    pub(super) fn absent_nodes(&self, now: Timestamp) -> (Option<Absent>, Option<Vec<u8>>) {
        let hosts = self.cluster.hosts_node.is_none().then(|| {
            let version = Value::String(Text::from(INITIAL_VERSION));
            let data = encode(&Properties::from_entries(vec![(Text::from("version"), version)]));
            (self.cluster.hosts_path.path().clone(), data.unwrap_or_default())
        });
        let is_whole = self.cluster.state.is_whole() && self.cluster.history.is_some();
        let state = (!is_whole).then(|| {
            let at = utc(now);
            let mut state = ClusterState::initial(self.options.policy.lock, &self.context.actor, &at);
            // Distinguishes this state from one that another client creates after it was removed.
            state.sync_id = self.context.sync_id.clone();
            state.hosts = self.cluster.hosts_path.clone();
            state.to_bytes()
        });
        (hosts, state)
    }

    /// The nodes exist: takes the lock, or continues if it is held already.
    pub(super) fn prepared(&mut self) -> Request {
        if self.candidates.is_empty() {
            let wait = self.context.lock_wait;
            self.clock.asked_for_lock = self.clock.now;
            // A sync that changes the lock style must also exclude clients that still use the previous style.
            let policy = &self.options.policy;
            let state = self.cluster.state.state();
            let changes = policy.overrides.adopt && state.is_some_and(|state| state.lock != policy.lock);
            return self.request(
                OperationStep::Locking,
                Request::AcquireLock(wait, changes.then_some(LockStyle::Both)),
            );
        }
        self.reread_under_lock()
    }

    pub(super) fn lock_busy(&mut self, holder: LockHeld) -> Request {
        self.output.events.push(Event::LockHeld);
        self.end(Outcome::LockHeld(holder))
    }

    /// Runs every gate again, now that no other client can pass them.
    pub(super) fn read_locked(&mut self, cluster: ClusterReading, now: Timestamp) -> Request {
        if let Some(failure) = unusable(&cluster) {
            return self.fail(failure);
        }
        self.take_cluster(cluster);
        if let Some(request) = self.refuse_when_stopped() {
            return request;
        }
        if matches!(self.goal, Goal::Edit(_)) {
            return self.observe_for_edit();
        }

        if self.attempt.progress.is_some() && !self.marker_stands() {
            return self.fail(
                Failure::new(
                    "another client changed the version or the state while the batches were \
                     being applied",
                )
                .with_code(Code::PLAN_STALE)
                .with_remedy(Inspect::Cluster),
            );
        }
        if self.cluster.own_nodes().is_none() {
            // `/hosts` or the state was deleted meanwhile. Create them again, which counts against the limit
            // of replans.
            return match self.count_conflict("/treekeeper") {
                Some(request) => request,
                None => self.prepare(now),
            };
        }

        self.receipt.follows_interruption |=
            self.cluster.state.is_applying() && self.attempt.progress.is_none();

        // Another syncer may have deployed this commit while we waited for the lock.
        let revision = self.target().revision.clone();
        self.receipt.stays_at = self.stays_at();
        // A commit with the deployed tree (`stays_at`) or a new branch must still be noted in the state.
        let needs_no_note = (self.receipt.stays_at.is_none() || self.is_noted()) && !self.changes_branch();
        if self.is_finished() && needs_no_note && !self.compares_at_equal_version() {
            return self.end(Outcome::InSync);
        }

        // If it has deployed a different commit, the relation that git reported is out of date.
        match self.cluster.deployed() {
            Some(deployed) if deployed != revision && !self.is_related(&deployed) => self.request(
                OperationStep::LockedRelating,
                Request::Relate {
                    deployed,
                    target: revision,
                },
            ),
            Some(deployed) if deployed == revision => self.related_locked(Relation::Same),
            Some(_) => self.locked_gates(),
            None => {
                if let Some(target) = &mut self.commit.target {
                    target.relation = None;
                }
                self.locked_gates()
            }
        }
    }

    /// Returns whether `/hosts` and the state still show that this operation's batches are in progress.
    fn marker_stands(&self) -> bool {
        let cluster = &self.cluster;
        let ours = cluster
            .state
            .state()
            .is_some_and(|state| state.sync_id == self.context.sync_id);
        ours && cluster.state.is_applying() && cluster.version() == Ok(ClusterVersion::Paused)
    }

    pub(super) fn related_locked(&mut self, relation: Relation) -> Request {
        let relation = match self.settle_relation(relation, OperationStep::LockedRelating) {
            ControlFlow::Continue(relation) => relation,
            ControlFlow::Break(request) => return request,
        };
        let overtaken = matches!(relation, Relation::Backward | Relation::Unknown);
        if overtaken && !self.commit.fetched_in_lock && self.options.wanted == CommitChoice::Newest {
            // Another syncer deployed a commit that we have not seen: start over, with the lock held.
            self.commit.fetched_in_lock = true;
            return self.fetch();
        }
        if let Some(deployed) = self.cluster.deployed() {
            self.set_relation(relation, deployed);
        }
        self.locked_gates()
    }

    fn locked_gates(&mut self) -> Request {
        if self.changes_branch() {
            self.commit.former_branch = self.cluster.state.state().and_then(|state| state.branch.clone());
        }
        self.commit.only_changes_branch = self.only_notes() && self.stays_at().is_none();
        match self.refuse_when_blocked() {
            Some(request) => request,
            None if self.only_notes() => self.planned(Arc::new(Plan::default()), None, self.clock.now),
            None => self.observe(),
        }
    }

    /// An edit that takes another lock than the syncs do would not exclude them.
    fn observe_for_edit(&mut self) -> Request {
        let other_lock = gate::other_lock(&self.cluster, &self.options.policy);
        match other_lock.or_else(|| gate::other_hosts(&self.cluster)) {
            Some(blocker) => self.refuse(vec![blocker]),
            None => self.observe(),
        }
    }
}

/// Returns whether the version in `/hosts` differs from the version that the last sync left there.
fn altered_by_hand(cluster: &ClusterReading) -> bool {
    let Some(state) = cluster.state.state() else {
        return false;
    };
    let Some(deployed) = &state.commit else {
        return false;
    };
    match cluster.version() {
        Ok(ClusterVersion::Stop | ClusterVersion::Paused) | Err(_) => false,
        Ok(version) => !version.is(deployed) && state.phase == crate::model::cluster::Phase::Clean,
    }
}
