//! The requests of an operation, each with its log line, its progress, and its response to a cancellation.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_controller::CANCEL_GRACE;
use treekeeper_controller::store::records;
use treekeeper_model::cluster::{ClusterReading, LockStyle};
use treekeeper_model::pauses::Pauses;
use treekeeper_model::{
    Failure, LiveTree, NAMED_MAX, Observed, Relation, Revision, ZnodePath, counted, listed, printable,
};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{Plan, TreeDigest};
use treekeeper_process::progress::Amount;
use treekeeper_session as zk;
use treekeeper_solr::{Baseline, IndexQuery, Indexes, Probe, Reads, Znodes};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{
    AbsentNodes, AclLineage, ApprovalRequest, BarrierAnswer, CommitAnswer, Commitment, Denial, Depth,
    Evaluation, Event, Fetched, FilesRequest, KnownCommits, LineageQuery, LockAnswer, OnlineShell, Pending,
    Scope, ServerCheckAnswer, Shell, Store, Survey, Timestamp,
};

use super::Driver;
use crate::RepositorySource;
use crate::approve::approve;
use crate::connection::compute_digest_in_background;
use crate::request_size::check_largest_write;
use crate::solr::read_for_plan;

/// The description of a request.
struct Step {
    /// The line of `--verbose`; safe to print.
    text: String,
    /// Empty for a request whose time does not depend on the size of the tree.
    progress: &'static str,
    amount: Amount,
    on_cancel: OnCancel,
}

/// The handling of a running request when the operation is cancelled.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnCancel {
    /// Abandon the request at once.
    Abandon,
    /// The same, but the session may then own a lock candidate that we do not know of.
    CloseSession,
    /// Wait for the grace period, since the request may have written something, and only then close the session.
    Finish,
}

impl Step {
    fn new(text: impl Into<String>) -> Step {
        Step {
            text: text.into(),
            progress: "",
            amount: Amount::Uncounted,
            on_cancel: OnCancel::Abandon,
        }
    }

    fn showing(self, progress: &'static str, amount: Amount) -> Step {
        Step {
            progress,
            amount,
            ..self
        }
    }

    fn on_cancel(self, on_cancel: OnCancel) -> Step {
        Step { on_cancel, ..self }
    }
}

impl Driver<'_> {
    /// Performs a request and reports its progress; a cancellation makes it fail as interrupted.
    fn perform<'a, T: 'a>(
        &'a mut self,
        step: Step,
        work: impl AsyncFnOnce(&mut Self) -> Result<T, Failure> + 'a,
    ) -> Pending<'a, T> {
        Box::pin(async move {
            let updates = self.updates;
            updates.events(std::mem::take(&mut self.events)).await;
            tracing::debug!("{}", step.text);

            let on_cancel = if self.is_cleaning_up {
                OnCancel::Finish
            } else {
                step.on_cancel
            };
            if self.cancel.is_cancelled() && on_cancel != OnCancel::Finish {
                return Err(Failure::interrupted());
            }

            updates.progress().begin(step.progress, step.amount);
            let abandoned = abandonment(self.cancel, Arc::clone(&self.cancelled), on_cancel);
            let answer = tokio::select! {
                biased;
                answer = updates.during(work(self)) => Some(answer),
                () = abandoned => None,
            };
            self.answered_at = Timestamp::now();

            answer.unwrap_or_else(|| {
                if let Some(git) = &self.git {
                    git.halt();
                }
                self.connection.must_close |= on_cancel != OnCancel::Abandon;
                Err(Failure::interrupted())
            })
        })
    }

    /// Performs a request that only runs a task on the git thread.
    fn ask_git<T: Send + 'static>(
        &mut self,
        step: Step,
        task: impl FnOnce(&mut RepositorySource) -> Result<T, Failure> + Send + 'static,
    ) -> Pending<'_, T> {
        self.perform(step, async move |driver| driver.git()?.run(task).await)
    }
}

