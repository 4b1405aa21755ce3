//! The assembly of a plan's transactions: the fence, `/hosts`, the state, and the marker for a plan that needs batches.
//!
//! The protocol is in docs/internals/protocol.md. One rule holds everywhere: every transaction begins
//! with a check of every candidate of the lock, and carries the data version of `/hosts` that the plan was
//! made against.

use crate::code::Code;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use super::acl_phase::{Steps, probe_ops};
use super::commitment::fence;
use super::{BATCHES_IN_FLIGHT_MAX, Commitment, Failure, Goal, Op, Operation, Timestamp, Transaction};
use crate::model::cluster::{ClusterState, HostsNode, KeptGrants, Phase, Pin, ROOTS_PATH, STATE_PATH};
use crate::model::protect::Glob;
use crate::model::remedy::{Fix, Retry};
use crate::model::{DataVersion, Intent, Revision, RootScope, Text, Value, ZnodePath, utc};
use crate::plan::{self, Plan};

impl Operation {
    /// Returns the hosts' node.
    pub(super) fn hosts_path(&self) -> ZnodePath {
        self.cluster.hosts_path.path().clone()
    }

    fn set_hosts(&self, hosts: &HostsNode, version: Value, expected: DataVersion) -> Op {
        Op::Set(self.hosts_path(), hosts.data_with_version(version), expected)
    }

    /// Puts the plan into transactions, the last one with the writes of a backup.
    pub(super) fn assemble(
        &self,
        plan: &Arc<Plan>,
        backup: &[Op],
        now: Timestamp,
    ) -> Result<Commitment, Failure> {
        let records = [&self.history_ops(plan, now), backup].concat();
        let commitment = match &self.goal {
            Goal::Sync => self.assemble_sync(plan, records, now),
            Goal::Edit(_) => self.assemble_edit(plan, records),
        };
        Ok(commitment?.with_rewrites(&self.configsets.effect.rewrites))
    }

    /// Returns the bytes of a commitment's largest transaction.
    pub(super) fn largest_request(&self, commitment: &Commitment) -> usize {
        let wire = &self.context.batch_limits.wire;
        let bytes = |transaction: &Transaction| {
            let own = transaction
                .head
                .iter()
                .chain(&transaction.tail)
                .map(|op| self.bytes_on_wire(op));
            let changes = commitment.plan().changes[transaction.changes.clone()].iter();
            own.chain(changes.map(|change| wire.change(change))).sum()
        };
        commitment.transactions().iter().map(bytes).max().unwrap_or(0)
    }

    /// Deletes the candidates in reverse order, so that the lock is free when the last transaction is applied.
    pub(super) fn release(&self) -> Vec<Op> {
        self.candidates
            .iter()
            .rev()
            .map(|path| Op::Delete(path.clone(), DataVersion(0)))
            .collect()
    }

