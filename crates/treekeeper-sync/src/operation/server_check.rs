//! A server-side dry run: the plan's real transactions, sent so that they cannot be applied.
//!
//! The shell ends each transaction with a check that must fail, so the server validates every operation and applies
//! none. This module builds the transactions and interprets the answers; it does not take the lock.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{
    Absent, CheckOutcome, Commitment, Denial, Failure, Goal, Op, OpFault, Operation, OperationStep, Outcome,
    Refusal, Request, ServerCheckAnswer, Timestamp, Transaction,
};
use crate::model::cluster::{ClusterReading, HostsNode, LockStyle, StateNode, StateReading};
use crate::model::lock_queue::Queue;
use crate::model::{DataVersion, Observed, ZnodePath, Zxid};
use crate::plan::{self, Change, Plan};

/// The transactions of a server-side dry run, and its result.
#[derive(Debug, Default)]
pub(super) struct ServerCheckState {
    is_wanted: bool,
    commitment: Option<Arc<Commitment>>,
    result: CheckOutcome,
}

impl Operation {
    /// Enables the server-side dry run for a plan that is only shown.
    pub fn with_server_check(mut self) -> Operation {
        self.check.is_wanted = true;
        self
    }

    /// Asks the server whether it would accept the plan.
    pub(super) fn check_on_server(&mut self, plan: &Arc<Plan>, now: Timestamp) -> Request {
        // Before the first sync, `/hosts` and the state are missing, so plan as if they had been created.
        let (hosts, state) = self.absent_nodes(now);
        let whole = match self.assemble_as_prepared(plan, hosts.as_ref(), state.as_deref(), now) {
            Ok(whole) => whole,
            Err(failure) => return self.end(Outcome::Failed(failure)),
        };
        if whole.transactions().is_empty() {
            self.receipt.server_check = Some(CheckOutcome::default());
            return self.end(Outcome::Planned);
        }

        // The server applies nothing, so it would reject a change that depends on an earlier batch.
        let several = whole.transactions().len() > 1;
        let checked = Arc::new(if several { independent(&whole) } else { whole });
        let operations = |transaction: &Transaction| {
            transaction.head.len() + transaction.changes.len() + transaction.tail.len()
        };
        let result = CheckOutcome {
            transactions: checked.transactions().len(),
            operations: checked.transactions().iter().map(operations).sum(),
            unasked: plan.changes.len() - checked.plan().changes.len(),
            refusal: None,
        };

        self.check.commitment = Some(Arc::clone(&checked));
        self.check.result = result;
        self.request(
            OperationStep::CheckingOnServer,
            Request::CheckOnServer {
                hosts,
                state,
                commitment: checked,
            },
        )
    }

    /// Puts the plan into its transactions as if `/hosts`, the state and the lock were ready, and leaves the lock out.
    fn assemble_as_prepared(
        &mut self,
        plan: &Arc<Plan>,
        hosts: Option<&Absent>,
        state: Option<&[u8]>,
        now: Timestamp,
    ) -> Result<Commitment, Failure> {
        let read = self.cluster.clone();
        // The lock's candidates take room, and so decide how a plan is cut.
        self.candidates = candidates_like(self.options.policy.lock);
        self.cluster = prepared(read.clone(), hosts, state);
        let assembled = self.assemble(plan, &[], now);
        let fences = self.candidates.len();
        self.candidates.clear();
        self.cluster = read;
        assembled.map(|commitment| {
            commitment.without(|transaction| {
                transaction.head.drain(..fences);
                // The lock's candidates, and old entries of the history, which a sync leaves where it may not delete.
                transaction.tail.retain(|op| !matches!(op, Op::Delete(..)));
            })
        })
    }

