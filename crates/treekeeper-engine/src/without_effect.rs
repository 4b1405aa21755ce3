//! Names the changed files that have no effect in a cluster.
//!
//! A file in the cluster's own layers that is hidden by a layer, or lacks a mount, gets a warning. Other unread files
//! are often meant for another cluster, so they get at most a note.

use std::collections::BTreeSet;
use std::path::Path;

use treekeeper_git::{EntryChange, is_layer_file};
use treekeeper_model::file_path::below;
use treekeeper_model::{Failure, NAMED_DETAILED_MAX, Revision, listed, printable};
use treekeeper_sources::{MountSources, Rules, is_readme, unmounted_files};
use treekeeper_sync::operation::{Outcome, Receipt};

use super::RepositorySource;
use super::file_effects::{ChangedFile, ClusterFiles, Effect};

/// Returns the last synced commit and the new one, if the receipt should name the files that differ.
pub(super) fn compared_commits(receipt: &Receipt) -> Option<[Revision; 2]> {
    let commits = [receipt.before.last_synced.clone()?, receipt.revision.clone()?];
    let is_deployment =
        receipt.outcome.is_success() && !receipt.is_rollback && !receipt.files.sources.is_empty();
    (is_deployment && commits[0] != commits[1]).then_some(commits)
}

/// Adds the warnings and the note about the files that changed without an effect.
///
/// # Errors
/// Fails if git cannot compare the commits.
pub(super) fn name_files(
    receipt: &mut Receipt,
    source: &mut RepositorySource,
    rules: &Rules,
) -> Result<(), Failure> {
    let Some([old, new]) = compared_commits(receipt) else {
        return Ok(());
    };
    // The most common sync could get only a note, which is not worth another git process.
    let has_changes = receipt.plan.as_ref().is_some_and(|plan| !plan.is_empty());
    if has_changes && matches!(receipt.outcome, Outcome::Applied) && source.layers().len() == 1 {
        return Ok(());
    }

    let cluster = ClusterFiles::new(source, &receipt.files.sources, &receipt.files.mounts)?;
    let files = cluster.changes(source, [&old, &new], rules)?;
    let overridden = files.iter().filter(|file| file.effect == Effect::Overridden);
    let overridden = Vec::from_iter(overridden.map(|file| file.name.as_str()));

    let mounts = MountSources::new(&cluster.mounts);
    let mut without_mount = Vec::new();
    let mut unread = Vec::new();
    let mut others = Vec::new();
    let candidates = Vec::from_iter(files.iter().filter(|file| may_be_configuration(file, &mounts)));
    let names = candidates.iter().map(|file| file.name.as_str());
    let beside_mounts = unmounted_files(&cluster.mounts, names);
    for ChangedFile { name, how, .. } in candidates {
        let is_read_in = |layer: &String| {
            let path = cluster.path_in_layer(name);
            path.is_some_and(|path| mounts.would_read(&below(layer, path)))
        };
        if beside_mounts.contains(name.as_str()) {
            // An added one has the warning that no mount covers it.
            if *how == EntryChange::Modified {
                unread.push(name.as_str());
            }
        } else if cluster.layers.iter().any(is_read_in) {
            without_mount.push(name.as_str());
        } else {
            others.push(name.as_str());
        }
    }

    // The files of other clusters only explain an empty plan.
    if !has_changes && !others.is_empty() {
        let mut layers = BTreeSet::from_iter(source.other_tree_directories(&new)?);
        layers.extend(cluster.layers.iter().cloned());
        unread.extend(others.into_iter().filter(|name| is_in_a_layer(name, &layers)));
    }

    let warnings = [
        sentence(&overridden, "a later layer overrides"),
        sentence(&without_mount, "no [[mount]] of the same layer covers"),
    ];
    let note = sentence(&unread, "the cluster does not read");
    receipt.without_effect = warnings.iter().chain([&note]).flatten().cloned().collect();
    receipt.warn_all(warnings.into_iter().flatten());
    receipt.notes.extend(note);
    Ok(())
}

/// Returns "the change to FILE" or "the changes to FILES", within a bounded length; safe to print.
pub fn changes_to(files: &[&str]) -> String {
    let noun = if files.len() == 1 { "change" } else { "changes" };
    format!("the {noun} to {}", printable(&listed(files, NAMED_DETAILED_MAX)))
}

fn sentence(files: &[&str], cause: &str) -> Option<String> {
    let (verb, pronoun) = match files.len() {
        0 => return None,
        1 => ("has", "it"),
        _ => ("have", "them"),
    };
    let changes = changes_to(files);
    Some(format!(
        "{changes} {verb} no effect here, because {cause} {pronoun}"
    ))
}

/// Returns whether a file is unread, and is not removed, ignored, hidden or documentation.
fn may_be_configuration(file: &ChangedFile, mounts: &MountSources<'_>) -> bool {
    let is_hidden = file.name.split('/').any(|name| name.starts_with('.'));
    let name = file.name.rsplit('/').next().unwrap_or_default();
    let is_documentation = is_readme(name) || name.ends_with(".md");
    file.effect == Effect::Unread
        && file.how != EntryChange::Removed
        && !(is_hidden || is_documentation || mounts.ignores(&file.name))
}

/// Returns whether a file belongs to one of these layers. The top of a repository also has unrelated files.
fn is_in_a_layer(file: &str, layers: &BTreeSet<String>) -> bool {
    let mut directories = Path::new(file).ancestors().filter_map(Path::to_str);
    is_layer_file(file.as_bytes()) || directories.any(|directory| layers.contains(directory))
}
