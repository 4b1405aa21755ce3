//! The intermediate tree used while files are joined, with the source location of each node and property.
//!
//! This module validates nothing.

use treekeeper_treefile::FileProperty;

/// The index of a node in [`Drafts`].
pub(super) type DraftId = usize;

/// A source location.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Place {
    /// The index of the file in the order in which files are processed.
    pub file: u32,
    /// The offset of the first byte.
    pub at: u32,
    pub length: u32,
}

/// A node of the tree while files are being joined.
#[derive(Debug, Default)]
pub(super) struct Draft {
    pub name: Box<str>,
    pub parent: DraftId,
    /// Sorted by name.
    pub children: Vec<DraftId>,
    /// The location of the node's last definition.
    pub place: Place,
    /// Whether a file defines the node; otherwise the node only occurs in a longer path.
    pub defined: bool,
    /// Whether a `.zk` file was the first to mention the node or a path below it.
    pub trim: bool,
    pub properties: Vec<FileProperty>,
    /// The file of each property; empty means that all are from `place.file`, as for nearly every node.
    pub owners: Vec<u32>,
}

/// All nodes in one array; the root is the first.
#[derive(Debug)]
pub(super) struct Drafts {
    pub nodes: Vec<Draft>,
}

impl Drafts {
    /// Returns a tree of only the root, with capacity for `capacity` nodes.
    pub fn new(capacity: usize) -> Drafts {
        let mut nodes = Vec::with_capacity(capacity + 1);
        nodes.push(Draft {
            defined: true,
            ..Draft::default()
        });
        Drafts { nodes }
    }

    /// Returns the child of `parent` called `name`, or the position to insert it at.
    pub fn child(&self, parent: DraftId, name: &str) -> Result<DraftId, usize> {
        let children = &self.nodes[parent].children;
        match children.last() {
            Some(last) if *self.nodes[*last].name < *name => return Err(children.len()),
            _ => {}
        }
        children
            .binary_search_by(|child| (*self.nodes[*child].name).cmp(name))
            .map(|place| children[place])
    }

    /// Returns the node's path.
    pub fn path(&self, id: DraftId) -> String {
        let mut names = Vec::new();
        let mut at = id;
        while at != 0 {
            names.push(&*self.nodes[at].name);
            at = self.nodes[at].parent;
        }
        names
            .iter()
            .rev()
            .fold(String::new(), |path, name| path + "/" + name)
    }
}
