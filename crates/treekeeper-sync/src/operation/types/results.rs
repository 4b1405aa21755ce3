//! The parts of a [`Receipt`](crate::operation::Receipt) that are each the result of one step.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::{ClusterVersion, Mount, Revision, RootScope, ZnodePath};
use treekeeper_plan::Origins;
use treekeeper_plan::saved::PlanBase;

use crate::action::{Step, SyncBody};
use crate::gate::Blocker;
use crate::operation::CheckOutcome;

/// Step 1: the cluster before the operation.
#[derive(Clone, Debug, Default)]
pub struct Before {
    /// The version in `/hosts` before the operation.
    pub from: Option<ClusterVersion>,
    /// The last commit that was synced before the operation, which `/hosts` need not name.
    pub last_synced: Option<Revision>,
    /// Whether `/hosts` was set to something other than the last sync left there.
    pub altered_by_hand: bool,
}

/// Step 3: the commit's files, once they were read.
#[derive(Clone, Debug, Default)]
pub struct CommitFiles {
    /// The roots of the commit's tree, once its files were read.
    pub roots: Arc<BTreeMap<Box<str>, RootScope>>,
    /// The commit's tree files, and its mounted files and directories.
    pub sources: Arc<[String]>,
    /// See [`ValidFiles::mounts`](crate::operation::ValidFiles::mounts).
    pub mounts: Arc<[Mount]>,
    /// Whether the tree has a Solr configset. Until the files are read, the names of the deployed roots decide.
    pub has_configset: bool,
}

/// The results that only a plan or a dry run has.
#[derive(Clone, Debug, Default)]
pub struct Preview {
    /// The origins of the plan's changes, if they are known.
    pub origins: Option<Origins>,
    /// The first subtrees of a plan with drift that could be left to an application.
    pub ignorable: Vec<ZnodePath>,
    /// Whether a sync would make none of these changes, since it does not compare the tree at an equal version
    /// (`Mode::Plan` only).
    pub needs_repair: bool,
    /// Whether a sync would deploy the planned commit, which the cluster does not have yet.
    pub is_undeployed: bool,
    /// The cluster state that the plan is based on, if the plan was made to be shown.
    pub base: Option<PlanBase>,
    /// The result of the server-side dry run, if there was one.
    pub server_check: Option<CheckOutcome>,
}

/// Step 8: the transactions.
#[derive(Clone, Debug, Default)]
pub struct Writes {
    /// How many transactions were sent, the marker's included.
    pub transactions: usize,
    /// How many of how many batches an operation has applied before it ended early.
    pub applied_part: Option<(usize, usize)>,
    /// Whether another sync has written since our batches, so that their progress is not known.
    pub is_superseded: bool,
    /// Whether another sync had been interrupted between its batches.
    pub follows_interruption: bool,
    /// The generation of the state that the operation has written.
    pub written_generation: Option<u64>,
}

/// The facts that a front end adds for its hints.
#[derive(Clone, Debug, Default)]
pub struct Guidance {
    /// The blockers behind those of a refusal, which the sync would meet once they are overridden.
    pub later_blockers: Vec<Blocker>,
    /// The operator's options, which hints repeat.
    pub requested: SyncBody,
    /// The next steps in the cluster's present conditions; `None` if only the blockers are known.
    pub next_steps: Option<Vec<Step>>,
}
