//! Writes edited files into a working copy.
//!
//! Before the first file is touched, all new content is on disk and every file is checked for concurrent changes.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use treekeeper_config::file_error::FileError;
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, SharedBytes, printable};

type Edited = BTreeMap<String, Option<SharedBytes>>;

/// Replaces, creates and deletes files below `base`; `read` has their previous contents.
pub(super) fn files(
    base: &Path,
    read: &BTreeMap<String, SharedBytes>,
    edited: &Edited,
) -> Result<(), Problem> {
    if edited.is_empty() {
        return Ok(());
    }

    let staging = base.join(format!(".treekeeper-{}", uuid::Uuid::new_v4().simple()));
    let failed =
        |path: &Path, error| Problem::from(FileError::writing(path, error)).with_code(Code::FILE_SYSTEM);
    fs::create_dir(&staging).map_err(|error| failed(base, error))?;

    // Prepare and check every file first, so that a failure leaves the working copy unchanged.
    let mut staged: Vec<(PathBuf, PathBuf)> = Vec::new();
    for (number, (name, bytes)) in edited.iter().enumerate() {
        let file = base.join(name);
        let new = staging.join(number.to_string());
        let written = match bytes {
            Some(bytes) => stage(&new, &file, bytes),
            None => Ok(()),
        };
        // `check` fails if the file changed since it was read, or if a symbolic link leads to it.
        if let Err(error) = written.and_then(|()| check(base, name, read.get(name))) {
            let _ = fs::remove_dir_all(&staging);
            return Err(failed(&file, error).with_hint("no file was changed"));
        }
        if bytes.is_some() {
            staged.push((new, file));
        }
    }

    let unfinished = |file: &Path, error| {
        let place = printable(&staging.to_string_lossy()).into_owned();
        failed(file, error).with_hint(format!("the remaining files are in {place}"))
    };
    // An entry without contents is a deletion. Deletions come first, since a new file may need the path.
    for name in edited
        .iter()
        .filter(|(_, bytes)| bytes.is_none())
        .map(|(name, _)| name)
    {
        let file = base.join(name);
        fs::remove_file(&file).map_err(|error| unfinished(&file, error))?;
        // Remove the directories that have become empty, as git does.
        let mut above = file.ancestors().skip(1).take(name.matches('/').count());
        let _ = above.try_for_each(fs::remove_dir);
    }

    for (new, file) in staged {
        // An empty directory may be in the way; git doesn't know of it.
        let _ = fs::remove_dir(&file);
        let placed = fs::create_dir_all(file.parent().unwrap_or(base)).and_then(|()| fs::rename(&new, &file));
        placed.map_err(|error| unfinished(&file, error))?;
    }
    fs::remove_dir(&staging).map_err(|error| failed(&staging, error))
}

/// Writes the new content of `file` to `new`, with the same permissions. A new file is private, as it may hold secrets.
fn stage(new: &Path, file: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut out = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(new)?;
    out.write_all(bytes)?;
    match fs::metadata(file) {
        Ok(old) if old.is_file() => out.set_permissions(old.permissions()),
        _ => Ok(()),
    }
}

/// Checks that a file is as it was read, or still absent, and that no symbolic link leads to it.
fn check(base: &Path, name: &str, read: Option<&SharedBytes>) -> io::Result<()> {
    let file = base.join(name);
    if file
        .ancestors()
        .take(1 + name.matches('/').count())
        .any(Path::is_symlink)
    {
        return Err(io::Error::other("the path contains a symbolic link"));
    }
    let absent = [
        ErrorKind::NotFound,
        ErrorKind::NotADirectory,
        ErrorKind::IsADirectory,
    ];
    match (fs::read(&file), read) {
        (Ok(now), Some(read)) if now == **read => Ok(()),
        (Err(error), None) if absent.contains(&error.kind()) => Ok(()),
        (Err(error), _) => Err(error),
        (Ok(_), _) => Err(io::Error::other("the file was modified by another process")),
    }
}
