//! Runs programs that the operator's configuration names: no shell, a few environment variables, a deadline.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{env, io};

use rustix::fs::{Access, access};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::{Event, Process, keep_end, plaintext};

/// The environment variables that a program inherits; others may hold secrets.
const PASSED: [&str; 7] = ["PATH", "HOME", "USER", "LOGNAME", "LANG", "TZ", "TMPDIR"];
/// How much of the end of a program's standard error is kept.
const ERRORS_BYTES_MAX: usize = 4 << 10;

/// Why a program failed. Each message completes a sentence that begins with the program's name.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    #[error("cannot be started: {0}")]
    NotStarted(io::Error),
    #[error("could not be monitored: {0}")]
    Lost(#[from] io::Error),
    #[error("was interrupted")]
    Interrupted,
    #[error("failed with {status}")]
    Failed {
        status: ExitStatus,
        /// The last line of its standard error, which may be empty.
        last_line: String,
        /// The end of its captured output.
        output: String,
    },
    #[error("timed out after {} s", .0.as_secs())]
    TooLong(Duration),
    #[error("wrote more than {0} bytes")]
    TooMuch(usize),
}

impl ProgramError {
    /// Returns the error that ends a running program, once it is cancelled or its time is up.
    pub fn check_limits(
        cancel: &CancellationToken,
        started: Instant,
        timeout: Duration,
    ) -> Result<(), ProgramError> {
        if cancel.is_cancelled() {
            Err(ProgramError::Interrupted)
        } else if started.elapsed() >= timeout {
            Err(ProgramError::TooLong(timeout))
        } else {
            Ok(())
        }
    }

    /// Describes the failure of a program that saw decrypted data, without its output.
    pub fn without_output(&self, program: &str) -> String {
        match self {
            ProgramError::Failed { output, .. } if !output.trim().is_empty() => {
                plaintext::withhold(program, output);
                format!("{self}; {}", plaintext::WITHHELD)
            }
            _ => self.to_string(),
        }
    }
}

/// One run of a program. After `timeout`, the program and its child processes are killed.
pub struct Program<'a> {
    /// The program and its arguments; an empty command counts as a success.
    pub words: &'a [String],
    /// The standard input.
    pub input: &'a [u8],
    /// Environment variables besides the inherited ones.
    pub variables: &'a [(&'a str, &'a str)],
    pub timeout: Duration,
    pub output: Output,
}

/// The handling of a program's standard output.
#[derive(Clone, Copy)]
pub enum Output {
    Dropped,
    /// It is merged into standard error.
    WithErrors,
    /// It is the result, up to a limit. Standard error is dropped if the program has written any output.
    Returned {
        bytes_max: usize,
    },
}

impl Program<'_> {
    /// Runs the program on a thread of its own. Dropping the future kills the program.
    ///
    /// # Errors
    /// Any failure of the program.
    pub async fn run(self) -> Result<(), ProgramError> {
        let Some(process) = self.spawn().map_err(ProgramError::NotStarted)? else {
            return Ok(());
        };
        let Program { output, timeout, .. } = self;
        let (sender, ended) = oneshot::channel();
        let cancel = CancellationToken::new();
        let _supervisor = Supervisor {
            cancel: cancel.clone(),
            thread: Some(thread::spawn(move || {
                drop(sender.send(finish(process, output, timeout, &cancel)))
            })),
        };
        ended.await.unwrap_or(Err(ProgramError::Interrupted)).map(drop)
    }

    /// Runs the program on this thread, and returns its standard output.
    ///
    /// # Errors
    /// Any failure of the program.
    pub fn run_blocking(self) -> Result<Vec<u8>, ProgramError> {
        match self.spawn().map_err(ProgramError::NotStarted)? {
            Some(process) => finish(process, self.output, self.timeout, &CancellationToken::new()),
            None => Ok(Vec::new()),
        }
    }

    fn spawn(&self) -> io::Result<Option<Process>> {
        let Some((program, arguments)) = self.words.split_first() else {
            return Ok(None);
        };
        let mut command = Command::new(spawnable_path(program).as_deref().unwrap_or(Path::new(program)));
        command
            .arg0(program)
            .args(arguments)
            .env_clear()
            .envs(inherited(&PASSED))
            .envs(self.variables.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        let input = self.input.to_vec();
        Ok(Some(match self.output {
            Output::Dropped => Process::spawn(command, input)?,
            Output::WithErrors => Process::spawn_merged(command, input)?,
            Output::Returned { .. } => {
                command.stdout(Stdio::piped());
                Process::spawn(command, input)?.awaiting_stdout()
            }
        }))
    }
}

