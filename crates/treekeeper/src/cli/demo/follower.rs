//! The demo's daemon, which runs in the background. The story shows selected lines of its output.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use treekeeper_model::Problem;

use crate::cli::interrupt::{Interrupted, Interrupts};

/// How long the story waits for a line from the daemon.
const TIME_MAX: Duration = Duration::from_secs(60);
/// How often the daemon is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long the daemon may take to shut down.
const ENDING_MAX: Duration = Duration::from_secs(12);

/// A running daemon; it is stopped when this is dropped.
pub struct DemoDaemon {
    child: Child,
    lines: Receiver<String>,
}

impl DemoDaemon {
    /// Starts the daemon.
    ///
    /// # Errors
    /// A program that can't be started.
    pub fn start(mut command: Command) -> Result<DemoDaemon, Problem> {
        let cannot = |error: std::io::Error| Problem::error(format!("cannot start the daemon: {error}"));
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(cannot)?;
        let stderr = child.stderr.take();
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            if let Some(stderr) = stderr {
                pass_on(stderr, &sender);
            }
        });
        Ok(DemoDaemon { child, lines })
    }

    /// Waits for an output line that contains `words`, and returns it; `None` if the daemon exits or the wait times
    /// out.
    ///
    /// # Errors
    /// A signal.
    pub fn line_with(&self, words: &str, interrupts: &Interrupts) -> Result<Option<String>, Interrupted> {
        let begun = Instant::now();
        while begun.elapsed() < TIME_MAX {
            match self.lines.try_recv() {
                Ok(line) if line.contains(words) => return Ok(Some(line)),
                Ok(_) => {}
                Err(TryRecvError::Empty) => interrupts.pause(POLL_INTERVAL)?,
                Err(TryRecvError::Disconnected) => return Ok(None),
            }
        }
        Ok(None)
    }
}

/// Forwards the lines of a stream. Invalid UTF-8 is never output of ours.
fn pass_on(stream: impl Read, sender: &mpsc::Sender<String>) {
    for line in BufReader::new(stream).lines().map_while(Result::ok) {
        let _ = sender.send(line);
    }
}

impl Drop for DemoDaemon {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.child), Signal::TERM);
        let begun = Instant::now();
        while matches!(self.child.try_wait(), Ok(None)) && begun.elapsed() < ENDING_MAX {
            std::thread::sleep(POLL_INTERVAL);
        }
        // This has no effect on a process that has exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
