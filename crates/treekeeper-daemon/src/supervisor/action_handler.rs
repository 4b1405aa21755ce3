//! The action handler: runs or queues the actions that operators submit.
//!
//! An action that needs no lock runs immediately on any replica, on its own session, so that no running operation can
//! delay it. Other actions are queued in the cluster for the leader.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_app::service::{ActionResult, ClusterService, Run};
use treekeeper_controller::changes::Topic;
use treekeeper_controller::daemon::{Controls, aborted, queue};
use treekeeper_engine::{self as engine, Connection};
use treekeeper_model::Problem;
use treekeeper_process::progress::NOTE;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_sync::action::{Action, ActionRequest};
use treekeeper_sync::operation::Timestamp;

use super::handle::Snapshot;
use super::journal::Journal;
use super::{PendingAction, Submitted};

/// The most actions that run concurrently.
const DOING_MAX: usize = 16;
/// How long running actions may continue when the daemon shuts down.
const ENDED_WITHIN: Duration = Duration::from_millis(500);
/// How long an answer waits for its audit entry, so that the log usually has it by then.
const RECORDED_WITHIN: Duration = Duration::from_millis(500);

/// How an action was handled.
enum ActionHandling {
    Queued,
    Done(Conclusion),
    NotDone(Conclusion, Problem),
}

/// The handler of submitted actions.
pub(super) struct ActionHandler {
    pub(super) controls: Controls<ClusterService>,
    pub(super) journal: Arc<Journal>,
    pub(super) snapshot: watch::Receiver<Snapshot>,
    pub(super) asked: mpsc::Receiver<PendingAction>,
}

impl ActionHandler {
    /// Runs actions as they arrive, several concurrently, until `cancel` is cancelled.
    pub(super) async fn run(mut self, cancel: &CancellationToken) {
        let (_, nobody) = mpsc::channel(1);
        let mut asked = std::mem::replace(&mut self.asked, nobody);
        let mut doing = FuturesUnordered::new();
        loop {
            tokio::select! {
                () = cancel.cancelled() => break,
                Some(next) = asked.recv(), if doing.len() < DOING_MAX => doing.push(self.answer(next)),
                Some(()) = doing.next() => {}
            }
        }
        // Give actions that have started writing a moment to learn their outcome.
        let rest = async { while doing.next().await.is_some() {} };
        let _ = tokio::time::timeout(ENDED_WITHIN, rest).await;
    }

    /// Runs or queues an action, records it in the audit log, and replies to its submitter.
    async fn answer(
        &self,
        PendingAction {
            entry,
            request,
            answer,
        }: PendingAction,
    ) {
        let service = self.controls.settings.get().service.acting(&request, None);
        let mut connection = None;
        let taken = match &request.action {
            // An abort needs no session, so that it also works on an operation that hangs.
            Action::Abort if self.snapshot.borrow().is_leader => {
                // The abort signal has receivers only while an operation runs.
                let is_running = self.controls.aborts.has_receivers();
                self.controls.aborts.set(());
                Ok(ActionHandling::Done(aborted(is_running)))
            }
            _ => match Connection::open(service.connection_options()).await {
                Ok(opened) => take(&service, connection.insert(opened), &request, &entry.id).await,
                Err(error) => Err(error.into()),
            },
        };

        let (entry, problem) =
            match taken.unwrap_or_else(|problem| ActionHandling::NotDone((&problem).into(), problem)) {
                ActionHandling::Queued => (entry, None),
                ActionHandling::Done(ended) => (entry.concluded(&ended, Timestamp::now()), None),
                ActionHandling::NotDone(ended, problem) => {
                    (entry.concluded(&ended, Timestamp::now()), Some(problem))
                }
            };
        self.journal.note_action(&entry);

        // The reply waits for the audit entry, but only briefly, so that a hanging write cannot block it.
        let (recorded, is_recorded) = oneshot::channel::<()>();
        let answering = async {
            let _ = tokio::time::timeout(RECORDED_WITHIN, is_recorded).await;
            let _ = answer.send(Submitted {
                entry: entry.clone(),
                problem,
            });
        };
        let recording = async {
            self.record(&service, connection.as_ref(), &entry).await;
            drop(recorded);
        };
        tokio::join!(answering, recording);

        if let Some(connection) = connection {
            connection.close().await;
        }
    }

    async fn record(&self, service: &ClusterService, connection: Option<&Connection>, entry: &AuditEntry) {
        match service.record(connection, entry).await {
            Ok(()) => self.journal.changed(&[Topic::Activity]),
            Err(problem) => {
                tracing::warn!(target: NOTE, "cannot record action {} in the audit log: {problem}", entry.id)
            }
        }
    }
}

/// Runs an action, or queues it for the leader.
async fn take(
    service: &ClusterService,
    connection: &mut Connection,
    request: &ActionRequest,
    id: &str,
) -> Result<ActionHandling, Problem> {
    // Only the leader takes the cluster lock or can abort its operation. `queue` returns an outcome at once
    // if there is nothing to queue.
    if request.action.takes_lock() || request.action == Action::Abort {
        return Ok(queue(connection.session(), request, id, service.section())
            .await?
            .map_or(ActionHandling::Queued, ActionHandling::Done));
    }

    // Any replica runs the other actions, such as a stop, without progress updates or cancellation.
    let (updates, _) = engine::updates();
    let updates = &updates;
    let cancel = &CancellationToken::new();
    let ActionResult {
        conclusion, problem, ..
    } = Box::pin(service.perform(
        request,
        Some(id),
        &mut Run {
            connection,
            updates,
            cancel,
        },
    ))
    .await?;
    Ok(match problem {
        Some(problem) => ActionHandling::NotDone(conclusion, problem),
        None => ActionHandling::Done(conclusion),
    })
}
