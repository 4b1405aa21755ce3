//! Runs an operation over a borrowed session, and completes its receipt.
//!
//! The driver makes no decisions: it performs a request or reports its failure. The caller may cancel between two
//! requests.

mod reads;
mod requests;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_model::cluster::{ClusterReading, LockStyle};
use treekeeper_model::{DesiredTree, Failure, FailureKind, LiveTree, Revision};
use treekeeper_session::{self as zk, ExpectedChildren};
use treekeeper_sources::Rules;
use treekeeper_sync::exchange::LastReading;
use treekeeper_sync::operation::{
    CommitAnswer, Commitment, Depth, Evaluation, Event, Fetched, FilesRequest, KnownCommits, LockAnswer,
    Mode, Outcome, Receipt, Restricted, Scope, Timestamp,
};

use super::after_operation::{check_backup_access, note_missed, restricted};
use super::annotate::{annotate, deployed, needs_annotation};
use super::git_thread::GitThread;
use super::prefetch::Prefetch;
use super::request_size::dropped;
use super::{Connection, Job, RepositorySource, Updates, no_repository};
use crate::solr::Solr;

/// Runs a job to completion on the session of `connection`.
///
/// When `cancel` is cancelled, the operation ends at the next gap between two requests: waits and reads are
/// abandoned at once, a transaction in flight is finished, the lock is released.
pub async fn drive(
    job: Job,
    connection: &mut Connection,
    updates: &Updates,
    cancel: &CancellationToken,
) -> Receipt {
    // The operation borrows the comparisons of earlier operations, and returns them at the end.
    let mut cache = connection.diff_cache.as_mut().map(std::mem::take);
    connection.session.begin(updates.progress());
    let mut operation = job.operation;
    if let Some(solr) = job.solr.as_ref().filter(|_| operation.may_reload()) {
        let fault = cancel
            .run_until_cancelled(crate::solr::chroot_fault(solr, &connection.session))
            .await;
        operation = operation.with_solr_fault(fault.flatten());
    }
    let mut driver = Driver {
        connection,
        git: job.repository.map(GitThread::new),
        solr: job.solr,
        takes_lock: operation.takes_lock(),
        events: Vec::new(),
        answered_at: Timestamp::now(),
        trees: Vec::new(),
        updates,
        cancel,
        cancelled: Arc::default(),
        given_reading: job.cluster,
        prefetch: None,
        uncached: None,
        expected_children: Arc::default(),
        desired: None,
        fetched: None,
        rules: Arc::default(),
        restricted: Vec::new(),
        last_reading: LastReading::default(),
        is_cleaning_up: false,
    };

    if let Some(tree) = operation.imported_tree() {
        driver.expected_children.complete(&tree);
    }

    let refusing = operation.needs_backup().then(|| operation.mode());
    let mut receipt = operation.run(&mut driver, &mut cache).await;
    updates.events(std::mem::take(&mut driver.events)).await;

    if let Some(plans) = &mut driver.connection.diff_cache {
        *plans = cache.unwrap_or_default();
    }
    driver.conclude(&mut receipt, refusing).await;
    driver.conclude_with_git(&mut receipt).await;
    driver.stop_reading().await;
    if !driver.trees.is_empty() && driver.connection.diff_cache.is_none() {
        // Freeing 100,000 nodes takes long, and nothing depends on it: the process may exit meanwhile.
        let trees = (driver.trees, driver.desired, driver.uncached);
        std::thread::spawn(move || drop(trees));
    }
    receipt
}

struct Driver<'a> {
    connection: &'a mut Connection,
    git: Option<GitThread>,
    solr: Option<Solr>,
    takes_lock: bool,
    /// The events to show before the next request.
    events: Vec<Event>,
    answered_at: Timestamp,
    /// The trees of all commits that were read, which are freed at the end.
    trees: Vec<Arc<DesiredTree>>,
    updates: &'a Updates,
    cancel: &'a CancellationToken,
    /// When the cancellation was noticed. All requests share one grace period.
    cancelled: Arc<OnceLock<Instant>>,
    /// The caller's reading of the cluster, until the operation asks for it.
    given_reading: Option<ClusterReading>,
    /// The part of the tree that is read before it is requested.
    prefetch: Option<Prefetch>,
    /// The live tree of the current plan, if it came from the servers and no znode was ignored.
    uncached: Option<(Scope, LiveTree)>,
    /// The children that the files define; cleared after the live tree is read.
    expected_children: Arc<ExpectedChildren>,
    /// The desired tree of the commit to deploy.
    desired: Option<DesiredTree>,
    /// The commit to deploy; the files of earlier ones are read too.
    fetched: Option<Revision>,
    /// The rules with which that commit was read.
    rules: Arc<Rules>,
    /// The new znodes that are not open to every client.
    restricted: Vec<Restricted>,
    last_reading: LastReading,
    /// Whether the remaining requests are performed even after a cancellation.
    is_cleaning_up: bool,
}

