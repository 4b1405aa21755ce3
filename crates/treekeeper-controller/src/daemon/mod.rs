//! The daemon of one cluster, which deploys the branch, detects drift and publishes the status.
//!
//! The reconciler chooses the next task, and the daemon runs the tasks one at a time on one session. The health
//! watcher, the stage task and the observer run concurrently with them.

mod actions;
mod drift;
mod following;
mod heal;
mod notice;
mod observer;
mod poll;
mod process;
mod publisher;
mod refresh;
mod replicas;
mod rewind;
mod stage;
mod verdicts;
mod watcher;
mod work;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join3;
use treekeeper_convergence::agent::first;
use treekeeper_model::{Revision, ZnodePath, whole_seconds};
use treekeeper_reconciler::replica::Replica;
use treekeeper_reconciler::{Event, Moment, Reconciler, ReconcilerStep, Schedule, Work};
use treekeeper_status::drift::Compared;
use treekeeper_status::{Attempt, StatusInputs};
use treekeeper_sync::operation::Timestamp;

use self::actions::QueueEntry;
use self::following::FleetSubscription;
use self::process::{CancelOf, ConnectionOf, RuntimeOf, WatchesOf};
use self::publisher::StatusPublisher;
use self::stage::StageTask;
use self::watcher::Watcher;
use super::connection::{Connection, Watches};
use super::last_state::LastState;
use super::membership::Membership;
use super::runtime::Runtime;
use super::service::Service;
use super::signal::{Receiver, Signal};
use crate::admission::ServiceRules;

pub use actions::{aborted, queue};
pub use notice::Notice;
pub use observer::{Observer, ObserverTask};
pub use process::{Controls, Process, Progress, Settings};
pub use refresh::Refreshes;

/// The interval between heartbeats, which continue during waits and tasks.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// The interval between reads of the cluster if the servers do not support persistent watches.
const UNWATCHED_PAUSE: Duration = Duration::from_secs(5);

/// The daemon of one cluster.
pub struct Daemon<P: Process> {
    process: P,
    runtime: RuntimeOf<P>,
    service: P::Service,
    rules: ServiceRules,
    schedule: Schedule,
    membership: Option<Membership>,
    controls: Controls<P::Service>,
    settings: Receiver<Settings<P::Service>>,
    hooks: Receiver<()>,
    refreshes: Receiver<u64>,
    reconciler: Reconciler,
    started: Moment,
    publisher: Arc<StatusPublisher<P>>,
    /// The connection, while there is a session.
    connection: Option<ConnectionOf<P>>,
    known: StatusInputs,
    /// A time up to which the running task has accounted for every write to the tree.
    accounted_at: Option<Timestamp>,
    /// The commit that the known drift is measured against.
    compared: Option<Compared>,
    /// The commit that the running task has deployed.
    synced: Option<Revision>,
    /// The roots of the deployed commit that the state does not list.
    unlisted_roots: Vec<String>,
    /// The undefined znodes that are no drift only because of other clients' znodes below them.
    spared_parents: BTreeSet<ZnodePath>,
    replica: Replica,
    last_state: LastState,
    /// Whether a restore of ZooKeeper is confirmed, and the response to it is incomplete.
    is_rewound: bool,
    /// The first znodes of the drift that was measured last.
    drifted: Arc<[ZnodePath]>,
    /// The last heal, if it was refused or has failed.
    failed_heal: Option<Attempt>,
    /// The lack of safeguards that was logged last.
    announced_lack: Option<String>,
    /// The queued actions, while this replica is the leader.
    actions: VecDeque<QueueEntry>,
    /// Whether an operator has aborted the last operation.
    was_aborted: bool,
    /// The watches that report other clients' writes, if the servers support them.
    watching: Option<Arc<WatchesOf<P>>>,
    /// The last session whose servers refused persistent watches. The warning is logged once for each session.
    unwatched_session: Option<i64>,
    is_watch_due: Signal<bool>,
    following: Option<FleetSubscription>,
    /// The newest request for a refresh that the last observation serves.
    refreshed: u64,
    /// Whether the cluster has returned from an outage, and the stops of the other clusters have not been read since.
    has_returned: bool,
}

/// The reason why a wait has ended.
enum WakeReason<L> {
    /// The deadline has passed, or the main loop itself checks for the change.
    Plainly,
    ByWatches(Event),
    ByLoan(L),
}

