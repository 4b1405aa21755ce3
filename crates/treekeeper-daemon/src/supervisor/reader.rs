//! Answers queries about the cluster on sessions of its own, never on the one that syncs.
//!
//! Identical concurrent queries run once. A query continues when its callers stop waiting, so that a retry finds its
//! answer. An answer is cached for as long as it took to compute, so that readers never take more than half of the time
//! of a server or of git. Open pages share a large answer for longer, until there is news.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_app::service::{Answer, ClusterService, Preview, Query, StatusAnswer};
use treekeeper_controller::Service as _;
use treekeeper_controller::Source;
use treekeeper_controller::changes::Changes;
use treekeeper_controller::rollback::Target;
use treekeeper_controller::signal::Receiver;
use treekeeper_engine::CacheClient;
use treekeeper_model::cluster::ClusterState;
use treekeeper_model::code::Code;
use treekeeper_model::problem::Kind;
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Failure, Problem, Revision, Withhold};
use treekeeper_promotion::HiddenNames;
use treekeeper_report::history::Commits;
use treekeeper_session::Session;

use super::handle::Snapshot;
use super::planner::Planner;
use super::{Disclosure, Settings, limited_reads, on_thread};

/// Queries that wait for their answers.
const QUERIES_MAX: usize = 64;
/// Concurrent queries that read entire trees.
const TREES_MAX: usize = 1;
/// Concurrent queries that read a few znodes.
const READS_MAX: usize = 16;
/// The timeout for opening a session and for each request on it: callers have given up after that.
const PATIENCE: Duration = Duration::from_secs(4);
/// How long a query waits for the newest commit before it uses the last known one.
const FETCH_MAX: Duration = Duration::from_secs(2);
/// How long pages reuse a large answer if there is no news.
const SHARED_MAX: Duration = Duration::from_secs(10);
/// The most commits whose descriptions are cached.
const DESCRIBED_MAX: usize = 1_000;
/// How long the history of an unchanged cluster is reused.
const HISTORY_AGE_MAX: Duration = Duration::from_secs(60);

/// A cached answer or error, with its expiry.
#[derive(Clone, Debug)]
struct CachedAnswer {
    answer: Result<Arc<Answer>, Problem>,
    good_until: Instant,
}

type AnswerReceiver = watch::Receiver<Option<CachedAnswer>>;

/// The computation of an answer, which may have ended.
#[derive(Clone)]
struct Computation {
    answer: AnswerReceiver,
    /// The generation of the published state when it began.
    generation: u64,
}

/// An answer for a page.
pub(crate) struct SharedAnswer {
    pub answer: Result<Arc<Answer>, Problem>,
    /// Whether its computation began before the last news, so that the page must ask again.
    pub is_outdated: bool,
}

/// A read of the history, and the cluster as it was when the read began.
struct KeptHistory {
    state: Option<ClusterState>,
    failed_commit: Option<Revision>,
    begun: Instant,
    answer: AnswerReceiver,
}

/// The reader that answers queries about one cluster.
#[derive(Clone)]
pub struct Reader {
    sources: Arc<Sources>,
    answers: Arc<Mutex<BTreeMap<Query, Computation>>>,
    /// The descriptions of commits, which every refresh of a page needs.
    described: Arc<Mutex<Commits>>,
    history: Arc<Mutex<Option<KeptHistory>>>,
    hidden: HiddenNames,
}

/// The data sources for queries.
struct Sources {
    service: ClusterService,
    snapshot: watch::Receiver<Snapshot>,
    changes: Receiver<Changes>,
    disclosure: Disclosure,
    /// The fetches of a fleet.
    source: Option<Arc<Source>>,
    session: tokio::sync::Mutex<Option<Session>>,
    planner: Planner,
    trees: Semaphore,
    reads: Semaphore,
    closed: CancellationToken,
}

impl Reader {
    /// Returns a reader that has not read anything; plans ask `cache` for the live tree.
    pub fn new(daemon: &super::Handle, cache: CacheClient) -> Reader {
        let mut settings: Settings = daemon.settings.borrow().clone();
        let connection = &mut settings.syncer.connection;
        connection.connect_timeout = connection.connect_timeout.min(PATIENCE);
        *connection = connection.clone().for_reading();
        Reader {
            sources: Arc::new(Sources {
                service: settings.service(),
                snapshot: daemon.published(),
                changes: daemon.changes(),
                disclosure: daemon.disclosure,
                source: settings.membership.and_then(|(it, _)| it.source),
                session: tokio::sync::Mutex::new(None),
                planner: Planner::new(cache),
                trees: Semaphore::new(TREES_MAX),
                reads: Semaphore::new(READS_MAX),
                closed: CancellationToken::new(),
            }),
            answers: Arc::default(),
            described: Arc::default(),
            history: Arc::default(),
            hidden: HiddenNames::default(),
        }
    }

