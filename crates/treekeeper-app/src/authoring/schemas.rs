//! Reads the schemas of `[[validate]]` rules from a working copy, under the same restrictions as from a commit.

use std::path::{Path, PathBuf};

use treekeeper_engine as engine;
use treekeeper_git::{self as git, AsCommitted, Committed, DirectoryFiles, ReadLimits};
use treekeeper_model::SourceFile;
use treekeeper_sources::validation::{Checks, Rule};
use treekeeper_treefile::Diagnostic;

/// Compiles rules, each with the directory of its settings file.
///
/// Schemas must be inside the clone; without one, inside `directory`.
///
/// # Errors
/// Returns diagnostics for schemas that can't be read or used.
pub(crate) fn compile(
    rules: Vec<(Rule, PathBuf)>,
    directory: &Path,
    limits: &ReadLimits,
    committed: &Committed,
) -> Result<Checks, Vec<Diagnostic>> {
    let absolute = |path: &Path| Path::new(".").join(path).canonicalize().unwrap_or_default();
    let directory = absolute(directory);
    let top = git::top_of_clone(&directory).unwrap_or(&directory);
    // A rule names its schema relative to its settings file; make that relative to the top of the clone.
    let from_top = |(rule, beside): (Rule, PathBuf)| {
        let beside = absolute(&beside);
        rule.below(&beside.strip_prefix(top).unwrap_or(&beside).to_string_lossy())
    };

    let here = absolute(Path::new(""));
    // `AsCommitted` hides the files that git ignores and applies git's filters, so that a schema is read as a
    // sync would find it in the commit.
    let mut files = AsCommitted(
        DirectoryFiles {
            directory: top,
            limits,
        },
        committed,
    );
    Checks::compile(rules.into_iter().map(from_top).collect(), &mut |path| {
        let place = top.join(path);
        // Reject paths that lead through a symbolic link.
        if place.canonicalize().is_ok_and(|real| real != place) {
            return Err("is not a regular file".to_owned());
        }
        let file =
            engine::schema_file(path, &mut files).map_err(|error| format!("cannot be read: {error}"))??;
        // Diagnostics name the file relative to the working directory.
        let name = place
            .strip_prefix(&here)
            .unwrap_or(&place)
            .to_string_lossy()
            .into_owned();
        Ok(SourceFile { name, ..file })
    })
}
