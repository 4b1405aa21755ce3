//! Waits for Ctrl-C and similar signals, for commands that must clean up or that serve until interrupted.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

/// The user pressed Ctrl-C or closed the terminal, or the process was asked to end.
#[derive(Debug)]
pub struct Interrupted(pub Exit);

/// A signal listener. While it exists, it receives the signals, and they do not terminate the process.
pub struct Interrupts {
    reported: Receiver<Exit>,
}

/// Unhandled signals beyond this number are dropped as redundant.
const UNHEARD_MAX: usize = 16;

impl Interrupts {
    /// Starts listening for Ctrl-C and SIGTERM.
    ///
    /// # Errors
    /// The system provides no thread or no signals.
    pub fn listen() -> Result<Interrupts, Problem> {
        Interrupts::listen_for(&[SignalKind::interrupt(), SignalKind::terminate()])
    }

    /// Also listens for SIGHUP (a closed terminal), which otherwise terminates the process at once.
    ///
    /// # Errors
    /// See [`Interrupts::listen`].
    pub fn listen_with_hangup() -> Result<Interrupts, Problem> {
        Interrupts::listen_for(&[
            SignalKind::interrupt(),
            SignalKind::terminate(),
            SignalKind::hangup(),
        ])
    }

    fn listen_for(kinds: &[SignalKind]) -> Result<Interrupts, Problem> {
        let cannot = |error: std::io::Error| Problem::error(format!("cannot listen for signals: {error}"));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .build()
            .map_err(cannot)?;
        let (report, reported) = mpsc::sync_channel(UNHEARD_MAX);
        for kind in kinds {
            let inside = runtime.enter();
            let mut signals = signal(*kind).map_err(cannot)?;
            drop(inside);
            let report = report.clone();
            let exit = exit_of(*kind);
            runtime.spawn(async move {
                while signals.recv().await.is_some() {
                    let _ = report.try_send(exit);
                }
            });
        }
        std::thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || runtime.block_on(std::future::pending::<()>()))
            .map_err(cannot)?;
        Ok(Interrupts { reported })
    }

    /// Waits for `time`, or until a signal arrives.
    pub fn pause(&self, time: Duration) -> Result<(), Interrupted> {
        match self.reported.recv_timeout(time) {
            Err(RecvTimeoutError::Timeout) => Ok(()),
            Ok(exit) => Err(Interrupted(exit)),
            Err(RecvTimeoutError::Disconnected) => Err(Interrupted(Exit::Error)),
        }
    }

    /// Waits until a signal arrives.
    pub fn wait(&self) {
        // An error means that the listener is gone, so there is nothing to wait for.
        let _ = self.reported.recv();
    }
}

fn exit_of(kind: SignalKind) -> Exit {
    match kind {
        kind if kind == SignalKind::interrupt() => Exit::Interrupted,
        kind if kind == SignalKind::terminate() => Exit::Terminated,
        _ => Exit::Error,
    }
}
