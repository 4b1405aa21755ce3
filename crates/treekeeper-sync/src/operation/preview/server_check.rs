//! A server-side dry run: the plan's real transactions, sent so that they cannot be applied.
//!
//! The shell ends each transaction with a check that must fail, so the server validates every operation and applies
//! none. This module builds the transactions and interprets the answers; it does not take the lock.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::cluster::{ClusterReading, HostsNode, LockStyle, StateNode, StateReading};
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::{DataVersion, Observed, ZnodePath, Zxid};
use treekeeper_plan::{self as plan, Plan};

use crate::operation::evaluate::Subject;
use crate::operation::lock::Lock;
use crate::operation::planning::CheckedPlan;
use crate::operation::progress::Progress;
use crate::operation::read::Reading;
use crate::operation::run::{End, Run};
use crate::operation::transactions::Assembler;
use crate::operation::{
    AbsentNodes, CheckOutcome, Commitment, Op, OpFault, Refusal, ServerCheckAnswer, Transaction,
};

/// Asks the server whether it would accept the plan.
pub(crate) async fn check(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    subject: &Subject<'_>,
    checked: &CheckedPlan,
    progress: &Progress<'_>,
) -> Result<CheckOutcome, End> {
    // Before the first sync, `/hosts` and the state are missing, so plan as if they had been created. The lock's
    // candidates take room, and so decide how a plan is cut.
    let now = run.shell.now();
    let absent = reading.absent_nodes(now);
    let mut reading = reading.clone();
    reading.cluster = prepared(reading.cluster, &absent);
    let lock = Lock {
        candidates: candidates_like(reading.policy.lock),
        ..Lock::default()
    };
    let assembler = Assembler::new(&reading, subject, checked, &lock, progress, now);

    let whole = assembler
        .assemble(&[])
        .map_err(End::Failed)?
        .without(|transaction| {
            transaction.head.drain(..lock.candidates.len());
            // The lock's candidates, and old entries of the history, which a sync leaves where it may not delete.
            transaction.tail.retain(|op| !matches!(op, Op::Delete(..)));
        });
    let sent = Arc::new(match whole.transactions().len() {
        0 => return Ok(CheckOutcome::default()),
        1 => whole,
        // The server applies nothing, so it would reject a change that depends on an earlier batch.
        _ => independent(&whole),
    });
    let answer = run
        .shell
        .online()?
        .check_on_server(absent, Arc::clone(&sent))
        .await?;
    let mut refusal = refusal_of(answer, &sent);

    // The server stops at the first denial and does not see dependent changes; the ACLs show the rest.
    if sent.transactions().len() > 1 || refusal.as_ref().is_some_and(|it| it.cause == OpFault::NoAuth) {
        let denied = run
            .shell
            .online()?
            .check_access(Arc::clone(&checked.plan), assembler.largest_request(&sent))
            .await?;
        match &mut refusal {
            Some(refusal) if refusal.cause == OpFault::NoAuth => refusal.denied = denied,
            Some(_) => {}
            None if denied.is_empty() => {}
            None => {
                refusal = Some(Refusal {
                    action: "writing",
                    path: ZnodePath::root(),
                    cause: OpFault::NoAuth,
                    denied,
                });
            }
        }
    }

    let operations = |transaction: &Transaction| {
        transaction.head.len() + transaction.changes.len() + transaction.tail.len()
    };
    Ok(CheckOutcome {
        transactions: sent.transactions().len(),
        operations: sent.transactions().iter().map(operations).sum(),
        unasked: checked.plan.changes.len() - sent.plan().changes.len(),
        refusal,
    })
}

fn refusal_of(answer: ServerCheckAnswer, sent: &Commitment) -> Option<Refusal> {
    let refusal = |action, path, cause| Refusal {
        action,
        path,
        cause,
        denied: Vec::new(),
    };
    match answer {
        ServerCheckAnswer::Accepted => None,
        ServerCheckAnswer::Unprepared(path, cause) => Some(refusal("creating", path, cause)),
        ServerCheckAnswer::Rejected {
            transaction,
            operation,
            cause,
        } => {
            let found = operation.and_then(|operation| sent.action_at(transaction, operation));
            let (action, path) = found.unwrap_or(("applying the plan below", ZnodePath::root()));
            Some(refusal(action, path, cause))
        }
    }
}

/// Returns names as long as those that the lock's candidates will have.
fn candidates_like(lock: LockStyle) -> Vec<ZnodePath> {
    let id = "0".repeat(32);
    let path =
        |queue: &Queue| ZnodePath::fixed(queue.directory()).join(&format!("{}0000000000", queue.prefix(&id)));
    Queue::of(lock).iter().map(path).collect()
}

/// Returns the cluster as it would be after the absent znodes are created.
fn prepared(read: ClusterReading, absent: &AbsentNodes) -> ClusterReading {
    let new = DataVersion(0);
    let hosts = absent.hosts.as_ref();
    // A missing `/treekeeper/roots` would be created as an empty JSON object.
    let empty_roots = |reading: StateReading| match reading.state() {
        Some(state) if state.roots_version.is_some() => reading,
        _ => reading.with_roots(Some((b"{}", new))),
    };
    ClusterReading {
        hosts_node: hosts
            .map(|(_, data)| HostsNode::new(data, new))
            .or(read.hosts_node),
        hosts: read.hosts,
        host_records: read.host_records,
        history: read.history.or_else(|| Some(BTreeSet::new())),
        edits: read.edits,
        own_names: read.own_names,
        denied: read.denied,
        is_state_gone: false,
        is_history_gone: false,
        hosts_path: read.hosts_path,
        other_hosts: read.other_hosts,
        state: match (read.state, &absent.state) {
            (Observed::Known(StateNode::Absent), Some(data)) => {
                empty_roots(StateReading::new(data, new, Zxid(0)))
            }
            (other, _) => empty_roots(other),
        },
    }
}

/// Returns the writes of the marker and of the last transaction, once for each znode.
fn own_writes(whole: &Commitment) -> Vec<Op> {
    let mut head: Vec<Op> = Vec::new();
    let ends = [whole.transactions().first(), whole.transactions().last()];
    for op in ends.into_iter().flatten().flat_map(|end| &end.head) {
        if !head.iter().any(|known| known.path() == op.path()) {
            head.push(op.clone());
        }
    }
    head
}

/// Returns the marker, and the changes of each batch that do not depend on other batches.
fn independent(whole: &Commitment) -> Commitment {
    let ranges = whole
        .transactions()
        .iter()
        .map(|transaction| transaction.changes.clone());
    let alone = plan::independent(&whole.plan().changes, ranges);

    let mut checked = Plan::default();
    let mut transactions = Vec::new();
    for places in alone {
        let begin = checked.changes.len();
        let changes = places.iter().map(|place| whole.plan().changes[*place].clone());
        checked.changes.extend(changes);
        // The first transaction also checks the final one's writes to the cluster's own znodes.
        let is_marker = transactions.is_empty();
        if is_marker || checked.changes.len() > begin {
            transactions.push(Transaction {
                head: if is_marker { own_writes(whole) } else { Vec::new() },
                changes: begin..checked.changes.len(),
                tail: match (is_marker, whole.transactions().last()) {
                    (true, Some(last)) => last.tail.clone(),
                    _ => Vec::new(),
                },
            });
        }
    }
    Commitment::unfenced(Arc::new(checked), transactions, 1)
}
