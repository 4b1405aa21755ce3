//! The requests that an operation makes of ZooKeeper, git, Solr and the operator's commands.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use treekeeper_model::cluster::{ClusterReading, LockStyle};
use treekeeper_model::pauses::Pauses;
use treekeeper_model::{Failure, LiveTree, Observed, Relation, Revision, ZnodePath};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{Plan, TreeDigest};
use treekeeper_solr::{Baseline, IndexQuery, Indexes, Probe, Reads, Znodes};
use treekeeper_sources::Rules;

use crate::gate::Blocker;
use crate::operation::{
    AclLineage, ApprovalRequest, BarrierAnswer, CommitAnswer, Commitment, Denial, Evaluation, Event, Fetched,
    KnownCommits, LineageQuery, LockAnswer, Scope, ServerCheckAnswer, Store, Survey, Timestamp,
};

/// The input and output of an operation. It makes no decisions: it performs a request or reports its failure.
///
/// A cancelled request fails with [`Failure::interrupted`], so that the operation can still release the lock.
pub trait Shell {
    /// Returns when the last request was answered, or else when the operation began.
    fn now(&self) -> Timestamp;

    /// Shows an event to the user before the next request is performed.
    fn log(&mut self, event: Event);

    /// Offers a digest to be computed in the background, since the operation will need it.
    fn precompute(&mut self, _digest: TreeDigest) {}

    /// Announces that the remaining requests clean up, so that a cancellation must not skip them.
    fn begin_cleanup(&mut self) {}

    /// Reads `/hosts` and the state, and the hosts if they are wanted, in as few round trips as possible.
    fn read_cluster(&mut self, depth: Depth) -> Pending<'_, ClusterReading>;

    /// Fetches the repository and resolves the revision once. The znodes of `prefetch` may be read meanwhile.
    fn fetch(&mut self, known: KnownCommits, prefetch: Scope) -> Pending<'_, Fetched>;

    /// Returns how `target` relates to `deployed` in the repository.
    fn relate(&mut self, deployed: Revision, target: Revision) -> Pending<'_, Relation>;

    /// Lists the newest commits that `target` has and `deployed` lacks, newest first.
    fn list_between(
        &mut self,
        deployed: Revision,
        target: Revision,
        commits_max: usize,
    ) -> Pending<'_, Vec<Revision>>;

    /// Returns the first parent of a commit, if the repository has it.
    fn first_parent(&mut self, _commit: Revision) -> Pending<'_, Option<Revision>> {
        Box::pin(async { Ok(None) })
    }

    /// Lists the files that differ between two commits, below the directory of the tree files; `None` if git cannot.
    fn edited_files(&mut self, _old: Revision, _new: Revision) -> Pending<'_, Option<Vec<String>>> {
        Box::pin(async { Ok(None) })
    }

    /// Reads and evaluates the files of a commit.
    fn read_files(&mut self, request: FilesRequest) -> Pending<'_, Evaluation>;

    /// Reads a scope. Absent znodes are left out, and ancestors have neither their data nor their other children.
    fn observe(&mut self, scope: Scope) -> Pending<'_, LiveTree>;

    /// Reads the current and the remembered ACLs around a plan's creates and deletes. A shell in which no client sets
    /// an ACL by hand need not.
    fn read_lineage(&mut self, _query: LineageQuery) -> Pending<'_, AclLineage> {
        Box::pin(async { Ok(AclLineage::default()) })
    }

    /// Returns the requests that a snapshot cannot answer.
    ///
    /// # Errors
    /// Fails if this shell only plans against a snapshot.
    fn online(&mut self) -> Result<&mut dyn OnlineShell, Failure>;
}

/// The requests of a [`Shell`] that need ZooKeeper, Solr or the operator's commands.
pub trait OnlineShell {
    /// Creates `/hosts` and treekeeper's own znodes, if they are absent.
    fn prepare(&mut self, absent: AbsentNodes) -> Pending<'_, ()>;

    /// Takes the lock, waiting at most this long; a style replaces the configured one. The znodes of `prefetch` may be
    /// read as soon as the lock is held.
    fn acquire_lock(
        &mut self,
        wait: Duration,
        style: Option<LockStyle>,
        prefetch: Scope,
    ) -> Pending<'_, LockAnswer>;

