//! Runs the reconciler's tasks and records their results.

use std::future::pending;
use std::sync::Arc;

use treekeeper_convergence::agent::first;
use treekeeper_model::Problem;
use treekeeper_reconciler::replica::Replica;
use treekeeper_reconciler::{Ending, Event, HealScope, Work};
use treekeeper_status::ClusterStatus;
use treekeeper_status::drift::Compared;
use treekeeper_status::observation::ReadingWithRecords;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::exchange::Client as _;
use treekeeper_sync::operation::{Mode, Timestamp};

use super::drift::HealMode;
use super::observer::Observer;
use super::process::{CancelOf, ConnectionOf, Process, Progress, WatchesOf};
use super::publisher::Reader;
use super::replicas::no_session;
use super::{Daemon, Notice, observer};
use crate::connection::{Connection, WatchedChanges, Watches};
use crate::foresight;
use crate::membership::Membership;
use crate::runtime::Runtime;
use crate::service::{Run, Service};
use crate::store::records;

impl<P: Process> Daemon<P> {
    /// Runs a task to completion, and then reads the cluster unless the task only checked changes in the managed tree.
    pub(super) async fn perform(&mut self, work: Work, cancel: &CancelOf<P>) -> Ending {
        self.was_aborted = false;
        match self.attempt(work, cancel).await {
            _ if self.was_aborted => Ending::Aborted,
            Ok(ending) => {
                Box::pin(self.plan_recovery(work, cancel)).await;
                ending
            }
            Err(_) if self.runtime.is_cancelled(cancel) => Ending::Failed,
            Err(problem) => {
                self.note_outage(problem).await;
                Ending::Failed
            }
        }
    }

    /// Attributes a failure, and plans the rollback that the status offers, after a poll or a change of the cluster.
    async fn plan_recovery(&mut self, work: Work, cancel: &CancelOf<P>) {
        if work.is_poll() {
            // The mirror may have the commits now that it lacked.
            self.known
                .recovery
                .relapse
                .take_if(|(_, recurrence)| recurrence.is_none());
            self.known
                .recovery
                .change
                .take_if(|change| change.changes.is_none());
        }
        let attributing = foresight::attribute(&self.service, &mut self.known);
        self.runtime.until_cancelled(cancel, attributing).await;

        let status = ClusterStatus::of(&self.known);
        let is_due = status
            .failed_tree()
            .is_some_and(|failed| failed.rollback.is_none() || work.is_poll());
        let (Some(connection), true) = (&mut self.connection, is_due) else {
            return;
        };

        // A slow plan must not delay the news of the failure.
        let meanwhile = async {
            self.runtime.sleep(observer::PAUSE).await;
            self.publisher
                .amend(self.publisher.known().1, |known| known.clone_from(&status.known));
            pending().await
        };
        let updates = &P::Service::unread_updates();
        let mut run = Run::new(connection, updates, cancel);
        self.known.recovery.rollback =
            first(foresight::rollback(&self.service, &status, &mut run), meanwhile).await;
    }

    pub(super) fn observer(&self, work: Work) -> Observer<P> {
        Observer {
            work,
            publisher: Arc::clone(&self.publisher),
            since: self.time(),
            service: self.service.clone(),
            ended: Default::default(),
            watching: self.watching.clone(),
            membership: self.membership.clone(),
            refreshes: self.controls.refreshes.clone(),
            is_comparing: self.reconciler.is_comparing(),
        }
    }

    /// Adopts the drift that the observer has found, so that the status does not go back to `ok`.
    pub(super) async fn adopt_observed(&mut self) {
        let (observed, _) = self.publisher.known();
        let Some((seen, _)) = observed.cluster else {
            return;
        };
        let Some((cluster, _)) = &self.known.cluster else {
            return;
        };

        let is_new_drift = seen.drift.is_found() && observed.tree.compared_at != self.known.tree.compared_at;
        if is_new_drift && seen.commit == cluster.commit {
            self.found(seen.drift).await;
            self.known.tree.compared_at = observed.tree.compared_at;
        }
        if is_new_drift || (observed.tree.is_unverified && !self.known.tree.is_unverified) {
            self.handle_event(Event::CompareBy(self.now()));
        }
    }

