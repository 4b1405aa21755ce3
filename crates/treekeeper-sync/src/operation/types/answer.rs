//! The shell's answers to an operation's requests.
//!
//! Answers are plain data: the operation decides how to react to them.

use std::sync::Arc;

use treekeeper_model::acl::Identity;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::protect::Glob;
use treekeeper_model::remedy::{Fix, Inspect, Remedy, Retry};
use treekeeper_model::{DesiredTree, LiveTree, Mount, Revision, TargetBranch, ZnodePath};
use treekeeper_sources::validation::ValidationSummary;
use treekeeper_treefile::Diagnostic;

use crate::operation::LockHeld;

/// The commit that a fetch has resolved.
#[derive(Clone, Debug)]
pub struct Fetched {
    pub revision: Revision,
    /// The repository's root commit.
    pub repository: Revision,
    /// `None` if the commit was named.
    pub branch: Option<TargetBranch>,
}

/// The files of a commit, or all errors in them.
pub type Evaluation = Result<ValidFiles, Vec<Diagnostic>>;

/// The desired tree of a commit whose files have no errors.
#[derive(Clone, Debug)]
pub struct ValidFiles {
    pub names: Arc<[String]>,
    pub desired: Arc<DesiredTree>,
    /// The declared mounts, and those of the files of `leaves` directories.
    pub mounts: Arc<[Mount]>,
    /// The globs that the repository file protects from deletion.
    pub protect: Vec<Glob>,
    /// Files whose names resemble those of tree files, and which were not read.
    pub unread: Vec<String>,
    /// The validation rules that the files have passed.
    pub validated: ValidationSummary,
}

/// The state of the cluster once no transaction is in flight.
#[derive(Clone, Debug)]
pub struct BarrierAnswer {
    /// Whether the lock's candidates still exist.
    pub holds_lock: bool,
    pub cluster: ClusterReading,
}

/// The session's identities and the unmanaged znodes that ACL rules may match.
#[derive(Clone, Debug)]
pub struct Survey {
    /// The identities of this session; `None` if it has some that the server cannot name.
    pub session: Option<Vec<Identity>>,
    /// The requested znodes; unreadable ones are included and marked as unread.
    pub outside: LiveTree,
}

/// The result of an attempt to acquire the lock.
#[derive(Clone, Debug)]
pub enum LockAnswer {
    Held {
        /// The candidates, each to be checked at version 0 in every transaction.
        candidates: Vec<ZnodePath>,
        /// When the first of them was created, in milliseconds since 1970 by the server's clock.
        since_ms: i64,
    },
    /// Another client holds the lock.
    Busy(LockHeld),
}

/// The result of committing a sequence of transactions.
#[derive(Clone, Debug)]
pub enum CommitAnswer {
    /// All transactions were applied.
    Applied {
        /// The zxid of the last transaction, if the server returned it.
        zxid: Option<treekeeper_model::Zxid>,
    },
    /// The server rejected a transaction. All earlier transactions were applied; this one and all later ones were not.
    Rejected {
        /// Index of the transaction.
        transaction: usize,
        /// Index of the operation in it; `None` if the request was refused as a whole.
        operation: Option<usize>,
        cause: OpFault,
    },
    /// Some transactions were applied, and then the server refused to set an ACL; other ACLs of the group may have been
    /// set.
    AclRejected {
        transactions: usize,
        path: ZnodePath,
        cause: OpFault,
    },
    /// The operation was interrupted: this many transactions were applied, and the rest were never sent.
    Halted { transactions: usize },
    /// The replies do not show how many transactions were applied.
    Unknown(String),
}

/// The result of a server-side dry run of transactions.
#[derive(Clone, Debug)]
pub enum ServerCheckAnswer {
    /// All transactions would be applied.
    Accepted,
    /// A znode that the first sync needs could not be created.
    Unprepared(ZnodePath, OpFault),
    /// A transaction would be rejected.
    Rejected {
        /// Index of the transaction.
        transaction: usize,
        /// Index of the operation in it; `None` if the request was refused as a whole.
        operation: Option<usize>,
        cause: OpFault,
    },
}

/// A server's reason to refuse an operation of a multi.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpFault {
    /// The znode, or the parent of a new znode, does not exist.
    #[error("the znode no longer exists")]
    NoNode,
    /// The znode already exists.
    #[error("the znode already exists")]
    NodeExists,
    /// The znode is at another data version.
    #[error("the znode was modified concurrently")]
    BadVersion,
    /// The node to delete has children.
    #[error("the znode has children")]
    NotEmpty,
    /// The ACL denies the operation.
    #[error("permission denied by the ACL")]
    NoAuth,
    /// The parent is ephemeral.
    #[error("ephemeral znodes cannot have children")]
    NoChildrenForEphemerals,
    /// A quota of the znode or of an ancestor would be exceeded.
    #[error("a quota would be exceeded")]
    Quota,
    /// The server does not know a scheme or an id of the ACL.
    #[error("the ACL is invalid")]
    InvalidAcl,
    /// The write was not sent: a client that cannot read the decrypted data could have replaced the znode first.
    #[error("another client could replace the znode during the write")]
    Unguarded,
    /// Any other error.
    #[error("{0}")]
    Other(String),
}

impl OpFault {
    /// Returns the fault's name in JSON output.
    pub fn code(&self) -> &'static str {
        match self {
            OpFault::NoNode => "no-node",
            OpFault::NodeExists => "node-exists",
            OpFault::BadVersion => "bad-version",
            OpFault::NotEmpty => "not-empty",
            OpFault::NoAuth => "no-auth",
            OpFault::NoChildrenForEphemerals => "ephemeral-parent",
            OpFault::Quota => "quota",
            OpFault::InvalidAcl => "invalid-acl",
            OpFault::Unguarded | OpFault::Other(_) => "other",
        }
    }

    /// Returns the next step for the operator.
    pub fn remedy(&self) -> Remedy {
        match self {
            OpFault::NoAuth => Fix::GrantAccess.into(),
            OpFault::Quota => Fix::RaiseQuota.into(),
            OpFault::InvalidAcl => Fix::CorrectNewAcl.into(),
            cause if cause.is_conflict() => Retry::AfterConflict.into(),
            _ => Inspect::Servers.into(),
        }
    }

    /// Returns whether reading and planning again can help.
    pub(in crate::operation) fn is_conflict(&self) -> bool {
        matches!(
            self,
            OpFault::NoNode
                | OpFault::NodeExists
                | OpFault::BadVersion
                | OpFault::NotEmpty
                | OpFault::NoChildrenForEphemerals
        )
    }
}
