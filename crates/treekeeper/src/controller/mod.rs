//! The daemon: deploys what the branch says, compares the tree with it, and publishes the state of the cluster.
//!
//! Floor 6. `core::reconciler` decides what comes next; this performs it, one thing at a time, on one session. It
//! writes only through the operations of `app`, and prints nothing: whoever runs it is sent notices.

mod actions;
mod asked;
mod board;
mod changes;
mod desk;
mod drift;
mod fleet;
mod handle;
mod heal;
mod journal;
mod logouts;
mod look;
mod measures;
mod membership;
mod notice;
mod observer;
mod planner;
mod promoter;
mod reader;
mod replicas;
mod source;
mod stage;
mod watcher;
mod work;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::OptionFuture;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use treekeeper_core::exchange::Replica;
use treekeeper_core::model::Revision;
use treekeeper_core::model::ZnodePath;
use treekeeper_core::promotion::Standing;
use treekeeper_core::reconciler::{Event, Moment, Reconciler, Schedule, Step};
use treekeeper_core::report::drift::Compared;
use treekeeper_core::report::status::Observations;

use crate::app::deploy::syncer::Syncer;
use crate::app::promotion::health_check::HealthCheck;
use crate::app::repository::Repository;
use crate::app::service::ClusterService;
use crate::engine::{CacheClient, CacheRequest, Link};
use crate::zk::Watching;
use actions::Queued;
use board::Board;
use desk::Desk;
use journal::Journal;
use logouts::Logouts;
use membership::Following;
use watcher::Watcher;

pub use asked::Submitted;
pub use changes::{Changes, Topic};
pub use fleet::{Cluster, Fleet};
pub use handle::{Counters, Handle, Snapshot};
pub use journal::Note;
pub use measures::{GitMeasures, Measures};
pub use membership::Membership;
pub use notice::Notice;
pub use promoter::Promoter;
pub use reader::Reader;
pub use source::Source;

/// How often the daemon shows that it is alive, also while it waits or works.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// How often the cluster is read where the servers have no watches that could report something.
const UNWATCHED_PAUSE: Duration = Duration::from_secs(5);

/// What a daemon works with.
#[derive(Clone)]
pub struct Settings {
    pub syncer: Syncer,
    pub repository: Repository,
    pub schedule: Schedule,
    /// `None` if deployments are not watched.
    pub health: Option<HealthCheck>,
    pub membership: Option<Membership>,
}

impl Settings {
    /// Returns the service that runs the daemon's syncs, actions and queries.
    pub fn service(&self) -> ClusterService {
        let gates = self.membership.as_ref().and_then(Membership::gates);
        let section = self
            .membership
            .as_ref()
            .filter(|it| it.source.is_some())
            .map(|it| it.name.clone());
        ClusterService::of_daemon(
            self.syncer.clone(),
            self.repository.clone(),
            self.health.clone(),
            (gates, section),
        )
    }
}

/// The daemon of one cluster.
pub struct Daemon {
    syncer: Syncer,
    repository: Repository,
    service: ClusterService,
    /// Where other settings come from.
    settings: watch::Receiver<Settings>,
    reconciler: Reconciler,
    started: Instant,
    hooks: Receiver<()>,
    board: Arc<Board>,
    notices: Sender<Notice>,
    journal: Arc<Journal>,
    measures: Measures,
    /// The session, while there is one.
    link: Option<Link>,
    /// What readers ask of its watch cache.
    borrowers: Receiver<CacheRequest>,
    known: Observations,
    /// A time up to which the running work has accounted for every write to the tree; RFC 3339.
    accounted_at: Option<String>,
    /// The commit that the known drift is measured against.
    compared: Option<Compared>,
    /// The commit that the running work has deployed.
    synced: Option<Revision>,
    /// Its roots that the state does not list.
    unlisted_roots: Vec<String>,
    replica: Replica,
    logouts: Logouts,
    /// The first znodes of the drift that was measured last.
    drifted: Arc<[ZnodePath]>,
    /// What waits for the leader, which this replica is.
    actions: VecDeque<Queued>,
    /// Ends the running operation, and whether that happened to the last one.
    aborts: watch::Sender<()>,
    was_aborted: bool,
    /// What reports changes of others, where the servers can.
    watching: Option<Arc<Watching>>,
    /// The last session whose servers refused persistent watches: the warning is given once for each.
    unwatched_session: Option<i64>,
    /// Takes actions beside the work.
    desk: Option<Desk>,
    health: Option<HealthCheck>,
    is_watch_due: watch::Sender<bool>,
    membership: Option<Membership>,
    following: Option<Following>,
    /// The cluster with its verdicts as it was read last, or why those cannot be read.
    standing: Option<Result<Standing, String>>,
}

