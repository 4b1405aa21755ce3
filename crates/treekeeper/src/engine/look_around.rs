//! What is asked of the servers once an operation has ended, for its receipt. No failure here changes the outcome.

use treekeeper_core::code::Code;
use treekeeper_core::operation::{Failure, Op, Receipt, Restricted};

use crate::zk::{self, Session};

/// Notes that hosts are missing. Only how long they are missed depends on it, and the next refused sync tries again.
pub(super) async fn note_missed(session: &Session, notes: Vec<Op>) {
    if !notes.is_empty() {
        let noted = zk::write_once(session, notes).await;
        tracing::debug!("notes which hosts are missing: {noted:?}");
    }
}

/// Returns the failure that the servers drop requests as large as the largest of a plan, if that is why its
/// connections broke.
pub(super) async fn dropped(session: &Session, receipt: &Receipt) -> Option<Failure> {
    let bytes = receipt.batches.iter().map(|batch| batch.bytes).max()?;
    let is_taken = zk::takes_bytes(session, bytes).await.unwrap_or(true);
    (!is_taken).then(|| {
        Failure::new(format!(
            "the servers drop requests of {bytes} bytes, as large as a transaction of the plan"
        ))
        .with_code(Code::REQUEST_DROPPED)
        .with_hint("lower `transaction_bytes` in [limits], or raise jute.maxbuffer on every server")
    })
}

/// Returns which new znodes of a plan would not be open to everybody; nothing if that can't be read, since the
/// plan is right without it.
pub(super) async fn restricted(session: &Session, receipt: &Receipt) -> Vec<Restricted> {
    let Some(plan) = &receipt.plan else {
        return Vec::new();
    };
    let found = zk::restricted(session, plan).await;
    found.unwrap_or_else(|error| {
        tracing::debug!("the ACLs of new znodes are not known: {error}");
        Vec::new()
    })
}
