//! Runs one git process under limits, with a fixed environment, in its own process group.
//!
//! This module knows nothing of mirrors and commits.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use treekeeper_process::progress::NOTE;
use treekeeper_process::{Event, Process, keep_end};

use super::error::{GitError, Limit};
use super::halt::Halt;
use super::holder;
use super::options::GitOptions;
use super::text::useful_lines;
use super::url::{GitUrl, Transport};

/// An absolute path, so that the standard library can spawn it without a fork, which would copy the page
/// tables of a process that may hold a million znodes. Every Unix has a shell there.
const SHELL: &str = "/bin/sh";

/// Settings of every git process, which override the user's configuration.
const SETTINGS: &[&str] = &[
    "protocol.allow=never",
    "protocol.ssh.allow=always",
    "protocol.https.allow=always",
    "core.hooksPath=/dev/null",
    "core.fsmonitor=false",
    "transfer.fsckObjects=true",
    "fetch.fsckObjects=true",
    "fetch.recurseSubmodules=false",
    "submodule.recurse=false",
    "http.sslVersion=tlsv1.2",
    // A git whose treekeeper was killed gives up by itself.
    "http.lowSpeedLimit=1",
    "http.lowSpeedTime=60",
    "gc.auto=0",
    "maintenance.auto=false",
    // Every fetched pack stays a pack, so the file size limit bounds the bytes that one fetch can write.
    "fetch.unpackLimit=1",
    // These three bound git's memory: pack windows, and the stacks and arenas of threads.
    "core.packedGitLimit=512m",
    "core.packedGitWindowSize=64m",
    "pack.threads=4",
];
/// How much of standard error is kept, in bytes.
const STDERR_BYTES_MAX: usize = 64 << 10;
/// The delay before an unresponsive remote is reported to the user.
const MENTIONED_AFTER: Duration = Duration::from_millis(1_500);

/// The standard input of a git process.
pub(crate) enum Input {
    Empty,
    Bytes(Vec<u8>),
    /// Nothing, from the lock's own file: the lock is held as long as this git lives, even if treekeeper is
    /// killed.
    Lock(File),
}

/// One git process to run.
pub(crate) struct Invocation<'a> {
    /// `None` for no repository at all, not even one around the working directory.
    pub repository: Option<&'a Path>,
    /// The command and its arguments.
    pub arguments: Vec<OsString>,
    pub input: Input,
    /// A deadline that applies if it is earlier than the process's own limit.
    pub deadline: Option<Instant>,
    /// Whether the process contacts the remote.
    pub access: RemoteAccess,
    pub stdout_bytes_max: u64,
}

/// Whether a git process contacts the remote.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RemoteAccess {
    /// The process works locally.
    Local,
    /// The process contacts the remote, which may be silent for this long; `None` is unlimited.
    Remote(Option<Duration>),
}

/// The result of a git process that no limit stopped.
pub(crate) struct Finished {
    pub status: ExitStatus,
    /// The last useful lines of its standard error, escaped and masked.
    pub complaint: String,
}

/// Runs git processes for one repository.
#[derive(Clone, Debug)]
pub(crate) struct Runner {
    options: GitOptions,
    /// Set once the server has answered with a redirect.
    is_redirected: OnceLock<()>,
}

impl Runner {
    /// Returns a runner for the repository at `url`.
    pub(crate) fn new(options: &GitOptions) -> Runner {
        Runner {
            options: options.clone(),
            is_redirected: OnceLock::new(),
        }
    }

