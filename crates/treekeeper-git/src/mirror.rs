//! The bare mirror of the repository: fetched by git, locked while git uses it, recreated when it is damaged.
//!
//! The mirror's refs are never trusted: names are resolved from the last fetch of this [`Mirror`] value.

use std::cell::OnceCell;
use std::ffi::OsString;
use std::path::Path;
use std::time::Instant;

use treekeeper_model::Revision;

use super::error::GitError;
use super::listing::{Entry, checked_directories};
use super::options::GitOptions;
use super::place::{Lock, LockMode, MirrorLocation};
use super::process::{Finished, Input, Invocation, RemoteAccess, Runner};
use super::refs::{self, Head, Refs, Remote, Target};
use super::text::{escape, utf8_lines};

/// How much git may print in answer to a request for a list, in bytes.
pub(super) const LIST_BYTES_MAX: u64 = 256 << 20;
/// Git's message when the remote has changed its object format, which no check of the mirror detects.
const OTHER_FORMAT: &str = "mismatched algorithms";

/// The extension of the file beside the mirror that names the remote's default branch.
const DEFAULT_BRANCH: &str = "branch";

/// A bare mirror of one repository.
#[derive(Debug)]
pub struct Mirror {
    pub(super) options: GitOptions,
    pub(super) place: MirrorLocation,
    /// The components of the directory that file names are relative to: the directory of the tree files, or the
    /// repository's root if there are several.
    pub(super) directory: Vec<String>,
    /// The directories of the tree files, relative to `directory`.
    pub(super) layers: Vec<Vec<String>>,
    pub(super) runner: Runner,
    /// Bytes of mounted files and of values that were read.
    pub(super) bytes_below: u64,
    fetched: Option<Fetched>,
    /// The branch that replaces the HEAD of a clone with a work tree.
    pub(super) preferred_branch: Option<String>,
    /// The revision that will be resolved after a fetch, if it is not the branch's tip.
    pub(super) requested: Option<String>,
    /// The remote's refs from the last [`Mirror::poll_tip`], for the fetch that follows.
    pub(super) polled: Option<Remote>,
    /// The entries of a commit's directory, cached to avoid asking git twice.
    pub(super) entries: Option<(Revision, Vec<Entry>)>,
    /// The subject of a commit, for the same reason.
    pub(super) subject: Option<(Revision, String)>,
    /// Two commits between which no file was added, for the same reason.
    pub(super) without_additions: Option<(Revision, Revision)>,
    /// Whether the mirror was already recreated because of damage: that is done once.
    renewed: bool,
    /// Whether the ssh command has been chosen.
    pub(super) ssh_configured: bool,
}

/// The result of the last fetch.
#[derive(Debug)]
struct Fetched {
    refs: Refs,
    head: Option<Head>,
}

impl Mirror {
    /// Returns the mirror described by `options`; nothing is created or fetched yet.
    pub fn open(mut options: GitOptions) -> Result<Mirror, GitError> {
        options.branch = options.branch.as_deref().map(refs::checked_branch).transpose()?;
        let mut layers = checked_directories(&options.path)?;
        // File names are relative to the only directory, or to the repository's root if several are stacked.
        let directory = match layers.as_mut_slice() {
            [directory] => std::mem::take(directory),
            _ => Vec::new(),
        };
        let place = MirrorLocation::new(&options.mirror, &options.halt)?;

        let withheld = options.environment.withheld();
        if !withheld.is_empty() {
            tracing::debug!(
                "these variables are not passed to git, because they could change what it reads \
                 or reveal secrets: {}; to pass one, add it to `git.environment`",
                escape(&Vec::from_iter(withheld).join(" "))
            );
        }

        let runner = Runner::new(&options);
        let mut mirror = Mirror {
            preferred_branch: None,
            requested: None,
            options,
            place,
            directory,
            layers,
            runner,
            bytes_below: 0,
            fetched: None,
            polled: None,
            entries: None,
            subject: None,
            without_additions: None,
            renewed: false,
            ssh_configured: false,
        };
        // An earlier command may have noted the cluster's branch, which replaces a local clone's HEAD.
        mirror.preferred_branch = mirror.noted_preference();
        Ok(mirror)
    }

    /// Fetches, and resolves `revision`, which may be `HEAD` or a commit that only a detached HEAD reaches.
    pub fn fetch_revision(&mut self, revision: Option<&str>) -> Result<Revision, GitError> {
        self.requested = revision.map(str::to_owned);
        self.fetch()?;
        self.resolve(revision)
    }

