//! Lets a plan use the commits of a pull request in place of the repository: its head, and its merge base.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use treekeeper_git::{self as git, Snapshot, WorktreeError, local_commits};
use treekeeper_model::{Problem, Revision, printable, quoted};
use treekeeper_report::base::{BaseReport, ReviewedCommits};
use treekeeper_sync::operation::KnownCommits;

use super::worktree::{Worktree, candidates};
use crate::settings::Settings;

const UNSHALLOW: &str = "fetch the base with `git fetch --unshallow origin \
                         '+refs/heads/*:refs/remotes/origin/*'`, or check out with `fetch-depth: 0` \
                         on GitHub or `GIT_DEPTH: 0` on GitLab";

/// The commits that a user has asked to compare.
pub struct ReviewRequest<'a> {
    pub base: &'a str,
    /// The commit to plan, instead of `HEAD` or the tip of the remote's branch.
    pub revision: Option<&'a str>,
    /// The directory whose files are planned instead of a commit.
    pub worktree: Option<&'a Path>,
    /// The repository that was named on the command line.
    pub url: Option<&'a str>,
}

/// A temporary repository with copies of both commits.
pub struct Review {
    pub commits: ReviewedCommits,
    _snapshot: Snapshot,
}

impl Review {
    /// Finds the commits, and points `settings` at their copies.
    ///
    /// # Errors
    /// Fails outside of a clone, if a commit or the merge base is missing, or if git fails.
    pub fn replace_repository(
        settings: &mut Settings,
        request: &ReviewRequest<'_>,
    ) -> Result<Review, Problem> {
        settings.forget_cluster();
        let local = match (request.worktree, request.url) {
            (Some(directory), _) => Some(directory),
            (None, Some(url)) => Some(Path::new(url)).filter(|path| path.join(".git").exists()),
            (None, None) => Some(Path::new(".")),
        };
        let Found {
            top,
            path,
            base,
            head,
        } = match local {
            Some(directory) => in_clone(settings, directory, request)?,
            None => in_remote(settings, request)?,
        };
        let failed = |error| unreadable(&top, &error);
        let merge_base = local_commits::merge_base(&top, &base, &head).map_err(failed)?;
        let merge_base = merge_base.ok_or_else(|| {
            let message = format!("{} and {head:.12} have no common ancestor", quoted(request.base));
            with_fetch_hint(
                Problem::error(message),
                &top,
                "name the branch that the commit will be merged into",
            )
        })?;

        for commit in [&merge_base, &head] {
            local_commits::fetch_files(&top, commit).map_err(failed)?;
        }
        let (mut snapshot, directory) = if let Some(directory) = request.worktree {
            let worktree = Worktree::replace_repository(settings, directory)?;
            (
                worktree.snapshot,
                Some(worktree.directory.to_string_lossy().into_owned()),
            )
        } else {
            (Snapshot::empty(&top, true).map_err(failed)?, None)
        };
        let planned = if directory.is_some() {
            "HEAD"
        } else {
            head.as_str()
        };
        let copies = snapshot.stack(merge_base.as_str(), planned).map_err(failed)?;
        settings.replace_repository(&snapshot, path);

        let commits = ReviewedCommits {
            base: BaseReport {
                subject: local_commits::subject(&top, &merge_base),
                commit: merge_base,
                fault: None,
                encrypted_changes: BTreeSet::new(),
            },
            subject: local_commits::subject(&top, &head),
            head,
            directory,
            copies,
        };
        Ok(Review {
            commits,
            _snapshot: snapshot,
        })
    }
}

/// Two commits in a repository on this machine.
struct Found {
    top: PathBuf,
    /// The directory of the files, if it is not the configured one.
    path: Option<String>,
    base: Revision,
    head: Revision,
}

fn in_clone(settings: &Settings, directory: &Path, request: &ReviewRequest<'_>) -> Result<Found, Problem> {
    let absolute = directory.canonicalize().unwrap_or_default();
    let top = git::top_of_clone(&absolute).ok_or_else(|| {
        Problem::usage(format!(
            "{} is not in a git clone",
            printable(&directory.to_string_lossy())
        ))
        .with_hint("run the command in a clone of the repository, or pass --url")
    })?;
    // A CI job's clone has no local branches.
    let resolve = |name: &str| {
        for spelling in [name, &format!("origin/{name}")] {
            if let Some(commit) =
                local_commits::resolve(top, spelling).map_err(|error| unreadable(top, &error))?
            {
                return Ok(commit);
            }
        }
        let problem = Problem::error(format!("the clone has no commit, tag or branch {}", quoted(name)));
        Err(with_fetch_hint(
            problem,
            top,
            "check the name, or fetch it with `git fetch origin`",
        ))
    };
    let (_, own) = candidates(&settings.meaning().path, &absolute);
    let path = own.and_then(|own| own.strip_prefix(top).ok());
    Ok(Found {
        base: resolve(request.base)?,
        head: resolve(request.revision.unwrap_or("HEAD"))?,
        path: path.map(|path| path.to_string_lossy().into_owned()),
        top: top.to_owned(),
    })
}

fn in_remote(settings: &Settings, request: &ReviewRequest<'_>) -> Result<Found, Problem> {
    let repository = settings.repository()?;
    let fetch = |name: Option<&str>| {
        let fetched = repository.source(name).fetch(&KnownCommits::default());
        fetched.map(|(commit, _)| commit)
    };
    let head = fetch(request.revision)?;
    // The remote has no name for itself.
    let base = request.base.strip_prefix("origin/").unwrap_or(request.base);
    Ok(Found {
        base: fetch(Some(base))?,
        head,
        path: None,
        top: repository.mirror().to_owned(),
    })
}

fn unreadable(top: &Path, error: &WorktreeError) -> Problem {
    Problem::error(format!(
        "cannot read {}: {error}",
        printable(&top.to_string_lossy())
    ))
}

fn with_fetch_hint(problem: Problem, top: &Path, otherwise: &'static str) -> Problem {
    problem.with_hint(if git::is_shallow(top) {
        UNSHALLOW
    } else {
        otherwise
    })
}
