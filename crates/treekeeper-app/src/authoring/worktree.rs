//! Lets a plan use a working tree in place of the repository.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use treekeeper_config::file_error::FileError;
use treekeeper_engine as engine;
use treekeeper_git::{self as git, SETTINGS_FILE, Snapshot};
use treekeeper_model::{Problem, printable};
use treekeeper_treefile::named_files;

use crate::files::first_mounts;
use crate::settings::Settings;

/// A snapshot of the files in a directory.
pub struct Worktree {
    /// The directory whose files are planned; with layers, the top of the clone.
    pub directory: PathBuf,
    pub(super) snapshot: Snapshot,
}

impl Worktree {
    /// Takes a snapshot of the clone that `directory` is in, or of `directory` alone, and points `settings` at it.
    ///
    /// The configured `git.path` applies, unless `directory` has tree files that are not among its layers.
    ///
    /// # Errors
    /// Fails if the directory cannot be read or has no tree files, or if git fails.
    pub fn replace_repository(settings: &mut Settings, directory: &Path) -> Result<Worktree, Problem> {
        let absolute = fs::read_dir(directory).and_then(|_| directory.canonicalize());
        let absolute = absolute.map_err(|error| FileError::reading(directory, error))?;
        let top = git::top_of_clone(&absolute).unwrap_or(&absolute);

        let (layers, own) = candidates(&settings.meaning().path, &absolute);

        let shown = |path: &Path| printable(&path.to_string_lossy()).into_owned();
        if !has_files(&settings.meaning().path, &absolute) {
            let problem = Problem::configuration(format!(
                "{} has no {SETTINGS_FILE} and no tree files",
                shown(&layers[0])
            ))
            .with_hint(
                "run the command in a clone of the repository, or create a repository with `treekeeper init`",
            );
            return Err(first_mounts::for_directory(problem, &layers[0]));
        }

        let snapshot = Snapshot::of(top)
            .map_err(|error| Problem::error(format!("cannot read {}: {error}", shown(top))))?;
        let layers = own.map_or(layers, |own| vec![own.to_owned()]);
        check_is_complete(&snapshot, top, &layers, settings)?;
        let path = own.and_then(|own| own.strip_prefix(top).ok());
        let path = path.map(|path| path.to_string_lossy().into_owned());
        settings.replace_repository(&snapshot, path);
        Ok(Worktree {
            directory: own.unwrap_or(top).to_owned(),
            snapshot,
        })
    }
}

/// Returns the directories that a command in this absolute directory works on, the lowest layer first.
///
/// `configured` is the value of `git.path`.
pub fn layers_at(configured: &str, directory: &Path) -> Vec<PathBuf> {
    let (layers, own) = candidates(configured, directory);
    own.map_or(layers, |own| vec![own.to_owned()])
}

/// Returns whether a command in this absolute directory finds a repository file or tree files.
pub fn has_files(configured: &str, directory: &Path) -> bool {
    has_layers(configured, directory) || candidates(configured, directory).1.is_some()
}

/// Returns whether a configured layer in the clone of an absolute directory has a repository file or tree files.
pub(super) fn has_layers(configured: &str, directory: &Path) -> bool {
    let layers = configured_layers(configured, directory);
    layers.iter().any(|layer| has_tree(layer))
}

/// Returns the configured layers in the clone of an absolute directory, and the nearest directory with tree files or a
/// repository file, if it replaces them.
pub(super) fn candidates<'a>(configured: &str, directory: &'a Path) -> (Vec<PathBuf>, Option<&'a Path>) {
    let top = git::top_of_clone(directory).unwrap_or(directory);
    let layers = configured_layers(configured, directory);
    // The top of the clone never replaces a configured subdirectory.
    let own = nearest_tree(directory)
        .filter(|own| !layers.iter().any(|layer| layer == own) && (*own != top || configured == "."));
    (layers, own)
}

/// Returns the configured layers in the clone of an absolute directory, or without a clone in that directory.
pub fn configured_layers(configured: &str, directory: &Path) -> Vec<PathBuf> {
    let top = git::top_of_clone(directory).unwrap_or(directory);
    let layers = configured.split(':');
    layers
        .map(|layer| top.join(layer).components().collect())
        .collect()
}

/// The files of a working tree that a sync would read.
pub(super) struct DeployedFiles<'a> {
    layers: &'a [PathBuf],
    /// The mounted files and directories, and the files that tree files name as values.
    named: Vec<PathBuf>,
}

impl<'a> DeployedFiles<'a> {
    /// Reads the files of these absolute directories. The plan reports those that cannot be read.
    pub(super) fn of(layers: &'a [PathBuf], settings: &Settings) -> DeployedFiles<'a> {
        let limits = settings.read_limits();
        let mut named = Vec::new();
        for layer in layers {
            let file = git::read_settings(layer, &limits).ok().flatten();
            let declared = file.and_then(|file| engine::repository_settings(&Arc::new(file)).ok());
            let mut mounts = settings.rules().mounts;
            mounts.extend(declared.into_iter().flat_map(|it| it.mounts).map(|it| it.mount));
            named.extend(mounts.iter().map(|mount| layer.join(&mount.from)));

            let tree_files = git::read_directory(layer, &limits).unwrap_or_default();
            named.extend(
                tree_files
                    .iter()
                    .flat_map(named_files)
                    .map(|file| layer.join(file)),
            );
        }
        DeployedFiles { layers, named }
    }

    /// Returns whether a sync would read the file at this absolute path, which need not exist.
    pub(super) fn contains(&self, file: &Path) -> bool {
        let name = file.file_name().unwrap_or_default();
        let is_tree = git::is_layer_file(name.as_encoded_bytes());
        let is_in_layer = self.layers.iter().any(|layer| file.parent() == Some(layer));
        (is_tree && is_in_layer) || self.named.iter().any(|named| file.starts_with(named))
    }
}

/// Refuses a sparse checkout that lacks files of a layer or its mounts, since the plan would delete their znodes.
fn check_is_complete(
    snapshot: &Snapshot,
    top: &Path,
    layers: &[PathBuf],
    settings: &Settings,
) -> Result<(), Problem> {
    if snapshot.omitted.is_empty() {
        return Ok(());
    }
    let deployed = DeployedFiles::of(layers, settings);
    match snapshot
        .omitted
        .iter()
        .find(|file| deployed.contains(&top.join(file)))
    {
        Some(file) => Err(Problem::error(format!(
            "the sparse checkout does not include {}",
            printable(&file.to_string_lossy())
        ))
        .with_hint("add the file's directory with `git sparse-checkout add`")),
        None => Ok(()),
    }
}

/// Returns an absolute directory, or its nearest ancestor in the same clone, that has a repository file or tree files.
pub fn nearest_tree(directory: &Path) -> Option<&Path> {
    let top = git::top_of_clone(directory).unwrap_or(directory);
    let mut above = directory.ancestors().take_while(|above| above.starts_with(top));
    above.find(|above| has_tree(above))
}

/// Returns whether a directory has a repository file or tree files.
pub(super) fn has_tree(directory: &Path) -> bool {
    directory.join(SETTINGS_FILE).symlink_metadata().is_ok() || has_tree_files(directory)
}

pub(super) fn has_tree_files(directory: &Path) -> bool {
    let mut names = fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.file_name());
    names.any(|name| git::is_tree_file(name.as_encoded_bytes()))
}
