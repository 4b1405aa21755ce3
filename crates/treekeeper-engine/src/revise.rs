//! Reads a commit incrementally, as a diff against a cached commit or an empty tree. Only changed files are read and
//! evaluated.
//!
//! The result is the tree that `commit_tree` would build, or `None`, after which the caller falls back to
//! `commit_tree`. No errors are reported here.
//!
//! A diff adds the costs of its files to those of the cached commit, and refunds nothing. If that upper bound exceeds
//! the budget, the commit is read from the start, so the cache never decides whether it fits.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use treekeeper_git::{Changed, CommitFiles, Entry, EntryChange, is_settings_file};
use treekeeper_model::SourceFile;
use treekeeper_process::progress::{Amount, Progress};
use treekeeper_sources::{
    Assembly, DeclaredMount, Edits, EvaluatedFile, ExpandedMounts, MountEdit, Rules, Vault,
};
use treekeeper_treefile::budget::Budget;

use super::commit_tree::{CommitReader, CommitTree, Listing};
use super::file_values::with_file_values;
use super::mounts::{list_mounts_within, read_mounted, within};
use super::settings::{RepositorySettings, settings_of};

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
        let budget = &Budget::new(self.rules.layer_limits.expanded_bytes);
        let mut edits = Edits {
            files: self.evaluate_texts(texts, &mut vault, budget, progress)?,
            ..Edits::default()
        };
        let mut mounts = ExpandedMounts::default();
        if !settings.mounts.is_empty() {
            let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits).in_directories();
            let listed = list_mounts_within(&settings.mounts, &settings.encrypted, &mut files, budget)
                .ok()?
                .ok()?;
            mounts = listed.mounts;
            let written = read_mounted(&mounts.mounts, listed.entries, self.rules, &mut files, budget)
                .ok()?
                .ok()?;
            let edit = |written| MountEdit {
                written,
                removed: Vec::new(),
            };
            edits.mounts = written.into_iter().map(edit).enumerate().collect();
        }

        // The assembly records each file's contribution to the tree, so the next commit can reuse it.
        let assembly = Assembly::new(&mounts).revised(edits, self.rules, vault, budget)?;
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
        let budget = &Budget::resumed(
            self.rules.layer_limits.expanded_bytes,
            known.desired.expanded_bytes,
        );
        let files = self.evaluate_texts(texts, &mut vault, budget, &Progress::default())?;
        // An unchanged tree file may name the same value files, which makes even their first use here a copy.
        let value_bytes = self.mirror.take_bytes_below();
        budget.spend(value_bytes).ok()?;
        let mounts = self.mount_edits(known, &changes, budget)?;
        let assembly = assembly.revised(
            Edits {
                changed,
                files,
                mounts,
            },
            self.rules,
            vault,
            budget,
        )?;

        // The sizes of replaced values and mounted files are not known, so they still count.
        let bytes = known.bytes - known.listing.bytes()
            + listing.bytes()
            + value_bytes
            + self.mirror.take_bytes_below();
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

    /// Evaluates tree files with the values of the files that they name; `None` after any error. `vault` seals
    /// the encrypted value files.
    fn evaluate_texts(
        &mut self,
        texts: Vec<SourceFile>,
        vault: &mut Vault,
        budget: &Budget,
        progress: &Progress,
    ) -> Option<Vec<EvaluatedFile>> {
        let mut below = CommitFiles::new(self.mirror, self.revision, &self.limits);
        let Some(mut rules) = with_file_values(self.rules, texts.iter(), &mut below).ok()? else {
            return evaluate_each(texts, self.rules, budget, progress);
        };
        vault.replace_encrypted_values(&mut rules.files);
        evaluate_each(texts, &rules, budget, progress)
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
        known: &CommitTree,
        changes: &[Changed],
        budget: &Budget,
    ) -> Option<BTreeMap<usize, MountEdit>> {
        for Changed { entry, .. } in changes.iter().filter(|it| it.how == EntryChange::Added) {
            let listing = known
                .settings
                .mounts
                .iter()
                .filter(|it| within(&entry.name, it.mount.from.as_bytes()).is_some());
            budget.spend(listing.map(DeclaredMount::entry_cost).sum()).ok()?;
        }

        let mounts = &known.mounts.mounts;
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
        let written = read_mounted(&declared, entries, self.rules, &mut files, budget)
            .ok()?
            .ok()?;
        for (place, written) in with_files.into_iter().zip(written) {
            edits.get_mut(&place)?.written = written;
        }
        Some(edits)
    }
}

/// Evaluates tree files on all processors; `rules` has the value files that they reference.
fn evaluate_each(
    texts: Vec<SourceFile>,
    rules: &Rules,
    budget: &Budget,
    progress: &Progress,
) -> Option<Vec<EvaluatedFile>> {
    budget.spend(rules.copied_bytes).ok()?;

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
        texts
            .map(|text| EvaluatedFile::of(&text, rules, budget))
            .collect()
    };
    thread::scope(|scope| {
        let others: Vec<_> = (1..threads).map(|_| scope.spawn(work)).collect();
        let mut all = work()?;
        for other in others {
            all.extend(treekeeper_process::parallel::joined(other)?);
        }
        Some(all)
    })
}