    /// Puts an edit into transactions, which check the data version of `/hosts` but never write it.
    fn assemble_edit(&self, plan: &Arc<Plan>, records: Vec<Op>) -> Result<Commitment, Failure> {
        // The owed steps, such as Solr reloads, are recorded at the start and again at the end: an edit has
        // no marker, so another process could run them between two batches.
        let tail = [records, Vec::from_iter(self.owing(plan, "end")), self.release()].concat();
        let mut head = Vec::new();
        if let Some(node) = &self.cluster.hosts_node {
            head.push(Op::Check(self.hosts_path(), node.data_version));
        }

        // ZooKeeper cannot set an ACL in a transaction, so a plan that does needs several steps.
        let whole: Vec<Op> = self
            .confirmation()
            .into_iter()
            .chain(self.eviction_ops())
            .chain(tail.clone())
            .collect();
        let has_calls = !plan.acls.changes.is_empty() || !plan.acls.closings.is_empty();
        if let Ok([changes]) = self.batches(plan, &head, &whole).as_deref()
            && !has_calls
        {
            let changes = changes.clone();
            let tail = whole;
            return Ok(Commitment::fenced(
                &self.candidates,
                plan,
                vec![Transaction { head, changes, tail }],
                1,
            ));
        }

        // Every batch leaves room for the confirmation, which deletes the backup's pending mark.
        let start = self.owing(plan, "start");
        let around = Vec::from_iter(self.confirmation());
        let roomy = self.batches(plan, &head, &[&around[..], &tail].concat());
        // A znode that nearly fills a request leaves no room for the records.
        let is_crowded = roomy.is_err();
        let batches =
            roomy.or_else(|_| self.batches(plan, &head, &[&around[..], start.as_slice()].concat()))?;

        let (Steps { mut changes, calls }, stored) = self.steps_with_store(plan, batches, 0);
        // The tail gets its own transaction if it does not fit, or if ACLs must be set before it releases the
        // lock.
        if has_calls || is_crowded {
            changes.push(0..0);
        }
        let transaction = |changes| Transaction {
            head: head.clone(),
            changes,
            tail: Vec::new(),
        };
        let mut transactions: Vec<Transaction> = changes.into_iter().map(transaction).collect();
        if let Some(last) = transactions.len().checked_sub(1) {
            let start = if last > 0 {
                Vec::from_iter(start)
            } else {
                Vec::new()
            };
            for (place, ops) in stored.into_iter().chain([(0, start), (last, tail)]) {
                transactions[place].tail.extend(ops);
            }
        }

        // Without a state node to chain them, batches go one by one.
        Ok(Commitment::fenced(&self.candidates, plan, transactions, 1).with_acl_calls(calls))
    }

    /// Puts a sync into one transaction if it fits, and otherwise into a marker, batches and a final one.
    fn assemble_sync(
        &self,
        plan: &Arc<Plan>,
        records: Vec<Op>,
        now: Timestamp,
    ) -> Result<Commitment, Failure> {
        let cluster = &self.cluster;
        let Some(own) = cluster.own_nodes() else {
            return Err(Failure::new(
                "the hosts znode or /treekeeper was deleted before the plan was created",
            )
            .with_code(Code::PLAN_STALE)
            .with_remedy(Retry::AtOnce));
        };
        let hosts = own.hosts;
        let state = own.state;
        let state_version = own.state_version;
        // The tree and the version stay as they are, so only record the commit or its branch in the state.
        if self.only_notes() {
            return Ok(self.note(hosts, state, state_version));
        }

        let revision = self.deployed_revision();
        let finished = self.finished_state(state, plan, now);
        let tail: Vec<Op> = [records, self.rollout_ops(), self.release()].concat();
        let owing = self.owing(plan, "start");
        let version = Value::String(Text::from(revision.as_str()));
        let mut single_head = vec![
            self.set_hosts(hosts, version, hosts.data_version),
            Op::Set(state_path(), finished.to_bytes(), state_version),
        ];
        let batch_head = single_head.clone();
        single_head.extend(set_roots(state, &finished, state.roots_version));
        single_head.extend(owing.clone());
        // These writes delete the pending mark of our backup, and evict older backups.
        let stored = self.confirmation().into_iter().chain(self.eviction_ops());
        let whole: Vec<Op> = stored.chain(tail.clone()).collect();

        // ZooKeeper cannot set an ACL in a transaction, so a plan that does needs the marker.
        let is_one = self
            .batches(plan, &single_head, &whole)
            .is_ok_and(|batches| batches.len() <= 1);
        if is_one && plan.acls.changes.is_empty() {
            let same_version = cluster.version().is_ok_and(|version| version.is(&revision));
            let nothing = plan.changes.is_empty()
                && same_version
                && !cluster.state.is_applying()
                && !self.has_state_changed(state, &finished)
                && !self.store_changes.is_ahead;
            if same_version {
                // Only differences are written: a repair leaves /hosts alone.
                single_head[0] = Op::Check(self.hosts_path(), hosts.data_version);
            }
            let transaction = Transaction {
                head: single_head,
                changes: 0..plan.changes.len(),
                tail: whole,
            };
            let transactions = if nothing { Vec::new() } else { vec![transaction] };
            return Ok(Commitment::fenced(&self.candidates, plan, transactions, 1));
        }

        // The marker records the owed steps, so that they survive a crash between two batches.
        let around: Vec<Op> = self.confirmation().into_iter().chain(self.release()).collect();
        let (steps, stored) = self.steps_with_store(plan, self.batches(plan, &batch_head, &around)?, 1);
        let applying = self.applying_state(state, hosts, steps.changes.len(), now);
        let states = [applying, finished];
        let mut transactions = self.marked(steps.changes, hosts, state, state_version, states, tail);
        transactions[0].head.extend(owing);
        // Probes make the marker fail if the server rejects a new ACL, before anything has changed.
        transactions[0].tail.extend(probe_ops(plan));
        for (place, ops) in stored {
            transactions[place].tail.extend(ops);
        }
        Ok(
            Commitment::fenced(&self.candidates, plan, transactions, BATCHES_IN_FLIGHT_MAX)
                .with_acl_calls(steps.calls),
        )
    }

