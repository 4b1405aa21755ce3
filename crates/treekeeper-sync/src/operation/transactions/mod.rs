//! The assembly of a plan's transactions: the fence, `/hosts`, the state, and the marker for a plan that needs batches.
//!
//! The protocol is in docs/internals/protocol.md. One rule holds everywhere: every transaction begins
//! with a check of every candidate of the lock, and carries the data version of `/hosts` that the plan was
//! made against.

pub(crate) mod acl_phase;
mod follow_up;
mod history;
mod state;
mod store;

use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::cluster::{
    ClusterReading, ClusterState, HostsNode, ROLLOUT_PATH, ROOTS_PATH, STATE_PATH,
};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{Fix, Retry};
use treekeeper_model::{DataVersion, Failure, Intent, Text, Value, ZnodePath};
use treekeeper_plan::{self as plan, Plan};

use self::acl_phase::{Steps, probe_ops};
use super::evaluate::{Deployment, Subject};
use super::lock::Lock;
use super::planning::CheckedPlan;
use super::progress::Progress;
use super::read::Reading;
use super::types::commitment::fence;
use super::{Commitment, Op, Operation, Timestamp, Transaction};
use crate::gate::Policy;

/// How many batches are in flight at once (docs/internals/protocol.md).
const BATCHES_IN_FLIGHT_MAX: usize = 4;

/// The read-only inputs of a plan's transactions.
pub(crate) struct Assembler<'a> {
    operation: &'a Operation,
    policy: &'a Policy,
    cluster: &'a ClusterReading,
    /// `None` for an edit.
    deployment: Option<Deployment<'a>>,
    checked: &'a CheckedPlan,
    lock: &'a Lock,
    progress: &'a Progress<'a>,
    now: Timestamp,
}