impl<P: Process> Daemon<P> {
    /// Returns a daemon that has not started.
    pub fn new(process: P, controls: Controls<P::Service>) -> Daemon<P> {
        let mut settings = controls.settings.subscribe();
        let Settings {
            service,
            schedule,
            membership,
        } = settings.take().clone();
        let runtime = service.runtime().clone();

        Daemon {
            rules: service.rules(),
            last_state: service.last_state(),
            service: service.with_cache(),
            schedule,
            following: FleetSubscription::of(membership.as_ref()),
            membership,
            settings,
            // Webhooks signal that the branch may have moved, and refreshes ask for a new read of the
            // cluster.
            hooks: controls.hooks.subscribe(),
            refreshes: controls.refreshes.subscribe(),
            publisher: Arc::new(StatusPublisher::new(process.clone(), controls.settings.clone())),
            controls,
            reconciler: Reconciler::new(schedule, runtime.random(), Moment::ZERO),
            started: runtime.now(),
            runtime,
            process,
            connection: None,
            // The remaining fields are filled in as the daemon reads the cluster and runs tasks.
            known: StatusInputs::default(),
            accounted_at: None,
            compared: None,
            synced: None,
            unlisted_roots: Vec::new(),
            spared_parents: BTreeSet::new(),
            replica: Replica::default(),
            is_rewound: false,
            drifted: Arc::default(),
            failed_heal: None,
            announced_lack: None,
            actions: VecDeque::new(),
            was_aborted: false,
            watching: None,
            unwatched_session: None,
            is_watch_due: Signal::default(),
            refreshed: 0,
            has_returned: false,
        }
    }

    /// Runs until `cancel` is cancelled, then finishes the transaction in flight, releases the lock and closes the
    /// session.
    pub async fn run(self, observers: &impl ObserverTask<P>, cancel: &CancelOf<P>) {
        let watcher = Watcher {
            process: self.process.clone(),
            settings: self.controls.settings.clone(),
            is_due: self.is_watch_due.subscribe(),
        };
        let stage = StageTask {
            settings: self.controls.settings.clone(),
            publisher: Arc::clone(&self.publisher),
        };
        let runtime = self.runtime.clone();
        let main = Box::pin(self.reconcile(observers, cancel));
        let watcher = Box::pin(watcher.run(cancel));
        join3(main, watcher, runtime.until_cancelled(cancel, stage.run())).await;
    }

    /// Runs the main loop: performs the reconciler's next step, then tells it what happened meanwhile.
    async fn reconcile(mut self, observers: &impl ObserverTask<P>, cancel: &CancelOf<P>) {
        while !self.runtime.is_cancelled(cancel) {
            match self.reconciler.next(self.now()) {
                ReconcilerStep::Wait { until } => self.wait(until, cancel).await,
                ReconcilerStep::Begin(work) => self.work(work, observers, cancel).await,
            }

            if self.settings.has_changed() {
                self.reconfigure().await;
            }
            self.handle_fleet_updates().await;
            // A refresh is a request to read the cluster again and publish its status.
            if self.refreshes.has_changed() {
                drop(self.refreshes.take());
                self.handle_event(Event::CoordinationChanged);
            }
            // Coalesce webhooks that arrived during the work.
            if self.hooks.has_changed() {
                drop(self.hooks.take());
                self.process.record(Progress::WebhookReceived);
                self.handle_event(Event::Hook);
            }
        }

        if let Some(connection) = self.connection.take() {
            connection.close().await;
        }
    }

    /// Performs one task while an observer keeps the status current, and publishes the result.
    async fn work(&mut self, work: Work, observers: &impl ObserverTask<P>, cancel: &CancelOf<P>) {
        self.process.record(Progress::Began(work));
        let ending = if work == Work::Join {
            Box::pin(self.perform(work, cancel)).await
        } else {
            observers
                .beside(self.observer(work), Box::pin(self.perform(work, cancel)))
                .await
        };

        self.adopt_observed().await;
        let now = self.now();
        self.reconciler.ended(work, ending, now);
        self.known.daemon.is_stalled = self.reconciler.is_stalled(now);
        self.known.tree.is_unverified = self.reconciler.is_unverified();
        if let Some(at) = self.accounted_at.take()
            && !self.known.tree.is_unverified
        {
            self.known.tree.compared_at = self.reconciler.is_comparing().then_some(at);
        }

        self.process.record(Progress::Ended(work, ending));
        self.publish();

        let announced = std::mem::replace(&mut self.announced_lack, self.known.daemon.unguarded.clone());
        if self.known.daemon.unguarded != announced
            && let Some(why) = self.known.daemon.unguarded.clone()
        {
            self.process.announce(Notice::Unguarded(why)).await;
        }
    }

