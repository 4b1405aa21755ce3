//! Finds out whether the servers drop a plan's requests, which is how they refuse those above `jute.maxbuffer`.

use treekeeper_core::code::Code;
use treekeeper_core::operation::{Failure, Receipt};
use treekeeper_core::plan::{Change, JUTE_MAXBUFFER, Plan};

use crate::zk::{self, PROBE_OVERHEAD_BYTES, Session};

/// The room for the fence and the state in a batch.
const FENCE_BYTES: usize = 8_192;

/// Tests a raised `jute_maxbuffer` before the first batch, so that a wrong setting leaves no plan half applied.
pub(super) async fn check_largest_write(session: &Session, plan: &Plan) -> Result<(), Failure> {
    let largest = plan
        .changes
        .iter()
        .filter_map(Change::data)
        .map(<[u8]>::len)
        .max()
        .unwrap_or(0);
    let bytes = (largest + FENCE_BYTES).min(session.jute_maxbuffer - PROBE_OVERHEAD_BYTES);
    if bytes > JUTE_MAXBUFFER && !zk::accepts_request_size(session, bytes).await? {
        return Err(too_large(bytes));
    }
    Ok(())
}

/// Returns the cause of repeated connection losses, if it is the size of the plan's transactions.
pub(super) async fn dropped(session: &Session, receipt: &Receipt) -> Option<Failure> {
    let bytes = receipt.batches.iter().map(|batch| batch.bytes).max()?;
    let is_taken = zk::accepts_request_size(session, bytes).await.unwrap_or(true);
    (!is_taken).then(|| too_large(bytes))
}

fn too_large(bytes: usize) -> Failure {
    Failure::new(format!(
        "the servers drop requests of {bytes} bytes, the size of a transaction in this plan"
    ))
    .with_code(Code::REQUEST_DROPPED)
    .with_hint(
        "set `jute_maxbuffer` in [limits] to the servers' jute.maxbuffer, or raise that on every server",
    )
}