    /// Makes the mirror match the remote repository, with the configured retries.
    ///
    /// A damaged mirror is recreated, once. On failure the old mirror stays, and no name can be resolved.
    pub fn fetch(&mut self) -> Result<(), GitError> {
        let deadline = Instant::now() + self.options.fetch_max;
        self.fetched = None;
        let lock = self.place.lock(LockMode::Exclusive, deadline)?;
        self.place.sweep()?;
        if !self.place.has_mirror()? {
            return self.clone_locked(&lock, deadline);
        }
        let damage = match self.place.flaw() {
            Some(flaw) => Err(self.damaged(flaw)),
            None => self.update(&lock, deadline),
        };
        match damage {
            Err(GitError::MirrorDamaged { .. }) if !self.renewed => {
                self.renewed = true;
                self.clone_locked(&lock, deadline)
            }
            other => other,
        }
    }

    /// Returns the configured branch, else the remote's default as of the last fetch.
    pub fn followed_branch(&self) -> Option<String> {
        let polled = self.polled.as_ref().map(|remote| &remote.head);
        match polled.or_else(|| self.fetched.as_ref()?.head.as_ref()) {
            Some(head) => self.wished(Some(head)).map(str::to_owned),
            None => self
                .options
                .branch
                .clone()
                .or_else(|| std::fs::read_to_string(self.place.beside(DEFAULT_BRANCH)).ok()),
        }
    }

    /// Returns the commit of the branch or, if given, of `revision`: a branch, a tag or a commit id.
    pub fn resolve(&mut self, revision: Option<&str>) -> Result<Revision, GitError> {
        let revision = revision.map(refs::checked_revision).transpose()?;
        self.repairing(|mirror| match &revision {
            None => mirror.tip(),
            Some(revision) => mirror.resolve_name(revision),
        })
    }

    /// Returns the commit of an id or a tag without a fetch. The mirror's branches can be stale, so they do not count.
    pub fn resolve_offline(&mut self, name: &str) -> Option<Revision> {
        // The first clone must not be made under the time limit of an optional fetch.
        if !self.place.has_mirror().ok()? {
            return None;
        }

        let name = refs::checked_revision(name).ok()?;
        let tag = format!("refs/tags/{}", name.trim_start_matches("refs/tags/"));
        let mut found = self.repairing(|mirror| mirror.commits(&[&tag, &name])).ok()?;
        let by_id = found.pop()?.filter(|commit| commit.as_str().starts_with(&name));
        found.pop()?.or(by_id)
    }

    /// Returns the tip of the branch as of the last fetch into the mirror, which can be stale.
    pub fn last_fetched_tip(&mut self) -> Option<Revision> {
        let branch = refs::full_branch(&refs::checked_branch(&self.followed_branch()?).ok()?);
        self.repairing(|mirror| mirror.commits(&[&branch])).ok()?.pop()?
    }

    /// Runs `read` on the locked mirror; if it finds the mirror damaged, recreates it once and runs `read`
    /// again.
    pub(super) fn repairing<T>(
        &mut self,
        read: impl Fn(&Mirror) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let deadline = Instant::now() + self.options.fetch_max;
        let shared = match self.place.lock(LockMode::Shared, Instant::now()) {
            // A fetch holds the lock for as long as the remote is silent, and git can read beside it. A read that lacks
            // an object, or meets the replacement of the mirror, is repeated after the fetch.
            Err(GitError::MirrorBusy { .. }) => match read(self) {
                Ok(read) => return Ok(read),
                Err(_) => self.place.lock(LockMode::Shared, deadline)?,
            },
            locked => locked?,
        };
        match read(self) {
            Err(GitError::MirrorDamaged { .. }) if !self.renewed => self.renewed = true,
            other => return other,
        }
        drop(shared);
        let exclusive = self.place.lock(LockMode::Exclusive, deadline)?;
        self.place.sweep()?;
        self.clone_locked(&exclusive, deadline)?;
        read(self)
    }

    /// Runs git on the mirror and returns its output; if git fails, the mirror is damaged.
    pub(super) fn git<S: Into<OsString>>(
        &self,
        arguments: impl IntoIterator<Item = S>,
        input: Input,
    ) -> Result<Vec<u8>, GitError> {
        let (finished, stdout) = self.run(Some(self.place.mirror()), arguments, input)?;
        if finished.status.success() {
            Ok(stdout)
        } else {
            Err(self.damaged(finished.complaint))
        }
    }

