//! The agent's run directory, which records the host's version and the agent's status. Only one agent at a time may use
//! it.
//!
//! The files have the original's format, so that its monitor can read them.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{Read, Seek, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use treekeeper_config::file_error::FileError;
use treekeeper_config::private_file::{replace, replace_with_mode};
use treekeeper_convergence::monitor::Status;
use treekeeper_convergence::restore::SeenWrites;
use treekeeper_convergence::{Convergence, WAITING, status_word};
use treekeeper_model::{Problem, Value, json_value};
use treekeeper_process::system::boot_id;
use treekeeper_session::SessionKey;

const SESSION: &str = "session";
/// The file that holds the newest writes of `/hosts`.
const SEEN: &str = "hosts_seen";
/// The file that holds the reason why the rendered files could not be repaired, until they are.
const REPAIR_ERROR: &str = "repair_error";

/// The session of the agent that runs here, or ran until it was killed.
#[derive(Serialize, Deserialize)]
struct KeptSession {
    boot: String,
    servers: String,
    key: SessionKey,
}

/// The run directory, locked until this value is dropped.
pub(crate) struct RunDirectory {
    path: PathBuf,
    /// The value that this agent last wrote to [`REPAIR_ERROR`].
    repair_error: Option<Option<String>>,
    _lock: File,
}

impl RunDirectory {
    /// Creates the directory if it isn't there, and locks it.
    ///
    /// # Errors
    /// Another agent on it, a directory that can't be written to.
    pub fn open(path: &Path) -> Result<RunDirectory, Problem> {
        let made = DirBuilder::new().recursive(true).mode(0o755).create(path);
        made.map_err(|error| FileError::doing("create", path, error))?;

        let file = path.join("agent.lock");
        let mut options = File::options();
        let opened = options
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(&file);
        let mut lock = opened.map_err(|error| FileError::writing(&file, error))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let mut process = String::new();
                let _ = (&lock).take(20).read_to_string(&mut process);
                let process: String = process.chars().filter(char::is_ascii_digit).collect();
                return Err(Problem::busy(format!("another agent is running (pid {process})")));
            }
            Err(TryLockError::Error(error)) => return Err(FileError::doing("lock", &file, error).into()),
        }

        // A second agent reads this process id for its error message.
        let noted = lock
            .set_len(0)
            .and_then(|()| lock.rewind())
            .and_then(|()| writeln!(lock, "{}", std::process::id()));
        noted.map_err(|error| FileError::writing(&file, error))?;

        Ok(RunDirectory {
            path: path.to_owned(),
            repair_error: None,
            _lock: lock,
        })
    }

    /// Returns the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the host's recorded deploy state.
    pub fn convergence(&self) -> Convergence {
        convergence_in(&self.path)
    }

    /// Returns the key that resumes the session of an agent that was killed here.
    pub fn session(&self, servers: &str) -> Option<SessionKey> {
        let kept = self.kept_session()?;
        // A copy of the directory may be on another machine.
        let boot = boot_id()?;
        (kept.boot == boot && kept.servers == servers).then_some(kept.key)
    }

    /// Saves the session for the next agent, readable only by this agent's user.
    pub fn keep_session(&self, servers: &str, key: SessionKey) {
        let Some(boot) = boot_id() else {
            return;
        };
        let kept = KeptSession {
            boot,
            servers: servers.to_owned(),
            key,
        };
        let written = serde_json::to_vec(&kept).map_err(std::io::Error::from);
        let written = written.and_then(|text| replace(&self.path.join(SESSION), &text));
        if let Err(error) = written {
            // The next agent then waits for the end of this session.
            tracing::debug!("cannot save the session: {error}");
        }
    }

    /// Removes the saved session after it has ended, unless another one has been saved since.
    pub fn forget_session(&self, id: i64) {
        if self.kept_session().is_none_or(|kept| kept.key.id == id) {
            let _ = fs::remove_file(self.path.join(SESSION));
        }
    }

    fn kept_session(&self) -> Option<KeptSession> {
        serde_json::from_slice(&fs::read(self.path.join(SESSION)).ok()?).ok()
    }

    /// Records the version that runs on this host.
    ///
    /// # Errors
    /// A full disk, a directory that can't be written to.
    pub fn write_version(&self, version: &Value) -> Result<(), Problem> {
        let mut json = version.to_json();
        json.push(b'\n');
        self.replace("host_version", &json)
    }

    /// Records the newest writes of `/hosts`.
    ///
    /// # Errors
    /// A full disk, a directory that can't be written to.
    pub fn write_seen(&self, seen: SeenWrites) -> Result<(), Problem> {
        let json = serde_json::to_vec(&seen).unwrap_or_else(|_| unreachable!("it is plain JSON"));
        self.replace(SEEN, &json)
    }

    /// Writes the status of a version's deploy; `done` and `error` are final.
    ///
    /// # Errors
    /// A full disk, a directory that can't be written to.
    pub fn write_status(&self, version: &Value, status: &str) -> Result<(), Problem> {
        let now = jiff::Timestamp::now().as_millisecond();
        let version = status_word(version);
        let record = format!(
            "{}.{:03} {} {version} {status}",
            now / 1_000,
            now % 1_000,
            std::process::id()
        );
        self.replace("status", record.as_bytes())
    }

    /// Returns the contents of the status file; empty if it does not exist.
    pub fn status(&self) -> String {
        status_in(&self.path)
    }

    /// Restores the earlier contents of the status file, after a deploy that waited and never ran.
    pub fn restore_status(&self, previous: &str) {
        if !Status::parse(&self.status()).is_ok_and(|now| now.status == WAITING) {
            return;
        }
        let restored = match previous {
            "" => fs::remove_file(self.path.join("status")).map_err(|error| error.to_string()),
            previous => self
                .replace("status", previous.as_bytes())
                .map_err(|error| error.to_string()),
        };
        if let Err(error) = restored {
            tracing::debug!("cannot update the status: {error}");
        }
    }

    /// Records for the monitor why the files could not be repaired, or clears that error; returns whether it has
    /// changed.
    pub fn write_repair_error(&mut self, why: Option<&str>) -> bool {
        let is_news = self
            .repair_error
            .as_ref()
            .is_none_or(|known| known.as_deref() != why);
        self.repair_error = Some(why.map(str::to_owned));
        match why {
            _ if !is_news => {}
            // Errors are ignored: the log and the host's znode report the reason too.
            Some(why) => drop(self.replace(REPAIR_ERROR, why.as_bytes())),
            None => drop(fs::remove_file(self.path.join(REPAIR_ERROR))),
        }
        is_news
    }

    /// Replaces a file, so that readers see the old one or the new one.
    fn replace(&self, name: &str, bytes: &[u8]) -> Result<(), Problem> {
        let file = self.path.join(name);
        // The original's monitor may run as another user.
        let replaced = replace_with_mode(&file, bytes, 0o666);
        replaced.map_err(|error| FileError::writing(&file, error).into())
    }
}

