//! Records the holder of a mirror's lock, and kills orphaned git processes. A git whose treekeeper was killed would
//! hold the lock for as long as the remote stays unresponsive.
//!
//! Every git process has the name of its treekeeper in its environment. Without `/proc`, only git's own limits
//! terminate an orphan.

use std::fs::{self, File};
use std::io::{Read, Seek, Write};
use std::path::Path;
use std::process;
use treekeeper_core::model::utc;

use rustix::process::{Pid, Signal, getpgid, kill_process_group};

/// The variable that names a git process's treekeeper.
pub(crate) const OWNER: &str = "TREEKEEPER_PROCESS";

/// Returns the name of this process: its process id and, since ids are reused, its start time.
pub(crate) fn owner() -> String {
    let number = process::id();
    format!("{number}.{}", started(number).unwrap_or_default())
}

/// Writes the holder and the current time into the lock file.
pub(crate) fn note(mut lock: &File) {
    let now = utc(jiff::Timestamp::now());
    // Errors are ignored: waiters only get a less detailed message.
    let _ = lock.set_len(0);
    let _ = lock.rewind();
    let _ = writeln!(lock, "{} {now}", owner());
}

/// Returns the holder that the lock file names, if that process is alive; safe to print.
pub(crate) fn noted(mut lock: &File) -> Option<String> {
    let mut text = String::new();
    lock.rewind().ok()?;
    lock.take(100).read_to_string(&mut text).ok()?;
    let (owner, since) = text.trim_end().split_once(' ')?;
    let since: jiff::Timestamp = since.parse().ok()?;
    let (number, _) = owner.split_once('.')?;
    lives(owner).then(|| format!("process {number} since {}", utc(since)))
}

/// Kills every git that holds `lock` and whose treekeeper is dead.
pub(crate) fn kill_orphans(lock: &Path) {
    let lock = &fs::canonicalize(lock).unwrap_or_else(|_| lock.to_owned());
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    for process in processes {
        let number = process.file_name().to_str().and_then(|name| name.parse().ok());
        let Some(pid) = number.and_then(Pid::from_raw) else {
            continue;
        };
        if is_orphan(&process.path(), lock)
            && let Ok(group) = getpgid(Some(pid))
        {
            tracing::debug!("terminating git (process {pid}), which a dead treekeeper left behind");
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

/// Returns whether the process in `directory` is a git that holds `lock`, as its standard input, without its treekeeper.
fn is_orphan(directory: &Path, lock: &Path) -> bool {
    if fs::read_link(directory.join("fd/0")).ok().as_deref() != Some(lock) {
        return false;
    }
    let environment = fs::read(directory.join("environ")).unwrap_or_default();
    let prefix = format!("{OWNER}=");
    let owner = environment
        .split(|byte| *byte == 0)
        .find_map(|variable| variable.strip_prefix(prefix.as_bytes()))
        .and_then(|owner| std::str::from_utf8(owner).ok());
    owner.is_some_and(|owner| !lives(owner))
}

/// Returns whether the treekeeper process of this name is alive, as far as the system can tell.
fn lives(owner: &str) -> bool {
    let Some((number, start)) = owner.split_once('.') else {
        return true;
    };
    let number = number.parse().unwrap_or_default();
    match started(process::id()) {
        Some(_) => started(number).is_some_and(|started| started.to_string() == start),
        None => true,
    }
}

/// Returns a process's start time, in ticks since boot; `None` if there is no such process, or no `/proc`.
fn started(number: u32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{number}/stat")).ok()?;
    // The program's name, in parentheses, may contain any character.
    let (_, fields) = stat.rsplit_once(')')?;
    fields.split_whitespace().nth(19)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_that_is_used_again_is_another_process() {
        assert!(lives(&owner()));
        if started(process::id()).is_some() {
            assert!(!lives(&format!("{}.1", process::id())));
            assert!(!lives("999999999.1"));
        }
    }
}