    /// Runs git on a local repository, or on none, and returns its exit and its output.
    pub(super) fn run<S: Into<OsString>>(
        &self,
        repository: Option<&Path>,
        arguments: impl IntoIterator<Item = S>,
        input: Input,
    ) -> Result<(Finished, Vec<u8>), GitError> {
        let mut stdout = Vec::new();
        let invocation = local(repository, arguments, input);
        let finished = self
            .runner
            .run(invocation, &mut |bytes| stdout.extend_from_slice(bytes))?;
        Ok((finished, stdout))
    }

    /// Returns the error that causes the mirror to be recreated.
    pub(super) fn damaged(&self, detail: impl Into<String>) -> GitError {
        GitError::MirrorDamaged {
            path: self.place.mirror().to_owned(),
            detail: detail.into(),
        }
    }

    /// Resolves object names to commits, peeling tags; `None` where there is no commit.
    ///
    /// Names must be checked or come from git.
    pub(super) fn commits(&self, names: &[&str]) -> Result<Vec<Option<Revision>>, GitError> {
        let input: String = names.iter().map(|name| format!("{name}^{{commit}}\n")).collect();
        let output = self.git(["cat-file", "--batch-check"], Input::Bytes(input.into_bytes()))?;
        let lines: Vec<&str> = utf8_lines(&output).collect();
        let answer = |(index, name): (usize, &&str)| {
            let line = lines.get(index).copied().unwrap_or_default();
            let mut words = line.split(' ');
            match (words.next(), words.next()) {
                (Some(id), Some("commit")) => Ok(Revision::parse(id)),
                (_, Some("ambiguous")) => Err(GitError::RevisionAmbiguous {
                    revision: (*name).to_owned(),
                    detail: "more than one commit has this prefix".to_owned(),
                }),
                _ => Ok(None),
            }
        };
        names.iter().enumerate().map(answer).collect()
    }

    /// Returns the entries of a commit's configured directory, if they are cached.
    pub(super) fn known_entries(&self, revision: &Revision) -> Option<Vec<Entry>> {
        let (known, entries) = self.entries.as_ref()?;
        (known == revision).then(|| entries.clone())
    }

    /// Returns the tip of the branch.
    fn tip(&self) -> Result<Revision, GitError> {
        let branch = self.options.branch.as_deref();
        let fetched = self.fetched.as_ref();
        let fetched = fetched.ok_or_else(|| GitError::NotFetched {
            name: branch.unwrap_or("HEAD").to_owned(),
        })?;

        let url = self.options.url.to_string();
        let branch = match (branch, &fetched.head) {
            (Some(branch), _) => branch,
            (None, Some(head)) => match fetched.refs.default_branch(head, &url) {
                Err(GitError::RepositoryEmpty { url }) if self.tracks_branches() => {
                    return Err(GitError::NoDefaultBranch {
                        url,
                        kind: super::error::HeadKind::Unborn,
                        available: Vec::new(),
                    });
                }
                branch => branch?,
            },
            (None, None) => unreachable!("HEAD is asked for whenever no branch is set"),
        };
        let Some(id) = fetched.refs.branch(branch) else {
            return Err(match fetched.refs.branches() {
                available if available.is_empty() && !self.tracks_branches() => {
                    GitError::RepositoryEmpty { url }
                }
                available => GitError::BranchMissing {
                    branch: escape(branch),
                    available,
                },
            });
        };

        // A branch always names a commit: git accepts nothing else.
        let tip = Revision::parse(id);
        let tip = tip.ok_or_else(|| {
            self.damaged(format!(
                "branch {} points to the invalid commit id {id}",
                escape(branch)
            ))
        })?;
        self.note_tip(&tip);
        Ok(tip)
    }

    /// Resolves a checked name to a commit.
    fn resolve_name(&self, revision: &str) -> Result<Revision, GitError> {
        let missing = || GitError::RevisionMissing {
            revision: escape(revision),
        };
        // A full id has 40 digits with SHA-1, and 64 with SHA-256.
        let target = match (&self.fetched, matches!(revision.len(), 40 | 64)) {
            (Some(fetched), _) => fetched.refs.target(revision)?,
            // A full id means the same commit at any time.
            (None, true) if Revision::parse(revision).is_some() => Target::Digits(revision.to_owned()),
            (None, _) => {
                return Err(GitError::NotFetched {
                    name: escape(revision),
                });
            }
        };

        match target {
            Target::Ref(id) => self.commits(&[&id])?.pop().flatten().ok_or_else(missing),
            Target::Digits(digits) => {
                let commit = self.commits(&[&digits])?.pop().flatten();
                // Git also finds refs of that name, and the mirror's refs may come from another process.
                commit
                    .filter(|commit| commit.as_str().starts_with(&digits))
                    .ok_or_else(missing)
            }
        }
    }

