//! A reader of subtrees that bounds the bytes of the replies in flight.
//!
//! A server builds a whole reply in memory, and any znode can hold a megabyte. So the reader has only a
//! small window of znodes in flight. Where that is slow or unsafe, it first asks for stats, and then reads by sizes.
//!
//! The result is not a snapshot: a znode that disappears while we read is left out, and one that changes
//! afterwards is caught by the data version in every write. No `sync` is sent: it hung on 3.8.0
//! (ZOOKEEPER-4537); taking the lock on the same session is the barrier.

mod batch;
mod expected;
pub(super) mod guesses;
mod lookahead;
mod window;

use std::collections::VecDeque;
use std::time::Duration;

pub use batch::{Answer, Batch, ReadKind};
pub use expected::Expected;
pub use window::SLOW_ROUND_TRIP;

use smart_default::SmartDefault;
use treekeeper_model::{DataVersion, LiveNode, LiveTree, NodeId, Ownership, SharedBytes, ZnodePath, Zxid};
use treekeeper_plan::JUTE_MAXBUFFER;

use self::batch::{Parent, Pending};
use self::expected::ExpectedNode;
use self::guesses::{GuessState, Guesses};
use self::lookahead::Lookahead;
use self::window::Window;
use super::{Fault, Found, Stat};
use crate::operation::{OpFault, Scope};

/// How many reads a request holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadMethod {
    /// Many reads per request, until the server does not support that (before 3.6) or the connection is lost.
    Batched,
    /// Single reads, as on old servers.
    Single,
}

/// The limits on the size of requests and on the requests in flight.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault)]
pub struct ReadLimits {
    /// Reads per batch. Larger batches are no faster, and smaller ones are slower.
    #[default(500)]
    pub batch_reads_max: usize,
    /// Batches in flight, so that the server has work while a reply is decoded.
    #[default(4)]
    pub batches_in_flight_max: usize,
    /// Bytes that the chroot adds to each path.
    pub chroot_bytes: usize,
    /// The server's `jute.maxbuffer`, which no znode exceeds.
    #[default(JUTE_MAXBUFFER)]
    pub znode_bytes_max: usize,
    /// Whether that limit is only assumed, so that it bounds just the znodes that a commit defines.
    pub is_limit_assumed: bool,
}

impl ReadLimits {
    /// Returns the bytes of a request besides its paths, with one more read than `batch`.
    fn overhead(&self, batch: &Batch) -> usize {
        (batch.len() + 1) * (self.chroot_bytes + READ_BYTES)
    }
}

/// Bytes of a read in a request, without its path.
const READ_BYTES: usize = 14;
/// Bytes of paths in one request; a server drops the connection at 1,048,575 bytes.
const REQUEST_BYTES_MAX: usize = 512 * 1024;
/// Bytes of the replies in flight if their sizes are known; only a batch that is sent alone can have more.
const IN_FLIGHT_BYTES_MAX: usize = 4 << 20;
/// Bytes of the replies to one batch, unless it is a single read.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// Reads in flight on a slow link, in full batches. Their bytes have the usual bound.
const SLOW_LINK_BATCHES_MAX: usize = 20;
/// Bytes of an answer without its data.
const ANSWER_BYTES: usize = 90;
/// Up to this many znodes are not worth a multi-read, on which a server before 3.6 closes the connection.
const SINGLE_READS_MAX: usize = 4;
/// Assumed bytes of a child's name, and of a list at least. No stat has the true size, so lists are never read together.
const NAME_BYTES: usize = 128;
const LIST_BYTES_MIN: usize = 8 << 10;

/// A znode whose children have not been listed yet.
#[derive(Debug)]
struct UnlistedParent {
    node: NodeId,
    /// Their number, and the transaction that last changed the list; `None` if a guess was wrong.
    children: Option<(usize, i64)>,
    expected: Option<ExpectedNode>,
}

