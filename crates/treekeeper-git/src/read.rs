//! Reads the tree files of one commit from the object store.
//!
//! No work tree is used and no symlink is followed: an entry's mode is checked before any byte is read, and every blob
//! is read once and its id checked. The caller interprets the files.

use std::collections::BTreeSet;
use std::time::Instant;

use treekeeper_model::file_path::spelled;
use treekeeper_model::{Layers, Revision, SourceFile};

use super::FileSink;
use super::blob_cache::BlobCache;
use super::error::{EntryKind, GitError};
use super::listing::{Entry, Sizes, parse_listing};
use super::mirror::Mirror;
use super::options::ReadLimits;
use super::place::LockMode;
use super::process::Input;
use super::text::{escape, escape_bytes};

/// The repository's own settings, an optional file beside the tree files.
pub const SETTINGS_FILE: &str = "treekeeper.toml";

/// The listing of the directories of the tree files.
#[derive(Clone, Debug)]
pub struct TreeFiles {
    /// Tree files and settings, with their sizes, in the order in which they are read.
    pub files: Vec<Entry>,
    /// Names that are almost those of tree files, and are not read; safe to print.
    pub unread: Vec<String>,
}

impl Mirror {
    /// Returns the paths of all files of a commit, relative to the repository's root; none if git fails.
    pub fn file_names(&self, revision: &Revision) -> Vec<String> {
        let arguments = [
            "ls-tree",
            "-r",
            "-z",
            "--name-only",
            "--full-tree",
            revision.as_str(),
        ];
        let listing = self.git(arguments, Input::Empty).unwrap_or_default();
        let names = listing.split(|byte| *byte == 0).filter(|name| !name.is_empty());
        names.flat_map(std::str::from_utf8).map(str::to_owned).collect()
    }

    /// Returns the directories of a commit that have tree files or a repository file, except the configured ones.
    pub fn other_tree_directories(&self, revision: &Revision) -> Vec<String> {
        let names = self.file_names(revision);
        let files = names.iter().filter(|name| is_layer_file(name.as_bytes()));
        let mut directories: BTreeSet<&str> = files
            .map(|file| file.rsplit_once('/').map_or(".", |(directory, _)| directory))
            .collect();

        for configured in self.options.path.split(':') {
            directories.remove(spelled(configured).as_str());
        }
        directories.into_iter().map(str::to_owned).collect()
    }

    /// Returns the tree files directly in the configured directory at `revision`: `.zk` files first, then
    /// `.zkx`, each sorted by bytes; and the settings file, if there is one.
    ///
    /// Reads all or nothing. A missing directory is an error, never an empty list.
    pub fn read(&mut self, revision: &Revision, limits: &ReadLimits) -> Result<Vec<SourceFile>, GitError> {
        self.repairing(|mirror| {
            let files = mirror.list_tree_files(revision, limits)?.files;
            let mut whole = WholeFiles::default();
            mirror.blobs(&files, &BlobCache::default(), &mut whole)?;
            Ok(whole.0)
        })
    }

    /// Lists the tree files and the settings file at `revision`, and checks their kinds and sizes.
    pub fn list_files(&mut self, revision: &Revision, limits: &ReadLimits) -> Result<TreeFiles, GitError> {
        self.repairing(|mirror| mirror.list_tree_files(revision, limits))
    }

    fn list_tree_files(&self, revision: &Revision, limits: &ReadLimits) -> Result<TreeFiles, GitError> {
        let entries = match self.known_entries(revision) {
            Some(entries) => entries,
            None => self.tree_entries(revision)?,
        };
        let unread = entries.iter().filter(|entry| is_almost_tree_file(&entry.name));
        let unread = unread.map(|entry| escape_bytes(&entry.name)).collect();
        let mut files = self.tree_files(entries, limits)?;
        let layers = Layers::of(self.layers.iter().map(|layer| layer.join("/")).collect());
        files.sort_by(|one, other| {
            let one = one.text();
            let other = other.text();
            let order = layers.rank(one).cmp(&layers.rank(other));
            order.then_with(|| by_layer(one, other))
        });
        Ok(TreeFiles { files, unread })
    }

    /// Ensures that a commit of the remote is in the mirror, fetching it if necessary.
    ///
    /// # Errors
    /// See [`Mirror::fetch`].
    pub fn catch_up(&mut self, revision: &Revision) -> Result<(), GitError> {
        let deadline = Instant::now() + self.options.fetch_max;
        let shared = self.place.lock(LockMode::Shared, deadline)?;
        let entries = self.tree_entries(revision);
        drop(shared);
        match entries {
            Err(GitError::MirrorDamaged { .. }) => self.fetch(),
            entries => {
                self.entries = entries.ok().map(|entries| (revision.clone(), entries));
                Ok(())
            }
        }
    }

    /// Returns the entries of the configured directories, with names relative to [`Mirror::directory`].
    pub(super) fn tree_entries(&self, revision: &Revision) -> Result<Vec<Entry>, GitError> {
        let mut all = Vec::new();
        for layer in &self.layers {
            let mut entries = self.entries_of(revision, layer)?;
            if !layer.is_empty() {
                let above = format!("{}/", layer.join("/"));
                for entry in &mut entries {
                    entry.name.splice(..0, above.bytes());
                }
            }
            all.append(&mut entries);
        }
        Ok(all)
    }

