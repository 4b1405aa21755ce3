//! Lists and reads files anywhere below the directory of the tree files, for mounts.
//!
//! The same rules apply to a commit and to a directory of the file system: links are never followed, and sizes are
//! known before any file is read. The caller decides which files are needed.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Component, Path, PathBuf};
use std::thread;

use treekeeper_model::{Revision, file_path};

use super::FileSink;
use super::blob_cache::BlobCache;
use super::error::{EntryKind, GitError};
use super::listing::{Entry, Sizes, parse_listing};
use super::mirror::Mirror;
use super::object_id::ObjectId;
use super::options::ReadLimits;
use super::place::io_error;
use super::process::Input;
use super::read::check_total;
use super::text::escape_bytes;

/// The mode with which git lists a submodule.
const SUBMODULE_MODE: &[u8] = b"160000";

/// A source of files that are listed first and read afterwards.
pub trait FileSource {
    /// Returns all entries except directories at and below these paths, with names relative to the directory of the
    /// tree files.
    fn list(&mut self, from: &[&str]) -> Result<Vec<Entry>, GitError>;

    /// Returns the submodule that is an ancestor of a path, if any.
    fn submodule_above(&mut self, path: &str) -> Result<Option<String>, GitError>;

    /// Reads some of the listed files, all or nothing.
    fn read(&mut self, files: Vec<Entry>, sink: &mut dyn FileSink) -> Result<(), GitError>;
}

/// The files of a commit.
pub struct CommitFiles<'a> {
    mirror: &'a mut Mirror,
    revision: &'a Revision,
    limits: &'a ReadLimits,
    /// Whether there may be enough files for the blob cache to help.
    is_large: bool,
    /// The directory that file names are relative to.
    above: String,
    /// The blob cache, held between the listing and the read.
    kept: BlobCache,
}

impl<'a> CommitFiles<'a> {
    /// Returns a source for reading a few files of `revision`.
    pub fn new(mirror: &'a mut Mirror, revision: &'a Revision, limits: &'a ReadLimits) -> CommitFiles<'a> {
        CommitFiles {
            above: mirror.directory(),
            mirror,
            revision,
            limits,
            is_large: false,
            kept: BlobCache::default(),
        }
    }

    /// Makes file names relative to the root of the commit.
    pub fn at_the_top(self) -> CommitFiles<'a> {
        CommitFiles {
            above: String::new(),
            ..self
        }
    }

    /// Prepares the source for reading whole directories, which may hold many files.
    pub fn in_directories(self) -> CommitFiles<'a> {
        CommitFiles {
            is_large: true,
            ..self
        }
    }
}

impl Mirror {
    /// Returns the directory that file names are relative to; empty for the repository's root.
    pub fn directory(&self) -> String {
        self.directory.join("/")
    }

    /// Returns how many bytes were read through [`CommitFiles`] since the last call.
    pub fn take_bytes_below(&mut self) -> u64 {
        std::mem::take(&mut self.bytes_below)
    }
}

impl FileSource for CommitFiles<'_> {
    /// Lists the commit's files at or below the paths `from`, with their sizes.
    fn list(&mut self, from: &[&str]) -> Result<Vec<Entry>, GitError> {
        // `above` is the repository directory that the caller's paths are relative to.
        let above = self.above.clone();
        let full = |path: &&str| file_path::below(&above, path);
        let paths: Vec<String> = from.iter().map(full).collect();
        // An empty path means the whole tree, for which git expects no path at all.
        let paths = if paths.iter().any(|path| matches!(path.as_str(), "" | ".")) {
            Vec::new()
        } else {
            paths
        };

        let revision = self.revision.as_str();
        let is_large = self.is_large;
        let (mut entries, kept) = self.mirror.repairing(|mirror| {
            // Git looks each file up for its size, which takes longer than the listing.
            let uses_cache = is_large && mirror.keeps_blobs();
            let (sizes, long) = if uses_cache {
                (Sizes::Ignored, None)
            } else {
                (Sizes::Wanted, Some("-l"))
            };
            let command = ["--literal-pathspecs", "ls-tree", "-r", "-z", "--full-tree"];
            let arguments = command.into_iter().chain(long).chain(["--", revision]);
            let arguments = arguments.chain(paths.iter().map(String::as_str));

            // Load the blob cache while git lists the tree.
            let (output, mut kept) = thread::scope(|scope| {
                let kept = scope.spawn(|| {
                    if uses_cache {
                        BlobCache::open(mirror.place.mirror())
                    } else {
                        BlobCache::unread(mirror.place.mirror())
                    }
                });
                let output = mirror.git(arguments, Input::Empty);
                (output, kept.join().unwrap_or_default())
            });
            let output = output?;

            let mut entries = parse_listing(&output, sizes)
                .map_err(|line| mirror.damaged(format!("cannot read the entry {}", escape_bytes(line))))?;
            drop(output);
            // The blob cache knows the sizes of its files, and git is asked only for the missing sizes.
            kept.find_all(&mut entries);
            mirror.add_sizes(&mut entries)?;
            Ok((entries, kept))
        })?;
        self.kept = kept;

        // Git's names start at the repository's root; the caller's start at the directory of the tree files.
        if !above.is_empty() {
            for entry in &mut entries {
                entry.name.drain(..(above.len() + 1).min(entry.name.len()));
            }
        }
        Ok(entries)
    }

    fn submodule_above(&mut self, path: &str) -> Result<Option<String>, GitError> {
        for ancestor in ancestors(path) {
            let full = file_path::below(&self.above, ancestor);
            let command = [
                "--literal-pathspecs",
                "ls-tree",
                "--full-tree",
                "--",
                self.revision.as_str(),
                &full,
            ];
            if self
                .mirror
                .git(command, Input::Empty)?
                .starts_with(SUBMODULE_MODE)
            {
                return Ok(Some(ancestor.to_owned()));
            }
        }
        Ok(None)
    }

    fn read(&mut self, files: Vec<Entry>, sink: &mut dyn FileSink) -> Result<(), GitError> {
        check_sum(&files, self.limits)?;
        self.mirror.bytes_below += files.iter().filter_map(|entry| entry.bytes).sum::<u64>();
        let sink = RefCell::new(sink);
        let kept = std::mem::take(&mut self.kept);
        self.mirror
            .repairing(|mirror| mirror.blobs(&files, &kept, &mut **sink.borrow_mut()))
    }
}