/// Returns the deploy state that is recorded in a run directory.
pub(crate) fn convergence_in(directory: &Path) -> Convergence {
    let text = fs::read_to_string(directory.join("host_version")).unwrap_or_default();
    let version = text.lines().next().and_then(|line| json_value(line.as_bytes()));
    let seen = fs::read(directory.join(SEEN))
        .ok()
        .and_then(|json| serde_json::from_slice(&json).ok());
    Convergence::restored(version, &status_in(directory), seen)
}

/// Returns why the agent of a directory could not repair its files.
pub(crate) fn repair_error_in(directory: &Path) -> Option<String> {
    fs::read_to_string(directory.join(REPAIR_ERROR)).ok()
}

fn status_in(directory: &Path) -> String {
    fs::read_to_string(directory.join("status")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_directory_is_exclusive_and_persists_the_version() {
        let place = tempfile::tempdir().unwrap();
        let directory = RunDirectory::open(&place.path().join("run")).unwrap();
        assert_eq!(directory.convergence().own(), None);
        let version = Value::Int(7);
        directory.write_version(&version).unwrap();
        directory.write_status(&version, "deploying it").unwrap();
        let status = fs::read_to_string(directory.path().join("status")).unwrap();
        let words: Vec<&str> = status.split(' ').collect();
        assert!(words[0].parse::<f64>().is_ok() && words[1] == std::process::id().to_string());
        assert_eq!(words[2..], ["7", "deploying", "it"]);
        let second = RunDirectory::open(directory.path()).map(drop).unwrap_err();
        let expected = format!("another agent is running (pid {})", std::process::id());
        assert_eq!(second.to_string(), expected);
        let path = directory.path().to_owned();
        drop(directory);
        // A process that another test starts has the lock too, until it runs its own program.
        let reopened = (0..200).find_map(|_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            RunDirectory::open(&path).ok()
        });
        assert_eq!(
            reopened.expect("the lock is free").convergence().own(),
            Some(&version)
        );
    }
}