/// Actions that wait to be taken.
const ACTIONS_WAITING_MAX: usize = 64;
/// Notices that wait for their reader; the daemon waits when there are more.
const NOTICES_WAITING_MAX: usize = 256;

impl Daemon {
    /// Returns a daemon that has not started, what others may do with it, and its notices.
    pub fn new(settings: Settings) -> (Daemon, Handle, Receiver<Notice>) {
        let own = Settings {
            repository: settings.repository.clone().remembering(),
            ..settings.clone()
        };
        let (configure, settings) = watch::channel(settings);
        let (hook, hooks) = mpsc::channel(1);
        let (published, snapshot) = watch::channel(Snapshot::default());
        let (notices, noticed) = mpsc::channel(NOTICES_WAITING_MAX);
        let (aborts, _) = watch::channel(());
        let (requests, asked) = mpsc::channel(ACTIONS_WAITING_MAX);
        let measures = Measures::new();
        let journal = Arc::new(Journal::new());
        let handle = Handle {
            hook,
            snapshot: snapshot.clone(),
            journal: Arc::clone(&journal),
            requests,
            settings: configure,
            logouts: Logouts::default(),
            measures: measures.clone(),
        };
        let desk = Desk {
            settings: settings.clone(),
            journal: Arc::clone(&journal),
            snapshot,
            aborts: aborts.clone(),
            asked,
        };
        let daemon = Daemon {
            service: own.service(),
            syncer: own.syncer,
            repository: own.repository,
            settings,
            reconciler: Reconciler::new(own.schedule, uuid::Uuid::new_v4().as_u64_pair().0, Moment::ZERO),
            started: Instant::now(),
            hooks,
            board: Arc::new(Board::new(
                published,
                Arc::clone(&journal),
                own.membership.as_ref().map(|it| Arc::clone(&it.promoter)),
            )),
            notices,
            journal,
            measures,
            link: None,
            borrowers: CacheClient::new().1,
            known: Observations::default(),
            accounted_at: None,
            compared: None,
            synced: None,
            unlisted_roots: Vec::new(),
            replica: Replica::default(),
            logouts: handle.logouts.clone(),
            drifted: Arc::default(),
            actions: VecDeque::new(),
            aborts,
            was_aborted: false,
            watching: None,
            unwatched_session: None,
            desk: Some(desk),
            health: own.health,
            is_watch_due: watch::Sender::new(false),
            following: Following::of(own.membership.as_ref()),
            membership: own.membership,
            standing: None,
        };
        (daemon, handle, noticed)
    }

    /// Makes it answer these requests from its watch cache whenever it has no other work.
    pub fn lending(self, borrowers: Receiver<CacheRequest>) -> Daemon {
        Daemon { borrowers, ..self }
    }

    /// Runs until `cancel` is cancelled; then finishes the transaction in flight and returns the lock and the session.
    pub async fn run(mut self, cancel: &CancellationToken) {
        let watcher = Watcher {
            settings: self.settings.clone(),
            is_due: self.is_watch_due.subscribe(),
            notices: self.notices.clone(),
        };
        let desk = OptionFuture::from(self.desk.take().map(|desk| desk.run(cancel)));
        let stage = stage::StageTask {
            settings: self.settings.clone(),
            board: Arc::clone(&self.board),
        };
        tokio::join!(
            self.reconcile(cancel),
            desk,
            watcher.run(cancel),
            cancel.run_until_cancelled(stage.run())
        );
    }