    /// Returns the entries of one directory.
    fn entries_of(&self, revision: &Revision, layer: &[String]) -> Result<Vec<Entry>, GitError> {
        let components: Vec<&str> = self.directory.iter().chain(layer).map(String::as_str).collect();
        let path = || {
            if components.is_empty() {
                ".".to_owned()
            } else {
                escape(&components.join("/"))
            }
        };
        let missing = || GitError::DirectoryMissing {
            moved_to: self.other_tree_directories(revision),
            path: path(),
            revision: revision.to_string(),
        };

        // Descend one component at a time, so that a symlink or a submodule on the path is refused.
        let mut tree = revision.to_string();
        for component in &components {
            let entries = self.list(&tree, Sizes::Ignored)?;
            let entry = entries
                .into_iter()
                .find(|entry| entry.name == component.as_bytes())
                .ok_or_else(missing)?;
            if entry.kind != EntryKind::Directory {
                return Err(GitError::NotADirectory {
                    path: path(),
                    kind: entry.kind,
                    revision: revision.to_string(),
                });
            }
            tree = entry.id.to_string();
        }

        self.list(&tree, Sizes::Wanted)
    }

    /// Returns the entries of one tree.
    fn list(&self, tree: &str, sizes: Sizes) -> Result<Vec<Entry>, GitError> {
        let long = (sizes == Sizes::Wanted).then_some("-l");
        let arguments = ["ls-tree", "-z", "--full-tree"]
            .into_iter()
            .chain(long)
            .chain([tree]);
        let output = self.git(arguments, Input::Empty)?;
        parse_listing(&output, sizes)
            .map_err(|line| self.damaged(format!("cannot read the entry {}", escape_bytes(line))))
    }

    /// Selects the tree files, with their names, and checks the limits.
    fn tree_files(&self, entries: Vec<Entry>, limits: &ReadLimits) -> Result<Vec<Entry>, GitError> {
        let mut files = Vec::new();
        for entry in entries.into_iter().filter(|entry| is_layer_file(&entry.name)) {
            let path = || self.path_of(&entry.name);
            if entry.kind != EntryKind::File {
                return Err(GitError::NotAFile {
                    path: path(),
                    kind: entry.kind,
                });
            }
            if std::str::from_utf8(&entry.name).is_err() {
                return Err(GitError::FileNameNotUtf8 { path: path() });
            }
            check_file(path, entry.bytes.unwrap_or(0), limits)?;
            files.push(entry);
        }
        check_total(files.iter().map(|entry| entry.bytes.unwrap_or(0)), limits)?;
        Ok(files)
    }

    fn path_of(&self, name: &[u8]) -> String {
        let above = self
            .directory
            .iter()
            .map(|component| format!("{}/", escape(component)));
        above.chain([escape_bytes(name)]).collect()
    }
}

/// A sink that collects files unchanged.
#[derive(Default)]
pub(super) struct WholeFiles(pub(super) Vec<SourceFile>);

impl FileSink for WholeFiles {
    fn begin(&mut self, files: &[(&str, usize)]) -> bool {
        let empty = files.iter().map(|(name, bytes)| SourceFile {
            name: (*name).to_owned(),
            bytes: Vec::with_capacity(*bytes),
        });
        self.0 = empty.collect();
        true
    }

    fn take(&mut self, file: usize, bytes: &[u8]) {
        self.0[file].bytes.extend_from_slice(bytes);
    }
}

/// Returns whether a file is the settings file of its directory.
pub fn is_settings_file(name: &[u8]) -> bool {
    name.rsplit(|byte| *byte == b'/').next() == Some(SETTINGS_FILE.as_bytes())
}

/// Returns whether a file of this name is a tree file.
pub fn is_tree_file(name: &[u8]) -> bool {
    name.ends_with(b".zk") || name.ends_with(b".zkx")
}

/// Returns whether a file of this name is a tree file or a repository file, which are read without a mount.
pub fn is_layer_file(name: &[u8]) -> bool {
    is_tree_file(name) || is_settings_file(name)
}

/// Returns whether a name differs from a tree file's name only in letter case: such a file is not read.
pub(crate) fn is_almost_tree_file(name: &[u8]) -> bool {
    !is_tree_file(name) && is_tree_file(&name.to_ascii_lowercase())
}

/// Orders names: `.zk` before everything else, then by bytes.
pub(crate) fn by_layer(one: &str, other: &str) -> std::cmp::Ordering {
    (!one.ends_with(".zk"), one.as_bytes()).cmp(&(!other.ends_with(".zk"), other.as_bytes()))
}

/// Refuses a file that is too large.
pub(crate) fn check_file(
    path: impl FnOnce() -> String,
    bytes: u64,
    limits: &ReadLimits,
) -> Result<(), GitError> {
    let bytes_max = limits.file_bytes_max;
    if bytes > bytes_max {
        Err(GitError::FileTooLarge {
            path: path(),
            bytes,
            bytes_max,
        })
    } else {
        Ok(())
    }
}

/// Refuses files that are too many or too large together.
pub(crate) fn check_total(sizes: impl Iterator<Item = u64>, limits: &ReadLimits) -> Result<(), GitError> {
    let (files, bytes) = sizes.fold((0, 0_u64), |(files, sum), bytes| {
        (files + 1, sum.saturating_add(bytes))
    });
    if files > limits.files_max {
        return Err(GitError::TooManyFiles {
            files,
            files_max: limits.files_max,
        });
    }
    if bytes > limits.total_bytes_max {
        Err(GitError::TreeTooLarge {
            bytes,
            bytes_max: limits.total_bytes_max,
        })
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layer_files_sort_after_tree_files() {
        let mut names = ["b.zkx", "b.zk", "a.zkx", ".zk", "B.zk", "a.zk"];
        names.sort_by(|one, other| by_layer(one, other));
        assert_eq!(names, [".zk", "B.zk", "a.zk", "b.zk", "a.zkx", "b.zkx"]);
        assert!(
            is_tree_file(b".zk") && !is_tree_file(b"a.ZK") && !is_tree_file(b"a.zk~") && !is_tree_file(b"zk")
        );
    }
}