    /// Returns the marker, the batches and the final transaction, chained by the data versions of `/hosts` and the
    /// state.
    fn marked(
        &self,
        batches: Vec<Range<usize>>,
        hosts: &HostsNode,
        read: &ClusterState,
        state_version: DataVersion,
        [mut applying, finished]: [ClusterState; 2],
        tail: Vec<Op>,
    ) -> Vec<Transaction> {
        let revision = self.deployed_revision();
        let mut transactions = Vec::with_capacity(batches.len() + 2);
        let marked = DataVersion(hosts.data_version.0.wrapping_add(1));
        let state_at = |step: usize| DataVersion(state_version.0.wrapping_add(step as i32));
        let steps = batches.len();

        // The marker pauses the hosts, so that none of them deploys from a half-written tree.
        let mut head = Vec::new();
        head.push(self.set_hosts(hosts, Value::Bool(false), hosts.data_version));
        head.push(Op::Set(state_path(), applying.to_bytes(), state_at(0)));
        let roots = set_roots(read, &applying, read.roots_version);
        let roots_version = read
            .roots_version
            .map(|version| DataVersion(version.0.wrapping_add(i32::from(roots.is_some()))));
        head.extend(roots);
        transactions.push(Transaction {
            head,
            changes: 0..0,
            tail: Vec::new(),
        });

        // Each batch expects the state that its predecessor wrote, so none applies after a rejected one.
        for (index, changes) in batches.into_iter().enumerate() {
            applying.step = index + 1;
            let head = vec![
                Op::Check(self.hosts_path(), marked),
                Op::Set(state_path(), applying.to_bytes(), state_at(index + 1)),
            ];
            transactions.push(Transaction {
                head,
                changes,
                tail: Vec::new(),
            });
        }

        // The final transaction sets the version, which lets the hosts deploy.
        let mut head = Vec::new();
        head.push(self.set_hosts(hosts, Value::String(Text::from(revision.as_str())), marked));
        head.push(Op::Set(state_path(), finished.to_bytes(), state_at(steps + 1)));
        head.extend(set_roots(&applying, &finished, roots_version));
        transactions.push(Transaction {
            head,
            changes: 0..0,
            tail,
        });
        transactions
    }

    /// Cuts a plan into batches that have room for the fence and these operations besides.
    fn batches(&self, plan: &Plan, head: &[Op], tail: &[Op]) -> Result<Vec<Range<usize>>, Failure> {
        let mut limits = self.context.batch_limits.clone();
        let fence = fence(&self.candidates);
        let operations = fence.len() + head.len() + tail.len();
        let around = fence.iter().chain(head).chain(tail);
        limits.fence_bytes = around.map(|op| self.bytes_on_wire(op)).sum();
        limits.fence_operations = operations;

        // A rewrite gives an unchanged configset file a new version, so that Solr does not use its cached
        // copy. A single transaction has each rewrite once, but every batch with one of its causes needs it.
        let mut single = limits.clone();
        for rewrite in &self.configsets.effect.rewrites {
            let bytes = limits.wire.set(&rewrite.path, &rewrite.data)
                + rewrite.skipped_versions * limits.wire.set(&rewrite.path, &[]);
            single.fence_bytes += bytes;
            single.fence_operations += 1 + rewrite.skipped_versions;
            for cause in &rewrite.causes {
                *limits.attached_bytes.entry(cause.clone()).or_default() += bytes;
            }
        }
        if single != limits && plan::batches(plan, &single).is_ok_and(|batches| batches.len() == 1) {
            limits = single;
        }

        let batches = plan::batches(plan, &limits).map_err(|too_large| too_large_failure(&too_large))?;
        Ok(batches.into_iter().map(|batch| batch.range).collect())
    }