impl<'a> Assembler<'a> {
    /// Returns the assembler of a checked plan.
    pub fn new(
        reading: &'a Reading<'_>,
        subject: &'a Subject<'_>,
        checked: &'a CheckedPlan,
        lock: &'a Lock,
        progress: &'a Progress<'_>,
        now: Timestamp,
    ) -> Assembler<'a> {
        Assembler {
            operation: reading.operation,
            policy: &reading.policy,
            cluster: &reading.cluster,
            deployment: subject.deployment(reading),
            checked,
            lock,
            progress,
            now,
        }
    }

    /// Puts the plan into transactions, the last one with the writes of a backup.
    pub fn assemble(&self, backup: &[Op]) -> Result<Commitment, Failure> {
        let plan = &self.checked.plan;
        let records = [&self.history_ops(), backup].concat();
        let commitment = match self.deployment {
            Some(deployment) => self.assemble_sync(deployment, plan, records),
            None => self.assemble_edit(plan, records),
        };
        Ok(commitment?.with_rewrites(&self.checked.solr.effect.rewrites))
    }

    /// Returns the bytes of a commitment's largest transaction.
    pub fn largest_request(&self, commitment: &Commitment) -> usize {
        let wire = &self.progress.limits.wire;
        let bytes = |transaction: &Transaction| {
            let own = transaction
                .head
                .iter()
                .chain(&transaction.tail)
                .map(|op| self.progress.bytes_on_wire(op));
            let changes = commitment.plan().changes[transaction.changes.clone()].iter();
            own.chain(changes.map(|change| wire.change(change))).sum()
        };
        commitment.transactions().iter().map(bytes).max().unwrap_or(0)
    }

    /// Puts an edit into transactions, which check the data version of `/hosts` but never write it.
    fn assemble_edit(&self, plan: &Arc<Plan>, records: Vec<Op>) -> Result<Commitment, Failure> {
        // The owed steps, such as Solr reloads, are recorded at the start and again at the end: an edit has
        // no marker, so another process could run them between two batches.
        let tail = [
            records,
            Vec::from_iter(self.owing(plan, "end")),
            self.lock.release_ops(),
        ]
        .concat();
        let mut head = Vec::new();
        if let Some(node) = &self.cluster.hosts_node {
            head.push(Op::Check(self.hosts_path(), node.data_version));
        }

        // ZooKeeper cannot set an ACL in a transaction, so a plan that does needs several steps.
        let whole: Vec<Op> = self.progress.store_ops().chain(tail.clone()).collect();
        let has_calls = !plan.acls.changes.is_empty() || !plan.acls.closings.is_empty();
        if let Ok([changes]) = self.batches(plan, &head, &whole).as_deref()
            && !has_calls
        {
            let changes = changes.clone();
            let tail = whole;
            return Ok(Commitment::fenced(
                &self.lock.candidates,
                plan,
                vec![Transaction { head, changes, tail }],
                1,
            ));
        }

        // Every batch leaves room for the confirmation, which deletes the backup's pending mark.
        let start = self.owing(plan, "start");
        let around = Vec::from_iter(self.progress.confirmation());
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
        Ok(Commitment::fenced(&self.lock.candidates, plan, transactions, 1).with_acl_calls(calls))
    }

    /// Refuses a list of roots that grows beyond what a request can carry.
    fn check_roots(&self, before: &ClusterState, after: &ClusterState) -> Result<(), Failure> {
        if before.roots == after.roots && before.orphans == after.orphans {
            return Ok(());
        }

        let bytes_max = self.progress.limits.request_bytes_max;
        let bytes = after.roots_bytes().len();
        if bytes <= bytes_max || bytes <= before.roots_bytes().len() {
            return Ok(());
        }
        let message =
            format!("{ROOTS_PATH} is full: the roots and orphans need {bytes} of {bytes_max} bytes");
        Err(Failure::new(message)
            .with_code(Code::TOO_LARGE)
            .with_hint("prune the orphans, or move top-level znodes below a common parent"))
    }

    /// Puts a sync into one transaction if it fits, and otherwise into a marker, batches and a final one.
    fn assemble_sync(
        &self,
        deployment: Deployment<'_>,
        plan: &Arc<Plan>,
        records: Vec<Op>,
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
        if deployment.versions.only_notes() {
            return Ok(deployment.note_commit(hosts, state, state_version, self.lock));
        }

        let revision = deployment.versions.deployed_revision();
        let identities = self.checked.identities.as_deref();
        let finished = deployment.finished_state(state, plan, identities, self.now);
        if deployment.policy.intent != Intent::Rollback {
            self.check_roots(state, &finished)?;
        }

        let tail: Vec<Op> = [records, deployment.rollout_ops(), self.lock.release_ops()].concat();
        let owing = self.owing(plan, "start");
        let version = Value::String(Text::from(revision.as_str()));
        let mut single_head = vec![
            deployment.set_hosts(hosts, version, hosts.data_version),
            Op::Set(state_path(), finished.to_bytes(), state_version),
        ];
        let batch_head = single_head.clone();
        single_head.extend(set_roots(state, &finished, state.roots_version));
        single_head.extend(owing.clone());
        // These writes delete the pending mark of our backup, and evict older backups.
        let whole: Vec<Op> = self.progress.store_ops().chain(tail.clone()).collect();

        // ZooKeeper cannot set an ACL in a transaction, so a plan that does needs the marker.
        let is_one = self
            .batches(plan, &single_head, &whole)
            .is_ok_and(|batches| batches.len() <= 1);
        if is_one && plan.acls.changes.is_empty() {
            // After a restore of ZooKeeper, a rollback takes the hosts back only if it writes the version.
            let releases_hosts = state.pinned != finished.pinned;
            let same_version = deployment.versions.is_in_hosts() && !releases_hosts;
            let nothing = plan.changes.is_empty()
                && same_version
                && !cluster.state.is_applying()
                && !deployment.has_state_changed(state, &finished)
                && !self.progress.store_changes.is_ahead;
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
            return Ok(Commitment::fenced(&self.lock.candidates, plan, transactions, 1));
        }

        // The marker records the owed steps, so that they survive a crash between two batches.
        let around: Vec<Op> = self
            .progress
            .confirmation()
            .into_iter()
            .chain(self.lock.release_ops())
            .collect();
        let (steps, stored) = self.steps_with_store(plan, self.batches(plan, &batch_head, &around)?, 1);
        let applying = deployment.applying_state(
            state,
            &self.checked.plan,
            hosts,
            steps.changes.len(),
            identities,
            self.now,
        );
        let states = [applying, finished];
        let mut transactions = deployment.marked(steps.changes, hosts, state, state_version, states, tail);
        transactions[0].head.extend(owing);
        // Probes make the marker fail if the server rejects a new ACL, before anything has changed.
        transactions[0].tail.extend(probe_ops(plan));
        for (place, ops) in stored {
            transactions[place].tail.extend(ops);
        }
        Ok(
            Commitment::fenced(&self.lock.candidates, plan, transactions, BATCHES_IN_FLIGHT_MAX)
                .with_acl_calls(steps.calls),
        )
    }

    /// Cuts a plan into batches that have room for the fence and these operations besides.
    fn batches(&self, plan: &Plan, head: &[Op], tail: &[Op]) -> Result<Vec<Range<usize>>, Failure> {
        let mut limits = self.progress.limits.clone();
        let fence = fence(&self.lock.candidates);
        let operations = fence.len() + head.len() + tail.len();
        let around = fence.iter().chain(head).chain(tail);
        limits.fence_bytes = around.map(|op| self.progress.bytes_on_wire(op)).sum();
        limits.fence_operations = operations;

        // A rewrite gives an unchanged configset file a new version, so that Solr does not use its cached
        // copy. A single transaction has each rewrite once, but every batch with one of its causes needs it.
        let mut single = limits.clone();
        for rewrite in &self.checked.solr.effect.rewrites {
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

    /// Returns the hosts' node.
    fn hosts_path(&self) -> ZnodePath {
        self.cluster.hosts_path.path().clone()
    }
}

impl Deployment<'_> {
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
        let revision = self.versions.deployed_revision();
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
        transactions.push(Transaction::own(head, Vec::new()));

        // Each batch expects the state that its predecessor wrote, so none applies after a rejected one.
        for (index, changes) in batches.into_iter().enumerate() {
            applying.step = index + 1;
            let head = vec![
                Op::Check(self.cluster.hosts_path.path().clone(), marked),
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
        transactions.push(Transaction::own(head, tail));
        transactions
    }

    fn set_hosts(&self, hosts: &HostsNode, version: Value, expected: DataVersion) -> Op {
        Op::Set(
            self.cluster.hosts_path.path().clone(),
            hosts.data_with_version(version),
            expected,
        )
    }

    /// Returns the transaction that notes the commit; the recorded deployment is left as it is.
    fn note_commit(
        &self,
        hosts: &HostsNode,
        read: &ClusterState,
        version: DataVersion,
        lock: &Lock,
    ) -> Commitment {
        let mut state = read.clone();
        self.versions.note_source(&mut state);
        state.see(&self.target.revision);
        state.protected = self.protected_from_now_on();
        state.ignores |= self.desired.ownership.has_ignores();

        let mut transactions = Vec::new();
        if self.has_state_changed(read, &state) {
            state.generation = state.generation.saturating_add(1);
            state.sync_id = self.context.sync_id.clone();
            state.remember(&self.context.sync_id, 0, &self.versions.deployed_revision());
            let head = vec![
                Op::Check(self.cluster.hosts_path.path().clone(), hosts.data_version),
                Op::Set(state_path(), state.to_bytes(), version),
            ];
            transactions.push(Transaction::own(head, lock.release_ops()));
        }
        Commitment::fenced(&lock.candidates, &Arc::new(Plan::default()), transactions, 1)
    }

    /// Returns the write that stores the rollout.
    fn rollout_ops(&self) -> Vec<Op> {
        let Some(rollout) = self.rollout() else {
            return Vec::new();
        };
        let node = ZnodePath::fixed(ROLLOUT_PATH);
        let before = self
            .cluster
            .host_records
            .as_ref()
            .and_then(|records| records.rollout_version);
        vec![match before {
            Some(version) => Op::Set(node, rollout.to_bytes(), version),
            None => Op::Create(node, rollout.to_bytes()),
        }]
    }
}

/// Returns an operation's bytes in a multi: header 9, length-prefixed path, version 4, and data if there are any.
fn op_bytes(op: &Op) -> usize {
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

fn state_path() -> ZnodePath {
    ZnodePath::fixed(STATE_PATH)
}

/// Returns why a change fits into no transaction.
pub(crate) fn too_large_failure(too_large: &plan::TooLarge) -> Failure {
    Failure::new(too_large.to_string())
        .with_code(Code::TOO_LARGE)
        .with_remedy(Fix::ShrinkValue)
}
