//! One sync, import or edit as a state machine: it issues requests, takes the shell's answers, and ends with a receipt.
//!
//! Nothing here waits, reads a clock or does input and output: [`Operation::next`] takes an answer and returns the
//! next request, so the same operation runs over a real server and in a simulator, and every point where a process
//! can die is a gap between two calls.
//! The shell turns requests into ZooKeeper messages; this module decides which requests are made.

mod acl_phase;
mod acls;
mod adopted;
mod answer;
mod apply;
mod backup;
mod begin;
mod commitment;
mod configsets;
mod conflicts;
mod denial;
mod drift;
mod earlier;
mod edit;
mod encrypted;
mod failure;
mod follow_up;
mod held;
mod history;
mod hooks;
mod hosts;
mod known;
mod landed;
mod lost_reply;
mod options;
mod outcome;
mod owned;
mod planning;
mod recreated;
mod refusal;
mod restore;
mod restricted;
mod run_time;
mod saved;
mod saving;
mod scope;
mod server_check;
mod shared_json;
mod source;
mod stale;
mod store;
mod sync;
#[cfg(test)]
mod tests;
mod transaction;
mod unchanged;
mod unusable;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

pub use jiff::Timestamp;

use crate::action::Overrides;
use crate::gate::Target;
use crate::layer::Rules;
use crate::model::cluster::ClusterReading;
use crate::model::protect::Glob;
use crate::model::{DataVersion, DesiredTree, Intent, Redaction, Revision, ZnodePath};
use crate::plan::{Counts, DiffCache, Plan, TreeDigest};

pub use acl_phase::ACL_GROUP_MAX;
pub use acls::Survey;
pub use answer::{Answer, CommitAnswer, LockAnswer, OpFault, ServerCheckAnswer};
pub use commitment::{Commitment, Op, Transaction};
pub use denial::{Denial, Right};
pub use failure::{Failure, FailureKind};
pub use follow_up::FollowUpRules;
pub use held::LockHeld;
pub use hooks::{ApprovalRequest, Hook};
pub use known::KnownCommits;
pub use options::{CommitChoice, Context, Edit, EditOptions, HeldDrift, Mode, Restore, SyncOptions};
pub use outcome::{Event, FollowUp, FollowUpEnd, Outcome, Receipt};
pub use refusal::{CheckOutcome, Refusal};
pub use restricted::Restricted;
pub use saving::{Backup, BackupRules, Store, Unsaved};
pub use scope::Scope;
pub use stale::Stale;
pub use unusable::unusable;