    /// Runs a task on the daemon's session, then reads the cluster again for the status.
    async fn attempt(&mut self, work: Work, cancel: &CancelOf<P>) -> Result<Ending, Problem> {
        let mut connection = match (work, self.connection.take()) {
            (Work::Join, None) => self.open(cancel).await?,
            (_, Some(connection)) => connection,
            (_, None) => {
                self.handle_event(Event::Disconnected);
                return Err(no_session());
            }
        };

        // A server sends the watch events of earlier writes before it answers a read, so the watches have
        // reported every write up to the last read. Without watches, the task reads the tree itself.
        let reported_until = match self.watching {
            Some(_) => self.known.cluster.as_ref().map(|(_, read_at)| *read_at),
            None => Some(self.time()),
        };
        let watching = if work == Work::CheckChangedZnodes {
            self.watching.as_deref()
        } else {
            None
        };
        let changes = watching.map(Watches::take).unwrap_or_default();
        if changes.audit {
            self.process.record(Progress::Audited);
        }
        if changes.may_affect_tree() {
            self.process.record(Progress::TreeWritten);
        }

        // A task that looks for drift sets `accounted_at`, the time up to which it has seen every write.
        let is_scan = watching.is_some() || matches!(work, Work::Compare | Work::Heal);
        let done = if connection.is_usable() {
            self.work_on(work, &changes, &mut connection, cancel).await
        } else {
            Err(no_session())
        };
        self.accounted_at = if is_scan && done.is_ok() {
            reported_until
        } else {
            None
        };

        // The cluster is not read again if only managed znodes were written and nobody has requested a
        // refresh.
        let refresh = self.controls.refreshes.newest();
        if changes.are_only_paths()
            && connection.is_usable()
            && self.known.outage.is_none()
            && refresh == self.refreshed
        {
            // Services that register in the managed tree must not each trigger a read of all hosts.
            self.connection = Some(connection);
            return done;
        }

        let read_at = self.time();
        let order = self.publisher.begin_read(Reader::Worker);
        let is_scanned = done.is_ok();
        // Unresponsive servers must not delay the daemon's shutdown.
        let read = self
            .runtime
            .clone()
            .unless_cancelled(cancel, self.observe(&mut connection, cancel))
            .await;
        // A replica that is locked out may not delete its candidate, so it ends the session and joins on another one.
        let is_locked_out = read.as_ref().is_err_and(Problem::is_of_record)
            && self
                .runtime
                .until_cancelled(cancel, self.is_locked_out(connection.session()))
                .await
                == Some(true);
        let is_demoted = self.replica.is_demoted(connection.session().id());
        if connection.is_usable() && !is_locked_out && !is_demoted {
            self.connection = Some(connection)
        } else {
            connection.close().await;
            self.handle_event(Event::Disconnected);
        }
        let observation = read?;

        // If the watches have reported nothing by now, the known drift still held when the read began.
        let is_quiet =
            |watching: &WatchesOf<P>| !watching.is_interrupted() && !watching.peek().may_affect_tree();
        if is_scanned && self.watching.as_deref().is_some_and(is_quiet) {
            self.accounted_at = Some(read_at);
        }

        let observation = self.record_observation(observation, read_at);
        self.known.read_order = order;
        self.refreshed = refresh;
        if work.is_poll() || work == Work::RunAction {
            // Count the commits that the cluster lacks, from the fleet's shared fetch if it follows one.
            self.known.git.behind = match self.following {
                Some(_) => self.behind_source(),
                None => self.behind(&observation.cluster).await,
            };
        }

        match done {
            // The cluster is reachable, and its health names the denied or damaged znode.
            Err(problem) if problem.is_of_record() && self.known.unread().is_some() => {
                self.process.record(Progress::Unreadable(&problem));
                Ok(Ending::Failed)
            }
            done => done,
        }
    }

    async fn open(&self, cancel: &CancelOf<P>) -> Result<ConnectionOf<P>, Problem> {
        let connection = self
            .runtime
            .unless_cancelled(cancel, self.service.connect())
            .await?;
        self.process.record(Progress::Connected);
        Ok(connection.with_cache())
    }

