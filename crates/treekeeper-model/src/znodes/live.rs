//! Live znodes as they were read.

use crate::{DataVersion, NodeId, Ownership, SharedBytes, Tree, Zxid};

/// A live znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveNode {
    /// The raw data.
    pub data: SharedBytes,
    /// Data version when read.
    pub version: DataVersion,
    /// The ACL version when read; no watch reports changes to it.
    pub acl_version: i32,
    /// The transaction that created the znode.
    pub czxid: Zxid,
    /// The transaction that last changed its data.
    pub mzxid: Zxid,
    /// The time of that change, in milliseconds since 1970 by the server's clock.
    pub mtime_ms: i64,
    /// The session that owns the znode, if it is ephemeral.
    pub ephemeral_owner: Option<i64>,
}

impl LiveNode {
    /// Returns a placeholder for a znode that was not read itself, but is an ancestor of one that was.
    pub fn unread() -> LiveNode {
        LiveNode {
            data: SharedBytes::default(),
            version: DataVersion(-1),
            acl_version: 0,
            czxid: Zxid(0),
            mzxid: Zxid(0),
            mtime_ms: 0,
            ephemeral_owner: None,
        }
    }

    /// Returns whether the znode was not read.
    pub fn is_unread(&self) -> bool {
        self.version.0 < 0
    }
}

/// Live subtrees as they were read; the root's own data are read too.
pub type LiveTree = Tree<LiveNode>;

impl LiveTree {
    /// Returns whether a znode at or below `start` is unread although it is not ignored.
    pub fn has_denied(&self, start: NodeId, ignored: &Ownership) -> bool {
        self.unread_from(start).any(|id| !ignored.ignores(&self.path(id)))
    }

    /// Returns the unread znodes at or below `start`, except the root.
    pub fn unread_from(&self, start: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        let is_unread = |id: &NodeId| *id != self.root() && self.content(*id).is_unread();
        self.walk_from(start).filter(is_unread)
    }
}
