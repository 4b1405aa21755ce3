//! Finds out whether the servers drop a plan's requests, which is how they refuse those above `jute.maxbuffer`.

use treekeeper_model::Failure;
use treekeeper_model::cluster::STATE_PATH;
use treekeeper_model::code::Code;
use treekeeper_session::{self as zk, PROBE_OVERHEAD_BYTES, Session};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::Receipt;

/// Smaller requests are not tested: no server with a lower limit could store treekeeper's own records.
const TESTED_BYTES_MIN: usize = 16_384;

/// How often a request must break the connection before its size is blamed, since an election does that too.
const TRIES_MAX: usize = 3;

/// Tests the servers' limit before the first batch, so that a wrong `jute_maxbuffer` leaves no plan half applied.
pub(super) async fn check_largest_write(session: &Session, bytes: usize) -> Result<(), Failure> {
    let bytes = bytes.min(session.jute_maxbuffer - PROBE_OVERHEAD_BYTES);
    if bytes < TESTED_BYTES_MIN {
        return Ok(());
    }

    for _ in 0..TRIES_MAX {
        if zk::accepts_request_size(session, bytes).await? {
            return Ok(());
        }
        // This read waits for the next connection.
        if !session.is_over() {
            session.stat(STATE_PATH).await?;
        }
    }
    Err(too_large(bytes))
}

/// Returns the cause of repeated connection losses, if it is the size of the plan's transactions.
pub(super) async fn dropped(session: &Session, receipt: &Receipt) -> Option<Failure> {
    let bytes = receipt.writes.batches.iter().map(|batch| batch.bytes).max()?;
    let is_taken = zk::accepts_request_size(session, bytes).await.unwrap_or(true);
    (!is_taken).then(|| too_large(bytes))
}

fn too_large(bytes: usize) -> Failure {
    Failure::new(format!(
        "the servers drop requests of {bytes} bytes, the size of a transaction in this plan"
    ))
    .with_code(Code::REQUEST_DROPPED)
    .with_hint(
        "set `jute_maxbuffer` in [limits] to the servers' jute.maxbuffer, or raise jute.maxbuffer on every \
         server",
    )
}
