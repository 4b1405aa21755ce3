//! The files that differ between two commits, by `git diff-tree`, and their bytes.
//!
//! This module reports no errors: if it has no result, the whole commit is read, and that read reports the error.

use treekeeper_model::{Revision, SourceFile};

use super::below::{CommitFiles, FileSource};
use super::listing::{Changed, Entry, EntryChange, kind_of};
use super::mirror::Mirror;
use super::object_id::ObjectId;
use super::options::ReadLimits;
use super::process::Input;
use super::read::WholeFiles;

const DIFF_TREE: [&str; 7] = [
    "diff-tree",
    "-r",
    "-z",
    "--raw",
    "--no-abbrev",
    "--no-renames",
    "--ignore-submodules=none",
];

impl Mirror {
    /// Returns the changed files of the whole repository, with names relative to its root.
    pub fn changes(&self, old: &Revision, new: &Revision) -> Option<Vec<Changed>> {
        let arguments = DIFF_TREE.into_iter().chain([old.as_str(), new.as_str(), "--"]);
        let printed = self.git(arguments, Input::Empty).ok()?;
        let mut fields = printed.split(|byte| *byte == 0);
        let mut changes = Vec::new();
        while let (Some(record), Some(path)) = (fields.next(), fields.next()) {
            changes.push(parse_record(record, path)?);
        }
        Some(changes)
    }

    /// Returns the changes below the directory of the tree files, with names relative to that directory.
    pub fn in_directory(&self, changes: &[Changed]) -> Vec<Changed> {
        let above: String = self.directory.iter().map(|name| format!("{name}/")).collect();
        let below = |Changed { entry, how }: &Changed| {
            let name = entry.name.strip_prefix(above.as_bytes())?.to_vec();
            let entry = Entry {
                name,
                ..entry.clone()
            };
            Some(Changed { entry, how: *how })
        };
        changes.iter().filter_map(below).collect()
    }

    /// Returns these regular files of a commit, whose sizes need not be known; `None` if one is larger than `limits` allow.
    pub fn contents(
        &mut self,
        revision: &Revision,
        mut entries: Vec<Entry>,
        limits: &ReadLimits,
    ) -> Option<Vec<SourceFile>> {
        self.add_sizes(&mut entries).ok()?;
        if entries
            .iter()
            .any(|entry| entry.bytes > Some(limits.file_bytes_max))
        {
            return None;
        }
        let mut files = WholeFiles::default();
        let bytes_below = self.bytes_below;
        let read = CommitFiles::new(self, revision, limits).read(entries, &mut files);
        self.bytes_below = bytes_below;
        read.ok().map(|()| files.0)
    }
}

/// Parses `:OLD_MODE NEW_MODE OLD_ID NEW_ID STATUS`.
fn parse_record(record: &[u8], name: &[u8]) -> Option<Changed> {
    let words: Vec<&str> = std::str::from_utf8(record).ok()?.split(' ').collect();
    let [_, mode, _, id, status] = words[..] else {
        return None;
    };
    let how = match status {
        "A" | "T" => EntryChange::Added,
        "M" => EntryChange::Modified,
        "D" => EntryChange::Removed,
        _ => return None,
    };
    let entry = Entry {
        kind: kind_of(mode),
        id: ObjectId::parse(id)?,
        bytes: None,
        kept: None,
        name: name.to_vec(),
    };
    Some(Changed { entry, how })
}