    /// Fetches into the existing mirror.
    fn update(&mut self, lock: &Lock, deadline: Instant) -> Result<(), GitError> {
        let mirror = self.place.mirror().to_owned();
        self.configure_ssh()?;
        let polled = self.polled.take().map(|remote| remote.head);

        // A fetch can also fail because the mirror is damaged. That is checked at most once for all attempts.
        let is_sound = OnceCell::new();
        let head = self.with_retries(deadline, |this, limits| {
            // The remote's HEAD is needed only if no branch is configured, and a poll may have read it.
            let head = match (&this.options.branch, &polled) {
                (None, None) => Some(this.list_remote(&["HEAD"], Some(lock), limits)?.head),
                (None, Some(head)) => Some(head.clone()),
                (Some(_), _) => None,
            };
            match this.fetch_into(&mirror, head.as_ref(), lock, limits) {
                // Reporting damage causes the mirror to be recreated, at most once. That is also needed if
                // the remote has switched between SHA-1 and SHA-256.
                Err(GitError::FetchFailed { detail, .. })
                    if !this.renewed
                        && (detail.contains(OTHER_FORMAT)
                            || !*is_sound.get_or_init(|| this.is_sound(deadline))) =>
                {
                    Err(this.damaged(detail))
                }
                other => other.map(|()| head),
            }
        })?;

        self.configure(head)?;
        self.repack(deadline);
        Ok(())
    }

    /// Creates a new mirror beside the old one, and replaces the old one once it is complete.
    fn clone_locked(&mut self, lock: &Lock, deadline: Instant) -> Result<(), GitError> {
        let fresh = self.place.make_fresh()?;
        self.configure_ssh()?;
        let head = self.with_retries(deadline, |this, limits| {
            // The mirror must have the remote's object format, so the refs are listed before it is created.
            let remote = this.list_remote(&[], Some(lock), limits)?;
            let is_sha256 = remote.id_length() == Some(64);
            let format = if is_sha256 { "sha256" } else { "sha1" };

            // An earlier attempt may have created it.
            if !fresh.join("HEAD").exists() {
                let format = format!("--object-format={format}");
                let init = [
                    "init",
                    "--quiet",
                    "--bare",
                    "--template=",
                    "--initial-branch=main",
                    &format,
                ];
                let (finished, _) = this.run(Some(&fresh), init, Input::Empty)?;
                if !finished.status.success() {
                    return Err(this.damaged(finished.complaint));
                }
                this.place.write_config(is_sha256)?;
            }

            this.fetch_into(&fresh, Some(&remote.head), lock, limits)?;
            Ok(Some(remote.head))
        })?;

        self.place.replace()?;
        self.configure(head)
    }

    /// Returns the branch to follow: the configured branch, else the remote's default.
    pub(super) fn wished<'a>(&'a self, head: Option<&'a Head>) -> Option<&'a str> {
        match (&self.options.branch, head) {
            (Some(branch), _) | (None, Some(Head::Branch(branch))) => Some(branch),
            (None, _) => None,
        }
    }

    /// Keeps the fetched refs. Whether their objects are complete is checked when they are read.
    fn configure(&mut self, head: Option<Head>) -> Result<(), GitError> {
        let refs = Refs::read(self.place.mirror())
            .map_err(|error| self.damaged(format!("cannot read the refs: {error}")))?;
        if let Some(Head::Branch(branch)) = &head {
            self.place.note(DEFAULT_BRANCH, branch);
        }
        self.fetched = Some(Fetched { refs, head });
        self.entries = None;
        Ok(())
    }

    /// Checks the mirror's files, packs and objects after a failed fetch; a check that cannot finish finds no damage.
    fn is_sound(&self, deadline: Instant) -> bool {
        let check = ["fsck", "--full", "--no-dangling", "--no-progress"];
        let mut invocation = local(Some(self.place.mirror()), check, Input::Empty);
        invocation.deadline = Some(deadline);
        let fails = || {
            self.runner
                .run(invocation, &mut |_| {})
                .is_ok_and(|finished| !finished.status.success())
        };
        self.place.flaw().is_none() && !fails()
    }
}

/// Returns the invocation of a git that does not talk to the remote.
pub(super) fn local<S: Into<OsString>>(
    repository: Option<&Path>,
    arguments: impl IntoIterator<Item = S>,
    input: Input,
) -> Invocation<'_> {
    Invocation {
        repository,
        arguments: arguments.into_iter().map(Into::into).collect(),
        input,
        deadline: None,
        access: RemoteAccess::Local,
        stdout_bytes_max: LIST_BYTES_MAX,
    }
}
