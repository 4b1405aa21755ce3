//! The calls of a [`Shell`](treekeeper_sync::operation::Shell) and their results, as data that a test can inspect and alter.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::pauses::Pauses;
use treekeeper_model::protect::Glob;
use treekeeper_model::{
    DesiredTree, Failure, LiveTree, Observed, Relation, Revision, SourceFile, TargetBranch, ZnodePath,
};
use treekeeper_plan::Plan;
use treekeeper_plan::acls::FoundAcl;
use treekeeper_sources::Rules;
use treekeeper_sources::validation::ValidationSummary;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{
    Absent, ApprovalRequest, CommitAnswer, Commitment, Denial, Depth, KnownCommits, LockAnswer, Receipt,
    Scope, ServerCheckAnswer, Store, Survey,
};
use treekeeper_treefile::Diagnostic;

/// A request that the shell performs for an operation.
#[derive(Clone, Debug)]
pub enum Request {
    ReadCluster(Depth),
    Fetch {
        known: KnownCommits,
        prefetch: Scope,
    },
    Relate {
        deployed: Revision,
        target: Revision,
    },
    ListBetween {
        deployed: Revision,
        target: Revision,
        commits_max: usize,
    },
    ReadFiles {
        revision: Revision,
        path: Option<String>,
        rules: Arc<Rules>,
        was_deployed: bool,
        prefetch: Scope,
    },
    Prepare {
        hosts: Option<Absent>,
        state: Option<Vec<u8>>,
    },
    AcquireLock(Duration, Option<treekeeper_model::cluster::LockStyle>),
    Observe(Scope),
    ReadCollections(treekeeper_solr::Reads),
    ReadIndexes(treekeeper_solr::IndexQuery),
    ReadBaseline(Vec<treekeeper_solr::Probe>),
    Survey(Scope),
    ReadAcls(Vec<ZnodePath>),
    Approve(Box<ApprovalRequest>),
    ReadPauses,
    ReadStore(Vec<ZnodePath>),
    Commit(Arc<Commitment>),
    CheckOnServer {
        hosts: Option<Absent>,
        state: Option<Vec<u8>>,
        commitment: Arc<Commitment>,
    },
    CheckAccess(Arc<Plan>, usize),
    Barrier,
    Reopen,
    Release,
    Done(Box<Receipt>),
}

/// The shell's answer to a request.
#[derive(Clone, Debug)]
pub enum Answer {
    Done,
    Cluster(ClusterReading),
    Fetched {
        revision: Revision,
        repository: Revision,
        branch: Option<TargetBranch>,
    },
    Relation(Relation),
    Commits(Vec<Revision>),
    Files {
        files: Vec<SourceFile>,
        protect: Vec<Glob>,
    },
    Desired {
        names: Arc<[String]>,
        desired: Box<DesiredTree>,
        protect: Vec<Glob>,
        unread: Vec<String>,
        validated: ValidationSummary,
    },
    Invalid(Vec<Diagnostic>),
    Lock(LockAnswer),
    Observed(Box<LiveTree>),
    Collections(Box<treekeeper_solr::Znodes>),
    Indexes(treekeeper_solr::Indexes),
    Baseline(treekeeper_solr::Baseline),
    Surveyed(Box<Survey>),
    Acls(Vec<FoundAcl>),
    Vetoed(Blocker),
    Pauses(Observed<Pauses>),
    Store(Result<Store, String>),
    Commit(CommitAnswer),
    ServerChecked(ServerCheckAnswer),
    Denied(Vec<Denial>),
    BarrierAnswered {
        held: bool,
        cluster: ClusterReading,
    },
    Failed(Failure),
}

impl Request {
    /// Returns a short description of the request, for logs.
    pub fn name(&self) -> &'static str {
        match self {
            Request::ReadCluster(_) => "read the cluster",
            Request::Fetch { .. } => "fetch",
            Request::Relate { .. } => "relate commits",
            Request::ListBetween { .. } => "list commits",
            Request::ReadFiles { .. } => "read files",
            Request::Prepare { .. } => "prepare nodes",
            Request::AcquireLock(..) => "take the lock",
            Request::Observe(_) => "observe",
            Request::ReadCollections(_) => "read Solr's collections",
            Request::ReadIndexes(_) | Request::ReadBaseline(_) => "query Solr",
            Request::Survey(_) => "survey",
            Request::ReadAcls(_) => "read ACLs",
            Request::Approve(_) => "run before_sync commands",
            Request::ReadPauses => "read the pauses",
            Request::ReadStore(_) => "read the backups",
            Request::Commit(_) => "commit",
            Request::CheckOnServer { .. } => "check on the server",
            Request::CheckAccess(..) => "check access",
            Request::Barrier => "barrier",
            Request::Reopen => "reopen",
            Request::Release => "release",
            Request::Done(_) => "done",
        }
    }
}