impl Driver<'_> {
    /// Returns the token that stops the sending of further transactions.
    fn halt(&self) -> CancellationToken {
        if self.is_cleaning_up {
            CancellationToken::new()
        } else {
            self.cancel.clone()
        }
    }

    async fn send(&mut self, commitment: &Arc<Commitment>) -> CommitAnswer {
        // A prefetch that no plan has used is older than this write.
        self.prefetch = None;
        let session = &self.connection.session;
        let connection = self.connection.session.connection();
        if let Err(answer) = self
            .last_reading
            .confirm(connection, zk::read_cluster(session, Depth::Versions))
            .await
        {
            return answer;
        }

        let (answer, restricted) = zk::commit(session, commitment, connection, &self.halt()).await;

        // A later plan of the same operation has only the znodes that are still missing.
        if !matches!(answer, CommitAnswer::Rejected { transaction: 0, .. }) {
            for group in restricted {
                if self.restricted.iter().all(|earlier| earlier.acl != group.acl) {
                    self.restricted.push(group);
                }
            }
        }
        answer
    }

    async fn fetch_commit(&mut self, known: KnownCommits, prefetch: Scope) -> Result<Fetched, Failure> {
        // An earlier prefetch may be older than the commit that is fetched here.
        self.prefetch = None;
        self.prefetch_without_files(&prefetch);

        let updates = self.updates;
        let git = self.git()?;
        let named = git.idle().filter(|source| !source.is_of_branch);
        let answer = match named.and_then(|source| source.cached_commit_and_root(&known)) {
            Some((revision, repository)) => Fetched {
                revision,
                repository,
                branch: None,
            },
            None => {
                let fetching = git.run(move |source| source.fetch_target(&known));
                updates.while_fetching(fetching).await?
            }
        };

        self.fetched = Some(answer.revision.clone());
        Ok(answer)
    }

    /// Reads the files, and meanwhile prefetches the part of the tree that will most likely be requested.
    async fn evaluate(&mut self, request: FilesRequest) -> Result<Evaluation, Failure> {
        self.prefetch_without_files(&request.prefetch);
        let is_read = self.prefetch.as_ref().is_none_or(Prefetch::is_finished);
        // While the prefetch runs, its progress is shown.
        let progress = if is_read {
            Arc::clone(self.updates.progress())
        } else {
            Arc::default()
        };

        let is_target = self.fetched.as_ref() == Some(&request.revision);
        if is_target {
            self.rules = Arc::clone(&request.rules);
        }
        let git = self.git.as_mut().ok_or_else(no_repository)?;
        // A cached tree saves starting the git thread. The lookup covers only the configured directory, which
        // `path` overrides.
        let known = match request.path {
            None => git
                .idle()
                .and_then(|source| source.cached_tree(&request.revision, &request.rules)),
            Some(_) => None,
        };
        let read = move |source: &mut RepositorySource| {
            source.read_desired_at(request.path, &request.revision, &request.rules, &progress)
        };
        let read = match known {
            Some(known) => Ok(known),
            None => git.run(read).await?,
        };

        // An operation can read other commits too, but the live tree is compared with the target.
        if is_target && let Ok(files) = &read {
            self.expected_children.complete(&files.desired.tree);
            self.desired = Some(DesiredTree::clone(&files.desired));
            self.prefetch(request.prefetch);
        }
        self.trees
            .extend(read.iter().map(|files| Arc::clone(&files.desired)));
        Ok(read)
    }

    /// Updates the session's state according to the outcome, and completes the receipt with follow-up reads.
    /// `refusing` is the mode of an operation that needs its backup.
    async fn conclude(&mut self, receipt: &mut Receipt, refusing: Option<Mode>) {
        match receipt.outcome {
            Outcome::Applied => {
                // The last transaction has deleted the lock candidates.
                self.connection.lock.candidates.clear();
                receipt.writes.restricted = std::mem::take(&mut self.restricted);
            }
            // Servers that were restored from a backup may bring a candidate back. Closing its session removes it.
            Outcome::LockHeld(ref held) if held.is_held_by(self.connection.session.id()) => {
                self.connection.must_close = true;
            }
            // Record when hosts were first found missing, which their own agents cannot do.
            Outcome::Refused(_) => {
                note_missed(
                    &self.connection.session,
                    std::mem::take(&mut receipt.gates.missed),
                )
                .await
            }
            Outcome::Failed(ref failure) if failure.kind == FailureKind::ConnectionBreaks => {
                self.connection.must_close = true;
                // If the servers dropped the connection because a transaction is too large, say so.
                if let Some(dropped) = dropped(&self.connection.session, receipt).await {
                    receipt.outcome = Outcome::Failed(dropped);
                }
            }
            Outcome::Planned if !self.cancel.is_cancelled() => {
                // A preview lists the new znodes that would not be open to every client.
                receipt.writes.restricted = restricted(&self.connection.session, receipt).await;
                check_backup_access(&self.connection.session, receipt, refusing).await;
            }
            _ => {}
        }
    }

    /// Notes the deployed branch for the next fetch, or adds what only git knows. A failure loses only that.
    async fn conclude_with_git(&mut self, receipt: &mut Receipt) {
        let Some(git) = &mut self.git else {
            return;
        };
        if let (Some(branch), Some(commit)) = (receipt.fetched.branch.clone(), receipt.revision.clone()) {
            let deployed = deployed(receipt).unwrap_or(commit);
            let note = git.run(move |source| source.unfollowed_note(&branch, &deployed));
            if let Some(Ok(note)) = self.cancel.run_until_cancelled(note).await {
                receipt.fetched.unfollowed = note;
            }
        }

        if let (Outcome::Applied, Some(branch)) = (&receipt.outcome, receipt.fetched.branch.clone()) {
            let commit = receipt.revision.clone();
            let following = git.run(move |source| {
                source.follow(&branch)?;
                let mirror = source.mirror()?;
                Ok(commit.and_then(|commit| mirror.known_subject(&commit)))
            });
            // A daemon, which has a cache, logs no subjects.
            if let Ok(subject) = following.await
                && self.connection.diff_cache.is_none()
            {
                receipt.fetched.subject = subject;
            }
        }

        if needs_annotation(receipt) {
            let mut copy = Box::new(receipt.clone());
            let rules = Arc::clone(&self.rules);
            let annotating = git.run(move |source| {
                annotate(&mut copy, source, &rules);
                Ok(copy)
            });
            if let Some(Ok(annotated)) = self.cancel.run_until_cancelled(annotating).await {
                *receipt = *annotated;
            }
        }
    }

    fn solr(&mut self) -> Result<&Solr, Failure> {
        self.solr
            .as_ref()
            .ok_or_else(|| Failure::new("the machine configuration has no [solr] section"))
    }

    fn git(&mut self) -> Result<&mut GitThread, Failure> {
        self.git.as_mut().ok_or_else(no_repository)
    }

    async fn acquire(
        &mut self,
        wait: Duration,
        style: Option<LockStyle>,
        prefetch: Scope,
    ) -> Result<LockAnswer, Failure> {
        let Connection {
            options,
            session,
            lock,
            ..
        } = &mut *self.connection;
        let busy = zk::acquire(session, style.unwrap_or(options.lock), &options.owner, wait, lock).await?;

        if let Some(holder) = busy {
            return Ok(LockAnswer::Busy(holder));
        }
        let held = LockAnswer::Held {
            candidates: lock.candidates.clone(),
            since_ms: lock.since_ms,
        };

        // Only a read that begins under the lock may decide a write.
        self.prefetch = None;
        self.prefetch(prefetch);
        if let Err(error) = self.connection.session.create_agent_directories().await {
            tracing::debug!("the agents will create their directories: {error}");
        }
        Ok(held)
    }
}
