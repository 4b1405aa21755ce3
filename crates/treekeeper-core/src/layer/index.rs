//! Which files write to which top-level znode, so that of another commit only the changed ones are evaluated.
//!
//! Top-level znodes are independent of each other: one is made of the sections that write to it, in whatever files,
//! overlays and layers. So excerpts of the files mean the same for it as the files do. Only limits of sums depend on
//! everything, and are checked here. No text is kept, and no error is reported: `None` means "read all files".

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Evaluated, Rules};
use crate::model::DesiredTree;
use crate::model::text_file::readable;
use crate::treefile::{self, SourceFile, named_in_text, sections};

/// The tree files of a valid commit, by their places in its list of files.
#[derive(Clone, Debug)]
pub struct Index {
    files: Vec<Arc<IndexedFile>>,
    /// An upper bound of the steps that the expressions of each file take.
    steps: Vec<usize>,
    writers: Arc<Writers>,
}

/// What is kept of a tree file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IndexedFile {
    bytes: usize,
    /// Bytes of the names of its top-level nodes, as they are written.
    name_bytes: usize,
    /// The SHA-256 of what it says of each top-level znode. The only one of a file has none: it changes with the file, and
    /// hashing can cost as much as evaluating.
    tops: BTreeMap<Box<str>, Option<[u8; 32]>>,
    /// The files that its values name, each with the top-level znode of the value.
    values: Vec<(String, Box<str>)>,
}

/// Where top-level znodes come from; most commits share it with the one before.
#[derive(Debug, Default)]
struct Writers {
    /// The places of the files that write to each.
    files: BTreeMap<Box<str>, Vec<usize>>,
    /// Those that each file is a value in.
    values: BTreeMap<String, Vec<Box<str>>>,
    /// Bytes of all their names.
    name_bytes: usize,
}

/// The index of another commit, before what has changed in it is evaluated.
#[derive(Debug)]
pub struct Revised {
    index: Index,
    /// The places of the files with another text.
    changed: BTreeSet<usize>,
    /// The top-level znodes to evaluate; the caller may add any.
    pub tops: BTreeSet<Box<str>>,
}

impl IndexedFile {
    /// Returns what is kept of a file; `None` if it isn't UTF-8.
    pub fn of(file: &SourceFile) -> Option<IndexedFile> {
        let mut texts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let (mut name_bytes, mut values) = (0, Vec::new());
        let bytes = readable(&file.bytes);
        for section in sections(std::str::from_utf8(&bytes).ok()?) {
            let Some(top) = section.top() else { continue };
            name_bytes += section.name.map_or(0, str::len);
            texts.entry(top).or_default().push(section.text);
            let named = named_in_text(&file.name, section.text).into_iter();
            values.extend(named.map(|path| (path.trim_start_matches("./").to_owned(), top.into())));
        }
        let has_several = texts.len() > 1;
        let hashed = |(top, texts): (&str, Vec<&str>)| (top.into(), has_several.then(|| hash(&texts)));
        Some(IndexedFile {
            bytes: file.bytes.len(),
            name_bytes,
            tops: texts.into_iter().map(hashed).collect(),
            values,
        })
    }

    /// Returns the top-level znodes of which it may say something that `other` doesn't.
    fn beyond<'a>(&'a self, other: Option<&'a IndexedFile>) -> impl Iterator<Item = Box<str>> + 'a {
        let others = move |top: &str| *other?.tops.get(top)?;
        let tops = self.tops.iter();
        tops.filter(move |(top, hash)| hash.is_none() || **hash != others(top))
            .map(|(top, _)| top.clone())
    }

    fn writes_like(&self, other: &IndexedFile) -> bool {
        self.tops.keys().eq(other.tops.keys()) && self.values == other.values
    }
}

fn hash(texts: &[&str]) -> [u8; 32] {
    let hasher = texts.iter().fold(Sha256::new(), Digest::chain_update);
    hasher.finalize().into()
}

impl Writers {
    fn of(files: &[Arc<IndexedFile>]) -> Arc<Writers> {
        let mut writers = Writers::default();
        for (place, file) in files.iter().enumerate() {
            for top in file.tops.keys() {
                writers.files.entry(top.clone()).or_default().push(place);
            }
            for (path, top) in &file.values {
                writers.values.entry(path.clone()).or_default().push(top.clone());
            }
        }
        writers.name_bytes = writers.files.keys().map(|top| top.len()).sum();
        Arc::new(writers)
    }
}

impl Index {
    /// Returns the index of files that were evaluated without an error, with their [`Evaluated::steps`].
    pub fn new(files: Vec<IndexedFile>, steps: Vec<usize>) -> Index {
        debug_assert!(files.len() == steps.len(), "each file was evaluated");
        let files: Vec<_> = files.into_iter().map(Arc::new).collect();
        Index {
            writers: Writers::of(&files),
            files,
            steps,
        }
    }