    /// Responds to a restore and applies a missed stop, then runs the task itself.
    async fn work_on(
        &mut self,
        work: Work,
        changes: &WatchedChanges,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Ending, Problem> {
        if !self.reconciler.is_comparing() {
            // Expire the cache even if drift detection is off.
            connection.rescan(self.schedule.rescan);
        }

        // Other clusters may store a stop that was requested while this one was unreachable.
        if work != Work::Join && (std::mem::take(&mut self.has_returned) || self.known.outage.is_some()) {
            self.read_fleet_stops(cancel).await;
        }

        // A session can survive a restore, so the last observation may be older than that.
        if matches!(work, Work::Deploy | Work::Heal) {
            let runtime = self.runtime.clone();
            if runtime
                .unless_cancelled(cancel, Box::pin(self.respond_to_restore(connection, cancel)))
                .await?
            {
                self.handle_event(Event::PollBy(self.now()));
                self.handle_event(Event::CompareBy(self.now()));
                return Ok(Ending::Blocked);
            }
        }
        self.apply_fleet_stop(connection, cancel).await?;

        Ok(match work {
            // The caller has opened the session, and the election follows with its next observation.
            Work::Join => Ending::Succeeded,
            Work::Deploy => self.poll(Mode::Apply, connection, cancel).await?,
            Work::Plan => self.poll(Mode::Plan, connection, cancel).await?,
            Work::Compare => self.compare(HealMode::Off, connection, cancel).await?.0,
            Work::Heal => {
                // A restore pauses healing a moment before it writes.
                let records = records::read(connection.session()).await?;
                let held = records.pauses.known()?.unhealed_subtrees(self.runtime.time());
                self.compare(
                    HealMode::Automatic(HealScope { held, within: None }),
                    connection,
                    cancel,
                )
                .await?
                .0
            }
            Work::CheckChangedZnodes => self.check_changed_znodes(changes, connection, cancel).await,
            Work::RunAction => self
                .run_action(connection, cancel)
                .await
                .map(|()| Ending::Succeeded)?,
            // A standby passes a webhook on to the leader.
            Work::Forward => Replica::forward(connection.session())
                .await
                .map(|()| Ending::Succeeded)?,
        })
    }

    /// Polls the newest commit, and then checks the tree for changes that no watch reports.
    async fn poll(
        &mut self,
        mode: Mode,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Ending, Problem> {
        let ending = self.poll_newest(mode, connection, cancel).await?;
        if self.reconciler.is_comparing()
            && connection.is_usable()
            && self
                .runtime
                .until_cancelled(cancel, connection.sweep())
                .await
                .transpose()?
                == Some(true)
        {
            self.handle_event(Event::CompareBy(self.now()));
        }
        Ok(ending)
    }

    /// Observes the cluster, renews the watches, and takes part in the election.
    async fn observe(
        &mut self,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<ReadingWithRecords, Problem> {
        self.process.record(Progress::Reading);
        self.adopt_observed_hold();
        let mut observation =
            Membership::observe(self.membership.as_ref(), connection.session(), &self.rules).await?;

        // Respond to a restore first, so that no status shows a lost stop as lifted. If that fails, each sync and each
        // heal tries again and reports the error, while operators' actions still run.
        let state = self
            .last_state
            .updated(&observation.cluster, &observation.records, self.time());
        if !self.advance_last_state(state)
            && Box::pin(self.respond_to_restore(connection, cancel))
                .await
                .is_ok()
        {
            observation =
                Membership::observe(self.membership.as_ref(), connection.session(), &self.rules).await?;
        }
        if let Some(earlier) = self.known.observation() {
            observation.records.pauses.remember(&earlier.records.pauses);
        }

        // New watches cause another observation, so that nothing is missed between the read and the watch.
        self.watch(connection, &observation.cluster).await;
        self.coordinate_replicas(connection.session(), &observation)
            .await?;
        self.note_verdicts(&observation).await;
        Ok(observation)
    }

    /// Makes an observation the current one, and tells the reconciler if another client has deployed.
    fn record_observation(
        &mut self,
        observation: ReadingWithRecords,
        at: Timestamp,
    ) -> Arc<ReadingWithRecords> {
        // `compared` is the commit that drift is measured against, and `synced` is the one that our task
        // deployed.
        let compared = Compared::of(&observation.cluster).ok();
        let is_other = std::mem::replace(&mut self.compared, compared.clone()) != compared;
        let synced = self.synced.take();
        if is_other && (synced.is_none() || synced != compared.map(|compared| compared.source)) {
            // Another client has deployed, or has named another commit.
            self.handle_event(Event::CompareBy(self.now()));
        }

        let report = ReadingWithDrift::of(observation, self.drift(), self.runtime.time())
            .with_files(self.service.meaning().as_ref());
        self.process.record(Progress::Read(&report));
        self.retry_blocked_heal(&report);
        let before = self.known.cluster.as_ref().map(|(before, _)| &before.commit);
        let target = self.known.git.newest.as_ref().map(|newest| &newest.commit);
        // The deployed commit has changed, and not to the one that this daemon wants to deploy.
        if before.is_some_and(|before| *before != report.commit) && target != report.commit.as_ref() {
            self.handle_event(Event::DeployedByOther);
        }

        let observation = Arc::clone(&report.observation);
        self.known.cluster = Some((report, at));
        self.has_returned |= self.known.outage.take().is_some();
        observation
    }

    /// Records that the cluster is unreachable or unreadable, and logs each new reason once.
    async fn note_outage(&mut self, problem: Problem) {
        let message = problem.message().to_owned();
        if self.known.outage.replace(message.clone()) != Some(message) {
            self.process.announce(Notice::Unreachable(problem)).await;
        }
    }
}
