//! Drives an operation over a borrowed session: performs each request and passes back the answer, until the operation
//! returns a receipt.
//!
//! The driver makes no decisions: it performs a request or reports its failure. The caller may cancel between two
//! requests.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_core::controller::CANCEL_GRACE;
use treekeeper_core::exchange::LastReading;
use treekeeper_core::layer::Rules;
use treekeeper_core::model::cluster::{ClusterReading, LockStyle};
use treekeeper_core::model::{ClusterVersion, DesiredTree, LiveNode, LiveTree, Revision, Tree, ZnodePath};
use treekeeper_core::operation::{
    Answer, CommitAnswer, Commitment, Depth, Failure, FailureKind, KnownCommits, LockAnswer, Outcome,
    Receipt, Request, Restricted, Scope, Timestamp,
};
use treekeeper_core::report::steps;

use super::after_operation::{note_missed, restricted, warn_if_backup_denied};
use super::annotate::{annotate, needs_annotation};
use super::approve::approve;
use super::connection::compute_digest_in_background;
use super::git_thread::GitThread;
use super::prefetch::Prefetch;
use super::request_size::{check_largest_write, dropped};
use super::{Connection, Job, RepositorySource, Updates, no_repository};
use crate::progress::Amount;
use crate::solr::{Solr, read_for_plan};
use crate::zk::{self, ExpectedChildren, ZkError};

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
    let mut operation = job.operation;
    // The operation borrows the comparisons of earlier operations, and returns them at the end.
    if let Some(plans) = &mut connection.diff_cache {
        operation = operation.with_cache(std::mem::take(plans));
    }
    connection.session.begin(updates.progress());
    let mut driver = Driver {
        connection,
        git: job.repository.map(GitThread::new),
        solr: job.solr,
        takes_lock: operation.takes_lock(),
        updates,
        cancel,
        cancelled: Arc::default(),
        prefetch: None,
        expected_children: Arc::default(),
        desired: None,
        fetched: None,
        restricted: Vec::new(),
        last_reading: LastReading::default(),
        is_cleaning_up: false,
    };

    let mut answer = Answer::Done;
    let mut holds_trees = false;
    let mut receipt = loop {
        let request = operation.next(answer, Timestamp::now());
        updates.events(operation.take_events()).await;
        answer = match request {
            Request::Done(receipt) => break *receipt,
            request => {
                holds_trees |= matches!(request, Request::ReadFiles { .. } | Request::Observe(_));
                if let (Request::AcquireLock(..), Some(digest)) = (&request, operation.tree_digest()) {
                    // From here on the operation mostly waits for the servers.
                    compute_digest_in_background(digest);
                }
                tracing::debug!("{}", steps::step(&request));
                driver.is_cleaning_up = operation.is_cleaning_up();
                driver.perform_or_cancel(request).await
            }
        };
    };

    if let Some(plans) = &mut driver.connection.diff_cache {
        *plans = operation.take_memory().unwrap_or_default();
    }
    driver.conclude(&mut receipt).await;
    driver.conclude_with_git(&mut receipt).await;
    if holds_trees && driver.connection.diff_cache.is_none() {
        // Freeing 100,000 nodes takes long, and nothing depends on it: the process may exit meanwhile.
        std::thread::spawn(move || drop(operation));
    }
    driver.stop_reading().await;
    receipt
}

struct Driver<'a> {
    connection: &'a mut Connection,
    git: Option<GitThread>,
    solr: Option<Solr>,
    takes_lock: bool,
    updates: &'a Updates,
    cancel: &'a CancellationToken,
    /// When the cancellation was noticed. All requests share one grace period.
    cancelled: Arc<OnceLock<Instant>>,
    /// The part of the tree that is read before it is requested.
    prefetch: Option<Prefetch>,
    /// The children that the files define; cleared after the live tree is read.
    expected_children: Arc<ExpectedChildren>,
    /// The desired tree of the commit to deploy.
    desired: Option<DesiredTree>,
    /// The commit to deploy; the files of earlier ones are read too.
    fetched: Option<Revision>,
    /// The new znodes that are not open to every client.
    restricted: Vec<Restricted>,
    last_reading: LastReading,
    /// Whether the current request is performed even after a cancellation.
    is_cleaning_up: bool,
}