/// A reader of the znodes in a scope; the caller sends the batches and passes in the answers, in any order.
#[derive(Debug)]
pub struct TreeReader {
    method: ReadMethod,
    limits: ReadLimits,
    tree: LiveTree,
    window: Window,
    /// Reads whose sizes are unknown, and lists.
    pending: VecDeque<Pending>,
    /// Lists that were taken out of a multi-read.
    lists: Vec<Pending>,
    /// Reads of data that nothing bounds, whose stats must come first.
    unbounded: VecDeque<Pending>,
    /// Reads of data whose sizes are known.
    sized: VecDeque<Pending>,
    /// Znodes with unknown children; requested last, since expected children may still be coming. Depth first:
    /// neighbours in the tree are neighbours in memory, here and in the server.
    parents: Vec<UnlistedParent>,
    guesses: Guesses,
    /// `None` before the first request.
    lookahead: Option<Lookahead>,
    /// Znodes whose listing was denied, or whose data was denied after their stats had led to their children.
    denied_parents: Vec<NodeId>,
    /// The expected bytes of the replies that have not come.
    in_flight_bytes: usize,
    in_flight_reads: usize,
    /// Whether a window was sent as a multi-read.
    has_read_together: bool,
    /// Whether znodes that may not be read stay in the tree unread, instead of ending the reading.
    goes_past_denials: bool,
    ignored: Ownership,
}

impl TreeReader {
    /// Returns a reader that reads `scope` into `tree`, which holds none of it yet.
    pub fn new(tree: LiveTree, scope: &Scope, method: ReadMethod, limits: ReadLimits) -> TreeReader {
        let mut reader = TreeReader {
            method,
            window: Window::new(limits.znode_bytes_max),
            lists: Vec::new(),
            limits,
            tree,
            pending: VecDeque::new(),
            parents: Vec::new(),
            guesses: Guesses::default(),
            lookahead: None,
            denied_parents: Vec::new(),
            unbounded: VecDeque::new(),
            sized: VecDeque::new(),
            in_flight_bytes: 0,
            in_flight_reads: 0,
            has_read_together: false,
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
            at = self.tree.child_or(at, name, LiveNode::unread());
        }
        self.pending
            .push_back(Pending::new(at, ReadKind::Data { descend }, None));
    }

    /// Returns the next request to send now, if any, while `in_flight` others have no answer yet.
    ///
    /// Correct `expected` children save requests. When nothing is in flight and there is no next request,
    /// everything has been read.
    pub fn next(&mut self, in_flight: usize, expected: &Expected) -> Option<Batch> {
        if self.lookahead.is_none() {
            self.lookahead = Some(self.new_lookahead(expected));
        }

        let mut batch = Batch::default();
        let is_counted =
            self.method == ReadMethod::Batched && self.window.is_usable() && self.sized.is_empty();
        if self.is_looking_ahead() {
            if !self.has_room(in_flight) {
                return None;
            }
            batch = self.fill_lookahead();
        } else {
            if is_counted {
                batch = self.fill_counted(in_flight, expected)?;
            }
            if batch.is_empty() && self.has_room(in_flight) {
                batch = self.fill_by_size(in_flight, expected);
            }
        }
        self.in_flight_bytes += batch.reply_bytes;
        self.in_flight_reads += batch.len();
        (!batch.is_empty()).then_some(batch)
    }

    /// Returns whether another batch whose size is known may be sent.
    fn has_room(&self, in_flight: usize) -> bool {
        let has_bytes = self.in_flight_bytes + BATCH_BYTES_MAX <= IN_FLIGHT_BYTES_MAX;
        let has_requests = if self.window.is_link_slow() {
            self.in_flight_reads < SLOW_LINK_BATCHES_MAX * self.limits.batch_reads_max
        } else {
            in_flight < self.limits.batches_in_flight_max
        };
        in_flight == 0 || (has_bytes && has_requests)
    }

    fn new_lookahead(&self, expected: &Expected) -> Lookahead {
        if !self.window.is_link_slow() {
            return Lookahead::default();
        }
        let queued = |descend: bool| {
            let reads = self
                .pending
                .iter()
                .filter(|it| it.what == ReadKind::Data { descend });
            reads
                .filter_map(|it| expected.find(&self.tree, it.node))
                .collect()
        };
        Lookahead::new(queued(true), queued(false), &self.ignored)
    }

    /// Returns whether the lookahead is unfinished. No other request is sent meanwhile.
    fn is_looking_ahead(&self) -> bool {
        self.lookahead.as_ref().is_some_and(Lookahead::is_running)
    }

    /// Records how long the answer to a batch took, by which the reader chooses its method.
    pub fn measure(&mut self, round_trip: Duration) {
        self.window.measure(round_trip);
    }