/// A request that the shell performs for an operation.
#[derive(Clone, Debug)]
pub enum Request {
    /// Read `/hosts` and the state, and the hosts if they are wanted, in as few round trips as possible.
    ReadCluster(Depth),
    /// Fetch the repository and resolve the revision once.
    Fetch {
        /// The commits that need not be looked up in git.
        known: KnownCommits,
        /// The znodes that will most likely be read later and may be prefetched; empty if that is uncertain.
        prefetch: Scope,
    },
    /// Return how `target` relates to `deployed` in the repository.
    Relate { deployed: Revision, target: Revision },
    /// List the newest commits that `target` has and `deployed` lacks, newest first.
    ListBetween {
        deployed: Revision,
        target: Revision,
        commits_max: usize,
    },
    /// Read the tree files at the commit.
    ReadFiles {
        revision: Revision,
        /// The directory of the files, if it is not the configured one.
        path: Option<String>,
        /// The rules that turn the files into a tree, for a shell that evaluates them as they arrive.
        rules: Arc<Rules>,
        /// Whether the commit is or was deployed, so that this machine's write limits do not make it invalid.
        was_deployed: bool,
        /// The znodes that will most likely be read next and may be prefetched; empty if the lock is taken first.
        prefetch: Scope,
    },
    /// Create `/hosts` and treekeeper's own znodes, if they are absent.
    Prepare {
        /// The hosts' node, if it is absent.
        hosts: Option<Absent>,
        /// Data for an absent state node.
        state: Option<Vec<u8>>,
    },
    /// Take the lock, waiting at most this long; a style replaces the configured one.
    AcquireLock(Duration, Option<crate::model::cluster::LockStyle>),
    /// Read these subtrees completely; znodes that do not exist are left out of the tree.
    Observe(Scope),
    /// Read Solr's live nodes, collections and changed configsets, bypassing any cache.
    ReadCollections(crate::solr::Reads),
    /// Ask Solr which fields the segments of collections hold.
    ReadIndexes(crate::solr::IndexQuery),
    /// Ask Solr which cores it cannot load, and which of these handlers answer.
    ReadBaseline(Vec<crate::solr::Probe>),
    /// Read this session's identities and these znodes, bypassing any cache; `/` stands for all znodes that are not
    /// reserved.
    Survey(Scope),
    /// Read the ACLs of these znodes.
    ReadAcls(Vec<ZnodePath>),
    /// Run the operator's commands on a plan, until one refuses it.
    Approve(Box<ApprovalRequest>),
    /// List the backups, and read the ACLs of these znodes.
    ReadStore(Vec<ZnodePath>),
    /// Apply transactions, in order, each only if the one before was applied.
    Commit(Arc<Commitment>),
    /// Send each transaction with a final check that must fail, so that the server validates it and applies nothing.
    /// The first transaction also creates the znodes that `Prepare` would.
    CheckOnServer {
        /// The hosts' node, if it is absent.
        hosts: Option<Absent>,
        /// Data for an absent state node.
        state: Option<Vec<u8>>,
        commitment: Arc<Commitment>,
    },
    /// List the changes of the plan that an ACL denies, and test that the servers take a request of this many bytes.
    CheckAccess(Arc<Plan>, usize),
    /// Wait for the transactions in flight, write a barrier on the same session, and read the cluster.
    Barrier,
    /// On a new session: wait until the lock's candidates are gone, and read the cluster.
    Reopen,
    /// Release the lock if it is still held.
    Release,
    /// The operation has finished.
    Done(Box<Receipt>),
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
    Fleet,
    /// All of them except the unreadable ones, for display.
    Permitted,
}

/// How often a plan is made again when the tree changes under it (docs/internals/protocol.md).
pub const REPLANS_MAX: usize = 5;

/// How many batches are in flight at once (docs/internals/protocol.md).
const BATCHES_IN_FLIGHT_MAX: usize = 4;

/// The answer that the operation is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OperationStep {
    Starting,
    Reading,
    Fetching,
    Relating,
    ReadingFiles,
    ReadingHosts,
    Preparing,
    Locking,
    LockedReading,
    LockedRelating,
    Observing,
    ReadingEarlier,
    ListingBetween,
    ReadingCollections,
    AskingSolr,
    Surveying,
    ReadingAcls,
    Approving,
    CheckingCreations,
    ReadingStore,
    BackingUp,
    Discarding,
    ListingLeftovers,
    Sweeping,
    CheckingAccess,
    ListingDenials,
    CheckingOnServer,
    CheckingDenials,
    Committing,
    AwaitingBarrier,
    Reopening,
    VerifyingAcls,
    Releasing,
    Finished,
}

/// The kind of operation.
#[derive(Debug)]
enum Goal {
    Sync,
    Edit(Box<EditOptions>),
}

/// The times of events.
#[derive(Debug, Default)]
struct Clock {
    /// When the last answer came.
    now: Timestamp,
    /// When the first request was made.
    started: Timestamp,
    asked_for_lock: Timestamp,
    /// When the lock was asked for, by the server's clock.
    locked_ms: i64,
}

/// The log events of a running operation.
#[derive(Debug, Default)]
struct EventLog {
    /// The events that the shell has not taken yet.
    events: Vec<Event>,
    /// Whether each line that is logged only once has been logged.
    stop: bool,
    resync: bool,
    files: bool,
}

