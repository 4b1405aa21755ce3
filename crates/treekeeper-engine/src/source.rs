//! An operation's access to the git repository: commits, their files and their ancestry.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use treekeeper_controller::Mirrored;
use treekeeper_git::{
    BlamedCommit, BranchLead, CommitFiles, CommitMetadata, Entry, GitOptions, Halt, Mirror, ReadLimits,
};
use treekeeper_model::file_path::spelled;
use treekeeper_model::{
    DesiredTree, Failure, GitFailure, Ownership, Relation, Revision, SourceFile, ZnodePath,
};
use treekeeper_process::progress::Progress;
use treekeeper_sources::{Evaluated, Rules};
use treekeeper_sync::operation::{Evaluation, Fetched, KnownCommits, ValidFiles};
use treekeeper_treefile::named_files;

use super::commit_cache::{CachedCommit, CommitCache};
use super::commit_tree::{CommitReader, CommitTreeError, read_files_and_settings};
use super::decrypt::Decrypters;
use super::early_fetch::EarlyFetch;
use super::file_values::with_file_values;
use super::mounts::{content, list_mounts};
use super::settings::RepositorySettings;

/// A repository, fetched into a bare mirror on first use.
pub struct RepositorySource {
    options: GitOptions,
    revision: Option<String>,
    /// Whether the commit was taken from the branch, and not named by an operator.
    pub(super) is_of_branch: bool,
    limits: ReadLimits,
    decrypters: Decrypters,
    mirror: Option<Mirror>,
    early: Option<EarlyFetch>,
    asks_mirror_first: bool,
    is_fetch_optional: bool,
    /// Whether only the remote's tip was read, so that the mirror may lack its objects.
    is_unfetched: bool,
    /// The relation of two commits, the deployed one first, if it is already known.
    related: Option<(Revision, Revision, Relation)>,
    /// The cache of the commits that earlier operations have read.
    cache: Option<Arc<CommitCache>>,
    /// A commit that was evicted from the cache. It is freed after the operation.
    evicted: Option<Arc<CachedCommit>>,
}

impl RepositorySource {
    /// Returns a source that has not been fetched; `revision` names one commit instead of the branch's tip.
    pub fn new(options: GitOptions, revision: Option<String>, limits: ReadLimits) -> RepositorySource {
        RepositorySource {
            options,
            is_of_branch: revision.is_none(),
            is_fetch_optional: revision.as_deref().is_some_and(Revision::is_id),
            revision,
            limits,
            decrypters: Decrypters::default(),
            mirror: None,
            early: None,
            asks_mirror_first: false,
            is_unfetched: false,
            related: None,
            cache: None,
            evicted: None,
        }
    }

    /// Makes the source look commits up in a cache, and add the commits that it reads.
    pub fn with_cache(mut self, cache: Option<Arc<CommitCache>>) -> RepositorySource {
        self.cache = cache;
        self
    }

    /// Makes the source take the tip of the branch from a fetch that has already begun.
    pub fn continuing(mut self, early: Option<EarlyFetch>) -> RepositorySource {
        if let Some(early) = early
            && self.revision.is_none()
        {
            self.options.halt = early.halt.clone();
            self.early = Some(early);
        }
        self
    }

    /// Declares that the named commit was taken from the branch, as by a stage.
    pub fn of_branch(mut self) -> RepositorySource {
        self.is_of_branch = true;
        self
    }

    /// Makes the source decrypt files with these programs.
    pub fn decrypting(mut self, decrypters: Decrypters) -> RepositorySource {
        self.decrypters = decrypters;
        self
    }

    /// Returns the programs that decrypt files.
    pub fn decrypters(&self) -> &Decrypters {
        &self.decrypters
    }

    /// Returns the directories of the layers, the lowest first; the top of the repository is `.`.
    pub(super) fn layers(&self) -> Vec<String> {
        self.options.path.split(':').map(spelled).collect()
    }

    pub(super) fn limits(&self) -> &ReadLimits {
        &self.limits
    }

    /// Returns the handle that stops git.
    pub(super) fn halt(&self) -> &Halt {
        &self.options.halt
    }

