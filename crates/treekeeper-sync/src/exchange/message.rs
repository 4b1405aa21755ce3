//! The requests that exchanges send to a server, and the replies.
//!
//! Only the part of ZooKeeper's protocol that exchanges need; the wire format belongs to the client.

use treekeeper_model::{DataVersion, SharedBytes, ZnodePath, Zxid};

use super::Multi;
use crate::operation::OpFault;

/// A request to a server.
#[derive(Clone, Debug)]
pub enum ZkRequest {
    /// Several reads, in one request if the server supports that: `ZkReply::Found`.
    Read(Vec<Read>),
    /// Whether a znode exists: `ZkReply::Stat`.
    Stat(ZnodePath),
    /// Create a znode: `ZkReply::Created`.
    Create(NewNode),
    /// Delete a znode at any data version: `ZkReply::Done`.
    Delete(ZnodePath),
    /// Set the data of a znode that is at this data version: `ZkReply::Stat`.
    Set(ZnodePath, Vec<u8>, DataVersion),
    /// Atomically replace a znode at this data version by an ephemeral one: `ZkReply::Done`.
    Replace(ZnodePath, Vec<u8>, DataVersion),
    /// Apply one transaction: `ZkReply::Applied`.
    Write(Multi),
}

impl ZkRequest {
    /// Returns the action and its path, for an error message.
    pub fn subject(&self) -> (&'static str, &str) {
        match self {
            ZkRequest::Read(reads) => reads
                .first()
                .map_or(("reading", "/"), |read| (read.action(), read.path().as_str())),
            ZkRequest::Stat(path) => ("reading", path.as_str()),
            ZkRequest::Create(node) => ("creating", node.path()),
            ZkRequest::Delete(path) => ("deleting", path.as_str()),
            ZkRequest::Set(path, ..) => ("writing", path.as_str()),
            ZkRequest::Replace(path, ..) => ("replacing", path.as_str()),
            ZkRequest::Write(_) => ("writing", "a transaction"),
        }
    }
}

/// One read of a znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Read {
    Data(ZnodePath),
    /// The names of the children.
    Children(ZnodePath),
}

impl Read {
    /// Returns the znode that is read.
    pub fn path(&self) -> &ZnodePath {
        match self {
            Read::Data(path) | Read::Children(path) => path,
        }
    }

    /// Returns the action, as the start of a sentence.
    pub fn action(&self) -> &'static str {
        match self {
            Read::Data(_) => "reading",
            Read::Children(_) => "listing",
        }
    }
}

/// A znode to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NewNode {
    Persistent(ZnodePath, Vec<u8>),
    /// An ephemeral node of our session; the server appends a number to its name.
    EphemeralSequential {
        /// The path without the number.
        prefix: String,
        data: Vec<u8>,
    },
    /// A znode of an agent or a daemon.
    Other(ZnodePath, Vec<u8>, Kind),
}

/// The lifetime and the ACL of a new znode.
///
/// Both kinds take the ACL of a parent that is not open to everybody.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Below an open parent, the znode is open too, like the znodes of zc.zkdeployment's agents.
    Open(Mode),
    /// Below an open parent, the znode gets the configured ACL.
    Own(Mode),
}

/// ZooKeeper's create modes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Persistent,
    PersistentSequential,
    Ephemeral,
    EphemeralSequential,
}

impl NewNode {
    /// Returns the path without the server's number.
    pub fn path(&self) -> &str {
        match self {
            NewNode::Persistent(path, _) | NewNode::Other(path, ..) => path.as_str(),
            NewNode::EphemeralSequential { prefix, .. } => prefix,
        }
    }
}

/// A znode's Stat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stat {
    pub version: i32,
    pub acl_version: i32,
    /// How many children were created or deleted; ClickHouse Keeper also counts writes to them.
    pub child_version: i32,
    /// The transaction that created it.
    pub czxid: i64,
    /// The transaction that last set its data.
    pub mzxid: i64,
    /// The transaction that last changed its list of children.
    pub pzxid: i64,
    /// When it was created, in milliseconds since 1970 by the server's clock.
    pub ctime_ms: i64,
    /// When its data was last set, in milliseconds since 1970 by the server's clock.
    pub mtime_ms: i64,
    /// The owning session; 0 for a persistent znode.
    pub ephemeral_owner: i64,
    pub children: usize,
}

/// The result of one read.
#[derive(Clone, Debug)]
pub enum Found {
    Data(SharedBytes, Stat),
    /// The names of the children.
    Children(Vec<String>),
    /// The znode does not exist.
    Absent,
    Refused(OpFault),
}

/// A znode that was created.
#[derive(Clone, Debug)]
pub struct Created {
    /// The path, with the server's number.
    pub path: ZnodePath,
    /// The creation time, in milliseconds since 1970 by the server's clock.
    pub ctime_ms: i64,
    /// The children of its parent right after the creation, including itself, if they were read at once.
    pub siblings: Option<Vec<String>>,
}

/// The server's reply to a request.
#[derive(Debug)]
pub enum ZkReply {
    /// Answers `ZkRequest::Read` with a result for each read, in order.
    Found(Vec<Found>),
    /// Answers `ZkRequest::Stat` and `ZkRequest::Set`; `None` if the znode does not exist. The number is our session id.
    Stat(Option<Stat>, i64),
    /// Answers `ZkRequest::Create`.
    Created(Created),
    /// Answers `ZkRequest::Delete` and `ZkRequest::Replace`.
    Done,
    /// Answers `ZkRequest::Write`, with the zxid if the server returned it.
    Applied(Option<Zxid>),
    /// The server definitely refused the request; for a transaction, with the index of the failed operation, if known.
    Refused(Option<usize>, OpFault),
    /// The outcome of a request that was sent once is unknown; the session may be alive.
    Lost(String),
}

impl Stat {
    /// Returns the data version, in the form that a write expects.
    pub fn data_version(&self) -> DataVersion {
        DataVersion(self.version)
    }
}
