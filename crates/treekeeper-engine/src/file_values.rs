//! Reads value files: the files that property values in tree files reference.
//!
//! The core decides which files are allowed and how they are used. Nothing is read if no value references a file.

use std::collections::BTreeMap;

use treekeeper_git::{Entry, EntryKind, FileSource, GitError};
use treekeeper_model::{SharedBytes, SourceFile};
use treekeeper_sources::Rules;
use treekeeper_treefile::budget::stored_file_bytes;
use treekeeper_treefile::{FileValues, NotReadable, named_files};

use super::mounts::read_data;

/// With more paths than this, the whole directory is listed instead of each path.
const PATHS_MAX: usize = 1_000;

/// Returns the rules extended with the value files that these tree files reference; `None` if there are none.
///
/// # Errors
/// Fails if the files can't be listed or read.
pub fn with_file_values<'f>(
    rules: &Rules,
    files: impl Iterator<Item = &'f SourceFile>,
    below: &mut dyn FileSource,
) -> Result<Option<Rules>, GitError> {
    // Count the references to each file: every reference gets a copy, and the copies have a size limit.
    let mut named: BTreeMap<String, u64> = BTreeMap::new();
    for name in files.flat_map(named_files) {
        *named.entry(name).or_default() += 1;
    }
    if named.is_empty() {
        return Ok(None);
    }

    let paths: Vec<&str> = if named.len() > PATHS_MAX {
        vec!["."]
    } else {
        named.keys().map(String::as_str).collect()
    };
    // Entries are named without a leading `./`.
    let names: BTreeMap<&[u8], &String> = named
        .keys()
        .map(|name| (name.strip_prefix("./").unwrap_or(name).as_bytes(), name))
        .collect();

    let allowed = rules.layer_limits.node_data_bytes;
    let mut found = BTreeMap::new();
    let mut readable = Vec::new();
    for entry in below.list(&paths)? {
        let Some(name) = names.get(entry.name.as_slice()) else {
            continue;
        };
        // A file that is too large or not a regular file is recorded as an error instead of being read.
        match fault(&entry, allowed) {
            Some(fault) => drop(found.insert((*name).clone(), Err(fault))),
            None => readable.push(((*name).clone(), entry)),
        }
    }

    let (names, entries): (Vec<String>, Vec<Entry>) = readable.into_iter().unzip();
    let data = read_data(entries, below)?.into_iter().map(Ok);
    found.extend(names.into_iter().zip(data));
    refuse_repeated(&mut found, &named, rules.layer_limits.repeated_file_bytes);
    Ok(Some(Rules {
        copied_bytes: copied_bytes(&found, &named),
        files: FileValues::Read(found),
        ..rules.clone()
    }))
}

/// Returns the bytes by which the values exceed the files that they name: each value gets a copy.
fn copied_bytes(
    found: &BTreeMap<String, Result<SharedBytes, NotReadable>>,
    counts: &BTreeMap<String, u64>,
) -> u64 {
    let copied = |(name, count): (&String, &u64)| {
        let file = found.get(name)?.as_ref().ok()?;
        Some((stored_file_bytes(file) * count).saturating_sub(file.len() as u64))
    };
    counts.iter().filter_map(copied).sum()
}

/// Rejects the files that several values reference if their copies exceed the limit: each value gets a copy.
fn refuse_repeated(
    found: &mut BTreeMap<String, Result<SharedBytes, NotReadable>>,
    counts: &BTreeMap<String, u64>,
    allowed: u64,
) {
    let repeated = || counts.iter().filter(|(_, count)| **count > 1);
    let size = |name: &String| Some(found.get(name)?.as_ref().ok()?.len() as u64);
    let bytes: u64 = repeated()
        .filter_map(|(name, count)| Some(size(name)? * count))
        .sum();
    if bytes <= allowed {
        return;
    }

    for (name, &count) in repeated() {
        if let Some(file @ Ok(_)) = found.get_mut(name) {
            *file = Err(NotReadable::Repeated {
                count,
                bytes,
                allowed,
            });
        }
    }
}

fn fault(entry: &Entry, allowed: usize) -> Option<NotReadable> {
    let bytes = entry.bytes.unwrap_or(0);
    match entry.kind {
        EntryKind::File => (bytes > allowed as u64).then_some(NotReadable::TooLarge { bytes, allowed }),
        EntryKind::Symlink => Some(NotReadable::Symlink),
        EntryKind::Submodule => Some(NotReadable::Submodule),
        EntryKind::Directory | EntryKind::Special => Some(NotReadable::Special),
    }
}
