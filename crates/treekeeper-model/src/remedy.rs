//! Remedies: the next steps after an error or a refusal, as data rather than text.
//!
//! `treekeeper_sync::remedies` words them for each command or page; this module names no command or flag.

use super::protect::ProtectedBy;
use super::{Phrase, ZnodePath};

/// A next step after an error or a refusal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Free text from an adapter or a file parser, which alone knows the next step.
    Custom(Phrase),
    /// Lift a blocker.
    LiftBlocker(LiftBlocker),
    /// Retry the operation.
    Retry(Retry),
    /// Run a command that shows more details.
    Inspect(Inspect),
    /// Remove a candidate from the lock queue, or wait for it.
    CandidateRemedy(CandidateRemedy),
    /// Name or create another file.
    File(FileRemedy),
    /// Correct a problem.
    Fix(Fix),
}

impl Remedy {
    /// Returns a next step in the caller's own words.
    pub fn custom(words: impl Into<Phrase>) -> Remedy {
        Remedy::Custom(words.into())
    }
}

/// The blocker to lift; the wording depends on the command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LiftBlocker {
    /// End the pause to which a daemon has yielded.
    Pause,
    /// The cluster is stopped (ALL STOP).
    Stop,
    /// Hosts that have not converged.
    Convergence,
    /// Children of the hosts' znode that report no version: they may belong to another program.
    SilentHosts,
    /// Hosts whose versions link to znodes that may not be read.
    UnreadHosts,
    /// Missing hosts.
    MissingHosts(String),
    /// Hosts that only the configuration requires: they have never registered.
    ConfiguredHosts,
    /// Missing canaries.
    Canaries,
    /// The followed branch no longer contains the deployed commit.
    Rewritten,
    /// A commit, a branch or a clone that lacks the deployed commit.
    Behind,
    /// Another repository, or another style of the lock.
    Takeover,
    /// As `Takeover`, for a tree that another repository manages.
    OtherRepository,
    /// A rollback has pinned the cluster.
    Pin,
    /// A commit that defines nothing, and the directory to which its files have moved.
    NoFiles(Option<String>),
    /// A link or a submodule in place of a directory with mounted files.
    LinkedDirectory,
    /// A file that would be misread.
    Misread,
    /// A configset that Solr would refuse or misread.
    Unloadable,
    /// One layer's file that is skipped now.
    SkippedFile,
    /// The repository's HEAD names the branch `ours`, and not the recorded one, which is `None` if it is gone.
    OtherBranch { recorded: Option<String>, ours: String },
    /// A protection from deletion, and its source.
    Protection(ProtectedBy),
    /// Another cluster, which begins at this znode.
    OtherCluster(ZnodePath),
    /// The delete budget, for this many deletions.
    DeleteBudget(usize),
    /// The first sync of these top-level znodes, which contain znodes that no file defines.
    FirstSync(Vec<ZnodePath>),
    /// Drift under `on_drift = "refuse"`.
    Drift,
    /// Conflicts under `on_drift = "never-overwrite"` at these znodes.
    Conflict(Vec<ZnodePath>),
    /// Such conflicts without a deployed commit, which `capture` needs.
    FirstConflict(Vec<ZnodePath>),
    /// A backup that exceeds its store.
    BackupSize,
    /// A backup that cannot be written.
    BackupStore,
    /// A configset that a Solr collection uses.
    Configset(ZnodePath),
    /// A configset whose new schema would break an index.
    Reindex(ZnodePath),
    /// The same, while Solr cannot say what its indexes hold.
    UncheckedIndex(ZnodePath),
    /// The same, on a machine without `[solr]`.
    IndexWithoutSolr(ZnodePath),
    /// A file that exceeds the `jute.maxbuffer` of a Solr node.
    SolrBuffer,
    /// A command of `[[before_sync]]`.
    Veto,
    /// The commit has failed in this cluster.
    FailedCommit,
    /// A commit that has failed, or was rejected, in a stage.
    Rejected(crate::Revision),
    /// The stage requires an approval of the commit.
    Approval { stage: String, commit: super::Revision },
    /// The stage may not deploy the commit yet.
    Promotion(Option<(String, super::Revision)>),
    /// A cluster with a failed commit waits for its turn, which it need not if it is also stopped.
    Turn,
    /// The cluster belongs to a stage that the configuration lacks.
    OutsideStages,
    /// A restore of ZooKeeper that no operator has accepted.
    Restored,
    /// The cluster has recorded safeguards that the configuration lacks, and whether a daemon serves it.
    Safeguards { has_daemon: bool },
    /// The same, if the daemon's own configuration lacks them.
    DaemonSafeguards,
    /// The pauses of this other cluster may contain a stop, and cannot be read.
    UnreadStops,
    /// An ACL rule names a principal that the machine does not know.
    Principal,
    /// ZooKeeper masks the digests in the ACL that a new znode would get.
    MaskedAcl,
    /// The earlier ACL of a new znode cannot be read.
    ForgottenAcl,
    /// New data at this path, which was closed, need a rule.
    ReusedPath(ZnodePath),
    /// The ACLs of deleted znodes cannot be saved.
    AclStore,
    /// An ACL rule needs a wider scope in the machine configuration.
    AclScope,
    /// An ACL would lock us out.
    Lockout,
    /// We may not change an ACL.
    Admin,
    /// The ACL principal `self` would cover fewer identities than earlier syncs have granted access.
    Identities,
    /// Anyone could read decrypted data, of this `[decrypt.NAME]` section if that is known.
    WorldReadable(Option<String>),
    /// Anyone can read a znode that is to get a secret, although its rule says otherwise.
    OpenAcl,
    /// The ACL of a znode with decrypted data grants more than its rule.
    WiderAcl,
    /// Another client could replace a znode while decrypted data is written to it.
    Replaceable,
    /// An import needs an identity to close a new znode.
    ImportIdentity,
    /// An import would write closed data to a znode that anyone can read.
    ImportTarget,
}