impl Shell for Driver<'_> {
    fn now(&self) -> Timestamp {
        self.answered_at
    }

    fn log(&mut self, event: Event) {
        self.events.push(event);
    }

    fn precompute(&mut self, digest: TreeDigest) {
        compute_digest_in_background(digest);
    }

    fn begin_cleanup(&mut self) {
        self.is_cleaning_up = true;
    }

    fn read_cluster(&mut self, depth: Depth) -> Pending<'_, ClusterReading> {
        let text = match depth {
            Depth::Versions => "reading the cluster version and treekeeper's state",
            Depth::Hosts | Depth::HostRecords | Depth::Permitted => {
                "reading the hosts, which must all run the deployed commit"
            }
        };
        let step = Step::new(text);
        self.perform(step, async move |driver| Ok(driver.read_state(depth).await?))
    }

    fn fetch(&mut self, known: KnownCommits, prefetch: Scope) -> Pending<'_, Fetched> {
        let step = Step::new(describe_fetch(&known)).showing("fetching from git", Amount::Uncounted);
        self.perform(step, async move |driver| {
            driver.fetch_commit(known, prefetch).await
        })
    }

    fn relate(&mut self, deployed: Revision, target: Revision) -> Pending<'_, Relation> {
        let step = Step::new(format!(
            "checking that {target:.12} descends from the deployed commit {deployed:.12}"
        ));
        self.ask_git(step, move |source| source.relation(&deployed, &target))
    }

    fn list_between(
        &mut self,
        deployed: Revision,
        target: Revision,
        commits_max: usize,
    ) -> Pending<'_, Vec<Revision>> {
        let step = Step::new(format!(
            "listing the commits between {deployed:.12} and {target:.12}"
        ));
        self.ask_git(step, move |source| {
            source.between(&deployed, &target, commits_max)
        })
    }

    fn first_parent(&mut self, commit: Revision) -> Pending<'_, Option<Revision>> {
        let step = Step::new(format!("finding the parent of {commit:.12}"));
        self.ask_git(step, move |source| source.first_parent(&commit))
    }

    fn edited_files(&mut self, old: Revision, new: Revision) -> Pending<'_, Option<Vec<String>>> {
        let step = Step::new(format!(
            "listing the files that differ between {old:.12} and {new:.12}"
        ));
        self.ask_git(step, move |source| source.edited_files(&old, &new))
    }

    fn read_files(&mut self, request: FilesRequest) -> Pending<'_, Evaluation> {
        let step = Step::new(format!("reading the tree files of {:.12}", request.revision))
            .showing("reading znodes", Amount::Unknown);
        self.perform(step, async move |driver| {
            // The configured rules come first, because cached commits were read with them.
            let read = driver.evaluate(request.clone()).await?;
            if read.is_ok() || !request.was_deployed {
                return Ok(read);
            }
            let mut lenient = request.rules.without_write_limits();
            if request.is_in_history {
                lenient = lenient.without_budget();
            }
            let rules = Arc::new(lenient);
            driver.evaluate(FilesRequest { rules, ..request }).await
        })
    }

    fn observe(&mut self, scope: Scope) -> Pending<'_, LiveTree> {
        let amount = self
            .desired
            .as_ref()
            .map_or(Amount::Unknown, |desired| Amount::Known(desired.tree.len()));
        let step = Step::new(describe_scope(&scope)).showing("reading znodes", amount);
        self.perform(step, async move |driver| Ok(driver.read_live(scope).await?))
    }

    fn read_lineage(&mut self, query: LineageQuery) -> Pending<'_, AclLineage> {
        let step = Step::new("reading the ACLs around the znodes to create and to delete")
            .showing("reading ACLs", Amount::Known(query.live.len()));
        self.perform(step, async move |driver| {
            Ok(zk::read_lineage(&driver.connection.session, query).await?)
        })
    }

    fn online(&mut self) -> Result<&mut dyn OnlineShell, Failure> {
        Ok(self)
    }
}

