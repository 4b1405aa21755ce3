//! Expands a `leaves` mount of a directory into one mount for each of its files.
//!
//! Everything after the expansion sees only mounts of single files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::file_path::below;
use treekeeper_model::{Layout, Mount, MountedDirectory, check_name};
use treekeeper_treefile::Diagnostic;

use super::is_own_name;
use super::names;
use super::{DeclaredMount, Kind, MountEntry, refusal};
use crate::EncryptedFiles;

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
/// `encrypted` gives the suffixes of encrypted files.
pub fn expand(
    declared: &[DeclaredMount],
    listings: &[Vec<MountEntry<'_>>],
    encrypted: &[EncryptedFiles],
) -> Result<ExpandedMounts, Vec<Diagnostic>> {
    let named: BTreeSet<&str> = declared.iter().map(|it| it.mount.from.as_str()).collect();
    let mut mounts = Vec::new();
    let mut directories: Vec<(&DeclaredMount, &[MountEntry<'_>], MountedDirectory)> = Vec::new();
    let mut errors = Vec::new();
    let mut warnings = Vec::new();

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
            errors.extend(refusal::directory_key_of_one_file(declaration, listed));
            mounts.push(declaration.clone());
            continue;
        }

        let DirectoryFiles {
            files,
            skipped,
            namesakes,
            excluded,
            hiding_tree_files,
        } = files_of(declaration, listed, encrypted, &named, &mut errors);
        for tree_file in hiding_tree_files {
            warnings.push((
                &declaration.mount.at,
                names::taken_for_layer(declaration, &tree_file),
            ));
        }
        mounts.extend(
            files
                .iter()
                .map(|(stem, name)| declaration.member(stem, name, encrypted)),
        );
        let directory = MountedDirectory {
            at: declaration.mount.at.clone(),
            from: declaration.mount.from.clone(),
            trims: declaration.mount.trim,
            nested: nested(&declaration.mount, &files),
            links: links(&declaration.mount, listed),
            stems: files.into_keys().collect(),
            skipped,
            namesakes,
            excluded,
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

    // Only the mounts of files are read, so one of them carries each warning about their directory.
    for (at, warning) in warnings {
        let mut members = mounts.iter_mut().filter(|it| it.mount.is_of_directory);
        if let Some(member) = members.find(|it| it.mount.at.parent().as_ref() == Some(at)) {
            member.name_warnings.push(warning);
        }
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

/// Returns the paths of the mounted files that lie in subdirectories, by stem.
fn nested(mount: &Mount, files: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let nested = files.iter().filter(|(_, name)| name.contains('/'));
    nested
        .map(|(stem, name)| (stem.clone(), below(&mount.from, name)))
        .collect()
}

/// Returns the paths of the symbolic links and submodules that `ignore` does not name.
fn links(mount: &Mount, listed: &[MountEntry<'_>]) -> BTreeSet<String> {
    let links = listed
        .iter()
        .filter(|entry| matches!(entry.kind, Kind::Symlink | Kind::Submodule));
    let names = links.map(|entry| String::from_utf8_lossy(entry.path));
    // A pattern that ends with a slash names only directories, which a link stands for here.
    let unnamed = names.filter(|name| !mount.ignores(name) && !mount.ignores(&format!("{name}/file")));
    unnamed.map(|name| below(&mount.from, &name)).collect()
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

/// Returns a skipped file's name, and each part of it before a dot.
fn possible_stems(path: &str) -> impl Iterator<Item = &str> {
    let name = path.rsplit('/').next().unwrap_or(path).trim_start_matches('.');
    name.match_indices('.').map(|(end, _)| &name[..end]).chain([name])
}

/// The files of a directory; see [`MountedDirectory`] for the skipped ones.
#[derive(Default)]
struct DirectoryFiles {
    /// The paths of the mounted files, by stem.
    files: BTreeMap<String, String>,
    skipped: BTreeSet<String>,
    namesakes: BTreeMap<String, BTreeSet<String>>,
    excluded: BTreeSet<String>,
    /// The tree files that alone make a layer of a subdirectory with files to mount.
    hiding_tree_files: BTreeSet<String>,
}

/// Sorts the files of a directory into the mounted and the skipped ones.
fn files_of(
    declared: &DeclaredMount,
    listed: &[MountEntry<'_>],
    encrypted: &[EncryptedFiles],
    named: &BTreeSet<&str>,
    errors: &mut Vec<Diagnostic>,
) -> DirectoryFiles {
    let mut found = DirectoryFiles::default();
    let layers = other_layers(listed);
    for entry in listed.iter().filter(|entry| entry.kind != Kind::Submodule) {
        let name = String::from_utf8_lossy(entry.path);
        let file = below(&declared.mount.from, &name);
        let plain = EncryptedFiles::of(encrypted, &file).map_or(&*file, |rule| rule.plain_name(&file));
        let plain = plain.rsplit('/').next().unwrap_or_default();

        let directories = name.match_indices('/').map(|(end, _)| &name[..end]);
        let mut paths = directories.clone().chain([&*name]);
        let is_of_other_mount = paths.any(|path| named.contains(&*below(&declared.mount.from, path)));
        let layer_file = directories.filter_map(|directory| layers.get(directory)).next();
        let skip = skip(&declared.mount, &name, plain);

        let is_taken = skip.is_none() && !is_of_other_mount && layer_file.is_none();
        let Some(stem) = stem(plain).filter(|_| is_taken) else {
            if is_of_other_mount || skip == Some(Skip::Ignored) {
                found.excluded.insert(file.clone());
            } else if skip.is_none()
                && let Some(tree_file) = layer_file.filter(|path| !is_repository_file(path))
            {
                found
                    .hiding_tree_files
                    .insert(below(&declared.mount.from, tree_file));
            }
            if !name.contains('/') {
                found.skipped.extend(apparent_stem(plain).map(str::to_owned));
            }
            for stem in possible_stems(&name) {
                found
                    .namesakes
                    .entry(stem.to_owned())
                    .or_default()
                    .insert(file.clone());
            }
            continue;
        };
        if entry.kind != Kind::File {
            errors.push(refusal::not_a_file(declared, &name, entry.kind));
        } else if std::str::from_utf8(entry.path).is_err() || check_name(stem).is_err() {
            errors.push(refusal::bad_name(declared, &name));
        } else if let Some(first) = found.files.insert(stem.to_owned(), name.to_string()) {
            errors.push(refusal::same_stem(declared, stem, &first, &name));
        }
    }
    found
}

/// Why a `leaves` directory skips a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Skip {
    Ignored,
    Hidden,
    Extension,
    /// The mount is not recursive.
    Subdirectory,
}

/// Returns why a directory's mount skips the file at a path below it. `plain` is its name without the suffix of an
/// encrypted file. The files of other mounts and layers are skipped too.
pub(super) fn skip(mount: &Mount, path: &str, plain: &str) -> Option<Skip> {
    if mount.ignores(path) {
        Some(Skip::Ignored)
    } else if path.split('/').any(|name| name.starts_with('.')) {
        Some(Skip::Hidden)
    } else if stem(plain).is_none() {
        Some(Skip::Extension)
    } else {
        (path.contains('/') && !mount.recursive).then_some(Skip::Subdirectory)
    }
}

/// Returns the subdirectories that are layers, whether or not this cluster reads them, each with its repository file
/// or else one of its tree files.
fn other_layers<'a>(listed: &[MountEntry<'a>]) -> BTreeMap<&'a str, &'a str> {
    let mut layers = BTreeMap::new();
    for path in listed
        .iter()
        .filter_map(|entry| std::str::from_utf8(entry.path).ok())
    {
        if let Some((directory, name)) = path.rsplit_once('/')
            && is_own_name(name)
            && (is_repository_file(path) || !layers.contains_key(directory))
        {
            layers.insert(directory, path);
        }
    }
    layers
}

fn is_repository_file(path: &str) -> bool {
    path.ends_with("treekeeper.toml")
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
    fn member(&self, stem: &str, name: &str, encrypted: &[EncryptedFiles]) -> DeclaredMount {
        let mount = Mount {
            at: self.mount.at.join(stem),
            from: below(&self.mount.from, name),
            ignore: Vec::new(),
            recursive: false,
            is_of_directory: true,
            ..self.mount.clone()
        };
        let mut member = DeclaredMount {
            mount,
            ..self.clone()
        };
        member.name_warnings = names::warnings(&member, name, encrypted);
        member
    }
}
