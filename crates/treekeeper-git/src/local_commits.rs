//! The commits of a repository on this machine, which may be a shallow or partial clone.

use std::path::Path;
use std::process::Command;

use treekeeper_model::Revision;

use super::history::LOG_ONE;
use super::text::escape;
use super::worktree::{WorktreeError, git, is_partial_clone, run};

/// Returns the commit that a name stands for, such as `origin/main` or `HEAD~1`.
///
/// # Errors
/// A failure of git, as in another user's clone.
pub fn resolve(top: &Path, name: &str) -> Result<Option<Revision>, WorktreeError> {
    let name = format!("{name}^{{commit}}");
    commit_of(git(top).args(["rev-parse", "--verify", "--quiet", "--end-of-options", &name]))
}

/// Returns the best common ancestor of two commits, if the repository has one.
///
/// # Errors
/// A failure of git.
pub fn merge_base(top: &Path, one: &Revision, other: &Revision) -> Result<Option<Revision>, WorktreeError> {
    commit_of(git(top).args(["merge-base", one.as_str(), other.as_str()]))
}

/// Runs a command that prints a commit, and fails silently if there is none.
fn commit_of(git: &mut Command) -> Result<Option<Revision>, WorktreeError> {
    match run(git) {
        Ok(id) => Ok(Revision::parse(&id)),
        Err(WorktreeError::Git(message)) if message.is_empty() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the subject of a commit; safe to print.
pub fn subject(top: &Path, commit: &Revision) -> Option<String> {
    let subject = run(git(top)
        .args(LOG_ONE)
        .args(["--format=%s", commit.as_str(), "--"]));
    subject.ok().map(|subject| escape(&subject))
}

/// Makes a partial clone fetch the files of a commit, also those outside a sparse checkout.
///
/// # Errors
/// A failure of git.
pub fn fetch_files(top: &Path, commit: &Revision) -> Result<(), WorktreeError> {
    if is_partial_clone(top) {
        let empty_tree = run(git(top).args(["hash-object", "-t", "tree", "--stdin"]))?;
        run(git(top).args([
            "diff",
            "--shortstat",
            "--no-ext-diff",
            &empty_tree,
            commit.as_str(),
            "--",
        ]))?;
    }
    Ok(())
}
