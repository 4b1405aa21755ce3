//! What a tree most likely holds, known from the files before it is read: guessed children need not be
//! listed, and data that are as expected are kept once.
//!
//! Nothing here is trusted: a guess counts only if the server's answers prove it (`guesses`).

use crate::model::{DesiredNode, LiveTree, NodeId, SharedBytes, Tree};

/// The nodes of the files, once they are read.
#[derive(Debug, Default)]
pub struct Expected(Option<ExpectedNode>);

impl Expected {
    /// Returns that exactly this tree is expected.
    pub fn of(tree: &Tree<DesiredNode>) -> Expected {
        let (tree, node) = (tree.clone(), tree.root());
        Expected(Some(ExpectedNode { tree, node }))
    }

    /// Returns what is expected at a znode of `tree`.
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

/// What is expected at a znode and below.
#[derive(Clone, Debug)]
pub(super) struct ExpectedNode {
    tree: Tree<DesiredNode>,
    node: NodeId,
}

impl ExpectedNode {
    /// Returns the expected data.
    pub(super) fn data(&self) -> &SharedBytes {
        &self.tree.content(self.node).data
    }

    /// Returns what is expected at a child.
    pub(super) fn child(&self, name: &str) -> Option<ExpectedNode> {
        Some(self.at(self.tree.child(self.node, name)?))
    }

    /// Returns the number of expected children.
    pub(super) fn count(&self) -> usize {
        self.tree.children(self.node).len()
    }

    /// Returns the names of the expected children, sorted, with what is expected there.
    pub(super) fn children(&self) -> impl Iterator<Item = (&str, ExpectedNode)> {
        let children = self.tree.children(self.node);
        children.map(|child| (self.tree.name(child), self.at(child)))
    }

    fn at(&self, node: NodeId) -> ExpectedNode {
        let tree = self.tree.clone();
        ExpectedNode { tree, node }
    }
}
