//! The outputs of one simulated daemon: the checker is told what it does and publishes, and failures are notified.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::future::pending;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use treekeeper_controller::Runtime;
use treekeeper_controller::daemon::{self, Notice, Observer, ObserverTask, Progress};
use treekeeper_controller::signal::Signal;
use treekeeper_model::ZnodePath;
use treekeeper_model::code::Code;
use treekeeper_reconciler::election::RELEASE;
use treekeeper_reconciler::{Role, Work};
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::notification::{Content, Event, Sink, Subscription};
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::{ClusterStatus, Condition, Kind, StatusInputs};
use treekeeper_sync::operation::{Outcome, Timestamp};

use super::Fleet;
use super::service::Service;
use crate::checker::{Checker, Claim, DaemonId, Published, Standing};
use crate::driver::Connection;
use crate::process::{Clock, Session};
use crate::sabotage::Bug;
use crate::time::MILLISECOND;
use crate::world::World;

/// The daemon of one cluster in one life of a replica; clones share it.
#[derive(Clone)]
pub struct Process(Rc<Life>);

struct Life {
    fleet: Rc<Fleet>,
    cluster: usize,
    world: World,
    clock: Clock,
    id: DaemonId,
    is_working: Cell<bool>,
    /// Whether the present work has read the cluster, which is published at its end.
    has_read: Cell<bool>,
    /// The session of its last election.
    session: RefCell<Option<Session>>,
    /// The status, if the notifier is to see it.
    status: Signal<Option<ClusterStatus>>,
    /// A bug's: the first reading.
    first_reading: RefCell<Option<(ReadingWithDrift, Timestamp)>>,
}

impl Drop for Life {
    fn drop(&mut self) {
        self.world.with_checker(|checker| checker.daemon_ends(self.id));
    }
}

impl Process {
    pub(super) fn start(fleet: &Rc<Fleet>, cluster: usize) -> Process {
        let world = fleet.clusters[cluster].scene.world.clone();
        Process(Rc::new(Life {
            fleet: Rc::clone(fleet),
            cluster,
            clock: Clock::of(&world),
            id: world.with_checker(Checker::daemon_starts),
            world,
            is_working: Cell::new(false),
            has_read: Cell::new(false),
            session: RefCell::default(),
            status: Signal::default(),
            first_reading: RefCell::default(),
        }))
    }

    pub(super) fn id(&self) -> DaemonId {
        self.0.id
    }

    pub(super) fn clock(&self) -> Clock {
        self.0.clock.clone()
    }

    pub(super) fn note_hook(&self) {
        self.0.world.with_checker(|checker| checker.hooked(self.0.id));
    }

    pub(super) fn is_working(&self) -> bool {
        self.0.is_working.get()
    }

    /// Notifies failures from whatever status is the newest when it gets to it; it never returns.
    pub(super) async fn notify(&self) {
        let Life {
            fleet,
            cluster,
            world,
            clock,
            ..
        } = &*self.0;
        let Some(checker) = &fleet.checker else {
            return pending().await;
        };
        let sinks = [Sink {
            name: "operator".to_owned(),
            interest: Subscription::Events([Event::DeploymentFailed].into()),
        }];
        let mut status = self.0.status.subscribe();
        loop {
            status.changed().await;
            world.sleep(world.between(MILLISECOND, 400 * MILLISECOND)).await;
            let mut outbox = fleet.clusters[*cluster].outbox.borrow_mut();
            if let Some(status) = &*status.take() {
                outbox.observe(status, clock.time(), "", &sinks);
            }
            for message in outbox.waiting(&sinks[0].name) {
                if let Content::News(news) = &message.content {
                    world.count("promotion: failures notified");
                    checker
                        .borrow_mut()
                        .notified(*cluster, news.commit.clone().unwrap_or_default());
                }
            }
            outbox.keep_only(&[]);
        }
    }

    fn has_bug(&self, bug: Bug) -> bool {
        self.0.fleet.clusters[self.0.cluster].scene.setting.bug == Some(bug)
    }

    /// Returns the status, as a bug may have changed it.
    fn status_of(&self, known: &StatusInputs) -> ClusterStatus {
        if self.has_bug(Bug::StaleStatus) {
            let mut first = self.0.first_reading.borrow_mut();
            *first = first
                .take()
                .filter(|(it, _)| it.commit.is_some())
                .or(known.cluster.clone());
            return ClusterStatus::of(&StatusInputs {
                cluster: first.clone(),
                ..known.clone()
            });
        }
        ClusterStatus::of(known).amended(|known| {
            if let Some((reading, _)) = &mut known.cluster
                && self.has_bug(Bug::FailureNotNotified)
            {
                Arc::make_mut(&mut reading.observation).verdicts = None;
            }
        })
    }

    fn began(&self, work: Work) {
        let Life {
            world, id, session, ..
        } = &*self.0;
        self.0.is_working.set(true);
        world.trace(|| format!("daemon {id:?} begins: {work:?}"));
        if work.is_poll() || work == Work::Forward {
            world.with_checker(|checker| checker.daemon_looks(*id));
        }
        // Without a session nothing comes of it.
        let leads = session
            .borrow()
            .as_ref()
            .filter(|it| work.needs_leader() && !it.is_over())
            .map(Session::id);
        if let Some(session) = leads {
            world.with_checker(|checker| checker.daemon_leads(*id, session));
        }
    }

