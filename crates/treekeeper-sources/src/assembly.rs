//! Incremental evaluation: the desired tree is stored with the contribution of each file and mount, so that the next
//! commit costs only the files that it changes. A first commit is a change to the empty assembly.
//!
//! No source text is kept and no error is reported: on `None`, the caller falls back to the reference implementation
//! (`read_non_incrementally`, `mount`).

mod group;
mod merge;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod texts;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use self::group::MountEdit;
use treekeeper_model::{DesiredTree, FileFinding, Part, RootScope, SharedBytes, SourceFile, Tree, ZnodePath};
use treekeeper_treefile as treefile;
use treekeeper_treefile::budget::Budget;

use self::group::MountGroup;
use self::merge::Origin;
use self::walk::{Source, Walk};
use super::vault::Secrets;
use super::{ExpandedMounts, Rules, Vault};

/// The desired tree of a valid commit, with the contribution of each source. A clone shares the trees.
#[derive(Clone)]
pub struct Assembly {
    desired: DesiredTree,
    files: BTreeMap<Order, Arc<EvaluatedFile>>,
    mounts: Vec<Arc<MountGroup>>,
    /// The roots that tree files define.
    tops: Arc<BTreeMap<Box<str>, RootScope>>,
    /// The data that hold placeholders of encrypted files.
    sealed: BTreeMap<ZnodePath, SharedBytes>,
    secrets: Secrets,
}

/// The sort key in which tree files are merged: the layer, whether it is a `.zkx` file, and the name.
type Order = (usize, bool, Arc<str>);

/// A tree file, evaluated alone.
pub struct EvaluatedFile {
    name: Arc<str>,
    tree: Tree<Part>,
    /// The files that its values name.
    values: Vec<String>,
    misreadings: Vec<FileFinding>,
}

/// The changes in a commit.
#[derive(Default)]
pub struct Edits<'a> {
    /// The names of all files that were changed, added or removed.
    pub changed: BTreeSet<&'a str>,
    /// The changed tree files that still exist, and the tree files that use a changed file as a value.
    pub files: Vec<EvaluatedFile>,
    /// The edits of mounts, keyed by the mount's index in the argument of [`Assembly::new`].
    pub mounts: BTreeMap<usize, MountEdit>,
}

impl EvaluatedFile {
    /// Evaluates a tree file, with the values in `rules`; `None` if it is invalid.
    pub fn of(file: &SourceFile, rules: &Rules, budget: &Budget) -> Option<EvaluatedFile> {
        let values = treefile::named_files(file).into_iter();
        Some(EvaluatedFile {
            name: file.name.as_str().into(),
            tree: treefile::encode_file(file, &rules.parse_limits, &rules.files, budget)?,
            misreadings: treefile::misreadings(file, &rules.parse_limits, &rules.secret_names),
            values: values.map(|it| it.trim_start_matches("./").to_owned()).collect(),
        })
    }
}

impl Assembly {
    /// Returns an empty assembly; its first revision must include the files of each of these mounts.
    pub fn new(expanded: &ExpandedMounts) -> Assembly {
        Assembly {
            desired: DesiredTree {
                directories: Arc::clone(&expanded.directories),
                ..DesiredTree::default()
            },
            files: BTreeMap::new(),
            mounts: MountGroup::all(&expanded.mounts)
                .into_iter()
                .map(Arc::new)
                .collect(),
            tops: Arc::default(),
            sealed: BTreeMap::new(),
            secrets: Secrets::default(),
        }
    }

    /// Returns the desired tree.
    pub fn desired(&self) -> &DesiredTree {
        &self.desired
    }

    /// Returns the tree files that have one of these files as a value.
    pub fn with_values<'a>(&'a self, changed: &'a BTreeSet<&str>) -> impl Iterator<Item = &'a str> {
        let files = self.files.values();
        let files = files.filter(|file| file.values.iter().any(|value| changed.contains(&**value)));
        files.map(|file| &*file.name)
    }

