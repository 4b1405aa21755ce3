//! The stats of expected znodes, requested for all levels of the tree at once.
//!
//! On a slow link, each level would otherwise cost a round trip. The reader still descends from the top, and uses a
//! stat only for a znode that it reaches.

use std::collections::{BTreeMap, VecDeque};

use treekeeper_model::{NodeId, Ownership};

use super::batch::Answer;
use super::expected::ExpectedNode;
use crate::exchange::Found;

/// The maximum number of stats, which are all wasted in a first sync.
const ZNODES_MAX: usize = 2_000;

/// The stats that are requested before the reader reaches their znodes.
#[derive(Debug, Default)]
pub(super) struct Lookahead {
    /// The znodes whose stats have not been requested yet, level by level.
    pub unsent: VecDeque<ExpectedNode>,
    unanswered: usize,
    /// The answers, by the node in the expected tree.
    answers: BTreeMap<NodeId, Answer>,
}

impl Lookahead {
    /// Returns the lookahead for these subtrees and single znodes; it is empty unless it saves a level.
    pub fn new(subtrees: Vec<ExpectedNode>, nodes: Vec<ExpectedNode>, ignored: &Ownership) -> Lookahead {
        let top_level = subtrees.len() + nodes.len();
        let mut next_parent = nodes.len();
        let mut unsent: VecDeque<ExpectedNode> = nodes.into_iter().chain(subtrees).collect();
        while let Some(parent) = unsent.get(next_parent).cloned()
            && unsent.len() < ZNODES_MAX
        {
            let children = parent.children().map(|(_, child)| child);
            let read = children.filter(|child| !ignored.has_ignores() || !ignored.ignores(&child.path()));
            unsent.extend(read.take(ZNODES_MAX - unsent.len()));
            next_parent += 1;
        }

        if unsent.len() == top_level {
            return Lookahead::default();
        }
        Lookahead {
            unanswered: unsent.len(),
            unsent,
            answers: BTreeMap::new(),
        }
    }

    /// Returns whether a stat is still to be requested or answered.
    pub fn is_running(&self) -> bool {
        self.unanswered > 0
    }

    /// Records an answer. A refusal is dropped, since the reader may never reach that znode.
    pub fn record(&mut self, node: NodeId, answer: Answer) {
        self.unanswered -= 1;
        if matches!(answer, Answer::Size(..) | Answer::Found(Found::Absent)) {
            self.answers.insert(node, answer);
        }
    }

    /// Takes the answer for a znode. Each is used once, so a listing that contradicts it leads to a new request.
    pub fn take(&mut self, node: &ExpectedNode) -> Option<Answer> {
        self.answers.remove(&node.id())
    }
}
