//! The error codes of the wire.

/// Why a request, or an operation of a multi, was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::FromRepr, thiserror::Error)]
#[repr(i32)]
pub enum ErrorCode {
    /// Another operation of the multi failed.
    #[error("runtime inconsistency")]
    RuntimeInconsistency = -2,
    /// A frame that cannot be read.
    #[error("marshalling error")]
    MarshallingError = -5,
    /// The operation is not known, or not to this server.
    #[error("unimplemented")]
    Unimplemented = -6,
    /// A path or argument that no node can have.
    #[error("bad arguments")]
    BadArguments = -8,
    /// The node, or the parent to create in, does not exist.
    #[error("no node")]
    NoNode = -101,
    /// The ACL denies the request.
    #[error("no auth")]
    NoAuth = -102,
    /// The node is at another version.
    #[error("bad version")]
    BadVersion = -103,
    /// Ephemeral nodes have no children.
    #[error("no children for ephemerals")]
    NoChildrenForEphemerals = -108,
    /// The node exists.
    #[error("node exists")]
    NodeExists = -110,
    /// The node has children.
    #[error("not empty")]
    NotEmpty = -111,
    /// The session is gone.
    #[error("session expired")]
    SessionExpired = -112,
    /// The ACL is invalid.
    #[error("invalid ACL")]
    InvalidAcl = -114,
    /// The identity was not accepted.
    #[error("auth failed")]
    AuthFailed = -115,
    /// No such watch.
    #[error("no watcher")]
    NoWatcher = -121,
    /// Reconfiguration is switched off.
    #[error("reconfig disabled")]
    ReconfigDisabled = -123,
    /// An error of the server without a code of its own.
    #[error("system error")]
    SystemError = -1,
    /// The server found its data inconsistent.
    #[error("data inconsistency")]
    DataInconsistency = -3,
    /// The server lost its connection to the leader.
    #[error("connection loss")]
    ConnectionLoss = -4,
    /// The server gave up waiting; the request may still be applied.
    #[error("operation timeout")]
    OperationTimeout = -7,
    /// The leader does not know the session.
    #[error("unknown session")]
    UnknownSession = -12,
    /// Too few servers of a new configuration are up to date.
    #[error("new configuration has no quorum")]
    NewConfigNoQuorum = -13,
    /// Another reconfiguration is running.
    #[error("reconfig in progress")]
    ReconfigInProgress = -14,
    /// An error of the client without a code of its own.
    #[error("API error")]
    ApiError = -100,
    /// An invalid callback was given.
    #[error("invalid callback")]
    InvalidCallback = -113,
    /// The session is on another server by now.
    #[error("session moved")]
    SessionMoved = -118,
    /// A write was sent to a server without a quorum.
    #[error("not a read-only call")]
    NotReadOnly = -119,
    /// The session is local, and the server does not upgrade it.
    #[error("ephemeral node on a local session")]
    EphemeralOnLocalSession = -120,
    /// The request was not completed in time.
    #[error("request timeout")]
    RequestTimeout = -122,
    /// The server admits only authenticated clients, and has closed the session.
    #[error("authentication required")]
    AuthRequired = -124,
    /// A hard quota would be exceeded.
    #[error("quota exceeded")]
    QuotaExceeded = -125,
    /// The request waited too long in the server, which dropped it.
    #[error("throttled")]
    Throttled = -127,
}

impl ErrorCode {
    /// Returns the error with this number on the wire.
    pub fn from_code(code: i32) -> Option<ErrorCode> {
        ErrorCode::from_repr(code)
    }

    /// Returns the number on the wire.
    pub fn code(self) -> i32 {
        self as i32
    }
}