    /// Runs git and streams its output to `sink`.
    ///
    /// A failed process is not an error here: its status is in the result.
    pub(crate) fn run(
        &self,
        invocation: Invocation,
        sink: &mut dyn FnMut(&[u8]),
    ) -> Result<Finished, GitError> {
        let action = invocation
            .arguments
            .first()
            .map(|first| first.to_string_lossy().into_owned());
        let action = action.unwrap_or_default();

        let started = Instant::now();
        let own = self
            .options
            .limits
            .wall_max
            .filter(|wall| !wall.is_zero())
            .map(|wall| started + wall);
        let watch = Watch {
            started,
            deadline: own.into_iter().chain(invocation.deadline).min(),
            idle_max: match invocation.access {
                RemoteAccess::Local => None,
                RemoteAccess::Remote(silence_max) => silence_max,
            },
            stdout_bytes_max: invocation.stdout_bytes_max,
            halt: self.options.halt.clone(),
            // A wait for a remote on another machine is reported to the user.
            awaited: match (invocation.access, self.options.url.transport()) {
                (RemoteAccess::Local, _) | (_, Transport::Local) => None,
                (RemoteAccess::Remote(_), _) => Some(self.options.url.clone()),
            },
        };

        let mut command = self.command(&invocation);
        let input = match invocation.input {
            Input::Empty => Vec::new(),
            Input::Bytes(bytes) => {
                command.stdin(Stdio::piped());
                bytes
            }
            // Git inherits the locked file, so the mirror stays locked for as long as git runs.
            Input::Lock(file) => {
                command.stdin(file);
                Vec::new()
            }
        };
        let process = Process::spawn(command, input).map_err(|source| GitError::Process { source })?;

        let mut stderr = Vec::new();
        let status = watch
            .follow(process, sink, &mut stderr)
            .map_err(|stop| match stop {
                Stop::Limit(limit) => self.exceeded(action.clone(), limit, started),
                Stop::Failed(source) => GitError::Process { source },
                Stop::Halted => GitError::Interrupted,
            })?;
        tracing::trace!("git {action} ({:.1?})", started.elapsed());

        // The shell that sets the limits exits with 127 if it cannot find git.
        if status.code() == Some(127) {
            return Err(GitError::GitMissing);
        }
        match exceeded_limit(status, &stderr) {
            // A failure is attributed to a limit only if we have set that limit.
            Some(limit) if self.allowed(limit).is_some() => Err(self.exceeded(action, limit, started)),
            _ => Ok(Finished {
                status,
                complaint: useful_lines(&stderr),
            }),
        }
    }

    /// Makes git follow redirects from now on; returns false if it does already.
    pub(super) fn follow_redirects(&self) -> bool {
        self.is_redirected.set(()).is_ok()
    }

