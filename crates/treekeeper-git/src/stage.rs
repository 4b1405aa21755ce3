//! Stages the files that `init` has written.

use std::io::Write;
use std::path::Path;

use treekeeper_process::parallel;

use super::SETTINGS_FILE;
use super::clone::top_of_clone;
use super::worktree::{WorktreeError, as_file, git, run};

/// From this size on, compressing a file takes longer than creating a loose object.
const LARGE_BYTES_MIN: usize = 16 << 10;
/// The most paths on one command line.
const ARGUMENTS_MAX: usize = 200;

/// A file's name and its bytes.
type NewFile<'a> = (&'a str, &'a [u8]);

/// Stages files of `directory` with exactly these bytes, even ignored ones, after `git init` if it is in no clone. Only
/// the repository file may have other bytes on disk.
///
/// `git add` would take three times as long as writing the files.
///
/// # Errors
/// A failure of git.
pub fn stage(directory: &Path, files: &[NewFile<'_>]) -> Result<(), WorktreeError> {
    let directory = directory.canonicalize()?;
    if top_of_clone(&directory).is_none() {
        let configured = run(git(&directory).args(["config", "init.defaultBranch"]));
        let branch = configured.unwrap_or_else(|_| "main".to_owned());
        run(git(&directory).args(["init", "--quiet", "--initial-branch", &branch]))?;
    }
    let top = top_of_clone(&directory).unwrap_or(&directory);
    let below = directory.strip_prefix(top).unwrap_or(Path::new(""));

    let is_large = |(name, data): &NewFile<'_>| data.len() >= LARGE_BYTES_MIN && *name != SETTINGS_FILE;
    let (large, small): (Vec<_>, Vec<_>) = files.iter().copied().partition(is_large);
    let mut outputs = parallel::by_shares(&large, |share| store_loose(&directory, share));
    outputs.extend(parallel::by_shares(&small, |share| store_packed(top, share)));
    let outputs = outputs.into_iter().collect::<Result<Vec<_>, _>>()?;

    let mut entries = Vec::new();
    let ids = outputs.iter().flat_map(|output| output.lines());
    for ((name, _), id) in large.iter().chain(&small).zip(ids) {
        write!(entries, "100644 {id}\t")?;
        entries.extend_from_slice(below.join(name).as_os_str().as_encoded_bytes());
        entries.push(0);
    }
    run(git(top)
        .args(["update-index", "--add", "-z", "--index-info"])
        .stdin(as_file(&entries)?))
    .map(drop)
}

/// Stores files as uncompressed objects, which git compresses when it packs or pushes them. Returns a line for each id.
fn store_loose(directory: &Path, files: &[NewFile<'_>]) -> Result<String, WorktreeError> {
    let mut ids = Vec::new();
    for batch in files.chunks(ARGUMENTS_MAX) {
        ids.push(run(git(directory)
            .args([
                "-c",
                "core.looseCompression=0",
                "hash-object",
                "-w",
                "--no-filters",
                "--",
            ])
            .args(batch.iter().map(|(name, _)| name)))?);
    }
    Ok(ids.join("\n"))
}

/// Stores files in one pack. Returns a line for each id.
fn store_packed(top: &Path, files: &[NewFile<'_>]) -> Result<String, WorktreeError> {
    let mut blobs = Vec::new();
    for (_, data) in files {
        write!(blobs, "blob\nmark :1\ndata {}\n", data.len())?;
        blobs.extend_from_slice(data);
        blobs.extend_from_slice(b"\nget-mark :1\n");
    }
    // Without this, glibc returns zlib's buffers to the kernel after every blob.
    run(git(top)
        .env("MALLOC_TRIM_THRESHOLD_", "16777216")
        .args(["fast-import", "--quiet", "--depth=0"])
        .stdin(as_file(&blobs)?))
}
