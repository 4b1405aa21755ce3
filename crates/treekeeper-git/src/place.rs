//! The mirror on disk: its lock, its marker file, its replacement by a new mirror, and the cleanup after a killed git.
//!
//! Nothing here runs git. Only directories with our marker are ever deleted.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use rustix::fs::OFlags;
use treekeeper_model::Revision;

use super::blob_cache::KEPT_BLOBS;
use super::error::GitError;
use super::halt::Halt;
use super::holder;

/// The file that marks a directory as our mirror, which may be deleted and recreated.
const MARKER: &str = "treekeeper-mirror";
/// The marker's content.
const MARKER_TEXT: &str = "A bare git mirror made by treekeeper. It may be deleted at any time.\n";
/// The only configurations that a mirror has, one for each length of object ids: any other setting could make git run a
/// program or read a file.
const CONFIG: &str = "[core]\n\trepositoryformatversion = 0\n\tfilemode = true\n\tbare = true\n";
const CONFIG_SHA256: &str = "[core]\n\trepositoryformatversion = 1\n\tfilemode = true\n\tbare = true\n\
                             [extensions]\n\tobjectformat = sha256\n";
/// Caches that earlier releases kept in the mirror.
const OBSOLETE: [&str; 2] = ["treekeeper-outline", "treekeeper-tree"];
/// The pause between two attempts to lock.
const LOCK_PAUSE: Duration = Duration::from_millis(50);
/// How long an orphaned git may keep running before a process that waits for the lock kills it.
const ORPHANS_AFTER: Duration = Duration::from_secs(2);
/// How deep to search for refs, one level per slash in a name.
const REFS_DEPTH_MAX: u32 = 64;

/// The directory of a mirror, and its siblings `.lock`, `.new`, `.old`, `.tip` and `.needed`.
#[derive(Clone, Debug)]
pub(crate) struct MirrorLocation {
    mirror: PathBuf,
    halt: Halt,
}

/// The mode of a mirror's lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LockMode {
    /// For changing refs or replacing the mirror.
    Exclusive,
    /// For reading.
    Shared,
}

/// The held lock of a mirror. Dropping it releases it, except where a git process was given a copy.
#[derive(Debug)]
pub(crate) struct Lock(File);

impl Lock {
    /// Returns a copy of the lock's file for a git process to hold.
    pub(crate) fn file(&self) -> Result<File, GitError> {
        self.0.try_clone().map_err(|source| GitError::Process { source })
    }
}

impl MirrorLocation {
    /// Returns the location of a mirror at `path`, which need not exist.
    pub(crate) fn new(path: &Path, halt: &Halt) -> Result<MirrorLocation, GitError> {
        let mirror = std::path::absolute(path).map_err(mirror_error("name", path))?;
        Ok(MirrorLocation {
            mirror,
            halt: halt.clone(),
        })
    }

    /// Returns the mirror's directory.
    pub(crate) fn mirror(&self) -> &Path {
        &self.mirror
    }

    /// Returns the directory in which a new mirror is created.
    pub(crate) fn fresh(&self) -> PathBuf {
        self.beside("new")
    }

    /// Takes the lock, or fails at `deadline` with [`GitError::MirrorBusy`].
    pub(crate) fn lock(&self, mode: LockMode, deadline: Instant) -> Result<Lock, GitError> {
        if let Some(parent) = self.mirror.parent() {
            let make = DirBuilder::new().recursive(true).mode(0o700).create(parent);
            make.map_err(mirror_error("create", parent))?;
        }

        let path = self.beside("lock");
        let open = File::options()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .mode(0o600)
            .custom_flags(OFlags::NOFOLLOW.bits() as i32)
            .open(&path);
        let file = open.map_err(mirror_error("open", &path))?;

        let started = Instant::now();
        let mut last_orphan_check = started;
        loop {
            let tried = match mode {
                LockMode::Exclusive => file.try_lock(),
                LockMode::Shared => file.try_lock_shared(),
            };
            match tried {
                Ok(()) => {
                    if mode == LockMode::Exclusive {
                        // Record this process in the file, so that a waiter's error can name the holder.
                        holder::note(&file);
                    }
                    return Ok(Lock(file));
                }
                Err(TryLockError::Error(source)) => return Err(mirror_error("lock", &path)(source)),
                Err(TryLockError::WouldBlock) if Instant::now() >= deadline => {
                    let waited = Duration::from_millis(started.elapsed().as_millis() as u64);
                    return Err(GitError::MirrorBusy {
                        path: self.mirror.clone(),
                        waited,
                        holder: holder::noted(&file),
                    });
                }
                Err(TryLockError::WouldBlock) => {
                    // The holder may be a git whose treekeeper was killed.
                    if last_orphan_check.elapsed() >= ORPHANS_AFTER {
                        last_orphan_check = Instant::now();
                        holder::kill_orphans(&path);
                    }
                    self.halt.sleep(LOCK_PAUSE)?;
                }
            }
        }
    }

