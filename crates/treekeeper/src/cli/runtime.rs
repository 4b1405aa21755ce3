//! The single tokio runtime of a command, on which all ZooKeeper calls run.

use std::pin::Pin;
use std::sync::OnceLock;

use futures_util::FutureExt;
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::CancellationToken;
use treekeeper_model::Problem;

use super::signals;

/// The stack size of the main thread: `serve` runs the same queries on other threads that a command runs on the main
/// one.
const STACK_BYTES: usize = 8 * 1024 * 1024;

/// Lives until the process exits, so that signals are also received between two uses.
static RUNTIME: OnceLock<Runtime> = OnceLock::new();

/// Runs `work` to completion; a signal cancels its token.
///
/// # Errors
/// The system provides no threads or signals; the errors of `work`.
pub fn block_on<T>(work: impl AsyncFnOnce(CancellationToken) -> Result<T, Problem>) -> Result<T, Problem> {
    let runtime = shared()?;
    let cancel = signals::begin_work();
    let done = run(runtime, work(cancel));
    signals::end_work();
    done
}

/// Runs `work` to completion regardless of signals, for a caller that handles them itself.
///
/// # Errors
/// The system provides no threads; the errors of `work`.
#[cfg(any(feature = "agent", feature = "serve"))]
pub fn block_on_to_the_end<T>(
    work: impl AsyncFnOnce(CancellationToken) -> Result<T, Problem>,
) -> Result<T, Problem> {
    let runtime = new()?;
    let done = run(&runtime, work(CancellationToken::new()));
    // A name server that does not answer blocks a thread whose result is no longer needed.
    runtime.shutdown_background();
    done
}

/// Runs a future as a trait object, so that tokio's scheduler is compiled once instead of once for each command.
fn run<T>(runtime: &Runtime, work: impl Future<Output = T>) -> T {
    let mut output = None;
    let erased: Pin<Box<dyn Future<Output = ()>>> = Box::pin(work.map(|done| output = Some(done)));
    runtime.block_on(erased);
    output.unwrap_or_else(|| unreachable!("the future has completed"))
}

fn shared() -> Result<&'static Runtime, Problem> {
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime);
    }
    let runtime = new()?;
    signals::listen(&runtime)
        .map_err(|error| Problem::error(format!("cannot listen for signals: {error}")))?;
    Ok(RUNTIME.get_or_init(|| runtime))
}

fn new() -> Result<Runtime, Problem> {
    // The client runs on worker threads, so that a long diff on this thread never starves its pings.
    Builder::new_multi_thread()
        .worker_threads(2)
        .thread_stack_size(STACK_BYTES)
        .enable_all()
        .build()
        .map_err(|error| Problem::error(format!("cannot start threads: {error}")))
}
