//! The reads that are sent together, with their paths spelled out, so that a lost request can be rebuilt.

use treekeeper_model::{NodeId, Tree};

use super::expected::ExpectedNode;
use crate::exchange::{Found, Stat};

/// A read still to be done.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) node: NodeId,
    pub(super) what: ReadKind,
    pub(super) expected: Option<ExpectedNode>,
    /// The size of the data or of the list, once a stat has told it.
    pub(super) bytes: Option<usize>,
    /// Whether the znode's children were queued when its stat arrived.
    pub(super) has_queued_children: bool,
}

impl Pending {
    /// Returns a read whose size is unknown.
    pub(super) fn new(node: NodeId, what: ReadKind, expected: Option<ExpectedNode>) -> Pending {
        Pending {
            node,
            what,
            expected,
            bytes: None,
            has_queued_children: false,
        }
    }
}

/// The answer to one read of a batch.
#[derive(Debug)]
pub enum Answer {
    /// The bytes of the znode's data, and the stat that has told them.
    Size(usize, Stat),
    Found(Found),
}

/// The kind of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadKind {
    /// Its data, and with `descend` everything below it.
    Data {
        descend: bool,
    },
    /// The data of a znode that may not exist, and everything below it; the index is its guess.
    Guess(usize),
    Children,
}

/// Reads that are sent at the same time.
#[derive(Debug, Default)]
pub struct Batch {
    /// Whether they are one multi-read, which then has only data; otherwise each is a request.
    pub is_one_request: bool,
    /// Whether the stats of its znodes are wanted instead of their data.
    pub wants_sizes: bool,
    /// The expected bytes of all answers.
    pub(super) reply_bytes: usize,
    pending: Vec<Pending>,
    /// The paths, concatenated.
    paths: String,
    /// Where each path ends.
    ends: Vec<usize>,
}

impl Batch {
    /// Adds a read, or returns it if the paths plus `overhead` would exceed `bytes_max`.
    pub(super) fn add<T>(
        &mut self,
        pending: Pending,
        tree: &Tree<T>,
        parent: &mut Parent,
        bytes_max: usize,
        overhead: usize,
    ) -> Result<(), Pending> {
        let end = self.paths.len();
        parent.spell(tree, pending.node, &mut self.paths);
        if self.paths.len() + overhead > bytes_max && !self.is_empty() {
            self.paths.truncate(end);
            return Err(pending);
        }
        self.ends.push(self.paths.len());
        self.pending.push(pending);
        Ok(())
    }

    /// Returns the number of reads.
    pub fn len(&self) -> usize {
        self.pending.len()
    }

    /// Returns whether there are no reads.
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns how many of the reads are of znodes rather than lists of children.
    pub fn znodes(&self) -> usize {
        let nodes = self
            .pending
            .iter()
            .filter(|pending| pending.what != ReadKind::Children);
        nodes.count()
    }

    /// Returns every read with its path.
    pub fn reads(&self) -> impl Iterator<Item = (ReadKind, &str)> {
        let starts = std::iter::once(&0).chain(&self.ends);
        let paths = starts
            .zip(&self.ends)
            .map(|(start, end)| &self.paths[*start..*end]);
        self.pending.iter().map(|pending| pending.what).zip(paths)
    }

    /// Returns the path of a read.
    pub fn path(&self, place: usize) -> &str {
        self.reads().nth(place).map_or("/", |(_, path)| path)
    }

    /// Returns the path of the first read.
    pub fn first_path(&self) -> &str {
        self.path(0)
    }

    /// Makes answers refer to the expected data where both are the same bytes, so that memory has them once.
    pub(super) fn share_data(&self, found: &mut [Answer]) {
        let mut shared = 0;
        let mut others = Vec::new();
        for (pending, found) in self.pending.iter().zip(found) {
            match (found, &pending.expected) {
                (Answer::Found(Found::Data(data, _)), Some(expected))
                    if data == expected.data() && !data.is_null() =>
                {
                    shared += data.len();
                    *data = expected.data().clone();
                }
                (Answer::Found(Found::Data(data, _)), _) if !data.is_empty() => others.push(data),
                _ => {}
            }
        }
        // A few that differ would keep the entire reply in memory.
        if others.iter().map(|data| data.len()).sum::<usize>() < shared {
            others.into_iter().for_each(|data| *data = data.as_slice().into());
        }
    }

    pub(super) fn into_pending(self) -> Vec<Pending> {
        self.pending
    }
}

/// The parent path of the znode spelled last: the next one is most likely its sibling.
#[derive(Default)]
pub(super) struct Parent {
    node: Option<NodeId>,
    path: String,
}

impl Parent {
    /// Appends the path of a znode to `text`.
    fn spell<T>(&mut self, tree: &Tree<T>, node: NodeId, text: &mut String) {
        if node == tree.root() {
            return tree.spell(node, text);
        }
        let parent = tree.parent(node);
        if self.node != Some(parent) {
            self.node = Some(parent);
            self.path.clear();
            if parent != tree.root() {
                tree.spell(parent, &mut self.path);
            }
        }
        text.push_str(&self.path);
        text.push('/');
        text.push_str(tree.name(node));
    }
}