    /// Returns whether there is a mirror of ours; anything else there is an error.
    pub(crate) fn has_mirror(&self) -> Result<bool, GitError> {
        is_ours(&self.mirror)
    }

    /// Gives a new mirror its configuration.
    pub(crate) fn write_config(&self, is_sha256: bool) -> Result<(), GitError> {
        let config = self.fresh().join("config");
        let text = if is_sha256 { CONFIG_SHA256 } else { CONFIG };
        fs::write(&config, text).map_err(mirror_error("write", &config))
    }

    /// Returns whether the mirror's configuration is as it was written.
    fn has_own_config(&self) -> bool {
        let config = self.mirror.join("config");
        let is_file = fs::symlink_metadata(&config).is_ok_and(|it| it.is_file() && it.len() < 1_024);
        is_file && fs::read_to_string(&config).is_ok_and(|text| text == CONFIG || text == CONFIG_SHA256)
    }

    /// Returns a flaw that is visible without running git: our mirrors are never shallow, grafted or with
    /// alternates.
    pub(crate) fn flaw(&self) -> Option<String> {
        if !self.has_own_config() {
            return Some("the configuration file was modified".to_owned());
        }
        let other_client = ["shallow", "objects/info/alternates", "info/grafts"];
        let found = other_client
            .into_iter()
            .find(|name| self.mirror.join(name).exists());
        found.map(|name| format!("unexpected file {name}"))
    }

    /// Removes the leftovers of a killed treekeeper or git (partial and old mirrors, lock files and partial packs), and
    /// the caches of earlier releases.
    ///
    /// Only under the exclusive lock, when no git runs here.
    pub(crate) fn sweep(&self) -> Result<(), GitError> {
        for leftover in [self.fresh(), self.beside("old")] {
            remove_ours(&leftover)?;
        }
        if self.has_mirror()? {
            for name in ["HEAD.lock", "config.lock", "packed-refs.lock", "shallow.lock"] {
                let _ = fs::remove_file(self.mirror.join(name));
            }
            remove_files(&self.mirror.join("refs"), REFS_DEPTH_MAX, &|name| {
                name.ends_with(".lock")
            });
            let copies = format!("{KEPT_BLOBS}.");
            remove_files(&self.mirror, 0, &|name| {
                name.starts_with(&copies) || OBSOLETE.iter().any(|it| name.starts_with(it))
            });
            remove_files(&self.mirror.join("objects"), 1, &|name| {
                name.starts_with("tmp_") || name.starts_with(".tmp-")
            });
        }
        Ok(())
    }

    /// Creates the directory of a new mirror, with nothing but the marker in it.
    pub(crate) fn make_fresh(&self) -> Result<PathBuf, GitError> {
        let fresh = self.fresh();
        remove_ours(&fresh)?;
        DirBuilder::new()
            .mode(0o700)
            .create(&fresh)
            .map_err(mirror_error("create", &fresh))?;
        let marker = fresh.join(MARKER);
        fs::write(&marker, MARKER_TEXT).map_err(mirror_error("write", &marker))?;
        Ok(fresh)
    }

    /// Replaces the old mirror, if there is one, by the new, complete one.
    pub(crate) fn replace(&self) -> Result<(), GitError> {
        let old = self.beside("old");
        if self.has_mirror()? {
            remove_ours(&old)?;
            fs::rename(&self.mirror, &old).map_err(mirror_error("move away", &self.mirror))?;
        }
        fs::rename(self.fresh(), &self.mirror).map_err(mirror_error("create", &self.mirror))?;
        remove_ours(&old)
    }

