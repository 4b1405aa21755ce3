//! Reading subtrees as fast as a server lets us: many reads per request, a few requests in flight.
//!
//! The result is not a snapshot: a znode that disappears while we read is left out, and one that changes
//! afterwards is caught by the data version in every write. No `sync` is sent: it hung on 3.8.0
//! (ZOOKEEPER-4537); taking the lock on the same session is the barrier.

mod batch;
mod expected;
pub(super) mod guesses;

use std::collections::VecDeque;
use std::time::Duration;

pub use batch::{Batch, What};
pub use expected::Expected;

use self::batch::{Parent, Pending};
use self::expected::ExpectedNode;
use self::guesses::{Guesses, Verdict};
use super::{Fault, Found, Stat};
use crate::model::{DataVersion, LiveNode, LiveTree, NodeId, Ownership, SharedBytes, ZnodePath, Zxid};
use crate::operation::{OpFault, Scope};
use smart_default::SmartDefault;

/// How many reads a request holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadMethod {
    /// Many reads per request, falling back to single reads if the server does not support that (before 3.6).
    Batched,
    /// Single reads, as on old servers.
    Single,
}

/// Limits of requests and of what is in flight.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault)]
pub struct ReadLimits {
    /// Reads per request: more gain nothing, fewer cost (docs/internals/performance.md).
    #[default(1_000)]
    pub batch_reads_max: usize,
    /// Requests in flight to a nearby server, so that it has work while a reply is decoded.
    #[default(4)]
    pub batches_in_flight_max: usize,
    /// Requests in flight to a distant server, where latency dominates.
    #[default(8)]
    pub far_batches_in_flight_max: usize,
    /// Single reads in flight on old servers.
    #[default(64)]
    pub singles_in_flight_max: usize,
    /// Bytes that the chroot adds to each path.
    pub chroot_bytes: usize,
}

/// A server is distant if no answer came faster than this.
const FAR: Duration = Duration::from_millis(4);
/// Bytes of a read in a request, without its path.
const READ_BYTES: usize = 14;
/// Bytes of paths in one request; a server drops the connection at 1,048,575 bytes.
const REQUEST_BYTES_MAX: usize = 512 * 1024;
/// Target size of a reply in bytes, estimated from the mean size of earlier answers.
const REPLY_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Minimum reads per batch, however large the replies are.
const BATCH_READS_MIN: usize = 8;
/// Bytes of an answer without its data.
const ANSWER_BYTES: usize = 90;
/// Assumed bytes of an answer before there is one.
const ANSWER_BYTES_AT_FIRST: usize = 256;

/// A znode that has children.
#[derive(Debug)]
struct Below {
    node: NodeId,
    /// Their number, and the transaction that last changed the list; `None` if a guess was wrong.
    children: Option<(usize, i64)>,
    expected: Option<ExpectedNode>,
}

/// Reads what a scope names; the caller sends the batches and hands in the answers, in any order.
#[derive(Debug)]
pub struct TreeReader {
    method: ReadMethod,
    limits: ReadLimits,
    tree: LiveTree,
    pending: VecDeque<Pending>,
    /// Znodes with unknown children; requested last, since expected children may still be coming. Depth first:
    /// neighbours in the tree are neighbours in memory, here and in the server.
    parents: Vec<Below>,
    guesses: Guesses,
    /// Mean bytes of an answer so far, to size the next batch.
    answer_bytes: usize,
    /// The fastest answer to a batch.
    soonest: Option<Duration>,
    /// Whether znodes that may not be read stay in the tree unread, instead of ending the reading.
    goes_past_denials: bool,
    ignored: Ownership,
}

impl TreeReader {
    /// Returns a reader that reads what `scope` names into `tree`, which holds none of it yet.
    pub fn new(tree: LiveTree, scope: &Scope, method: ReadMethod, limits: ReadLimits) -> TreeReader {
        let mut reader = TreeReader {
            method,
            limits,
            tree,
            pending: VecDeque::new(),
            parents: Vec::new(),
            guesses: Guesses::default(),
            answer_bytes: ANSWER_BYTES_AT_FIRST,
            soonest: None,
            goes_past_denials: false,
            ignored: scope.ignored.clone(),
        };
        for (paths, descend) in [(&scope.subtrees, true), (&scope.nodes, false)] {
            for path in paths
                .iter()
                .filter(|path| !descend || !scope.ignored.ignores(path))
            {
                reader.begin(path, descend);
            }
        }
        reader
    }

