//! The branch that a mirror follows when none is configured.
//!
//! The HEAD of a clone with a work tree is whatever its user is working on, so the cluster's branch replaces it. That
//! branch is noted beside the mirror for fetches that do not wait for a cluster.

use std::path::{Path, PathBuf};
use std::time::Instant;

use treekeeper_model::{BranchChoice, Revision, TargetBranch};

use super::error::GitError;
use super::mirror::Mirror;
use super::process::Input;
use super::refs::{checked_branch, full_branch};
use super::text::escape;
use super::url::Transport;

/// The extension of the file beside the mirror that names the cluster's branch.
const RECORDED_BRANCH: &str = "follows";

impl Mirror {
    /// Makes a clone's default branch the one that the cluster has recorded; returns whether that changes it.
    pub fn prefer_branch(&mut self, recorded: Option<&str>) -> bool {
        let recorded = recorded.and_then(|name| checked_branch(name).ok());
        if self.local_clone().is_none() || recorded == self.preferred_branch {
            return false;
        }

        self.place
            .note(RECORDED_BRANCH, recorded.as_deref().unwrap_or_default());
        self.preferred_branch = recorded;
        self.polled = None;
        self.options.branch.is_none()
    }

    /// Returns a note if a clone has a branch checked out whose commits are neither on `followed` nor deployed.
    ///
    /// # Errors
    /// Fails if git cannot be run.
    pub fn unfollowed_note(&self, followed: &str, deployed: &Revision) -> Result<Option<String>, GitError> {
        let (None, Some(clone)) = (&self.options.branch, self.local_clone()) else {
            return Ok(None);
        };
        let reference = full_branch(&checked_branch(followed)?);

        // The usual case needs no process.
        let head = std::fs::read_to_string(clone.join("HEAD"));
        if head.is_ok_and(|head| head.trim_end().strip_prefix("ref: ") == Some(&reference)) {
            return Ok(None);
        }

        // Git prints nothing for a detached HEAD, and fails if the followed branch is gone.
        let print = |arguments: &[&str]| {
            let (_, output) = self.run(Some(&clone), arguments, Input::Empty)?;
            Ok::<_, GitError>(String::from_utf8_lossy(&output).trim_end().to_owned())
        };
        let name = print(&["branch", "--show-current"])?;
        let not_followed = format!("^{reference}");
        let not_deployed = format!("^{deployed}");
        let newest = print(&[
            "rev-list",
            "-1",
            "HEAD",
            &not_followed,
            "--ignore-missing",
            &not_deployed,
            "--",
        ])?;
        if name.is_empty() || newest.is_empty() {
            return Ok(None);
        }

        Ok(Some(format!(
            "the cluster follows branch {}, so new commits on the checked-out branch {} are not deployed",
            escape(followed),
            escape(&name)
        )))
    }

    /// Returns the repository's `.git`, if it is a clone with a work tree.
    fn local_clone(&self) -> Option<PathBuf> {
        let url = &self.options.url;
        let directory = Path::new(url.argument().trim_start_matches("file://"));
        let is_here = url.transport() == Transport::Local || url.argument().starts_with("file://");
        let git = if directory.ends_with(".git") {
            directory.to_owned()
        } else {
            directory.join(".git")
        };
        (is_here && git.exists()).then_some(git)
    }

    /// Returns the branch that [`Mirror::prefer_branch`] has noted.
    pub(super) fn noted_preference(&self) -> Option<String> {
        checked_branch(&std::fs::read_to_string(self.place.beside(RECORDED_BRANCH)).ok()?).ok()
    }

    /// Returns the branch of the last poll, for a cluster that follows `recorded`.
    ///
    /// # Errors
    /// Fails if the two differ, and the remote cannot be asked whether `recorded` still exists.
    pub fn target_branch(&mut self, recorded: Option<&str>) -> Result<Option<TargetBranch>, GitError> {
        let Some(name) = self.followed_branch() else {
            return Ok(None);
        };
        let choice = match recorded {
            _ if self.options.branch.is_some() => BranchChoice::Explicit,
            Some(recorded) if recorded != name && self.has_replaced(&name, recorded)? => {
                BranchChoice::Successor
            }
            _ => BranchChoice::Default,
        };
        Ok(Some(TargetBranch {
            name,
            choice,
            is_of_clone: self.local_clone().is_some(),
        }))
    }

    /// Returns whether the branch `old` is gone, and `new` is the repository's default.
    fn has_replaced(&mut self, new: &str, old: &str) -> Result<bool, GitError> {
        let own = full_branch(&checked_branch(old)?);
        self.configure_ssh()?;
        let deadline = Instant::now() + self.options.fetch_max;
        let found = self.with_retries(deadline, |this, limits| {
            this.list_remote(&[&own, "refs/remotes/*"], None, limits)
        })?;

        // A clone may have fetched only one branch, so its origin must agree.
        let tracked = found.tracked();
        let is_default = tracked.is_empty()
            || tracked
                .get("HEAD")
                .is_some_and(|head| tracked.get(new) == Some(head));
        Ok(found.id(&own).is_none() && !tracked.contains_key(old) && is_default)
    }
}
