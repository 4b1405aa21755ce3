//! Runs the core's daemon in this process, and lets the server and the notifier reach it.
//!
//! This module writes only through the service of `app`, and prints nothing: its caller receives notices.

mod action_handler;
mod disclosure;
mod fleet;
mod handle;
mod journal;
mod limited;
mod limited_reads;
mod logouts;
mod measures;
mod notice;
mod planner;
pub(crate) mod preview;
mod process;
mod reader;
pub(crate) mod samples;
mod settings;

use std::sync::Arc;

use action_handler::ActionHandler;
use logouts::Logouts;
use process::{ObserverThreads, ThisProcess};
use tokio::sync::mpsc::{self, Receiver};
use tokio::sync::{Mutex, oneshot, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_controller::daemon::{self, Controls};
use treekeeper_engine::{CacheClient, CacheRequest};
use treekeeper_model::Problem;
use treekeeper_promotion::HiddenNames;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_sync::action::ActionRequest;
use treekeeper_sync::operation::Timestamp;

pub use disclosure::Disclosure;
pub use fleet::{Cluster, Fleet};
pub use handle::{Counters, Handle, Snapshot};
pub(crate) use measures::DaemonMetrics;
pub use measures::GitMetrics;
pub use reader::Reader;
pub(crate) use reader::absent_if_unknown;
pub use settings::{Peers, Settings};
pub(crate) use treekeeper_controller::changes::{Changes, Topic};
pub use treekeeper_controller::daemon::Notice;
pub(crate) use treekeeper_controller::{Membership, Promoter, Source};

/// The most actions that wait for the action handler.
const ACTIONS_WAITING_MAX: usize = 64;
/// Notices that wait for their reader; the daemon waits when there are more.
const NOTICES_WAITING_MAX: usize = 256;

/// The daemon of one cluster, with the action handler that runs beside it.
pub struct Daemon {
    process: ThisProcess,
    action_handler: ActionHandler,
}

impl Daemon {
    /// Returns a daemon that has not started, its handle, and the receiver of its notices.
    pub fn new(settings: Settings) -> (Daemon, Handle, Receiver<Notice>) {
        let (published, snapshot) = watch::channel(Snapshot::default());
        let (notices, noticed) = mpsc::channel(NOTICES_WAITING_MAX);
        let (requests, asked) = mpsc::channel(ACTIONS_WAITING_MAX);

        let process = ThisProcess {
            published,
            notices,
            journal: Arc::default(),
            measures: DaemonMetrics::new(),
            logouts: Logouts::default(),
            promoter: settings
                .membership
                .as_ref()
                .map(|(it, _)| Arc::clone(&it.promoter)),
            // This closed channel is a placeholder until `lending` supplies the requests for the watch cache.
            borrowers: Arc::new(Mutex::new(CacheClient::new().1)),
        };

        let handle = Handle {
            controls: Controls::new(settings.of_core()),
            snapshot: snapshot.clone(),
            journal: Arc::clone(&process.journal),
            requests,
            settings: watch::Sender::new(settings),
            logouts: process.logouts.clone(),
            measures: process.measures.clone(),
            disclosure: Disclosure::Everything,
            hidden: HiddenNames::default(),
        };

        let action_handler = ActionHandler {
            controls: handle.controls.clone(),
            journal: Arc::clone(&process.journal),
            snapshot,
            asked,
        };
        (
            Daemon {
                process,
                action_handler,
            },
            handle,
            noticed,
        )
    }

    /// Makes the daemon answer these requests from its watch cache whenever it has no other work.
    pub(crate) fn lending(mut self, borrowers: Receiver<CacheRequest>) -> Daemon {
        self.process.borrowers = Arc::new(Mutex::new(borrowers));
        self
    }

    /// Runs until `cancel` is cancelled; then finishes the transaction in flight, releases the lock and closes the
    /// session.
    pub async fn run(self, cancel: &CancellationToken) {
        let daemon = daemon::Daemon::new(self.process, self.action_handler.controls.clone());
        tokio::join!(
            daemon.run(&ObserverThreads, cancel),
            self.action_handler.run(cancel)
        );
    }
}

/// The result of submitting an action: finished, or queued for the leader.
#[derive(Clone, Debug)]
pub struct Submitted {
    pub entry: AuditEntry,
    /// Why the action was neither run nor queued.
    pub problem: Option<Problem>,
}

impl Submitted {
    /// Returns an action that has ended now, with its problem if it was not done.
    fn ended(entry: AuditEntry, conclusion: &Conclusion, problem: Option<Problem>) -> Submitted {
        let entry = entry.concluded(conclusion, Timestamp::now());
        Submitted { entry, problem }
    }

    /// Returns an action that has ended with a problem instead of a conclusion.
    fn of_problem(entry: AuditEntry, problem: Problem) -> Submitted {
        Submitted::ended(entry, &Conclusion::from(&problem), Some(problem))
    }
}

/// An action that is waiting for the action handler.
struct PendingAction {
    entry: AuditEntry,
    request: ActionRequest,
    /// The caller may have gone.
    answer: oneshot::Sender<Submitted>,
}

/// Starts work on a thread of its own, because the futures of a session cannot be sent to another one.
fn on_thread<T: Send + 'static>(
    work: impl AsyncFnOnce() -> T + Send + 'static,
) -> tokio::task::JoinHandle<T> {
    let runtime = tokio::runtime::Handle::current();
    tokio::task::spawn_blocking(move || runtime.block_on(work()))
}