/// The thread that waits for a program. Dropping it kills the program before treekeeper can exit.
struct Supervisor {
    cancel: CancellationToken,
    thread: Option<JoinHandle<()>>,
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.cancel.cancel();
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Waits for a program and returns its standard output. A failure quotes standard error only if that output
/// is empty.
fn finish(
    process: Process,
    output: Output,
    timeout: Duration,
    cancel: &CancellationToken,
) -> Result<Vec<u8>, ProgramError> {
    let started = Instant::now();
    let mut written = Vec::new();
    let mut errors = Vec::new();
    let status = process.wait(|event| {
        match (event, output) {
            (Event::Stdout(bytes), Output::Returned { bytes_max })
                if written.len() + bytes.len() > bytes_max =>
            {
                return Err(ProgramError::TooMuch(bytes_max));
            }
            (Event::Stdout(bytes), _) => written.extend_from_slice(bytes),
            (Event::Stderr(bytes), _) => keep_end(&mut errors, bytes, ERRORS_BYTES_MAX),
            (Event::Running, _) => ProgramError::check_limits(cancel, started, timeout)?,
        }
        Ok(())
    })?;
    if status.success() {
        return Ok(written);
    }

    let output = String::from_utf8_lossy(if written.is_empty() { &errors } else { &[] });
    Err(ProgramError::Failed {
        status,
        last_line: output
            .trim_end()
            .lines()
            .next_back()
            .unwrap_or_default()
            .to_owned(),
        output: output.into_owned(),
    })
}

/// Returns those of the named environment variables that are set.
pub fn inherited<'a>(names: &[&'a str]) -> impl Iterator<Item = (&'a str, OsString)> {
    names.iter().filter_map(|name| Some((*name, env::var_os(name)?)))
}

/// Returns the path of a program that the kernel can start: with a bare name, Rust copies the whole daemon by `fork`.
///
/// A script without `#!` keeps its name, since only the search of PATH passes it to a shell.
fn spawnable_path(program: &str) -> Option<PathBuf> {
    let path = located(program, Path::new("."))?;
    let mut start = [0; 2];
    io::Read::read_exact(&mut std::fs::File::open(&path).ok()?, &mut start).ok()?;
    (matches!(&start, b"#!" | b"\x7fE") && path.is_absolute()).then_some(path)
}

/// Returns the program that the system would start in a directory.
pub fn located(program: &str, directory: &Path) -> Option<PathBuf> {
    let can_run = |path: &PathBuf| path.is_file() && access(path, Access::EXEC_OK).is_ok();
    if program.contains('/') {
        Some(directory.join(program)).filter(can_run)
    } else {
        let path = env::var_os("PATH").unwrap_or_else(|| "/bin:/usr/bin".into());
        env::split_paths(&path)
            .map(|place| place.join(program))
            .find(can_run)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended(script: &str, timeout: Duration) -> String {
        let words = ["/bin/sh", "-c", script].map(str::to_owned);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime can be built");
        let program = Program {
            words: &words,
            input: b"input",
            variables: &[],
            timeout,
            output: Output::Dropped,
        };
        match runtime.block_on(program.run()) {
            Ok(()) => "well".to_owned(),
            Err(ProgramError::Failed {
                status, last_line, ..
            }) => format!("{status}: {last_line}"),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn program_result_reports_success_failure_or_timeout() {
        let long = Duration::from_secs(60);
        assert_eq!(ended("test $(cat) = input", long), "well");
        assert_eq!(ended("true", long), "well");
        assert_eq!(ended("echo a >&2; echo b >&2; exit 3", long), "exit status: 3: b");
        // What it has started has its errors open, and is not waited for.
        assert_eq!(ended("sleep 5 & echo b >&2; exit 3", long), "exit status: 3: b");
        assert_eq!(
            ended("sleep 60", Duration::from_millis(50)),
            "timed out after 0 s"
        );
    }

    #[test]
    fn child_process_output_written_after_exit_is_returned() {
        let words = ["/bin/sh", "-c", "exec 3<&0; (sleep 1; cat) <&3 & printf 'late '"].map(str::to_owned);
        let program = Program {
            words: &words,
            input: b"input",
            variables: &[],
            timeout: Duration::from_secs(60),
            output: Output::Returned { bytes_max: 10 },
        };
        assert_eq!(program.run_blocking().ok(), Some(b"late input".to_vec()));
    }
}