    /// Configures the source for read-only use of a previously deployed commit: it tries the mirror first, then the
    /// remote, once and with a short timeout.
    pub fn with_quick_fetch(mut self) -> RepositorySource {
        self.options = self.options.quick();
        self.asks_mirror_first = true;
        self
    }

    /// Gives up after the first failed fetch.
    pub fn without_retries(mut self) -> RepositorySource {
        self.options.retries = 0;
        self
    }

    /// Skips the fetch if the mirror has the commit. This is meant for a commit that is named by its id.
    pub fn mirror_first(mut self) -> RepositorySource {
        self.asks_mirror_first = true;
        self
    }

    /// Does without the remote if that fails, and the mirror has the commit that a tag names, as for an id.
    pub fn with_optional_fetch(mut self) -> RepositorySource {
        self.is_fetch_optional = true;
        self
    }

    /// Tries one short fetch if the mirror has the named commit, because it may still lack the deployed one.
    fn fetch_if_possible(&mut self) -> Result<(), Failure> {
        let name = self.revision.as_deref();
        let mut mirror = Mirror::open(self.options.clone().quick())?;
        let Some(mirrored) = name.and_then(|name| mirror.resolve_offline(name)) else {
            return Ok(());
        };

        let commit = match mirror.fetch() {
            Ok(()) => mirror.resolve(name)?,
            Err(error) => {
                tracing::debug!("using the mirror, since the fetch has failed: {error}");
                mirrored
            }
        };
        self.revision = Some(commit.to_string());
        self.asks_mirror_first = true;
        Ok(())
    }

    /// Returns the commit of an id and the mirror's tip of the branch, if the mirror has both and the remote is down.
    pub(super) fn mirrored(&self) -> Option<Mirrored> {
        let id = self.revision.as_deref().filter(|name| Revision::is_id(name))?;
        let mut mirror = Mirror::open(self.options.clone().quick()).ok()?;
        let commit = mirror.resolve_offline(id)?;
        if mirror.is_reachable() {
            return None;
        }
        Some(Mirrored {
            commit,
            tip: mirror.last_fetched_tip()?,
        })
    }

    /// Returns the directories of a fetched commit that have our files, except the configured ones.
    ///
    /// # Errors
    /// Fails if the mirror cannot be opened.
    pub fn other_tree_directories(&mut self, revision: &Revision) -> Result<Vec<String>, Failure> {
        Ok(self.mirror()?.other_tree_directories(revision))
    }

    /// Returns the paths of all files below the lowest layer of a fetched commit, relative to that layer.
    ///
    /// # Errors
    /// Fails if the mirror cannot be opened.
    pub fn files_of_first_layer(&mut self, revision: &Revision) -> Result<Vec<String>, Failure> {
        let layer = spelled(self.options.path.split(':').next().unwrap_or_default());
        let files = self.mirror()?.file_names(revision);
        if layer == "." {
            return Ok(files);
        }
        let below = files
            .iter()
            .filter_map(|file| file.strip_prefix(&layer)?.strip_prefix('/'));
        Ok(below.map(str::to_owned).collect())
    }

    /// Returns the tip of the branch at the last fetch.
    pub fn last_fetched_tip(&self) -> Option<Revision> {
        Mirror::open(self.options.clone().quick())
            .ok()?
            .last_fetched_tip()
    }

    /// Fetches the commit that an operation is to deploy, from the branch that its cluster follows.
    pub(super) fn fetch_target(&mut self, known: &KnownCommits) -> Result<Fetched, Failure> {
        if let Some(chosen) = &known.chosen {
            self.revision = Some(chosen.to_string());
        }

        let recorded = known.branch.as_deref();
        // A cluster without a record must not reset the branch that its fleet shares.
        let chooses_branch = self.revision.is_none() || (self.is_of_branch && recorded.is_some());
        if chooses_branch && self.early.is_none() {
            self.mirror()?.prefer_branch(recorded);
        }

        let (revision, repository) = self.fetch(known)?;
        let branch = if self.is_of_branch {
            self.mirror()?.target_branch(recorded)?
        } else {
            None
        };
        Ok(Fetched {
            revision,
            repository,
            branch,
        })
    }

