//! Runs the binary under test in a fixed environment, to its end or while the test does something else.
//!
//! The caller's environment is hidden except for PATH, so a test means the same on every machine.

use std::fs::File;
use std::io::{Read, Seek};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tempfile::TempDir;

/// How long one command may take; a fetch that is tried four times, 3 s apart, is well below it.
const RUN_TIME_MAX: Duration = Duration::from_secs(180);
/// The polling interval while waiting for a command to end.
const LOOK: Duration = Duration::from_millis(2);
/// SIGKILL.
const KILL: i32 = 9;

/// The words that begin a line of the log; nothing else begins with one.
const LEVELS: [&str; 6] = ["DEBUG", "INFO", "WARN", "WARNING", "ERROR", "CRITICAL"];

/// A program with its own home directory, and the settings of its runs.
pub struct Runner {
    binary: PathBuf,
    home: TempDir,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
}

/// A run that has been started; it is killed when it is dropped.
pub struct Running {
    process: Process,
    outputs: [File; 2],
    begun: Instant,
    command: String,
}

/// A process that several threads may end; one that was waited for is never sent a signal, since its id may
/// have been reused.
#[derive(Clone)]
pub struct Process(Arc<Mutex<Child>>);

/// The result of a run.
#[derive(Debug)]
pub struct Output {
    /// The exit code; -1 when a signal ended it.
    pub status: i32,
    pub stdout: String,
    /// Without the line below.
    pub stderr: String,
    /// Whether it said that ZooKeeper takes long to answer, which a busy machine makes it do.
    pub has_waited: bool,
}

impl Runner {
    /// Returns a runner of a program that gives its runs no arguments.
    pub fn new(binary: impl Into<PathBuf>) -> Runner {
        let home = tempfile::Builder::new()
            .prefix("treekeeper-home-")
            .tempdir()
            .expect("a temporary directory");
        Runner {
            binary: binary.into(),
            home,
            arguments: Vec::new(),
            environment: Vec::new(),
        }
    }

    /// Puts more arguments before every command.
    pub fn with(mut self, arguments: &[&str]) -> Runner {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned());
        self.arguments.extend(arguments);
        self
    }

    /// Sets an environment variable for every run.
    pub fn with_environment(mut self, name: &str, value: &str) -> Runner {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Returns the home directory that runs see, for configuration files and trees to validate.
    pub fn home(&self) -> &Path {
        self.home.path()
    }

    /// Writes a file into the home directory and returns its path.
    pub fn file(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let file = self.home().join(name);
        std::fs::write(&file, text).expect("the home directory can be written to");
        let private = std::fs::Permissions::from_mode(0o600);
        std::fs::set_permissions(&file, private).expect("its own file can be changed");
        file
    }

    /// Returns a command that is ready to be spawned, for tests that read its output while it runs.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command
            .args(&self.arguments)
            .args(arguments)
            .current_dir(self.home())
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.home())
            .envs([
                ("LC_ALL", "C.UTF-8"),
                ("NO_COLOR", "1"),
                ("USER", "unknown"),
                ("COLUMNS", "100"),
                ("GIT_CONFIG_NOSYSTEM", "1"),
            ])
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Starts one command.
    pub fn start(&self, arguments: &[&str]) -> Running {
        self.start_in(self.home(), arguments)
    }

    /// Runs one command in another working directory to its end.
    pub fn run_in(&self, directory: &Path, arguments: &[&str]) -> Output {
        self.start_in(directory, arguments).finish()
    }

    fn start_in(&self, directory: &Path, arguments: &[&str]) -> Running {
        // Files, not pipes: children of a killed process would keep a pipe open.
        let outputs = [0, 1].map(|_| tempfile::tempfile().expect("a temporary file"));
        let [stdout, stderr] = [0, 1].map(|at: usize| outputs[at].try_clone().expect("a file can be shared"));
        let child = self
            .command(arguments)
            .current_dir(directory)
            .stdout(stdout)
            .stderr(stderr)
            .spawn()
            .unwrap_or_else(|error| panic!("{} cannot be started: {error}", self.binary.display()));
        Running {
            process: Process(Arc::new(Mutex::new(child))),
            outputs,
            begun: Instant::now(),
            command: arguments.join(" "),
        }
    }

    /// Runs one command to its end; one that takes too long is killed and fails the test.
    pub fn run(&self, arguments: &[&str]) -> Output {
        self.start(arguments).finish()
    }

    /// Runs a command that must succeed, and returns its standard output.
    pub fn stdout(&self, arguments: &[&str]) -> String {
        self.run(arguments).expect(0).stdout
    }
}

impl Running {
    /// Returns its process.
    pub fn process(&self) -> &Process {
        &self.process
    }

