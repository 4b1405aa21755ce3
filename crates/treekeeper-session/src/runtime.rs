//! The core's [`Runtime`] on tokio and the system's clocks.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_controller::Runtime;
use treekeeper_process::progress::NOTE;
use treekeeper_sync::operation::Timestamp;

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The runtime of this process.
#[derive(Clone, Copy)]
pub struct Tokio;

impl Runtime for Tokio {
    type Cancel = CancellationToken;

    fn now(&self) -> Duration {
        ORIGIN.elapsed()
    }

    fn time(&self) -> Timestamp {
        Timestamp::now()
    }

    async fn sleep(&self, span: Duration) {
        tokio::time::sleep(span).await;
    }

    fn random(&self) -> u64 {
        // Each half has some fixed bits, at different positions.
        let (high, low) = uuid::Uuid::new_v4().as_u64_pair();
        high ^ low
    }

    fn warn(&self, text: &str) {
        tracing::warn!(target: NOTE, "{text}");
    }

    fn child(&self, parent: &CancellationToken) -> CancellationToken {
        parent.child_token()
    }

    fn cancel(&self, token: &CancellationToken) {
        token.cancel();
    }

    fn is_cancelled(&self, token: &CancellationToken) -> bool {
        token.is_cancelled()
    }

    async fn cancelled(&self, token: &CancellationToken) {
        token.cancelled().await;
    }
}
