//! Live znodes as they were read.

use super::{DataVersion, NodeId, Ownership, SharedBytes, Tree, Zxid};

/// A live znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveNode {
    /// The raw data.
    pub data: SharedBytes,
    /// Data version when read.
    pub version: DataVersion,
    /// ACL version when read; no watch reports that it has changed.
    pub acl_version: i32,
    /// The transaction that created it.
    pub czxid: Zxid,
    /// The transaction that last changed its data.
    pub mzxid: Zxid,
    /// When that was, in milliseconds since 1970 by the server's clock.
    pub mtime_ms: i64,
    /// The session that owns it, if it is ephemeral.
    pub ephemeral_owner: Option<i64>,
}

impl LiveNode {
    /// Returns a placeholder for an ancestor of what was read that was not read itself.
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

    /// Returns `start` and what is below it, as far as it was not read; the root is left out.
    pub fn unread_from(&self, start: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        let is_unread = |id: &NodeId| *id != self.root() && self.content(*id).is_unread();
        self.walk_from(start).filter(is_unread)
    }
}
