//! Expands a `leaves` mount of a directory into one mount for each of its files.
//!
//! Everything after the expansion sees only mounts of single files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::file_path::below;
use treekeeper_model::{Layout, Mount, MountedDirectory, check_name};

use super::{DeclaredMount, Kind, MountEntry, refusal};
use crate::treefile::Diagnostic;

/// The extensions of the formats that the `leaves` layout reads.
const EXTENSIONS: [&str; 4] = ["yaml", "yml", "json", "properties"];

/// Mounts after the expansion.
#[derive(Clone, Debug, Default)]
pub struct ExpandedMounts {
    /// The mounts in the order of their declarations, each directory replaced by its files.
    pub mounts: Vec<DeclaredMount>,
    pub directories: Arc<[MountedDirectory]>,
    /// The declared mounts and those of the directories' files, for [`super::unmounted_warning`].
    pub all: Arc<[Mount]>,
}

/// Returns the expanded mounts, or all errors of their directories. `listings` has the entries of each mount, and
/// `plain_path` removes the suffix of an encrypted file.
pub fn expand(
    declared: &[DeclaredMount],
    listings: &[Vec<MountEntry<'_>>],
    plain_path: &dyn Fn(&str) -> &str,
) -> Result<ExpandedMounts, Vec<Diagnostic>> {
    let named: BTreeSet<&str> = declared.iter().map(|it| it.mount.from.as_str()).collect();
    let mut mounts = Vec::new();
    let mut directories: Vec<(&DeclaredMount, &[MountEntry<'_>], MountedDirectory)> = Vec::new();
    let mut errors = Vec::new();

    for (declaration, listed) in declared.iter().zip(listings) {
        let is_over_directory = directories
            .iter()
            .any(|(lower, ..)| lower.is_layer_below(declaration));
        let is_directory = match &listed[..] {
            _ if declaration.mount.layout != Layout::Leaves => false,
            // Git has no empty directories, so a layer without changes has none.
            [] => is_over_directory,
            [entry, ..] => !entry.path.is_empty(),
        };
        if !is_directory {
            errors.extend(refusal::ignore_of_one_file(declaration, listed));
            mounts.push(declaration.clone());
            continue;
        }

        let (files, skipped) = files_of(declaration, listed, plain_path, &named, &mut errors);
        mounts.extend(files.iter().map(|(stem, name)| declaration.member(stem, name)));
        let directory = MountedDirectory {
            at: declaration.mount.at.clone(),
            from: declaration.mount.from.clone(),
            trims: declaration.mount.trim,
            stems: files.into_keys().collect(),
            skipped,
        };
        directories.push((declaration, listed, directory));
    }

    // A directory without any file is most likely the wrong one, and would delete every service.
    for (declaration, listed, directory) in &directories {
        let has_files = directories
            .iter()
            .any(|(.., layer)| layer.at == directory.at && !layer.stems.is_empty());
        if errors.is_empty() && !has_files {
            errors.push(refusal::no_leaves_files(declaration, listed));
        }
    }
    // A file's znode may be one that no mount is allowed at.
    if errors.is_empty() {
        errors = super::refused(&mounts);
    }
    if !errors.is_empty() {
        return Err(errors);
    }

    let all = directories
        .iter()
        .map(|(declaration, ..)| *declaration)
        .chain(&mounts);
    Ok(ExpandedMounts {
        all: all.map(|declared| declared.mount.clone()).collect(),
        directories: directories.into_iter().map(|(.., directory)| directory).collect(),
        mounts,
    })
}

/// Returns the stem of a file name that has the extension of a known format, even before further extensions.
pub(super) fn apparent_stem(name: &str) -> Option<&str> {
    let mut rest = name;
    loop {
        if let Some(stem) = stem(rest) {
            return Some(stem);
        }
        rest = rest.rsplit_once('.')?.0;
    }
}

/// Returns the names of a directory's files by stem, and the stems of the files that it skips.
fn files_of(
    declared: &DeclaredMount,
    listed: &[MountEntry<'_>],
    plain_path: &dyn Fn(&str) -> &str,
    named: &BTreeSet<&str>,
    errors: &mut Vec<Diagnostic>,
) -> (BTreeMap<String, String>, BTreeSet<String>) {
    let mut files = BTreeMap::new();
    let mut skipped = BTreeSet::new();
    for entry in listed {
        let name = String::from_utf8_lossy(entry.path);
        if name.contains('/') || name.starts_with('.') || entry.kind == Kind::Submodule {
            continue;
        }

        let file = below(&declared.mount.from, &name);
        let plain = plain_path(&file).rsplit('/').next().unwrap_or_default();
        let is_taken = !declared.mount.ignores(&name) && !named.contains(file.as_str());
        let Some(stem) = stem(plain).filter(|_| is_taken) else {
            skipped.extend(apparent_stem(plain).map(str::to_owned));
            continue;
        };

        if entry.kind != Kind::File {
            errors.push(refusal::not_a_file(declared, &name, entry.kind));
        } else if std::str::from_utf8(entry.path).is_err() || check_name(stem).is_err() {
            errors.push(refusal::bad_name(declared, &name));
        } else if let Some(first) = files.insert(stem.to_owned(), name.to_string()) {
            errors.push(refusal::same_stem(declared, stem, &first, &name));
        }
    }
    (files, skipped)
}

/// Returns a file name without its extension, if that names a format of the `leaves` layout.
fn stem(name: &str) -> Option<&str> {
    let (stem, extension) = name.rsplit_once('.')?;
    let is_known = EXTENSIONS
        .iter()
        .any(|known| known.eq_ignore_ascii_case(extension));
    is_known.then_some(stem)
}

impl DeclaredMount {
    /// Returns the mount of one file of this directory.
    fn member(&self, stem: &str, name: &str) -> DeclaredMount {
        let mount = Mount {
            at: self.mount.at.join(stem),
            from: below(&self.mount.from, name),
            ignore: Vec::new(),
            is_of_directory: true,
            ..self.mount.clone()
        };
        DeclaredMount {
            mount,
            ..self.clone()
        }
    }
}
