//! Decides which of the files that differ between two commits reach a cluster.
//!
//! Only git is read. All names are relative to the top of the repository, so that clusters can be compared.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_git::{Changed, CommitFiles, Entry, EntryChange, FileSource, is_layer_file, is_tree_file};
use treekeeper_model::file_path::{below, spelled};
use treekeeper_model::{Failure, Layout, Mount, Revision, SourceFile};
use treekeeper_sources::{FileChange, LaterDefinitions, MountSources, Rules, are_leaves_overridden};
use treekeeper_treefile::{directory_of, named_files};

use super::RepositorySource;

/// The most changed files whose keys are compared with those of later layers. Further ones count as deployed.
const COMPARED_MAX: usize = 500;

/// A file that differs between two commits.
pub struct ChangedFile {
    pub name: String,
    pub how: EntryChange,
    pub effect: Effect,
}

/// The effect of a changed file on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The cluster gets the change, or at least a part of it.
    Deployed,
    /// A later layer replaces the file, or all of its changed keys.
    Overridden,
    Unread,
}

/// The directories and mounts from which a cluster reads a commit.
pub struct ClusterFiles {
    /// The lowest layer comes first; the top of the repository is `.`.
    pub layers: Vec<String>,
    pub mounts: Vec<Mount>,
    /// The tree files, in the order in which they are read.
    tree_files: Vec<String>,
    /// The directory that the commit's own names are relative to.
    directory: String,
}

/// The comparison of two commits for one cluster.
struct Comparison<'a> {
    source: &'a mut RepositorySource,
    old: &'a Revision,
    new: &'a Revision,
    cluster: &'a ClusterFiles,
    mounts: MountSources<'a>,
    rules: &'a Rules,
}

/// Files by their names.
type Contents = BTreeMap<String, Arc<SourceFile>>;

impl ClusterFiles {
    /// Takes the names and the mounts of a commit's [`treekeeper_sync::operation::ValidFiles`].
    ///
    /// # Errors
    /// Fails if the mirror cannot be opened.
    pub fn new(source: &mut RepositorySource, names: &[String], mounts: &[Mount]) -> Result<Self, Failure> {
        let directory = source.mirror()?.directory();
        let mut cluster = ClusterFiles {
            layers: source.layers(),
            mounts: mounts.iter().map(|it| it.clone().below(&directory)).collect(),
            tree_files: Vec::new(),
            directory,
        };
        let names = names.iter().map(|name| below(&cluster.directory, name));
        cluster.tree_files = names.filter(|name| cluster.rank(name).is_some()).collect();
        Ok(cluster)
    }

    /// Returns the files that differ between two fetched commits, of which the second has these layers and mounts.
    ///
    /// # Errors
    /// Fails if git cannot compare or read the commits.
    pub fn changes(
        &self,
        source: &mut RepositorySource,
        [old, new]: [&Revision; 2],
        rules: &Rules,
    ) -> Result<Vec<ChangedFile>, Failure> {
        let changes = source.mirror()?.changes(old, new).ok_or_else(unreadable)?;
        let mut comparison = Comparison {
            source,
            old,
            new,
            cluster: self,
            mounts: MountSources::new(&self.mounts),
            rules,
        };

        let mut effects = comparison.of_named_files(&changes)?;
        if self.layers.len() > 1 {
            let replaced = comparison.replaced_files(&changes)?;
            let overridden = replaced.into_iter().chain(comparison.overridden_files(&changes)?);
            for name in overridden {
                effects.entry(name).or_insert(Effect::Overridden);
            }
        }

        let file = |change: &Changed| {
            let name = change.entry.text();
            let otherwise = if comparison.is_read(change) {
                Effect::Deployed
            } else {
                Effect::Unread
            };
            ChangedFile {
                name: name.to_owned(),
                how: change.how,
                effect: effects.get(name).copied().unwrap_or(otherwise),
            }
        };
        Ok(changes.iter().map(file).collect())
    }