    /// Returns whether it has not ended yet.
    pub fn is_running(&self) -> bool {
        self.process.ended().is_none()
    }

    /// Returns how long ago it was started.
    pub fn age(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Returns what it has printed on standard error so far.
    pub fn messages(&self) -> String {
        // The position in the file is where the process writes next, and stays there.
        let mut bytes = vec![0; self.outputs[1].metadata().map_or(0, |file| file.len() as usize)];
        let read = self.outputs[1].read_at(&mut bytes, 0).unwrap_or(0);
        String::from_utf8_lossy(&bytes[..read]).into_owned()
    }

    /// Waits until it ends; one that takes too long is killed and fails the test.
    pub fn finish(mut self) -> Output {
        let status = self.wait(RUN_TIME_MAX).unwrap_or_else(|| {
            panic!(
                "`{}` didn't end within {} s",
                self.command,
                RUN_TIME_MAX.as_secs()
            )
        });
        self.output(status)
    }

    /// Waits until it ends; None if it has not by this time after its start.
    pub fn wait(&self, limit: Duration) -> Option<ExitStatus> {
        loop {
            match self.process.ended() {
                Some(status) => return Some(status),
                None if self.begun.elapsed() > limit => return None,
                None => std::thread::sleep(LOOK),
            }
        }
    }

    /// Returns the result of a run that ended with this status.
    pub fn output(&mut self, status: ExitStatus) -> Output {
        let [stdout, stderr] = self.outputs.each_mut().map(|file| {
            let bytes = content(file);
            match status.code() {
                Some(_) => String::from_utf8(bytes).expect("the program prints UTF-8"),
                // A killed process may have been in the middle of a character.
                None => String::from_utf8_lossy(&bytes).into_owned(),
            }
        });
        let is_of_waiting = |line: &&str| line.starts_with("waiting for ZooKeeper at ");
        let (waiting, others): (Vec<&str>, Vec<&str>) = stderr.split_inclusive('\n').partition(is_of_waiting);
        Output {
            status: status.code().unwrap_or(-1),
            has_waited: !waiting.is_empty(),
            stderr: others.concat(),
            stdout,
        }
    }

    /// Kills it as a power cut would.
    pub fn kill(self) {
        self.process.kill();
    }

    /// Sends a signal, such as `STOP` or `CONT`; it must be running.
    pub fn signal(&self, signal: &str) {
        assert!(self.process.signal(signal), "`{}` has ended", self.command);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.process.kill();
    }
}

impl Process {
    /// Kills it and waits for its end; false if it had already ended.
    pub fn kill(&self) -> bool {
        let mut child = self.lock();
        let is_running = matches!(child.try_wait(), Ok(None));
        let _ = child.kill();
        let status = child.wait();
        is_running && matches!(status, Ok(status) if status.signal() == Some(KILL))
    }

    /// Sends a signal, such as `STOP` or `CONT`; false if it had already ended.
    pub fn signal(&self, signal: &str) -> bool {
        let mut child = self.lock();
        let is_running = matches!(child.try_wait(), Ok(None));
        if is_running {
            let _ = kill()
                .args([format!("-{signal}"), child.id().to_string()])
                .stderr(Stdio::null())
                .status();
        }
        is_running
    }

    /// Returns its number.
    pub fn id(&self) -> u32 {
        self.lock().id()
    }

    /// Returns its exit status, if it has ended.
    pub fn ended(&self) -> Option<ExitStatus> {
        self.lock().try_wait().expect("a child can be waited for")
    }

    fn lock(&self) -> MutexGuard<'_, Child> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Output {
    /// Fails the test unless the exit code is this one.
    pub fn expect(self, status: i32) -> Output {
        assert_eq!(
            self.status, status,
            "stderr:\n{}\nstdout:\n{}",
            self.stderr, self.stdout
        );
        self
    }

    /// Returns the lines of the log: those of standard error that begin with a LEVEL word.
    pub fn log(&self) -> Vec<String> {
        let is_log = |line: &&str| {
            line.split_once(' ')
                .is_some_and(|(word, _)| LEVELS.contains(&word))
        };
        self.stderr.lines().filter(is_log).map(str::to_owned).collect()
    }
}

/// Returns the shell's `kill`, to which the caller adds arguments. Minimal systems have no program of that name.
pub fn kill() -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"kill "$@""#, "kill"]);
    shell
}

/// Returns what was written to a file that is shared with the process.
fn content(file: &mut File) -> Vec<u8> {
    let mut bytes = Vec::new();
    file.rewind()
        .and_then(|()| file.read_to_end(&mut bytes))
        .expect("a temporary file can be read");
    bytes
}
