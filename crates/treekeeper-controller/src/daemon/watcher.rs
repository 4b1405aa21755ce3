//! The health watcher, which checks new deployments on the leader, concurrently with other tasks and on its own
//! session.

use std::time::Duration;

use treekeeper_model::Problem;

use super::notice::Notice;
use super::process::{CancelOf, ConnectionOf, Process, Settings};
use crate::connection::Connection;
use crate::runtime::Runtime;
use crate::service::Service;
use crate::signal::{Receiver, Signal};
use crate::steps::Steps;
use crate::watch::{CheckTimer, Watch};

/// The pause after a step that failed.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The interval at which Solr's collections are read while a replica is skipped.
const SKIPPED_POLL: Duration = Duration::from_secs(10);

/// The task that runs the health checks of one cluster.
pub(super) struct Watcher<P: Process> {
    pub(super) process: P,
    pub(super) settings: Signal<Settings<P::Service>>,
    /// Whether there is anything to watch; it is set again after every reading of the cluster.
    pub(super) is_due: Receiver<bool>,
}

impl<P: Process> Watcher<P> {
    /// Watches until `cancel` is cancelled; a rollback then finishes its transaction in flight.
    pub(super) async fn run(mut self, cancel: &CancelOf<P>) {
        let runtime = self.settings.get().service.runtime().clone();
        let mut connection = None::<ConnectionOf<P>>;
        let timer = CheckTimer::default();
        let mut last_failure = None;
        while !runtime.is_cancelled(cancel) {
            // After every reading of the cluster, the daemon signals whether there is anything to watch.
            let is_due = *self.is_due.take();
            let next = if is_due {
                Box::pin(self.step(&mut connection, &timer, cancel)).await
            } else {
                Ok(None)
            };

            let failure = next.as_ref().err().map(|problem| problem.message().to_owned());
            if let Some(why) = &failure
                && failure != last_failure
                && !runtime.is_cancelled(cancel)
            {
                runtime.warn(&format!("cannot watch the deployment: {why}"));
            }

            // An idle watcher holds no session, and a failed step is retried on a new one.
            if (!is_due || failure.is_some())
                && let Some(connection) = connection.take()
            {
                connection.close().await;
            }
            last_failure = failure;

            let changed = runtime.until_cancelled(cancel, self.is_due.changed());
            match next.unwrap_or(Some(RETRY_PAUSE)) {
                Some(pause) => runtime.within(pause, changed).await.flatten(),
                None => changed.await,
            };
        }

        if let Some(connection) = connection {
            connection.close().await;
        }
    }

    /// Takes one step of the health watch, retries skipped reloads, and returns the time until the next step.
    async fn step(
        &self,
        connection: &mut Option<ConnectionOf<P>>,
        timer: &CheckTimer,
        cancel: &CancelOf<P>,
    ) -> Result<Option<Duration>, Problem> {
        let service = self.settings.get().service.clone();
        let Some(watch) = Watch::of(&service, timer, cancel) else {
            return Ok(None);
        };
        let connection = match connection {
            Some(connection) => connection,
            none => none.insert(
                service
                    .runtime()
                    .unless_cancelled(cancel, service.connect())
                    .await?,
            ),
        };

        let mut watched = watch.step(connection).await?;
        watched.next = watched
            .next
            .into_iter()
            .chain(timer.counts.until_next(service.runtime()))
            .chain(timer.advice_counts.until_next(service.runtime()))
            .min();
        if let Some(receipt) = watched.retried {
            self.process.announce(Notice::Retried(receipt)).await;
        }
        if let Some(receipt) = watched.rollback {
            self.process.announce(Notice::RolledBack(receipt)).await;
        }

        // An earlier reload may have skipped inactive Solr replicas. They are polled until all are reloaded.
        let updates = P::Service::unread_updates();
        let steps = Steps::new(&service, connection.session(), &updates, cancel);
        let Some(receipt) = service
            .runtime()
            .unless_cancelled(cancel, steps.retry_skipped())
            .await?
        else {
            return Ok(watched.next);
        };
        if !receipt.follow_up.reloaded.is_empty() || !receipt.warnings.is_empty() {
            self.process.announce(Notice::Retried(Box::new(receipt))).await;
        }
        Ok(watched.next.into_iter().chain([SKIPPED_POLL]).min())
    }
}
