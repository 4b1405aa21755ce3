//! Finds files that look like mounted ones, but that no mount covers.

use std::collections::BTreeSet;
use std::path::Path;

use treekeeper_model::{NAMED_DETAILED_MAX, listed, printable};

/// Returns one warning for those `files` that lie beside a mounted file of their kind, or beside a mounted configset.
pub fn unmounted_warning<'a>(mounted: &[&str], files: impl Iterator<Item = &'a str>) -> Option<String> {
    // A mount of the top directory covers every file.
    if mounted.contains(&".") {
        return None;
    }
    let mounted: BTreeSet<&Path> = mounted.iter().map(Path::new).collect();
    // The kind of a file is its directory together with its format.
    let kinds: BTreeSet<_> = mounted.iter().filter_map(|file| kind(file)).collect();

    let mut found = Vec::new();
    for file in files.map(Path::new) {
        if file.ancestors().any(|above| mounted.contains(above)) {
            continue;
        }
        if kind(file).is_some_and(|kind| kinds.contains(&kind)) {
            found.push(file.to_string_lossy());
        } else if file.ends_with("solrconfig.xml")
            && let Some(directory) = file.parent()
            && mounted.iter().any(|other| differ_in_one_name(other, directory))
        {
            found.push(directory.to_string_lossy());
        }
    }
    (!found.is_empty()).then(|| {
        format!(
            "no mount covers {}; add a [[mount]] for what should be synced",
            printable(&listed(&found, NAMED_DETAILED_MAX))
        )
    })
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

fn differ_in_one_name(one: &Path, other: &Path) -> bool {
    one.iter().count() == other.iter().count()
        && one
            .iter()
            .zip(other)
            .filter(|(left, right)| left != right)
            .count()
            == 1
}
