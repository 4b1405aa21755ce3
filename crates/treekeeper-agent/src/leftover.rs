//! Records the running command, so that the next agent can terminate it. A command outlives a killed agent, and two
//! concurrent deploys are worse than one that restarts.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::{Signal, kill_process_group};
use treekeeper_process::system::{PRINT_PROCESS, Process};

/// The file that identifies the command's process.
const FILE: &str = "command";
const POLL: Duration = Duration::from_millis(50);

/// Returns a command that records its process in its working directory; no shell interprets its arguments.
pub(crate) fn noted(program: &str) -> Command {
    // The command starts only if the agent is still alive after the record is written, so it never runs unrecorded.
    let script = format!("{PRINT_PROCESS} >{FILE} && kill -0 \"$0\" && exec \"$@\"");
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", &script])
        .arg(std::process::id().to_string())
        .arg(program);
    command
}

/// Removes the record of a command that has exited.
pub(crate) fn forget(directory: &Path) {
    let _ = fs::remove_file(directory.join(FILE));
}

/// Terminates the command that a killed agent left running, with its child processes; returns whether there was one.
pub(crate) fn end(directory: &Path, grace: Duration) -> bool {
    let text = fs::read_to_string(directory.join(FILE)).unwrap_or_default();
    forget(directory);
    let Some(left) = Process::parse(&text).filter(Process::lives) else {
        return false;
    };
    let group = left.id;
    let _ = kill_process_group(group, Signal::TERM);
    let asked = Instant::now();
    while left.lives() && asked.elapsed() < grace {
        std::thread::sleep(POLL);
    }
    let _ = kill_process_group(group, Signal::KILL);
    true
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;

    use treekeeper_testkit::waiting::wait;

    use super::*;

    #[test]
    fn leftover_command_of_a_killed_agent_is_terminated_once() {
        let place = tempfile::tempdir().unwrap();
        let noted = place.path().join(FILE);
        let mut command = noted_in(place.path(), "sleep");
        let mut child = command.arg("600").spawn().unwrap();
        wait("the note", || {
            fs::read_to_string(&noted).is_ok_and(|text| text.ends_with('\n'))
        });
        // Its parent lives, and has to notice.
        let waiting = std::thread::spawn(move || child.wait());
        assert!(end(place.path(), Duration::from_secs(60)));
        assert!(!waiting.join().unwrap().unwrap().success());
        assert!(!end(place.path(), Duration::ZERO));
        // Another process with its number is left alone.
        fs::write(&noted, format!("{} S earlier", std::process::id())).unwrap();
        assert!(!end(place.path(), Duration::ZERO));
    }

    fn noted_in(directory: &Path, program: &str) -> Command {
        let mut command = noted(program);
        command.current_dir(directory).process_group(0);
        command
    }
}
