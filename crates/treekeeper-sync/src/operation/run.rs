//! The shell and the output of a running operation, and the ways in which a step can end it.

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{Failure, Revision};
use treekeeper_plan::DiffCache;

use super::{Outcome, Receipt, Shell};
use crate::gate::Blocker;

/// The input and output that all steps share.
pub struct Run<'a> {
    pub shell: &'a mut dyn Shell,
    /// The comparisons of earlier plans, which a daemon keeps.
    pub cache: &'a mut Option<DiffCache>,
    pub receipt: Receipt,
    pub logged: Logged,
    /// The last sync at the first read, after which a preview may read the live tree at any time.
    pub first_read: LastSync,
}

/// The facts that every sync changes: treekeeper's generation, or the commit that another syncer names in `/hosts`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LastSync {
    generation: Option<u64>,
    commit: Option<Revision>,
}

/// Whether each line that is logged only once has been logged.
#[derive(Default)]
pub struct Logged {
    pub stop: bool,
    pub resync: bool,
    pub files: bool,
}

/// An early end of the operation.
pub enum End {
    With(Box<Outcome>),
    /// A failure whose message must also report the batches that were applied.
    Failed(Failure),
    /// The same for a request that failed without writing anything.
    RequestFailed(Failure),
}

/// The reason why an attempt under the lock has not applied its plan, or does not know.
pub enum Setback {
    /// The plan is out of date.
    Replan,
    /// A transaction has no reply.
    ReplyLost,
    /// The same, and the session cannot find out the outcome.
    SessionLost,
    End(End),
}

impl<'a> Run<'a> {
    /// Returns a run with an empty receipt.
    pub fn new(shell: &'a mut dyn Shell, cache: &'a mut Option<DiffCache>) -> Run<'a> {
        Run {
            shell,
            cache,
            receipt: Receipt::default(),
            logged: Logged::default(),
            first_read: LastSync::default(),
        }
    }
}

impl LastSync {
    /// Returns the last sync that a reading shows.
    pub fn of(cluster: &ClusterReading) -> LastSync {
        LastSync {
            generation: cluster.known_state().map(|state| state.generation),
            commit: cluster.compared_commit(),
        }
    }
}

impl End {
    /// Returns the end with this outcome.
    pub fn with(outcome: Outcome) -> End {
        End::With(Box::new(outcome))
    }
}

impl From<Failure> for End {
    fn from(failure: Failure) -> End {
        End::RequestFailed(failure)
    }
}

impl From<Blocker> for End {
    fn from(blocker: Blocker) -> End {
        End::with(Outcome::Refused(vec![blocker]))
    }
}

impl<T: Into<End>> From<T> for Setback {
    fn from(end: T) -> Setback {
        Setback::End(end.into())
    }
}
