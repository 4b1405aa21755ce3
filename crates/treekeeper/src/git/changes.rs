//! The files that differ between two commits, by `git diff-tree`, and their bytes.
//!
//! Reports no errors: where it has no answer, the commit is read completely, and that says what is wrong.

use treekeeper_core::model::Revision;
use treekeeper_core::treefile::SourceFile;

use super::below::{Below, OfCommit};
use super::listing::{Changed, Entry, How, kind_of};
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
/// Git echoes a line that names no object, and no path begins like this one. It also comes first: a git that has
/// echoed it is started again if it dies of a missing commit.
const END: &str = "/\n";

impl Mirror {
    /// Returns what differs below the directory of the tree files.
    pub fn changes(&mut self, old: &Revision, new: &Revision) -> Option<Vec<Changed>> {
        match self.compared.take() {
            Some((from, to, changes)) if (&from, &to) == (old, new) => Some(changes),
            _ => self.diff_tree(old, new),
        }
    }

    /// Does other work while a git that stays compares two commits, which [`Mirror::changes`] then finds cached.
    pub(super) fn comparing<T>(
        &mut self,
        old: Option<&Revision>,
        new: &Revision,
        work: impl FnOnce(&Mirror) -> T,
    ) -> T {
        let Some(old) = old.filter(|_| self.lasting.is_some()) else {
            return work(self);
        };
        let (done, changes) = std::thread::scope(|scope| {
            let changes = scope.spawn(|| self.diff_tree(old, new));
            (work(self), changes.join().unwrap_or_default())
        });
        self.compared = changes.map(|changes| (old.clone(), new.clone(), changes));
        done
    }

    fn diff_tree(&self, old: &Revision, new: &Revision) -> Option<Vec<Changed>> {
        let is_complete = |printed: &[u8]| {
            matches!(
                printed.strip_suffix(END.as_bytes()),
                Some([b'/', b'\n'] | [.., 0])
            )
        };
        let git = &self.lasting.clone().unwrap_or_default().diff_tree;
        let printed = self.ask(git, &DIFF_TREE, format!("{END}{new} {old}\n{END}"), is_complete)?;
        let above: String = self.directory.iter().map(|name| format!("{name}/")).collect();
        let mut fields = printed.strip_prefix(END.as_bytes())?.split(|byte| *byte == 0);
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
