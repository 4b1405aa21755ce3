//! The desired tree: the znodes that the files of a commit define.
//!
//! A *managed root* is a subtree that treekeeper syncs: a top-level znode of a tree file, or the target of a mount.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::acl_rules::AclRule;
use super::allowance::Allowance;
use crate::{Encrypted, FileFinding, Ownership, SharedBytes, Tree, ZnodePath};

/// The deletions that a sync may make in a managed root, depending on the kind of file that defines it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RootScope {
    /// A `.zk` file defines the root: znodes below it that no file defines are deleted.
    Trim,
    /// Only overlays define the root: no znode below it is ever deleted.
    Keep,
    /// As `Keep`, and the properties that the overlays don't set stay as well.
    Add,
}

/// A node that the files define: its encoded data (`codec::encode`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DesiredNode {
    /// The bytes to store: canonical JSON or the raw bytes of a lone `string_value`.
    pub data: SharedBytes,
}

/// The tree that a commit defines.
#[derive(Clone, Debug, SmartDefault)]
pub struct DesiredTree {
    /// The nodes; the root's data are empty and never written.
    #[default(Tree::new(DesiredNode::default()))]
    pub tree: Tree<DesiredNode>,
    /// The scope of each managed root, by its path without the leading slash. A mount within a root is not listed.
    /// Znodes of `tree` outside the roots are only ancestors of a mount.
    pub roots: Arc<BTreeMap<Box<str>, RootScope>>,
    /// The subtrees whose data are compared byte by byte, sorted by path.
    pub mounted: Vec<Mounted>,
    /// The `leaves` mounts of directories, whose files are in `mounted`.
    pub directories: Arc<[MountedDirectory]>,
    /// The rules for znodes that belong to applications; they take precedence over `tree`.
    pub ownership: Ownership,
    pub acl_rules: Arc<[AclRule]>,
    pub allowances: Arc<[Allowance]>,
    /// The znodes whose data come from encrypted files.
    pub encrypted: Arc<BTreeMap<ZnodePath, Encrypted>>,
    /// The strictest `on_drift` that a repository file sets, or else the default.
    pub on_drift: crate::OnDrift,
    /// An upper bound of the part of `limits.expanded_bytes` that the files have spent.
    pub expanded_bytes: u64,
    /// The misread values of the tree files, by the names of the files.
    pub misreadings: Arc<[FileFinding]>,
}

/// A mount as it is applied: a subtree whose znodes hold the bytes of the repository's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mounted {
    pub at: ZnodePath,
    /// Whether znodes below it that no file defines are deleted.
    pub trims: bool,
    /// Whether ciphertext, conflict markers and unparsable files in the subtree are findings.
    pub has_content_warnings: bool,
    pub warnings: MountWarnings,
}

/// The first warnings about a mount's files, by when a plan shows them; each is one line that is safe to print.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MountWarnings {
    /// About files that are not deployed; every plan shows them.
    pub left_out: Vec<String>,
    /// About metadata files that become znodes; for a plan that writes one.
    pub strays: Vec<String>,
    /// About the keys of a `leaves` file; for a plan that changes the subtree.
    pub keys: Vec<String>,
    /// All findings that make a `leaves` file wrong.
    pub misreadings: Arc<[FileFinding]>,
    /// Whether a `leaves` file has keys for other profiles, which would explain an empty subtree.
    pub has_other_profiles: bool,
}

/// One layer's `leaves` mount of a directory: each of its files is mounted at `at/STEM`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MountedDirectory {
    pub at: ZnodePath,
    pub from: String,
    pub trims: bool,
    /// The stems of the mounted files.
    pub stems: BTreeSet<String>,
    /// The stems of the files directly in it that are not mounted.
    pub skipped: BTreeSet<String>,
    /// The paths of all skipped files, by each stem that they may have had before a move or a rename.
    pub namesakes: BTreeMap<String, BTreeSet<String>>,
    /// The paths of the skipped files that `ignore` or another mount names.
    pub excluded: BTreeSet<String>,
    /// The paths of the mounted files in subdirectories, by stem.
    pub nested: BTreeMap<String, String>,
    /// The paths of the skipped symbolic links and submodules that are not excluded.
    pub links: BTreeSet<String>,
}

/// A file that a directory skips without a setting that says so, and a stem that it may have had.
#[derive(Clone, Copy, Debug)]
pub struct SkippedFile<'a> {
    pub directory: &'a MountedDirectory,
    pub stem: &'a str,
    pub path: &'a str,
}

