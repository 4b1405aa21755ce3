//! A cache of the live tree, kept up to date by a session's watch events.
//!
//! An event only names a znode that was written: that znode is read again before anything is decided. A broken
//! connection loses events, so the whole tree is read again. `docs/internals/protocol.md` explains when the cache is
//! exact.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use treekeeper_model::{LiveNode, LiveTree, Ownership, Subtrees, Tree, ZnodePath, Zxid};

use super::Stat;
use crate::operation::Scope;

/// The maximum number of written znodes that are tracked: reading more costs as much as reading everything.
const WRITTEN_MAX: usize = 50_000;
/// The maximum number of cached znodes. A larger tree is not cached at all, and is read each time.
const ZNODES_MAX: usize = 4_000_000;

/// The cached subtrees of one session, exact except for the znodes marked as written.
#[derive(Debug, smart_default::SmartDefault)]
pub struct TreeCache {
    #[default(Tree::new(LiveNode::unread()))]
    tree: LiveTree,
    /// Subtrees that are known completely, and were watched before they were read.
    known: Subtrees,
    /// Znodes below these that were written since they were last read.
    written: BTreeSet<ZnodePath>,
    /// The written znodes that are being read; the reader may give up.
    reading: BTreeSet<ZnodePath>,
    /// The number of times that the cache was cleared: reads that began before a clearing are discarded.
    generation: u64,
    /// The latest transaction that has written a cached znode.
    zxid: Option<Zxid>,
    /// Of an ignored znode only its existence is known, and nothing of its children.
    ignored: Ownership,
}

/// The znodes to read before the cache can answer.
#[derive(Clone, Debug)]
pub struct Missing {
    pub scope: Scope,
    generation: u64,
}

/// A cached znode whose stat is checked: servers report neither a new ACL nor the creation of an unreadable child.
#[derive(Clone, Debug)]
pub struct Sampled {
    pub path: ZnodePath,
    acl_version: i32,
    children: usize,
}

impl TreeCache {
    /// Notes that a znode was created, written or deleted.
    pub fn wrote(&mut self, path: ZnodePath) {
        if self.ignored.has_ignores() && path.parent().is_some_and(|parent| self.ignored.ignores(&parent)) {
            return;
        }
        if self.written.len() >= WRITTEN_MAX {
            return self.forget();
        }
        self.written.insert(path);
    }

    /// Clears the cache, since events may be missing.
    pub fn forget(&mut self) {
        *self = TreeCache {
            generation: self.generation + 1,
            ..TreeCache::default()
        };
    }

    /// Returns whether the cache is empty.
    pub fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    /// Returns a transaction that the tree includes; it may include later ones.
    pub fn zxid(&self) -> Option<Zxid> {
        self.zxid
    }

    /// Returns up to `count` cached znodes from the `skip`th on, each with its expected stat.
    pub fn sample(&self, skip: usize, count: usize) -> Vec<Sampled> {
        let read = self.tree.walk().filter(|id| !self.tree.content(*id).is_unread());
        let sampled = read.skip(skip).take(count).map(|id| Sampled {
            path: self.tree.path(id),
            acl_version: self.tree.content(id).acl_version,
            children: self.tree.children(id).count(),
        });
        sampled.collect()
    }

