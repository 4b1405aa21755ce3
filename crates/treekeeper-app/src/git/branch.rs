//! The branch that a mirror follows when none is configured.
//!
//! The HEAD of a clone with a work tree is whatever its user is working on, so the cluster's branch replaces it. That
//! branch is noted beside the mirror for fetches that do not wait for a cluster.

use std::path::Path;
use std::time::Instant;

use treekeeper_core::gate::{BranchChoice, TargetBranch};

use super::error::GitError;
use super::mirror::Mirror;
use super::refs::{checked_branch, full_branch};
use super::url::Transport;

/// The extension of the file beside the mirror that names the cluster's branch.
const RECORDED_BRANCH: &str = "follows";

impl Mirror {
    /// Makes a clone's default branch the one that the cluster has recorded; returns whether that changes it.
    pub fn prefer_branch(&mut self, recorded: Option<&str>) -> bool {
        let url = &self.options.url;
        let directory = Path::new(url.argument().trim_start_matches("file://"));
        let is_here = url.transport() == Transport::Local || url.argument().starts_with("file://");
        let has_work_tree = is_here && (directory.ends_with(".git") || directory.join(".git").exists());
        let recorded = recorded.and_then(|name| checked_branch(name).ok());
        if !has_work_tree || recorded == self.preferred_branch {
            return false;
        }

        self.place
            .note(RECORDED_BRANCH, recorded.as_deref().unwrap_or_default());
        self.preferred_branch = recorded;
        self.polled = None;
        self.options.branch.is_none()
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
        Ok(Some(TargetBranch { name, choice }))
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
