//! Shows a directory without our files how to mount the files that it has.

use std::path::Path;

use treekeeper_adoption::first_mounts;
use treekeeper_git::{self as git, Committed, SETTINGS_FILE};
use treekeeper_model::remedy::Remedy;
use treekeeper_model::{Failure, Problem};

/// Replaces the hint of a failure by a repository file for `files`, if they have configsets or Spring files.
pub(crate) fn suggest(failure: &mut Failure, files: &[String]) {
    // The user has then named the wrong directory, which the usual hint says.
    let is_ours_below = |file: &String| {
        let name = file.rsplit_once('/').unwrap_or_default().1;
        git::is_layer_file(name.as_bytes())
    };
    if files.iter().any(is_ours_below) {
        return;
    }
    if let Some(text) = first_mounts(files) {
        let hint = format!(
            "to manage these files, commit this as {SETTINGS_FILE}:\n\n{}",
            text.trim_end()
        );
        failure.remedies = vec![Remedy::custom(hint)];
    }
}

/// Like [`suggest`], for the files of a directory on disk.
pub(crate) fn for_directory(problem: Problem, directory: &Path) -> Problem {
    let mut failure = problem.failure().clone();
    suggest(&mut failure, &Vec::from_iter(Committed::of(directory).files));
    Problem::of(problem.kind, failure)
}