impl MountedDirectory {
    /// Returns the skipped files that are not excluded, under the stems that the directory does not mount.
    fn skipped_files(&self) -> impl Iterator<Item = SkippedFile<'_>> {
        let unmounted = self
            .namesakes
            .iter()
            .filter(|(stem, _)| !self.stems.contains(*stem));
        unmounted.flat_map(move |(stem, paths)| {
            paths.difference(&self.excluded).map(move |path| SkippedFile {
                directory: self,
                stem,
                path,
            })
        })
    }
}

impl SkippedFile<'_> {
    /// Returns whether its directory mounted that stem in `earlier`, and did not skip this path.
    pub fn was_mounted_in(&self, earlier: &DesiredTree) -> bool {
        let is_same =
            |old: &&MountedDirectory| old.at == self.directory.at && old.from == self.directory.from;
        earlier.directories.iter().find(is_same).is_some_and(|old| {
            let older = old.namesakes.get(self.stem);
            old.stems.contains(self.stem) && older.is_none_or(|paths| !paths.contains(self.path))
        })
    }
}

impl DesiredTree {
    /// Returns whether the keys of a znode with these versions are separate values: a mounted file is one value, unless
    /// it is shared with an application.
    pub fn merges_by_key(&self, path: &ZnodePath, versions: [&[u8]; 2]) -> bool {
        let has_properties = !self.is_mounted(path) && versions.iter().all(|data| !data.is_empty());
        has_properties || self.ownership.keys_at(path).is_some()
    }

    /// Returns the tree that tree files alone define.
    pub fn new(tree: Tree<DesiredNode>, roots: Arc<BTreeMap<Box<str>, RootScope>>) -> DesiredTree {
        DesiredTree {
            tree,
            roots,
            ..DesiredTree::default()
        }
    }

    /// Returns whether every encrypted file was decrypted.
    pub fn is_decrypted(&self) -> bool {
        self.encrypted.values().all(|it| it.plaintext.fault().is_none())
    }

    /// Returns the data that the tree defines for a znode.
    pub fn data_at(&self, path: &ZnodePath) -> Option<&SharedBytes> {
        Some(&self.tree.content(self.tree.find(path)?).data)
    }

    /// Registers a mount whose znodes are in the tree; mounts above it must be registered first.
    pub fn add_mount(&mut self, mounted: Mounted) {
        let trims = |root: &str| self.roots.get(root) == Some(&RootScope::Trim);
        if !mounted.at.prefixes().any(trims) {
            let scope = if mounted.trims {
                RootScope::Trim
            } else {
                RootScope::Keep
            };
            Arc::make_mut(&mut self.roots).insert(mounted.at.as_str()[1..].into(), scope);
        }
        self.mounted.push(mounted);
    }

