//! The pipes of one child process, read and written by one thread that never blocks longer than allowed.
//!
//! This module enforces no limits: the caller decides whether to wait for another event.

use std::io::{self, ErrorKind, Read, Write};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{Errno, ioctl_fionbio};

use super::Event;
use crate::system::enlarge_pipe;

/// Bytes per read.
const BUFFER_BYTES: usize = 256 << 10;

/// The pipes to a child that are still open.
#[derive(Debug)]
pub(super) struct Pipes {
    stdin: Option<ChildStdin>,
    stdout: Option<ChildStdout>,
    stderr: Option<ChildStderr>,
    /// The child's input; `written` bytes of it are written.
    input: Vec<u8>,
    written: usize,
    buffer: Vec<u8>,
}

impl Pipes {
    /// Takes the pipes of `child`, which reads `input` if its standard input is a pipe.
    ///
    /// # Errors
    /// A pipe that can't be made non-blocking.
    pub(super) fn new(child: &mut Child, input: Vec<u8>) -> io::Result<Pipes> {
        let mut stdin = child.stdin.take();
        if input.is_empty() {
            // Close the pipe, so that the child sees the end of its input.
            stdin = None;
        }
        let pipes = Pipes {
            stdin,
            stdout: child.stdout.take(),
            stderr: child.stderr.take(),
            input,
            written: 0,
            buffer: vec![0; BUFFER_BYTES],
        };

        pipes.stdout.iter().for_each(enlarge_pipe);

        // Make our ends of the pipes non-blocking. The child's ends stay blocking.
        if let Some(pipe) = &pipes.stdin {
            ioctl_fionbio(pipe, true)?;
        }
        if let Some(pipe) = &pipes.stdout {
            ioctl_fionbio(pipe, true)?;
        }
        if let Some(pipe) = &pipes.stderr {
            ioctl_fionbio(pipe, true)?;
        }
        Ok(pipes)
    }

    /// Returns whether the child can print nothing more.
    pub(super) fn are_closed(&self) -> bool {
        self.stdout.is_none() && self.stderr.is_none()
    }

    /// Returns whether standard output is still open.
    pub(super) fn has_stdout(&self) -> bool {
        self.stdout.is_some()
    }

    /// Returns the next output within `timeout`, or else [`Event::Running`].
    ///
    /// # Errors
    /// The system can't wait for the pipes.
    pub(super) fn next(&mut self, timeout: Duration) -> io::Result<Event<'_>> {
        let [out, err, into] = self.ready(timeout)?;
        if out {
            return Ok(match read(&mut self.stdout, &mut self.buffer) {
                Some(length) => Event::Stdout(&self.buffer[..length]),
                None => Event::Running,
            });
        }
        if err {
            return Ok(match read(&mut self.stderr, &mut self.buffer) {
                Some(length) => Event::Stderr(&self.buffer[..length]),
                None => Event::Running,
            });
        }
        if into {
            self.feed();
        }
        Ok(Event::Running)
    }

    /// Waits until a pipe is ready: standard output, standard error, standard input.
    fn ready(&self, timeout: Duration) -> io::Result<[bool; 3]> {
        let stdout = self.stdout.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN));
        let stderr = self.stderr.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN));
        let stdin = match &self.stdin {
            Some(pipe) if self.written < self.input.len() => Some(PollFd::new(pipe, PollFlags::OUT)),
            _ => None,
        };
        let are_open = [stdout.is_some(), stderr.is_some(), stdin.is_some()];
        let mut polled: Vec<_> = [stdout, stderr, stdin].into_iter().flatten().collect();

        let timeout = Timespec {
            tv_sec: timeout.as_secs() as _,
            tv_nsec: timeout.subsec_nanos() as _,
        };
        match poll(&mut polled, Some(&timeout)) {
            // Interrupted by a signal: the caller checks its deadline and calls again.
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }

        // Closed pipes and errors count as ready: the read or write reports them.
        let mut polled = polled.iter();
        Ok(are_open.map(|is_open| is_open && polled.next().is_some_and(|pipe| !pipe.revents().is_empty())))
    }

    /// Writes as much input as the child accepts now.
    fn feed(&mut self) {
        let Some(stdin) = &mut self.stdin else {
            return;
        };
        match stdin.write(&self.input[self.written..]) {
            Ok(length) => self.written += length,
            Err(error) if is_transient(&error) => {}
            // A child that stops reading has failed, and its status says so.
            Err(_) => self.written = self.input.len(),
        }
        if self.written == self.input.len() {
            self.stdin = None;
        }
    }
}

/// Reads from a ready pipe, and drops it at its end.
fn read(pipe: &mut Option<impl Read>, buffer: &mut [u8]) -> Option<usize> {
    match pipe.as_mut()?.read(buffer) {
        Ok(length) if length > 0 => Some(length),
        Err(error) if is_transient(&error) => None,
        _ => {
            *pipe = None;
            None
        }
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    fn pipes(script: &str, input: Vec<u8>) -> (Child, Pipes) {
        let mut child = Command::new("/bin/sh")
            .args(["-c", script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let pipes = Pipes::new(&mut child, input).unwrap();
        (child, pipes)
    }

    /// Follows a child to its end, and returns its standard output and standard error.
    fn all(script: &str, input: Vec<u8>) -> (Vec<u8>, Vec<u8>) {
        let (mut child, mut pipes) = pipes(script, input);
        let mut stdout = Vec::new();
        let mut stderr = Vec::new();
        while !pipes.are_closed() {
            match pipes.next(Duration::from_secs(60)).unwrap() {
                Event::Stdout(bytes) => stdout.extend_from_slice(bytes),
                Event::Stderr(bytes) => stderr.extend_from_slice(bytes),
                Event::Running => {}
            }
        }
        drop(pipes);
        child.wait().unwrap();
        (stdout, stderr)
    }

    #[test]
    fn data_larger_than_the_pipe_buffer_passes_through() {
        let input: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_be_bytes).collect();
        assert!(all("cat", input.clone()).0 == input);
        let (stdout, stderr) = all("tee /dev/stderr", input.clone());
        assert!(stdout == input && stderr == input);
    }

    #[test]
    fn output_is_read_from_a_child_that_closes_stdin() {
        let (stdout, _) = all("exec <&-; echo done", vec![b'x'; 1 << 20]);
        assert_eq!(stdout, b"done\n");
    }

    #[test]
    fn wait_for_output_times_out_while_the_child_is_running() {
        let (mut child, mut pipes) = pipes("read line", Vec::new());
        let event = pipes.next(Duration::ZERO).unwrap();
        assert!(matches!(event, Event::Running));
        child.kill().unwrap();
        child.wait().unwrap();
    }
}