    /// Fetches, resolves the revision once, and returns it with the repository's root commit.
    ///
    /// If the branch's tip is already known, only the remote's refs are read; the fetch happens when objects
    /// that the mirror lacks are needed.
    ///
    /// # Errors
    /// Fails if git still fails after the configured retries.
    pub fn fetch(&mut self, known: &KnownCommits) -> Result<(Revision, Revision), Failure> {
        let skips_fetch =
            self.asks_mirror_first && self.revision.as_deref().and_then(Revision::parse).is_some();
        if std::mem::take(&mut self.is_fetch_optional) && !skips_fetch {
            self.fetch_if_possible()?;
        }
        if let Some(here) = self.cached_commit_and_root(known) {
            return Ok(here);
        }

        // The clusters of a fleet share a cache, so that git looks up a commit's ancestry only once.
        let shared = match &self.cache {
            Some(cache) if cache.is_shared() && self.asks_mirror_first => cache.clone(),
            _ => return self.fetch_uncached(known),
        };
        let Some(commit) = self.revision.as_deref().and_then(Revision::parse) else {
            return self.fetch_uncached(known);
        };
        let (root, relation) = shared.surveyed(known, &commit, || {
            let (_, root) = self.fetch_uncached(known)?;
            Ok((root, self.related.as_ref().map(|(.., relation)| *relation)))
        })?;
        // Remember how the commit relates to the deployed one, which the gates ask for later.
        self.related = known
            .deployed
            .clone()
            .zip(relation)
            .map(|(from, relation)| (from, commit.clone(), relation));
        Ok((commit, root))
    }

    /// Resolves the revision and the root commit with git, and fetches only if that is necessary.
    fn fetch_uncached(&mut self, known: &KnownCommits) -> Result<(Revision, Revision), Failure> {
        self.is_unfetched = false;
        self.related = None;

        // The tip alone suffices if it is deployed.
        let mut found = None;
        let mut tip = None;
        let polled = self.early.take().and_then(EarlyFetch::finish).transpose()?;
        // The early fetch began while the command was connecting, so it had to guess the branch. Its result
        // is discarded if the cluster has recorded another branch.
        if let Some(mut polled) = polled
            && !polled.mirror.prefer_branch(known.branch.as_deref())
        {
            let mirror = self.mirror.insert(polled.mirror);
            tip = polled.unchanged;
            match &tip {
                Some(tip) => mirror.note_tip(tip),
                None => found = Some(mirror.resolve(None)?),
            }
        } else if self.revision.is_none() && known.root.is_some() {
            tip = self.mirror()?.poll_tip()?;
        }
        if let Some(tip) = tip
            && let Some(root) = known.root_of(&tip)
        {
            self.is_unfetched = true;
            return Ok((tip, root.clone()));
        }

        let requested = self.revision.clone();
        if self.asks_mirror_first && requested.is_some() {
            found = self.mirror()?.resolve(requested.as_deref()).ok();
        }
        let mirror = self.mirror()?;
        let revision = match found {
            Some(revision) => revision,
            None => mirror.fetch_revision(requested.as_deref())?,
        };
        if let Some(root) = known.root_of(&revision) {
            return Ok((revision, root.clone()));
        }

        // The survey also relates the commit to the deployed one, which the gates ask for later.
        let deployed = known.deployed.as_ref();
        let root = deployed.and_then(|deployed| known.root_of(deployed));
        let (root, relation) = mirror.survey(&revision, deployed, root)?;
        self.related = deployed
            .zip(relation)
            .map(|(deployed, relation)| (deployed.clone(), revision.clone(), relation));
        Ok((revision, root))
    }

    /// Returns the named commit and the repository's root commit from the cache, without running git.
    pub(super) fn cached_commit_and_root(&self, known: &KnownCommits) -> Option<(Revision, Revision)> {
        if !self.asks_mirror_first {
            return None;
        }

        let (revision, root) = known.root.as_ref()?;
        let named = known
            .chosen
            .as_ref()
            .map(Revision::as_str)
            .or(self.revision.as_deref());
        let is_named = named == Some(revision.as_str());
        let is_known = self.cache.as_ref()?.has(revision, &self.options.path);
        (is_named && is_known).then(|| (revision.clone(), root.clone()))
    }