    /// Returns a shell that sets the limits and execs git: setting them otherwise would need unsafe code.
    fn command(&self, invocation: &Invocation) -> Command {
        let mut command = Command::new(SHELL);
        command.arg("-c").arg(self.limits_script()).arg("sh");
        command
            .arg("--git-dir")
            .arg(invocation.repository.unwrap_or(Path::new("/dev/null")));
        for setting in SETTINGS {
            command.args(["-c", setting]);
        }

        // Redirects are off at first, because git would send the Authorization header to their target.
        let follows = if self.is_redirected.get().is_some() {
            "initial"
        } else {
            "false"
        };
        command.args(["-c", &format!("http.followRedirects={follows}")]);
        let is_local = self.options.url.transport() == Transport::Local;
        if is_local {
            command.args(["-c", "protocol.file.allow=always"]);
        }
        if matches!(invocation.access, RemoteAccess::Remote(_)) {
            // A huge file is checked in pieces, not in memory. This is set only here, because other commands would
            // treat such a file as binary.
            command.args(["-c", "core.bigFileThreshold=16m"]);
        }
        command.args(&invocation.arguments);

        command.env_clear();
        command.envs(self.options.environment.passed());
        // Each thread may reserve an arena, and on a machine with many cores they would fill the address
        // space.
        command.env("MALLOC_ARENA_MAX", "2");
        command
            .env("LC_ALL", "C")
            .env("GIT_TERMINAL_PROMPT", "0")
            .env("GIT_NO_REPLACE_OBJECTS", "1")
            // A mirror has our own configuration file, which names no other format.
            .env("GIT_DEFAULT_REF_FORMAT", "files")
            .env(holder::OWNER, holder::owner());
        // A fetch that saw the borrowed objects would leave them out of the mirror.
        let may_borrow = self.options.is_temporary || matches!(invocation.access, RemoteAccess::Local);
        if may_borrow && !self.options.borrowed_objects.is_empty() {
            command.env(
                "GIT_ALTERNATE_OBJECT_DIRECTORIES",
                directory_list(&self.options.borrowed_objects),
            );
        }
        // Takes precedence over any `protocol.*.allow` in the user's configuration.
        command.env(
            "GIT_ALLOW_PROTOCOL",
            if is_local { "ssh:https:file" } else { "ssh:https" },
        );
        command.envs(
            self.options
                .url
                .variables(&self.options.environment, self.is_redirected.get().is_some()),
        );

        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Returns the script that sets the limits. It ignores failures: the limit was lower already, or the
    /// system doesn't know it.
    fn limits_script(&self) -> String {
        let limits = &self.options.limits;
        let mut script = String::new();
        let mut set = |option: &str, value: Option<u64>| {
            if let Some(value) = value.filter(|value| *value > 0) {
                let _ = write!(script, "ulimit {option} {value} 2>/dev/null || :; ");
            }
        };

        // Not `-v`: credential helpers inherit it, and runtimes such as .NET reserve far more than they use.
        set("-d", limits.memory_bytes_max.map(|bytes| bytes.div_ceil(1024)));
        // POSIX counts blocks of 512 bytes.
        set("-f", limits.file_bytes_max.map(|bytes| bytes.div_ceil(512)));
        set("-n", limits.open_files_max);
        // The soft CPU limit sends SIGXCPU, which identifies the cause, before the hard limit sends SIGKILL.
        set("-S -t", limits.cpu_seconds_max);
        set(
            "-H -t",
            limits
                .cpu_seconds_max
                .filter(|seconds| *seconds > 0)
                .map(|seconds| seconds + 5),
        );

        // Without the signal, git gets and reports the write error.
        script.push_str("trap '' XFSZ 2>/dev/null; exec git \"$@\"");
        script
    }

    /// Returns the value of a limit as text.
    fn allowed(&self, limit: Limit) -> Option<String> {
        let limits = &self.options.limits;
        let bytes = |value: Option<u64>| {
            value
                .filter(|value| *value > 0)
                .map(|value| format!("{value} bytes"))
        };
        match limit {
            Limit::Wall => limits.wall_max.map(|wall| format!("{wall:?}")),
            Limit::Idle => limits.idle_max.map(|idle| format!("{idle:?}")),
            Limit::Cpu => limits
                .cpu_seconds_max
                .filter(|value| *value > 0)
                .map(|value| format!("{value} s")),
            Limit::AddressSpace => bytes(limits.memory_bytes_max),
            Limit::FileSize => bytes(limits.file_bytes_max),
            Limit::Output => None,
        }
    }

    fn exceeded(&self, action: String, limit: Limit, started: Instant) -> GitError {
        let allowed = match limit {
            // The deadline of the complete fetch may have come first.
            Limit::Wall => Some(format!("{:.1} s", started.elapsed().as_secs_f64())),
            _ => self.allowed(limit),
        };
        let allowed = allowed.unwrap_or_else(|| "the expected size".to_owned());
        GitError::LimitExceeded {
            action,
            limit,
            allowed,
        }
    }

    /// Returns whether the environment determines how ssh is started.
    pub(crate) fn names_ssh(&self) -> bool {
        ["GIT_SSH", "GIT_SSH_COMMAND", "SSH_ASKPASS"]
            .iter()
            .any(|name| self.options.environment.get(name).is_some())
    }

    /// Makes ssh fail instead of prompting: git runs in the background, where a prompt on the terminal would
    /// stop it.
    pub(crate) fn set_ssh_batch_mode(&mut self) {
        self.options.environment.set(
            "GIT_SSH_COMMAND",
            "ssh -o BatchMode=yes -o ConnectTimeout=60 -o ServerAliveInterval=20",
        );
    }
}

/// Returns directories as git reads them from a variable. The quotes protect a colon in a name.
fn directory_list(directories: &[PathBuf]) -> String {
    let quoted = directories.iter().map(|directory| {
        let escaped = directory
            .to_string_lossy()
            .replace('\\', "\\\\")
            .replace('"', "\\\"");
        format!("\"{escaped}\"")
    });
    Vec::from_iter(quoted).join(":")
}

/// Why a process is to be killed.
enum Stop {
    Halted,
    Limit(Limit),
    Failed(std::io::Error),
}

impl From<std::io::Error> for Stop {
    fn from(error: std::io::Error) -> Stop {
        Stop::Failed(error)
    }
}

/// The limits of a running process.
struct Watch {
    started: Instant,
    deadline: Option<Instant>,
    idle_max: Option<Duration>,
    stdout_bytes_max: u64,
    halt: Halt,
    /// The remote, if it is on another machine: a wait for it is reported to the user.
    awaited: Option<GitUrl>,
}

impl Watch {
    /// Tells the user, once, that the remote has not responded yet.
    fn mention(&mut self) {
        if let Some(url) = self.awaited.take() {
            let whole = self
                .deadline
                .map(|deadline| deadline.saturating_duration_since(self.started));
            let limit = self.idle_max.into_iter().chain(whole).min();
            let limit = limit.map_or_else(String::new, |limit| {
                format!("; timeout {:.0} s", limit.as_secs_f64().max(1.0))
            });
            tracing::info!(target: NOTE, "waiting for {url} to respond{limit}");
        }
    }

