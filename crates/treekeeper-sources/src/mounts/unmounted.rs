//! Finds files that look like mounted ones, but that no mount covers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use treekeeper_model::{Layout, Mount, NAMED_DETAILED_MAX, listed, printable};

use super::directory::{Skip, apparent_stem, skip};
use super::is_own_name;

/// The treatment of a file by the mounts at and above it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Coverage {
    Outside,
    /// A `files` mount ignores it, perhaps in favor of a mount that is missing.
    Ignored,
    /// A `leaves` directory skips it.
    Skipped,
    /// A `leaves` directory skips it, and its name has no known extension.
    Misnamed,
    /// A `leaves` directory would mount it if it were recursive.
    InSubdirectory,
    /// It is deployed, or left out on purpose.
    Covered,
}

/// Returns one warning for those `files` that lie beside a mounted file of their kind, beside a mounted configset, or
/// in a `leaves` directory that skips them. `mounts` has each such directory, and the mounts of its files.
pub fn unmounted_warning<'a>(mounts: &[Mount], files: impl Iterator<Item = &'a str>) -> Option<String> {
    let (found, worst) = unmounted(mounts, files);
    let found = Vec::from_iter(found.iter().map(|(_, shown)| shown.display()));
    let advice = match worst {
        Coverage::InSubdirectory => {
            "to sync the files in subdirectories, set `recursive = true` in the [[mount]]"
        }
        Coverage::Misnamed => {
            "add a [[mount]] for the files that you want to sync, or correct their extension"
        }
        _ => "add a [[mount]] for the files that you want to sync",
    };
    (!found.is_empty()).then(|| {
        format!(
            "no mount covers {}; {advice}",
            printable(&listed(&found, NAMED_DETAILED_MAX))
        )
    })
}

/// Returns the files that [`unmounted_warning`] is about.
pub fn unmounted_files<'a>(mounts: &[Mount], files: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    let (found, _) = unmounted(mounts, files);
    found.into_iter().filter_map(|(file, _)| file.to_str()).collect()
}

/// Returns each unmounted file with the path to show for it, and the treatment that the advice should address.
fn unmounted<'a>(
    mounts: &[Mount],
    files: impl Iterator<Item = &'a str>,
) -> (Vec<(&'a Path, &'a Path)>, Coverage) {
    let mut by_source: BTreeMap<&Path, Vec<&Mount>> = BTreeMap::new();
    for mount in mounts {
        let from = if mount.from == "." { "" } else { &mount.from };
        by_source.entry(Path::new(from)).or_default().push(mount);
    }
    // The kind of a file is its directory together with its format.
    let kinds: BTreeSet<_> = by_source.keys().filter_map(|file| kind(file)).collect();

    let mut found = Vec::new();
    let mut worst = Coverage::Outside;
    for file in files.map(Path::new) {
        let coverage = coverage(file, &by_source);
        if coverage == Coverage::Covered {
            continue;
        }
        worst = worst.max(coverage);
        if coverage >= Coverage::Skipped || kind(file).is_some_and(|kind| kinds.contains(&kind)) {
            found.push((file, file));
        } else if coverage == Coverage::Outside
            && file.ends_with("solrconfig.xml")
            && let Some(directory) = file.parent()
            && by_source.keys().any(|other| differ_in_one_name(other, directory))
        {
            found.push((file, directory));
        }
    }
    (found, worst)
}

fn coverage(file: &Path, by_source: &BTreeMap<&Path, Vec<&Mount>>) -> Coverage {
    let mut best = Coverage::Outside;
    for above in file.ancestors() {
        let rest = file.strip_prefix(above).unwrap_or(file).to_string_lossy();
        for mount in by_source.get(above).into_iter().flatten() {
            best = best.max(coverage_by(mount, &rest));
        }
    }
    best
}

/// Returns what one mount does with a file, given by its path relative to `from`.
fn coverage_by(mount: &Mount, file: &str) -> Coverage {
    if file.is_empty() {
        return Coverage::Covered;
    }
    let name = file.rsplit('/').next().unwrap_or(file);
    match (mount.layout, skip(mount, file, name)) {
        (Layout::Files, Some(Skip::Ignored)) => Coverage::Ignored,
        (Layout::Files, _) | (Layout::Leaves, Some(Skip::Ignored)) => Coverage::Covered,
        (Layout::Leaves, Some(Skip::Hidden)) => Coverage::Outside,
        (Layout::Leaves, Some(Skip::Subdirectory)) => Coverage::InSubdirectory,
        (Layout::Leaves, Some(Skip::Extension)) if is_readme(name) || is_own_name(name) => Coverage::Outside,
        (Layout::Leaves, Some(Skip::Extension)) if apparent_stem(name).is_none() => Coverage::Misnamed,
        (Layout::Leaves, Some(Skip::Extension) | None) => Coverage::Skipped,
    }
}

/// Returns the directory and the format of a file that is not hidden, and not the repository file.
fn kind(file: &Path) -> Option<(&Path, &str)> {
    if file.file_name()?.to_str()?.starts_with('.') || file.ends_with("treekeeper.toml") {
        return None;
    }
    let format = match file.extension()?.to_str()? {
        "yml" | "properties" => "yaml",
        other => other,
    };
    Some((file.parent()?, format))
}

/// Returns whether a file name is that of a README.
pub fn is_readme(name: &str) -> bool {
    name.get(..6)
        .is_some_and(|start| start.eq_ignore_ascii_case("readme"))
}

fn differ_in_one_name(one: &Path, other: &Path) -> bool {
    one.iter().count() == other.iter().count()
        && one
            .iter()
            .zip(other)
            .filter(|(left, right)| left != right)
            .count()
            == 1
}
