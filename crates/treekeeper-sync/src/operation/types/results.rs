//! The parts of a [`Receipt`](crate::operation::Receipt) that are each the result of one step.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::{
    AllowKind, Allowed, ClusterVersion, Mount, Revision, RootScope, TargetBranch, ZnodePath, Zxid,
};
use treekeeper_plan::saved::PlanBase;
use treekeeper_plan::{Batch, LastWrite, Origins};
use treekeeper_solr::{NeededReload, SchemaFinding};

use crate::action::{Step, SyncBody};
use crate::gate::{Asked, Blocker};
use crate::operation::{CheckOutcome, Op, Restricted};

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

/// Step 2: where the commit comes from.
#[derive(Clone, Debug, Default)]
pub struct CommitOrigin {
    /// The commit's subject, if it was looked up.
    pub subject: Option<String>,
    /// The commit's branch, unless the commit was named.
    pub branch: Option<String>,
    /// The branch that the cluster has followed before this sync, and its new one, if they differ.
    pub branch_change: Option<(String, TargetBranch)>,
    /// The note about commits on a checked-out branch that the cluster does not follow; safe to print.
    pub unfollowed: Option<String>,
    /// Whether the commit is from another branch than the one that the cluster follows.
    pub is_of_other_branch: bool,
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

/// Step 4: the gates that need no tree.
#[derive(Clone, Debug, Default)]
pub struct Gates {
    /// The last question to the gates that need no tree.
    pub asked: Arc<Asked>,
    /// The writes that record missing hosts. Each is sent separately, since a refused sync writes nothing else.
    pub missed: Vec<Op>,
}

/// Step 6: the findings about the plan.
#[derive(Clone, Debug, Default)]
pub struct PlanChecks {
    /// The last write of each znode that the plan changes (`Mode::Plan` only).
    pub last_writes: Vec<Option<LastWrite>>,
    /// The `on_drift` that the repository asks for, once a plan was made; flags and the machine configuration win.
    pub repository_on_drift: treekeeper_model::OnDrift,
    /// Whether the plan only prunes the orphans of the deployed commit.
    pub only_prunes: bool,
    /// The `[[allow]]` entries that the commit needs and lacks.
    pub missing_allowances: Vec<Allowed>,
    /// The kinds of entries that the cluster accepts.
    pub allow_from_git: Vec<AllowKind>,
    /// Whether the rollback's plan removes roots without `--prune-roots`.
    pub removes_added_roots: bool,
    /// The znodes that a comparison's plan leaves to applications.
    pub owned: treekeeper_plan::owned::OwnedDifferences,
    /// The reloads that Solr needs for the plan.
    pub reloads: Vec<NeededReload>,
    /// The changes of Solr's configsets that can do harm.
    pub schema_findings: Vec<SchemaFinding>,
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
    /// How the plan is, or was, cut into transactions.
    pub batches: Vec<Batch>,
    /// The last transaction's id.
    pub zxid: Option<Zxid>,
    /// The new znodes that are not open to everybody, grouped by ACL.
    pub restricted: Vec<Restricted>,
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
