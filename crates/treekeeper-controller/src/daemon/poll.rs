//! Polls of the newest commit, and the supervision of operations that run on the daemon's session.

use std::future::pending;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use treekeeper_convergence::agent::first;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{Failure, Problem, Revision};
use treekeeper_reconciler::{Ending, Event, Moment};
use treekeeper_report::ending;
use treekeeper_status::Attempt;
use treekeeper_sync::operation::{self, Mode, Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use super::process::{CancelOf, ConnectionOf, Process, Progress};
use super::{Daemon, HEARTBEAT, Notice, observer};
use crate::admission::SyncRequest;
use crate::deploy;
use crate::operate::{Backlog, operate};
use crate::runtime::Runtime;
use crate::service::{Run, Service, Task};
use crate::signal::{Receiver, Signal};
use crate::source::overdue_fetch;

/// The delay before retrying a poll that found the lock held. No watch reports the release of the lock.
const LOCK_RETRY: Duration = Duration::from_secs(5);

/// The reason why the daemon ran a sync.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SyncOrigin {
    /// An operator's action.
    Requested,
    /// The daemon's own poll.
    Poll,
}

/// The way in which a task gets its commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CommitChoice {
    /// The task itself resolves the newest commit of the branch.
    Newest,
    /// The request, the fleet or the cluster's state determines the commit.
    Given,
}

impl<P: Process> Daemon<P> {
    /// Plans the newest commit that the cluster may have, and deploys it if the mode permits.
    pub(super) async fn poll_newest(
        &mut self,
        mode: Mode,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Ending, Problem> {
        // In a fleet, the poll is deferred until the shared fetch or the stage provides a target.
        let Some(trigger) = self.poll_trigger() else {
            return Ok(if self.known.git.failure.is_some() {
                Ending::Failed
            } else {
                Ending::Succeeded
            });
        };

        // The other clusters may have been read only just now.
        self.apply_fleet_stop(connection, cancel).await?;

        let service = self.service.clone();
        let target = trigger.chosen().cloned();
        let began = self.now();

        // A commit that has to wait is still planned, which validates its files.
        let mode = if target.as_ref().is_some_and(|target| target.wait.is_some()) {
            Mode::Plan
        } else {
            mode
        };
        let request = SyncRequest {
            mode,
            ..SyncRequest::default()
        };

        let sync = async |run: &mut Run<'_, P::Service>| {
            Box::pin(deploy::sync(&service, &request, &trigger, run)).await
        };
        let choice = if target.is_none() {
            CommitChoice::Newest
        } else {
            CommitChoice::Given
        };
        let receipt = self.supervise(choice, connection, cancel, sync).await?;

        // An abort that came too late to prevent the sync does not count.
        self.was_aborted &= !receipt.outcome.is_success();
        if receipt.has_yielded_to_pause() {
            // The next poll knows the pause, and reports the commit as pending.
            self.handle_event(Event::PollBy(self.now()));
            return Ok(Ending::Blocked);
        }

        self.note_sync(&receipt, began, SyncOrigin::Poll, choice, cancel)
            .await;
        if let Some(target) = target {
            // ALL STOP ends a sync before it resolves its commit.
            self.known.note_newest(&target.commit, self.time());
            self.note_ending(&receipt);
        }
        Ok(ending::ended(&receipt))
    }

    /// Records the outcome of a sync or a rollback.
    pub(super) async fn note_sync(
        &mut self,
        receipt: &Receipt,
        began: Moment,
        origin: SyncOrigin,
        choice: CommitChoice,
        cancel: &CancelOf<P>,
    ) {
        if let Some(plan) = receipt.synced_plan() {
            // Reset the heal counts of the znodes that got new values. The daemon's own sync of the same
            // commit, as after its state was deleted, writes no new values.
            if let Some(heals) = &mut self.replica.heals
                && (origin == SyncOrigin::Requested || !heals.are_of(receipt.revision.as_ref()))
            {
                heals.deployed(plan);
            }

            // The watches report any write that follows the sync.
            self.note_deployed(plan);
            self.synced.clone_from(&receipt.revision);
            self.note_roots(receipt);
        }

        self.process
            .record(Progress::Polled(receipt, self.now().saturating_sub(began)));
        self.process
            .announce(Notice::Polled(Box::new(receipt.clone())))
            .await;
        if choice == CommitChoice::Newest {
            self.record_poll(receipt, cancel).await;
        }
    }

    async fn record_poll(&mut self, receipt: &Receipt, cancel: &CancelOf<P>) {
        let poll = Attempt::of(receipt, Command::Serve);
        let is_refused = poll.needs_another_commit || matches!(receipt.outcome, Outcome::Refused(_));
        if receipt.revision.is_some() {
            self.git_answered();
        } else if is_refused {
            // ALL STOP ends a sync before it fetches, but the status must show a fix that was pushed.
            self.resolve_newest(cancel).await;
        } else if let Outcome::Failed(failure) = &receipt.outcome
            && P::Service::has_git_failed(receipt)
        {
            self.git_failed(failure);
        }
        self.note_ending(receipt);
    }

    fn note_ending(&mut self, receipt: &Receipt) {
        if matches!(receipt.outcome, Outcome::LockHeld(_)) {
            self.handle_event(Event::PollBy(self.now() + LOCK_RETRY));
        }
        self.known
            .record_poll(Attempt::of(receipt, Command::Serve), self.time());
    }

