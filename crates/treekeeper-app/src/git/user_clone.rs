//! The remotes, branches and pending changes of the clone that a command runs in. Nothing here writes to the clone.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use treekeeper_model::Revision;

use super::read::is_layer_file;
use super::worktree::{WorktreeError, git, run};

/// A clone with a working tree, which git is willing to read.
#[derive(Clone, Debug)]
pub struct UserClone {
    pub top: PathBuf,
    remotes: Vec<String>,
}

impl UserClone {
    /// Opens the clone at `top`.
    ///
    /// # Errors
    /// A failure of git, as in another user's clone.
    pub fn open(top: &Path) -> Result<UserClone, WorktreeError> {
        let remotes = run(git(top).arg("remote"))?;
        Ok(UserClone {
            top: top.to_owned(),
            remotes: remotes.lines().map(str::to_owned).collect(),
        })
    }

    /// Returns whether the clone has any remote.
    pub fn has_remote(&self) -> bool {
        !self.remotes.is_empty()
    }

    /// Returns whether no branch is checked out.
    pub fn is_detached(&self) -> bool {
        self.ask(&["symbolic-ref", "--quiet", "HEAD"]).is_none()
    }

    /// Returns the remote that a branch tracks, or else `origin` if the clone has that.
    pub fn remote_of(&self, branch: Option<&str>) -> Option<&str> {
        let tracked = branch.and_then(|name| self.ask(&["config", &format!("branch.{name}.remote")]));
        let named = |name: &str| self.remotes.iter().find(|remote| *remote == name);
        let remote = tracked.as_deref().and_then(named).or_else(|| named("origin"));
        remote.map(String::as_str)
    }

    /// Returns the URL of a remote, which may hold credentials.
    ///
    /// # Errors
    /// A failure of git.
    pub fn url_of(&self, remote: &str) -> Result<String, WorktreeError> {
        let url = run(self.git().args(["remote", "get-url", "--", remote]))?;
        // Git resolves a relative path against the top of the clone.
        let is_path = url.split('/').next().is_some_and(|first| !first.contains(':'));
        if !is_path {
            return Ok(url);
        }
        let path = self.top.join(url);
        Ok(path.canonicalize().unwrap_or(path).to_string_lossy().into_owned())
    }

    /// Returns the tip of a local branch, or else of the remote's branch at the last `git fetch`.
    pub fn tip(&self, branch: &str, remote: Option<&str>) -> Option<Revision> {
        self.commit(&format!("refs/heads/{branch}"))
            .or_else(|| self.commit(&format!("refs/remotes/{}/{branch}", remote?)))
    }

    /// Returns the commit that a full reference or an id names, if the clone has it.
    pub fn commit(&self, name: &str) -> Option<Revision> {
        let name = format!("{name}^{{commit}}");
        Revision::parse(&self.ask(&["rev-parse", "--verify", "--quiet", "--end-of-options", &name])?)
    }

    /// Returns whether a commit is in the history of `tip`, or without one, in that of any reference.
    pub fn reaches(&self, tip: Option<&Revision>, commit: &Revision) -> bool {
        let Some(tip) = tip else {
            let first = self.ask(&["for-each-ref", "--count=1", "--contains", commit.as_str()]);
            return first.is_some_and(|reference| !reference.is_empty());
        };
        self.ask(&["merge-base", "--is-ancestor", commit.as_str(), tip.as_str()])
            .is_some()
    }

    /// Returns the directories in which git tracks a repository file or tree files; `.` is the top.
    pub fn tree_directories(&self) -> BTreeSet<String> {
        let mut directories = BTreeSet::new();
        for file in self.names(&["ls-files", "-z"]) {
            let (directory, name) = file.rsplit_once('/').unwrap_or((".", &file));
            if is_layer_file(name.as_bytes()) {
                directories.insert(directory.to_owned());
            }
        }
        directories
    }

    /// Returns the files that are new, changed or deleted, and not committed.
    pub fn uncommitted_files(&self) -> Vec<String> {
        let entries = self.names(&[
            "status",
            "--porcelain",
            "-z",
            "--no-renames",
            "--untracked-files=all",
        ]);
        // Two letters of status and a space come before each name.
        let names = entries.iter().filter_map(|entry| entry.get(3..));
        names.map(str::to_owned).collect()
    }

    /// Returns the files that the checked-out commits have changed since they left the history of `base`.
    pub fn files_changed_since(&self, base: &Revision) -> Vec<String> {
        let range = format!("{base}...HEAD");
        self.names(&["diff", "--name-only", "-z", "--no-renames", &range, "--"])
    }

    fn names(&self, arguments: &[&str]) -> Vec<String> {
        let output = self.ask(arguments).unwrap_or_default();
        output.split_terminator('\0').map(str::to_owned).collect()
    }

    fn ask(&self, arguments: &[&str]) -> Option<String> {
        run(self.git().args(arguments)).ok()
    }

    fn git(&self) -> Command {
        let mut git = git(&self.top);
        // A partial clone would ask its remote for each commit that it lacks, and `status` would write the index.
        git.env("GIT_NO_LAZY_FETCH", "1").env("GIT_OPTIONAL_LOCKS", "0");
        git
    }
}