    /// Returns the state that the last transaction of a sync writes.
    fn finished_state(&self, read: &ClusterState, plan: &Plan, now: Timestamp) -> ClusterState {
        let revision = self.deployed_revision();
        let mut state = read.clone();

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

        state.repository = Some(self.target().repository.clone());
        self.note_source(&mut state);
        state.generation = state.generation.saturating_add(1);
        state.phase = Phase::Clean;
        state.commit = Some(revision.clone());
        state.from = None;
        state.to = None;
        state.interrupted.clear();
        self.note_ownership(&mut state);
        state.step = 0;
        state.steps = 0;
        state.stop = None;
        state.lock = self.options.policy.lock;
        state.hosts = self.cluster.hosts_path.clone();
        state.grants = KeptGrants::default();
        state.protected = self.protected_from_now_on();

        // The same tree keeps its digest in the format that it has, which older releases may still read.
        let digest = self.files.digest.as_ref().map(|digest| {
            let recorded = state.tree_sha256.take().filter(|it| digest.is_recorded_as(it));
            recorded.unwrap_or_else(|| digest.force().to_owned())
        });
        // A commit that only re-encrypts files counts as the same tree.
        state.tree_sha256 = match &self.files.reencrypts {
            Some(recorded) if self.stays_at().is_some() => Some(recorded.clone()),
            _ => digest,
        };

        // Record the ACL identities and the secret znodes, and the target as the newest commit with this
        // tree.
        self.note_access(&mut state);
        state.see(&self.target().revision);
        self.pin(&mut state, now);
        self.sign(&mut state, now);
        // After a lost reply, this entry proves that the sync finished.
        state.remember(&self.context.sync_id, 0, &revision);
        state
    }

    /// Returns the state that the marker writes, from which a later sync can finish an interrupted one.
    fn applying_state(
        &self,
        read: &ClusterState,
        hosts: &HostsNode,
        steps: usize,
        now: Timestamp,
    ) -> ClusterState {
        let revision = &self.target().revision;
        let mut state = read.clone();
        state.generation = state.generation.saturating_add(1);

        // `from` is the version before the batches. An interrupted sync's value is kept, unless a tool that
        // does not write the state has deployed a commit since.
        let names_a_commit = || {
            self.cluster
                .version()
                .is_ok_and(|version| version.revision().is_some())
        };
        if state.phase == Phase::Clean || names_a_commit() {
            state.from = hosts.properties.get("version").map(|version| {
                let mut json = Vec::new();
                crate::model::write_json(version, &mut json);
                String::from_utf8_lossy(&json).into_owned()
            });
        }

        state.phase = Phase::Applying;
        state.interrupted = self.interrupted_commits();
        state
            .interrupted
            .retain(|commit| *commit != self.deployed_revision());
        state.to = Some(self.deployed_revision());
        state.step = 0;
        state.steps = steps;
        state.stop = None;
        state.lock = self.options.policy.lock;
        state.hosts = self.cluster.hosts_path.clone();
        state.repository = Some(self.target().repository.clone());
        self.note_source(&mut state);

        // The new commit's roots are managed from now on: a later commit must recognize them as orphans.
        let newer = self.managed_roots(read);
        let older = state.roots.difference(&newer).cloned().collect::<Vec<_>>();
        state.orphans.extend(older);
        state.orphans.extend(self.kept_by_overlays(read));
        state.roots = newer;

        // The sync that finishes an interrupted one must not need the operator's flags again.
        state.grants = self.options.policy.overrides.kept_for(revision);

        // The new commit's protections apply at once; protections that it removes last until it is completely applied.
        state.protected.extend(self.protected_from_now_on());
        state.protected.sort();
        state.protected.dedup();
        self.note_access(&mut state);
        // Pin now: if the rollback were interrupted, a plain sync would bring back the rolled-back commit.
        self.pin(&mut state, now);
        self.sign(&mut state, now);
        state
    }

