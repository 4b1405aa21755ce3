//! Runs an operator's command in its own process group, with a deadline, and writes its output to a file.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_convergence::Failed;
use treekeeper_process::Process;
use treekeeper_process::program::{ProgramError, inherited};
use treekeeper_secrets::SecretNames;

use super::leftover;
use super::output::{OUTPUT, Output};

/// How long a command may take to exit after it was asked to terminate.
pub(crate) const GRACE: Duration = Duration::from_secs(10);
/// The environment variables that commands inherit from the agent.
const PASSED: [&str; 3] = ["PATH", "HOME", "LANG"];

/// A command to run.
#[derive(Clone, Debug)]
pub struct CommandSpec {
    /// The program and its arguments; no shell.
    pub words: Vec<String>,
    /// The command's standard input.
    pub input: Vec<u8>,
    pub variables: Vec<(&'static str, String)>,
    pub timeout: Duration,
    /// How long the command may take to exit after it was asked to terminate.
    pub grace: Duration,
    /// Names of secrets besides the built-in ones.
    pub secret_names: SecretNames,
    /// Whether the host's files come from decrypted data, so that the output stays in the log.
    pub is_secret: bool,
}

impl CommandSpec {
    /// Returns a copy that runs another program.
    pub fn with(&self, words: &[String]) -> CommandSpec {
        CommandSpec {
            words: words.to_vec(),
            ..self.clone()
        }
    }
}

/// Runs a command to completion in `directory`; when `cancel` is cancelled, the command is asked to terminate.
///
/// # Errors
/// A program that can't be started, a non-zero exit code, a signal, a deadline.
pub fn run(spec: &CommandSpec, directory: &Path, cancel: &CancellationToken) -> Result<(), Failed> {
    let Some((program, arguments)) = spec.words.split_first() else {
        return Ok(());
    };

    let unwritable = |error| Failed::new(format!("cannot write {OUTPUT}: {error}"));
    let output = Output::open(directory).map_err(unwritable)?;
    let [out, errors] = output.handles().map_err(unwritable)?;
    // The command records its process in `directory`, so that an agent can find it again after a crash.
    let mut command = leftover::noted(program);
    command
        .args(arguments)
        .env_clear()
        .envs(inherited(&PASSED))
        .envs(spec.variables.iter().map(|(name, value)| (*name, value)))
        .current_dir(directory)
        .stdin(Stdio::piped())
        .stdout(out)
        .stderr(errors);
    let process = Process::spawn(command, spec.input.clone())
        .map_err(|error| Failed::new(format!("{program} {}", ProgramError::NotStarted(error))))?;

    let started = Instant::now();
    // While the command runs, limit the disk space of its log, and check for cancellation and the deadline.
    let ended = process.with_grace(spec.grace).wait(|_| {
        output.trim();
        ProgramError::check_limits(cancel, started, spec.timeout)
    });

    let is_done = ended.as_ref().is_ok_and(ExitStatus::success);
    let tail = if is_done {
        String::new()
    } else {
        output.tail(&spec.secret_names)
    };
    // Trimming leaves zeros at the start of the log, so it is rewritten with only its last lines.
    output.compact();
    leftover::forget(directory);

    let message = match ended {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => format!("{program} exited with code {code}"),
            (None, signal) => format!("{program} was killed by signal {}", signal.unwrap_or_default()),
        },
        Err(why) => format!("{program} {why}"),
    };
    if spec.is_secret && !tail.is_empty() {
        let log = directory.join(OUTPUT);
        return Err(Failed::new(format!(
            "{message}; the output may contain decrypted data, so it is stored only in {} on the host",
            log.display()
        )));
    }
    Err(Failed { message, tail })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt;
    use std::process::Command;

    use super::*;

    /// Runs a script, and returns how it ended and all of its output.
    fn ran(script: &str, timeout: Duration, cancel: &CancellationToken) -> (Result<(), Failed>, String) {
        let place = tempfile::tempdir().unwrap();
        let spec = CommandSpec {
            words: ["/bin/sh", "-c", script].map(str::to_owned).to_vec(),
            input: b"{\"version\":1}".to_vec(),
            variables: vec![("TREEKEEPER_VERSION", "1".to_owned())],
            timeout,
            grace: Duration::from_millis(200),
            secret_names: SecretNames::default(),
            is_secret: false,
        };
        let result = run(&spec, place.path(), cancel);
        let output = fs::read_to_string(place.path().join(OUTPUT)).unwrap();
        (result, output)
    }

