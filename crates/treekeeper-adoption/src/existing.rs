//! Finds the live configsets that a repository already holds, so that `init` makes no second copy.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use treekeeper_model::protect::Glob;
use treekeeper_model::{
    NAMED_BRIEF_MAX, NODE_DATA_FILE, SOLR_DATA_FILE, SharedBytes, ZnodePath, listed, printable,
};

use super::{AdoptedSubtree, ExistingDirectory, System};

/// The files below a directory, by their relative paths.
pub type DirectoryContents = BTreeMap<String, SharedBytes>;

/// How a directory differs from a live configset.
struct Comparison {
    directory: ExistingDirectory,
    /// The data of znodes with children, which a repository rarely has.
    missing_data: Vec<(String, SharedBytes)>,
    differing: Vec<String>,
    /// How many of the configset's files it has unchanged.
    equal_files: usize,
}

/// Gives each configset that equals one of the `directories` its own subtree; returns warnings about similar ones.
pub fn mount_existing(
    roots: &mut Vec<AdoptedSubtree>,
    directories: &BTreeMap<String, DirectoryContents>,
) -> Vec<String> {
    let mut mounted = Vec::new();
    let mut warnings = Vec::new();
    for root in roots.iter_mut().filter(|root| root.system == System::Solr) {
        let configsets = configsets(root);
        let ignored: Vec<Glob> = root.left_out().flat_map(Glob::parse).collect();

        for (name, live) in &configsets {
            let path = root.path.join(name);
            let candidates = candidates(name, &configsets, directories).into_iter();
            let mut compared: Vec<Comparison> = candidates
                .map(|directory| compare(&path, live, directory, &directories[directory], &ignored))
                .collect();
            compared.sort_by_key(|it| {
                (
                    !it.differing.is_empty(),
                    Reverse(it.equal_files),
                    it.differing.len(),
                )
            });

            let equal = compared
                .iter()
                .filter(|comparison| comparison.differing.is_empty())
                .count();
            let Some(best) = compared.into_iter().next() else {
                continue;
            };
            // Mount a directory only if it is the one exact match, and not the repository's root. Otherwise
            // the configset is copied, with a warning if the directory has similar files or its name.
            if equal == 1 && best.directory.path != "." {
                mounted.push(split_off(root, path, live, best));
            } else if best.equal_files > 0 || is_named(&best.directory.path, name) {
                warnings.push(copy_warning(&path, &best));
            }
        }
    }
    roots.extend(mounted);
    warnings
}

/// Returns whether no znode has a name that `directory_files` would interpret.
pub(super) fn allows_directory_files<'a>(mut files: impl Iterator<Item = &'a String>) -> bool {
    files.all(|file| !file.is_empty() && !treekeeper_sources::is_directory_file(file))
}

fn configsets(root: &AdoptedSubtree) -> BTreeMap<String, DirectoryContents> {
    let mut configsets = BTreeMap::<String, DirectoryContents>::new();
    for (file, data) in &root.files {
        if let Some((name, rest)) = file.split_once('/') {
            configsets
                .entry(name.to_owned())
                .or_default()
                .insert(rest.to_owned(), data.clone());
        }
    }
    configsets
}

fn is_named(directory: &str, configset: &str) -> bool {
    directory.split('/').any(|name| name == configset)
}

/// Returns the directories that can be the source of a configset. Configsets often begin as copies, so names come first.
fn candidates<'a>(
    name: &str,
    configsets: &BTreeMap<String, DirectoryContents>,
    directories: &'a BTreeMap<String, DirectoryContents>,
) -> Vec<&'a String> {
    let named: Vec<&String> = directories
        .keys()
        .filter(|directory| is_named(directory, name))
        .collect();
    if !named.is_empty() || name == "_default" || name.ends_with(".AUTOCREATED") {
        return named;
    }
    directories
        .keys()
        .filter(|directory| !configsets.keys().any(|other| is_named(directory, other)))
        .collect()
}

/// Compares the files of a repository directory with a live configset.
fn compare(
    configset: &ZnodePath,
    live: &DirectoryContents,
    directory: &str,
    files: &DirectoryContents,
    ignored: &[Glob],
) -> Comparison {
    let directory_files = allows_directory_files(live.keys());
    let mut unmatched = live.clone();
    let mut ignore = Vec::new();
    let mut differing = Vec::new();
    let mut equal_files = 0;
    for (file, data) in files {
        // Solr's `downconfig` and our export use different file names for the data of a znode with children.
        let name = match file.strip_suffix(SOLR_DATA_FILE) {
            Some(above) if directory_files => format!("{above}{NODE_DATA_FILE}"),
            _ => file.clone(),
        };
        let is_hidden = !name.ends_with(NODE_DATA_FILE) && file.split('/').any(|part| part.starts_with('.'));
        match unmatched.remove(&name) {
            Some(found) if found == *data => equal_files += 1,
            // Ignored and secret znodes were left out of `live`, so their absence is no difference.
            None if ignored.iter().any(|glob| glob.matches(&configset.join(file))) => {}
            // Solr's `upconfig` skips hidden files, so the mount must ignore them too.
            None if is_hidden => ignore.push(format!("/{file}")),
            _ => differing.push(file.clone()),
        }
    }

    // A repository rarely has the data of znodes with children, so that is not counted as a difference.
    let (missing_data, missing): (Vec<_>, Vec<_>) = unmatched
        .into_iter()
        .partition(|(file, _)| file.ends_with(NODE_DATA_FILE));
    differing.extend(missing.into_iter().map(|(file, _)| file));
    Comparison {
        directory: ExistingDirectory {
            path: directory.to_owned(),
            ignore,
            directory_files,
        },
        missing_data,
        differing,
        equal_files,
    }
}

/// Moves a configset out of the subtree of all configsets.
fn split_off(
    root: &mut AdoptedSubtree,
    path: ZnodePath,
    live: &DirectoryContents,
    found: Comparison,
) -> AdoptedSubtree {
    let below: BTreeSet<&Path> = live.keys().flat_map(|file| Path::new(file).ancestors()).collect();
    let znodes = below
        .iter()
        .filter(|path| !path.ends_with(NODE_DATA_FILE))
        .count();
    root.znodes -= znodes;
    root.files
        .retain(|(file, _)| !Path::new(file).starts_with(path.name()));
    AdoptedSubtree {
        znodes,
        files: found.missing_data,
        existing: Some(found.directory),
        ..AdoptedSubtree::new(path, System::Solr)
    }
}

fn copy_warning(configset: &ZnodePath, nearest: &Comparison) -> String {
    let directory = match nearest.directory.path.as_str() {
        "." => "the top of the repository",
        path => path,
    };
    let why = match nearest.differing.as_slice() {
        [] if nearest.directory.path == "." => "is never mounted by default".to_owned(),
        [] => "is not the only directory that contains the configset's files".to_owned(),
        files => format!("differs from the configset in {}", listed(files, NAMED_BRIEF_MAX)),
    };
    let warning = format!(
        "{configset} was copied, because {directory} {why}; changes in {directory} do not affect the \
         configset until you mount the directory and delete the copy"
    );
    printable(&warning).into_owned()
}
