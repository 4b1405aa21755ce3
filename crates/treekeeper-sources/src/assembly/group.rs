//! The mounts at one znode, each as a separate tree that is edited file by file.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::{DesiredTree, Layout, MountWarnings, Mounted, NODE_DATA_FILE, NodeId, Part, Tree};
use treekeeper_treefile::GitFilterOutput;
use treekeeper_treefile::budget::Budget;

use crate::mounts::{DeclaredMount, MountedFile, mount_within, plan_warnings, strays};
use crate::{LayerLimits, Vault};

/// The files of one mount that a commit changes, excluding the files that the mount skips.
#[derive(Default)]
pub struct MountEdit {
    /// The files of the previous commit that are deleted or rewritten.
    pub removed: Vec<String>,
    /// The new and rewritten files, which have passed [`crate::select`].
    pub written: Vec<MountedFile>,
}

/// Mounts that are layers at one znode, the lowest first.
#[derive(Clone)]
pub(super) struct MountGroup {
    layers: Vec<Layer>,
    warnings: MountWarnings,
}

#[derive(Clone)]
struct Layer {
    /// The layer's index among the mounts of the commit.
    place: usize,
    declared: DeclaredMount,
    /// For `leaves` mounts, the first layer's tree has the keys of all layers.
    tree: Tree<Part>,
    /// The file of a `leaves` mount, which is merged again when another layer's file changes.
    file: Vec<MountedFile>,
    strays: BTreeSet<String>,
}

impl MountGroup {
    /// Returns the groups of these mounts, without files, sorted by their znodes.
    pub fn all(mounts: &[DeclaredMount]) -> Vec<MountGroup> {
        let layer = |(place, declared): (usize, &DeclaredMount)| Layer {
            place,
            declared: declared.clone(),
            tree: Tree::new(Part::AncestorOnly),
            file: Vec::new(),
            strays: BTreeSet::new(),
        };
        let mut layers: Vec<Layer> = mounts.iter().enumerate().map(layer).collect();
        layers.sort_by(|one, other| one.declared.mount.at.cmp(&other.declared.mount.at));
        let groups = layers.chunk_by(|below, above| below.declared.is_layer_below(&above.declared));
        let group = |layers: &[Layer]| MountGroup {
            layers: layers.to_vec(),
            warnings: MountWarnings::default(),
        };
        groups.map(group).collect()
    }

    /// Returns the tree of each layer.
    pub fn trees(&self) -> impl Iterator<Item = &Tree<Part>> {
        self.layers.iter().map(|layer| &layer.tree)
    }

    /// Returns the group's entry in a desired tree's list of mounts.
    pub fn mounted(&self) -> Mounted {
        let mount = &self.layers[self.layers.len() - 1].declared.mount;
        Mounted {
            at: mount.at.clone(),
            trims: mount.trim,
            has_content_warnings: mount.content_warnings,
            warnings: self.warnings.clone(),
        }
    }

    /// Returns whether any of these edits applies to the group.
    pub(crate) fn is_edited(&self, edits: &BTreeMap<usize, MountEdit>) -> bool {
        self.layers.iter().any(|layer| edits.contains_key(&layer.place))
    }

    /// Takes the group's edits out of `edits` and applies them; `None` if the result may be invalid.
    pub fn edit(
        &mut self,
        edits: &mut BTreeMap<usize, MountEdit>,
        vault: &mut Vault,
        limits: &LayerLimits,
        budget: &Budget,
    ) -> Option<()> {
        let layout = self.layers[0].declared.mount.layout;
        for layer in &mut self.layers {
            match (edits.remove(&layer.place), layout) {
                (None, _) => {}
                (Some(edit), Layout::Files) => layer.edit(edit, vault, limits, budget)?,
                (Some(edit), Layout::Leaves) => layer.file = Some(edit.written).filter(|it| it.len() == 1)?,
            }
        }
        if layout == Layout::Leaves {
            return self.read_leaves(vault, limits, budget);
        }
        let warning =
            |layer: &Layer| strays::warnings(&layer.declared, layer.strays.iter().map(String::as_str));
        self.warnings = plan_warnings(&self.layers.iter().flat_map(warning).collect::<Vec<_>>());
        Some(())
    }

