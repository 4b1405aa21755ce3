//! The options and settings of an operation.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::acl_rules::AclPolicy;
use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::cluster::Meaning;
use treekeeper_model::protect::Glob;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{AllowKind, Bump, OnDrift, Ownership, Reason, SharedBytes, ZnodePath};
use treekeeper_plan::{BatchLimits, DeleteBudget, DriftFingerprint, Trim};
use treekeeper_secrets::SecretNames;
use treekeeper_sources::{Graft, Rules};

use crate::action::Reviewed;
use crate::gate::{Admission, HostRules, Policy};
use crate::operation::{BackupRules, FollowUpRules, Hook};

/// The options of a sync.
#[derive(Clone, Debug, Default)]
pub struct SyncOptions {
    pub mode: Mode,
    /// The sync's intent, grants and lock style.
    pub policy: Policy,
    pub wanted: CommitChoice,
    /// The operator's reason, with secrets masked, which the pin of a rollback keeps.
    pub reason: Option<Reason>,
    /// The preview that the operator has confirmed; any other plan is refused.
    pub reviewed: Option<Reviewed>,
    /// Which commits move the version of `/hosts`.
    pub bump: Bump,
    /// Limits the plan to this subtree; such a plan is never applied.
    pub within: Option<ZnodePath>,
    /// The only drift to revert; `None` for all drift.
    pub reverts: Option<BTreeSet<DriftFingerprint>>,
    /// The mode that a flag, the machine configuration or a saved plan sets; `None` leaves it to the repository.
    pub on_drift: Option<OnDrift>,
    /// Whether conflicts are refused under `keep`, because a stricter machine applies a saved plan.
    pub refuses_conflicts: bool,
    pub held: HeldDrift,
    /// Whether the orphans of a commit that is already deployed are pruned, without a repair.
    pub prunes_deployed: bool,
    /// The kinds of `[[allow]]` entries that count.
    pub allow_from_git: Vec<AllowKind>,
    /// Whether the plan only lists drift, so that no backup of it is announced.
    pub is_comparison: bool,
    /// Top-level znodes that tree files may define although running systems are known to write there.
    pub allowed_roots: Vec<ZnodePath>,
    /// The directory of the tree files in the repository.
    pub path: String,
    /// How files become a tree.
    pub rules: Rules,
    /// Whether an earlier command on this machine saw a state: if there is none now, it was removed.
    pub was_synced: bool,
    /// Whether the commit is a working tree of a shallow or partial clone, and has no ancestors here.
    pub lacks_history: bool,
    pub admission: Admission,
}

impl SyncOptions {
    /// Returns the settings that determine how a commit's files are read.
    pub(in crate::operation) fn meaning(&self) -> Meaning {
        Meaning::new(&self.path, self.rules.overlay).with_mounts(self.rules.mounts.clone())
    }
}

/// The drift that a sync keeps regardless of `on_drift`, unless the commit changes the znode.
#[derive(Clone, Debug, Default)]
pub struct HeldDrift {
    /// The subtrees whose healing is paused or contested.
    pub paths: Vec<ZnodePath>,
    /// Why those subtrees are unknown; `paths` then covers the whole tree.
    pub(in crate::operation) unknown: Option<String>,
}

impl HeldDrift {
    /// Holds the drift in these subtrees.
    pub fn at(paths: Vec<ZnodePath>) -> HeldDrift {
        HeldDrift { paths, unknown: None }
    }

    /// Holds all drift, because any of it may be a hotfix under a pause.
    pub fn unknown(why: String) -> HeldDrift {
        HeldDrift {
            paths: vec![ZnodePath::root()],
            unknown: Some(why),
        }
    }

    pub(in crate::operation) fn contains(&self, path: &ZnodePath) -> bool {
        self.paths.iter().any(|held| path.is_within(held))
    }
}

/// The commit to deploy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CommitChoice {
    /// The newest commit: if another syncer has deployed a later one, the branch is fetched again.
    #[default]
    Newest,
    /// The commit that the user named.
    Named,
    /// The commit that the cluster has when it is read, for a comparison with the live tree.
    Deployed,
}

/// Whether a sync applies its plan or only shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Applies the plan.
    #[default]
    Apply,
    /// Shows the changes that a sync would make now, and stops where the sync would stop.
    DryRun,
    /// Shows the plan even if it would be refused, with all blockers.
    Plan,
}

/// The settings that syncs and edits share.
#[derive(Clone, Debug)]
pub struct Context {
    /// The operation's unique id: 32 hexadecimal digits.
    pub sync_id: String,
    /// The actor who runs the operation, such as `user@machine`.
    pub actor: String,
    /// How long to wait for the lock.
    pub lock_wait: Duration,
    /// How many deletions pass without a grant.
    pub delete_budget: DeleteBudget,
    /// The size limits of transactions, and the size of each operation on the wire.
    pub batch_limits: BatchLimits,
    /// Globs of znodes that the configuration protects from deletion.
    pub protect: Vec<Glob>,
    /// Names of properties that look secret, beside the built-in ones.
    pub secrets: SecretNames,
    /// Which hosts a sync waits for, and in which order they deploy.
    pub hosts: HostRules,
    pub backup: BackupRules,
    /// Commands that may refuse a sync.
    pub before_sync: Vec<Hook>,
    /// The steps that are owed after a write.
    pub follow_ups: FollowUpRules,
    pub acl: Arc<AclPolicy>,
}

/// The options of an `import`, `set` or `ln`.
#[derive(Clone, Debug)]
pub struct EditOptions {
    /// Shows the plan only.
    pub dry_run: bool,
    /// The edit's grants and lock style.
    pub policy: Policy,
    /// Path of the desired tree's root.
    pub base: ZnodePath,
    /// The change to make at `base`.
    pub edit: Edit,
}

/// The ways to change a part of the tree by hand.
#[derive(Clone, Debug)]
pub enum Edit {
    /// `import`: these nodes below the base, and with `Trim::ByRoot` nothing else below them.
    Tree(Graft, Trim),
    /// `set` and `ln`: these properties of the base node; the others stay.
    Properties(Vec<(treekeeper_model::Text, treekeeper_model::Value)>),
    /// `set --raw`: exactly these data of the base node.
    Bytes(SharedBytes),
    Restore(Arc<Restore>),
}

/// The znodes that `restore` puts back.
#[derive(Clone, Debug)]
pub struct Restore {
    pub znodes: Vec<OriginalZnode>,
    /// Their ancestors in the same backup, which are restored only if they are absent.
    pub parents: Vec<OriginalZnode>,
    /// The backup, which must outlive this restore.
    pub number: u64,
    /// The rules that list the applications' keys, or why they are unknown.
    pub ownership: Result<Ownership, String>,
    /// See [`Admission::lacking`].
    pub lacking: Vec<Safeguard>,
    /// Whether the restore undoes a failed first deployment, and so is a rollback.
    pub is_rollback: bool,
}
