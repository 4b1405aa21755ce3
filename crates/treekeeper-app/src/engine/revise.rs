//! Reads a commit incrementally, as a diff against a cached commit or an empty tree. Only changed files are read and
//! evaluated.
//!
//! The result is the tree that `commit_tree` would build, or `None`, after which the caller falls back to
//! `commit_tree`. No errors are reported here.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use treekeeper_sources::layer::{
    Assembly, DeclaredMount, Edits, EvaluatedFile, ExpandedMounts, MountEdit, Rules, Vault,
};
use treekeeper_sources::treefile::SourceFile;

use super::commit_tree::{CommitReader, CommitTree, Listing};
use super::mounts::{list_mounts, read_mounted, within};
use super::settings::{RepositorySettings, settings_of};
use crate::git::{Changed, CommitFiles, Entry, EntryChange, is_settings_file};
use crate::progress::{Amount, Progress};

/// The maximum number of threads that evaluate files.
const THREADS_MAX: usize = 8;
/// Less text is not worth another thread.
const THREAD_BYTES_MIN: usize = 128 << 10;

impl CommitReader<'_> {
    /// Returns the tree of the commit, as a diff against the empty tree. Any error gives `None`, and the
    /// caller then makes a full read, which reports it.
    pub fn first(&mut self, progress: &Progress) -> Option<CommitTree> {
        let listed = self.mirror.list_files(self.revision, &self.limits).ok()?;
        let entries = listed.files.clone();
        let bytes: u64 = entries.iter().filter_map(|file| file.bytes).sum();
        progress.begin("reading tree files (bytes)", Amount::Known(bytes as usize));
        let texts = self.mirror.contents(self.revision, entries, &self.limits)?;

        let (settings, texts) = texts
            .into_iter()
            .partition(|it| is_settings_file(it.name.as_bytes()));
        let settings = settings_of(settings, self.revision)
            .ok()?
            .with_configured(self.rules);

        let mut vault = self.decrypters.vault(&settings.encrypted);
        let mut edits = Edits {
            files: self.evaluate_each(texts, &mut vault, progress)?,
            ..Edits::default()
        };
        let mut mounts = ExpandedMounts::default();
        if !settings.mounts.is_empty() {
            let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits).in_directories();
            let listed = list_mounts(&settings.mounts, &settings.encrypted, &mut files)
                .ok()?
                .ok()?;
            mounts = listed.mounts;
            let written = read_mounted(&mounts.mounts, listed.entries, self.rules, &mut files)
                .ok()?
                .ok()?;
            let edit = |written| MountEdit {
                written,
                removed: Vec::new(),
            };
            edits.mounts = written.into_iter().map(edit).enumerate().collect();
        }

        // The assembly records each file's contribution to the tree, so the next commit can reuse it.
        let assembly = Assembly::new(&mounts).revised(edits, self.rules, vault)?;
        let listing = Listing::new(listed, &settings.mounts);
        // Add the size of the mounted files and value files.
        let bytes = bytes + self.mirror.take_bytes_below();
        self.finish(
            assembly,
            Arc::new(settings),
            Arc::new(mounts),
            listing,
            bytes,
            None,
        )
    }

    /// Returns the tree of the commit, given another commit's tree under the same rules and the files that differ
    /// between them.
    pub fn revise(&mut self, known: &CommitTree, all_changes: &[Changed]) -> Option<CommitTree> {
        let assembly = known.assembly.as_ref()?;
        let settings = &known.settings;
        let changes = self.mirror.in_directory(all_changes);
        // The settings affect how every file is read.
        if changes.iter().any(|it| is_settings_file(&it.entry.name)) {
            return None;
        }

        // The files of a `leaves` directory determine which mounts there are.
        let is_in_directory = |changed: &Changed| {
            let mut directories = known.mounts.directories.iter();
            directories.any(|directory| within(&changed.entry.name, directory.from.as_bytes()).is_some())
        };
        if changes
            .iter()
            .any(|it| it.how != EntryChange::Modified && is_in_directory(it))
        {
            return None;
        }

        let changed: BTreeSet<&str> = changes.iter().map(|it| it.entry.text()).collect();
        // An unchanged tree file is evaluated again if it takes a value from a changed file.
        let (listing, texts) =
            self.changed_texts(known, &changes, &assembly.with_values(&changed).collect())?;
        let mut vault = self.decrypters.vault(&settings.encrypted);
        let files = self.evaluate_each(texts, &mut vault, &Progress::default())?;
        let mounts = self.mount_edits(&known.mounts.mounts, &changes)?;
        let assembly = assembly.revised(
            Edits {
                changed,
                files,
                mounts,
            },
            self.rules,
            vault,
        )?;

        // The sizes of replaced values and mounted files are not known, so they still count.
        let bytes = known.bytes - known.listing.bytes() + listing.bytes() + self.mirror.take_bytes_below();
        if bytes > self.limits.total_bytes_max {
            return None;
        }

        // After a change to a schema, the unchanged znodes have to be validated again too.
        let has_changed_schema = all_changes
            .iter()
            .any(|change| known.checks.is_of_schema(change.entry.text()));
        let passed = if has_changed_schema { None } else { Some(known) };
        self.finish(
            assembly,
            Arc::clone(settings),
            Arc::clone(&known.mounts),
            listing,
            bytes,
            passed,
        )
    }

    /// Validates the tree; `None` if it is invalid. `passed` is an earlier tree that has passed the same
    /// rules and schemas, so only the znodes that differ from it are checked.
    fn finish(
        &mut self,
        assembly: Assembly,
        settings: Arc<RepositorySettings>,
        mounts: Arc<ExpandedMounts>,
        listing: Listing,
        bytes: u64,
        passed: Option<&CommitTree>,
    ) -> Option<CommitTree> {
        let checks = match passed {
            Some(passed) => passed.checks.clone(),
            None => self.checks(&settings).ok()?,
        };

        let desired = assembly.desired().clone();
        let passed = passed.map(|it| &it.desired);
        let is_valid = checks
            .violations(&desired, passed, &self.rules.secret_names)
            .is_empty();
        if !is_valid {
            return None;
        }

        Some(CommitTree {
            validated: checks.validated(&desired, &settings.warnings),
            desired,
            settings,
            mounts,
            listing,
            assembly: Some(assembly),
            bytes,
            checks,
        })
    }

    /// Returns the commit's tree files, and the texts of those that have changed or are in `others`.
    fn changed_texts(
        &mut self,
        known: &CommitTree,
        changes: &[Changed],
        others: &BTreeSet<&str>,
    ) -> Option<(Listing, Vec<SourceFile>)> {
        // The known listing stays valid unless a file was added or removed.
        let mut listing = known.listing.clone();
        if changes.iter().any(|changed| changed.how != EntryChange::Modified) {
            let listed = self.mirror.list_files(self.revision, &self.limits).ok()?;
            listing = Listing::new(listed, &known.settings.mounts);
        }

        // Collect the indexes in the listing of the files to read.
        let mut places = BTreeSet::new();
        for Changed { entry, .. } in changes {
            if let Some(place) = listing.places.get(&entry.name) {
                listing.files[*place] = Arc::new(entry.clone());
                places.insert(*place);
            }
        }
        places.extend(
            others
                .iter()
                .filter_map(|name| listing.places.get(name.as_bytes())),
        );

        let entries = places.iter().map(|place| Entry::clone(&listing.files[*place]));
        let texts = self
            .mirror
            .contents(self.revision, entries.collect(), &self.limits)?;
        for (place, text) in places.into_iter().zip(&texts) {
            Arc::make_mut(&mut listing.files[place]).bytes = Some(text.bytes.len() as u64);
        }
        Some((listing, texts))
    }

    /// Returns the changed files of each mount that has any.
    fn mount_edits(
        &mut self,
        mounts: &[DeclaredMount],
        changes: &[Changed],
    ) -> Option<BTreeMap<usize, MountEdit>> {
        let mut edits = BTreeMap::<_, MountEdit>::new();
        let mut with_files = BTreeSet::new();
        let mut entries = BTreeMap::new();
        for (place, declared) in mounts.iter().enumerate() {
            for Changed { entry, how } in changes {
                let path = within(&entry.name, declared.mount.from.as_bytes()).map(String::from_utf8_lossy);
                let Some(path) = path.as_deref().and_then(|file| declared.path_of_file(file)) else {
                    // Only a complete read warns of a configset that no mount takes.
                    if path.is_some_and(|file| file.ends_with("/solrconfig.xml")) {
                        return None;
                    }
                    continue;
                };
                // A modified file is removed and then written again.
                let removed = &mut edits.entry(place).or_default().removed;
                if *how != EntryChange::Added {
                    removed.push(path.into_owned());
                }
                if *how != EntryChange::Removed {
                    with_files.insert(place);
                    entries.insert(&entry.name, entry.clone());
                }
            }
        }

        let mut entries: Vec<Entry> = entries.into_values().collect();
        self.mirror.add_sizes(&mut entries).ok()?;
        let declared: Vec<DeclaredMount> = with_files.iter().map(|place| mounts[*place].clone()).collect();
        let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits);
        let written = read_mounted(&declared, entries, self.rules, &mut files)
            .ok()?
            .ok()?;
        for (place, written) in with_files.into_iter().zip(written) {
            edits.get_mut(&place)?.written = written;
        }
        Some(edits)
    }

    /// Evaluates tree files, with the value files that they reference, on all processors.
    fn evaluate_each(
        &mut self,
        texts: Vec<SourceFile>,
        vault: &mut Vault,
        progress: &Progress,
    ) -> Option<Vec<EvaluatedFile>> {
        let with_values = self.with_values(&texts, vault).ok()?;
        let rules: &Rules = with_values.as_ref().unwrap_or(self.rules);

        let bytes: usize = texts.iter().map(|text| text.bytes.len()).sum();
        let processors = thread::available_parallelism().map_or(1, NonZero::get);
        let threads = processors
            .min(THREADS_MAX)
            .min(texts.len())
            .min(bytes / THREAD_BYTES_MIN);

        // The threads, including this one, take the files from one queue.
        let waiting = Mutex::new(texts.into_iter());
        let work = || -> Option<Vec<_>> {
            let texts = std::iter::from_fn(|| waiting.lock().unwrap_or_else(PoisonError::into_inner).next());
            let texts = texts.inspect(|text| progress.advance(text.bytes.len()));
            texts.map(|text| EvaluatedFile::of(&text, rules)).collect()
        };
        thread::scope(|scope| {
            let others: Vec<_> = (1..threads).map(|_| scope.spawn(work)).collect();
            let mut all = work()?;
            for other in others {
                all.extend(
                    other
                        .join()
                        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?,
                );
            }
            Some(all)
        })
    }
}
