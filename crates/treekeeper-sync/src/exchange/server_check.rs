//! The server-side dry run, which sends transactions in a form that cannot be applied.
//!
//! Each ends with a check of a znode that does not exist. A server validates operations in order, so if that
//! check is the first to fail, everything before it would have been applied, and nothing was. The check is
//! added here and nowhere else.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::{DataVersion, ZnodePath};
use treekeeper_plan::Plan;

use super::multi::Body;
use super::prepare::absent_nodes;
use super::{Delivery, Exchange, ExchangeStep, Fault, Multi, ZkReply, ZkRequest};
use crate::operation::{Absent, Commitment, Op, OpFault, ServerCheckAnswer};

/// How often one transaction is sent while the connection keeps breaking: nothing is applied, so retrying is
/// safe.
const TRIES_MAX: usize = 20;
/// Pause before the next try.
const PAUSE: Duration = Duration::from_millis(50);

/// Checks transactions one after another until one would be refused.
#[derive(Debug)]
pub struct ServerCheck {
    transactions: Vec<Body>,
    /// Nodes that a first sync creates before anything else, without those that exist.
    absent: Vec<Op>,
    /// Nodes not checked for existence yet.
    unchecked: Vec<Op>,
    /// A znode that does not exist.
    never: ZnodePath,
    request_timeout: Duration,
    deadline: Duration,
    transaction: usize,
    tries: usize,
}

impl ServerCheck {
    /// Returns the check of every transaction of a commitment.
    ///
    /// `hosts` and `state` are the data of those nodes if they may be missing; the first transaction is
    /// checked as if it created them. `id` is unique.
    pub fn of_commitment(
        commitment: &Arc<Commitment>,
        hosts: Option<&Absent>,
        state: Option<&[u8]>,
        id: &str,
        request_timeout: Duration,
    ) -> ServerCheck {
        let create = |(path, data)| Op::Create(path, data);
        let mut unchecked: Vec<Op> = absent_nodes(hosts, state).into_iter().map(create).collect();
        unchecked.reverse();
        let all = 0..commitment.transactions().len();
        ServerCheck {
            transactions: all
                .map(|index| Body::Planned(Arc::clone(commitment), index))
                .collect(),
            unchecked,
            ..ServerCheck::of_changes(Arc::default(), id, request_timeout)
        }
    }

    /// Returns the check of all changes of a plan, and nothing else, as one transaction.
    pub fn of_changes(plan: Arc<Plan>, id: &str, request_timeout: Duration) -> ServerCheck {
        ServerCheck {
            transactions: vec![Body::Changes(plan)],
            absent: Vec::new(),
            unchecked: Vec::new(),
            never: ZnodePath::root().join(&format!("treekeeper-server-check-{id}")),
            request_timeout,
            deadline: Duration::ZERO,
            transaction: 0,
            tries: 0,
        }
    }

    /// Finds which of the nodes that a first sync creates are missing, then checks the first transaction.
    fn check_next(&mut self, now: Duration) -> ExchangeStep<ServerCheckAnswer> {
        match self.unchecked.last() {
            Some(node) => ExchangeStep::repeat(ZkRequest::Stat(node.path().clone())),
            None => self.ask_about(0, now),
        }
    }

    /// Sends a transaction for the first time.
    fn ask_about(&mut self, transaction: usize, now: Duration) -> ExchangeStep<ServerCheckAnswer> {
        self.transaction = transaction;
        self.tries = 0;
        self.deadline = now + self.request_timeout;
        if transaction == self.transactions.len() {
            return ExchangeStep::End(Ok(ServerCheckAnswer::Accepted));
        }
        self.send()
    }

    fn send(&mut self) -> ExchangeStep<ServerCheckAnswer> {
        if self.tries == TRIES_MAX {
            return ExchangeStep::End(Err(Fault::Interrupted {
                action: "checking the plan".to_owned(),
                tries: TRIES_MAX,
            }));
        }
        self.tries += 1;
        let before = if self.transaction == 0 {
            self.absent.clone()
        } else {
            Vec::new()
        };
        let cannot_hold = vec![Op::Check(self.never.clone(), DataVersion(0))];
        let body = self.transactions[self.transaction].clone();
        let multi = Multi::surrounded(before, body, cannot_hold);
        ExchangeStep::Ask(
            ZkRequest::Write(multi),
            Delivery::Once {
                deadline: self.deadline,
            },
        )
    }

    /// Interprets a rejection: the last operation always fails, and any other failure concerns the plan.
    fn refused(
        &mut self,
        operation: Option<usize>,
        cause: OpFault,
        now: Duration,
    ) -> ExchangeStep<ServerCheckAnswer> {
        // The first transaction begins by creating those of the cluster's own znodes that are missing.
        let before = if self.transaction == 0 {
            self.absent.len()
        } else {
            0
        };
        let planned = self.transactions[self.transaction].len();
        ExchangeStep::End(Ok(match operation {
            // Only the deliberately failing check was rejected, so this transaction would be accepted.
            Some(operation) if operation == before + planned => {
                return self.ask_about(self.transaction + 1, now);
            }
            Some(operation) if operation < before => {
                ServerCheckAnswer::Unprepared(self.absent[operation].path().clone(), cause)
            }
            operation => ServerCheckAnswer::Rejected {
                transaction: self.transaction,
                operation: operation.map(|operation| operation - before),
                cause,
            },
        }))
    }
}

impl Exchange for ServerCheck {
    type Output = ServerCheckAnswer;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<ServerCheckAnswer> {
        match reply {
            // The pause after a lost reply is over. Resending is safe, because nothing is ever applied.
            ZkReply::Nothing if self.tries > 0 => self.send(),
            ZkReply::Nothing => self.check_next(now),
            // The exchange first finds out which of the cluster's own znodes a sync would have to create.
            ZkReply::Stat(stat, _) => {
                let node = self.unchecked.pop();
                if stat.is_none() {
                    self.absent.extend(node);
                }
                self.check_next(now)
            }
            // Every transaction ends with a check that must fail, so a correct server never applies one.
            ZkReply::Applied(_) => ExchangeStep::End(Err(Fault::ServerUntrustworthy)),
            // Only a znode that exists has an ACL that can deny the read.
            ZkReply::Refused(_, OpFault::NoAuth) if !self.unchecked.is_empty() => {
                self.unchecked.pop();
                self.check_next(now)
            }
            ZkReply::Refused(_, cause) if !self.unchecked.is_empty() => {
                let path = self.unchecked.last().map_or("/", |node| node.path().as_str());
                ExchangeStep::End(Err(Fault::refused("reading", path, cause)))
            }
            ZkReply::Refused(operation, cause) => self.refused(operation, cause, now),
            ZkReply::Lost(_) => ExchangeStep::Wait {
                at_most: PAUSE,
                watched: None,
            },
            reply => ExchangeStep::End(Err(Fault::unexpected("checking", "the plan", &reply))),
        }
    }
}