    const LONG: Duration = Duration::from_secs(60);
    const SHORT: Duration = Duration::from_millis(100);

    fn message(script: &str, timeout: Duration) -> String {
        let failed = ran(script, timeout, &CancellationToken::new()).0.unwrap_err();
        format!("{}: {}", failed.message, failed.tail)
    }

    #[test]
    fn command_receives_stdin_and_a_minimal_environment() {
        let (result, output) = ran(
            "cat; env | grep -v -e ^PWD -e ^SHLVL -e ^_= -e ^PATH -e ^HOME -e ^LANG -e ^OLDPWD",
            LONG,
            &CancellationToken::new(),
        );
        assert_eq!(result, Ok(()));
        assert_eq!(output, "{\"version\":1}TREEKEEPER_VERSION=1\n");
    }

    #[test]
    fn command_failure_reports_the_exit_status_and_output() {
        assert_eq!(
            message("echo disk full >&2; exit 3", LONG),
            "/bin/sh exited with code 3: disk full"
        );
        assert_eq!(message("kill -9 $$", LONG), "/bin/sh was killed by signal 9: ");
    }

    #[test]
    fn output_is_masked_before_it_is_truncated() {
        let key = "echo '-----BEGIN PRIVATE KEY-----'; yes hunter2hunter2 | head -n 900; echo '-----END PRIVATE KEY-----'";
        let long = "printf password=; yes hunter2 | head -n 300000 | tr -d '\\n'; echo";
        for script in [key, long] {
            let said = message(&format!("{script}; echo the end; exit 1"), LONG);
            assert!(said.ends_with("the end") && !said.contains("hunter2"), "{said}");
        }
    }

    /// Returns whether a process is there and no zombie.
    fn lives(id: &str) -> bool {
        treekeeper_process::system::pid(id)
            .and_then(treekeeper_process::system::Process::find)
            .is_some()
    }

    #[test]
    fn timeout_kills_the_command_and_its_children() {
        // Both ignore the request to end.
        let script = "trap '' TERM; sleep 600 & echo $!; sleep 600";
        let said = message(script, SHORT);
        let (message, child) = said.split_once(": ").unwrap();
        assert_eq!(message, "/bin/sh timed out after 0 s");
        treekeeper_testkit::waiting::wait("the end of the child", || !lives(child));
        let cancel = CancellationToken::new();
        cancel.cancel();
        let (result, _) = ran("sleep 600", LONG, &cancel);
        assert_eq!(result.unwrap_err().message, "/bin/sh was interrupted");
    }

    #[test]
    fn background_process_survives_a_successful_command() {
        let (result, output) = ran("sleep 600 & echo $!", LONG, &CancellationToken::new());
        assert_eq!(result, Ok(()));
        assert!(lives(&output), "it is a daemon that was deployed");
        let ended = Command::new("sh")
            .args(["-c", &format!("kill {}", output.trim())])
            .status();
        assert!(ended.unwrap().success());
    }

    #[test]
    fn large_command_output_uses_bounded_disk_space() {
        let place = tempfile::tempdir().unwrap();
        let script = "head -c 200000000 /dev/zero; echo; echo the end; exit 1";
        let spec = CommandSpec {
            words: ["/bin/sh", "-c", script].map(str::to_owned).to_vec(),
            input: Vec::new(),
            variables: Vec::new(),
            timeout: LONG,
            grace: LONG,
            secret_names: SecretNames::default(),
            is_secret: false,
        };
        let failed = run(&spec, place.path(), &CancellationToken::new()).unwrap_err();
        assert!(failed.tail.ends_with("the end"), "{failed:?}");
        let output = fs::metadata(place.path().join(OUTPUT)).unwrap();
        let used = output.blocks() * 512;
        assert!(used <= 2 << 20, "{used}");
        assert_eq!(fs::read(place.path().join(OUTPUT)).unwrap(), b"the end\n");
    }
}
