//! The shell's answers to an operation's requests.
//!
//! Answers are plain data: the operation decides how to react to them.

use std::sync::Arc;

use super::{Denial, Failure, LockHeld, Store, Survey};
use crate::gate::{Blocker, Relation, TargetBranch};
use crate::layer::validation::ValidationSummary;
use crate::model::cluster::ClusterReading;
use crate::model::protect::Glob;
use crate::model::remedy::{Fix, Inspect, Remedy, Retry};
use crate::model::{DesiredTree, LiveTree, Revision, ZnodePath};
use crate::plan::acls::FoundAcl;
use crate::treefile::{Diagnostic, SourceFile};

/// The shell's answer to a request.
#[derive(Clone, Debug)]
pub enum Answer {
    /// Starts the operation, and answers requests that have no result.
    Done,
    /// Answers `ReadCluster` and `Reopen`.
    Cluster(ClusterReading),
    /// Answers `Fetch`.
    Fetched {
        revision: Revision,
        /// The repository's root commit.
        repository: Revision,
        /// `None` if the commit was named.
        branch: Option<TargetBranch>,
    },
    /// Answers `Relate`.
    Relation(Relation),
    /// Answers `ListBetween`.
    Commits(Vec<Revision>),
    /// Answers `ReadFiles`.
    Files {
        files: Vec<SourceFile>,
        /// The globs that the repository file protects from deletion.
        protect: Vec<Glob>,
    },
    /// Answers `ReadFiles` if the files are valid.
    Desired {
        names: Arc<[String]>,
        desired: Box<DesiredTree>,
        /// The globs that the repository file protects from deletion.
        protect: Vec<Glob>,
        /// Files whose names resemble those of tree files, and which were not read.
        unread: Vec<String>,
        /// The validation rules that the files have passed.
        validated: ValidationSummary,
    },
    /// Answers `ReadFiles` with all errors, if they are not limited to the tree files.
    Invalid(Vec<Diagnostic>),
    /// Answers `AcquireLock`.
    Lock(LockAnswer),
    /// Answers `Observe`. Ancestors of the requested znodes are included without their data or
    /// other children.
    Observed(Box<LiveTree>),
    /// Answers `ReadCollections`.
    Collections(Box<crate::solr::Znodes>),
    /// Answers `ReadIndexes`.
    Indexes(crate::solr::Indexes),
    /// Answers `ReadBaseline`.
    Baseline(crate::solr::Baseline),
    /// Answers `Survey`.
    Surveyed(Box<Survey>),
    /// Answers `ReadAcls`, in the order of the request.
    Acls(Vec<FoundAcl>),
    /// Answers `Approve` if a command refuses the plan.
    Vetoed(Blocker),
    /// Answers `ReadStore`; the error explains why no backup can be made.
    Store(Result<Store, String>),
    /// Answers `Commit`.
    Commit(CommitAnswer),
    /// Answers `CheckOnServer`.
    ServerChecked(ServerCheckAnswer),
    /// Answers `CheckAccess` with the known denials, sorted by path.
    Denied(Vec<Denial>),
    /// Answers `Barrier`.
    BarrierAnswered {
        /// Whether the lock's candidates still exist.
        held: bool,
        /// The cluster after the barrier.
        cluster: ClusterReading,
    },
    /// Answers any request that failed without writing anything.
    Failed(Failure),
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
        zxid: Option<crate::model::Zxid>,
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
    #[error("the ACL denies it")]
    NoAuth,
    /// The parent is ephemeral.
    #[error("ephemeral znodes cannot have children")]
    NoChildrenForEphemerals,
    /// A quota of the znode or of an ancestor would be exceeded.
    #[error("a quota would be exceeded")]
    Quota,
    /// The server does not know a scheme or an id of the ACL.
    #[error("the server rejects the ACL")]
    InvalidAcl,
    /// The write was not sent: a client that cannot read the decrypted data could have replaced the znode first.
    #[error("the znode cannot be guarded against replacement")]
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
    pub(super) fn is_conflict(&self) -> bool {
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
