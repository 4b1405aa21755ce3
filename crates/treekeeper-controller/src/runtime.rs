//! The clocks, timers and cancellation of a process.

use std::time::Duration;

use treekeeper_convergence::agent::first;
use treekeeper_model::{Failure, Problem};
use treekeeper_reconciler::Moment;
use treekeeper_sync::operation::Timestamp;

/// The total time after a cancellation to wait for a transaction in flight and to learn its outcome.
pub const CANCEL_GRACE: Duration = Duration::from_secs(10);

/// How much later than its child a process may get a signal that is sent to both.
const SIGNAL_LAG: Duration = Duration::from_millis(250);

/// The runtime of a real process, or of one in the simulator.
///
/// The provided methods box the work that they wrap, since each layer of wrapping would otherwise double its size.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Runtime: Clone {
    /// A cancellation token. Clones share its state.
    type Cancel: Clone + Default;

    /// Returns the time by a monotonic clock.
    fn now(&self) -> Moment;
    /// Returns the wall-clock time.
    fn time(&self) -> Timestamp;
    /// Sleeps for `span`.
    async fn sleep(&self, span: Duration);
    /// Returns a random number.
    fn random(&self) -> u64;
    /// Logs a warning.
    fn warn(&self, text: &str);

    /// Returns a token that is also cancelled when its parent is.
    fn child(&self, parent: &Self::Cancel) -> Self::Cancel;
    /// Cancels a token.
    fn cancel(&self, token: &Self::Cancel);
    /// Returns whether a token is cancelled.
    fn is_cancelled(&self, token: &Self::Cancel) -> bool;
    /// Waits until a token is cancelled.
    async fn cancelled(&self, token: &Self::Cancel);

    /// Returns the time elapsed since `began`.
    fn since(&self, began: Moment) -> Duration {
        self.now().saturating_sub(began)
    }

    /// Returns the id of a new action.
    fn new_id(&self) -> String {
        format!("{:012x}", self.random() >> 16)
    }

    /// Awaits `work`; `None` if it takes longer than `span`.
    fn within<T>(&self, span: Duration, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        let work = Box::pin(work);
        let over = async move {
            self.sleep(span).await;
            None
        };
        first(async { Some(work.await) }, over)
    }

    /// Awaits `work`; `None` if the token is cancelled first.
    fn until_cancelled<T>(
        &self,
        token: &Self::Cancel,
        work: impl Future<Output = T>,
    ) -> impl Future<Output = Option<T>> {
        let work = Box::pin(work);
        async move {
            if self.is_cancelled(token) {
                return None;
            }
            let ended = async {
                self.cancelled(token).await;
                None
            };
            first(async { Some(work.await) }, ended).await
        }
    }

    /// Returns whether the token is cancelled within a moment. A command that has just failed then has no verdict,
    /// because a service manager may have signalled it too.
    async fn is_shutting_down(&self, token: &Self::Cancel) -> bool {
        self.until_cancelled(token, self.sleep(SIGNAL_LAG)).await;
        self.is_cancelled(token)
    }

    /// Awaits a write, for at most [`CANCEL_GRACE`] after the token is cancelled. Its outcome is then unknown.
    fn with_cancel_grace<T>(
        &self,
        token: &Self::Cancel,
        write: impl Future<Output = Result<T, Problem>>,
    ) -> impl Future<Output = Result<T, Problem>> {
        let given_up = async move {
            self.cancelled(token).await;
            self.sleep(CANCEL_GRACE).await;
            Err(Problem::unknown(
                "interrupted; it is unknown whether the change was written",
            ))
        };
        first(Box::pin(write), given_up)
    }

    /// Awaits `work`, which fails as interrupted if the token is cancelled first.
    fn unless_cancelled<T>(
        &self,
        token: &Self::Cancel,
        work: impl Future<Output = Result<T, Problem>>,
    ) -> impl Future<Output = Result<T, Problem>> {
        let work = self.until_cancelled(token, work);
        async { work.await.unwrap_or_else(|| Err(Failure::interrupted().into())) }
    }
}