    /// Handles the server's result.
    pub(super) fn server_checked(&mut self, verdict: ServerCheckAnswer) -> Request {
        let several = self.check.result.transactions > 1;
        let refusal = match verdict {
            ServerCheckAnswer::Accepted => None,
            ServerCheckAnswer::Unprepared(path, cause) => Some(("creating", path, cause)),
            ServerCheckAnswer::Rejected {
                transaction,
                operation,
                cause,
            } => {
                let (action, path) = self.place_of(transaction, operation);
                Some((action, path, cause))
            }
        };

        // The server stops at the first denial and does not see dependent changes; the ACLs show the rest.
        let needs_acls = several
            || refusal
                .as_ref()
                .is_some_and(|(.., cause)| *cause == OpFault::NoAuth);
        self.check.result.refusal = refusal.map(|(action, path, cause)| Refusal {
            action,
            path,
            cause,
            denied: Vec::new(),
        });

        match &self.plan {
            Some(plan) if needs_acls => {
                let plan = plan.clone();
                self.request(
                    OperationStep::CheckingDenials,
                    Request::CheckAccess(
                        plan,
                        self.check
                            .commitment
                            .as_ref()
                            .map_or(0, |sent| self.largest_request(sent)),
                    ),
                )
            }
            _ => self.end_checked(),
        }
    }

    /// Handles the ACL denials: they cover the changes that the server did not check, and complete a denial that it
    /// reported.
    pub(super) fn denials_checked(&mut self, denied: Vec<Denial>) -> Request {
        let result = &mut self.check.result;
        match &mut result.refusal {
            Some(refusal) if refusal.cause == OpFault::NoAuth => refusal.denied = denied,
            Some(_) => {}
            None if denied.is_empty() => {}
            None => {
                result.refusal = Some(Refusal {
                    action: "writing",
                    path: ZnodePath::root(),
                    cause: OpFault::NoAuth,
                    denied,
                });
            }
        }
        self.end_checked()
    }

    fn end_checked(&mut self) -> Request {
        self.receipt.server_check = Some(std::mem::take(&mut self.check.result));
        self.end(Outcome::Planned)
    }

    /// Returns the action and the path of a rejected operation, for the message.
    fn place_of(&mut self, transaction: usize, operation: Option<usize>) -> (&'static str, ZnodePath) {
        let find = |commitment: &Commitment| {
            let transaction = commitment.transactions().get(transaction)?;
            let operation = operation?;
            let behind = operation.checked_sub(transaction.head.len() + transaction.changes.len());
            let tail = behind.and_then(|place| transaction.tail.get(place));
            if let Some(op) = transaction.head.get(operation).or(tail) {
                let action = match op {
                    Op::Create(..) => "creating",
                    Op::Check(..) => "checking",
                    Op::Set(..) => "setting",
                    Op::Delete(..) => "deleting",
                };
                return Some((action, op.path().clone()));
            }
            let change = transaction.changes.start + operation - transaction.head.len();
            let change = commitment.plan().changes.get(change)?;
            let action = match change {
                Change::Create { .. } => "creating",
                Change::Set { .. } => "setting",
                Change::Delete { .. } => "deleting",
            };
            Some((action, change.path().clone()))
        };
        let commitment = self.check.commitment.as_deref();
        commitment
            .and_then(find)
            .unwrap_or(("applying the plan below", ZnodePath::root()))
    }

    /// Returns whether the server checks the plan before it is shown.
    pub(super) fn is_checked(&self) -> bool {
        self.check.is_wanted && matches!(self.goal, Goal::Sync)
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
fn prepared(read: ClusterReading, hosts: Option<&Absent>, state: Option<&[u8]>) -> ClusterReading {
    let new = DataVersion(0);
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
        fleet: read.fleet,
        history: read.history.or_else(|| Some(BTreeSet::new())),
        edits: read.edits,
        denied: read.denied,
        is_state_gone: false,
        is_history_gone: false,
        hosts_path: read.hosts_path,
        other_hosts: read.other_hosts,
        state: match (read.state, state) {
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