    /// Returns a reader that shares this one's sessions and caches, and whose answers lack the hidden names.
    pub(super) fn hiding(&self, hidden: &HiddenNames) -> Reader {
        Reader {
            hidden: hidden.clone(),
            ..self.clone()
        }
    }

    /// Answers a query; a caller that stops waiting may ask again.
    ///
    /// # Errors
    /// A cluster or repository that can't be read, a subject that does not exist, too many queries, or a query that the
    /// daemon's [`Disclosure`] or the caller's stages do not allow.
    pub async fn read(&self, query: Query) -> Result<Arc<Answer>, Problem> {
        self.read_within(query, Duration::ZERO).await.answer
    }

    /// Like [`Reader::read`], for a page, which many browsers ask for after the same news.
    pub(crate) async fn read_shared(&self, query: Query) -> SharedAnswer {
        self.read_within(query, SHARED_MAX).await
    }

    /// Answers a query, with a large answer that has expired less than `grace` ago if there has been no news since.
    async fn read_within(&self, query: Query, grace: Duration) -> SharedAnswer {
        let generation = self.sources.changes.get().generation();
        let mut is_outdated = false;
        let answer = async {
            if !self.hidden.is_empty() {
                limited_reads::check_query(&query)?;
            }
            let answer = match self.published(&query).await? {
                Some(answer) => answer,
                None => {
                    let computation = self.subscribe(query, generation, grace)?;
                    is_outdated = computation.generation < generation;
                    received(computation.answer).await?
                }
            };
            if self.hidden.is_empty() {
                return Ok(answer);
            }
            Ok(limited_reads::concealed_answer(answer, &self.hidden))
        }
        .await;
        SharedAnswer { answer, is_outdated }
    }

    /// Returns the answer to a query if the published status is all that it needs.
    async fn published(&self, query: &Query) -> Result<Option<Arc<Answer>>, Problem> {
        let disclosure = self.sources.disclosure;
        if !disclosure.allows(query) {
            return Err(Disclosure::refusal());
        }

        let published = || {
            let status = self.sources.snapshot.borrow().report.clone();
            StatusAnswer::published(disclosure.of_status(status))
        };
        Ok(match query {
            Query::Status { fetch: false } => {
                let mut answer = published();
                answer.subjects = self.subjects(answer.status.commits()).await;
                Some(Arc::new(Answer::Status(answer)))
            }
            Query::Monitor => Some(Arc::new(Answer::Monitor(published()))),
            _ => None,
        })
    }

    /// Like [`Reader::read`], but never with an answer whose computation began before this call.
    ///
    /// # Errors
    /// See [`Reader::read`].
    pub(crate) async fn read_anew(&self, query: Query) -> Result<Arc<Answer>, Problem> {
        let answers = || self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        // Waiting for the earlier computation keeps their number bounded.
        let earlier = answers().get(&query).map(|it| it.answer.clone());
        if let Some(earlier) = earlier {
            let _ = received(earlier.clone()).await;
            answers().retain(|_, it| !it.answer.same_channel(&earlier));
        }
        self.read(query).await
    }

    /// Answers [`Query::History`] for a page that is loaded after every change of the status. The history is read again
    /// only after a sync or a failure, or once a minute.
    ///
    /// # Errors
    /// A history that can't be read.
    pub(crate) async fn recent_history(&self) -> Result<Arc<Answer>, Problem> {
        received(self.subscribe_to_history()).await
    }

    /// Returns the subjects and authors of those commits that the mirror has.
    pub async fn commits(&self, ids: Vec<String>) -> Commits {
        let described = || self.described.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = |id: &String| Some((id.clone(), described().get(id)?.clone()));
        if let Some(all) = ids.iter().map(cached).collect() {
            return all;
        }

        let _turn = self.sources.reads.acquire().await;
        let commits = self.sources.service.commits(ids).await;
        let mut described = described();
        if described.len() > DESCRIBED_MAX {
            described.clear();
        }
        described.extend(commits.clone());
        commits
    }

    /// Returns the subjects of commits, or none while other reads are running: a status never waits for those.
    pub(crate) async fn subjects(&self, ids: Vec<String>) -> Subjects {
        match self.sources.reads.try_acquire() {
            Ok(_turn) => self.sources.service.subjects(ids).await,
            Err(_) => Subjects::default(),
        }
    }

    /// Ends the session and every query.
    pub async fn close(&self) {
        self.sources.closed.cancel();
        if let Some(session) = self.sources.session.lock().await.take() {
            session.close().await;
        }
        self.sources.planner.close().await;
    }