    /// Returns the name in `roots` under which a path is managed, the longest if there are several.
    pub fn root_of<'a>(&self, path: &'a ZnodePath) -> Option<&'a str> {
        let is_root = |name: &&str| self.roots.contains_key(*name);
        if self.mounted.is_empty() {
            path.names().next().filter(is_root)
        } else {
            path.prefixes().rev().find(is_root)
        }
    }

    /// Returns whether a root of another commit, named as in `roots`, is a managed root or lies within one.
    pub fn defines(&self, root: &str) -> bool {
        self.roots.contains_key(root) || self.root_of(&ZnodePath::root().join(root)).is_some()
    }

    /// Returns the roots whose names start with the top-level name of `path`: all roots above or below it, and a few
    /// others.
    pub fn roots_near<'a>(&'a self, path: &'a ZnodePath) -> impl Iterator<Item = (&'a str, RootScope)> {
        let top = path.names().next().unwrap_or_default();
        let later = self
            .roots
            .range::<str, _>((Bound::Included(top), Bound::Unbounded));
        later.map_while(move |(root, scope)| root.starts_with(top).then_some((&**root, *scope)))
    }

    /// Returns whether the data at a path come from a mount.
    pub fn is_mounted(&self, path: &ZnodePath) -> bool {
        self.mount_of(path).is_some()
    }

    /// Returns the innermost mount at or above a path.
    pub fn mount_of(&self, path: &ZnodePath) -> Option<&Mounted> {
        // A mount sorts before its descendants, so the last one up to the path usually is the answer.
        let up_to = self.mounted.partition_point(|mounted| mounted.at <= *path);
        let last = self.mounted[..up_to].last()?;
        if path.is_within(&last.at) {
            return Some(last);
        }
        self.mount_of(&path.parent()?)
    }

    /// Returns whether a `leaves` directory is mounted at a path.
    pub fn is_directory(&self, path: &ZnodePath) -> bool {
        self.directories.iter().any(|directory| directory.at == *path)
    }

    /// Returns whether a znode is the mount point of a file of a `leaves` directory.
    pub fn is_file_of_directory(&self, path: &ZnodePath) -> bool {
        self.directories_above(path)
            .any(|it| it.stems.contains(path.name()))
    }

    /// Returns whether `root` came from a file of a directory in `earlier`, and that file was removed.
    ///
    /// A file that is only skipped now, or whose mount is gone or does not trim, was not removed.
    pub fn has_removed_file(&self, earlier: &DesiredTree, root: &ZnodePath) -> bool {
        let is_kept = |old: &MountedDirectory| {
            self.directories_above(root)
                .any(|new| new.from == old.from && new.trims)
        };
        let mut holders = earlier
            .directories_above(root)
            .filter(|it| it.stems.contains(root.name()));
        // A namesake that was skipped before is another file.
        let older = earlier.namesakes(root);
        !self.has_stem(root)
            && self.namesakes(root).is_subset(&older)
            && earlier.is_file_of_directory(root)
            && holders.all(|old| old.trims && is_kept(old))
    }

    /// Returns whether a znode is a child of a `leaves` directory that has no file for it, not even a skipped one.
    pub fn lacks_file(&self, root: &ZnodePath) -> bool {
        self.directories_above(root).next().is_some()
            && !self.has_stem(root)
            && self.namesakes(root).is_empty()
    }

    /// Returns the skipped files whose stem only other layers mount, each with its directory and stem.
    pub fn skipped_in_layers(&self) -> impl Iterator<Item = SkippedFile<'_>> {
        let all = self.directories.iter().flat_map(MountedDirectory::skipped_files);
        all.filter(|file| {
            let mut layers = self.directories.iter().filter(|it| it.at == file.directory.at);
            layers.any(|layer| layer.stems.contains(file.stem))
        })
    }

    /// Returns a link or submodule that has replaced a directory of `earlier`, and a znode whose file was in it.
    pub fn replaced_directory(&self, earlier: &DesiredTree) -> Option<(&str, ZnodePath)> {
        self.directories.iter().find_map(|new| {
            let old = earlier
                .directories
                .iter()
                .find(|old| old.at == new.at && old.from == new.from)?;
            let mut unmounted = old.nested.iter().filter(|(stem, _)| !new.stems.contains(*stem));
            unmounted.find_map(|(stem, file)| {
                let mut ancestors = file.match_indices('/').map(|(end, _)| &file[..end]);
                let link = ancestors.find_map(|directory| new.links.get(directory))?;
                Some((link.as_str(), new.at.join(stem)))
            })
        })
    }

    /// Returns whether a directory mounts a file at a znode, or skips one that lies directly in it.
    fn has_stem(&self, root: &ZnodePath) -> bool {
        let stem = root.name();
        self.directories_above(root)
            .any(|it| it.stems.contains(stem) || it.skipped.contains(stem))
    }

    /// Returns the skipped files that are named after a znode.
    fn namesakes(&self, root: &ZnodePath) -> BTreeSet<&String> {
        let paths = self
            .directories_above(root)
            .filter_map(|it| it.namesakes.get(root.name()));
        paths.flatten().collect()
    }

    /// Returns the directories that are mounted at the parent of a znode.
    fn directories_above(&self, path: &ZnodePath) -> impl Iterator<Item = &MountedDirectory> {
        let parent = path.parent();
        self.directories
            .iter()
            .filter(move |directory| Some(&directory.at) == parent.as_ref())
    }
}

/// One source's contribution to a znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// No data: the znode is only an ancestor of a znode that the source defines.
    AncestorOnly,
    /// The properties of a tree file, as canonical JSON.
    Properties(SharedBytes),
    /// A lone `string_value` that is a byte string.
    Bytes(SharedBytes),
    /// Any other lone `string_value`, as a JSON object: the stored data depend on the other files.
    Lone(SharedBytes),
    /// A mounted directory, with the bytes of its data file if it has one.
    Directory(Option<SharedBytes>),
    /// A mounted file, or a key of one.
    File(SharedBytes),
}

impl Part {
    /// Returns whether a tree file defines the znode.
    pub fn is_defined(&self) -> bool {
        matches!(self, Part::Properties(_) | Part::Bytes(_) | Part::Lone(_))
    }
}
