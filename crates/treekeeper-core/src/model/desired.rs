//! What the files want the tree to be.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::acl_rules::AclRule;
use super::{ChunkBuilder, Encrypted, NodeId, Ownership, SharedBytes, Tree, ZnodePath};

/// What treekeeper may do at a top-level node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RootScope {
    /// A `.zk` file defines it: what the files don't name below it is deleted.
    Trim,
    /// Only overlays define it: nothing below it is ever deleted.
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

/// What a commit says that the tree should be.
#[derive(Clone, Debug)]
pub struct DesiredTree {
    /// The nodes; the root's data are empty and never written.
    pub tree: Tree<DesiredNode>,
    /// What is managed, and what may be done there: every top-level name that tree files define, and the path of every
    /// mount outside of these, both without the leading slash. What else is in `tree` only leads to such a mount.
    pub roots: Arc<BTreeMap<Box<str>, RootScope>>,
    /// The subtrees whose data are compared byte by byte, sorted by path.
    pub mounted: Vec<Mounted>,
    /// What belongs to applications, whatever `tree` has there.
    pub ownership: Ownership,
    pub acl_rules: Arc<[AclRule]>,
    /// The znodes whose data come from encrypted files.
    pub encrypted: Arc<BTreeMap<ZnodePath, Encrypted>>,
}

/// A subtree that is made of files as they are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mounted {
    pub at: ZnodePath,
    /// Whether znodes below it that no file defines are deleted.
    pub trims: bool,
    /// The first warnings about its files, each one line that is safe to print.
    pub warnings: Vec<String>,
}

/// Bytes of data that are copied for one commit: a buffer that is kept for more is not kept for nothing.
const COPIED_BYTES_MAX: usize = 64 << 20;

impl DesiredTree {
    /// Returns the tree that tree files alone define.
    pub fn new(tree: Tree<DesiredNode>, roots: Arc<BTreeMap<Box<str>, RootScope>>) -> DesiredTree {
        DesiredTree {
            tree,
            roots,
            mounted: Vec::new(),
            ownership: Ownership::default(),
            acl_rules: Arc::default(),
            encrypted: Arc::default(),
        }
    }

    /// Returns the tree without any plaintext.
    pub fn sealed(&self) -> DesiredTree {
        let mut sealed = self.clone();
        for (path, encrypted) in &*self.encrypted {
            if let Some(id) = sealed.tree.find(path) {
                sealed.tree.content_mut(id).data = encrypted.sealed.clone();
            }
        }
        sealed
    }

    /// Returns whether every encrypted file was decrypted.
    pub fn is_decrypted(&self) -> bool {
        self.encrypted.values().all(|it| it.plaintext.fault().is_none())
    }

    /// Prepares a tree to be kept after `older`: equal top-level znodes are shared with it, and the others get buffers of
    /// their own, since each may outlive all else that was read with it.
    pub fn follow(&mut self, older: &DesiredTree) {
        let tree = &mut self.tree;
        tree.share(&older.tree);
        let tops = tree.children(tree.root()).zip(tree.places_in(&older.tree));
        let new: Vec<NodeId> = tops
            .filter_map(|(top, place)| place.is_none().then_some(top))
            .collect();
        let mut room = COPIED_BYTES_MAX;
        for top in new {
            let ids: Vec<NodeId> = tree.walk_from(top).collect();
            let data = ids.iter().map(|id| &tree.content(*id).data);
            let bytes: usize = data.clone().map(|data| data.len()).sum();
            if bytes > room || data.clone().all(|data| data.buffer_bytes() <= 2 * bytes) {
                continue;
            }
            room -= bytes;
            let mut buffer = ChunkBuilder::with_capacity(bytes);
            let places: Vec<_> = data.map(|data| buffer.push(data)).collect();
            let buffer = buffer.finish();
            for (id, place) in ids.into_iter().zip(places) {
                tree.content_mut(id).data = buffer.part(place);
            }
        }
    }

    /// Returns the name in `roots` under which a path is managed, the longest if there are several.
    pub fn root_of<'a>(&self, path: &'a ZnodePath) -> Option<&'a str> {
        let is_root = |name: &&str| self.roots.contains_key(*name);
        match self.mounted.is_empty() {
            true => path.names().next().filter(is_root),
            false => path.prefixes().rev().find(is_root),
        }
    }

    /// Returns whether a root of another commit, named as in `roots`, is managed, or is within one that is.
    pub fn defines(&self, root: &str) -> bool {
        self.roots.contains_key(root) || self.root_of(&ZnodePath::root().join(root)).is_some()
    }

    /// Returns the roots whose names begin like the top-level znode of `path`: all that are above or below it, and few others.
    pub fn roots_near<'a>(&'a self, path: &'a ZnodePath) -> impl Iterator<Item = (&'a str, RootScope)> {
        let top = path.names().next().unwrap_or_default();
        let later = self
            .roots
            .range::<str, _>((Bound::Included(top), Bound::Unbounded));
        later.map_while(move |(root, scope)| root.starts_with(top).then_some((&**root, *scope)))
    }

    /// Replaces everything at and below the top-level znodes with these names by `part`, which has no others.
    pub fn replace_tops(&mut self, names: &BTreeSet<Box<str>>, part: &DesiredTree) {
        self.tree.replace_tops(names, &part.tree);
        let is_replaced = |root: &str| root.split('/').next().is_some_and(|top| names.contains(top));
        let mounts = self.mounted.len();
        self.mounted
            .retain(|mounted| !is_replaced(&mounted.at.as_str()[1..]));
        // Roots that stay the same are still shared, and so known to be the same.
        if mounts == self.mounted.len()
            && part.mounted.is_empty()
            && names
                .iter()
                .all(|name| self.roots.get(name) == part.roots.get(name))
        {
            return;
        }
        self.mounted.extend_from_slice(&part.mounted);
        self.mounted.sort_by(|one, other| one.at.cmp(&other.at));
        let roots = Arc::make_mut(&mut self.roots);
        roots.retain(|root, _| !is_replaced(root));
        roots.extend(BTreeMap::clone(&part.roots));
    }

    /// Returns whether the data at a path are those of a file as it is.
    pub fn is_mounted(&self, path: &ZnodePath) -> bool {
        self.mounted.iter().any(|mounted| path.is_within(&mounted.at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_znode_does_not_keep_the_buffer_of_a_complete_reading() {
        let read = |text: &str| {
            let all = SharedBytes::from(text.as_bytes());
            let nodes = [all.part(0, 1), all.part(1, 9)].map(|data| DesiredNode { data });
            DesiredTree::new(
                Tree::of_children(DesiredNode::default(), &[("a", 0), ("b", 0)], nodes).unwrap(),
                Arc::default(),
            )
        };
        let (old, mut new) = (read("1the same"), read("2the same"));
        new.follow(&old);
        assert_eq!(new.tree.places_in(&old.tree), [None, Some(1)]);
        let changed = &new.tree.contents().next().unwrap().data;
        assert_eq!((&changed[..], changed.buffer_bytes()), (&b"2"[..], 1));
    }
}