/// The commit, once it is known.
#[derive(Debug, Default)]
struct Resolved {
    target: Option<Target>,
    /// The directory of the commit's files, if they have moved since.
    former_path: Option<String>,
    /// Whether the commit is deployed already, and only its branch is recorded.
    only_changes_branch: bool,
    /// The branch that the cluster has followed so far, if the sync records another one.
    former_branch: Option<String>,
    fetched_again: bool,
    fetched_in_lock: bool,
    /// The relation to the deployed commit, while git relates the target to the commit that was seen.
    to_deployed: Option<crate::gate::Relation>,
}

/// The contents of the commit's files, once they are read.
#[derive(Debug, Default)]
struct Files {
    names: Arc<[String]>,
    desired: Option<Arc<DesiredTree>>,
    /// The digest of the desired tree, if it is stored or compared.
    digest: Option<TreeDigest>,
    /// The globs that the repository protects from deletion.
    protect: Vec<Glob>,
    /// Files whose names resemble those of tree files.
    unread: Vec<String>,
    validated: crate::layer::validation::ValidationSummary,
    /// The digest in the state, if its tree differs from this one only in how files are encrypted.
    reencrypts: Option<String>,
}

/// The transactions that were sent, and their progress.
#[derive(Debug, Default)]
struct Attempt {
    commitment: Option<Arc<Commitment>>,
    /// The number of plans that conflicted with other writers.
    replans: usize,
    /// The number of applied batches and the total, between the first and the last transaction.
    progress: Option<(usize, usize)>,
    /// The counts of the changes that earlier commitments applied.
    landed: Counts,
    /// The changes themselves, for the receipt.
    earlier_parts: landed::Landed,
    /// Whether it is still unknown how much of an edit's last commitment was applied.
    is_unanswered: bool,
    /// The znodes whose ACLs those commitments were to change.
    earlier_acls: BTreeSet<ZnodePath>,
    /// The digest of the plan that would undo the current plan.
    inverse: Option<String>,
    /// The node at which the server denied a transaction.
    denied: Option<ZnodePath>,
    /// Entries of the history that could not be deleted.
    undeletable: BTreeSet<u64>,
    /// The operation's number in the history, once a backup has needed one.
    number: Option<u64>,
    /// Whether `/treekeeper` must be created for the backup.
    lacks_own_root: bool,
    /// Whether the server refused an entry in the ring of edits.
    is_unrecordable: bool,
    /// Whether no ACL is known to deny the current plan.
    is_permitted: bool,
}

/// One sync, import or edit.
#[derive(Debug)]
pub struct Operation {
    goal: Goal,
    options: SyncOptions,
    context: Context,
    /// The grants given to this run, which hold for any commit. The options may hold more grants, which an earlier run
    /// stored in the cluster for one commit.
    given_overrides: Overrides,
    step: OperationStep,
    clock: Clock,
    output: EventLog,
    receipt: Receipt,
    /// The latest reading of the cluster.
    cluster: ClusterReading,
    /// The data version of `/hosts`, if it was None before the operation began.
    stop_seen: Option<DataVersion>,
    commit: Resolved,
    files: Files,
    earlier: earlier::EarlierCommits,
    between: conflicts::IntermediateCommits,
    acls: acls::AclState,
    configsets: configsets::ConfigsetState,
    backup: backup::BackingUp,
    store_changes: store::StoreChanges,
    /// Our candidates, as long as the lock is held.
    candidates: Vec<ZnodePath>,
    plan: Option<Arc<Plan>>,
    attempt: Attempt,
    /// Set when only the tree can show whether an edit was applied.
    is_verifying_edit: bool,
    redaction: Option<Redaction>,
    /// Set when a saved plan is to be applied.
    applying: Option<saved::Applying>,
    check: server_check::ServerCheckState,
    /// The cached comparisons of earlier plans of the same trees.
    memory: Option<DiffCache>,
}

