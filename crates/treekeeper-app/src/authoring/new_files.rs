//! Removes the files of a command that fails, since a partial subtree would be synced as if it were complete.

use std::fs;
use std::path::{Path, PathBuf};

/// The files and directories that a command creates. They are removed on drop, unless they are kept.
#[derive(Default)]
pub(super) struct NewFiles {
    created: Vec<PathBuf>,
}

impl NewFiles {
    /// Notes that `path` is about to be created, with the directories above it that do not exist.
    pub fn add(&mut self, path: &Path) {
        let is_missing = |path: &&Path| !path.as_os_str().is_empty() && path.symlink_metadata().is_err();
        let first = path.ancestors().take_while(is_missing).last();
        self.created.extend(first.map(Path::to_owned));
    }

    /// Keeps the files, because the command has succeeded.
    pub fn keep(mut self) {
        self.created.clear();
    }
}

impl Drop for NewFiles {
    fn drop(&mut self) {
        for path in &self.created {
            let _ = fs::remove_dir_all(path).or_else(|_| fs::remove_file(path));
        }
    }
}