    /// Returns the tree files that define any of these znodes.
    pub fn writers<'a>(&'a self, paths: &'a [&ZnodePath]) -> impl Iterator<Item = &'a str> {
        let defines =
            |tree: &Tree<Part>, path| tree.find(path).is_some_and(|id| tree.content(id).is_defined());
        let files = self.files.values();
        let files = files.filter(move |file| paths.iter().any(|path| defines(&file.tree, path)));
        files.map(|file| &*file.name)
    }

    /// Returns the assembly of another commit with the same settings; `vault` has already replaced the
    /// encrypted values of its files with placeholders. On `None`, the caller must evaluate the commit in
    /// full, which also reports any errors.
    pub fn revised(
        &self,
        mut edits: Edits<'_>,
        rules: &Rules,
        mut vault: Vault,
        budget: &Budget,
    ) -> Option<Assembly> {
        let mut next = self.clone();
        let limits = &rules.layer_limits;
        next.files
            .retain(|(.., name), _| !edits.changed.contains(&**name));
        for file in edits.files {
            let name = Arc::clone(&file.name);
            // Files are merged by layer, then with overlays (`.zkx`) last, then by name.
            let order = (rules.layers.rank(&name), name.ends_with(".zkx"), name);
            next.files.insert(order, Arc::new(file));
        }
        for group in &mut next.mounts {
            if group.is_edited(&edits.mounts) {
                Arc::make_mut(group).edit(&mut edits.mounts, &mut vault, limits, budget)?;
            }
        }

        // Merge the sources again, but only at the paths where one of them has changed.
        let mut tree = self.desired.tree.clone();
        // `tops` has the top-level znodes of the tree files, and `sealed` the data that hold placeholders.
        let mut tops = next.tops.clone();
        let mut sealed = next.sealed.clone();
        let walk = Walk {
            sources: &next.sources(self, &Tree::new(Part::AncestorOnly)),
            rules,
            is_first: tree.is_empty(),
            tree: &mut tree,
            tops: &mut tops,
            sealed: (!vault.rules.is_empty()).then_some(&mut sealed),
        };
        walk.run()?;
        // Free the removed nodes if they have become the majority.
        tree.tidy();
        sealed.retain(|path, _| tree.find(path).is_some());

        let mut desired = DesiredTree::new(tree, Arc::clone(&tops));
        desired.directories = Arc::clone(&self.desired.directories);
        desired.expanded_bytes = budget.spent();
        let mut files = Vec::from_iter(next.files.values().filter(|file| !file.misreadings.is_empty()));
        files.sort_by_key(|file| &file.name);
        desired.misreadings = files.iter().flat_map(|file| file.misreadings.clone()).collect();
        for group in &next.mounts {
            desired.add_mount(group.mounted());
        }

        // Placeholders become plaintext last, when it is known which znodes hold them.
        vault.recall(std::mem::take(&mut next.secrets), &edits.changed);
        (next.desired, next.secrets) = vault.open_at(desired, sealed.clone(), limits).ok()?;
        next.tops = tops;
        next.sealed = sealed;
        Some(next)
    }

    /// Returns each file and mount of either assembly, in the order in which they are merged.
    fn sources(&self, older: &Assembly, empty: &Tree<Part>) -> Vec<Source> {
        let orders: BTreeSet<&Order> = older.files.keys().chain(self.files.keys()).collect();
        let files = orders.into_iter().map(|order| {
            let [old, new] = [older, self]
                .map(|assembly| assembly.files.get(order).map_or(empty, |file| &file.tree).clone());
            let rank = order.0;
            let is_zkx = order.1;
            let origin = Origin::File { rank, is_zkx };
            Source { origin, old, new }
        });
        let groups = older.mounts.iter().zip(&self.mounts).enumerate();
        let mounts = groups.flat_map(|(group, (old, new))| {
            old.trees().zip(new.trees()).map(move |(old, new)| Source {
                origin: Origin::Mount { group },
                old: old.clone(),
                new: new.clone(),
            })
        });
        files.chain(mounts).collect()
    }
}
