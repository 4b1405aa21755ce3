//! Batches that apply many edits to a file at once.
//!
//! Editing znode by znode parses a file again for each znode. A batch derives every edit from the unchanged text and
//! merges the edits that do not overlap. A batch is only a proposal: the caller verifies the result, and falls back to
//! single edits if that fails.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use treekeeper_model::ZnodePath;

use super::text::{TextFile, line_start, next_line};
use super::working_copy::Files;

/// The number of bytes that are compared at once.
const CHUNK: usize = 256;

/// The replacement of a part of a file's text.
#[derive(Clone)]
pub(super) struct Splice {
    pub file: String,
    pub part: Range<usize>,
    pub with: String,
}

/// The edits that are not written yet.
#[derive(Clone, Default)]
pub(super) struct Batch {
    texts: BTreeMap<String, Rc<TextFile>>,
    /// The edit that is proposed for each znode of a mount with layout `leaves`.
    pub leaves: BTreeMap<ZnodePath, Splice>,
    /// The edits of the current znode.
    pub pending: Vec<Splice>,
    /// The new text by file, start, end and order of arrival.
    accepted: BTreeMap<(String, usize, usize, usize), String>,
}

impl Splice {
    /// Returns the difference of two texts: whole lines, unless it is within one line.
    pub fn between(file: &str, old: &str, new: &str) -> Splice {
        let mut start = old.floor_char_boundary(common_start(old.as_bytes(), new.as_bytes()));
        let ends = |start: usize| {
            let common = common_end(&old.as_bytes()[start..], &new.as_bytes()[start..]);
            let end = old.ceil_char_boundary(old.len() - common);
            (end, new.len() - (old.len() - end))
        };
        let (mut end, mut new_end) = ends(start);
        if old[start..end].contains('\n') || new[start..new_end].contains('\n') {
            start = line_start(old, start);
            (end, new_end) = ends(start);
            if end != line_start(old, end) || new_end != line_start(new, new_end) {
                let rest = next_line(old, end) - end;
                end += rest;
                new_end += rest;
            }
        }
        Splice {
            file: file.to_owned(),
            part: start..end,
            with: new[start..new_end].to_owned(),
        }
    }
}

fn common_start(one: &[u8], other: &[u8]) -> usize {
    let chunks = one.chunks_exact(CHUNK).zip(other.chunks_exact(CHUNK));
    let same = chunks.take_while(|(one, other)| one == other).count() * CHUNK;
    let rest = one[same..].iter().zip(&other[same..]);
    same + rest.take_while(|(one, other)| one == other).count()
}

fn common_end(one: &[u8], other: &[u8]) -> usize {
    let chunks = one.rchunks_exact(CHUNK).zip(other.rchunks_exact(CHUNK));
    let same = chunks.take_while(|(one, other)| one == other).count() * CHUNK;
    let rest = one.iter().rev().skip(same).zip(other.iter().rev().skip(same));
    same + rest.take_while(|(one, other)| one == other).count()
}

impl Batch {
    /// Returns a file as it was before the batch.
    pub fn text(&mut self, files: &Files, name: &str) -> Rc<TextFile> {
        let read = || Rc::new(TextFile::new(files.get(name).map_or(&[], |bytes| bytes)));
        Rc::clone(self.texts.entry(name.to_owned()).or_insert_with(read))
    }

    /// Accepts the pending edits unless any overlaps another edit; returns their files.
    pub fn accept(&mut self) -> Option<Vec<String>> {
        let mut taken = Vec::new();
        for Splice { file, part, with } in std::mem::take(&mut self.pending) {
            let key = (file, part.start, part.end, self.accepted.len());
            let before = self.accepted.range(..&key).next_back();
            let after = self.accepted.range(&key..).next();
            if before.is_some_and(|((file, _, end, _), _)| *file == key.0 && *end > part.start)
                || after.is_some_and(|((file, start, ..), _)| *file == key.0 && *start < part.end)
                || self.texts.get(&key.0).is_none_or(|text| text.has_mixed_line_ends)
            {
                for key in &taken {
                    self.accepted.remove(key);
                }
                return None;
            }

            self.accepted.insert(key.clone(), with);
            taken.push(key);
        }

        Some(taken.into_iter().map(|key| key.0).collect())
    }

    /// Returns the bytes of each edited file.
    pub(crate) fn edited(&self) -> impl Iterator<Item = (&String, Vec<u8>)> {
        self.texts.iter().filter_map(|(name, file)| {
            let splices = self.accepted.range((name.clone(), 0, 0, 0)..);
            let mut splices = splices.take_while(|(key, _)| key.0 == *name).peekable();
            splices.peek()?;
            let mut text = String::new();
            let mut copied = 0;
            for ((_, start, end, _), with) in splices {
                text.extend([&file.text[copied..*start], with]);
                copied = *end;
            }
            Some((name, file.with(&(text + &file.text[copied..]))))
        })
    }
}