impl Operation {
    /// Returns the events to show to the user before the next request is performed, in order.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.output.events)
    }

    /// Takes the answer to the last request (`Answer::Done` to start) and returns the next request.
    ///
    /// After `Request::Done` it must not be called again.
    pub fn next(&mut self, answer: Answer, now: Timestamp) -> Request {
        self.clock.now = now;
        match (self.step, answer) {
            (OperationStep::ReadingEarlier, Answer::Failed(failure)) => self.earlier_failed(failure),
            (_, Answer::Failed(failure)) => self.failed(failure),
            (OperationStep::Starting, _) => {
                self.clock.started = now;
                self.request(OperationStep::Reading, Request::ReadCluster(Depth::Versions))
            }
            (OperationStep::Reading, Answer::Cluster(cluster)) => self.begin(cluster, now),
            (
                OperationStep::Fetching,
                Answer::Fetched {
                    revision,
                    repository,
                    branch,
                },
            ) => self.fetched(revision, repository, branch),
            // Git has reported whether the target descends from the deployed commit.
            (OperationStep::Relating, Answer::Relation(relation)) => self.related(relation),
            (OperationStep::ReadingFiles, answer @ (Answer::Files { .. } | Answer::Desired { .. })) => {
                self.take_files(answer)
            }
            (OperationStep::ReadingFiles, Answer::Invalid(diagnostics)) => {
                self.end(Outcome::Invalid(diagnostics))
            }
            (OperationStep::ReadingHosts, Answer::Cluster(cluster)) => self.read_hosts(cluster, now),
            (OperationStep::Preparing, Answer::Done) => self.prepared(),
            (OperationStep::Locking, Answer::Lock(LockAnswer::Busy(holder))) => self.lock_busy(holder),
            (OperationStep::Locking, Answer::Lock(LockAnswer::Held { candidates, since_ms })) => {
                self.candidates = candidates;
                self.clock.locked_ms = since_ms;
                self.reread_under_lock()
            }
            (OperationStep::LockedReading, Answer::Cluster(cluster)) => self.read_locked(cluster, now),
            (OperationStep::LockedRelating, Answer::Relation(relation)) => self.related_locked(relation),
            // The live tree has been read. The plan is computed, and checked against Solr and the ACLs.
            (OperationStep::Observing, Answer::Observed(observed)) => self.observed(observed),
            (OperationStep::ReadingCollections, Answer::Collections(read)) => self.collections_read(&read),
            (OperationStep::AskingSolr, Answer::Indexes(indexes)) => self.indexes_read(Some(&indexes)),
            (OperationStep::AskingSolr, Answer::Baseline(baseline)) => self.baseline_read(baseline),
            (OperationStep::Surveying, Answer::Surveyed(survey)) => self.surveyed(*survey),
            (OperationStep::ReadingAcls, Answer::Acls(read)) => self.acls_read(read),
            (OperationStep::VerifyingAcls, Answer::Acls(read)) => self.acls_verified(&read),
            // Earlier commits are read to tell drift from the changes of the target.
            (OperationStep::ReadingEarlier, Answer::Files { files, .. }) => self.earlier_files(files),
            (OperationStep::ReadingEarlier, Answer::Desired { desired, .. }) => {
                self.earlier_read(Some(*desired))
            }
            (OperationStep::ReadingEarlier, Answer::Invalid(_)) => self.earlier_read(None),
            (OperationStep::ListingBetween, Answer::Commits(commits)) => self.listed_between(commits),
            // The `[[before_sync]]` commands have accepted the plan.
            (OperationStep::Approving, Answer::Done) => self.approved(),
            (OperationStep::CheckingCreations, Answer::Acls(read)) => self.creations_read(&read),
            // A failed operation removes the backup that it wrote and did not need.
            (OperationStep::ListingLeftovers, Answer::Store(store)) => self.sweep(store),
            (OperationStep::Sweeping, Answer::Commit(_)) => {
                self.request(OperationStep::Releasing, Request::Release)
            }
            (OperationStep::Approving, Answer::Vetoed(blocker)) => self.refuse(vec![blocker]),
            (OperationStep::ReadingStore, Answer::Store(store)) => self.store_read(store),
            (OperationStep::BackingUp | OperationStep::Discarding, Answer::Commit(answer)) => {
                self.backed_up(answer)
            }
            (OperationStep::CheckingAccess, Answer::Denied(denied)) => self.access_checked(denied),
            (OperationStep::ListingDenials, Answer::Denied(denied)) => self.refuse_denied(denied),
            (OperationStep::CheckingOnServer, Answer::ServerChecked(verdict)) => self.server_checked(verdict),
            (OperationStep::CheckingDenials, Answer::Denied(denied)) => self.denials_checked(denied),
            (OperationStep::Committing, Answer::Commit(answer)) => self.committed(answer),
            // After a lost reply or session, a new reading shows which transactions were applied.
            (OperationStep::AwaitingBarrier, Answer::BarrierAnswered { held, cluster }) => {
                self.barrier_answered(held, cluster, now)
            }
            (OperationStep::Reopening, Answer::Cluster(cluster)) => self.reopened(cluster),
            (OperationStep::Releasing, Answer::Done) => self.finish(),
            (step, answer) => unreachable!("the shell answered {step:?} with {answer:?}"),
        }
    }

    fn take_files(&mut self, answer: Answer) -> Request {
        match answer {
            Answer::Files { files, protect } => {
                self.files.protect = protect;
                self.read_files(files)
            }
            Answer::Desired {
                names,
                desired,
                protect,
                unread,
                validated,
            } => {
                self.files.protect = protect;
                self.files.unread = unread;
                self.files.validated = validated;
                self.files_read(names, *desired)
            }
            _ => unreachable!("only these two hold files"),
        }
    }

    /// Returns the request, and records which answer the operation now waits for.
    fn request(&mut self, step: OperationStep, request: Request) -> Request {
        self.step = step;
        request
    }

    /// Ends with `outcome`, releasing the lock first if it is held.
    fn end(&mut self, outcome: Outcome) -> Request {
        self.receipt.outcome = outcome;
        if self.candidates.is_empty() {
            self.finish()
        } else if self.store_changes.is_ahead {
            // A backup that was written ahead may be unneeded, and can be removed only under the lock.
            self.request(OperationStep::ListingLeftovers, Request::ReadStore(Vec::new()))
        } else {
            self.request(OperationStep::Releasing, Request::Release)
        }
    }

    /// Completes the receipt and ends the operation.
    fn finish(&mut self) -> Request {
        self.note_new_branch();

        // Recording a new branch for the deployed commit is a write, but not a deployment.
        if self.commit.only_changes_branch && matches!(self.receipt.outcome, Outcome::Applied) {
            self.receipt.outcome = Outcome::InSync;
            self.plan = None;
        }

        if let Some(plan) = &mut self.plan {
            let earlier = std::mem::take(&mut self.attempt.earlier_parts);
            earlier.complete(plan, &mut self.receipt, &self.context.batch_limits);
        }
        self.report_unsaved();
        self.report_findings();

        self.receipt.secrets = self.context.secrets.clone();
        self.receipt.is_restore = self.restored().is_some();
        self.receipt.is_rollback = self.options.policy.intent == Intent::Rollback;
        self.receipt.follow_up.sync_id =
            (self.options.mode == Mode::Apply && self.is_followed_up()).then(|| self.context.sync_id.clone());
        // Decrypted data must not leave the operation with the plan.
        self.receipt.plan = self.plan.take().as_ref().map(Plan::concealed);
        self.receipt.generation = self.cluster.state.state().map(|state| state.generation);

        let receipt = std::mem::take(&mut self.receipt);
        self.request(OperationStep::Finished, Request::Done(Box::new(receipt)))
    }
}