    /// Returns the tree, once all reads are done.
    pub fn finish(mut self) -> LiveTree {
        debug_assert!(
            self.pending.is_empty()
                && self.sized.is_empty()
                && self.unbounded.is_empty()
                && self.lists.is_empty()
                && self.parents.is_empty(),
            "nothing is left to be read"
        );
        debug_assert!(self.guesses.are_decided(), "every guess was proved or refuted");

        // Older servers show the stat of a denied znode. It has no children in the tree, however it was read.
        for parent in self.denied_parents {
            // If the ACL changed between two reads, the data alone would pass for a znode without children.
            *self.tree.content_mut(parent) = LiveNode::unread();
            for child in self.tree.children(parent).collect::<Vec<_>>() {
                self.tree.detach(child);
            }
        }
        self.tree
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
            let UnlistedParent {
                node,
                children,
                expected: known,
            } = self.parents.pop()?;
            let known = known.or_else(|| expected.find(&self.tree, node));
            // If the znode has as many children as in the desired tree (`expected`), guess that the names are
            // the same too, which saves the listing. `put` verifies the guess.
            match (children, known) {
                (Some((children, pzxid)), Some(known))
                    if children == known.count() && !self.ignores_any(node, &known) =>
                {
                    self.guess(node, pzxid, &known);
                }
                (_, expected) => {
                    let bytes =
                        children.map(|(count, _)| LIST_BYTES_MIN.max(count.saturating_mul(NAME_BYTES)));
                    return Some(Pending {
                        bytes,
                        ..Pending::new(node, ReadKind::Children, expected)
                    });
                }
            }
        }
    }

    /// Returns whether the stated limit or a commit bounds the data of a read.
    fn is_bounded(&self, pending: &Pending) -> bool {
        let expected = pending.expected.as_ref();
        !self.limits.is_limit_assumed
            || expected.is_some_and(|node| node.data().len() <= self.limits.znode_bytes_max)
    }

    /// Returns half a window of reads, so that the server has work while a reply is decoded, or else a batch of lists.
    fn fill_counted(&mut self, in_flight: usize, expected: &Expected) -> Option<Batch> {
        let ReadLimits {
            znode_bytes_max,
            batch_reads_max,
            batches_in_flight_max,
            ..
        } = self.limits;
        let znodes = (self.window.znodes / 2)
            .max(SINGLE_READS_MAX)
            .min(self.window.znodes)
            .min(batch_reads_max);
        // The sizes are unknown, so every znode counts as the largest possible one.
        let has_room = self.in_flight_bytes <= (self.window.znodes - znodes) * znode_bytes_max;
        if !has_room || in_flight >= batches_in_flight_max {
            return None;
        }

        let mut batch = Batch::default();
        let mut parent = Parent::default();
        while batch.len() < znodes
            && self.unbounded.len() < batch_reads_max
            && let Some(pending) = self.next_read(expected)
        {
            if pending.what == ReadKind::Children {
                self.lists.push(pending);
            } else if !self.is_bounded(&pending) {
                self.unbounded.push_back(pending);
            } else if let Err(pending) = self.add(&mut batch, pending, 0, &mut parent) {
                self.pending.push_front(pending);
                break;
            }
        }
        if !batch.is_empty() {
            // A server caches its replies to single reads, which doubles the memory that large znodes take there.
            self.has_read_together |= batch.len() > SINGLE_READS_MAX;
            batch.is_one_request = self.has_read_together;
            batch.reply_bytes = batch.len() * znode_bytes_max;
            return Some(batch);
        }

        // No reads of data are queued, so send the listings of children that were set aside.
        while let Some(pending) = self.lists.pop() {
            let bytes = pending.bytes.unwrap_or(znode_bytes_max);
            if let Err(pending) = self.add(&mut batch, pending, bytes, &mut parent) {
                self.lists.push(pending);
                break;
            }
        }
        Some(batch)
    }

    /// Returns the next batch of the lookahead. Its reads name the nodes of the expected tree.
    fn fill_lookahead(&mut self) -> Batch {
        let mut batch = Batch::default();
        batch.wants_sizes = true;
        let mut parent = Parent::default();
        while batch.len() < self.limits.batch_reads_max
            && let Some(lookahead) = &mut self.lookahead
            && let Some(node) = lookahead.unsent.front()
        {
            let stat = Pending::new(node.id(), ReadKind::Data { descend: false }, None);
            let overhead = self.limits.overhead(&batch);
            if batch
                .add(stat, node.tree(), &mut parent, REQUEST_BYTES_MAX, overhead)
                .is_err()
            {
                break;
            }
            batch.reply_bytes += ANSWER_BYTES;
            lookahead.unsent.pop_front();
        }
        batch
    }

    /// Returns a batch of reads whose sizes are known, or else of stats and lists.
    fn fill_by_size(&mut self, in_flight: usize, expected: &Expected) -> Batch {
        self.pending.extend(self.lists.drain(..));
        if self.sized.is_empty() {
            let batch = self.fill_unsized(in_flight, expected);
            if !batch.is_empty() {
                return batch;
            }
        }
        // The lookahead may just have supplied sizes.
        self.fill_sized()
    }

    /// Returns a batch of stats and lists. A few last znodes are read at once instead, which saves a round trip.
    fn fill_unsized(&mut self, in_flight: usize, expected: &Expected) -> Batch {
        let mut batch = Batch::default();
        let mut parent = Parent::default();
        let mut unbounded = 0;
        while batch.len() < self.limits.batch_reads_max
            && let Some(pending) = self.unbounded.pop_front().or_else(|| self.next_read(expected))
        {
            if let Some(answer) = self.answer_ahead(&pending) {
                self.put_answer(pending, answer);
                continue;
            }
            unbounded += usize::from(pending.what != ReadKind::Children && !self.is_bounded(&pending));
            let bytes = match pending.what {
                ReadKind::Children => pending.bytes.unwrap_or(self.limits.znode_bytes_max),
                ReadKind::Data { .. } | ReadKind::Guess(_) => ANSWER_BYTES,
            };
            if let Err(pending) = self.add(&mut batch, pending, bytes, &mut parent) {
                self.pending.push_front(pending);
                break;
            }
        }
        batch.wants_sizes = in_flight > 0
            || unbounded > 1
            || self.window.has_oversized_znode
            || batch.len() * self.limits.znode_bytes_max > IN_FLIGHT_BYTES_MAX;
        if !batch.wants_sizes {
            batch.reply_bytes += batch.znodes() * self.limits.znode_bytes_max;
        }
        batch
    }

    /// Returns the stat of a znode to read, if the lookahead has it.
    fn answer_ahead(&mut self, pending: &Pending) -> Option<Answer> {
        if pending.what == ReadKind::Children {
            return None;
        }
        self.lookahead.as_mut()?.take(pending.expected.as_ref()?)
    }

    fn fill_sized(&mut self) -> Batch {
        let mut batch = Batch::default();
        batch.is_one_request = self.method == ReadMethod::Batched;
        let mut parent = Parent::default();
        while batch.len() < self.limits.batch_reads_max
            && let Some(pending) = self.sized.pop_front()
        {
            let bytes = pending.bytes.unwrap_or(self.limits.znode_bytes_max) + ANSWER_BYTES;
            if let Err(pending) = self.add(&mut batch, pending, bytes, &mut parent) {
                self.sized.push_front(pending);
                break;
            }
        }
        batch
    }

    /// Adds a read with the bytes of its answer, or returns it if the request or the replies would be too large.
    fn add(
        &self,
        batch: &mut Batch,
        pending: Pending,
        bytes: usize,
        parent: &mut Parent,
    ) -> Result<(), Pending> {
        if !batch.is_empty() && batch.reply_bytes + bytes > BATCH_BYTES_MAX {
            return Err(pending);
        }
        let overhead = self.limits.overhead(batch);
        batch.add(pending, &self.tree, parent, REQUEST_BYTES_MAX, overhead)?;
        batch.reply_bytes += bytes;
        Ok(())
    }

    /// Takes back a multi-read that the server does not support or did not answer, and sends no other.
    pub fn read_singly(&mut self, batch: Batch) {
        self.method = ReadMethod::Single;
        self.in_flight_bytes -= batch.reply_bytes;
        self.in_flight_reads -= batch.len();
        for pending in batch.into_pending() {
            match pending.bytes {
                Some(_) => self.sized.push_back(pending),
                None => self.pending.push_back(pending),
            }
        }
    }

    /// Takes the answers to a batch, in its order. Data are accepted in place of a size.
    ///
    /// # Errors
    /// Fails if the server refuses a read, or an answer does not match its request.
    pub fn take(&mut self, batch: Batch, mut found: Vec<Answer>) -> Result<(), Fault> {
        if found.len() != batch.len() {
            return Err(Fault::Unexpected {
                action: "reading",
                path: batch.first_path().to_owned(),
                reason: format!("{} answers to {} questions", found.len(), batch.len()),
            });
        }

        self.in_flight_bytes -= batch.reply_bytes;
        self.in_flight_reads -= batch.len();
        if let Some(lookahead) = self.lookahead.as_mut().filter(|it| it.is_running()) {
            for (pending, answer) in batch.into_pending().into_iter().zip(found) {
                lookahead.record(pending.node, answer);
            }
            return Ok(());
        }

        for (place, found) in found.iter().enumerate() {
            if let Answer::Found(Found::Refused(cause)) = found
                && !(self.goes_past_denials && *cause == OpFault::NoAuth)
            {
                return Err(Fault::refused("reading", batch.path(place), cause.clone()));
            }
        }

        self.window.adjust(found.iter().filter_map(|answer| match answer {
            Answer::Found(Found::Data(data, _)) => Some(data.len()),
            Answer::Found(Found::Absent | Found::Refused(_)) => Some(0),
            _ => None,
        }));

        // Data that equal those of the desired tree share its memory.
        batch.share_data(&mut found);
        for (pending, answer) in batch.into_pending().into_iter().zip(found) {
            self.put_answer(pending, answer);
        }
        Ok(())
    }

    fn put_answer(&mut self, mut pending: Pending, answer: Answer) {
        match answer {
            Answer::Found(found) => self.put(pending, found),
            // Only the stat was read. The data follows in a batch that is filled by size, beside the next level.
            Answer::Size(bytes, stat) => {
                pending.has_queued_children = self.queue_children(&pending, &stat);
                pending.bytes = Some(bytes);
                self.sized.push_back(pending);
            }
        }
    }

    /// Queues the children of a znode if it has any and they are wanted, and returns whether it did.
    fn queue_children(&mut self, pending: &Pending, stat: &Stat) -> bool {
        let descends = stat.children > 0 && pending.what != (ReadKind::Data { descend: false });
        if descends {
            self.parents.push(UnlistedParent {
                node: pending.node,
                children: Some((stat.children, stat.pzxid)),
                expected: pending.expected.clone(),
            });
        }
        descends
    }

    /// Puts a read's result into the tree and queues the reads that follow from it.
    fn put(&mut self, pending: Pending, found: Found) {
        let Pending { node, what, .. } = pending;
        let czxid = match &found {
            Found::Data(_, stat) => Some(stat.czxid),
            Found::Children(_) | Found::Absent | Found::Refused(_) => None,
        };

        match found {
            // `take` has failed on every refusal except a tolerated denial. The znode stays in the tree,
            // marked as unread, so it cannot pass for an empty or missing one.
            Found::Refused(_) if pending.has_queued_children || what == ReadKind::Children => {
                self.denied_parents.push(node)
            }
            Found::Refused(_) => {}
            Found::Absent => {
                if node != self.tree.root() {
                    self.tree.detach(node);
                }
            }
            Found::Data(data, stat) => {
                self.set(node, data, &stat);
                if !pending.has_queued_children {
                    self.queue_children(&pending, &stat);
                }
            }
            Found::Children(names) => self.list(node, names, pending.expected.as_ref()),
        }

        // Guessed names are proven if each child exists and was created (czxid) no later than the parent's
        // list of children last changed (pzxid). A missing or newer child may not be one of those that the
        // parent's stat counted, so the parent has to be listed after all.
        if let ReadKind::Guess(guessed) = what
            && self.guesses.answer(guessed, czxid) == GuessState::Wrong
        {
            self.parents.push(UnlistedParent {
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
            self.pending
                .push_back(Pending::new(node, ReadKind::Guess(guessed), Some(expected)));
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

        // A child that `[ownership]` ignores is added by name, but neither it nor its subtree is read.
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
            self.pending
                .push_back(Pending::new(child, ReadKind::Data { descend: true }, expected));
        }
    }
}

#[cfg(test)]
mod tests;
