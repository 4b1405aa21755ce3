//! The remotes, branches and pending changes of the clone that a command runs in. Nothing here writes to the clone.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

use treekeeper_model::Revision;

use super::read::is_layer_file;
use super::server_path::repository_name;
use super::worktree::{WorktreeError, git, is_partial_clone, is_shallow, place_of, run};
use crate::server_path::is_same_repository;

/// A clone with a working tree, which git is willing to read.
#[derive(Clone, Debug)]
pub struct UserClone {
    pub top: PathBuf,
    remotes: Vec<CloneRemote>,
}

/// A remote of a clone.
#[derive(Clone)]
pub struct CloneRemote {
    pub name: String,
    /// The URL that git fetches from, which may hold credentials.
    pub url: String,
    /// The URL before `insteadOf` has rewritten it.
    written_url: String,
}

impl CloneRemote {
    /// Returns whether the remote is the repository with this [`repository_name`].
    pub fn is(&self, repository: &str) -> bool {
        [&self.url, &self.written_url]
            .iter()
            .any(|url| repository_name(url).is_some_and(|name| is_same_repository(&name, repository)))
    }
}

impl fmt::Debug for CloneRemote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "CloneRemote({:?})", self.name)
    }
}

impl UserClone {
    /// Opens the clone at `top`.
    ///
    /// # Errors
    /// A failure of git, as in another user's clone.
    pub fn open(top: &Path) -> Result<UserClone, WorktreeError> {
        let mut clone = UserClone {
            top: top.to_owned(),
            remotes: Vec::new(),
        };
        for name in run(git(top).arg("remote"))?.lines() {
            // A global setting such as `remote.origin.prune` makes git list a remote that has no URL.
            let urls = clone.names(&["config", "-z", "--get-all", &format!("remote.{name}.url")]);
            let Some(written_url) = urls.into_iter().find(|url| !url.is_empty()) else {
                continue;
            };
            // Git cannot rewrite the URL of a remote that only the global configuration defines.
            let url = clone.ask(&["remote", "get-url", "--", name]);
            clone.remotes.push(CloneRemote {
                name: name.to_owned(),
                url: clone.absolute(url.as_deref().unwrap_or(&written_url)),
                written_url: clone.absolute(&written_url),
            });
        }
        Ok(clone)
    }

    /// Returns the remotes: first the one that `branch` tracks, then `origin`, then the others by name.
    pub fn remotes(&self, branch: Option<&str>) -> Vec<CloneRemote> {
        let tracked = branch.and_then(|name| self.ask(&["config", &format!("branch.{name}.remote")]));
        let mut remotes = self.remotes.clone();
        remotes.sort_by_key(|remote| (Some(&remote.name) != tracked.as_ref(), remote.name != "origin"));
        remotes
    }

    /// Returns the remote that is the same repository as a URL.
    pub fn remote_at(&self, url: &str) -> Option<CloneRemote> {
        let repository = repository_name(url)?;
        self.remotes(None)
            .into_iter()
            .find(|remote| remote.is(&repository))
    }

    /// Returns whether the clone has all objects of its history, so that a mirror can fetch from it.
    pub fn is_complete(&self) -> bool {
        !is_shallow(&self.top) && !is_partial_clone(&self.top)
    }

    /// Returns the directory of the clone's objects.
    pub fn objects(&self) -> Option<PathBuf> {
        place_of(&self.top, "objects").ok().map(PathBuf::from)
    }

    /// Returns whether no branch is checked out.
    pub fn is_detached(&self) -> bool {
        self.ask(&["symbolic-ref", "--quiet", "HEAD"]).is_none()
    }

    /// Returns whether a branch of a remote contained a commit at the last `git fetch` or `git push`.
    pub fn has_pushed(&self, commit: &Revision, remote: &CloneRemote) -> bool {
        // A push to a fork moves the same tracking branches.
        let target = self.ask(&["remote", "get-url", "--push", "--", &remote.name]);
        let target = target.and_then(|url| repository_name(&self.absolute(&url)));
        if target.is_some_and(|target| !remote.is(&target)) {
            return false;
        }

        let branches = format!("refs/remotes/{}", remote.name);
        self.has_ref_with(commit, &[&branches])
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
            return self.has_ref_with(commit, &[]);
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

    /// Returns whether a ref contains a commit. Without patterns, every ref counts.
    fn has_ref_with(&self, commit: &Revision, patterns: &[&str]) -> bool {
        let arguments = ["for-each-ref", "--count=1", "--contains", commit.as_str()];
        let first = self.ask(&[&arguments[..], patterns].concat());
        first.is_some_and(|reference| !reference.is_empty())
    }

    /// Resolves a URL that is a relative path against the top of the clone, as git does.
    fn absolute(&self, url: &str) -> String {
        let is_path = url.split('/').next().is_some_and(|first| !first.contains(':'));
        if !is_path {
            return url.to_owned();
        }
        let path = self.top.join(url);
        path.canonicalize().unwrap_or(path).to_string_lossy().into_owned()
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
