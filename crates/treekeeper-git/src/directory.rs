//! Reads tree files from the file system, for commands that need no repository.
//!
//! The same rules as for a commit: symlinks and special files are refused and never opened, sizes are checked
//! first.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use treekeeper_model::SourceFile;

use super::committed::Committed;
use super::error::{EntryKind, GitError};
use super::options::ReadLimits;
use super::place::io_error;
use super::read::{SETTINGS_FILE, by_layer, check_file, check_total, is_almost_tree_file, is_tree_file};
use super::text::escape_bytes;

/// Returns the tree files directly in a directory: `.zk` files first, then `.zkx`, each sorted by bytes.
///
/// A directory without any is an error: most likely it is the wrong one.
pub fn read_directory(directory: &Path, limits: &ReadLimits) -> Result<Vec<SourceFile>, GitError> {
    read_committed(directory, limits, &Committed::default())
}

/// Returns the tree files directly in a directory, as they would be committed.
pub fn read_committed(
    directory: &Path,
    limits: &ReadLimits,
    committed: &Committed,
) -> Result<Vec<SourceFile>, GitError> {
    let mut paths = entries(directory, is_tree_file)?;
    paths.retain(|path| !committed.ignores(path));
    if paths.is_empty() {
        return Err(GitError::NoTreeFiles {
            directory: escape_bytes(directory.as_os_str().as_bytes()),
            unread: unread_files(directory)?,
        });
    }
    let mut files = read_files(&paths, limits)?;
    for (path, file) in paths.iter().zip(&mut files) {
        if let Some(bytes) = committed.filtered(path)? {
            file.bytes = bytes;
        }
    }
    files.sort_by(|one, other| by_layer(&one.name, &other.name));
    Ok(files)
}

/// Returns the names in a directory that are almost those of tree files, sorted: nothing reads these files.
pub fn unread_files(directory: &Path) -> Result<Vec<String>, GitError> {
    let paths = entries(directory, is_almost_tree_file)?;
    let name = |path: &PathBuf| escape_bytes(path.file_name().unwrap_or_default().as_bytes());
    let mut names: Vec<String> = paths.iter().map(name).collect();
    names.sort_unstable();
    Ok(names)
}

/// Returns the paths in a directory whose names are wanted.
fn entries(directory: &Path, is_wanted: fn(&[u8]) -> bool) -> Result<Vec<PathBuf>, GitError> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory).map_err(io_error("read", directory))? {
        let entry = entry.map_err(io_error("read", directory))?;
        if is_wanted(entry.file_name().as_bytes()) {
            paths.push(entry.path());
        }
    }
    Ok(paths)
}

/// Returns the repository's settings beside the tree files of a directory, if there are any.
pub fn read_settings(directory: &Path, limits: &ReadLimits) -> Result<Option<SourceFile>, GitError> {
    let path = directory.join(SETTINGS_FILE);
    // A dangling symlink exists too, and is refused.
    match fs::symlink_metadata(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        _ => Ok(read_files(&[path], limits)?.pop()),
    }
}

/// Returns the named files, whatever their extensions, in the given order.
pub fn read_files<P: AsRef<Path>>(paths: &[P], limits: &ReadLimits) -> Result<Vec<SourceFile>, GitError> {
    let mut sizes = Vec::with_capacity(paths.len());
    for path in paths.iter().map(AsRef::as_ref) {
        let metadata = fs::symlink_metadata(path).map_err(io_error("stat", path))?;
        let kind = metadata.file_type();
        let shown = || escape_bytes(path.as_os_str().as_bytes());
        if !kind.is_file() {
            let kind = match (kind.is_symlink(), kind.is_dir()) {
                (true, _) => EntryKind::Symlink,
                (_, true) => EntryKind::Directory,
                _ => EntryKind::Special,
            };
            return Err(GitError::NotAFile { path: shown(), kind });
        }
        check_file(shown, metadata.len(), limits)?;
        sizes.push(metadata.len());
    }
    check_total(sizes.into_iter(), limits)?;
    paths
        .iter()
        .map(|path| read_file(path.as_ref(), limits))
        .collect()
}

fn read_file(path: &Path, limits: &ReadLimits) -> Result<SourceFile, GitError> {
    let shown = || escape_bytes(path.as_os_str().as_bytes());
    let name = path.file_name().unwrap_or_default().to_str();
    let name = name
        .ok_or_else(|| GitError::FileNameNotUtf8 { path: shown() })?
        .to_owned();
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(io_error("open", path))?;
    // The file may have grown since its size was checked.
    let mut bounded = file.take(limits.file_bytes_max.saturating_add(1));
    bounded.read_to_end(&mut bytes).map_err(io_error("read", path))?;
    check_file(shown, bytes.len() as u64, limits)?;
    Ok(SourceFile { name, bytes })
}
