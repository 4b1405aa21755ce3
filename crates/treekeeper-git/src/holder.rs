//! Records the holder of a mirror's lock, and kills orphaned git processes. A git whose treekeeper was killed would
//! hold the lock for as long as the remote stays unresponsive.
//!
//! Every git process has the name of its treekeeper in its environment. Without `/proc`, only git's own limits
//! terminate an orphan.

use std::fs::{self, File};
use std::io::{Read, Seek, Write};
use std::path::Path;
use std::process;
use std::sync::LazyLock;

use rustix::process::{Signal, getpgid, getpid, kill_process_group};
use treekeeper_model::utc;
use treekeeper_process::system::{self, Process};

/// The variable that names a git process's treekeeper.
pub(crate) const OWNER: &str = "TREEKEEPER_PROCESS";

static OWN: LazyLock<Option<Process>> = LazyLock::new(|| Process::find(getpid()));

/// Returns the name of this process: its process id and, since ids are reused, its start time.
pub(crate) fn owner() -> String {
    format!(
        "{}.{}",
        process::id(),
        OWN.as_ref().map_or("0", |own| &own.started)
    )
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
    for (pid, owner) in system::readers_of(lock, OWNER) {
        if !lives(&owner)
            && let Ok(group) = getpgid(Some(pid))
        {
            tracing::debug!("terminating git (process {pid}), which a dead treekeeper left behind");
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

/// Returns whether the treekeeper process of this name is alive, as far as the system can tell.
fn lives(owner: &str) -> bool {
    let Some((number, start)) = owner.split_once('.') else {
        return true;
    };
    OWN.is_none()
        || system::pid(number)
            .and_then(Process::find)
            .is_some_and(|found| found.started == start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reused_pid_is_not_mistaken_for_the_lock_holder() {
        assert!(lives(&owner()));
        if OWN.is_some() {
            assert!(!lives(&format!("{}.1", process::id())));
            assert!(!lives("999999999.1"));
        }
    }
}