impl OnlineShell for Driver<'_> {
    fn prepare(&mut self, absent: AbsentNodes) -> Pending<'_, ()> {
        let step = Step::new("creating any missing znodes that a sync needs");
        self.perform(step, async move |driver| {
            Ok(zk::prepare(&driver.connection.session, &absent).await?)
        })
    }

    fn acquire_lock(
        &mut self,
        wait: Duration,
        style: Option<LockStyle>,
        prefetch: Scope,
    ) -> Pending<'_, LockAnswer> {
        let step = Step::new("acquiring the cluster lock, then rereading the cluster")
            .showing("waiting for the lock", Amount::Uncounted)
            .on_cancel(OnCancel::CloseSession);
        self.perform(step, async move |driver| {
            driver.acquire(wait, style, prefetch).await
        })
    }

    fn read_collections(&mut self, reads: Reads) -> Pending<'_, Znodes> {
        let step = Step::new("reading Solr's collections, since the plan changes a configset");
        self.perform(step, async move |driver| {
            let session = &driver.connection.session;
            Ok(read_for_plan(
                session,
                reads,
                driver.uncached.as_ref(),
                &driver.expected_children,
            )
            .await?)
        })
    }

    fn read_indexes(&mut self, query: IndexQuery) -> Pending<'_, Indexes> {
        let step = Step::new("querying Solr for the fields in its indexes");
        self.perform(step, async move |driver| Ok(driver.solr()?.indexes(query).await))
    }

    fn read_baseline(&mut self, probes: Vec<Probe>) -> Pending<'_, Baseline> {
        let step = Step::new("querying Solr for cores that have already failed");
        self.perform(step, async move |driver| driver.solr()?.baseline(probes).await)
    }

    fn survey(&mut self, scope: Scope) -> Pending<'_, Survey> {
        let step = Step::new("reading this client's identity and the znodes in the ACL scope");
        self.perform(step, async move |driver| {
            Ok(zk::survey(&driver.connection.session, scope).await?)
        })
    }

    fn read_acls(&mut self, paths: Vec<ZnodePath>) -> Pending<'_, Vec<FoundAcl>> {
        let step = Step::new(format!("reading {}", counted(paths.len(), "ACL")))
            .showing("reading ACLs", Amount::Known(paths.len()));
        self.perform(step, async move |driver| {
            Ok(zk::found_acls(&driver.connection.session, &paths).await?)
        })
    }

    fn approve(&mut self, approval: Box<ApprovalRequest>) -> Pending<'_, Option<Blocker>> {
        let step = Step::new("running the [[before_sync]] commands on the plan");
        self.perform(step, async move |_| Ok(approve(&approval).await))
    }

    fn read_pauses(&mut self) -> Pending<'_, Observed<Pauses>> {
        self.perform(Step::new("reading the pauses"), async |driver| {
            Ok(records::read(&driver.connection.session).await?.pauses)
        })
    }

    fn read_store(&mut self, paths: Vec<ZnodePath>) -> Pending<'_, Result<Store, String>> {
        let step = Step::new("listing the backups and reading the ACLs of the znodes to back up");
        self.perform(step, async move |driver| {
            Ok(zk::read_store(&driver.connection.session, &paths).await?)
        })
    }

    fn commit(&mut self, commitment: Arc<Commitment>) -> Pending<'_, CommitAnswer> {
        let step = Step::new(describe_commitment(&commitment))
            .showing("applying changes", Amount::Known(commitment.plan().changes.len()))
            .on_cancel(OnCancel::Finish);
        let sending = self.perform(step, async move |driver| Ok(driver.send(&commitment).await));
        // An abandoned transaction may still be applied.
        Box::pin(async {
            Ok(sending
                .await
                .unwrap_or_else(|interrupted| CommitAnswer::Unknown(interrupted.message.into())))
        })
    }

    fn check_on_server(
        &mut self,
        absent: AbsentNodes,
        commitment: Arc<Commitment>,
    ) -> Pending<'_, ServerCheckAnswer> {
        let step = Step::new("checking the plan on the server, with transactions that cannot commit")
            .showing("checking on the server", Amount::Uncounted);
        self.perform(step, async move |driver| {
            Ok(zk::check_on_server(&driver.connection.session, &absent, &commitment).await?)
        })
    }

    fn check_access(&mut self, plan: Arc<Plan>, request_bytes: usize) -> Pending<'_, Vec<Denial>> {
        let step = Step::new("reading the ACLs of the znodes that the plan changes")
            .showing("reading ACLs", Amount::Uncounted);
        self.perform(step, async move |driver| {
            check_largest_write(&driver.connection.session, request_bytes).await?;
            Ok(zk::denied(&driver.connection.session, &plan).await?)
        })
    }

    fn barrier(&mut self) -> Pending<'_, BarrierAnswer> {
        let step = Step::new("the reply was lost: checking whether the transaction was applied")
            .on_cancel(OnCancel::Finish);
        self.perform(step, async move |driver| {
            let holds_lock =
                zk::barrier(&driver.connection.session, &driver.connection.lock.candidates).await?;
            let cluster = driver.read_and_remember(Depth::Hosts).await?;
            Ok(BarrierAnswer { holds_lock, cluster })
        })
    }

    fn reopen(&mut self) -> Pending<'_, ClusterReading> {
        let text = "the session was lost: opening a new session and waiting until the old session can no \
                    longer write";
        let step = Step::new(text).on_cancel(OnCancel::Finish);
        self.perform(step, async move |driver| driver.connection.reopen().await)
    }

    fn release(&mut self) -> Pending<'_, ()> {
        let step = Step::new("releasing the lock").on_cancel(OnCancel::Finish);
        self.perform(step, async move |driver| {
            // If the release fails or is abandoned, only closing the session frees the lock.
            driver.connection.must_close = true;
            driver.connection.lock.release(&driver.connection.session).await?;
            driver.connection.must_close = false;
            Ok(())
        })
    }
}

/// Waits until a request is to be abandoned. All requests after a cancellation share one grace period.
async fn abandonment(cancel: &CancellationToken, noticed: Arc<OnceLock<Instant>>, on_cancel: OnCancel) {
    cancel.cancelled().await;
    let since = *noticed.get_or_init(Instant::now);
    if on_cancel == OnCancel::Finish {
        tokio::time::sleep_until((since + CANCEL_GRACE).into()).await;
    }
}

fn describe_fetch(known: &KnownCommits) -> String {
    match &known.deployed {
        Some(deployed) => format!("fetching the commit to deploy; {deployed:.12} is deployed"),
        None => "fetching the commit to deploy; nothing is deployed yet".to_owned(),
    }
}

fn describe_scope(scope: &Scope) -> String {
    let paths: Vec<&ZnodePath> = scope.subtrees.iter().chain(&scope.nodes).collect();
    match paths.as_slice() {
        [] => "nothing to compare: the files define no znodes".to_owned(),
        paths => format!(
            "comparing {} with the files, to write only the differences",
            printable(&listed(paths, NAMED_MAX))
        ),
    }
}

fn describe_commitment(commitment: &Commitment) -> String {
    let changes = counted(commitment.plan().changes.len(), "change");
    match commitment.transactions().len() {
        1 => format!("sending {changes} in one atomic transaction"),
        several => format!(
            "sending {changes} in {several} consecutive transactions, because the plan exceeds the size \
             limit of one transaction"
        ),
    }
}
