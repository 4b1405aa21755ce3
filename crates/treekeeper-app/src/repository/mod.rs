//! The configured repository, from which any commit can be read.

pub(super) mod memory;
pub(super) mod mirror_place;

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use treekeeper_engine::{CommitCache, Decrypters, EarlyFetch, RepositorySource};
use treekeeper_git::{CommitMetadata, GitOptions, Halt, ReadLimits, commit_page, escape, server_path};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Layers, Revision, history, utc};
use treekeeper_report::history::{CommitReport, Commits};
use treekeeper_sources::Rules;
use treekeeper_sync::operation::Timestamp;

use self::memory::GenerationRecord;

/// The git repository that holds the tree files.
#[derive(Clone, Debug)]
pub struct Repository {
    options: GitOptions,
    limits: ReadLimits,
    /// The cache of commits, which clones share; `None` if commits are not cached.
    known: Option<Arc<CommitCache>>,
    decrypters: Decrypters,
    /// The fetch that the next sync continues.
    early: Arc<Mutex<Option<EarlyFetch>>>,
}

impl Repository {
    /// Returns the repository described by `options`.
    pub fn new(options: GitOptions, limits: ReadLimits) -> Repository {
        Repository {
            options,
            limits,
            known: None,
            early: Arc::default(),
            decrypters: Decrypters::default(),
        }
    }

    /// Makes the repository decrypt files with these programs.
    pub fn decrypting(self, decrypters: Decrypters) -> Repository {
        Repository { decrypters, ..self }
    }

    /// Begins to fetch the branch for the next sync of this repository or of a clone of it.
    pub(crate) fn fetching(self) -> Repository {
        Repository {
            early: Arc::new(Mutex::new(Some(EarlyFetch::begin(&self.options)))),
            ..self
        }
    }

    /// Takes the fetch that [`Repository::fetching`] has begun.
    pub(crate) fn take_fetch(&self) -> Option<EarlyFetch> {
        self.early.lock().ok()?.take()
    }

    /// Returns whether this machine decrypts files.
    pub(crate) fn decrypts(&self) -> bool {
        !self.decrypters.is_empty()
    }

    /// Caches commits, so that the repository and its clones read each commit as a diff. This is meant for long-running
    /// processes.
    pub fn with_cache(mut self) -> Repository {
        self.known.get_or_insert_default();
        self
    }

    /// Caches commits in `known`, which other clusters share.
    pub(crate) fn sharing(self, known: Arc<CommitCache>) -> Repository {
        Repository {
            known: Some(known),
            ..self
        }
    }

    /// Returns whether both repositories share a cache of commits, and so have the same trees.
    pub fn is_shared_with(&self, other: &Repository) -> bool {
        self.known
            .as_ref()
            .zip(other.known.as_ref())
            .is_some_and(|(one, other)| Arc::ptr_eq(one, other))
    }

    /// Returns the mirror and the branch. Repositories that agree in both share one fetch.
    pub fn origin(&self) -> (&Path, Option<&str>) {
        (self.mirror(), self.branch())
    }

    /// Returns the directory of the mirror.
    pub fn mirror(&self) -> &Path {
        &self.options.mirror
    }

    /// Returns the same repository with the tree files in `path`.
    pub fn at(mut self, path: &str) -> Repository {
        self.options.path = path.to_owned();
        self
    }

    /// Returns the repository and the rules for the directory from which `history` says that `commit` was deployed.
    pub(crate) fn as_deployed(
        &self,
        commit: &str,
        history: &[history::Entry],
        rules: &Rules,
    ) -> (Repository, Rules) {
        let path = history::path_of(history, commit).unwrap_or(self.path());
        (
            self.clone().at(path),
            Rules {
                layers: Layers::of_path(path),
                ..rules.clone()
            },
        )
    }

    /// Returns the directory of the tree files in the repository.
    pub fn path(&self) -> &str {
        &self.options.path
    }

    /// Returns the branch that is followed; `None` for the one that the remote's HEAD names.
    pub fn branch(&self) -> Option<&str> {
        self.options.branch.as_deref()
    }

    /// Returns whether this is the snapshot of a shallow or partial clone.
    pub(crate) fn lacks_history(&self) -> bool {
        self.options.lacks_history
    }

    /// Returns the branch that is followed: the configured one, else the remote's default as it was last seen.
    pub fn followed_branch(&self) -> Option<String> {
        treekeeper_git::Mirror::open(self.options.clone())
            .ok()?
            .followed_branch()
    }

    /// Returns the path of the repository on its server, such as `owner/name`; `None` for a local one.
    pub fn server_path(&self) -> Option<String> {
        server_path(&self.options.url.to_string()).map(str::to_owned)
    }

    /// Returns the record of the last seen generation of the cluster with this connection string.
    pub fn memory_of(&self, connect: &str) -> GenerationRecord {
        GenerationRecord::beside(&self.options.mirror, connect)
    }

    /// Returns a source that has not been fetched; `revision` names one commit instead of the branch's tip.
    pub fn source(&self, revision: Option<&str>) -> RepositorySource {
        let revision = revision.map(str::to_owned);
        let options = GitOptions {
            // Halting one operation must not halt the others.
            halt: Halt::default(),
            ..self.options.clone()
        };
        RepositorySource::new(options, revision, self.limits.clone())
            .with_cache(self.known.clone())
            .decrypting(self.decrypters.clone())
    }

    /// Returns the subjects of those commits that the mirror has, or none if it is busy.
    pub async fn subjects(&self, ids: Vec<String>) -> Subjects {
        const WAIT_MAX: Duration = Duration::from_secs(2);

        let repository = self.clone();
        let read = tokio::task::spawn_blocking(move || repository.commits(ids.iter().map(String::as_str)));
        match tokio::time::timeout(WAIT_MAX, read).await {
            Ok(Ok(commits)) => Subjects(
                commits
                    .into_iter()
                    .map(|(id, commit)| (id, commit.subject))
                    .collect(),
            ),
            _ => Subjects::default(),
        }
    }

    /// Returns the metadata of these commits, skipping commits that the mirror lacks.
    pub fn commits<'a>(&self, ids: impl IntoIterator<Item = &'a str>) -> Commits {
        let commits: Vec<Revision> = ids.into_iter().filter_map(Revision::parse).collect();
        let described = if commits.is_empty() {
            Vec::new()
        } else {
            self.source(None).described(&commits).unwrap_or_default()
        };
        let report = |found: CommitMetadata| {
            let report = CommitReport {
                author: escape(&found.author),
                subject: escape(&found.subject),
                date: Timestamp::from_second(found.seconds).map(utc).unwrap_or_default(),
                signer: found.signer.map(|signer| escape(&signer)),
                parents: found.parents,
                page: commit_page(&self.options.url.to_string(), found.commit.as_str()),
            };
            (found.commit.to_string(), report)
        };
        described.into_iter().map(report).collect()
    }
}