    /// Returns the mirror, opening it on first use.
    pub(super) fn mirror(&mut self) -> Result<&mut Mirror, Failure> {
        Ok(match &mut self.mirror {
            Some(mirror) => mirror,
            none => none.insert(Mirror::open(self.options.clone())?),
        })
    }

    /// Returns the mirror, after fetching a commit of which only the ref was read.
    fn mirror_with(&mut self, revision: &Revision) -> Result<&mut Mirror, Failure> {
        if std::mem::take(&mut self.is_unfetched) {
            self.mirror()?.catch_up(revision)?;
        }
        self.mirror()
    }

    /// Returns how `target` relates to `deployed`.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn relation(&mut self, deployed: &Revision, target: &Revision) -> Result<Relation, Failure> {
        match &self.related {
            Some((from, to, relation)) if (from, to) == (deployed, target) => Ok(*relation),
            _ => Ok(self.mirror_with(target)?.relation(deployed, target)?),
        }
    }

    /// Returns up to `count` commits that `target` has and `deployed` lacks, newest first.
    pub(super) fn between(
        &mut self,
        deployed: &Revision,
        target: &Revision,
        count: usize,
    ) -> Result<Vec<Revision>, Failure> {
        Ok(self.mirror_with(target)?.between(deployed, target, count)?)
    }

    /// Returns the first parent of a fetched commit, if it has one.
    ///
    /// # Errors
    /// Fails if git does.
    pub(crate) fn first_parent(&mut self, commit: &Revision) -> Result<Option<Revision>, Failure> {
        Ok(self.mirror_with(commit)?.first_parent(commit)?)
    }

    /// Returns the files that differ between two commits, below the directory of the tree files; `None` if git cannot
    /// compare them.
    ///
    /// # Errors
    /// Fails if the mirror cannot be opened.
    pub(crate) fn edited_files(
        &mut self,
        old: &Revision,
        new: &Revision,
    ) -> Result<Option<Vec<String>>, Failure> {
        let mirror = self.mirror_with(new)?;
        let changes = mirror
            .changes(old, new)
            .map(|changes| mirror.in_directory(&changes));
        Ok(changes.map(|changes| changes.iter().map(|it| it.entry.text().to_owned()).collect()))
    }

    /// Returns the desired tree at `revision` with the names of its files, or the errors in the files.
    ///
    /// # Errors
    /// See [`RepositorySource::read`].
    pub fn read_desired(
        &mut self,
        revision: &Revision,
        rules: &Arc<Rules>,
        progress: &Progress,
    ) -> Result<Evaluation, Failure> {
        // Clusters that share the cache take turns, so that the later ones find the commit in it.
        let shared = self
            .cache
            .clone()
            .filter(|cache| cache.is_shared() && !cache.has(revision, &self.options.path));
        let _turn = shared.as_ref().map(|shared| shared.reading.lock());
        if let Some(known) = self.cached_tree(revision, rules) {
            return Ok(Ok(known));
        }

        // Try the cheapest method first: the changes since a cached commit, then all files in parallel.
        // Only the full read reports errors.
        let path = self.options.path.clone();
        let nearest = self
            .cache
            .as_ref()
            .and_then(|known| known.nearest(revision, &path, rules));
        let mut reading = self.reading(revision, rules)?;
        let revised = nearest.and_then(|old| {
            let changes = reading.mirror.changes(&old.revision, revision)?;
            reading.revise(&old.tree, &changes)
        });
        let revised = revised.or_else(|| reading.first(progress));
        let tree = match revised.map_or_else(|| reading.read_in_full(), Ok) {
            Ok(tree) => tree,
            Err(no_tree) => return no_tree.answer(),
        };

        let answer = tree.answer();
        // A tree that could not be decrypted is not cached: the key may be available for the next attempt.
        if let Some(known) = &self.cache
            && tree.desired.is_decrypted()
        {
            let revision = revision.clone();
            let rules = Arc::clone(rules);
            // The commit that this evicts from the cache is freed only after the operation.
            self.evicted = known.keep(CachedCommit {
                revision,
                path,
                rules,
                tree,
            });
        }
        Ok(Ok(answer))
    }

    /// Like [`RepositorySource::read_desired`], but from the directory `path`, if one is given.
    pub(super) fn read_desired_at(
        &mut self,
        path: Option<String>,
        revision: &Revision,
        rules: &Arc<Rules>,
        progress: &Progress,
    ) -> Result<Evaluation, Failure> {
        let Some(path) = path else {
            return self.read_desired(revision, rules, progress);
        };
        RepositorySource::new(
            GitOptions {
                path,
                ..self.options.clone()
            },
            None,
            self.limits.clone(),
        )
        .with_cache(self.cache.clone())
        .decrypting(self.decrypters.clone())
        .read_desired(revision, rules, progress)
    }

    /// Returns the desired tree from a full read, which is the reference for the incremental read.
    ///
    /// # Errors
    /// See [`RepositorySource::read`].
    pub fn read_uncached(&mut self, revision: &Revision, rules: &Rules) -> Result<Evaluation, Failure> {
        let read = self.reading(revision, rules)?.read_in_full();
        read.map_or_else(CommitTreeError::answer, |tree| Ok(Ok(tree.answer())))
    }

    fn reading<'a>(
        &'a mut self,
        revision: &'a Revision,
        rules: &'a Rules,
    ) -> Result<CommitReader<'a>, Failure> {
        Ok(CommitReader {
            limits: self.limits.clone(),
            decrypters: self.decrypters.clone(),
            mirror: self.mirror_with(revision)?,
            revision,
            rules,
        })
    }

    /// Returns the desired tree of a commit from the cache, without running git.
    pub(super) fn cached_tree(&self, revision: &Revision, rules: &Rules) -> Option<ValidFiles> {
        Some(self.cached_commit(revision, rules)?.tree.answer())
    }

    /// Returns the ownership rules of a commit from the cache, without running git.
    pub fn cached_ownership(&self, revision: &Revision, rules: &Rules) -> Option<Ownership> {
        Some(
            self.cached_commit(revision, rules)?
                .tree
                .settings
                .ownership
                .clone(),
        )
    }

    fn cached_commit(&self, revision: &Revision, rules: &Rules) -> Option<Arc<CachedCommit>> {
        let nearest = self.cache.as_ref()?.nearest(revision, &self.options.path, rules);
        nearest.filter(|known| known.revision == *revision)
    }

    /// Returns only the tree files that define these znodes, if the commit is cached.
    pub fn defining_files(
        &mut self,
        revision: &Revision,
        rules: &Rules,
        paths: &[&ZnodePath],
    ) -> Option<Vec<SourceFile>> {
        let known = self.cached_commit(revision, rules)?;
        let limits = self.limits.clone();
        let names = known.tree.assembly.as_ref()?.writers(paths);
        let listing = &known.tree.listing;
        let entries = names.map(|name| {
            Some(Entry::clone(
                &listing.files[*listing.places.get(name.as_bytes())?],
            ))
        });
        self.mirror()
            .ok()?
            .contents(revision, entries.collect::<Option<_>>()?, &limits)
    }

    /// Returns the rules extended with the value files that these tree files of a commit reference, if there are any.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn with_file_values<'f>(
        &mut self,
        revision: &Revision,
        files: impl Iterator<Item = &'f SourceFile>,
        rules: &Rules,
    ) -> Result<Option<Rules>, Failure> {
        let limits = self.limits.clone();
        let mut below = CommitFiles::new(self.mirror()?, revision, &limits);
        Ok(with_file_values(rules, files, &mut below)?)
    }

    /// Assembles a commit, whose tree files and settings these are.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn assemble(
        &mut self,
        revision: &Revision,
        tree_files: &[Arc<SourceFile>],
        settings: &RepositorySettings,
        rules: &Rules,
    ) -> Result<Evaluated, Failure> {
        let mut reader = CommitReader {
            limits: self.limits.clone(),
            decrypters: self.decrypters().clone(),
            mirror: self.mirror()?,
            revision,
            rules,
        };
        reader.evaluate(tree_files, settings)
    }

    /// Returns the znodes of a commit's mounts, with that of each file in place of a `leaves` directory.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn mount_points(
        &mut self,
        revision: &Revision,
        settings: &RepositorySettings,
    ) -> Result<Vec<ZnodePath>, Failure> {
        if settings.mounts.is_empty() {
            return Ok(Vec::new());
        }
        let limits = self.limits.clone();
        let mut files = CommitFiles::new(self.mirror()?, revision, &limits);
        let listed = list_mounts(&settings.mounts, &settings.encrypted, &mut files)?;
        let mounts = listed.map_or_else(|_| settings.mounts.clone(), |listed| listed.mounts.mounts);
        Ok(mounts.into_iter().map(|declared| declared.mount.at).collect())
    }

    /// Returns the desired tree at `revision` if the mirror has the commit and its files are valid. The remote is not
    /// contacted.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn tree_in_mirror(
        &mut self,
        revision: &Revision,
        rules: &Arc<Rules>,
    ) -> Result<Option<DesiredTree>, Failure> {
        let is_known = self.cached_commit(revision, rules).is_some();
        if !is_known && self.mirror()?.resolve(Some(revision.as_str())).is_err() {
            return Ok(None);
        }

        // Nothing is written from this tree.
        let mut answer = self.read_desired(revision, rules, &Progress::default())?;
        if answer.is_err() {
            answer = self.read_uncached(revision, &rules.without_write_limits())?;
        }
        Ok(answer.ok().map(|files| Arc::unwrap_or_clone(files.desired)))
    }

    /// Returns how far the branch is ahead of `deployed`, according to the last known tip of the remote.
    ///
    /// # Errors
    /// Fails if git can't be run.
    pub fn ahead(&mut self, deployed: &Revision) -> Result<Option<BranchLead>, Failure> {
        Ok(self.mirror()?.ahead(deployed)?)
    }

    /// See [`Mirror::unfollowed_note`].
    ///
    /// # Errors
    /// Fails if git can't be run.
    pub fn unfollowed_note(
        &mut self,
        followed: &str,
        deployed: &Revision,
    ) -> Result<Option<String>, Failure> {
        Ok(self.mirror()?.unfollowed_note(followed, deployed)?)
    }

    /// Makes later fetches from a clone use the branch that a cluster has recorded.
    ///
    /// # Errors
    /// Fails if the settings of the repository are invalid.
    pub fn follow(&mut self, recorded: &str) -> Result<(), Failure> {
        self.mirror()?.prefer_branch(Some(recorded));
        Ok(())
    }

    /// Returns how many commits `newer` has that `older` lacks; `None` if the mirror lacks one of the two.
    ///
    /// # Errors
    /// Fails if git can't be run.
    pub fn count_between(&mut self, older: &Revision, newer: &Revision) -> Result<Option<usize>, Failure> {
        Ok(self.mirror()?.count_between(older, newer)?)
    }

    /// See [`Mirror::is_published`].
    ///
    /// # Errors
    /// Fails if git can't be run.
    pub fn is_published(&mut self, commit: &Revision) -> Result<bool, Failure> {
        Ok(self.mirror()?.is_published(commit)?)
    }

    /// See [`Mirror::last_failure`].
    pub fn last_failure(&mut self) -> Option<GitFailure> {
        self.mirror().ok()?.last_failure()
    }

    /// Returns the commits between two commits that touch the files of either, oldest first and with their parents.
    ///
    /// # Errors
    /// Fails if the mirror lacks one of the commits.
    pub fn commits_touching_files(
        &mut self,
        older: &Revision,
        newer: &Revision,
        rules: &Rules,
    ) -> Result<Vec<(Revision, Vec<Revision>)>, Failure> {
        // Mounted files and value files can lie outside the directories of the tree files.
        let mut others = BTreeSet::new();
        for commit in [older, newer] {
            let (files, settings) = self.read(commit)?;
            others.extend(files.iter().flat_map(named_files));
            let mounts = settings.with_configured(rules).mounts;
            others.extend(mounts.into_iter().map(|declared| declared.mount.from));
        }

        Ok(self.mirror()?.commits_touching(older, newer, &others)?)
    }

    /// Returns the metadata of these commits, skipping commits that the mirror lacks.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn described(&mut self, commits: &[Revision]) -> Result<Vec<CommitMetadata>, Failure> {
        Ok(self.mirror()?.described(commits)?)
    }

    /// Returns the commit that last changed each of these lines of a tree file.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn blame_lines(
        &mut self,
        revision: &Revision,
        file: &str,
        lines: &BTreeSet<usize>,
    ) -> Result<BTreeMap<usize, BlamedCommit>, Failure> {
        let error = match self.mirror_with(revision)?.blame(revision, file, lines) {
            Ok(blamed) => return Ok(blamed),
            Err(error) => error,
        };
        // To git, a file whose lines end in a carriage return alone has only one line.
        let of_file = self.last_change(revision, file).map_err(|_| error)?;
        Ok(lines.iter().map(|line| (*line, of_file.clone())).collect())
    }

    /// Returns the newest commits that `newer` has and `older` lacks, and the number of all of them.
    ///
    /// # Errors
    /// Fails if the mirror lacks one of the commits.
    pub fn commits_between(
        &mut self,
        older: &Revision,
        newer: &Revision,
        listed_max: usize,
    ) -> Result<(Vec<Revision>, usize), Failure> {
        const COUNTED_MAX: usize = 10_000;
        let mut commits = self.mirror()?.between(older, newer, COUNTED_MAX)?;
        let count = commits.len();
        commits.truncate(listed_max);
        Ok((commits, count))
    }

    /// Returns a mounted file.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn mounted_file(&mut self, revision: &Revision, file: &str) -> Result<SourceFile, Failure> {
        let limits = self.limits.clone();
        let mut files = CommitFiles::new(self.mirror_with(revision)?, revision, &limits);
        Ok(SourceFile {
            name: file.to_owned(),
            bytes: content(file, &mut files)?.to_vec(),
        })
    }

    /// Returns the commit that last changed a mounted file, or anything in a directory.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn last_change(&mut self, revision: &Revision, file: &str) -> Result<BlamedCommit, Failure> {
        Ok(self.mirror_with(revision)?.last_change(revision, file)?)
    }

    /// Returns the commit that last changed these lines of a file, or removed a line between them.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn last_change_within(
        &mut self,
        revision: &Revision,
        file: &str,
        lines: &RangeInclusive<usize>,
    ) -> Result<BlamedCommit, Failure> {
        Ok(self
            .mirror_with(revision)?
            .last_change_within(revision, file, lines)?)
    }

    /// Returns those of these commits that are `ancestor` or descend from it.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn descendants(
        &mut self,
        ancestor: &Revision,
        commits: &[Revision],
    ) -> Result<BTreeSet<Revision>, Failure> {
        Ok(self.mirror()?.descendants(ancestor, commits)?)
    }

    /// Returns whether `ancestor` is `descendant` or an ancestor of it.
    ///
    /// # Errors
    /// Fails if the mirror cannot be read.
    pub fn is_behind(&mut self, ancestor: &Revision, descendant: &Revision) -> Result<bool, Failure> {
        Ok(self.mirror_with(descendant)?.is_behind(ancestor, descendant)?)
    }

    /// Returns the tree files at `revision`, `.zk` first and each group sorted, and the repository settings.
    ///
    /// # Errors
    /// Fails if an entry is not a regular file, a limit is exceeded, the mirror cannot be read, or the settings are
    /// invalid.
    pub fn read(&mut self, revision: &Revision) -> Result<(Vec<SourceFile>, RepositorySettings), Failure> {
        let limits = self.limits.clone();
        read_files_and_settings(self.mirror_with(revision)?, revision, &limits)
    }
}
