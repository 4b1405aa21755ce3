//! Requests to the remote: polling the tip of its branch, and fetching its history.
//!
//! This module does not decide whether a mirror is usable; every git that writes to a mirror holds its lock.

use std::ffi::OsString;
use std::path::Path;
use std::time::{Duration, Instant};

use treekeeper_model::{GitFailure, Revision};
use treekeeper_process::progress::NOTE;

use super::complaint::{
    UNKNOWN_FIX, is_about_credential, is_disk_full, is_object_error, is_permanent, was_cut_off,
};
use super::error::{GitError, Limit};
use super::mirror::{LIST_BYTES_MAX, Mirror};
use super::options::GitOptions;
use super::place::Lock;
use super::process::{Input, Invocation, RemoteAccess};
use super::refs::{self, Head, Remote};
use super::text::escape;
use super::url::Transport;

/// The warning of a git that succeeded but skipped refs, because the remote lacks their history.
const SHALLOW: &str = "shallow roots are not allowed";

/// How git reports a redirect that it may not follow.
const REDIRECT: &str = "returned error: 30";

/// The extension of the file beside the mirror that exists while fetches fail.
const FAILURE: &str = "failure";

/// The time limits of one attempt.
#[derive(Clone, Copy, Debug)]
pub(super) struct AttemptLimits {
    pub until: Instant,
    /// How long the remote may be silent.
    pub silence_max: Option<Duration>,
}

impl Mirror {
    /// Asks the remote for its branch's tip without fetching; `None` if only a fetch can tell.
    ///
    /// If the tip is already deployed, a caller needs nothing else from the repository.
    ///
    /// # Errors
    /// A remote that can't be reached, after the configured retries.
    pub fn poll_tip(&mut self) -> Result<Option<Revision>, GitError> {
        Ok(self.remote_tip()?.inspect(|tip| self.note_tip(tip)))
    }

    /// Returns whether the remote answers a poll.
    pub fn is_reachable(&mut self) -> bool {
        self.remote_tip().is_ok()
    }

    pub(super) fn remote_tip(&mut self) -> Result<Option<Revision>, GitError> {
        if !self.place.has_mirror()? || self.place.flaw().is_some() {
            return Ok(None);
        }

        let deadline = Instant::now() + self.options.fetch_max;
        self.configure_ssh()?;
        let branch = self.options.branch.as_ref().map(|name| refs::full_branch(name));
        let name = branch.as_deref().unwrap_or("HEAD");
        let remote = self.with_retries(deadline, |this, limits| this.list_remote(&[name], None, limits))?;

        let tip = match (&branch, &remote.head) {
            (None, Head::Detached | Head::Unborn) => None,
            (Some(_), _) | (None, Head::Branch(_)) => remote.id(name).and_then(Revision::parse),
        };
        self.polled = Some(remote);
        Ok(tip)
    }

    /// Returns the remote's refs that match the patterns, or all of them.
    pub(super) fn list_remote(
        &self,
        patterns: &[&str],
        lock: Option<&Lock>,
        limits: AttemptLimits,
    ) -> Result<Remote, GitError> {
        let url = self.options.url.argument();
        let preferred = self.preferred_branch.as_deref().map(refs::full_branch);
        let mut arguments = vec!["ls-remote", "--symref", "--", url];
        arguments.extend(patterns);
        if patterns == ["HEAD"] {
            arguments.extend(preferred.as_deref());
        }

        let mut remote = Remote::parse(&self.remote(None, arguments, lock, limits)?);
        if let Some(branch) = &self.preferred_branch {
            remote.prefer(branch);
        }
        Ok(remote)
    }

    /// Makes the branches and tags of `repository` match the remote's, and gets their objects.
    ///
    /// Pushes to other branches must not block the followed branch: if git rejects one of their objects,
    /// that branch is fetched alone.
    pub(super) fn fetch_into(
        &self,
        repository: &Path,
        head: Option<&Head>,
        lock: &Lock,
        limits: AttemptLimits,
    ) -> Result<(), GitError> {
        let all = ["+refs/heads/*:refs/heads/*", "+refs/tags/*:refs/tags/*"];
        // A requested revision may be reachable only from the remote's HEAD, so HEAD is fetched too.
        if self
            .requested
            .as_ref()
            .is_some_and(|name| name == "HEAD" || head == Some(&Head::Detached))
        {
            let head = format!("+HEAD:{}", refs::REMOTE_HEAD);
            return self.fetch_refs(repository, &[&all[..], &[&head]].concat(), lock, limits);
        }

        let fetched = self.fetch_refs(repository, &all, lock, limits);
        let Err(GitError::FetchFailed { url, detail, .. }) = &fetched else {
            return fetched;
        };
        let Some(branch) = self.wished(head) else {
            return fetched;
        };
        if !is_object_error(detail) {
            return fetched;
        }

        let alone = format!("+refs/heads/{branch}:refs/heads/{branch}");
        if self.fetch_refs(repository, &[&alone], lock, limits).is_err() {
            return fetched;
        }
        tracing::warn!(target: NOTE, "only branch {} of {url} was fetched: {detail}", escape(branch));
        Ok(())
    }

