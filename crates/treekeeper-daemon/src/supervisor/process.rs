//! This process as the core's daemon sees it: the published status, the log, the metrics and the observers' threads.

use std::future::pending;
use std::sync::Arc;
use std::time::Instant;

use tokio::sync::{Mutex, mpsc, watch};
use treekeeper_app::service::ClusterService;
use treekeeper_controller::Promoter;
use treekeeper_controller::changes::Topic;
use treekeeper_controller::daemon::{Notice, Observer, ObserverTask, Process, Progress};
use treekeeper_engine::{CacheRequest, Connection};
use treekeeper_model::ZnodePath;
use treekeeper_reconciler::Ending;
use treekeeper_reconciler::election::RELEASE;
use treekeeper_report::activity::{Activity, ActivityKind};
use treekeeper_report::audit::AuditEntry;
use treekeeper_session::Session;
use treekeeper_status::{ClusterStatus, StatusInputs};
use treekeeper_sync::operation::Timestamp;

use super::handle::Snapshot;
use super::journal::Journal;
use super::logouts::Logouts;
use super::measures::DaemonMetrics;
use super::notice::{activity, new_activities};

/// The outputs of one cluster's daemon.
#[derive(Clone)]
pub(super) struct ThisProcess {
    pub(super) published: watch::Sender<Snapshot>,
    pub(super) notices: mpsc::Sender<Notice>,
    pub(super) journal: Arc<Journal>,
    pub(super) measures: DaemonMetrics,
    pub(super) logouts: Logouts,
    /// Announces changes of the fleet's view, which shows the status.
    pub(super) promoter: Option<Arc<Promoter>>,
    /// The requests of readers for the watch cache.
    pub(super) borrowers: Arc<Mutex<mpsc::Receiver<CacheRequest>>>,
}

/// Runs an observer on a thread of its own, unless the work ends first.
pub(super) struct ObserverThreads;

impl Process for ThisProcess {
    type Service = ClusterService;
    type Loan = CacheRequest;

    fn identity(&self, actor: &str) -> String {
        serde_json::json!({ "by": actor, "pid": std::process::id(), "release": RELEASE }).to_string()
    }

    fn publish(&self, known: &StatusInputs, drifted: Option<&Arc<[ZnodePath]>>) {
        let report = ClusterStatus::of(known);
        let changed = Topic::differing(&self.published.borrow().report, &report);
        let summary =
            |status: &ClusterStatus| (status.sync(), status.health(), status.state(), status.steps());
        let has_changed = summary(&self.published.borrow().report) != summary(&report);

        let news = new_activities(&self.published.borrow().report, &report);

        self.published.send_modify(|snapshot| {
            snapshot.note_departures(&report);
            snapshot.report = report;
            snapshot.outage.clone_from(&known.outage);
            if !snapshot.report.drift().is_found() {
                snapshot.drifted = Arc::default();
            } else if let Some(drifted) = drifted {
                snapshot.drifted = Arc::clone(drifted);
            }
            snapshot.is_leader = !known.daemon.is_standby;
        });

        news.into_iter().for_each(|note| self.journal.note_once(note));
        if has_changed && changed.is_empty() {
            self.changed(&[Topic::Status]);
        }
        self.changed(&changed);
    }

    async fn announce(&self, notice: Notice) {
        if let Some(note) = activity(&notice) {
            self.journal.note_once(note);
        }
        let _ = self.notices.send(notice).await;
    }

    fn record(&self, progress: Progress<'_>) {
        let began = |took| Instant::now().checked_sub(took).unwrap_or_else(Instant::now);
        match progress {
            Progress::Heartbeat => self
                .published
                .send_modify(|snapshot| snapshot.beat = Instant::now()),
            Progress::Ended(work, ending) if work.is_poll() => self.count(ending),
            Progress::Connected => self.measures.connected(),
            Progress::WebhookReceived => self.measures.webhook_received(),
            Progress::Found(revision) => self.measures.found(revision),
            Progress::Polled(receipt, took) => self.measures.polled(receipt, began(took)),
            Progress::Healed(receipt, took) => self.measures.healed(receipt, began(took)),
            Progress::Read(report) => self.measures.read(report),
            Progress::Unreadable(problem) => {
                self.journal
                    .note_once(Activity::new(ActivityKind::Failure, format!("{problem}.")));
            }
            Progress::TreeWritten => self.changed(&[Topic::Plan, Topic::Drift]),
            Progress::Audited => self.changed(&[Topic::Activity]),
            Progress::Concluded(entry) => self.journal.note_action(entry),
            Progress::Waiting(time, _) => self.set_idle_until(Instant::now().checked_add(time)),
            Progress::Began(_) => self.set_idle_until(None),
            Progress::Ended(..) | Progress::Reading => {}
        }
    }

    fn recent_action(&self, id: &str) -> Option<AuditEntry> {
        self.journal.action(id)
    }

    async fn read_shared(&self, session: &Session) {
        // A replica that may not read the shared logouts still knows its own.
        let _ = self.logouts.read(session).await;
    }

    async fn next_loan(&self) -> CacheRequest {
        match self.borrowers.lock().await.recv().await {
            Some(request) => request,
            None => pending().await,
        }
    }

    async fn lend(&self, connection: &mut Connection, request: CacheRequest) {
        connection.lend(request).await;
    }
}

impl ThisProcess {
    /// Announces news of the cluster, to its own pages and to those of the fleet.
    fn changed(&self, topics: &[Topic]) {
        self.journal.changed(topics);
        if !topics.is_empty()
            && let Some(promoter) = &self.promoter
        {
            promoter.touch();
        }
    }

    /// Records when the next task is due, without waking those who follow the status.
    fn set_idle_until(&self, until: Option<Instant>) {
        self.published.send_if_modified(|snapshot| {
            snapshot.idle_until = until;
            false
        });
    }

    fn count(&self, ending: Ending) {
        self.published.send_modify(|snapshot| {
            let counters = &mut snapshot.counters;
            match ending {
                Ending::Succeeded => counters.succeeded += 1,
                Ending::Blocked | Ending::Rejected => counters.blocked += 1,
                Ending::Failed | Ending::Aborted => counters.failed += 1,
            }
            if ending != Ending::Failed {
                counters.succeeded_at = Some(Timestamp::now().as_second());
            }
        });
    }
}

impl ObserverTask<ThisProcess> for ObserverThreads {
    async fn beside<T>(&self, observer: Observer<ThisProcess>, work: impl Future<Output = T>) -> T {
        let _ended = observer.ended.clone().drop_guard();
        tokio::spawn(async move {
            let delay = tokio::time::sleep(Observer::<ThisProcess>::DELAY);
            if observer.ended.run_until_cancelled(delay).await.is_some() {
                let runtime = tokio::runtime::Handle::current();
                tokio::task::spawn_blocking(move || runtime.block_on(Box::pin(observer.run())));
            }
        });
        work.await
    }
}
