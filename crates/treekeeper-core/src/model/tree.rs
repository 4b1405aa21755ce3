//! Trees of znodes: cheap to build, to walk side by side, and to copy.
//!
//! Each top-level node is in one piece with everything below it, and copies of a tree share their pieces until one of
//! them is changed. So what is the same in two trees can be recognized without a look at it, and a copy costs nothing. No
//! path is stored: it is spelled on demand.

mod build;
mod edit;

use std::sync::Arc;

use super::ZnodePath;

/// The place of a node in its tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId {
    /// The number of its piece; [`OF_ROOT`] for the root.
    piece: u32,
    /// Its number in the piece; 0 is the top-level node.
    node: u32,
}

const OF_ROOT: u32 = u32::MAX;
const ROOT: NodeId = NodeId {
    piece: OF_ROOT,
    node: 0,
};

#[derive(Clone, Debug, PartialEq)]
struct Node<T> {
    /// Where the name begins and ends in [`Piece::names`].
    name: (u32, u32),
    parent: u32,
    children: Vec<u32>,
    content: T,
}

/// A top-level node and everything below it.
#[derive(Clone, Debug, PartialEq)]
struct Piece<T> {
    nodes: Vec<Node<T>>,
    /// All names in one text: a million small ones would take longer to free than to read.
    names: String,
    /// How many of the nodes are no longer below the first one.
    detached: usize,
}

impl<T> Piece<T> {
    fn with_capacity(nodes: usize, names: usize) -> Piece<T> {
        Piece {
            nodes: Vec::with_capacity(nodes),
            names: String::with_capacity(names),
            detached: 0,
        }
    }

    #[inline]
    fn name(&self, node: u32) -> &str {
        let (start, end) = self.nodes[node as usize].name;
        &self.names[start as usize..end as usize]
    }

    fn push(&mut self, name: &str, parent: u32, children: Vec<u32>, content: T) -> u32 {
        let id = small(self.nodes.len());
        let start = small(self.names.len());
        self.names.push_str(name);
        self.nodes.push(Node {
            name: (start, small(self.names.len())),
            parent,
            children,
            content,
        });
        id
    }

    fn place(&self, parent: u32, name: &str) -> Result<usize, usize> {
        let children = &self.nodes[parent as usize].children;
        children.binary_search_by(|child| self.name(*child).cmp(name))
    }

    /// Sorts the children of a node and returns whether all their names differ.
    fn sort_children(&mut self, node: usize) -> bool {
        if self.nodes[node].children.len() < 2 {
            return true;
        }
        let mut children = std::mem::take(&mut self.nodes[node].children);
        let is_sorted = sort(&mut children, |child| self.name(child));
        self.nodes[node].children = children;
        is_sorted
    }
}

/// Sorts nodes by name and returns whether all names differ.
fn sort<'a>(nodes: &mut [u32], name: impl Fn(u32) -> &'a str) -> bool {
    let is_in_order = |nodes: &[u32]| {
        nodes
            .iter()
            .map(|node| name(*node))
            .is_sorted_by(|left, right| left < right)
    };
    if is_in_order(nodes) {
        return true;
    }
    match nodes.len() {
        // For a few, finding their names again costs less than an allocation.
        ..8 => nodes.sort_unstable_by_key(|node| name(*node)),
        _ => nodes.sort_by_cached_key(|node| name(*node)),
    }
    is_in_order(nodes)
}

/// A tree whose nodes hold a `T`; there is always a root. Children are sorted by name (bytes).
#[derive(Clone, Debug)]
pub struct Tree<T> {
    content: T,
    tops: Arc<Tops<T>>,
}

/// Everything below a root.
#[derive(Debug)]
struct Tops<T> {
    pieces: Vec<Arc<Piece<T>>>,
    /// The pieces that are in the tree, in the order of their names.
    order: Vec<u32>,
    /// How many nodes were added.
    nodes: usize,
    /// Whether any were detached since the last [`Tree::tidy`].
    is_untidy: bool,
}

impl<T> Default for Tops<T> {
    fn default() -> Tops<T> {
        Tops::of(Vec::new(), Vec::new())
    }
}

impl<T> Clone for Tops<T> {
    fn clone(&self) -> Tops<T> {
        Tops {
            pieces: self.pieces.clone(),
            order: self.order.clone(),
            ..*self
        }
    }
}

impl<T> Tops<T> {
    fn of(pieces: Vec<Arc<Piece<T>>>, order: Vec<u32>) -> Tops<T> {
        Tops {
            nodes: pieces.iter().map(|piece| piece.nodes.len()).sum(),
            pieces,
            order,
            is_untidy: false,
        }
    }

    /// Returns what distinguishes a top-level node from all others that exist, given its place in the order.
    fn identity(&self, place: usize) -> Option<*const Piece<T>> {
        let piece = &self.pieces[*self.order.get(place)? as usize];
        Some(Arc::as_ptr(piece))
    }
}

/// The children of a node, in the order of their names.
#[derive(Clone, Debug)]
pub struct Children<'a> {
    piece: u32,
    nodes: std::slice::Iter<'a, u32>,
}

impl Children<'_> {
    /// Returns whether there are none.
    pub fn is_empty(&self) -> bool {
        self.nodes.len() == 0
    }

    #[inline]
    fn id(piece: u32, number: u32) -> NodeId {
        match piece {
            OF_ROOT => NodeId {
                piece: number,
                node: 0,
            },
            piece => NodeId { piece, node: number },
        }
    }
}

