//! The commit pipeline: it sends transactions in order, several at a time, and tracks their outcome.
//!
//! Only an error code in a reply means "not applied"; everything else is reported as unknown
//! (docs/internals/protocol.md, "Lost replies"). Nothing is ever sent twice from here.

use std::sync::Arc;

use treekeeper_model::Zxid;
use treekeeper_plan::acls::SetAcl;

use super::{Multi, ZkReply};
use crate::operation::{CommitAnswer, Commitment};

/// Sends the transactions of a commitment: the first alone, then up to the commitment's limit at once.
#[derive(Debug)]
pub struct Pipeline {
    commitment: Arc<Commitment>,
    /// The next transaction to send.
    next: usize,
    /// The first transaction without a reply.
    answered: usize,
    /// The number of transactions that may be in flight.
    window: usize,
    /// The first failure, which decides the result: later transactions are chained to fail after it.
    end: Option<CommitAnswer>,
    is_halted: bool,
    /// Whether the ACL calls after the last transaction that was sent are still to be made.
    owes_calls: bool,
    last_zxid: Option<Zxid>,
}

impl Pipeline {
    /// Returns the pipeline of a commitment that has not been sent.
    pub fn new(commitment: Arc<Commitment>) -> Pipeline {
        Pipeline {
            commitment,
            next: 0,
            answered: 0,
            window: 1,
            end: None,
            is_halted: false,
            owes_calls: false,
            last_zxid: None,
        }
    }

    /// Returns the next transaction, if one may be sent now.
    pub fn send(&mut self) -> Option<Multi> {
        let in_flight = self.next - self.answered;
        let is_over =
            self.is_halted || self.end.is_some() || self.next == self.commitment.transactions().len();
        if is_over || self.owes_calls || in_flight >= self.window {
            return None;
        }
        debug_assert!(
            in_flight < self.commitment.in_flight_max().max(1),
            "the window of batches is bounded"
        );
        debug_assert!(
            self.answered > 0 || self.next == 0,
            "nothing follows the first transaction before its answer"
        );
        self.owes_calls = !self.commitment.acl_calls(self.next).is_empty();
        self.next += 1;
        Some(Multi::planned(Arc::clone(&self.commitment), self.next - 1))
    }

    /// Returns the ACL calls to make now, if any: the transaction before them has just been confirmed.
    pub fn acl_calls(&self) -> Option<&[SetAcl]> {
        let is_due = self.owes_calls && !self.is_waiting() && !self.is_halted && self.end.is_none();
        is_due.then(|| self.commitment.acl_calls(self.next - 1))
    }

    /// Handles the replies to the ACL calls, in order.
    pub fn handle_acl_replies(&mut self, replies: Vec<ZkReply>) {
        self.owes_calls = false;
        for (call, reply) in self.commitment.acl_calls(self.next - 1).iter().zip(replies) {
            match reply {
                ZkReply::Done => {}
                ZkReply::Refused(_, cause) => {
                    self.end.get_or_insert(CommitAnswer::AclRejected {
                        transactions: self.answered,
                        path: call.path.clone(),
                        cause,
                    });
                }
                // The call may still be in flight, which only a barrier rules out.
                ZkReply::Lost(reason) => self.end = Some(CommitAnswer::Unknown(reason)),
                reply => self.end = Some(CommitAnswer::Unknown(format!("{reply:?}"))),
            }
        }
    }

    /// Stops sending.
    pub fn halt(&mut self) {
        self.is_halted = true;
    }

    /// Returns whether a reply is still outstanding.
    pub fn is_waiting(&self) -> bool {
        self.answered < self.next
    }

    /// Takes the reply to the oldest unanswered transaction and returns how many changes it applied.
    pub fn record_reply(&mut self, reply: ZkReply) -> usize {
        debug_assert!(
            self.is_waiting(),
            "an answer belongs to a transaction that was sent"
        );

        let transaction = self.answered;
        self.answered += 1;
        // The first failure decides the result; the later transactions are chained to fail after it.
        if self.end.is_some() {
            return 0;
        }

        match reply {
            ZkReply::Applied(zxid) => {
                debug_assert!(
                    zxid.is_none() || zxid > self.last_zxid,
                    "transactions apply in order"
                );
                self.last_zxid = zxid.or(self.last_zxid);
                // The first transaction is sent alone. Once it is applied, several may be in flight.
                self.window = self.commitment.in_flight_max().max(1);
                return self.commitment.transactions()[transaction].changes.len();
            }
            ZkReply::Refused(operation, cause) => {
                self.end = Some(CommitAnswer::Rejected {
                    transaction,
                    operation,
                    cause,
                });
            }
            ZkReply::Lost(reason) => self.end = Some(CommitAnswer::Unknown(reason)),
            reply => self.end = Some(CommitAnswer::Unknown(format!("{reply:?}"))),
        }
        0
    }

    /// Returns the result, once nothing is in flight.
    pub fn end(self) -> CommitAnswer {
        debug_assert!(!self.is_waiting(), "every answer was heard");
        let is_whole = self.answered == self.commitment.transactions().len();
        let transactions = self.answered;
        let zxid = self.last_zxid;
        self.end.unwrap_or(if is_whole {
            CommitAnswer::Applied { zxid }
        } else {
            CommitAnswer::Halted { transactions }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use treekeeper_model::ZnodePath;

    use super::*;
    use crate::operation::Transaction;

    /// Sends until nothing more can be sent or an assertion fails.
    fn send_all(mut pipeline: Pipeline) -> Option<String> {
        let sent = catch_unwind(AssertUnwindSafe(|| while pipeline.send().is_some() {}));
        let panic = sent.err()?;
        panic.downcast_ref::<&str>().map(|said| (*said).to_owned())
    }

    #[test]
    fn exceeding_the_commitment_window_fails_an_assertion() {
        let transaction = || Transaction {
            head: Vec::new(),
            changes: 0..0,
            tail: Vec::new(),
        };
        let lock = ZnodePath::fixed("/hosts-lock/1");
        let transactions = std::iter::repeat_with(transaction).take(5).collect();
        let commitment = Arc::new(Commitment::fenced(&[lock], &Arc::default(), transactions, 2));
        assert_eq!(send_all(Pipeline::new(Arc::clone(&commitment))), None);
        let wider = Pipeline {
            window: 9,
            answered: 1,
            next: 1,
            ..Pipeline::new(Arc::clone(&commitment))
        };
        assert_eq!(
            send_all(wider).as_deref(),
            Some("the window of batches is bounded")
        );
        let too_soon = Pipeline {
            window: 2,
            ..Pipeline::new(commitment)
        };
        let said = Some("nothing follows the first transaction before its answer");
        assert_eq!(send_all(too_soon).as_deref(), said);
    }
}
