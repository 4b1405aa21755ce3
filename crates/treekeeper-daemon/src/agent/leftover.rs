//! Records the running command, so that the next agent can terminate it. A command outlives a killed agent, and two
//! concurrent deploys are worse than one that restarts.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};

/// The file that holds the `/proc` stat line of the command's process.
const FILE: &str = "command";
const POLL: Duration = Duration::from_millis(50);

/// A script that records its own process in [`FILE`], and then execs the command if the agent is still alive. So a
/// command never runs unrecorded, even if the agent is killed while starting it.
const NOTED: &str =
    "read -r stat </proc/self/stat && echo \"$stat\" >command && kill -0 \"$0\" && exec \"$@\"";

/// Returns a command that records its process in its working directory; no shell interprets its arguments.
pub fn noted(program: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", NOTED])
        .arg(std::process::id().to_string())
        .arg(program);
    command
}

/// Removes the record of a command that has exited.
pub fn forget(directory: &Path) {
    let _ = fs::remove_file(directory.join(FILE));
}

/// Terminates the command that a killed agent left running, with its child processes; returns whether there was one.
pub fn end(directory: &Path, grace: Duration) -> bool {
    let text = fs::read_to_string(directory.join(FILE)).unwrap_or_default();
    forget(directory);
    let Some(left) = Process::of(&text).filter(Process::lives) else {
        return false;
    };
    let Some(group) = Pid::from_raw(left.id) else {
        return false;
    };
    let _ = kill_process_group(group, Signal::TERM);
    let asked = Instant::now();
    while left.lives() && asked.elapsed() < grace {
        std::thread::sleep(POLL);
    }
    let _ = kill_process_group(group, Signal::KILL);
    true
}

/// A process, identified by its id and, since ids are reused, its start time.
#[derive(Debug, PartialEq, Eq)]
struct Process {
    id: i32,
    /// In ticks since boot.
    started: u64,
}

impl Process {
    /// Reads a line of `/proc/ID/stat`; returns `None` for a process that has ended.
    fn of(stat: &str) -> Option<Process> {
        let id = stat.split(' ').next()?.parse().ok()?;
        // The program's name may contain any character.
        let (_, fields) = stat.rsplit_once(") ")?;
        let mut fields = fields.split(' ');
        let state = fields.next()?;
        let started = fields.nth(18)?.parse().ok()?;
        (state != "Z").then_some(Process { id, started })
    }

    fn lives(&self) -> bool {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.id)).unwrap_or_default();
        Process::of(&stat).as_ref() == Some(self)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;

    use treekeeper_testkit::waiting::wait;

    use super::*;

    #[test]
    fn what_a_killed_agent_left_is_ended_once() {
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
        let stat = fs::read_to_string("/proc/self/stat").unwrap();
        let started = Process::of(&stat).unwrap().started.to_string();
        fs::write(&noted, stat.replace(&started, "1")).unwrap();
        assert!(!end(place.path(), Duration::ZERO));
    }

    fn noted_in(directory: &Path, program: &str) -> Command {
        let mut command = noted(program);
        command.current_dir(directory).process_group(0);
        command
    }
}
