//! Blocking reads of the repository from asynchronous code.

use treekeeper_model::Problem;

/// Runs blocking work, such as git, on another thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|_| Err(Problem::error("cannot read the repository")))
}
