//! The expected contents of the live tree, known from the files before it is read. Guessed children need not be listed,
//! and data that match are kept in memory once.
//!
//! Nothing here is trusted: a guess counts only if the server's answers prove it (`guesses`).

use treekeeper_model::{DesiredNode, LiveTree, NodeId, SharedBytes, Tree, ZnodePath};

/// The desired tree, once the files are read.
#[derive(Debug, Default)]
pub struct Expected(Option<ExpectedNode>);

impl Expected {
    /// Expects exactly this tree.
    pub fn of(tree: &Tree<DesiredNode>) -> Expected {
        Expected(Some(ExpectedNode {
            tree: tree.clone(),
            node: tree.root(),
        }))
    }

    /// Returns the expected node for a znode of `tree`.
    pub(super) fn find(&self, tree: &LiveTree, node: NodeId) -> Option<ExpectedNode> {
        let start = self.0.as_ref()?;
        let mut names = Vec::new();
        let mut at = node;
        while at != tree.root() {
            names.push(tree.name(at));
            at = tree.parent(at);
        }
        let mut names = names.iter().rev();
        let node = names.try_fold(start.node, |node, name| start.tree.child(node, name))?;
        Some(start.at(node))
    }
}

/// The expected data and descendants of a znode.
#[derive(Clone, Debug)]
pub(super) struct ExpectedNode {
    tree: Tree<DesiredNode>,
    node: NodeId,
}

impl ExpectedNode {
    /// Returns the tree that contains the node.
    pub(super) fn tree(&self) -> &Tree<DesiredNode> {
        &self.tree
    }

    /// Returns the node's id in that tree.
    pub(super) fn id(&self) -> NodeId {
        self.node
    }

    /// Returns the znode's path.
    pub(super) fn path(&self) -> ZnodePath {
        self.tree.path(self.node)
    }

    /// Returns the expected data.
    pub(super) fn data(&self) -> &SharedBytes {
        &self.tree.content(self.node).data
    }

    /// Returns the expected child with this name.
    pub(super) fn child(&self, name: &str) -> Option<ExpectedNode> {
        Some(self.at(self.tree.child(self.node, name)?))
    }

    /// Returns the number of expected children.
    pub(super) fn count(&self) -> usize {
        self.tree.children(self.node).len()
    }

    /// Returns the expected children with their names, sorted.
    pub(super) fn children(&self) -> impl Iterator<Item = (&str, ExpectedNode)> {
        let children = self.tree.children(self.node);
        children.map(|child| (self.tree.name(child), self.at(child)))
    }

    fn at(&self, node: NodeId) -> ExpectedNode {
        let tree = self.tree.clone();
        ExpectedNode { tree, node }
    }
}