/// A retry, and its cause or precondition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Retry {
    /// The retry has no precondition.
    AtOnce,
    /// Nothing was written.
    FromTheStart,
    /// The retry writes only the remaining changes.
    ForTheRest,
    /// Another client wrote there meanwhile.
    AfterConflict,
    /// Another client keeps writing there, and must be found first.
    AfterStoppingOtherWriter,
    /// Connections keep dropping, and the cause must be found first.
    OnSteadyConnections,
    /// A request timed out, perhaps only because the link is slow.
    AfterTimeout,
    /// Another client took the lock before anything was written.
    WithTheLock,
    /// Concurrent syncs kept changing the data during the read.
    BetweenSyncs,
    /// The cluster's status should be checked first.
    AfterStatusCheck,
    /// The next sync repairs the tree.
    BySync,
}

/// The information to inspect next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Inspect {
    /// The holder of the lock.
    LockHolder,
    /// The cluster's current status.
    Cluster,
    /// The cluster's status, once the servers are reachable again.
    ClusterLater,
    /// The differences from the commit that was to be applied.
    Difference,
    /// The diagnosis of the servers.
    Servers,
    /// The plan for the newest commit, since nothing is left to do.
    NewestCommit,
    /// The plan of a sync.
    Plan,
    /// The errors in the files of the commit with this short id.
    Files(String),
    /// The drift of all managed znodes.
    WholeDrift,
    /// The deployment history.
    History,
    /// The properties of this znode.
    Properties(String),
}

/// The next step for a candidate of the cluster lock, which is identified by its path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CandidateRemedy {
    /// Wait for a holder that is still working.
    Await,
    /// Wait for a holder that is alive, or break it.
    AwaitOrBreak(String),
    /// Break a candidate that never expires.
    Break(String),
    /// List the candidates.
    List,
    /// List the candidates, since the named candidate may be gone.
    ListOthers,
    /// Name the candidate by its full path.
    NameFullPath,
    /// Show the candidate's current state.
    ShowCurrent,
    /// Check the candidate again before removing it.
    Recheck,
    /// Inspect the unexpected children of a candidate, and delete it recursively.
    DeleteChildren(String),
}

/// The next step for a saved plan or a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileRemedy {
    /// Make a new plan: the old one is stale.
    Replan,
    /// Make a new plan, or let a sync finish the partly applied plan.
    ReplanOrFinish,
    /// Name the repository of the plan, or make a plan from this one.
    OtherRepository,
    /// Name a file that holds a plan.
    NamePlan,
    /// Make the plan with this release.
    ReplanByThisRelease,
    /// Make a plan that is not edited.
    ReplanUnedited,
    /// Save the plan in a writable location.
    SavePlanElsewhere,
    /// Take a snapshot.
    TakeSnapshot,
    /// Save the snapshot in a writable location.
    SaveSnapshotElsewhere,
}

/// A correction that the user must make. Each comment states the problem that it solves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fix {
    /// An ACL denies the operation to treekeeper's identity.
    GrantAccess,
    /// The plan depends on a znode that may not be read, and that no rule ignores.
    GrantRead,
    /// A quota would be exceeded.
    RaiseQuota,
    /// The server rejects the ACL of new znodes.
    CorrectNewAcl,
    /// A znode is missing, or its path is wrong.
    CreateZnode,
    /// A value is too large.
    ShrinkValue,
    /// The cluster has no version that a sync can start from.
    SetClusterVersion,
    /// The data of the hosts' znode are not properties.
    RepairHostsNode,
    /// A znode holds text, and has no properties to set.
    SetAsText,
    /// The data of the hosts' znode are too large.
    ShrinkHostsData,
    /// The hosts' znode most likely belongs to another program.
    ChooseHostsPath,
    /// This release cannot read the state.
    RepairState,
    /// This release cannot read an owed step.
    ReadOwedStep,
    /// The state has an invalid glob.
    CorrectProtectedGlob,
    /// No repository is configured.
    ConfigureRepository,
    /// There is no commit to inspect.
    NameCommit,
    /// The configured directory has no tree files.
    CorrectTreeDirectory,
    /// The program or the key that decrypts files is missing or wrong.
    ConfigureDecryption,
    /// There is no directory for the mirror.
    NameMirrorDirectory,
    /// A literal secret stands where its file or variable must be named.
    ReferToSecret,
    /// The cluster version was to be set like a property.
    UseVersionCommands,
    /// The cluster is stopped (ALL STOP).
    Resume,
    /// There is no version to go back to.
    NameVersion,
    /// The version that hosts are to run is not deployed.
    DeployVersion,
    /// A running version is to be replaced, and no other was named.
    NameAnotherVersion,
}

/// Implements the conversion of each kind of step into a remedy.
macro_rules! kinds {
    ($($kind:ident => $variant:ident),*) => {
        $(impl From<$kind> for Remedy {
            fn from(step: $kind) -> Remedy {
                Remedy::$variant(step)
            }
        })*
    };
}

kinds!(LiftBlocker => LiftBlocker, Retry => Retry, Inspect => Inspect, CandidateRemedy => CandidateRemedy, FileRemedy => File, Fix => Fix);
