//! What a tree most likely holds, known from the files before it is read: guessed children need not be
//! listed, and data that are as expected are kept once.
//!
//! Nothing here is trusted: a guess counts only if the server's answers prove it (`guesses`).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::model::{DesiredNode, LiveTree, NodeId, SharedBytes, Tree};

/// The nodes of the files read so far.
#[derive(Debug, Default)]
pub struct Expected {
    /// The root of the complete tree, once it is known.
    root: Option<ExpectedNode>,
    tops: BTreeMap<Box<str>, ExpectedNode>,
}

impl Expected {
    /// Returns that exactly this tree is expected, at no cost.
    pub fn of(tree: &Tree<DesiredNode>) -> Expected {
        Expected {
            root: Some(ExpectedNode::root(tree)),
            tops: BTreeMap::new(),
        }
    }

    /// Adds a part of the tree, unless all of it is known.
    pub fn add(&mut self, part: &Tree<DesiredNode>) {
        if self.root.is_none() {
            let root = ExpectedNode::root(part);
            self.tops
                .extend(root.children().map(|(name, top)| (name.into(), top)));
        }
    }

    /// Forgets everything.
    pub fn clear(&mut self) {
        *self = Expected::default();
    }

    /// Returns what is expected at a znode of `tree`.
    pub(super) fn find(&self, tree: &LiveTree, node: NodeId) -> Option<ExpectedNode> {
        if self.root.is_none() && self.tops.is_empty() {
            return None;
        }
        let mut names = Vec::new();
        let mut at = node;
        while at != tree.root() {
            names.push(tree.name(at));
            at = tree.parent(at);
        }
        let start = self.root.as_ref().or_else(|| self.tops.get(names.pop()?))?;
        let mut names = names.iter().rev();
        let node = names.try_fold(start.node, |node, name| start.tree.child(node, name))?;
        Some(start.at(node))
    }
}

/// What is expected at a znode and below.
#[derive(Clone, Debug)]
pub(super) struct ExpectedNode {
    tree: Arc<Tree<DesiredNode>>,
    node: NodeId,
}

impl ExpectedNode {
    fn root(tree: &Tree<DesiredNode>) -> ExpectedNode {
        ExpectedNode {
            tree: Arc::new(tree.clone()),
            node: tree.root(),
        }
    }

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
        let tree = Arc::clone(&self.tree);
        ExpectedNode { tree, node }
    }
}