    /// Reads Solr's live nodes, collections and changed configsets, bypassing any cache.
    fn read_collections(&mut self, reads: Reads) -> Pending<'_, Znodes>;

    /// Asks Solr which fields the segments of collections hold.
    fn read_indexes(&mut self, query: IndexQuery) -> Pending<'_, Indexes>;

    /// Asks Solr which cores it cannot load, and which of these handlers answer.
    fn read_baseline(&mut self, probes: Vec<Probe>) -> Pending<'_, Baseline>;

    /// Reads this session's identities and a scope, bypassing any cache; `/` stands for all znodes that are not
    /// reserved.
    fn survey(&mut self, scope: Scope) -> Pending<'_, Survey>;

    /// Reads the ACLs of these znodes, in their order.
    fn read_acls(&mut self, paths: Vec<ZnodePath>) -> Pending<'_, Vec<FoundAcl>>;

    /// Runs the operator's commands on a plan, and returns the first refusal.
    fn approve(&mut self, approval: Box<ApprovalRequest>) -> Pending<'_, Option<Blocker>>;

    /// Reads the pauses, bypassing any cache.
    fn read_pauses(&mut self) -> Pending<'_, Observed<Pauses>>;

    /// Lists the backups, and reads the ACLs of these znodes. The inner error says why no backup can be made.
    fn read_store(&mut self, paths: Vec<ZnodePath>) -> Pending<'_, Result<Store, String>>;

    /// Applies transactions in order, each only if the one before was applied.
    fn commit(&mut self, commitment: Arc<Commitment>) -> Pending<'_, CommitAnswer>;

    /// Sends each transaction with a final check that must fail, so that the server validates it and applies nothing.
    /// The first transaction also creates the absent znodes.
    fn check_on_server(
        &mut self,
        absent: AbsentNodes,
        commitment: Arc<Commitment>,
    ) -> Pending<'_, ServerCheckAnswer>;

    /// Lists the changes of a plan that an ACL denies, and tests that the servers take a request of this size.
    fn check_access(&mut self, plan: Arc<Plan>, request_bytes: usize) -> Pending<'_, Vec<Denial>>;

    /// Waits for the transactions in flight, writes a barrier on the same session, and reads the cluster.
    fn barrier(&mut self) -> Pending<'_, BarrierAnswer>;

    /// Opens a new session, waits until the lock's candidates are gone, and reads the cluster.
    fn reopen(&mut self) -> Pending<'_, ClusterReading>;

    /// Releases the lock if it is still held.
    fn release(&mut self) -> Pending<'_, ()>;
}

/// The answer to a request. It is boxed, so that the operation is compiled once for all shells.
pub type Pending<'a, T> = LocalBoxFuture<'a, Result<T, Failure>>;

/// The commit whose files are to be read.
#[derive(Clone, Debug)]
pub struct FilesRequest {
    pub revision: Revision,
    /// The directory of the files, if it is not the configured one.
    pub path: Option<String>,
    /// The rules that turn the files into a tree, for a shell that evaluates them as they arrive.
    pub rules: Arc<Rules>,
    /// Whether the commit is or was deployed, so that this machine's write limits do not make it invalid.
    pub was_deployed: bool,
    /// Whether the cluster records that deployment, so that the size of the tree does not make it invalid either.
    pub is_in_history: bool,
    /// The znodes that will most likely be read next and may be prefetched; empty if the lock is taken first.
    pub prefetch: Scope,
}

/// The znodes that a sync needs, as far as they are absent.
#[derive(Clone, Debug)]
pub struct AbsentNodes {
    pub hosts: Option<Absent>,
    /// Data for the state node.
    pub state: Option<Vec<u8>>,
}

/// A node that may be absent, and the data to create it with.
pub type Absent = (ZnodePath, Vec<u8>);

/// How much of the cluster's own nodes to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// `/hosts` and the state: enough to detect that there is nothing to do.
    Versions,
    /// Also the hosts below `/hosts` and the list of history entries.
    Hosts,
    /// Also the roster and the rollout.
    HostRecords,
    /// All of them except the unreadable ones, for display.
    Permitted,
}
