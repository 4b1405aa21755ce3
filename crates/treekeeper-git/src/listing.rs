//! Git's listing of a tree: its entries, and the directory that is listed.
//!
//! Names may be any bytes; nothing is opened or judged here.

use super::error::{EntryKind, GitError};
use super::object_id::ObjectId;
use super::text::escape;

/// How deep the directory of the tree files may be.
const DEPTH_MAX: usize = 64;

/// An entry of a tree, as git lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub kind: EntryKind,
    /// The default id for a file outside any commit.
    pub(super) id: ObjectId,
    /// In bytes; only for files, and only if sizes were requested.
    pub bytes: Option<u64>,
    /// The entry's offset in the blob cache, if it is known to be cached.
    pub(super) kept: Option<u32>,
    /// Any bytes but NUL.
    pub name: Vec<u8>,
}

impl Entry {
    /// Returns whether the entry is a regular file.
    pub fn is_file(&self) -> bool {
        self.kind == EntryKind::File
    }

    /// Returns whether two entries of commits have the same bytes.
    pub fn has_same_contents(&self, other: &Entry) -> bool {
        self.id == other.id
    }

    /// Returns the name; empty if it isn't UTF-8, in which case the file is never read.
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.name).unwrap_or_default()
    }
}

/// An entry other than a directory that differs between two commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changed {
    /// The entry in the new commit, without a size.
    pub entry: Entry,
    pub how: EntryChange,
}

/// How an entry differs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryChange {
    /// The entry is new, or has changed its kind.
    Added,
    Modified,
    Removed,
}

/// Whether to list the sizes of blobs, for which git has to read each object's header.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sizes {
    Wanted,
    Ignored,
}

/// Returns the directories that a path names, each a layer over those before it.
pub(super) fn checked_directories(path: &str) -> Result<Vec<Vec<String>>, GitError> {
    path.split(':').map(checked_directory).collect()
}

/// Returns the components of the directory of the tree files, none for the root; refuses paths outside the
/// repository.
pub(super) fn checked_directory(path: &str) -> Result<Vec<String>, GitError> {
    let components: Vec<String> = path
        .split('/')
        .filter(|part| !matches!(*part, "" | "."))
        .map(str::to_owned)
        .collect();
    let is_hostile = path.starts_with('/')
        || path.is_empty()
        || path.chars().any(char::is_control)
        || components.len() > DEPTH_MAX
        || components.iter().any(|part| part == "..");
    if is_hostile {
        Err(GitError::PathRefused { path: escape(path) })
    } else {
        Ok(components)
    }
}

/// Parses the output of `git ls-tree -z -l`.
///
/// # Errors
/// The invalid record.
pub fn read_listing(output: &[u8]) -> Result<Vec<Entry>, &[u8]> {
    parse_listing(output, Sizes::Wanted)
}

/// As [`read_listing`], with or without sizes.
pub(super) fn parse_listing(output: &[u8], sizes: Sizes) -> Result<Vec<Entry>, &[u8]> {
    // Allocate once: there may be a million entries.
    let mut entries = Vec::with_capacity(output.iter().filter(|byte| **byte == 0).count());
    for line in output.split(|byte| *byte == 0).filter(|line| !line.is_empty()) {
        entries.push(parse_entry(line, sizes).ok_or(line)?);
    }
    Ok(entries)
}

/// Parses `MODE TYPE ID[ SIZE]\tNAME`, with sizes padded on the left; a blob without a size is one that git
/// can't find.
fn parse_entry(line: &[u8], sizes: Sizes) -> Option<Entry> {
    let tab = line.iter().position(|byte| *byte == b'\t')?;
    let mut words = std::str::from_utf8(&line[..tab]).ok()?.split(' ');
    let mut word = || words.next().filter(|word| !word.is_empty());
    let mode = word()?;
    let _ = word()?;
    let id = ObjectId::parse(word()?)?;
    let kind = kind_of(mode);
    let bytes = match (kind, sizes) {
        (EntryKind::File, Sizes::Wanted) => Some(words.find(|word| !word.is_empty())?.parse().ok()?),
        _ => None,
    };
    Some(Entry {
        kind,
        id,
        bytes,
        kept: None,
        name: line[tab + 1..].to_vec(),
    })
}

pub(super) fn kind_of(mode: &str) -> EntryKind {
    match mode {
        "100644" | "100755" | "100664" => EntryKind::File,
        "120000" => EntryKind::Symlink,
        "160000" => EntryKind::Submodule,
        "040000" | "40000" => EntryKind::Directory,
        _ => EntryKind::Special,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_must_be_a_relative_path_inside_the_repository() {
        assert_eq!(checked_directory(".").unwrap(), Vec::<String>::new());
        assert_eq!(checked_directory("./a//b/").unwrap(), ["a", "b"]);
        for path in ["", "/", "/a", "..", "a/../b", "a\nb"] {
            assert!(checked_directory(path).is_err(), "{path}");
        }
    }
}