    /// Returns the computation of the answer to a query. Identical queries share one.
    fn subscribe(&self, query: Query, generation: u64, grace: Duration) -> Result<Computation, Problem> {
        // No thread panics while holding the lock.
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        answers.retain(|query, it| it.is_usable(query, generation, SHARED_MAX));

        if let Some(known) = answers
            .get(&query)
            .filter(|it| it.is_usable(&query, generation, grace))
        {
            return Ok(known.clone());
        }
        if answers.values().filter(|it| it.answer.borrow().is_none()).count() >= QUERIES_MAX {
            return Err(Problem::busy("too many concurrent requests"));
        }

        let answer = self.start(query.clone());
        let computation = Computation { answer, generation };
        answers.insert(query, computation.clone());
        Ok(computation)
    }

    /// Returns a receiver for the history: that of the last read, unless it is out of date or has failed.
    fn subscribe_to_history(&self) -> AnswerReceiver {
        let status = self.sources.snapshot.borrow().report.clone();
        let state = status.known.state();
        let failed_commit = status.failure().map(|(commit, _)| commit);

        let mut kept = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(kept) = &*kept
            && kept.state.as_ref() == state
            && kept.failed_commit.as_ref() == failed_commit
            && kept.begun.elapsed() < HISTORY_AGE_MAX
            && !kept.has_expired_error()
        {
            return kept.answer.clone();
        }

        // A query that is already running may have read the history before the change.
        let answer = self.start(Query::History);
        *kept = Some(KeptHistory {
            state: state.cloned(),
            failed_commit: failed_commit.cloned(),
            begun: Instant::now(),
            answer: answer.clone(),
        });
        answer
    }

    /// Starts to compute the answer to a query.
    fn start(&self, query: Query) -> AnswerReceiver {
        let (answered, answer) = watch::channel(None);
        let sources = Arc::clone(&self.sources);

        // Operations must stay on one thread; on a separate one, their computation delays no request.
        on_thread(async move || {
            let (answer, took) = sources.find(query).await;

            // Caching an answer for as long as it took limits the load from a repeated, expensive query.
            let good_until = Instant::now() + took;
            answered.send_replace(Some(CachedAnswer { answer, good_until }));
        });
        answer
    }
}

impl Computation {
    fn is_usable(&self, query: &Query, generation: u64, grace: Duration) -> bool {
        let Some(found) = &*self.answer.borrow() else {
            // A query whose sender is gone will never be answered.
            return self.answer.has_changed().is_ok();
        };
        let is_current = is_large(query) && self.generation == generation && found.answer.is_ok();
        Instant::now() < found.good_until + if is_current { grace } else { Duration::ZERO }
    }
}

/// Returns whether a query reads entire trees. Every change of its answer comes with news.
fn is_large(query: &Query) -> bool {
    query.runs_operations()
        || matches!(
            query,
            Query::Deployment(_)
                | Query::Change(..)
                | Query::Blame { .. }
                | Query::Definition(_)
                | Query::Search(_)
        )
}

impl KeptHistory {
    fn has_expired_error(&self) -> bool {
        let found = self.answer.borrow();
        found
            .as_ref()
            .is_some_and(|found| found.answer.is_err() && found.good_until <= Instant::now())
    }
}

/// Waits for the answer to a query.
async fn received(mut receiver: AnswerReceiver) -> Result<Arc<Answer>, Problem> {
    let found = receiver.wait_for(Option::is_some).await;
    let found = found.ok().and_then(|found| found.clone());
    found.map_or_else(
        || Err(Problem::error("the response was lost")),
        |found| found.answer,
    )
}

impl Sources {
    /// Computes an answer, and returns it with the time that it took.
    async fn find(&self, mut query: Query) -> (Result<Arc<Answer>, Problem>, Duration) {
        let is_large = is_large(&query);
        let mut took = Duration::ZERO;
        let finding = async {
            // Ask git before waiting for a turn, so that an unresponsive remote delays no other query.
            let (newest, warning) = self.resolve_revision(&mut query).await?;
            let _turn = if is_large { &self.trees } else { &self.reads }.acquire().await;
            let service = self.service.clone().with_known_tip(newest);
            let begun = Instant::now();
            let answer = if query.runs_operations() {
                self.planner.answer(&service, &query, &self.closed).await
            } else {
                async { service.read(&query, &self.session().await?).await }.await
            };
            took = begun.elapsed();
            Ok(Arc::new(self.completed(answer?, warning)))
        };
        // An operation's future is large, and this thread's stack is not.
        let found = self.closed.run_until_cancelled(Box::pin(finding)).await;
        (found.unwrap_or_else(|| Err(Failure::interrupted().into())), took)
    }