    fn waits(&self, span: Duration, role: Option<Role>) {
        let health = match role {
            None => Standing::Away,
            Some(Role::Standby) => Standing::Standby,
            Some(Role::Leader) => Standing::Leader,
        };
        let until = self.0.world.now() + Clock::in_world(span);
        self.0
            .world
            .with_checker(|checker| checker.daemon_waits(self.0.id, until, health));
    }
}

impl daemon::Process for Process {
    type Service = Service;
    type Loan = Infallible;

    fn identity(&self, _: &str) -> String {
        serde_json::json!({ "release": RELEASE }).to_string()
    }

    fn publish(&self, known: &StatusInputs, _: Option<&Arc<[ZnodePath]>>) {
        let (Life { world, id, clock, .. }, status) = (&*self.0, self.status_of(known));
        if self.has_bug(Bug::WaitsForHostsAlone) && !status.blockers().is_empty() {
            clock.stopped_at.set(clock.stopped_at.get().or(Some(world.now())));
        }
        let drift_at = status.known.tree.compared_at;
        let published = Published {
            claim: claim(&status),
            commit: status.commit().map(ToString::to_string),
            target: status.target().map(ToString::to_string),
            reasons: status.blockers().iter().map(ToString::to_string).collect(),
            is_locked_out: known
                .git
                .poll
                .as_ref()
                .is_some_and(|poll| poll.codes.contains(&Code::LOCK_HELD)),
            drift_at: drift_at.map(|at| clock.moment_of(at)),
        };
        world.trace(|| format!("daemon {id:?} publishes {published:?}: {}", status.sentence()));
        world.with_checker(|checker| checker.published(*id, published));
        if status.is_leader() {
            self.0.fleet.clusters[0]
                .scene
                .daemons
                .statuses
                .borrow_mut()
                .insert(self.0.cluster, status.clone());
        }
        let is_unknown = known.outage.is_some();
        let is_current = !known.daemon.is_standby && !is_unknown;
        self.0.status.set(is_current.then_some(status));
    }

    async fn announce(&self, notice: Notice) {
        self.0.world.count(match notice {
            Notice::Healed(receipt) if matches!(receipt.outcome, Outcome::Applied) => "daemon: healed",
            Notice::Contested(paths) if !paths.is_empty() => "daemon: contested",
            Notice::Action(entry) if !entry.is_pending() => "daemon: actions",
            Notice::RolledBack(_) => "promotion: automatic rollbacks",
            Notice::Withheld(..) => "promotion: withheld",
            _ => return,
        });
    }

    fn record(&self, progress: Progress<'_>) {
        let Life { world, id, .. } = &*self.0;
        match progress {
            Progress::Began(work) => self.began(work),
            Progress::Ended(work, ending) => {
                self.0.is_working.set(false);
                if self.0.has_read.take() {
                    world.with_checker(|checker| checker.daemon_has_read(*id));
                }
                world.trace(|| format!("daemon {id:?} has ended {work:?}: {ending:?}"));
                world.with_checker(|checker| checker.daemon_works_no_more(*id));
            }
            Progress::Waiting(span, role) => self.waits(span, role),
            Progress::Reading => world.with_checker(|checker| checker.daemon_reads(*id)),
            Progress::Read(_) => self.0.has_read.set(true),
            _ => {}
        }
    }

    fn recent_action(&self, _: &str) -> Option<AuditEntry> {
        None
    }

    async fn read_shared(&self, session: &Session) {
        self.0.session.replace(Some(session.clone()));
        self.0
            .world
            .with_checker(|checker| checker.daemon_attends(self.0.id));
    }

    async fn next_loan(&self) -> Infallible {
        pending().await
    }

    async fn lend(&self, _: &mut Connection, loan: Infallible) {
        match loan {}
    }
}

impl ObserverTask<Process> for Process {
    async fn beside<T>(&self, observer: Observer<Process>, work: impl Future<Output = T>) -> T {
        let (clock, ended) = (&self.0.clock, observer.ended.clone());
        let observing = async {
            if clock
                .until_cancelled(&ended, clock.sleep(Observer::<Process>::DELAY))
                .await
                .is_some()
            {
                Box::pin(observer.run()).await;
            }
        };
        let work = async {
            let done = work.await;
            ended.cancel();
            done
        };
        join(work, observing).await.0
    }
}

fn claim(status: &ClusterStatus) -> Claim {
    use Kind::*;
    match status.leading().map(Condition::kind) {
        None | Some(Standby) => Claim::InSync,
        Some(HostsHolding | HostsConverging | Reloading | Drifted) => Claim::Deployed,
        Some(Withheld | Behind | Undeployed | VersionChanged | Released | HeldBack) => Claim::Behind,
        Some(HostsPaused | SyncsPaused | BetweenBatches | Applying) => Claim::Behind,
        _ if status.is_blocked() => Claim::Behind,
        _ => Claim::Trouble,
    }
}
