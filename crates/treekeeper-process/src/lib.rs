//! Runs a child process in its own process group, passes on its output, and terminates the group on request.
//!
//! Git, the configured programs and the agent's commands all run here. This crate knows none of them, nor ZooKeeper or
//! the configuration.
//!
//! Start with [`Process`], which has no limits of its own: the caller ends it by returning an error for an [`Event`].
//! [`program`] runs a configured command with a deadline, and [`system`] has everything that depends on Linux.
//! [`progress`] and [`service_manager`] report the state of our own process.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod parallel;
mod pipes;
pub mod plaintext;
pub mod program;
pub mod progress;
pub mod service_manager;
pub mod system;

use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::process::{Pid, Signal, kill_process_group};

use pipes::Pipes;

/// How often a silent process is checked.
const POLL: Duration = Duration::from_millis(50);
/// How long the pipes are read after the exit. A process that was left behind, such as ssh's ControlPersist, may hold
/// them for hours.
const LINGER: Duration = Duration::from_millis(200);
/// How long a killed process may take to end.
const REAP_MAX: Duration = Duration::from_secs(5);
/// The first pause before checking whether a process without open pipes has ended; it doubles up to [`POLL`].
const PAUSE_MIN: Duration = Duration::from_micros(50);

/// An event of a running process.
pub enum Event<'a> {
    Stdout(&'a [u8]),
    Stderr(&'a [u8]),
    /// The process has not ended yet. This recurs at least every `POLL`, so that the caller can check its limits.
    Running,
}

/// A process that leads its own process group.
pub struct Process {
    child: Child,
    input: Vec<u8>,
    grace: Duration,
    awaits_stdout: bool,
}

impl Process {
    /// Starts a command, which reads `input` if its standard input is a pipe. The command is consumed, because it holds
    /// copies of the child's files.
    ///
    /// # Errors
    /// A program that cannot be started.
    pub fn spawn(mut command: Command, input: Vec<u8>) -> io::Result<Process> {
        Ok(Process {
            child: command.process_group(0).spawn()?,
            input,
            grace: Duration::ZERO,
            awaits_stdout: false,
        })
    }

    /// Like [`Process::spawn`], but standard output is merged into standard error.
    ///
    /// # Errors
    /// See [`Process::spawn`].
    pub(crate) fn spawn_merged(mut command: Command, input: Vec<u8>) -> io::Result<Process> {
        let (reader, writer) = io::pipe()?;
        command.stdout(writer.try_clone()?).stderr(writer);
        let mut process = Process::spawn(command, input)?;
        process.child.stderr = Some(OwnedFd::from(reader).into());
        Ok(process)
    }

    /// Gives the group this long to exit after SIGTERM, before it is killed.
    pub fn with_grace(self, grace: Duration) -> Process {
        Process { grace, ..self }
    }

    /// Counts the process as running until its standard output is closed, so that no output is lost.
    pub(crate) fn awaiting_stdout(self) -> Process {
        Process {
            awaits_stdout: true,
            ..self
        }
    }

    /// Waits for the process to end, and passes each event to `handle`.
    ///
    /// # Errors
    /// The first error of `handle` or of the system, after which the group is terminated.
    pub fn wait<E: From<io::Error>>(
        mut self,
        mut handle: impl FnMut(Event<'_>) -> Result<(), E>,
    ) -> Result<ExitStatus, E> {
        let mut exit = None;
        let ended = self.follow(&mut exit, &mut handle);
        // The id of a reaped leader may be reused, unless a member of its group still runs.
        if ended.is_err() && (exit.is_none() || self.awaits_stdout) {
            self.terminate(|| drop(handle(Event::Running)));
        }
        ended
    }

    /// Passes events to `handle` until the process has exited and its output is read; records the exit in
    /// `exit`.
    fn follow<E: From<io::Error>>(
        &mut self,
        exit: &mut Option<(ExitStatus, Instant)>,
        handle: &mut impl FnMut(Event<'_>) -> Result<(), E>,
    ) -> Result<ExitStatus, E> {
        let mut pipes = Pipes::new(&mut self.child, std::mem::take(&mut self.input))?;
        let mut pause = PAUSE_MIN;
        loop {
            // A descendant, such as ssh's ControlPersist, can keep the pipes open for hours, so they are read
            // only briefly after the exit.
            let mut has_lingered = exit.is_some_and(|(_, at)| at.elapsed() >= LINGER);
            // Without an open pipe there is nothing to wait on, so the exit is polled.
            if pipes.are_closed() && exit.is_none() {
                thread::sleep(pause);
                pause = (pause * 2).min(POLL);
            }

            match pipes.next(if pipes.are_closed() { Duration::ZERO } else { POLL })? {
                Event::Running => {}
                output => {
                    // Standard output is not cut off while it still arrives.
                    has_lingered &= !matches!(output, Event::Stdout(_));
                    handle(output)?;
                }
            }

            if exit.is_none() {
                *exit = self.child.try_wait()?.map(|status| (status, Instant::now()));
            }
            // `Event::Running` lets the caller check its limits, and end the wait with an error.
            match *exit {
                Some(_) if self.awaits_stdout && pipes.has_stdout() => handle(Event::Running)?,
                Some((status, _)) if pipes.are_closed() || has_lingered => return Ok(status),
                Some(_) => {}
                None => handle(Event::Running)?,
            }
        }
    }

    fn terminate(&mut self, mut meanwhile: impl FnMut()) {
        let group = Pid::from_child(&self.child);
        if !self.grace.is_zero() {
            let _ = kill_process_group(group, Signal::TERM);
            self.await_exit(self.grace, &mut meanwhile);
        }
        // The leader may have exited while other members still run, or may have left the group.
        let _ = kill_process_group(group, Signal::KILL);
        let _ = self.child.kill();
        self.await_exit(REAP_MAX, || {});
    }

    fn await_exit(&mut self, at_most: Duration, mut meanwhile: impl FnMut()) {
        let began = Instant::now();
        let mut pause = PAUSE_MIN;
        while matches!(self.child.try_wait(), Ok(None)) && began.elapsed() < at_most {
            meanwhile();
            thread::sleep(pause);
            pause = (pause * 2).min(POLL);
        }
    }
}

/// Appends `bytes`, and keeps only the last `bytes_max` of the whole.
pub fn keep_end(kept: &mut Vec<u8>, bytes: &[u8], bytes_max: usize) {
    kept.extend_from_slice(bytes);
    kept.drain(..kept.len().saturating_sub(bytes_max));
}