    /// Replaces a branch or tag in a query by its commit, or else returns the newest commit if the query is about that.
    async fn resolve_revision(
        &self,
        query: &mut Query,
    ) -> Result<(Option<Revision>, Option<String>), Problem> {
        // The result is the branch's newest commit, if known, and a warning if that may be out of date.
        let name = match query {
            // The status is needed most while git is down.
            Query::Status { fetch } => {
                return match (self.newest(*fetch).await, self.known_newest()) {
                    (Err(problem), Some(known)) => Ok((Some(known), Some(problem.message().to_owned()))),
                    (newest, _) => newest,
                };
            }
            Query::Plan(Preview::Sync(sync)) => match &mut sync.revision {
                Some(revision) => revision,
                None => return self.newest(sync.fetch).await,
            },
            // A target can also count deployments back, which needs no lookup in git.
            Query::Plan(Preview::Rollback { target, .. })
                if matches!(Target::parse(target), Target::Revision(_)) =>
            {
                target
            }
            Query::Blame {
                revision: Some(revision),
                ..
            } => revision,
            _ => return Ok((None, None)),
        };

        if let Some(commit) = self.cached_commit(name) {
            *name = commit.to_string();
            return Ok((self.known_newest(), None));
        }

        let resolved = self.service.resolve(Some(name), &self.closed).await;
        *name = resolved.map_err(absent_if_unknown)?.to_string();
        Ok((self.known_newest(), None))
    }

    /// Returns the newest commit, with a warning if it is only the last known one although a fetch was requested.
    async fn newest(&self, fetch: bool) -> Result<(Option<Revision>, Option<String>), Problem> {
        if let Some(known) = self.known_newest()
            && !fetch
        {
            return Ok((Some(known), None));
        }

        // Fetch through the fleet's shared source if there is one. `None` means a timeout.
        let fetched = match &self.source {
            Some(source) => tokio::time::timeout(FETCH_MAX, source.refresh())
                .await
                .ok()
                .map(|fetched| match fetched.failure {
                    Some((_, failure)) => Err(failure.into()),
                    None => Ok(fetched.branch.tip().cloned()),
                }),
            None => {
                let resolved =
                    tokio::time::timeout(FETCH_MAX, self.service.resolve(None, &self.closed)).await;
                resolved.ok().map(|it| it.map(Some))
            }
        };

        match (fetched, self.known_newest()) {
            (Some(newest), _) => Ok((newest?, None)),
            (None, None) => Err(Problem::error("git did not respond in time")),
            (None, Some(known)) => {
                let warning = format!(
                    "the branch may have commits newer than {known:.12}: git did not respond in time"
                );
                Ok((Some(known), Some(warning)))
            }
        }
    }

    /// Returns the commit with this abbreviated id, if the daemon knows it without asking git.
    fn cached_commit(&self, id: &str) -> Option<Revision> {
        let deployed = self.snapshot.borrow().report.commit().cloned();
        let on_branch = self
            .source
            .as_ref()
            .and_then(|it| it.fetched().branch.find(id).cloned());
        let mut known = [on_branch, deployed, self.known_newest()].into_iter().flatten();
        known.find(|commit| id.len() >= Revision::DIGITS_MIN && commit.as_str().starts_with(id))
    }

    fn known_newest(&self) -> Option<Revision> {
        match &self.source {
            Some(source) => source.fetched().branch.tip().cloned(),
            None => self.snapshot.borrow().report.target().cloned(),
        }
    }

    /// Adds a warning about git to an answer, and to a status the facts that only the daemon has.
    fn completed(&self, mut answer: Answer, warning: Option<String>) -> Answer {
        match &mut answer {
            Answer::Plan(plan, _) => {
                if let Some(warning) = warning {
                    plan.warn(warning);
                }
            }
            Answer::History(report, _) if self.disclosure == Disclosure::StatusOnly => report.withhold(),
            Answer::Status(fresh) => {
                let published = Arc::clone(&self.snapshot.borrow().report.known);
                let status = fresh.status.amended(|known| {
                    known.source = treekeeper_status::Source::Request;
                    known.daemon = published.daemon.clone();
                    known.git.failure.clone_from(&published.git.failure);
                    known.git.is_missed = warning.is_some();
                });
                *fresh.status = self.disclosure.of_status(status);
                fresh.is_published = true;
                fresh.warnings.extend(warning);
            }
            _ => {}
        }
        answer
    }

    /// Returns the session for short reads, reusing the previous one if it is still alive.
    async fn session(&self) -> Result<Session, Problem> {
        let mut known = self.session.lock().await;
        if let Some(session) = known.as_ref().filter(|session| !session.is_over()) {
            return Ok(session.clone());
        }
        let session = Session::open(&self.service.connection_options().session).await?;
        *known = Some(session.clone());
        Ok(session)
    }
}

/// Marks the problem of resolving a name that git does not know as the caller's error, not the server's.
pub(crate) fn absent_if_unknown(problem: Problem) -> Problem {
    match problem.code() {
        Some(Code::GIT_ARGUMENT | Code::NO_REVISION) => Problem::of(Kind::Absent, problem.into()),
        _ => problem,
    }
}