    /// Sleeps until `until`, the next heartbeat or an event, such as a request for the cached live tree.
    async fn wait(&mut self, until: Moment, cancel: &CancelOf<P>) {
        let time = until.saturating_sub(self.now());
        self.process
            .record(Progress::Waiting(time, self.reconciler.role()));

        // These events only end the sleep, and the main loop handles them: a git webhook (`hooks`), new
        // settings, a request to refresh the status, a shutdown, the timer, or an update from the fleet.
        let plainly = async {
            let controls = first(
                self.hooks.changed(),
                first(self.settings.changed(), self.refreshes.changed()),
            );
            let ended = first(
                self.runtime.cancelled(cancel),
                self.runtime.sleep(time.min(HEARTBEAT)),
            );
            first(
                ended,
                first(controls, FleetSubscription::changed(self.following.as_ref())),
            )
            .await;
            WakeReason::Plainly
        };
        let by_watches = async { WakeReason::ByWatches(self.changed().await) };
        // Plans for the API and the dashboard run on another connection. They borrow this session's cached
        // live tree instead of reading every znode again.
        let by_loan = async { WakeReason::ByLoan(self.process.next_loan().await) };

        match first(by_watches, first(plainly, by_loan)).await {
            WakeReason::Plainly => {}
            WakeReason::ByWatches(event) => self.handle_event(event),
            WakeReason::ByLoan(loan) => {
                if let Some(connection) = &mut self.connection {
                    self.runtime
                        .until_cancelled(cancel, self.process.lend(connection, loan))
                        .await;
                }
            }
        }

        if self.watching.as_deref().is_some_and(Watches::is_interrupted) && self.known.outage.is_none() {
            // The next read waits for the connection, and clears this error.
            self.known.outage = Some(observer::DISCONNECTED.to_owned());
            self.publish();
            self.handle_event(Event::CoordinationChanged);
        }
        self.process.record(Progress::Heartbeat);
    }

    /// Waits until the watches report a change. Without watches, returns after a fixed pause.
    async fn changed(&self) -> Event {
        let Some(watching) = &self.watching else {
            self.runtime.sleep(UNWATCHED_PAUSE).await;
            return Event::CoordinationChanged;
        };
        watching.changed().await;
        if watching.peek().coordination {
            Event::CoordinationChanged
        } else {
            Event::Written
        }
    }

    /// Applies new settings, and closes the session if the connection settings have changed.
    async fn reconfigure(&mut self) {
        let new = self.settings.take().clone();
        let is_other = !new.service.has_same_connection(&self.service);
        if is_other {
            self.last_state = new.service.last_state();
            self.is_rewound = false;
        }
        if is_other && let Some(connection) = self.connection.take() {
            connection.close().await;
            self.handle_event(Event::Disconnected);
        }

        // Data read under the old settings may have another meaning now.
        self.connection = self.connection.take().map(Connection::with_cache);
        self.rules = new.service.rules();
        self.service = new.service.with_cache();
        self.following = FleetSubscription::of(new.membership.as_ref());
        self.schedule = new.schedule;
        self.membership = new.membership;

        self.handle_event(Event::CoordinationChanged);
        self.handle_event(Event::Rescheduled(new.schedule));
    }

    fn handle_event(&mut self, event: Event) {
        let now = self.now();
        self.reconciler.handle_event(event, now);
    }

    /// Publishes the current observations, and reads the cluster again if the observer has a newer reading.
    fn publish(&mut self) {
        let observation = self.known.observation();
        self.known.daemon.unguarded =
            observation.and_then(|it| self.service.rules().why_unguarded(&it.records));

        if !self.publisher.publish(&self.known, &self.drifted) {
            self.handle_event(Event::CoordinationChanged);
        }
        self.controls.refreshes.note_published(self.refreshed);
        self.process.record(Progress::Heartbeat);
    }

    fn now(&self) -> Moment {
        self.runtime.since(self.started)
    }

    /// Returns the wall-clock time in whole seconds.
    fn time(&self) -> Timestamp {
        whole_seconds(self.runtime.time())
    }
}
