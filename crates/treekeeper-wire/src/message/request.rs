//! The requests that a client can send.

use super::data::Data;
use super::{Acl, ErrorCode, SessionId};

/// One request on an open connection. Paths are as on the wire: absolute, not yet checked.
#[allow(
    missing_docs,
    reason = "the fields are what ZooKeeper's documentation calls them"
)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Keeps the session alive.
    Ping,
    /// Creates a node.
    Create(Create),
    /// Deletes a node.
    Delete(Delete),
    /// Reads the stat of a node, if there is one; a watch is left either way.
    Exists { path: String, watch: bool },
    /// Reads data and stat.
    GetData { path: String, watch: bool },
    /// Sets the data.
    SetData(SetData),
    /// Reads the ACL.
    GetAcl { path: String },
    /// Sets the ACL, if the node is at the ACL version (-1: any).
    SetAcl {
        path: String,
        acls: Vec<Acl>,
        version: i32,
    },
    /// Reads the names of the children.
    GetChildren { path: String, watch: bool },
    /// Reads the names of the children, and the stat.
    GetChildren2 { path: String, watch: bool },
    /// Counts all descendants.
    GetAllChildrenNumber { path: String },
    /// Lists the session's ephemeral nodes below a prefix.
    GetEphemerals { prefix: String },
    /// Waits for the leader: nothing to do here.
    Sync { path: String },
    /// Fails unless a node is at a version.
    Check(Check),
    /// Writes that are applied together or not at all.
    Multi(Vec<Write>),
    /// Reads in one round trip, each with its own outcome.
    MultiRead(Vec<Reads>),
    /// Adds an identity to the connection.
    Auth { scheme: String, credential: Vec<u8> },
    /// Restores watches after a reconnect; watches on nodes that changed meanwhile fire immediately.
    SetWatches {
        /// The last transaction that the client has seen.
        relative_zxid: i64,
        /// The watches to restore.
        watches: Watches,
    },
    /// Sets a persistent watch.
    AddWatch { path: String, mode: AddWatchMode },
    /// Removes the connection's watches of a kind on a path.
    RemoveWatches { path: String, kind: WatchKind },
    /// Fails unless the connection has a watch of a kind on a path.
    CheckWatches { path: String, kind: WatchKind },
    /// Returns the connection's identities.
    WhoAmI,
    /// Ends the session.
    CloseSession,
    /// Changes the ensemble: always refused.
    Reconfig,
    /// An operation that is not known, by its number on the wire.
    Unknown(i32),
}

/// The kind of a request that could not be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unread {
    /// A read, which has no effect.
    Read,
    /// A write, which still consumes a zxid.
    Write,
}

/// A node to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Create {
    /// A sequence number is appended to it in the sequential modes.
    pub path: String,
    pub data: Data,
    /// `auth` is replaced by the connection's identities.
    pub acls: Vec<Acl>,
    pub mode: CreateMode,
    pub reply: CreateReply,
}

/// Kinds of nodes; those with a TTL have it in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreateMode {
    /// Stays until it is deleted.
    Persistent,
    /// Is deleted when the session ends.
    Ephemeral,
    /// Persistent, with a sequence number.
    PersistentSequential,
    /// Ephemeral, with a sequence number.
    EphemeralSequential,
    /// Is deleted some time after its last child.
    Container,
    /// A container with a sequence number.
    SequentialContainer,
    /// Is deleted when it has had no children and no update for this long.
    PersistentTtl(i64),
    /// A node with a TTL and a sequence number.
    PersistentSequentialTtl(i64),
    /// Invalid flags, which a frame may hold and which the server refuses once it has read the whole request.
    Refused(ErrorCode),
}

/// The form of a create's reply: the old operation returns the path, the newer ones the stat too.
///
/// In a multi it doesn't matter: there only containers and nodes with a TTL have a stat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreateReply {
    Path,
    PathAndStat,
}

/// A node to delete, if it is at the data version (-1: any).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delete {
    pub path: String,
    pub version: i32,
}

/// Data to set, if the node is at the data version (-1: any).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetData {
    pub path: String,
    pub data: Data,
    pub version: i32,
}

/// A check of a node's data version (-1: any, so that it must only exist).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    pub path: String,
    pub version: i32,
}

/// An operation of a multi.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    Create(Create),
    Delete(Delete),
    SetData(SetData),
    Check(Check),
}

/// An operation of a multi-read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reads {
    /// Data and stat.
    Data(String),
    /// Names of children.
    Children(String),
    /// An operation that is not a read: the server aborts the multi-read there.
    Misplaced,
}

/// The scope of a persistent watch: one node, or its whole subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::FromRepr)]
#[repr(i32)]
pub enum AddWatchMode {
    /// The node, and the creation and deletion of its children.
    Persistent = 0,
    /// Every node at or below it.
    PersistentRecursive = 1,
}

/// Kinds of watches, as `removeWatches` names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::FromRepr)]
#[repr(i32)]
pub enum WatchKind {
    Children = 1,
    /// On data or existence.
    Data = 2,
    Any = 3,
}

/// Watches by kind, each a list of paths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Watches {
    pub data: Vec<String>,
    /// Watches on the creation of nodes that did not exist.
    pub exist: Vec<String>,
    pub child: Vec<String>,
    pub persistent: Vec<String>,
    pub persistent_recursive: Vec<String>,
}

impl Create {
    /// Returns a node with the open ACL.
    pub fn open(path: impl Into<String>, data: &[u8], mode: CreateMode) -> Create {
        Create {
            path: path.into(),
            data: data.into(),
            acls: Acl::open(),
            mode,
            reply: CreateReply::PathAndStat,
        }
    }
}

impl CreateMode {
    /// Returns whether this is an extended node type: a container or a node with a TTL.
    pub fn is_extended(self) -> bool {
        matches!(
            self,
            CreateMode::Container
                | CreateMode::SequentialContainer
                | CreateMode::PersistentTtl(_)
                | CreateMode::PersistentSequentialTtl(_)
        )
    }
}

impl SessionId {
    /// The session id of a client that has no session yet.
    pub const NONE: SessionId = SessionId(0);
}
