//! The files that differ between two commits, by `git diff-tree`, and their bytes.
//!
//! Reports no errors: where it has no answer, the commit is read completely, and that says what is wrong.

use treekeeper_core::model::Revision;
use treekeeper_core::treefile::SourceFile;

use super::below::{Below, OfCommit};
use super::listing::{Entry, kind_of};
use super::mirror::Mirror;
use super::object_id::ObjectId;
use super::objects::BLOBS_MAX;
use super::options::ReadLimits;
use super::read::WholeFiles;

/// With `--always` the commit's id comes first, also without changes: of a commit that it lacks git prints nothing.
const DIFF_TREE: [&str; 9] = [
    "diff-tree",
    "--stdin",
    "--always",
    "-r",
    "-z",
    "--raw",
    "--no-abbrev",
    "--no-renames",
    "--ignore-submodules=none",
];
/// Git echoes a line that names no object, and no path begins like this one.
const END: &str = "/\n";

/// Anything but a directory that differs between two commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changed {
    /// What is there now, without a size, named from the directory of the tree files on.
    pub entry: Entry,
    pub how: How,
}

/// How an entry differs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// It is new, or of another kind than before.
    Added,
    Modified,
    Removed,
}

impl Mirror {
    /// Returns what differs below the directory of the tree files.
    pub fn changes(&self, old: &Revision, new: &Revision) -> Option<Vec<Changed>> {
        let is_complete = |printed: &[u8]| matches!(printed.strip_suffix(END.as_bytes()), Some([] | [.., 0]));
        let git = &self.lasting.clone().unwrap_or_default().diff_tree;
        let printed = self.ask(git, &DIFF_TREE, format!("{new} {old}\n{END}"), is_complete)?;
        let above: String = self.directory.iter().map(|name| format!("{name}/")).collect();
        let mut fields = printed.split(|byte| *byte == 0);
        fields.next().filter(|id| *id == new.as_str().as_bytes())?;
        let mut changes = Vec::new();
        while let (Some(record), Some(path)) = (fields.next(), fields.next()) {
            if let Some(name) = path.strip_prefix(above.as_bytes()) {
                changes.push(parse_record(record, name)?);
            }
        }
        Some(changes)
    }

    /// Returns these regular files of a commit, whose sizes need not be known; `None` if one is larger than `limits` allow.
    pub fn contents(
        &mut self,
        revision: &Revision,
        mut entries: Vec<Entry>,
        limits: &ReadLimits,
    ) -> Option<Vec<SourceFile>> {
        let file = |entry: &Entry| {
            let (name, bytes) = (entry.text().to_owned(), self.object(&entry.id.to_string())?.bytes);
            (bytes.len() as u64 <= limits.file_bytes_max).then_some(SourceFile { name, bytes })
        };
        if entries.len() <= BLOBS_MAX
            && let Some(files) = entries.iter().map(file).collect()
        {
            return Some(files);
        }
        self.add_sizes(&mut entries).ok()?;
        if entries
            .iter()
            .any(|entry| entry.bytes > Some(limits.file_bytes_max))
        {
            return None;
        }
        let mut files = WholeFiles::default();
        OfCommit::new(self, revision, limits)
            .read(entries, &mut files)
            .ok()?;
        Some(files.0)
    }
}

/// Parses `:OLD_MODE NEW_MODE OLD_ID NEW_ID STATUS`.
fn parse_record(record: &[u8], name: &[u8]) -> Option<Changed> {
    let words: Vec<&str> = std::str::from_utf8(record).ok()?.split(' ').collect();
    let [_, mode, _, id, status] = words[..] else {
        return None;
    };
    let how = match status {
        "A" | "T" => How::Added,
        "M" => How::Modified,
        "D" => How::Removed,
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