impl Iterator for Children<'_> {
    type Item = NodeId;

    #[inline]
    fn next(&mut self) -> Option<NodeId> {
        self.nodes.next().map(|child| Self::id(self.piece, *child))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.nodes.size_hint()
    }
}

impl DoubleEndedIterator for Children<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<NodeId> {
        self.nodes.next_back().map(|child| Self::id(self.piece, *child))
    }
}

impl ExactSizeIterator for Children<'_> {}

impl<T> Tree<T> {
    /// Returns a tree of one root that holds `content`.
    pub fn new(content: T) -> Tree<T> {
        Tree {
            content,
            tops: Arc::default(),
        }
    }

    /// Returns the root.
    pub fn root(&self) -> NodeId {
        ROOT
    }

    #[inline]
    fn piece(&self, id: NodeId) -> &Piece<T> {
        &self.tops.pieces[id.piece as usize]
    }

    /// Returns the last part of a node's path; empty for the root.
    #[inline]
    pub fn name(&self, id: NodeId) -> &str {
        match id.piece {
            OF_ROOT => "",
            _ => self.piece(id).name(id.node),
        }
    }

    /// Returns the node's children, sorted by name.
    #[inline]
    pub fn children(&self, id: NodeId) -> Children<'_> {
        let nodes = match id.piece {
            OF_ROOT => &self.tops.order,
            _ => &self.piece(id).nodes[id.node as usize].children,
        };
        Children {
            piece: id.piece,
            nodes: nodes.iter(),
        }
    }

    /// Returns the node's parent; the root's is the root.
    #[inline]
    pub fn parent(&self, id: NodeId) -> NodeId {
        match id.node {
            0 => ROOT,
            node => NodeId {
                piece: id.piece,
                node: self.piece(id).nodes[node as usize].parent,
            },
        }
    }

    /// Returns the child of `parent` called `name`.
    pub fn child(&self, parent: NodeId, name: &str) -> Option<NodeId> {
        if parent != ROOT {
            let piece = self.piece(parent);
            let place = piece.place(parent.node, name).ok()?;
            let node = piece.nodes[parent.node as usize].children[place];
            return Some(NodeId { node, ..parent });
        }
        let place = self.top_place(name).ok()?;
        Some(NodeId {
            piece: self.tops.order[place],
            node: 0,
        })
    }

    fn top_place(&self, name: &str) -> Result<usize, usize> {
        let of = |top: &u32| self.tops.pieces[*top as usize].name(0);
        self.tops.order.binary_search_by(|top| of(top).cmp(name))
    }

    /// Returns the node at `path`.
    pub fn find(&self, path: &ZnodePath) -> Option<NodeId> {
        path.names()
            .try_fold(self.root(), |node, name| self.child(node, name))
    }

    /// Returns what the node holds.
    #[inline]
    pub fn content(&self, id: NodeId) -> &T {
        match id.piece {
            OF_ROOT => &self.content,
            _ => &self.piece(id).nodes[id.node as usize].content,
        }
    }

    /// Returns whether `other` is known to have the same nodes, without a look at them.
    pub fn is_copy_of(&self, other: &Tree<T>) -> bool {
        Arc::ptr_eq(&self.tops, &other.tops)
    }

    /// Returns, for each top-level node in its order, the place that it had in the order of `older`; `None` if it is not
    /// known to be the same with everything below it.
    pub fn places_in(&self, older: &Tree<T>) -> Vec<Option<usize>> {
        let mut next = 0;
        let place = |place| {
            let identity = self.tops.identity(place)?;
            let before = match older.tops.identity(next) == Some(identity) {
                true => Some(next),
                false => {
                    let name = self.tops.pieces[self.tops.order[place] as usize].name(0);
                    let namesake = older.top_place(name).ok();
                    namesake.filter(|place| older.tops.identity(*place) == Some(identity))
                }
            };
            next = before.unwrap_or(next) + 1;
            before
        };
        (0..self.tops.order.len()).map(place).collect()
    }

    /// Spells the node's path.
    pub fn path(&self, id: NodeId) -> ZnodePath {
        // Room for most paths, so that the text doesn't grow name by name.
        let mut text = String::with_capacity(128);
        self.spell(id, &mut text);
        ZnodePath::spelled(&text)
    }

    /// Appends the node's path to `text`; that of the root is `/`.
    pub fn spell(&self, id: NodeId, text: &mut String) {
        // Deeper nodes than any real tree has take an allocation.
        let (mut some, mut more) = ([ROOT; 16], Vec::new());
        let (mut at, mut depth) = (id, 0);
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

    /// Returns the number of nodes ever added, the root not counted.
    pub fn len(&self) -> usize {
        self.tops.nodes
    }

    /// Returns whether there is nothing but the root.
    pub fn is_empty(&self) -> bool {
        self.tops.pieces.is_empty()
    }

    /// Returns what the nodes below the root hold, in no order, and maybe what detached ones held.
    pub fn contents(&self) -> impl Iterator<Item = &T> {
        let nodes = self.tops.pieces.iter().flat_map(|piece| &piece.nodes);
        nodes.map(|node| &node.content)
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
