//! The syntax tree of a tree file, in the order of the file.

use std::sync::Arc;

use treekeeper_model::{SourceFile, Text, Value, ZnodePath};

/// A property, symbolic link (key ends in ` ->`) or property link (key ends in ` =>`) of a node.
#[derive(Clone, Debug, PartialEq)]
pub struct FileProperty {
    /// The stored key.
    pub key: Text,
    /// The stored value; a byte string (`Value::Bytes`) only where the key is `string_value`.
    pub value: Value,
    /// Byte offset of the first character of the line's content in the file.
    pub at: u32,
}

/// A node as the file writes it.
#[derive(Clone, Debug, PartialEq)]
pub struct FileNode {
    /// The name without its leading slash; may hold slashes, which mean a path (`/a/b`).
    pub name: Box<str>,
    /// The properties in the order of the file; keys are unique.
    pub properties: Vec<FileProperty>,
    /// Indexes of the children in [`FileTree::nodes`], in the order of the file.
    pub children: Vec<u32>,
    /// Byte offset of the node's `/` in the file.
    pub at: u32,
}

impl FileNode {
    /// Returns the parts of the path in the name: one, unless it holds slashes; empty ones don't count, so
    /// `//a` means `/a`, as in the original.
    pub fn parts(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.name.split('/').filter(|part| !part.is_empty())
    }
}

/// One parsed file. `nodes[0]` is the unnamed root, which has no properties.
#[derive(Clone, Debug)]
pub struct FileTree {
    pub source: Arc<SourceFile>,
    /// All nodes; parents come before their children.
    pub nodes: Vec<FileNode>,
}

impl FileTree {
    /// Returns each node with its index and its path, parents first. The first node is the root, at `top`.
    pub fn walk(&self, top: ZnodePath) -> impl Iterator<Item = (usize, &FileNode, ZnodePath)> {
        let mut waiting = vec![(0, top)];
        std::iter::from_fn(move || {
            let (index, above) = waiting.pop()?;
            let node = &self.nodes[index];
            let path = node.parts().fold(above, |path, name| path.join(name));
            waiting.extend(node.children.iter().map(|child| (*child as usize, path.clone())));
            Some((index, node, path))
        })
    }
}

/// The initial capacity for a node's properties, enough for most nodes.
pub(super) const USUAL_PROPERTIES: usize = 6;

/// Returns whether a node's name has a slash. Names are too short for a vectorized search to pay.
#[inline]
pub(super) fn is_path(name: &str) -> bool {
    name.bytes().any(|byte| byte == b'/')
}

/// Returns how many levels a node's name spans, and how many bytes of its path.
#[inline]
pub(super) fn levels(name: &str) -> (usize, usize) {
    if !is_path(name) {
        return (1, name.len() + 1);
    }
    let parts = name.split('/').filter(|part| !part.is_empty());
    parts.fold((0, 0), |(count, bytes), part| (count + 1, bytes + part.len() + 1))
}