    /// Records the identities of `self` and the secret znodes, no later than their data are written.
    fn note_access(&self, state: &mut ClusterState) {
        if let Some(identities) = self.identities() {
            state.identities = identities;
        }
        state.decrypted = self.secret_paths();
        state.decrypted.compact();
    }

    fn note_ownership(&self, state: &mut ClusterState) {
        let desired = self.files.desired.as_ref();
        state.ignores = desired.is_some_and(|it| self.with_left_ownership(it).ownership.has_ignores());
        state.left = self.left_from_now_on();
    }

    /// Returns the managed roots of earlier commits that only overlays define now: they are never trimmed,
    /// and become orphans when the overlays drop them.
    fn kept_by_overlays(&self, read: &ClusterState) -> Vec<String> {
        let Some(desired) = &self.files.desired else {
            return Vec::new();
        };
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
    pub(super) fn protected_from_now_on(&self) -> Vec<String> {
        let globs = self.context.protect.iter().chain(&self.files.protect);
        let globs: BTreeSet<&Glob> = globs.collect();
        globs.into_iter().map(|glob| glob.as_str().to_owned()).collect()
    }

    /// Pins the cluster at the commit that is rolled back to; an existing pin there keeps its author.
    fn pin(&self, state: &mut ClusterState, now: Timestamp) {
        let revision = &self.target().revision;
        let is_automatic = self.options.admission.undoes.is_some();
        if self.options.policy.intent != Intent::Rollback || is_automatic || is_pinned_at(state, revision) {
            return;
        }
        state.pinned = Some(Pin {
            commit: revision.clone(),
            by: self.context.actor.clone(),
            at: utc(now),
        });
    }

    fn sign(&self, state: &mut ClusterState, now: Timestamp) {
        state.sync_id = self.context.sync_id.clone();
        state.by = self.context.actor.clone();
        state.at = utc(now);
    }
}

/// Returns whether the cluster is pinned at this very commit.
pub(super) fn is_pinned_at(state: &ClusterState, commit: &Revision) -> bool {
    state.pinned.as_ref().is_some_and(|pin| pin.commit == *commit)
}

/// Returns an operation's bytes in a multi: header 9, length-prefixed path, version 4, and data if there are any.
pub(super) fn op_bytes(op: &Op) -> usize {
    const HEADER_AND_VERSION: usize = 9 + 4;
    let path = 4 + op.path().as_str().len();
    match op {
        Op::Check(..) | Op::Delete(..) => HEADER_AND_VERSION + path,
        // The flags of a create have the size of a version; callers that know the ACL add its size.
        Op::Create(_, data) | Op::Set(_, data, _) => HEADER_AND_VERSION + path + 4 + data.len(),
    }
}

/// Returns the write of the roots znode, if its contents change.
fn set_roots(before: &ClusterState, after: &ClusterState, version: Option<DataVersion>) -> Option<Op> {
    let differs = before.odd_roots > 0 || before.roots != after.roots || before.orphans != after.orphans;
    differs.then(|| {
        Op::Set(
            ZnodePath::fixed(ROOTS_PATH),
            after.roots_bytes(),
            version.unwrap_or(DataVersion(0)),
        )
    })
}

pub(super) fn state_path() -> ZnodePath {
    ZnodePath::fixed(STATE_PATH)
}

/// Returns why a change fits into no transaction.
pub(super) fn too_large_failure(too_large: &plan::TooLarge) -> Failure {
    Failure::new(too_large.to_string())
        .with_code(Code::TOO_LARGE)
        .with_remedy(Fix::ShrinkValue)
}