    /// Returns each file with its steps, as [`Index::new`] takes them.
    pub fn files(&self) -> Vec<(IndexedFile, usize)> {
        let files = self.files.iter().map(|file| IndexedFile::clone(file));
        files.zip(self.steps.iter().copied()).collect()
    }

    /// Returns the places of the files that write to these top-level znodes.
    pub fn writers<'a>(&self, tops: impl Iterator<Item = &'a str>) -> BTreeSet<usize> {
        let places = tops.filter_map(|top| self.writers.files.get(top));
        places.flatten().copied().collect()
    }

    /// Returns the top-level znodes in which the file at `path` is a value.
    pub fn tops_with_value(&self, path: &str) -> &[Box<str>] {
        self.writers.values.get(path).map_or(&[], Vec::as_slice)
    }

    /// Begins the index of another commit. `before` has, for each of its files, the place of the one with the same name
    /// here; `texts` has those that are new or changed, by their places.
    pub fn revise(&self, before: &[Option<usize>], texts: &BTreeMap<usize, SourceFile>) -> Option<Revised> {
        let (mut files, mut steps, mut tops) = (Vec::new(), Vec::new(), BTreeSet::new());
        let mut is_gone = vec![true; self.files.len()];
        let mut has_same_writers = before.iter().copied().eq((0..self.files.len()).map(Some));
        for (place, before) in before.iter().enumerate() {
            let old = before.map(|before| &self.files[before]);
            steps.push(before.map_or(0, |before| self.steps[before]));
            before.iter().for_each(|before| is_gone[*before] = false);
            let Some(text) = texts.get(&place) else {
                files.push(Arc::clone(old?));
                continue;
            };
            let new = IndexedFile::of(text)?;
            tops.extend(new.beyond(old.map(Arc::as_ref)));
            tops.extend(old.iter().flat_map(|old| old.beyond(Some(&new))));
            has_same_writers &= old.is_some_and(|old| old.writes_like(&new));
            files.push(Arc::new(new));
        }
        let gone = self.files.iter().zip(is_gone).filter(|(_, is_gone)| *is_gone);
        tops.extend(gone.flat_map(|(file, _)| file.beyond(None)));
        let writers = match has_same_writers {
            true => Arc::clone(&self.writers),
            false => Writers::of(&files),
        };
        Some(Revised {
            index: Index {
                files,
                steps,
                writers,
            },
            changed: texts.keys().copied().collect(),
            tops,
        })
    }
}

impl Revised {
    /// Returns the places of the files whose excerpts are to be evaluated.
    pub fn needed(&self) -> BTreeSet<usize> {
        &self.index.writers(self.tops.iter().map(AsRef::as_ref)) | &self.changed
    }

    /// Returns a file without the sections of other top-level znodes.
    pub fn excerpt(&self, place: usize, file: SourceFile) -> Option<SourceFile> {
        if self.covers(place) {
            return Some(file);
        }
        let bytes = readable(&file.bytes);
        let sections = sections(std::str::from_utf8(&bytes).ok()?).into_iter();
        let wanted = sections.filter(|section| section.top().is_none_or(|top| self.tops.contains(top)));
        let text: String = wanted.map(|section| section.text).collect();
        Some(SourceFile {
            name: file.name,
            bytes: text.into_bytes(),
        })
    }

    /// Returns whether a file is its own excerpt.
    fn covers(&self, place: usize) -> bool {
        self.index.files[place]
            .tops
            .keys()
            .all(|top| self.tops.contains(top))
    }

    /// Puts what the excerpts desire, in the order of [`Revised::needed`], into the tree of the commit before; `None` if a
    /// limit may be exceeded.
    pub fn finish(
        mut self,
        mut desired: DesiredTree,
        part: &Evaluated,
        rules: &Rules,
    ) -> Option<(Index, DesiredTree)> {
        let (parse, layer) = (&rules.parse_limits, &rules.layer_limits);
        for (place, steps) in self.needed().into_iter().zip(&part.steps) {
            // What the replaced sections took is not known, so it is not subtracted.
            let others = if self.covers(place) {
                0
            } else {
                self.index.steps[place]
            };
            self.index.steps[place] = others + steps;
            let file = &self.index.files[place];
            if others + steps >= treefile::file_steps(file.bytes)
                || file.bytes > parse.file_bytes.min(u32::MAX as usize)
                || file.name_bytes > parse.child_names_bytes
            {
                return None;
            }
        }
        desired.replace_tops(&self.tops, &part.desired);
        let is_within = desired.tree.len() <= parse.znodes.min(layer.znodes)
            && self.index.writers.name_bytes <= layer.child_names_bytes;
        is_within.then_some((self.index, desired))
    }
}