    /// Runs one `git fetch` of these refspecs into `repository`.
    fn fetch_refs(
        &self,
        repository: &Path,
        refs: &[&str],
        lock: &Lock,
        limits: AttemptLimits,
    ) -> Result<(), GitError> {
        let arguments = [
            "fetch",
            // The idle limit applies, so git must report its progress.
            "--progress",
            "--force",
            "--prune",
            // Tags are fetched by a refspec, so that moved and deleted ones follow.
            "--no-tags",
            "--no-write-fetch-head",
            "--no-auto-maintenance",
            "--no-recurse-submodules",
            "--no-show-forced-updates",
        ];

        // On the same machine, the search for new deltas takes longer than copying the objects as they are stored.
        let is_local = self.options.url.transport() == Transport::Local;
        let server = is_local.then_some("--upload-pack=git -c pack.window=0 upload-pack");
        let arguments = arguments
            .into_iter()
            .chain(server)
            .chain(["--", self.options.url.argument()])
            .chain(refs.iter().copied());
        self.remote(Some(repository), arguments, Some(lock), limits)
            .map(drop)
    }

    /// Runs a git that talks to the remote and, if given the lock, holds it as long as it lives.
    fn remote<'a>(
        &self,
        repository: Option<&Path>,
        arguments: impl IntoIterator<Item = &'a str>,
        lock: Option<&Lock>,
        limits: AttemptLimits,
    ) -> Result<Vec<u8>, GitError> {
        let url = &self.options.url;
        if url.transport() == Transport::Local && !Path::new(url.argument()).exists() {
            return Err(GitError::RepositoryMissing { url: url.to_string() });
        }

        let mut stdout = Vec::new();
        let arguments = Vec::from_iter(arguments);
        let invocation = Invocation {
            repository,
            arguments: arguments.iter().map(OsString::from).collect(),
            input: match lock {
                Some(lock) => Input::Lock(lock.file()?),
                None => Input::Empty,
            },
            deadline: Some(limits.until),
            access: RemoteAccess::Remote(limits.silence_max),
            stdout_bytes_max: LIST_BYTES_MAX,
        };
        let finished = self
            .runner
            .run(invocation, &mut |bytes| stdout.extend_from_slice(bytes))?;

        match finished.status.success() {
            // Git succeeds with only a warning when it skips refs whose history the remote lacks.
            true if finished.complaint.contains(SHALLOW) => {
                Err(GitError::RemoteShallow { url: url.to_string() })
            }
            true => Ok(stdout),
            // Repeat the command once, now with redirects allowed and without the extra headers.
            false if finished.complaint.contains(REDIRECT) && self.runner.follow_redirects() => {
                self.remote(repository, arguments, lock, limits)
            }
            false
                if url.transport() == Transport::Local
                    && lacks_objects(&finished.complaint, Path::new(url.argument())) =>
            {
                Err(GitError::RemotePartial { url: url.to_string() })
            }
            false => {
                let detail = if finished.complaint.is_empty() {
                    format!("git exited with {}", finished.status)
                } else {
                    finished.complaint
                };
                Err(GitError::FetchFailed {
                    url: url.to_string(),
                    attempts: 1,
                    detail,
                })
            }
        }
    }

    /// Returns since when and why this machine cannot fetch, if its last attempt has failed.
    pub fn last_failure(&self) -> Option<GitFailure> {
        let text = std::fs::read_to_string(self.place.beside(FAILURE)).ok()?;
        let (since, rest) = text.split_once(' ')?;
        // The second line is empty for an outage, and earlier releases wrote none.
        let (reason, fix) = rest.split_once('\n').unwrap_or((rest, UNKNOWN_FIX));
        Some(GitFailure {
            since: jiff::Timestamp::from_second(since.parse().ok()?).ok()?,
            reason: reason.to_owned(),
            fix: (!fix.is_empty()).then(|| fix.to_owned()),
            is_denied: is_about_credential(reason),
        })
    }

    /// Returns whether the remote is a clone that has the branches of its own remote.
    pub(super) fn tracks_branches(&self) -> bool {
        let limits = AttemptLimits {
            until: Instant::now() + self.options.fetch_max,
            silence_max: None,
        };
        self.options.url.transport() == Transport::Local
            && self
                .list_remote(&[], None, limits)
                .is_ok_and(|remote| !remote.tracked().is_empty())
    }

    /// Sends a request to the remote, and records its result for [`Mirror::last_failure`].
    pub(super) fn with_retries<T>(
        &self,
        deadline: Instant,
        attempt: impl Fn(&Mirror, AttemptLimits) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let result = self.retry(deadline, attempt);
        match &result {
            Ok(_) => drop(std::fs::remove_file(self.place.beside(FAILURE))),
            // None of these tells whether a sync can fetch from the remote.
            Err(
                GitError::Interrupted | GitError::MirrorDamaged { .. } | GitError::QuickFetchTimedOut { .. },
            ) => {}
            Err(error) => {
                let since = self
                    .last_failure()
                    .map_or_else(jiff::Timestamp::now, |failure| failure.since);
                let fix = error.fix().unwrap_or_default();
                self.place
                    .note(FAILURE, &format!("{} {error}\n{fix}", since.as_second()));
            }
        }
        result
    }

    /// Runs `attempt` until it succeeds, fails permanently, or is out of retries or time.
    ///
    /// For a remote that is silent or unreachable, one time limit covers all attempts.
    fn retry<T>(
        &self,
        deadline: Instant,
        attempt: impl Fn(&Mirror, AttemptLimits) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let GitOptions {
            limits,
            retries,
            retry_pause: pause,
            halt,
            ..
        } = &self.options;
        let silence_max = limits.idle_max.filter(|idle| !idle.is_zero());
        let mut silent_since = Instant::now();
        let mut attempts = 1;
        loop {
            let attempt_limits = AttemptLimits {
                until: deadline,
                silence_max: silence_max.map(|max| max.saturating_sub(silent_since.elapsed())),
            };
            let (url, detail) = match attempt(self, attempt_limits) {
                Err(GitError::FetchFailed { url, detail, .. }) => (url, detail),
                Err(GitError::LimitExceeded {
                    limit: Limit::Wall, ..
                }) if self.options.is_fetch_max_fixed => {
                    return Err(GitError::QuickFetchTimedOut {
                        allowed: self.options.fetch_max,
                    });
                }
                other => return other,
            };

            if is_disk_full(&detail) {
                let path = self.place.mirror().to_owned();
                return Err(GitError::DiskFull { path, detail });
            }
            // A remote that disconnected during a transfer was not silent until now.
            if was_cut_off(&detail) {
                silent_since = Instant::now();
            }
            let next = Instant::now() + *pause;
            let is_late = next >= deadline || silence_max.is_some_and(|max| next >= silent_since + max);
            if attempts > *retries || is_late || is_permanent(&detail) {
                return Err(GitError::FetchFailed {
                    url,
                    detail,
                    attempts,
                });
            }

            attempts += 1;
            tracing::warn!(
                target: NOTE,
                "cannot reach {url}: {detail}; retrying in {pause:?} (attempt {attempts} of {})",
                retries + 1
            );
            halt.sleep(*pause)?;
        }
    }

    /// Makes ssh fail instead of prompting, unless the user has configured how ssh is started.
    pub(super) fn configure_ssh(&mut self) -> Result<(), GitError> {
        if self.ssh_configured || self.options.url.transport() != Transport::Ssh || self.runner.names_ssh() {
            return Ok(());
        }
        // No repository: the mirror's own configuration must not choose the program that runs.
        let (finished, _) = self.run(None, ["config", "--get", "core.sshCommand"], Input::Empty)?;
        if finished.status.code() == Some(1) {
            self.runner.set_ssh_batch_mode();
        }
        self.ssh_configured = true;
        Ok(())
    }
}

/// Returns whether a fetch from a local repository has failed because that is a partial clone.
fn lacks_objects(complaint: &str, repository: &Path) -> bool {
    let directories = ["objects/pack", ".git/objects/pack"].map(|packs| repository.join(packs));
    let mut packs = directories.iter().flat_map(std::fs::read_dir).flatten().flatten();
    complaint.contains("promisor remote")
        || (complaint.contains("corruption")
            && packs.any(|pack| pack.path().extension().is_some_and(|it| it == "promisor")))
}
