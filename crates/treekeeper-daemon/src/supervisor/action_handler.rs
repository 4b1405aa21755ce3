//! The action handler: runs or queues the actions that operators submit.
//!
//! An action that needs no lock runs immediately on any replica, on its own session, so that no running operation can
//! delay it. Other actions are queued in the cluster for the leader.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_app::service::{ClusterService, Run};
use treekeeper_controller::Service as _;
use treekeeper_controller::changes::Topic;
use treekeeper_controller::daemon::{Controls, aborted, queue};
use treekeeper_engine::{self as engine, Connection};
use treekeeper_model::Problem;
use treekeeper_process::progress::NOTE;
use treekeeper_report::audit::AuditEntry;
use treekeeper_sync::action::{Action, ActionRequest};

use super::handle::Snapshot;
use super::journal::Journal;
use super::{PendingAction, Submitted};

/// The most actions that run concurrently.
const DOING_MAX: usize = 16;
/// How long running actions may continue when the daemon shuts down.
const ENDED_WITHIN: Duration = Duration::from_millis(500);
/// How long an answer waits for its audit entry, so that the log usually has it by then.
const RECORDED_WITHIN: Duration = Duration::from_millis(500);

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
                Ok(Submitted::ended(entry.clone(), &aborted(is_running), None))
            }
            _ => match Connection::open(service.connection_options()).await {
                Ok(opened) => take(&service, connection.insert(opened), &request, entry.clone()).await,
                Err(error) => Err(error.into()),
            },
        };

        let submitted = taken.unwrap_or_else(|problem| Submitted::of_problem(entry, problem));
        let entry = submitted.entry.clone();
        self.journal.note_action(&entry);

        // The reply waits for the audit entry, but only briefly, so that a hanging write cannot block it.
        let (recorded, is_recorded) = oneshot::channel::<()>();
        let answering = async {
            let _ = tokio::time::timeout(RECORDED_WITHIN, is_recorded).await;
            let _ = answer.send(submitted);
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
    entry: AuditEntry,
) -> Result<Submitted, Problem> {
    // Only the leader takes the cluster lock or can abort its operation. `queue` returns an outcome at once
    // if there is nothing to queue.
    if request.action.takes_lock() || request.action == Action::Abort {
        return Ok(
            match queue(connection.session(), request, &entry.id, service.section()).await? {
                Some(conclusion) => Submitted::ended(entry, &conclusion, None),
                None => Submitted { entry, problem: None },
            },
        );
    }

    // Any replica runs the other actions, such as a stop, without progress updates or cancellation.
    let (updates, _) = engine::updates();
    let mut run = Run {
        connection,
        updates: &updates,
        cancel: &CancellationToken::new(),
    };
    let result = Box::pin(service.perform(request, Some(&entry.id), &mut run)).await?;
    Ok(Submitted::ended(entry, &result.conclusion, result.problem))
}