    fn read_leaves(&mut self, vault: &mut Vault, limits: &LayerLimits, budget: &Budget) -> Option<()> {
        let layers = self
            .layers
            .iter()
            .map(|it| (it.declared.clone(), it.file.clone()));
        let sealed = layers.map(|(mut declared, mut files)| {
            vault.seal_mount(&mut declared, &mut files, limits, budget).ok()?;
            Some((declared, files))
        });
        let empty = DesiredTree::default();
        let (mut alone, _) = mount_within(empty, sealed.collect::<Option<_>>()?, limits, budget).ok()?;
        let Mounted { at, warnings, .. } = alone.mounted.pop()?;
        let mut tree = alone.tree.map(|node| Part::File(node.data));
        for above in at.ancestors() {
            *tree.content_mut(tree.find(&above)?) = Part::AncestorOnly;
        }
        self.layers[0].tree = tree;
        self.warnings = warnings;
        Some(())
    }
}

impl Layer {
    fn edit(
        &mut self,
        edit: MountEdit,
        vault: &mut Vault,
        limits: &LayerLimits,
        budget: &Budget,
    ) -> Option<()> {
        for path in &edit.removed {
            self.remove(vault.plain_path(&self.declared, path))?;
        }
        let mut declared = self.declared.clone();
        let mut files = edit.written;
        vault.seal_mount(&mut declared, &mut files, limits, budget).ok()?;
        let at = &declared.mount.at;
        let above = at.parent()?;
        let above = above.names().fold(self.tree.root(), |id, name| {
            self.tree.child_or(id, name, Part::AncestorOnly)
        });
        files
            .into_iter()
            .try_for_each(|file| self.add(above, at.name(), file))?;
        self.tree.tidy();
        // A mount without files is an error.
        self.tree.find(at).map(drop)
    }

    /// Adds a file of the mount whose znode is `top` below `above`. Returns `None` if the file needs the full
    /// evaluation, for example because its name is taken.
    fn add(&mut self, above: NodeId, top: &str, MountedFile { path, data }: MountedFile) -> Option<()> {
        // Only the full evaluation interprets files that describe their directory, such as `.gitkeep`.
        if strays::is_directory_file(&path) && self.declared.mount.directory_files {
            return None;
        }

        let tree = &mut self.tree;
        let mut parent = above;
        let mut name = top;
        for next in path.split('/').filter(|name| !name.is_empty()) {
            // Inside a mount, `.znode-data` holds the data of its directory, and cannot be a directory
            // itself.
            let is_reserved = name == NODE_DATA_FILE && parent != above;
            parent = tree.child_or(parent, name, Part::Directory(None));
            name = next;
            if is_reserved || !matches!(tree.content(parent), Part::Directory(_)) {
                return None;
            }
        }

        // A Git LFS pointer or git-crypt's ciphertext is an error, which the full evaluation reports.
        if GitFilterOutput::of(&data).is_some() {
            return None;
        }
        if name == NODE_DATA_FILE && parent != above {
            let old = std::mem::replace(tree.content_mut(parent), Part::Directory(Some(data)));
            if old != Part::Directory(None) {
                return None;
            }
        } else {
            if tree.child(parent, name).is_some() {
                return None;
            }
            tree.add(parent, name, Part::File(data));
        }

        // Remember git and desktop metadata files, which get a warning.
        if strays::is_stray(&path) {
            self.strays.insert(path);
        }
        Some(())
    }

    /// Removes a file, and the directories that are empty without it.
    fn remove(&mut self, path: &str) -> Option<()> {
        self.strays.remove(path);
        let tree = &mut self.tree;
        let mut names = path.split('/').filter(|name| !name.is_empty());
        let mut id = tree.find(&self.declared.mount.at)?;
        id = names.try_fold(id, |id, name| match name {
            NODE_DATA_FILE => Some(id),
            name => tree.child(id, name),
        })?;
        *tree.content_mut(id) = Part::Directory(None);
        while *tree.content(id) == Part::Directory(None) && tree.children(id).is_empty() {
            tree.detach(id);
            id = tree.parent(id);
        }
        Some(())
    }
}