    /// Records the tip of a remote branch; the empty name is the remote's HEAD. A failure only affects `last_tip`.
    pub(crate) fn note_tip(&self, branch: &str, tip: &Revision) {
        self.note("tip", &format!("{tip} {branch}"));
    }

    /// Writes a small file beside the mirror, if that is possible.
    pub(super) fn note(&self, extension: &str, text: &str) {
        // Not emptied first: ext4 would write it to the disk when it is closed (`auto_da_alloc`).
        let mut options = File::options();
        let file = options
            .write(true)
            .create(true)
            .truncate(false)
            .open(self.beside(extension));
        let _ = file.and_then(|file| {
            file.write_all_at(text.as_bytes(), 0)?;
            if file.metadata()?.len() > text.len() as u64 {
                file.set_len(text.len() as u64)
            } else {
                Ok(())
            }
        });
    }

    /// Returns the recorded tip of a remote branch, and the time of that poll.
    pub(crate) fn last_tip(&self, branch: &str) -> Option<(Revision, SystemTime)> {
        let path = self.beside("tip");
        let text = fs::read_to_string(&path).ok()?;
        let (tip, of) = text.split_once(' ')?;
        let polled_at = fs::metadata(&path).ok()?.modified().ok()?;
        if of != branch {
            return None;
        }
        Some((Revision::parse(tip)?, polled_at))
    }

    /// Returns whether a commit is the recorded tip of any branch.
    pub(crate) fn was_tip(&self, commit: &Revision) -> bool {
        fs::read_to_string(self.beside("tip")).is_ok_and(|text| text.starts_with(commit.as_str()))
    }

    pub(super) fn beside(&self, end: &str) -> PathBuf {
        let mut name = self.mirror.as_os_str().to_owned();
        name.push(".");
        name.push(end);
        PathBuf::from(name)
    }
}

/// Returns a function that adds the attempted action and `path` to a file system error.
pub(crate) fn io_error<'a>(action: &'static str, path: &'a Path) -> impl Fn(io::Error) -> GitError + 'a {
    move |source| GitError::Io {
        action,
        path: path.to_owned(),
        source,
    }
}

/// Like [`io_error`], for the mirror and the files beside it.
fn mirror_error<'a>(action: &'static str, path: &'a Path) -> impl Fn(io::Error) -> GitError + 'a {
    move |source| GitError::MirrorIo {
        action,
        path: path.to_owned(),
        source,
    }
}

/// Returns whether `directory` is our mirror: false if it is empty or absent, an error if it is anything
/// else.
fn is_ours(directory: &Path) -> Result<bool, GitError> {
    let occupied = || GitError::MirrorOccupied {
        path: directory.to_owned(),
    };
    match fs::symlink_metadata(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(mirror_error("stat", directory)(error)),
        Ok(_) => {}
    }
    if directory.join(MARKER).is_file() {
        return Ok(true);
    }
    match fs::read_dir(directory).map(|mut entries| entries.next().is_none()) {
        Ok(true) => Ok(false),
        Ok(false) => Err(occupied()),
        Err(error) if error.kind() == io::ErrorKind::NotADirectory => Err(occupied()),
        Err(error) => Err(mirror_error("read", directory)(error)),
    }
}

/// Removes a directory if it is ours or empty.
fn remove_ours(directory: &Path) -> Result<(), GitError> {
    let removed = if is_ours(directory)? {
        fs::remove_dir_all(directory)
    } else {
        fs::remove_dir(directory)
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(mirror_error("delete", directory)(error))
        }
        _ => Ok(()),
    }
}

/// Removes the files below `directory` whose names match, at most `depth` levels down; ignores failures.
fn remove_files(directory: &Path, depth: u32, matches: &dyn Fn(&str) -> bool) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() && depth > 0 => remove_files(&entry.path(), depth - 1, matches),
            Ok(kind) if kind.is_file() && entry.file_name().to_str().is_some_and(matches) => {
                let _ = fs::remove_file(entry.path());
            }
            _ => {}
        }
    }
}
