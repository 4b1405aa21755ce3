//! Handling of Ctrl-C and SIGTERM. The first signal cancels the work on a session gracefully, and lets the command
//! print its result. A second signal, or a signal before any work has begun, terminates the process at once.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use treekeeper_status::outcome::exit::Exit;

/// A signal that terminates a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum Signal {
    /// SIGINT: Ctrl-C.
    #[strum(serialize = "SIGINT")]
    Interrupt,
    /// SIGTERM: a service manager, or `kill`.
    #[strum(serialize = "SIGTERM")]
    Terminate,
}

impl Signal {
    /// Returns the exit code of a command that this signal terminated.
    pub fn exit(self) -> Exit {
        match self {
            Signal::Interrupt => Exit::Interrupted,
            Signal::Terminate => Exit::Terminated,
        }
    }
}

/// A signal this soon after the first is a duplicate: `timeout` and similar tools send it to both the process and its
/// group.
const REPEATED: Duration = Duration::from_millis(100);

/// How long printing may continue after a signal. It is limited because the reader may have stopped reading.
const PRINTING_MAX: Duration = Duration::from_secs(10);

/// The phase of the command, which determines the effect of the next signal.
enum Work {
    /// No work needs cleanup.
    None,
    /// Work is running on a session, and this token cancels it.
    Running(CancellationToken),
    /// The result, which reports the writes, is being printed.
    Printing,
}

/// The first signal and its time of arrival.
static ARRIVED: OnceLock<(Signal, Instant)> = OnceLock::new();
static WORK: Mutex<Work> = Mutex::new(Work::None);

/// Listens for signals for as long as `runtime` lives. This replaces their default action of terminating the process.
///
/// # Errors
/// The system provides no signals.
pub fn listen(runtime: &Runtime) -> std::io::Result<()> {
    let _inside = runtime.enter();
    let mut interrupts = signal(SignalKind::interrupt())?;
    let mut terminations = signal(SignalKind::terminate())?;
    runtime.spawn(async move {
        loop {
            tokio::select! {
                _ = interrupts.recv() => handle_signal(Signal::Interrupt),
                _ = terminations.recv() => handle_signal(Signal::Terminate),
            }
        }
    });
    Ok(())
}

/// Returns the signal that interrupted the work, if any.
pub fn arrived() -> Option<Signal> {
    ARRIVED.get().map(|(signal, _)| *signal)
}

/// Returns the token that a signal cancels until [`end_work`]; it is already cancelled if a signal has arrived.
pub fn begin_work() -> CancellationToken {
    let cancel = CancellationToken::new();
    *work() = Work::Running(cancel.clone());
    if arrived().is_some() {
        cancel.cancel();
    }
    cancel
}

/// Marks the work as finished, with no resources held. The next signal terminates the process as soon as the result is
/// printed.
pub fn end_work() {
    *work() = Work::Printing;
}

/// Lets a signal terminate the process at once until [`end_work`], for a long computation that has written nothing yet.
pub fn begin_computing() {
    *work() = Work::None;
    if let Some(signal) = arrived() {
        std::process::exit(signal.exit() as i32);
    }
}

fn handle_signal(signal: Signal) {
    let work = work();
    match (ARRIVED.get(), &*work) {
        (Some((_, first)), _) if first.elapsed() < REPEATED => {}
        (None, Work::Running(cancel)) => {
            let _ = ARRIVED.set((signal, Instant::now()));
            cancel.cancel();
        }
        (None, Work::Printing) => {
            let _ = ARRIVED.set((signal, Instant::now()));
            tokio::spawn(async move {
                tokio::time::sleep(PRINTING_MAX).await;
                std::process::exit(signal.exit() as i32);
            });
        }
        _ => std::process::exit(signal.exit() as i32),
    }
}

fn work() -> MutexGuard<'static, Work> {
    // No thread panics while holding the lock.
    WORK.lock().unwrap_or_else(PoisonError::into_inner)
}