    /// Compares sampled znodes with their stats, `None` for an unreadable znode, and returns whether any has changed
    /// without an event. Every event that has arrived must have been recorded.
    pub fn check_sample(&mut self, stats: Vec<(Sampled, Option<Stat>)>) -> bool {
        let reported = self.written.iter().chain(&self.reading);
        let reported: BTreeSet<ZnodePath> = reported
            .flat_map(|it| it.parent().into_iter().chain([it.clone()]))
            .collect();
        let mut has_changed = false;
        for (known, stat) in stats {
            if !self.known.covers(&known.path) || reported.contains(&known.path) {
                continue;
            }
            if stat.is_some_and(|stat| stat.children != known.children) {
                // Only a listing names the hidden child.
                self.forget();
                return true;
            }
            if stat.is_none_or(|stat| stat.acl_version != known.acl_version) {
                self.written.insert(known.path);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Returns the znodes to read for `scope`, whose subtrees must already be watched. Every event that has arrived
    /// must have been recorded.
    pub fn missing(&mut self, scope: &Scope) -> Missing {
        if scope.ignored != self.ignored {
            self.forget();
            self.ignored = scope.ignored.clone();
        }
        let mut subtrees = self.known.lacking(&scope.subtrees);
        let mut unknown = Subtrees::default();
        unknown.extend(subtrees.iter().cloned());
        self.reading.append(&mut self.written);
        // Single znodes are not watched.
        let nodes: BTreeSet<&ZnodePath> = scope.nodes.iter().chain(&self.reading).collect();
        let nodes = nodes.into_iter().filter(|path| !unknown.covers(path));
        let nodes = nodes.cloned().collect();
        subtrees.sort_unstable();
        subtrees.dedup();
        Missing {
            scope: Scope::new(subtrees, nodes).ignoring(&self.ignored),
            generation: self.generation,
        }
    }

    /// Merges the znodes that were read, and returns the tree; `None` if the cache was cleared meanwhile.
    ///
    /// The tree holds the requested scope, and may hold more.
    pub fn take(&mut self, missing: Missing, read: &LiveTree) -> Option<LiveTree> {
        if missing.generation != self.generation {
            return None;
        }

        self.reading.clear();
        let mut is_all_read = true;
        for node in read.contents() {
            self.zxid = self.zxid.max(Some(node.mzxid));
            is_all_read &= !node.is_unread();
        }

        let Scope { subtrees, nodes, .. } = missing.scope;
        let is_first = self.tree.is_empty() && !subtrees.is_empty();
        if is_first {
            // Grafting would hold the tree in memory twice.
            self.tree = read.clone();
        }

        // Parents come before their children.
        for path in nodes {
            // A znode that was unreadable, or whose parent is not cached yet, is not settled, and is marked
            // as written so that it is read again. For an ignored znode, only its existence is cached.
            let is_settled = self.put(&path, read);
            if self.ignored.ignores(&path) {
                if let Some(id) = self.tree.find(&path) {
                    *self.tree.content_mut(id) = LiveNode::unread();
                }
            } else if !is_settled && self.known.covers(&path) {
                self.written.insert(path);
            }
        }

        for path in subtrees {
            if !is_first {
                self.graft(&path, read);
            }
            // A subtree with unreadable znodes is read again each time, because no watch reports that a znode
            // has become readable.
            if is_all_read
                || read
                    .find(&path)
                    .is_none_or(|top| !read.has_denied(top, &self.ignored))
            {
                self.known.insert(path);
            }
        }

        self.tree.tidy();
        let tree = self.tree.clone();
        if tree.len() > ZNODES_MAX {
            self.forget();
        }
        Some(tree)
    }

    /// Stores one znode as it was read; returns whether it needs no further read.
    fn put(&mut self, path: &ZnodePath, read: &LiveTree) -> bool {
        let known = self.tree.find(path);
        let found = read.find(path);
        match (known, found) {
            (None, None) => {}
            (Some(known), None) => self.tree.detach(known),
            (Some(known), Some(found)) => {
                // The ancestors of mounts are read for every plan, and must keep their stamps.
                if self.tree.content(known) != read.content(found) {
                    *self.tree.content_mut(known) = read.content(found).clone();
                }
                return !read.content(found).is_unread();
            }
            (None, Some(found)) => {
                let parent = path.parent().and_then(|parent| self.tree.find(&parent));
                let Some(parent) = parent else {
                    // The znode was created after its parent was read, and an event will follow.
                    return false;
                };
                self.tree.add(parent, path.name(), read.content(found).clone());
                return !read.content(found).is_unread();
            }
        }
        true
    }

    /// Puts a subtree as it was read in its place.
    fn graft(&mut self, path: &ZnodePath, read: &LiveTree) {
        let Some(found) = read.find(path) else {
            if let Some(known) = self.tree.find(path) {
                self.tree.detach(known);
            }
            return;
        };
        let mut parent = self.tree.root();
        for name in path.parent().iter().flat_map(ZnodePath::names) {
            parent = self.tree.child_or(parent, name, LiveNode::unread());
        }
        self.tree.graft(parent, read, found);
    }
}
