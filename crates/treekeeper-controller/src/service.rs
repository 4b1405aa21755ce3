//! The operations, git commands and programs that the controller needs for one cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use treekeeper_model::cluster::{ClusterReading, Meaning};
use treekeeper_model::follow_up::{FollowUpStep, Owed, StepResult};
use treekeeper_model::skipped::{ReplicaChanges, SkippedReplicas};
use treekeeper_model::{Failure, GitFailure, OnDrift, Problem, Revision, ZnodePath};
use treekeeper_plan::DriftFingerprint;
use treekeeper_promotion::{Comparison, Divergence, Facts, FailedChange, Member};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_solr::{CatchUp, DueReindex, ReindexResults, ReindexTerms, ReloadResults};
use treekeeper_status::drift::Compared;
use treekeeper_status::observation::Records;
use treekeeper_sync::action::ActionRequest;
use treekeeper_sync::gate::{Automatic, Recurrence, SeenGenerations};
use treekeeper_sync::intervention;
use treekeeper_sync::operation::{Event, Receipt, Restore, Timestamp};

use super::connection::Connection;
use super::last_state::LastState;
use super::runtime::Runtime;
use super::written::Written;
use crate::admission::{Clearance, ServiceRules, SyncRequest};

/// The cancellation token of a service's runtime.
pub type Cancel<S> = <<S as Service>::Runtime as Runtime>::Cancel;
/// A session of a service.
pub type Session<S> = <<S as Service>::Connection as Connection>::Session;

/// The operations on one cluster, implemented by the binary and by the simulator.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Service: Clone {
    type Runtime: Runtime;
    type Connection: Connection;
    /// The sending end of an operation's log lines and progress.
    type Updates;

    /// Returns the runtime of the process.
    fn runtime(&self) -> &Self::Runtime;
    /// Returns the service's settings. A setting that [`Service::check_settings`] rejects counts as absent.
    fn rules(&self) -> ServiceRules;
    /// Fails unless every setting that a sync needs can be used.
    fn check_settings(&self) -> Result<(), Problem>;
    /// Returns the settings that determine how the files of a commit are evaluated.
    fn meaning(&self) -> Option<Meaning>;
    /// Returns the effective drift policy, given the repository's policy.
    fn on_drift(&self, repository: OnDrift) -> OnDrift;
    /// Returns the service with a cache of the commits that it has read.
    fn with_cache(self) -> Self;
    /// Returns the service with the actor and the lock wait of a request.
    fn acting(&self, request: &ActionRequest, id: Option<&str>) -> Self;
    /// Returns whether both services have the same connection settings.
    fn has_same_connection(&self, other: &Self) -> bool;

    /// Opens a session.
    async fn connect(&self) -> Result<Self::Connection, Problem>;
    /// Opens a session with another cluster of the fleet.
    async fn connect_to(&self, cluster: &str) -> Result<Self::Connection, Problem>;
    /// Returns both ends of a stream of log lines.
    fn updates() -> (Self::Updates, impl Stream<Item = Event> + Unpin);

    /// Returns a sender without a reader. An operation would block on a reader that exists but does not read.
    fn unread_updates() -> Self::Updates {
        Self::updates().0
    }
    /// Sleeps, and shows the wait as a progress indicator called `name`.
    async fn show_wait(&self, updates: &Self::Updates, name: &'static str, span: Duration);

    /// Runs one operation, without the gates before it and the steps after it.
    async fn drive(&self, task: Task<'_>, run: &mut Run<'_, Self>) -> Receipt;
    /// Adds a warning to a receipt if the cluster has gone back to an older state since an earlier receipt.
    fn remember(&self, receipt: &mut Receipt);
    /// Returns the highest generation of the state that [`Service::remember`] has seen on this machine.
    fn last_generation(&self) -> u64 {
        0
    }

    /// Returns the generations that this machine has seen, without those before a restore that the records show as
    /// answered: by a daemon, or by `resume --sync`.
    fn seen_generations(&self, _records: &Records) -> SeenGenerations {
        SeenGenerations::default()
    }

    /// Remembers that this machine has noticed a restore, at this generation and with these records.
    fn notice_restore(&self, _generation: u64, _records: &Records) {}

    /// Forgets the generations that this machine has seen before the cluster was built anew at this time.
    fn notice_rebuild(&self, _built: Timestamp) {}

    /// Returns the state that a daemon on this machine has stored last.
    fn last_state(&self) -> LastState {
        LastState::default()
    }

    /// Returns the states that a daemon on this machine has stored under any address.
    fn all_last_states(&self) -> Vec<LastState> {
        Vec::new()
    }
    /// Stores a daemon's last state on this machine, if it has a place for that.
    fn store_last_state(&self, _state: &LastState) {}

    /// Runs a queued action, and returns its outcome and the receipt of its operation.
    async fn run_action(
        &self,
        request: &ActionRequest,
        id: &str,
        run: &mut Run<'_, Self>,
    ) -> Result<(Conclusion, Option<Receipt>), Problem>;
    /// Reads all znodes of a backup.
    async fn read_backup(&self, session: &Session<Self>, number: u64) -> Result<Restore, Problem>;

    /// Raises ALL STOP, or writes a lost pin again.
    async fn intervene(
        &self,
        connection: &mut Self::Connection,
        command: intervention::Command,
        cancel: &Cancel<Self>,
    ) -> intervention::Ending;

    /// Resolves a commit, tag or branch with git, or the newest commit if `revision` is `None`.
    async fn resolve(&self, revision: Option<&str>, cancel: &Cancel<Self>) -> Result<Revision, Problem>;
    /// Looks a commit id up in the mirror if the git host is down; `None` if a fetch has to decide.
    async fn mirrored(&self, _id: &str, _cancel: &Cancel<Self>) -> Option<Mirrored> {
        None
    }

    /// Returns how many commits the deployed commit is behind the newest, as of the last fetch.
    async fn behind(&self, cluster: &ClusterReading) -> Option<usize>;
    /// Returns whether an operation failed in git.
    fn has_git_failed(receipt: &Receipt) -> bool;
    /// Describes a series of failed fetches by the last one.
    fn git_failure(since: Timestamp, failure: &Failure) -> GitFailure;
    /// Returns the digests of trees, with `None` for files with errors; a commit that cannot be read now is left out.
    async fn digests(&self, commits: Vec<Revision>) -> BTreeMap<Revision, Option<String>>;
    /// Returns how much of a failed change a commit would bring back; nothing if the change cannot be read.
    async fn recurrence(&self, comparison: &Comparison) -> Result<Option<Recurrence>, Problem>;
    /// Compares a commit that a force push has removed with the branch that ends at `tip`.
    async fn divergence(&self, removed: &Revision, tip: &Revision) -> Result<Divergence, Problem>;
    /// Finds the commits behind a failure in the mirror, within a few seconds.
    async fn failed_change(&self, since: &Revision, failed: &Revision) -> Option<FailedChange>;
    /// Returns the znodes that a commit's `ignore` entries name without a wildcard; `None` if it cannot be read.
    async fn ignored_znodes(&self, _commit: &Revision) -> Option<Vec<ZnodePath>> {
        None
    }

    /// Returns the znodes in which a commit differs from an earlier one.
    async fn written(&self, commit: &Revision, before: Option<&Revision>) -> Result<Arc<Written>, Problem>;

    /// Returns the facts on which the cluster's stage decides, after fetching if the tip of the branch is unknown.
    async fn facts(&self, tip: Option<&Revision>, cancel: &Cancel<Self>) -> Result<Facts, Problem>;
    /// Returns the clusters of the fleet, without asking git. Without stages, it may read only their stops.
    async fn members(&self, cancel: &Cancel<Self>) -> Vec<Member>;

    /// Runs the health check once; the error is safe to print.
    async fn check_health(&self, commit: &Revision, before: Option<&Revision>) -> Result<(), String>;
    /// Runs the reloads and the required commands of a record.
    async fn run_steps(
        &self,
        session: &Session<Self>,
        updates: &Self::Updates,
        owed: &Owed,
        cluster: &ClusterReading,
        receipt: &mut Receipt,
    ) -> Round;
    /// Reloads the skipped Solr replicas that are active again.
    async fn catch_up(
        &self,
        session: &Session<Self>,
        skipped: &SkippedReplicas,
        cluster: &ClusterReading,
    ) -> CatchUp;
    /// Asks Solr for the progress of these reindexes.
    async fn check_reindexes(
        &self,
        session: &Session<Self>,
        due: &[DueReindex],
        terms: ReindexTerms,
        cluster: &ClusterReading,
    ) -> ReindexResults;

    /// Runs the optional commands, and returns the name of each with its error, if any.
    async fn run_optional(&self, receipt: &mut Receipt) -> Vec<(String, Option<String>)>;
}