    /// Makes the reader leave znodes that may not be read in the tree unread.
    pub fn past_denials(self) -> TreeReader {
        TreeReader {
            goes_past_denials: true,
            ..self
        }
    }

    /// Queues one subtree or znode; its ancestors are in the tree unread.
    fn begin(&mut self, path: &ZnodePath, descend: bool) {
        let mut at = self.tree.root();
        for name in path.names() {
            at = match self.tree.child(at, name) {
                Some(child) => child,
                None => self.tree.add(at, name, LiveNode::unread()),
            };
        }
        self.pending.push_back(Pending {
            node: at,
            what: What::Data { descend },
            expected: None,
        });
    }

    /// Returns the next request to send now, if any, while `in_flight` others have no answer yet.
    ///
    /// Correct `expected` children save requests. When nothing is in flight and there is no next request,
    /// everything has been read.
    pub fn next(&mut self, in_flight: usize, expected: &Expected) -> Option<Batch> {
        if !self.has_batch(in_flight) {
            return None;
        }
        Some(match self.method {
            ReadMethod::Batched => self.fill(self.batch_reads(), expected),
            ReadMethod::Single => self.fill(1, expected),
        })
    }

    /// Returns what was read, once everything has been.
    pub fn finish(self) -> LiveTree {
        debug_assert!(
            self.pending.is_empty() && self.parents.is_empty(),
            "nothing is left to be read"
        );
        debug_assert!(self.guesses.are_decided(), "every guess was proved or refuted");
        self.tree
    }

    /// Returns whether to send another batch; a partial batch waits for more reads unless nothing is in
    /// flight.
    fn has_batch(&self, in_flight: usize) -> bool {
        let waiting = self.pending.len() + self.parents.len();
        match (self.method, in_flight) {
            (_, 0) => waiting > 0,
            (ReadMethod::Single, some) => waiting > 0 && some < self.limits.singles_in_flight_max,
            (ReadMethod::Batched, some) => some < self.in_flight_max() && waiting >= self.batch_reads(),
        }
    }

    fn in_flight_max(&self) -> usize {
        match self.soonest {
            Some(soonest) if soonest > FAR => self.limits.far_batches_in_flight_max,
            _ => self.limits.batches_in_flight_max,
        }
    }

    fn batch_reads(&self) -> usize {
        let most = self.limits.batch_reads_max;
        (REPLY_BYTES_MAX / self.answer_bytes.max(1)).clamp(BATCH_READS_MIN.min(most), most)
    }

    /// Takes the next read from the queues.
    fn next_read(&mut self, expected: &Expected) -> Option<Pending> {
        loop {
            if let Some(mut pending) = self.pending.pop_front() {
                pending.expected = pending
                    .expected
                    .or_else(|| expected.find(&self.tree, pending.node));
                return Some(pending);
            }
            let Below {
                node,
                children,
                expected: known,
            } = self.parents.pop()?;
            let known = known.or_else(|| expected.find(&self.tree, node));
            match (children, known) {
                (Some((children, pzxid)), Some(known))
                    if children == known.count() && !self.ignores_any(node, &known) =>
                {
                    self.guess(node, pzxid, &known);
                }
                (_, expected) => {
                    let what = What::Children;
                    return Some(Pending { node, what, expected });
                }
            }
        }
    }

    fn fill(&mut self, reads: usize, expected: &Expected) -> Batch {
        let room = reads.min(self.pending.len() + self.parents.len());
        let mut batch = Batch::with_capacity(room);
        let mut parent = Parent::default();
        while batch.len() < reads {
            let Some(pending) = self.next_read(expected) else {
                break;
            };
            let overhead = (batch.len() + 1) * (self.limits.chroot_bytes + READ_BYTES);
            if let Err(pending) = batch.add(pending, &self.tree, &mut parent, REQUEST_BYTES_MAX, overhead) {
                self.pending.push_front(pending);
                break;
            }
        }
        batch
    }

    /// Takes a batch back and switches to single reads: the server does not support many reads per request.
    pub fn unsupported(&mut self, batch: Batch) {
        self.method = ReadMethod::Single;
        for pending in batch.into_pending().into_iter().rev() {
            self.pending.push_front(pending);
        }
    }

