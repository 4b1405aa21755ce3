//! Acts as the init process of a container: git and deploy commands leave orphans, which process 1 has to reap.

use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitCode, ExitStatus};

use futures_util::future::select_all;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait};
use tokio::signal::unix::{SignalKind, signal};
use treekeeper_process::system::inherits_orphans;

/// The signals that are forwarded to the child, and SIGCHLD.
const SIGNALS: [Signal; 5] = [
    Signal::TERM,
    Signal::INT,
    Signal::HUP,
    Signal::QUIT,
    Signal::CHILD,
];

/// If this process inherits orphans, runs the command as its child, reaps every process that ends, and returns the
/// command's exit code. Reaping inside the command would take exit codes away from the code that waits for them.
pub fn supervise() -> Option<ExitCode> {
    if !inherits_orphans() {
        return None;
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()
        .ok()?;
    runtime.block_on(async {
        let streams: Result<Vec<_>, _> = SIGNALS
            .iter()
            .map(|kind| signal(SignalKind::from_raw(kind.as_raw())))
            .collect();
        let mut streams = streams.ok()?;
        let mut command = Command::new(std::env::current_exe().ok()?);
        let child = Pid::from_child(&command.args(std::env::args_os().skip(1)).spawn().ok()?);
        loop {
            let (_, arrived, _) = select_all(streams.iter_mut().map(|stream| Box::pin(stream.recv()))).await;
            if SIGNALS[arrived] != Signal::CHILD {
                // Forward the signal. That fails harmlessly if the child has already exited.
                let _ = kill_process(child, SIGNALS[arrived]);
            }
            while let Ok(Some((ended, status))) = wait(WaitOptions::NOHANG) {
                if ended == child {
                    let status = ExitStatus::from_raw(status.as_raw());
                    // Like a shell, report death by a signal as 128 plus its number.
                    let code = status.code().or(status.signal().map(|signal| 128 + signal));
                    return Some(ExitCode::from(
                        code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1),
                    ));
                }
            }
        }
    })
}