    async fn reconcile(mut self, cancel: &CancellationToken) {
        while !cancel.is_cancelled() {
            match self.reconciler.next(self.now()) {
                Step::Wait { until } => self.wait(until, cancel).await,
                Step::Begin(work) => {
                    let ending = self.perform(work, cancel).await;
                    let now = self.now();
                    self.reconciler.ended(work, ending, now);
                    self.known.is_stalled = self.reconciler.is_stalled(now);
                    self.known.is_unverified = self.reconciler.is_unverified();
                    if let Some(at) = self.accounted_at.take().filter(|_| !self.known.is_unverified) {
                        self.known.drift_at = Some(at).filter(|_| self.reconciler.is_comparing());
                    }
                    self.publish();
                }
            }
            if self.settings.has_changed().unwrap_or(false) {
                self.reconfigure().await;
            }
            self.follow_news().await;
            // Those that came meanwhile are one.
            if self.hooks.try_recv().is_ok() {
                self.heard();
            }
        }
        if let Some(link) = self.link.take() {
            link.close().await;
        }
    }

    async fn wait(&mut self, until: Moment, cancel: &CancellationToken) {
        let time = until.saturating_sub(self.now()).min(HEARTBEAT);
        tokio::select! {
            () = cancel.cancelled() => {}
            () = tokio::time::sleep(time) => {}
            Some(()) = self.hooks.recv() => self.heard(),
            Ok(()) = self.settings.changed() => self.settings.mark_changed(),
            () = Following::news(self.following.as_mut()) => {}
            event = news(self.watching.as_deref()) => self.hear(event),
            Some(request) = self.borrowers.recv() => {
                if let Some(link) = &mut self.link {
                    cancel.run_until_cancelled(link.lend(request)).await;
                }
            }
        }
        if self.watching.as_deref().is_some_and(Watching::is_interrupted) && self.known.away.is_none() {
            // The next reading waits for the connection, and ends this.
            self.known.away = Some(observer::DISCONNECTED.to_owned());
            self.publish();
            self.hear(Event::Called);
        }
        self.beat();
    }

    /// Takes other settings. A session that would be opened in another way is another session.
    async fn reconfigure(&mut self) {
        let new = self.settings.borrow_and_update().clone();
        let is_other = new.syncer.connection != self.syncer.connection;
        if let Some(link) = self.link.take_if(|_| is_other) {
            link.close().await;
            self.hear(Event::Disconnected);
        }
        // What was read under other settings may mean something else.
        self.link = self.link.take().map(Link::remembering);
        let new = Settings {
            repository: new.repository.remembering(),
            ..new
        };
        self.service = new.service();
        (self.syncer, self.repository) = (new.syncer, new.repository);
        self.following = Following::of(new.membership.as_ref());
        (self.health, self.membership) = (new.health, new.membership);
        self.hear(Event::Called);
        self.hear(Event::Rescheduled(new.schedule));
    }

    fn heard(&mut self) {
        self.measures.heard();
        self.hear(Event::Hook);
    }

    fn hear(&mut self, event: Event) {
        let now = self.now();
        self.reconciler.hear(event, now);
    }

    /// Publishes what is known.
    fn publish(&self) {
        self.board.publish(&self.known, &self.drifted);
        self.report_standing();
        self.beat();
    }

    fn now(&self) -> Moment {
        self.started.elapsed()
    }

    /// Shows that the daemon is alive.
    fn beat(&self) {
        self.board
            .published
            .send_modify(|snapshot| snapshot.beat = Instant::now());
    }

    /// Passes a notice on, and keeps it as an activity unless it repeats the last one.
    async fn announce(&mut self, notice: Notice) {
        if let Some(note) = notice.activity() {
            self.journal.note_once(note);
        }
        let _ = self.notices.send(notice).await;
    }
}

/// Waits for news of what others write; without watches it is always time to read.
async fn news(watching: Option<&Watching>) -> Event {
    let Some(watching) = watching else {
        tokio::time::sleep(UNWATCHED_PAUSE).await;
        return Event::Called;
    };
    watching.news().await;
    match watching.is_called() {
        true => Event::Called,
        false => Event::Written,
    }
}
