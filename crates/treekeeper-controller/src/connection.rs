//! Traits for the connection to a cluster, its session and its watches.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_model::audit::AUDIT_PATH;
use treekeeper_model::cluster::{ClusterReading, LockStyle, ROSTER_PATH};
use treekeeper_model::follow_up::FOLLOW_UP_PREFIX;
use treekeeper_model::history::HistoryRecord;
use treekeeper_model::lock_queue::Contender;
use treekeeper_model::problem::SessionError;
use treekeeper_model::{Observed, Problem, ZnodePath, record};
use treekeeper_plan::Plan;
use treekeeper_reconciler::LOGOUTS_PATH;
use treekeeper_reconciler::election::LEADER_PATH;
use treekeeper_reconciler::requests::{ABORT, REQUESTS_PATH};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::{Denial, Depth, Timestamp};

use super::runtime::Runtime;
use super::signal::Signal;

/// A ZooKeeper client that can also read the state of the whole cluster. Clones share the session.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait ClusterClient: Client<Error: SessionError> + Clone {
    /// Returns the runtime of the process.
    fn runtime(&self) -> impl Runtime;
    /// Reads `/hosts` and the state, and further znodes depending on `depth`.
    async fn read_cluster(&self, depth: Depth) -> Result<ClusterReading, Self::Error>;
    /// Returns the queue of the cluster lock, starting with its holder.
    async fn contenders(&self, lock: LockStyle) -> Result<Vec<Contender>, Self::Error>;
    /// Returns the history entries, oldest first.
    async fn history(&self) -> Result<Observed<Vec<HistoryRecord>>, Self::Error>;
    /// Returns the permissions that a plan needs and this session lacks.
    async fn denials(&self, plan: &Plan) -> Result<Vec<Denial>, Self::Error>;
    /// Returns the path of a NoAuth error, or `None` for other errors.
    fn denied_path(error: &Self::Error) -> Option<&str>;
    /// Returns whether an error is a deadline or a lost session, after which a write may have been applied.
    fn is_unanswered(error: &Self::Error) -> bool;

    /// Returns the wall-clock time.
    fn time(&self) -> Timestamp {
        self.runtime().time()
    }
}

/// A connection to a cluster, on which operations run one at a time.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Connection: Sized {
    type Session: ClusterClient;
    type Watches: Watches;

    /// Returns the session, which an operation may replace.
    fn session(&self) -> &Self::Session;
    /// Returns whether another operation may run on this connection.
    fn is_usable(&self) -> bool;
    /// Closes the session.
    async fn close(self);
    /// Enables the cache of the live tree, so that each operation starts from the tree that the previous one read.
    fn with_cache(self) -> Self;
    /// Makes the next operation read the entire tree if the last full read is older than `after`.
    fn rescan(&mut self, after: Duration);
    /// Returns whether a part of the cached tree has changed in a way that no watch reports.
    async fn sweep(&mut self) -> Result<bool, Problem>;
    /// Starts to compute the digest of the tree that was compared last.
    fn hash_ahead(&self);
    /// Watches the hosts' znode, the given top-level znodes and treekeeper's own znodes. A queued abort is sent to
    /// `aborts`.
    async fn watch(
        &self,
        hosts: &ZnodePath,
        roots: BTreeSet<ZnodePath>,
        aborts: &Signal<()>,
    ) -> Result<Self::Watches, WatchError>;
}

/// A reason why a session has no watches.
pub enum WatchError {
    /// The servers do not support persistent watches. The text gives the reason.
    Unsupported(String),
    Failed,
}

/// The persistent watches of one session. Dropping this value removes them.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Watches {
    /// Returns whether these watches cover exactly `roots` on the given session.
    fn is_of(&self, session: i64, roots: &BTreeSet<ZnodePath>) -> bool;
    /// Waits for the first change since the last [`Watches::take`], the first change of a coordination znode, or a broken connection.
    async fn changed(&self);
    /// Returns whether the connection is broken.
    fn is_interrupted(&self) -> bool;
    /// Returns the changes since the last call.
    fn take(&self) -> WatchedChanges;
    /// Returns the same changes as [`Watches::take`], without clearing them.
    fn peek(&self) -> WatchedChanges;
}

/// The changes that the watches have reported since they were last taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchedChanges {
    /// The changed znodes of the managed tree.
    pub paths: BTreeSet<ZnodePath>,
    /// Whether the hosts' znode or one of its descendants was written.
    pub hosts: bool,
    /// Whether a coordination znode may have changed: the election, requests, pauses, logouts, ledger or follow-ups.
    pub coordination: bool,
    /// Whether the audit log has a new entry.
    pub audit: bool,
    /// Whether there were too many changes to list, or events were lost.
    pub everything: bool,
}

impl WatchedChanges {
    /// Returns whether nothing was written.
    pub fn is_empty(&self) -> bool {
        *self == WatchedChanges::default()
    }

    /// Returns whether znodes of the managed tree were written, and nothing else.
    pub(crate) fn are_only_paths(&self) -> bool {
        !(self.paths.is_empty() || self.hosts || self.coordination || self.everything)
    }

    /// Returns whether the managed tree may have been written.
    pub(crate) fn may_affect_tree(&self) -> bool {
        self.everything || !self.paths.is_empty()
    }

    /// Returns the deepest znode whose subtree contains all written znodes, or `None` if that is the root.
    pub fn common(&self) -> Option<ZnodePath> {
        let mut common = self.paths.first()?.clone();
        while !self.paths.iter().all(|path| path.is_within(&common)) {
            common = common.parent()?;
        }
        (!common.is_root()).then_some(common)
    }

    /// Records that one of treekeeper's own znodes was written.
    pub fn note_own(&mut self, path: &str) {
        let coordinating = [LEADER_PATH, REQUESTS_PATH, LOGOUTS_PATH, FOLLOW_UP_PREFIX];
        self.coordination |= coordinating.iter().any(|own| path.starts_with(own))
            || record::declared_at(path).is_some_and(|declared| declared.wakes_daemon);
        // A host that is drained or removed blocks no sync.
        self.hosts |= path.starts_with(ROSTER_PATH);
        self.audit |= path.starts_with(AUDIT_PATH);
    }
}

/// Returns whether a path is that of a queued request to abort the running sync.
pub fn is_abort(path: &str) -> bool {
    let name = path.strip_prefix(REQUESTS_PATH);
    name.and_then(|name| name.strip_prefix('/')) == Some(ABORT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_paths_reduce_to_their_common_ancestor() {
        let of = |paths: &[&'static str]| {
            let paths = paths.iter().map(|path| ZnodePath::fixed(path)).collect();
            WatchedChanges {
                paths,
                ..WatchedChanges::default()
            }
            .common()
            .map(|path| path.to_string())
        };
        assert_eq!(of(&["/a/b"]).as_deref(), Some("/a/b"));
        assert_eq!(of(&["/a/b", "/a/b/c"]).as_deref(), Some("/a/b"));
        assert_eq!(of(&["/a/b/x", "/a/c", "/a/b"]).as_deref(), Some("/a"));
        assert_eq!(of(&["/a", "/b"]), None);
        assert_eq!(of(&[]), None);
    }
}