/// The handling of a running request when the operation is cancelled.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CancelPolicy {
    /// Abandon the request at once: it writes nothing, or only ephemeral znodes.
    None,
    /// Wait for the grace period: the request may have written something.
    Grace,
}

fn cancel_policy(request: &Request) -> CancelPolicy {
    match request {
        Request::Commit(_) | Request::Barrier | Request::Reopen | Request::Release => CancelPolicy::Grace,
        _ => CancelPolicy::None,
    }
}

/// Returns the answer to an abandoned request.
fn abandoned(request: &Request) -> Answer {
    match request {
        Request::Commit(_) => Answer::Commit(CommitAnswer::Unknown("interrupted".to_owned())),
        _ => Answer::Failed(Failure::interrupted()),
    }
}

fn without(paths: &[ZnodePath], known: &[ZnodePath]) -> Vec<ZnodePath> {
    let known: BTreeSet<_> = known.iter().collect();
    paths
        .iter()
        .filter(|path| !known.contains(path))
        .cloned()
        .collect()
}

impl Driver<'_> {
    /// Performs a request and reports its progress; abandons it when the operation is cancelled.
    async fn perform_or_cancel(&mut self, request: Request) -> Answer {
        // After a cancellation, a request that may have written something gets time to finish (`Grace`). Any
        // other request is abandoned at once (`None`).
        let policy = if self.is_cleaning_up {
            CancelPolicy::Grace
        } else {
            cancel_policy(&request)
        };
        let answer_if_abandoned = abandoned(&request);
        let takes_lock = matches!(request, Request::AcquireLock(..));
        if self.cancel.is_cancelled() && policy == CancelPolicy::None {
            return answer_if_abandoned;
        }

        self.show_progress(&request);
        let updates = self.updates;
        let cancel = self.cancel;
        let cancelled = Arc::clone(&self.cancelled);
        let ended = async {
            cancel.cancelled().await;
            // All remaining requests share one grace period.
            let since = *cancelled.get_or_init(Instant::now);
            if policy == CancelPolicy::Grace {
                tokio::time::sleep_until((since + CANCEL_GRACE).into()).await;
            }
        };
        let answer = {
            let performing = updates.during(self.perform(request));
            tokio::select! {
                biased;
                answer = performing => Some(answer.unwrap_or_else(Answer::Failed)),
                () = ended => None,
            }
        };

        answer.unwrap_or_else(|| {
            if let Some(git) = &self.git {
                git.halt();
            }
            // The session may own a lock candidate that we do not know of.
            self.connection.must_close |= takes_lock || policy == CancelPolicy::Grace;
            answer_if_abandoned
        })
    }

    /// Returns the token that stops the sending of further transactions.
    fn halt(&self) -> CancellationToken {
        if self.is_cleaning_up {
            CancellationToken::new()
        } else {
            self.cancel.clone()
        }
    }

    /// Performs one request of the operation with git, ZooKeeper, Solr or a configured command.
    async fn perform(&mut self, request: Request) -> Result<Answer, Failure> {
        let session = &self.connection.session;
        Ok(match request {
            Request::ReadCluster(depth) => Answer::Cluster(self.read_cluster(depth).await?),
            Request::Fetch { known, prefetch } => self.fetch(known, prefetch).await?,
            Request::Relate { deployed, target } => {
                let relate = move |source: &mut RepositorySource| source.relation(&deployed, &target);
                Answer::Relation(self.git()?.run(relate).await?)
            }
            Request::ListBetween {
                deployed,
                target,
                commits_max,
            } => {
                self.git()?
                    .run(move |source| source.between(&deployed, &target, commits_max))
                    .await?
            }
            Request::ReadFiles {
                revision,
                path,
                rules,
                was_deployed,
                prefetch,
            } => {
                // The configured rules come first, because cached commits were read with them.
                let read = self.read_files(
                    revision.clone(),
                    path.clone(),
                    Arc::clone(&rules),
                    prefetch.clone(),
                );
                match read.await? {
                    Answer::Invalid(_) if was_deployed => {
                        self.read_files(revision, path, Arc::new(rules.without_write_limits()), prefetch)
                            .await?
                    }
                    answer => answer,
                }
            }
            Request::Prepare { hosts, state } => {
                zk::prepare(session, hosts.as_ref(), state.as_deref()).await?;
                Answer::Done
            }
            Request::AcquireLock(wait, style) => self.acquire(wait, style).await?,
            Request::Observe(scope) => Answer::Observed(Box::new(self.observe(&scope).await?)),
            Request::ReadCollections(reads) => {
                Answer::Collections(read_for_plan(session, reads).await?.into())
            }
            Request::ReadIndexes(query) => Answer::Indexes(self.solr()?.indexes(query).await),
            Request::ReadBaseline(probes) => Answer::Baseline(self.solr()?.baseline(probes).await?),
            Request::Survey(scope) => Answer::Surveyed(Box::new(zk::survey(session, scope).await?)),
            Request::ReadAcls(paths) => Answer::Acls(zk::found_acls(session, &paths).await?),
            Request::Approve(approval) => approve(&approval).await,
            Request::ReadStore(paths) => Answer::Store(zk::read_store(session, &paths).await?),
            Request::Commit(commitment) => Answer::Commit(self.commit(&commitment).await),
            Request::CheckOnServer {
                hosts,
                state,
                commitment,
            } => {
                let hosts = hosts.as_ref();
                let state = state.as_deref();
                Answer::ServerChecked(zk::check_on_server(session, hosts, state, &commitment).await?)
            }
            Request::CheckAccess(plan, bytes) => {
                check_largest_write(session, bytes).await?;
                Answer::Denied(zk::denied(session, &plan).await?)
            }
            // A barrier is a write that follows all requests in flight, so the read after it shows whether an
            // unanswered transaction was applied. `held` says whether we still have the lock.
            Request::Barrier => {
                let held = zk::barrier(session, &self.connection.lock.candidates).await?;
                Answer::BarrierAnswered {
                    held,
                    cluster: self.read_cluster(Depth::Hosts).await?,
                }
            }
            Request::Reopen => Answer::Cluster(self.connection.reopen().await?),
            Request::Release => {
                // If the release fails or is abandoned, only closing the session frees the lock.
                self.connection.must_close = true;
                self.connection.lock.release(session).await?;
                self.connection.must_close = false;
                Answer::Done
            }
            Request::Done(_) => unreachable!("the loop ends before"),
        })
    }

    async fn read_cluster(&mut self, depth: Depth) -> Result<ClusterReading, ZkError> {
        let connection = self.connection.session.connection();
        let cluster = zk::read_cluster(&self.connection.session, depth).await?;
        self.last_reading = LastReading::new(connection, &cluster);
        Ok(cluster)
    }

    async fn commit(&mut self, commitment: &Arc<Commitment>) -> CommitAnswer {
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

    async fn fetch(&mut self, known: KnownCommits, prefetch: Scope) -> Result<Answer, Failure> {
        // An earlier prefetch may be older than the commit that is fetched here.
        self.prefetch = None;
        self.read_ahead(prefetch);

        let git = self.git()?;
        let named = git.idle().filter(|source| !source.is_of_branch);
        let answer = match named.and_then(|source| source.cached_commit_and_root(&known)) {
            Some((revision, repository)) => Answer::Fetched {
                revision,
                repository,
                branch: None,
            },
            None => git.run(move |source| source.fetch_target(&known)).await?,
        };

        if let Answer::Fetched { revision, .. } = &answer {
            self.fetched = Some(revision.clone());
        }
        Ok(answer)
    }

    /// Reads the files, and meanwhile prefetches the part of the tree that will most likely be requested.
    async fn read_files(
        &mut self,
        revision: Revision,
        path: Option<String>,
        rules: Arc<Rules>,
        prefetch: Scope,
    ) -> Result<Answer, Failure> {
        self.read_ahead(prefetch);
        let is_read = self.prefetch.as_ref().is_none_or(Prefetch::is_finished);
        // While the prefetch runs, its progress is shown.
        let progress = if is_read {
            Arc::clone(self.updates.progress())
        } else {
            Arc::default()
        };

        let is_target = self.fetched.as_ref() == Some(&revision);
        let git = self.git.as_mut().ok_or_else(no_repository)?;
        // A cached tree saves starting the git thread. The lookup covers only the configured directory, which
        // `path` overrides.
        let known = match path {
            None => git
                .idle()
                .and_then(|source| source.cached_tree(&revision, &rules)),
            Some(_) => None,
        };
        let read =
            move |source: &mut RepositorySource| source.read_desired_at(path, &revision, &rules, &progress);
        let read = async {
            match known {
                Some(known) => Ok(known),
                None => git.run(read).await,
            }
        };

        // An operation that may write uses the wait for git to read ACLs.
        let prefetch_acls = async {
            if self.takes_lock {
                self.connection.session.prefetch_acls().await;
            }
        };
        let (read, ()) = tokio::join!(read, prefetch_acls);
        let read = read?;

        // An operation can read other commits too, but the live tree is compared with the target.
        if is_target && let Answer::Desired { desired, .. } = &read {
            self.expected_children.complete(&desired.tree);
            self.desired = Some((**desired).clone());
        }
        Ok(read)
    }

    /// Starts a prefetch of `scope`, unless one is running already.
    fn read_ahead(&mut self, scope: Scope) {
        if !self.prefetch.as_ref().is_some_and(|read| read.is_of(&scope)) {
            let method = self.connection.options.read_method;
            self.prefetch = Prefetch::begin(&self.connection.session, scope, method, &self.expected_children);
        }
    }

    /// Updates the session's state according to the outcome, and completes the receipt with follow-up reads.
    async fn conclude(&mut self, receipt: &mut Receipt) {
        match receipt.outcome {
            Outcome::Applied => {
                // The last transaction has deleted the lock candidates.
                self.connection.lock.candidates.clear();
                receipt.restricted = std::mem::take(&mut self.restricted);
            }
            // Servers that were restored from a backup may bring a candidate back. Closing its session removes it.
            Outcome::LockHeld(ref held) if held.is_held_by(self.connection.session.id()) => {
                self.connection.must_close = true;
            }
            // Record when hosts were first found missing, which their own agents cannot do.
            Outcome::Refused(_) => {
                note_missed(&self.connection.session, std::mem::take(&mut receipt.missed)).await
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
                receipt.restricted = restricted(&self.connection.session, receipt).await;
                warn_if_backup_denied(&self.connection.session, receipt).await;
            }
            _ => {}
        }
    }

    /// Notes the deployed branch for the next fetch, or adds what only git knows. A failure loses only that.
    async fn conclude_with_git(&mut self, receipt: &mut Receipt) {
        let Some(git) = &mut self.git else {
            return;
        };
        if let (Some(branch), Some(commit)) = (receipt.branch.clone(), receipt.revision.clone()) {
            let deployed = receipt
                .from
                .as_ref()
                .and_then(ClusterVersion::revision)
                .unwrap_or(commit);
            let note = git.run(move |source| source.unfollowed_note(&branch, &deployed));
            if let Some(Ok(note)) = self.cancel.run_until_cancelled(note).await {
                receipt.unfollowed = note;
            }
        }

        if let (Outcome::Applied, Some(branch)) = (&receipt.outcome, receipt.branch.clone()) {
            let _ = git.run(move |source| source.follow(&branch)).await;
        } else if needs_annotation(receipt) {
            let mut copy = Box::new(receipt.clone());
            let annotating = git.run(move |source| {
                annotate(&mut copy, source.mirror()?);
                Ok(copy)
            });
            if let Some(Ok(annotated)) = self.cancel.run_until_cancelled(annotating).await {
                *receipt = *annotated;
            }
        }
    }

    async fn stop_reading(&mut self) {
        if let Some(prefetch) = self.prefetch.take() {
            prefetch.stop().await;
        }
    }

    fn show_progress(&self, request: &Request) {
        let (name, amount) = match request {
            Request::Fetch { .. } => ("fetching from git", Amount::Uncounted),
            Request::ReadFiles { .. } => ("reading znodes", Amount::Unknown),
            Request::AcquireLock(..) => ("waiting for the lock", Amount::Uncounted),
            Request::Observe(_) => (
                "reading znodes",
                self.desired
                    .as_ref()
                    .map_or(Amount::Unknown, |desired| Amount::Known(desired.tree.len())),
            ),
            Request::ReadAcls(paths) => ("reading ACLs", Amount::Known(paths.len())),
            Request::CheckAccess(..) => ("reading ACLs", Amount::Uncounted),
            Request::CheckOnServer { .. } => ("checking on the server", Amount::Uncounted),
            Request::Commit(commitment) => {
                ("applying changes", Amount::Known(commitment.plan().changes.len()))
            }
            // The other requests are fast, because they do not depend on the size of the tree.
            _ => ("", Amount::Uncounted),
        };
        self.updates.progress().begin(name, amount);
    }

    /// Reads a scope, except for the prefetched part.
    async fn observe(&mut self, scope: &Scope) -> Result<LiveTree, ZkError> {
        if let Some(tree) = self.connection.recall(scope, self.desired.as_ref()).await? {
            return Ok(tree);
        }

        let read = match self.prefetch.take() {
            Some(prefetch) => prefetch.finish().await,
            None => None,
        };
        // Discard the prefetch if it only overlaps a needed subtree: a mount became a root, or the reverse.
        let is_part = |known: &Scope| {
            let mut needed = scope
                .subtrees
                .iter()
                .filter(|path| !known.subtrees.contains(path));
            needed.any(|path| {
                let overlaps = |subtree: &ZnodePath| {
                    path.is_within(subtree) || (!known.nodes.is_empty() && subtree.is_within(path))
                };
                known.subtrees.iter().any(overlaps)
            })
        };
        let read = read.filter(|(known, _)| !is_part(known));
        let (known, tree) = read.unwrap_or_else(|| (Scope::default(), Tree::new(LiveNode::unread())));

        let missing = Scope::new(
            without(&scope.subtrees, &known.subtrees),
            without(&scope.nodes, &known.nodes),
        )
        .ignoring(&scope.ignored);
        let session = &self.connection.session;
        let method = self.connection.options.read_method;
        let read = zk::observe_more(session, tree, &missing, method, &self.expected_children).await;
        self.expected_children.clear();
        read
    }

    fn solr(&mut self) -> Result<&Solr, Failure> {
        self.solr
            .as_ref()
            .ok_or_else(|| Failure::new("the machine configuration has no [solr]"))
    }

    fn git(&mut self) -> Result<&mut GitThread, Failure> {
        self.git.as_mut().ok_or_else(no_repository)
    }

    async fn acquire(&mut self, wait: Duration, style: Option<LockStyle>) -> Result<Answer, Failure> {
        let Connection {
            options,
            session,
            lock,
            ..
        } = &mut *self.connection;
        let busy = zk::acquire(session, style.unwrap_or(options.lock), &options.owner, wait, lock).await?;

        if busy.is_none()
            && let Err(error) = session.create_agent_directories().await
        {
            tracing::debug!("the agents will create their directories: {error}");
        }

        Ok(Answer::Lock(match busy {
            Some(holder) => LockAnswer::Busy(holder),
            None => LockAnswer::Held {
                candidates: lock.candidates.clone(),
                since_ms: lock.since_ms,
            },
        }))
    }
}