    /// Takes the answers to a batch, in its order, `took` after it was sent.
    ///
    /// # Errors
    /// Something the server refuses, or an answer that does not match.
    pub fn take(&mut self, batch: Batch, mut found: Vec<Found>, took: Duration) -> Result<(), Fault> {
        if found.len() != batch.len() {
            return Err(Fault::Unexpected {
                action: "reading",
                path: batch.first_path().to_owned(),
                reason: format!("{} answers to {} questions", found.len(), batch.len()),
            });
        }
        self.soonest = Some(self.soonest.map_or(took, |soonest| soonest.min(took)));
        for (place, found) in found.iter().enumerate() {
            if let Found::Refused(cause) = found
                && !(self.goes_past_denials && *cause == OpFault::NoAuth)
            {
                return Err(Fault::refused("reading", batch.path(place), cause.clone()));
            }
        }
        batch.share_data(&mut found);
        for (pending, found) in batch.into_pending().into_iter().zip(found) {
            self.put(pending, found);
        }
        Ok(())
    }

    /// Puts what was found into the tree and queues the reads that follow from it.
    fn put(&mut self, pending: Pending, found: Found) {
        let Pending { node, what, expected } = pending;
        let czxid = match &found {
            Found::Data(_, stat) => Some(stat.czxid),
            Found::Children(_) | Found::Absent | Found::Refused(_) => None,
        };
        match found {
            Found::Refused(_) => {}
            Found::Absent => {
                if node != self.tree.root() {
                    self.tree.detach(node);
                }
            }
            Found::Data(data, stat) => {
                self.answer_bytes = (self.answer_bytes * 15 + data.len() + ANSWER_BYTES) / 16;
                self.set(node, data, &stat);
                if stat.children > 0 && what != (What::Data { descend: false }) {
                    self.parents.push(Below {
                        node,
                        children: Some((stat.children, stat.pzxid)),
                        expected,
                    });
                }
            }
            Found::Children(names) => self.list(node, names, expected.as_ref()),
        }
        if let What::Guess(guessed) = what
            && self.guesses.answer(guessed, czxid) == Verdict::Wrong
        {
            self.parents.push(Below {
                node: self.tree.parent(node),
                children: None,
                expected: None,
            });
        }
    }

    fn set(&mut self, node: NodeId, data: SharedBytes, stat: &Stat) {
        *self.tree.content_mut(node) = LiveNode {
            data,
            version: DataVersion(stat.version),
            acl_version: stat.acl_version,
            czxid: Zxid(stat.czxid),
            mzxid: Zxid(stat.mzxid),
            mtime_ms: stat.mtime_ms,
            ephemeral_owner: (stat.ephemeral_owner != 0).then_some(stat.ephemeral_owner),
        };
    }

    /// Queues the expected children of a znode; their number matches.
    fn guess(&mut self, node: NodeId, pzxid: i64, expected: &ExpectedNode) {
        let guessed = self.guesses.add(expected.count(), pzxid);
        for (name, expected) in expected.children() {
            let node = self.tree.add(node, name, LiveNode::unread());
            self.pending.push_back(Pending {
                node,
                what: What::Guess(guessed),
                expected: Some(expected),
            });
        }
    }

    /// Returns whether one of the expected children is ignored: only a listing shows that it exists without reading it.
    fn ignores_any(&self, node: NodeId, expected: &ExpectedNode) -> bool {
        self.ignored.has_ignores() && {
            let parent = self.ignored.at(&self.tree.path(node));
            expected
                .children()
                .any(|(name, _)| parent.child(name).is_ignored())
        }
    }

    /// Makes these the children of a znode and queues those not read yet.
    fn list(&mut self, node: NodeId, mut names: Vec<String>, expected: Option<&ExpectedNode>) {
        names.sort_unstable();
        debug_assert!(
            names.windows(2).all(|pair| pair[0] < pair[1]),
            "siblings have different names"
        );
        // A wrong guess left some children: those that exist stay.
        for guessed in self.tree.children(node).collect::<Vec<_>>() {
            let name = self.tree.name(guessed);
            if names.binary_search_by(|listed| (**listed).cmp(name)).is_err() {
                self.tree.detach(guessed);
            }
        }
        let parent = self
            .ignored
            .has_ignores()
            .then(|| self.ignored.at(&self.tree.path(node)));
        for name in names {
            if self.tree.child(node, &name).is_some() {
                continue;
            }
            let expected = expected.and_then(|expected| expected.child(&name));
            let is_ignored = parent.as_ref().is_some_and(|it| it.child(&name).is_ignored());
            let child = self.tree.add(node, name, LiveNode::unread());
            if is_ignored {
                continue;
            }
            self.pending.push_back(Pending {
                node: child,
                what: What::Data { descend: true },
                expected,
            });
        }
    }
}

#[cfg(test)]
mod tests;