/// A commit in the mirror, and the tip of the branch at the last fetch.
pub struct Mirrored {
    pub commit: Revision,
    pub tip: Revision,
}

/// An operation on the managed tree.
pub enum Task<'a> {
    /// A sync, a rollback or a plan.
    Sync(&'a SyncRequest, &'a Clearance),
    /// A comparison of the live tree, or of one subtree, with the deployed commit.
    Compare(&'a Compared, Option<ZnodePath>),
    /// A heal of exactly these changes, which is automatic unless an operator has requested it.
    Heal(&'a Compared, BTreeSet<DriftFingerprint>, Option<Automatic>),
    /// The restore of znodes from a backup.
    Restore(Restore),
}

/// The context of a running request: its connection, its progress channel and its cancellation token.
pub struct Run<'a, S: Service> {
    pub connection: &'a mut S::Connection,
    pub updates: &'a S::Updates,
    pub cancel: &'a Cancel<S>,
}

impl<'a, S: Service> Run<'a, S> {
    /// Returns the context of a request on this connection.
    pub fn new(connection: &'a mut S::Connection, updates: &'a S::Updates, cancel: &'a Cancel<S>) -> Self {
        Run {
            connection,
            updates,
            cancel,
        }
    }
}

/// The results of one attempt at the owed steps.
#[derive(Default)]
pub struct Round {
    /// Each step, with the progress that it has made.
    pub results: Vec<(FollowUpStep, StepResult)>,
    /// Whether a collection that was broken before has loaded.
    pub is_fix: bool,
    pub replicas: ReplicaChanges,
    /// Whether no step was run, because the cluster is stopped or a sync is incomplete.
    pub is_postponed: bool,
}

impl Round {
    /// Returns the round that begins with these reloads, and adds their warnings and collections to the receipt.
    pub fn of_reloads(reloads: ReloadResults, receipt: &mut Receipt) -> Round {
        for warning in reloads.warnings {
            receipt.warn_once(warning);
        }
        receipt.note_once(reloads.notes);
        for name in reloads.reloaded {
            receipt.follow_up.reloaded.retain(|other| *other != name);
            receipt.follow_up.reloaded.push(name);
        }

        let results = reloads
            .results
            .into_iter()
            .map(|(reload, result)| (FollowUpStep::Reload(reload), result));
        Round {
            results: results.collect(),
            is_fix: reloads.is_fix,
            replicas: reloads.replicas,
            is_postponed: false,
        }
    }
}