/// The files of a directory in the file system.
pub struct DirectoryFiles<'a> {
    pub directory: &'a Path,
    pub limits: &'a ReadLimits,
}

impl FileSource for DirectoryFiles<'_> {
    /// Lists the files on disk at or below the paths `from`, sorted by name.
    fn list(&mut self, from: &[&str]) -> Result<Vec<Entry>, GitError> {
        let mut entries = Vec::new();
        let mut waiting: Vec<PathBuf> = from.iter().map(PathBuf::from).collect();
        let mut listed = BTreeSet::new();
        while let Some(path) = waiting.pop() {
            let place = self.directory.join(&path);
            let metadata = match fs::symlink_metadata(&place) {
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                    continue;
                }
                metadata => metadata.map_err(io_error("stat", &place))?,
            };

            let kind = metadata.file_type();
            let is_inside = path.components().any(|it| matches!(it, Component::Normal(_)));
            // A nested clone is listed as a submodule, as in a commit.
            if kind.is_dir() && !(is_inside && place.join(".git").exists()) {
                // Many mounts may share a directory.
                if !listed.insert(path.clone()) {
                    continue;
                }
                for entry in fs::read_dir(&place).map_err(io_error("read", &place))? {
                    let name = entry.map_err(io_error("read", &place))?.file_name();
                    let is_git = path == Path::new(".") && name == ".git";
                    if !is_git {
                        waiting.push(path.join(name));
                    }
                }
                continue;
            }

            let path = path.strip_prefix(".").unwrap_or(&path).to_owned();
            entries.push(Entry {
                kind: match (kind.is_file(), kind.is_symlink()) {
                    (true, _) => EntryKind::File,
                    (_, true) => EntryKind::Symlink,
                    _ if kind.is_dir() => EntryKind::Submodule,
                    _ => EntryKind::Special,
                },
                id: ObjectId::default(),
                kept: None,
                bytes: Some(metadata.len()),
                name: path.into_os_string().into_vec(),
            });
        }

        // One mount may be within another.
        entries.sort_by(|left, right| left.name.cmp(&right.name));
        entries.dedup_by(|left, right| left.name == right.name);
        Ok(entries)
    }

    fn submodule_above(&mut self, path: &str) -> Result<Option<String>, GitError> {
        let is_clone = |ancestor: &&str| self.directory.join(ancestor).join(".git").exists();
        Ok(ancestors(path).find(is_clone).map(str::to_owned))
    }

    fn read(&mut self, files: Vec<Entry>, sink: &mut dyn FileSink) -> Result<(), GitError> {
        self.read_or(files, sink, &|_| Ok(None))
    }
}

/// A function that returns the bytes to use instead of a file's contents, if any.
type Substitute<'a> = &'a dyn Fn(&Path) -> Result<Option<Vec<u8>>, GitError>;

impl DirectoryFiles<'_> {
    /// Passes files from the disk to `sink`. If `substitute` returns bytes for a file, they replace its
    /// contents.
    pub(super) fn read_or(
        &self,
        files: Vec<Entry>,
        sink: &mut dyn FileSink,
        substitute: Substitute<'_>,
    ) -> Result<(), GitError> {
        check_sum(&files, self.limits)?;
        let names: Vec<String> = files.iter().map(|entry| escape_bytes(&entry.name)).collect();
        let size = |entry: &Entry| entry.bytes.unwrap_or(0) as usize;
        let sizes: Vec<_> = names
            .iter()
            .map(String::as_str)
            .zip(files.iter().map(size))
            .collect();
        // The sink can decline the contents once it has seen the names and sizes.
        if !sink.begin(&sizes) {
            return Ok(());
        }

        for (place, entry) in files.iter().enumerate() {
            let path = self
                .directory
                .join(Path::new(std::ffi::OsStr::from_bytes(&entry.name)));
            if let Some(bytes) = substitute(&path)? {
                sink.take(place, &bytes);
                continue;
            }

            let file = File::open(&path).map_err(io_error("open", &path))?;
            let mut bytes = Vec::new();
            // The file may have grown since it was listed.
            let mut bounded = file.take(size(entry) as u64);
            bounded.read_to_end(&mut bytes).map_err(io_error("read", &path))?;
            sink.take(place, &bytes);
        }
        Ok(())
    }
}

/// Returns the directories above a relative path, the outermost first.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(end, _)| &path[..end])
}

fn check_sum(files: &[Entry], limits: &ReadLimits) -> Result<(), GitError> {
    let limits = ReadLimits {
        // Each file becomes a znode, so the limit on znodes applies.
        files_max: usize::MAX,
        ..limits.clone()
    };
    check_total(files.iter().map(|entry| entry.bytes.unwrap_or(0)), &limits)
}
