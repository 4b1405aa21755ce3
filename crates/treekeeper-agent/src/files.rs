//! Renders files from the tree, checks them, replaces them together, and runs their reload commands.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use treekeeper_app::settings::agent_file::FileSettings;
use treekeeper_config::private_file::replace;
use treekeeper_convergence::Failed;
use treekeeper_convergence::content::Subtree;
use treekeeper_convergence::rendering::render;
use treekeeper_model::printable;

use super::destination::Destination;
use super::sources::Sources;

/// The file that lists the replaced files whose reload has not succeeded yet.
const RELOADS: &str = "reloads";

/// A rendered file that is ready to be installed.
pub struct Rendered {
    pub settings: FileSettings,
    bytes: Vec<u8>,
}

/// Renders the files whose subtree is known.
///
/// # Errors
/// A template that fails, content that the format cannot hold.
pub(crate) fn rendered(files: &[FileSettings], sources: &Sources) -> Result<Vec<Rendered>, Failed> {
    let one = |(file, subtree): (&FileSettings, &Subtree)| {
        let format = file.format().map_err(|problem| file.cannot_render(&problem))?;
        Ok(Rendered {
            settings: file.clone(),
            bytes: render(&subtree.content(), &format).map_err(|unfit| {
                if sources.holds_plaintext(&file.from) {
                    file.cannot_render(&unfit.without_names())
                } else {
                    file.cannot_render(&unfit)
                }
            })?,
        })
    };
    files
        .iter()
        .filter_map(|file| Some((file, sources.subtrees.get(&file.from)?)))
        .map(one)
        .collect()
}

/// Returns the failure to write a file.
pub(crate) fn cannot_write(path: &Path, error: &std::io::Error) -> Failed {
    Failed::new(format!(
        "cannot write {}: {error}",
        printable(&path.to_string_lossy())
    ))
}

impl Rendered {
    /// Returns whether the content may depend on decrypted data. A template need not use all of its subtree.
    pub(crate) fn is_secret(&self, sources: &Sources) -> bool {
        let from = &self.settings.from;
        let without_secrets = || {
            let format = self.settings.format().ok()?;
            render(&sources.blanked.get(from)?.content(), &format).ok()
        };
        sources.holds_plaintext(from) && without_secrets().as_ref() != Some(&self.bytes)
    }

    /// Returns whether the file on the disk is absent, or has other content or another mode than is configured.
    pub fn differs(&self) -> bool {
        let FileSettings { path, mode, .. } = &self.settings;
        let is_equal = |found: fs::Metadata| {
            found.is_file()
                && mode.is_none_or(|mode| mode == found.mode() & 0o777)
                && fs::read(path).is_ok_and(|bytes| bytes == self.bytes)
        };
        !fs::metadata(path).is_ok_and(is_equal)
    }
}

/// Replaces the files that differ, all or none of them, and then runs their reloads; `run` runs a command, and `accepted`
/// is called once every check has passed.
///
/// # Errors
/// A destination that can't be written to, a check or a reload that fails.
pub(crate) fn install(
    files: &[Rendered],
    directory: &Path,
    run: impl Fn(&[String]) -> Result<(), Failed>,
    accepted: impl FnOnce() -> Result<(), Failed>,
) -> Result<(), Failed> {
    // Stage and check every file before the first one is replaced.
    let mut new = Vec::new();
    for Rendered { settings, bytes } in files.iter().filter(|file| file.differs()) {
        let staged = Destination::of(&settings.path).and_then(|to| to.stage(bytes, settings.mode, directory));
        let staged = staged.map_err(|error| cannot_write(&settings.path, &error))?;
        let checked = run(&with_path(&settings.check, staged.file.path()));
        checked.map_err(|failed| failed.about(&format!("{} failed its check", settings.name())))?;
        new.push((&settings.path, staged));
    }
    accepted()?;

    // Record the reloads first, so that a process that is killed in between runs them after its restart.
    let list = directory.join(RELOADS);
    let mut pending = pending(directory);
    if !new.is_empty() {
        pending.extend(new.iter().map(|(path, _)| (*path).clone()));
        let noted = serde_json::to_vec(&pending).map_err(std::io::Error::from);
        let noted = noted.and_then(|noted| replace(&list, &noted));
        noted.map_err(|error| cannot_write(&list, &error))?;
    }

    for (path, staged) in new {
        staged.take_place().map_err(|error| cannot_write(path, &error))?;
    }
    for words in reloads(files, &pending) {
        run(&words).map_err(|failed| failed.about("a reload failed"))?;
    }

    // If the list stays, the next deploy only runs a needless reload.
    let _ = fs::remove_file(list);
    Ok(())
}

/// Returns the reload commands of the changed files in the order of the configuration, without duplicates.
pub(crate) fn reloads(files: &[Rendered], changed: &BTreeSet<PathBuf>) -> Vec<Vec<String>> {
    let mut seen = BTreeSet::new();
    let files = files
        .iter()
        .map(|file| &file.settings)
        .filter(|file| changed.contains(&file.path));
    let reloads = files.map(|file| with_path(&file.reload, &file.path));
    reloads.filter(|words| seen.insert(words.clone())).collect()
}

/// Returns the files that were replaced, and not reloaded.
pub(crate) fn pending(directory: &Path) -> BTreeSet<PathBuf> {
    let text = fs::read(directory.join(RELOADS)).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

fn with_path(words: &[String], path: &Path) -> Vec<String> {
    let path = path.to_string_lossy();
    words.iter().map(|word| word.replace("{path}", &path)).collect()
}