    /// Takes the output of the process until it ends, or returns why it was killed.
    fn follow(
        mut self,
        process: Process,
        sink: &mut dyn FnMut(&[u8]),
        stderr: &mut Vec<u8>,
    ) -> Result<ExitStatus, Stop> {
        let mut printed = 0;
        let mut last_output = Instant::now();
        process.wait(|event| {
            match event {
                Event::Stdout(bytes) => {
                    printed += bytes.len() as u64;
                    if printed > self.stdout_bytes_max {
                        return Err(Stop::Limit(Limit::Output));
                    }
                    sink(bytes);
                }
                Event::Stderr(bytes) => keep_end(stderr, bytes, STDERR_BYTES_MAX),
                Event::Running => return self.check(last_output.elapsed()),
            }
            self.awaited = None;
            last_output = Instant::now();
            Ok(())
        })
    }

    /// Checks the limits of a process that has printed nothing for this long.
    fn check(&mut self, silence: Duration) -> Result<(), Stop> {
        if self.halt.is_halted() {
            return Err(Stop::Halted);
        }
        if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Err(Stop::Limit(Limit::Wall));
        }
        if self.idle_max.is_some_and(|idle| silence >= idle) {
            return Err(Stop::Limit(Limit::Idle));
        }
        if silence >= MENTIONED_AFTER {
            self.mention();
        }
        Ok(())
    }
}

/// Returns the limit that a failed process, or one of its children, ran into.
fn exceeded_limit(status: ExitStatus, stderr: &[u8]) -> Option<Limit> {
    if status.success() {
        return None;
    }

    let text = String::from_utf8_lossy(stderr);
    // The remote's messages prove nothing about this machine.
    let mentions = |words: &[&str]| {
        text.split(['\n', '\r'])
            .filter(|line| !line.starts_with("remote:"))
            .any(|line| words.iter().any(|word| line.contains(word)))
    };

    match status.signal() {
        // SIGXCPU and SIGXFSZ.
        Some(24) => Some(Limit::Cpu),
        Some(25) => Some(Limit::FileSize),
        _ if mentions(&["died of signal 24"]) => Some(Limit::Cpu),
        _ if mentions(&["died of signal 25", "File too large"]) => Some(Limit::FileSize),
        _ if mentions(&[
            // This matches both "Out" and "out".
            "ut of memory",
            "Cannot allocate memory",
            "error while loading shared libraries",
        ]) =>
        {
            Some(Limit::AddressSpace)
        }
        _ => None,
    }
}
