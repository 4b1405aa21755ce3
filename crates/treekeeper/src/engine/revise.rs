//! Reads a commit as a change to one that is known: only the files that `git diff-tree` names, and those that write to
//! the same top-level znodes.
//!
//! Returns the tree that `commit_tree` would, or `None`, after which that reads everything: no error is reported here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_core::layer::{self, Declared, Kind, Listed, MountedFile, Revised, Vault};
use treekeeper_core::model::{DesiredTree, Layout};
use treekeeper_core::treefile::SourceFile;

use super::commit_tree::{CommitTree, Listing, Reading};
use super::mounts::within;
use crate::git::{Changed, Entry, How, ReadLimits, is_settings_file};

/// With more changed files, reading all of them is about as fast and needs less memory.
const CHANGES_MAX: usize = 50_000;

/// Tree files by their places in a listing.
type Texts = BTreeMap<usize, SourceFile>;

impl Reading<'_> {
    /// Returns the tree of the commit, given that of another one under the same rules, and what differs between them.
    pub fn revise(&mut self, known: &CommitTree, changes: &[Changed]) -> Option<CommitTree> {
        let (index, mounts) = (known.index.as_ref()?, &known.settings.mounts);
        // Only reading everything shows where plaintext goes.
        let vault = &mut known.settings.encrypted.is_empty().then(Vault::default)?;
        if changes.len() > CHANGES_MAX || changes.iter().any(|it| is_settings_file(&it.entry.name)) {
            return None;
        }
        let (mut listing, before) = self.listing(known, changes)?;
        let mut bytes = known.bytes;
        let texts = self.changed_texts(&mut listing, changes)?;
        for (place, text) in &texts {
            let old = before[*place].and_then(|before| known.listing.files[before].bytes);
            bytes = bytes + text.bytes.len() as u64 - old.unwrap_or(0);
        }
        let mut revised = index.revise(&before, &texts)?;
        let with_values = changes
            .iter()
            .flat_map(|it| index.tops_with_value(it.entry.text()));
        revised.tops.extend(with_values.cloned());
        let mut desired = known.desired.clone();
        for declared in mounts.iter().filter(|declared| has_changed(declared, changes)) {
            match self.patch(&desired, declared, mounts, changes) {
                Some((patched, written)) => (desired, bytes) = (patched, bytes + written),
                None => drop(revised.tops.insert(top_of(declared).into())),
            }
            if bytes > self.limits.total_bytes_max {
                return None;
            }
        }
        let excerpts = self.excerpts(&revised, &listing, texts)?;
        let mut part = self.evaluate(excerpts, vault).ok()?;
        let again = mounts
            .iter()
            .filter(|declared| revised.tops.contains(top_of(declared)));
        part.desired = self.mount(part.desired, again.cloned().collect(), vault).ok()?;
        part.desired.follow(&desired);
        let (index, desired) = revised.finish(desired, &part, self.rules)?;
        bytes += self.mirror.take_bytes_below();
        let tree = (bytes <= self.limits.total_bytes_max).then(|| CommitTree {
            desired,
            settings: Arc::clone(&known.settings),
            listing,
            index: Some(index),
            bytes,
            checks: Default::default(),
            validated: Default::default(),
        })?;
        self.validated(tree, Some(known)).ok()
    }

    /// Returns these tree files.
    fn texts(&mut self, listing: &Listing, places: BTreeSet<usize>) -> Option<Texts> {
        let entries = places.iter().map(|place| Entry::clone(&listing.files[*place]));
        let texts = self
            .mirror
            .contents(self.revision, entries.collect(), &self.limits)?;
        Some(places.into_iter().zip(texts).collect())
    }

    /// Returns which tree files the commit has, and the place of each in the known commit.
    fn listing(&self, known: &CommitTree, changes: &[Changed]) -> Option<(Listing, Vec<Option<usize>>)> {
        let old = &known.listing;
        if changes.iter().all(|changed| changed.how == How::Modified) {
            return Some((old.clone(), (0..old.files.len()).map(Some).collect()));
        }
        let listed = self.mirror.list_tree_files(self.revision, &self.limits).ok()?;
        let new = Listing::new(listed, &known.settings.mounts);
        let before = new
            .files
            .iter()
            .map(|file| old.places.get(&file.name).copied())
            .collect();
        Some((new, before))
    }

    /// Returns the tree files that are new or changed, and notes their ids and sizes.
    fn changed_texts(&mut self, listing: &mut Listing, changes: &[Changed]) -> Option<Texts> {
        let mut places = BTreeSet::new();
        for Changed { entry, .. } in changes {
            if let Some(place) = listing.places.get(&entry.name) {
                listing.files[*place] = Arc::new(entry.clone());
                places.insert(*place);
            }
        }
        let texts = self.texts(listing, places)?;
        for (place, text) in &texts {
            Arc::make_mut(&mut listing.files[*place]).bytes = Some(text.bytes.len() as u64);
        }
        Some(texts)
    }

    /// Returns what has to be evaluated: parts of the changed files, and of others that are read for it.
    fn excerpts(
        &mut self,
        revised: &Revised,
        listing: &Listing,
        mut texts: Texts,
    ) -> Option<Vec<SourceFile>> {
        let mut others = revised.needed();
        others.retain(|place| !texts.contains_key(place));
        texts.append(&mut self.texts(listing, others)?);
        texts
            .into_iter()
            .map(|(place, text)| revised.excerpt(place, text))
            .collect()
    }

    /// Returns the tree with the changed files of one of `all` mounts, and their bytes; `None` if it must be mounted again.
    fn patch(
        &mut self,
        desired: &DesiredTree,
        declared: &Declared,
        all: &[Declared],
        changes: &[Changed],
    ) -> Option<(DesiredTree, u64)> {
        let (mount, limits) = (&declared.mount, &self.rules.layer_limits);
        let (mut removed, mut paths, mut entries) = (Vec::new(), Vec::new(), Vec::new());
        for Changed { entry, how } in changes {
            let path = within(&entry.name, mount.from.as_bytes()).map(std::str::from_utf8);
            match path.transpose().ok()?.filter(|path| !declared.skips(path)) {
                None => {}
                Some(path) if *how == How::Removed => removed.push(path.to_owned()),
                Some(path) => {
                    paths.push(path);
                    entries.push(entry.is_file().then(|| entry.clone())?);
                }
            }
        }
        if removed.is_empty() && paths.is_empty() {
            return Some((desired.clone(), 0));
        }
        let overlaps = |it: &&Declared| it.mount.at.is_within(&mount.at) || mount.at.is_within(&it.mount.at);
        if mount.layout != Layout::Files || all.iter().filter(overlaps).count() > 1 {
            return None;
        }
        let of_znodes = ReadLimits {
            file_bytes_max: limits.node_data_bytes as u64,
            ..self.limits.clone()
        };
        let files = self.mirror.contents(self.revision, entries, &of_znodes)?;
        let (mut written, mut total) = (Vec::new(), 0);
        for (path, file) in paths.into_iter().zip(files) {
            let listed = Listed {
                path: path.as_bytes(),
                kind: Kind::File,
                bytes: file.bytes.len() as u64,
            };
            layer::select(declared, &[listed], limits).ok()?;
            total += listed.bytes;
            written.push(MountedFile {
                path: path.to_owned(),
                data: file.bytes.into(),
            });
        }
        Some((
            layer::patch(desired.clone(), declared, &removed, written, limits)?,
            total,
        ))
    }
}

fn has_changed(declared: &Declared, changes: &[Changed]) -> bool {
    let from = declared.mount.from.as_bytes();
    changes
        .iter()
        .any(|changed| within(&changed.entry.name, from).is_some())
}

fn top_of(declared: &Declared) -> &str {
    declared.mount.at.names().next().unwrap_or_default()
}
