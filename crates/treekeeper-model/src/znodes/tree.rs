//! Trees of znodes: cheap to build, to walk side by side, and to copy.
//!
//! Nodes are stored in pages, which copies of a tree share until one copy is changed. A change replaces only the
//! branches on its path to the root, so an unchanged subtree is recognized without traversing it, and keeps its digest.
//! Paths are not stored, but built on demand.

mod compare;
mod edit;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

pub use compare::{Pair, Stamp};

use crate::ZnodePath;

/// The index of a node in its tree, and in the copies of that tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(u32);

const ROOT: NodeId = NodeId(0);
/// A change copies one page for each level above it, and the list of all pages.
const PAGE_NODES: usize = 512;

#[derive(Clone, Debug)]
struct TreeNode<T> {
    /// Where the name begins and ends in [`Page::names`].
    name: (u32, u32),
    parent: NodeId,
    /// `None` for a leaf.
    branch: Option<Arc<Branch>>,
    content: T,
}

/// Stands for everything below one node: trees that share it have the same names and contents there.
#[derive(Clone, Debug, Default)]
struct Branch {
    children: Vec<NodeId>,
    digest: OnceLock<[u8; 32]>,
}

#[derive(Clone, Debug)]
struct Page<T> {
    nodes: Vec<TreeNode<T>>,
    /// All names in one text: a million small ones would take longer to free than to read.
    names: String,
}

#[derive(Debug)]
struct Pages<T> {
    pages: Vec<Arc<Page<T>>>,
    /// How many nodes are below the root.
    attached: usize,
    /// Whether a branch may be shared or hashed; while a tree is first built, no path needs renewing.
    is_seen: AtomicBool,
}

impl<T> Clone for Pages<T> {
    fn clone(&self) -> Pages<T> {
        self.is_seen.store(true, Ordering::Relaxed);
        Pages {
            pages: self.pages.clone(),
            attached: self.attached,
            is_seen: AtomicBool::new(true),
        }
    }
}

/// A tree whose nodes hold a `T`; there is always a root. Children are sorted by name (bytes).
#[derive(Clone, Debug)]
pub struct Tree<T>(Arc<Pages<T>>);

/// The children of a node, in the order of their names.
#[derive(Clone, Debug, Default)]
pub struct Children<'a>(std::slice::Iter<'a, NodeId>);

impl Children<'_> {
    /// Returns whether there are no children.
    pub fn is_empty(&self) -> bool {
        self.0.len() == 0
    }
}

impl Iterator for Children<'_> {
    type Item = NodeId;

    #[inline]
    fn next(&mut self) -> Option<NodeId> {
        self.0.next().copied()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

impl DoubleEndedIterator for Children<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<NodeId> {
        self.0.next_back().copied()
    }
}

impl ExactSizeIterator for Children<'_> {}

impl<T> Tree<T> {
    /// Returns a tree of one root that holds `content`.
    pub fn new(content: T) -> Tree<T> {
        let root = TreeNode {
            name: (0, 0),
            parent: ROOT,
            branch: None,
            content,
        };
        let nodes = vec![root];
        let names = String::new();
        Tree(Arc::new(Pages {
            pages: vec![Arc::new(Page { nodes, names })],
            attached: 0,
            is_seen: AtomicBool::new(false),
        }))
    }

    /// Returns the root.
    pub fn root(&self) -> NodeId {
        ROOT
    }

    #[inline]
    fn page(&self, id: NodeId) -> &Page<T> {
        &self.0.pages[id.0 as usize / PAGE_NODES]
    }

    #[inline]
    fn node(&self, id: NodeId) -> &TreeNode<T> {
        &self.page(id).nodes[id.0 as usize % PAGE_NODES]
    }

    #[inline]
    fn child_ids(&self, id: NodeId) -> &[NodeId] {
        self.node(id).branch.as_ref().map_or(&[], |it| &it.children)
    }

    /// Returns the last part of a node's path; empty for the root.
    #[inline]
    pub fn name(&self, id: NodeId) -> &str {
        let (start, end) = self.node(id).name;
        &self.page(id).names[start as usize..end as usize]
    }

    /// Returns the node's children, sorted by name.
    #[inline]
    pub fn children(&self, id: NodeId) -> Children<'_> {
        Children(self.child_ids(id).iter())
    }

    /// Returns the node's parent; the root's is the root.
    #[inline]
    pub fn parent(&self, id: NodeId) -> NodeId {
        self.node(id).parent
    }

    /// Returns the child of `parent` called `name`.
    pub fn child(&self, parent: NodeId, name: &str) -> Option<NodeId> {
        Some(self.child_ids(parent)[self.place(parent, name).ok()?])
    }

    /// Returns where among the children of `parent` this name is, or would be.
    fn place(&self, parent: NodeId, name: &str) -> Result<usize, usize> {
        let children = self.child_ids(parent);
        // Most trees are built in the order of their names.
        if children.last().is_none_or(|last| self.name(*last) < name) {
            return Err(children.len());
        }
        children.binary_search_by(|child| self.name(*child).cmp(name))
    }

    /// Returns the node at `path`.
    pub fn find(&self, path: &ZnodePath) -> Option<NodeId> {
        path.names()
            .try_fold(self.root(), |node, name| self.child(node, name))
    }

    /// Returns the node's content.
    #[inline]
    pub fn content(&self, id: NodeId) -> &T {
        &self.node(id).content
    }

    /// Builds the node's path.
    pub fn path(&self, id: NodeId) -> ZnodePath {
        // Room for most paths, so that the text doesn't grow name by name.
        let mut text = String::with_capacity(128);
        self.spell(id, &mut text);
        ZnodePath::spelled(&text)
    }

    /// Appends the node's path to `text`; that of the root is `/`.
    pub fn spell(&self, id: NodeId, text: &mut String) {
        // Deeper nodes than any real tree has take an allocation.
        let mut some = [ROOT; 16];
        let mut more = Vec::new();
        let mut at = id;
        let mut depth = 0;
        while at != self.root() {
            match some.get_mut(depth) {
                Some(place) => *place = at,
                None => more.push(at),
            }
            depth += 1;
            at = self.parent(at);
        }
        if depth == 0 {
            text.push('/');
        }
        for id in some[..depth.min(16)].iter().chain(&more).rev() {
            text.push('/');
            text.push_str(self.name(*id));
        }
    }

    /// Returns the number of nodes below the root.
    pub fn len(&self) -> usize {
        self.0.attached
    }

    /// Returns whether there is nothing but the root.
    pub fn is_empty(&self) -> bool {
        self.children(ROOT).is_empty()
    }

    /// Returns the contents of the nodes below the root, unordered; contents of detached nodes may be included.
    pub fn contents(&self) -> impl Iterator<Item = &T> {
        let nodes = self.0.pages.iter().flat_map(|page| &page.nodes);
        nodes.skip(1).map(|node| &node.content)
    }

    /// Returns every node below the root, parents before their children, siblings by name.
    pub fn walk(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.walk_from(self.root()).skip(1)
    }

    /// Returns `start` and every node below it, parents before their children, siblings by name.
    pub fn walk_from(&self, start: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        let mut stack = vec![start];
        std::iter::from_fn(move || {
            let id = stack.pop()?;
            stack.extend(self.children(id).rev());
            Some(id)
        })
    }
}

fn small(number: usize) -> u32 {
    u32::try_from(number).unwrap_or_else(|_| unreachable!("fewer than 2^32 znodes and bytes of names"))
}