    /// Returns the path of a file in the innermost layer that contains it.
    pub fn path_in_layer<'f>(&self, file: &'f str) -> Option<&'f str> {
        let inside = |layer: &String| match layer.as_str() {
            "." => Some(file),
            layer => file.strip_prefix(layer)?.strip_prefix('/'),
        };
        self.layers
            .iter()
            .filter_map(inside)
            .min_by_key(|path| path.len())
    }

    /// Returns the layer of one of the cluster's tree files, counted from 0; `None` for any other file.
    fn rank(&self, file: &str) -> Option<usize> {
        if !is_tree_file(file.as_bytes()) {
            return None;
        }
        let directory = spelled(directory_of(file));
        self.layers.iter().position(|layer| *layer == directory)
    }

    /// Returns the tree files of the layers over a tree file.
    fn tree_files_over(&self, file: &str) -> impl Iterator<Item = &String> {
        let rank = self.rank(file);
        let later = self.tree_files.iter();
        later.filter(move |later| rank.is_some() && self.rank(later) > rank)
    }
}

impl Comparison<'_> {
    /// Returns whether a file is mounted, or is a tree file or the repository file of a layer.
    fn is_read(&self, change: &Changed) -> bool {
        let name = change.entry.text();
        if self.is_own_file(name) {
            return true;
        }
        match change.how {
            EntryChange::Removed => self.mounts.would_read(name),
            EntryChange::Added | EntryChange::Modified => !self.mounts.uses(name).is_empty(),
        }
    }

    /// Returns whether a file is read without a mount, which then leaves it out.
    fn is_own_file(&self, name: &str) -> bool {
        is_layer_file(name.as_bytes()) && self.cluster.layers.contains(&spelled(directory_of(name)))
    }

    /// Returns the effects of the changed files that only a property or a validation rule names.
    fn of_named_files(&mut self, changes: &[Changed]) -> Result<BTreeMap<String, Effect>, Failure> {
        let others = changes.iter().filter(|change| !self.is_read(change));
        let others: BTreeSet<&str> = others.map(|change| change.entry.text()).collect();
        let mut effects = BTreeMap::new();
        if others.iter().all(|name| is_layer_file(name.as_bytes())) {
            return Ok(effects);
        }

        let (files, settings) = self.source.read(self.new)?;
        let from_top = |name: &str| below(&self.cluster.directory, name);
        let files = Vec::from_iter(files.into_iter().map(|file| {
            let name = from_top(&file.name);
            Arc::new(SourceFile { name, ..file })
        }));
        for file in &files {
            let mut named = BTreeSet::from_iter(named_files(file));
            named.retain(|name| others.contains(name.as_str()));
            if named.is_empty() {
                continue;
            }

            let rank = self.cluster.rank(&file.name);
            let later = files.iter().filter(|later| self.cluster.rank(&later.name) > rank);
            let later = LaterDefinitions::of(later, self.rules);
            for name in named {
                if later.override_value_file(file, &name) {
                    effects.entry(name).or_insert(Effect::Overridden);
                } else {
                    effects.insert(name, Effect::Deployed);
                }
            }
        }

        for (schema, _) in settings.validate.iter().filter_map(|rule| rule.schema.as_ref()) {
            effects.insert(from_top(schema), Effect::Deployed);
        }
        Ok(effects)
    }

    /// Returns the changed files of `files` mounts for which a later layer has other contents.
    fn replaced_files(&mut self, changes: &[Changed]) -> Result<Vec<String>, Failure> {
        let uses = changes.iter().flat_map(|it| self.mounts.uses(it.entry.text()));
        let uses = uses.filter(|used| used.mount.layout == Layout::Files);
        let later = uses.flat_map(|used| self.mounts.later(used.mount));
        let later: BTreeSet<String> = later.map(|mount| mount.from.clone()).collect();
        let entries = self.list(self.new, &later)?;

        let mut replacements = BTreeMap::new();
        for entry in &entries {
            for used in self.mounts.uses(entry.text()) {
                replacements.insert((&used.mount.at, &used.mount.from, used.znode), entry);
            }
        }

        let is_replaced = |change: &&Changed| {
            let uses = self.mounts.uses(change.entry.text());
            let is_hidden = uses.iter().all(|used| {
                let mut later = self.mounts.later(used.mount).iter().rev();
                let winner = later.find_map(|it| replacements.get(&(&it.at, &it.from, used.znode.clone())));
                used.mount.layout == Layout::Files
                    && winner.is_some_and(|winner| !winner.has_same_contents(&change.entry))
            });
            is_hidden && !uses.is_empty() && !self.is_own_file(change.entry.text())
        };
        let replaced = changes.iter().filter(is_replaced);
        Ok(replaced.map(|change| change.entry.text().to_owned()).collect())
    }

    /// Returns the tree files and `leaves` files whose changed keys later layers override.
    fn overridden_files(&mut self, changes: &[Changed]) -> Result<Vec<String>, Failure> {
        let mut compared = BTreeSet::new();
        let mut needed = BTreeSet::new();
        for name in changes.iter().map(|change| change.entry.text()) {
            let uses = self.mounts.uses(name);
            let uses = uses.iter().filter(|used| used.mount.layout == Layout::Leaves);
            let later = uses
                .flat_map(|used| self.mounts.later(used.mount))
                .map(|it| &it.from);
            let later = Vec::from_iter(later.chain(self.cluster.tree_files_over(name)).cloned());
            if !later.is_empty() && compared.len() < COMPARED_MAX {
                compared.insert(name.to_owned());
                needed.insert(name.to_owned());
                needed.extend(later);
            }
        }
        let old = self.read(self.old, &compared)?;
        let new = self.read(self.new, &needed)?;

        let mut definitions = BTreeMap::new();
        let is_overridden = |name: &String| {
            let absent = Arc::new(SourceFile {
                name: name.clone(),
                bytes: Vec::new(),
            });
            let change = FileChange {
                old: old.get(name).unwrap_or(&absent),
                new: new.get(name).unwrap_or(&absent),
            };

            if let Some(rank) = self.cluster.rank(name) {
                let later = self.cluster.tree_files_over(name).filter_map(|it| new.get(it));
                let parse = || LaterDefinitions::of(later, self.rules);
                return definitions
                    .entry(rank)
                    .or_insert_with(parse)
                    .override_change(change);
            }
            self.mounts.uses(name).iter().all(|used| {
                let later = self.mounts.later(used.mount).iter();
                let later = Vec::from_iter(later.filter_map(|mount| Some((*mount, new.get(&mount.from)?))));
                used.mount.layout == Layout::Leaves
                    && are_leaves_overridden(used.mount, change, &later, self.rules)
            })
        };
        Ok(compared.into_iter().filter(is_overridden).collect())
    }

    /// Lists the files of a commit at and below these paths.
    fn list(&mut self, revision: &Revision, paths: &BTreeSet<String>) -> Result<Vec<Entry>, Failure> {
        // Without a path, git would list the whole commit.
        if paths.is_empty() {
            return Ok(Vec::new());
        }
        let limits = self.source.limits().clone();
        let mut files = CommitFiles::new(self.source.mirror()?, revision, &limits).at_the_top();
        let paths = Vec::from_iter(paths.iter().map(String::as_str));
        Ok(files.list(&paths)?)
    }

    /// Reads those of these files that a commit has.
    fn read(&mut self, revision: &Revision, names: &BTreeSet<String>) -> Result<Contents, Failure> {
        let mut entries = self.list(revision, names)?;
        entries.retain(|entry| entry.is_file() && names.contains(entry.text()));
        if entries.is_empty() {
            return Ok(Contents::new());
        }

        let names = Vec::from_iter(entries.iter().map(|entry| entry.text().to_owned()));
        let limits = self.source.limits().clone();
        let files = self.source.mirror()?.contents(revision, entries, &limits);
        let files = files.ok_or_else(unreadable)?.into_iter().map(Arc::new);
        Ok(names.into_iter().zip(files).collect())
    }
}

fn unreadable() -> Failure {
    Failure::new("git cannot read the files that the commit changes")
}