    /// Resolves the newest commit with git. An operator can abort this.
    pub(super) async fn resolve_newest(&mut self, cancel: &CancelOf<P>) {
        let cancel = &self.runtime.child(cancel);
        let aborts = self.controls.aborts.subscribe();
        let resolved = first(
            self.service.resolve(None, cancel),
            self.cancel_on(&aborts, cancel),
        )
        .await;
        self.was_aborted |= aborts.has_changed();
        match resolved {
            _ if self.runtime.is_cancelled(cancel) => {}
            Ok(newest) => {
                self.known.note_newest(&newest, self.time());
                self.git_answered();
            }
            Err(problem) => self.git_failed(&problem.into()),
        }
    }

    fn git_answered(&mut self) {
        self.known.git.failure = None;
        self.handle_event(Event::GitAnswered);
    }

    fn git_failed(&mut self, failure: &Failure) {
        let since = self
            .known
            .git
            .failure
            .take()
            .map_or_else(|| self.time(), |failure| failure.since);
        self.known.git.failure = Some(P::Service::git_failure(since, failure));
    }

    /// Returns how many commits the deployed commit is behind the newest, as of the last fetch.
    pub(super) async fn behind(&self, cluster: &ClusterReading) -> Option<usize> {
        let target = self.known.git.newest.as_ref().map(|newest| newest.commit.clone());
        if target.is_some() && target == cluster.deployed() {
            return Some(0);
        }
        self.service.behind(cluster).await
    }

    /// Runs a comparison or a heal.
    pub(super) async fn drive(
        &mut self,
        task: Task<'_>,
        backlog: Backlog,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Receipt {
        let service = self.service.clone();
        let operate = async |run: &mut Run<'_, P::Service>| operate(&service, task, backlog, run).await;
        let receipt = self
            .supervise(CommitChoice::Given, connection, cancel, operate)
            .await;
        self.was_aborted &= !receipt.outcome.is_success();
        receipt
    }

    /// Runs a task of the service and forwards its log lines. An operator can abort the task. A slow task
    /// that resolves the newest commit publishes it before it finishes.
    pub(super) async fn supervise<T>(
        &mut self,
        choice: CommitChoice,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
        work: impl AsyncFnOnce(&mut Run<'_, P::Service>) -> T,
    ) -> T {
        let cancel = &self.runtime.child(cancel);
        let aborts = self.controls.aborts.subscribe();
        let (updates, mut events) = P::Service::updates();
        let fetched = Signal::new(None);
        let mut run = Run::new(connection, &updates, cancel);

        // The event `VcsVersion` carries the commit that the task has resolved.
        let logging = async {
            while let Some(event) = events.next().await {
                if choice == CommitChoice::Newest
                    && let operation::Event::VcsVersion(revision) = &event
                {
                    fetched.set(Some(revision.clone()));
                }
                if event == operation::Event::FetchOverdue && choice == CommitChoice::Newest {
                    self.publish_overdue_fetch();
                }
                self.pass_on(event).await;
            }
            pending().await
        };

        // Only the work ever finishes, and the other futures are dropped with it.
        let publishing = self.publish_fetched(&fetched);
        let beside = first(self.cancel_on(&aborts, cancel), first(self.beat(), publishing));
        let done = first(logging, first(Box::pin(work(&mut run)), beside)).await;

        // The task's last events may still be in the channel.
        while let Some(Some(event)) = events.next().now_or_never() {
            self.pass_on(event).await;
        }
        self.was_aborted = aborts.has_changed();
        done
    }

    /// Cancels the token when an abort arrives. Never returns.
    async fn cancel_on<T>(&self, aborts: &Receiver<()>, cancel: &CancelOf<P>) -> T {
        aborts.changed().await;
        self.runtime.cancel(cancel);
        pending().await
    }

    /// Records heartbeats. Never returns.
    async fn beat<T>(&self) -> T {
        loop {
            self.process.record(Progress::Heartbeat);
            self.runtime.sleep(HEARTBEAT).await;
        }
    }

    /// Publishes each commit that a slow task has fetched. Never returns.
    async fn publish_fetched<T>(&self, fetched: &Signal<Option<Revision>>) -> T {
        let mut fetched = fetched.subscribe();
        self.runtime.sleep(observer::PAUSE).await;
        loop {
            let commit = fetched.take().clone();
            if let Some(commit) = commit {
                let edition = self.publisher.known().1;
                self.publisher
                    .amend(edition, |known| known.note_fetched(&commit, self.time()));
            }
            fetched.changed().await;
        }
    }

    /// Shows the running fetch as failing, until its task has a result.
    fn publish_overdue_fetch(&self) {
        let (known, edition) = self.publisher.known();
        // The first fetch may be a long clone.
        if known.git.newest.is_some() && known.git.failure.is_none() {
            let failure = P::Service::git_failure(self.time(), &overdue_fetch());
            self.publisher
                .amend(edition, |known| known.git.failure = Some(failure));
        }
    }

    async fn pass_on(&self, event: operation::Event) {
        if let operation::Event::VcsVersion(revision) = &event {
            self.process.record(Progress::Found(revision));
        }
        self.process.announce(Notice::Log(event)).await;
    }
}
