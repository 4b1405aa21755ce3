//! Single objects of the mirror, from a git that stays: the few that a small change needs.
//!
//! Whatever is `None` here is asked of a git of its own, which also says what is wrong.

use treekeeper_core::model::Revision;

use super::lasting::LastingGit;
use super::listing::{Entry, Sizes, parse_tree};
use super::mirror::{Mirror, local};
use super::object_id::{ObjectId, is_object};
use super::process::Input;

/// The most that is printed in answer to one question, in bytes.
const ANSWER_BYTES_MAX: u64 = 16 << 20;
/// So many blobs are printed one by one, if one answer could hold them all; git prints more while they are taken.
pub(super) const BLOBS_MAX: usize = 64;
/// How many commits are looked at one by one.
const COMMITS_MAX: usize = 64;

/// An object whose bytes are what its id says.
pub(super) struct Object {
    pub kind: String,
    pub bytes: Vec<u8>,
}

impl Mirror {
    /// Returns the object with this id, or with another name.
    pub(super) fn object(&self, name: &str) -> Option<Object> {
        let mut bytes = self.cat_file(format!("contents {name}\n"), |printed| {
            match Header::of(printed) {
                Some(header) => printed.len() > header.start + header.bytes,
                // What isn't there has a line without a size.
                None => printed.contains(&b'\n'),
            }
        })?;
        let header = Header::of(&bytes)?;
        bytes.truncate(header.start + header.bytes);
        bytes.drain(..header.start);
        let Header { id, kind, .. } = header;
        is_object(&kind, &id, &bytes).then_some(Object { kind, bytes })
    }

    /// Returns these blobs, if they are few and small.
    pub(super) fn few_blobs(&self, files: &[&Entry]) -> Option<Vec<Vec<u8>>> {
        let bytes: Option<u64> = files.iter().map(|entry| entry.bytes).sum();
        if files.len() > BLOBS_MAX || bytes? > ANSWER_BYTES_MAX / 2 {
            return None;
        }
        let blob = |entry: &&Entry| Some(self.object(&entry.id.to_string())?.bytes);
        files.iter().map(blob).collect()
    }

    /// Returns the entries of the tree, or of the commit's tree, with this id.
    pub(super) fn listed(&self, id: &str, sizes: Sizes) -> Option<Vec<Entry>> {
        let tree = self.object(&format!("{id}^{{tree}}"))?;
        let mut entries = parse_tree(&tree.bytes, id.len() / 2)?;
        if sizes == Sizes::Wanted {
            self.measure(&mut entries)?;
        }
        Some(entries)
    }

    /// Notes the sizes of files; git is asked for those that were not listed before.
    fn measure(&self, entries: &mut [Entry]) -> Option<()> {
        let mut known = self.lasting.as_ref()?.sizes();
        let files = entries.iter_mut().filter(|entry| entry.is_file());
        let mut new = Vec::new();
        for entry in files {
            entry.bytes = known.get(&entry.id).copied();
            if entry.bytes.is_none() {
                new.push(entry);
            }
        }
        if new.is_empty() {
            return Some(());
        }
        let question = new.iter().map(|entry| format!("info {}\n", entry.id)).collect();
        let lines = |printed: &[u8]| printed.iter().filter(|byte| **byte == b'\n').count();
        let printed = self.cat_file(question, |printed| lines(printed) == new.len())?;
        let mut rest = printed.as_slice();
        for entry in new {
            let header = Header::of(rest)?;
            entry.bytes = Some(header.bytes as u64);
            rest = &rest[header.start..];
        }
        let sized = |entry: &Entry| Some((entry.id, entry.bytes?));
        *known = entries.iter().filter_map(sized).collect();
        Some(())
    }

    /// Returns whether a few commits with one parent each lead from `descendant` to `ancestor`: they have the same root
    /// then.
    pub(super) fn is_next(&self, ancestor: &Revision, descendant: &Revision) -> bool {
        let mut commit = descendant.clone();
        for _ in 0..COMMITS_MAX {
            match self.only_parent(&commit) {
                Some(parent) if parent == *ancestor => return true,
                Some(parent) => commit = parent,
                None => return false,
            }
        }
        false
    }

    fn only_parent(&self, commit: &Revision) -> Option<Revision> {
        let commit = self.object(commit.as_str())?;
        let head = commit.bytes.split(|byte| *byte == b'\n');
        let head = head.take_while(|line| !line.is_empty());
        let mut parents = head.filter_map(|line| line.strip_prefix(b"parent "));
        match (parents.next(), parents.next()) {
            (Some(parent), None) => Revision::parse(std::str::from_utf8(parent).ok()?),
            _ => None,
        }
    }

    fn cat_file(&self, question: String, is_complete: impl Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
        let (git, arguments) = (
            &self.lasting.as_ref()?.cat_file,
            ["cat-file", "--batch-command", "--buffer"],
        );
        self.ask(git, &arguments, question + "flush\n", is_complete)
    }

    /// Returns the answer of a git that stays, which is started with these arguments.
    pub(super) fn ask(
        &self,
        git: &LastingGit,
        arguments: &[&str],
        question: String,
        is_complete: impl Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        let mut invocation = local(Some(self.place.mirror()), arguments, Input::Empty);
        invocation.stdout_bytes_max = ANSWER_BYTES_MAX;
        git.ask(&self.runner, &invocation, question, is_complete)
    }
}

/// The line before an object: `ID TYPE SIZE`.
struct Header {
    id: ObjectId,
    kind: String,
    bytes: usize,
    /// Where the object begins.
    start: usize,
}

impl Header {
    /// Returns the header that is printed first, if it is there.
    fn of(printed: &[u8]) -> Option<Header> {
        let end = printed.iter().position(|byte| *byte == b'\n')?;
        let mut words = std::str::from_utf8(&printed[..end]).ok()?.split(' ');
        Some(Header {
            id: ObjectId::parse(words.next()?)?,
            kind: words.next()?.to_owned(),
            bytes: words.next()?.parse().ok()?,
            start: end + 1,
        })
    }
}
