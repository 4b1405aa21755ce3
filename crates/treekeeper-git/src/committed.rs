//! The files of a working tree as a commit of it would hold them: without those that git ignores, and with the output of
//! filters such as Git LFS and git-crypt.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::FileSink;
use super::below::{DirectoryFiles, FileSource};
use super::clone::top_of_clone;
use super::error::GitError;
use super::listing::Entry;
use super::worktree::{Snapshot, WorktreeFiles, list_worktree};

/// How a commit would differ from the files below one directory. The default is no difference.
#[derive(Default)]
pub struct Committed {
    /// The files that git tracks or would add, relative to the directory.
    pub files: BTreeSet<String>,
    /// The top of the clone, or the directory if it is in none. All paths are absolute.
    top: PathBuf,
    /// Files and directories.
    ignored: BTreeSet<PathBuf>,
    filtered: BTreeSet<PathBuf>,
    snapshot: OnceCell<Result<Snapshot, String>>,
}

/// A directory as it would be committed.
pub struct AsCommitted<'a>(pub DirectoryFiles<'a>, pub &'a Committed);

impl Committed {
    /// Asks git about a directory. Without git, or if git ignores the directory itself, the files are used unchanged.
    pub fn of(directory: &Path) -> Committed {
        let directory = absolute(directory);
        let WorktreeFiles {
            added,
            ignored,
            filtered,
        } = list_worktree(&directory).unwrap_or_default();
        let whole = |names: Vec<PathBuf>| names.iter().map(|name| directory.join(name)).collect();
        let ignored: BTreeSet<PathBuf> = whole(ignored);
        if ignored.contains(&directory) {
            return Committed::default();
        }
        Committed {
            files: added
                .iter()
                .map(|name| name.to_string_lossy().into_owned())
                .collect(),
            top: top_of_clone(&directory).unwrap_or(&directory).to_owned(),
            ignored,
            filtered: whole(filtered),
            snapshot: OnceCell::new(),
        }
    }

    /// Returns whether git ignores a file.
    pub fn ignores(&self, file: &Path) -> bool {
        !self.ignored.is_empty() && place(file).ancestors().any(|it| self.ignored.contains(it))
    }

    /// Returns the bytes that would be committed for a file that has a filter.
    ///
    /// # Errors
    /// A filter or git has failed.
    pub(crate) fn filtered(&self, file: &Path) -> Result<Option<Vec<u8>>, GitError> {
        if self.filtered.is_empty() || !self.filtered.contains(&place(file)) {
            return Ok(None);
        }
        self.stored(file).map(Some)
    }

    /// Returns the bytes that git would store for a file.
    ///
    /// # Errors
    /// A filter or git has failed.
    pub fn stored(&self, file: &Path) -> Result<Vec<u8>, GitError> {
        let place = place(file);
        let snapshot = self
            .snapshot
            .get_or_init(|| Snapshot::of(&self.top).map_err(|error| error.to_string()));
        let name = place.strip_prefix(&self.top).unwrap_or(&place);
        let bytes = snapshot
            .as_ref()
            .map_err(Clone::clone)
            .and_then(|snapshot| snapshot.file(name).map_err(|error| error.to_string()));
        bytes.map_err(|why| super::place::io_error("run git's filter on", file)(std::io::Error::other(why)))
    }
}

impl AsCommitted<'_> {
    fn file(&self, entry: &Entry) -> PathBuf {
        self.0.directory.join(OsStr::from_bytes(&entry.name))
    }
}

impl FileSource for AsCommitted<'_> {
    fn list(&mut self, from: &[&str]) -> Result<Vec<Entry>, GitError> {
        let mut entries = self.0.list(from)?;
        entries.retain(|entry| !self.1.ignores(&self.file(entry)));
        for entry in entries.iter_mut().filter(|entry| entry.is_file()) {
            if let Some(bytes) = self.1.filtered(&self.file(entry))? {
                entry.bytes = Some(bytes.len() as u64);
            }
        }
        Ok(entries)
    }

    fn submodule_above(&mut self, path: &str) -> Result<Option<String>, GitError> {
        self.0.submodule_above(path)
    }

    fn read(&mut self, files: Vec<Entry>, sink: &mut dyn FileSink) -> Result<(), GitError> {
        self.0.read_or(files, sink, &|file| self.1.filtered(file))
    }
}

fn absolute(directory: &Path) -> PathBuf {
    Path::new(".").join(directory).canonicalize().unwrap_or_default()
}

/// Returns the absolute path of a file, which may be a symbolic link itself.
fn place(file: &Path) -> PathBuf {
    absolute(file.parent().unwrap_or(file)).join(file.file_name().unwrap_or_default())
}
