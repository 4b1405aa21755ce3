//! Performs what the reconciler asks for, and remembers what it showed.

use crate::app::pause;
use std::sync::Arc;
use std::time::Instant;
use treekeeper_core::model::utc;

use tokio_util::sync::CancellationToken;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::model::lock_queue::Contender;
use treekeeper_core::operation::{self, Failure, Mode, Outcome, Receipt, Timestamp};
use treekeeper_core::reconciler::{Bounds, Ending, Event, Work};
use treekeeper_core::report::daemon::DaemonReport;
use treekeeper_core::report::drift::Drift;
use treekeeper_core::report::ending;
use treekeeper_core::report::status::StatusReport;

use super::measures::Remote;
use super::replicas::no_session;
use super::{Daemon, HEARTBEAT, Notice, Topic};
use crate::app::request::SyncRequest;
use crate::app::{Problem, status, sync};
use crate::engine::{self, Job, Link, Update};
use crate::zk::{WatchedChanges, Watching};

impl Daemon {
    /// Performs work to its end, and reads the cluster after it, unless it was only about the managed tree.
    pub(super) async fn perform(&mut self, work: Work, cancel: &CancellationToken) -> Ending {
        self.was_aborted = false;
        let ending = match self.attempt(work, cancel).await {
            _ if self.was_aborted => Ending::Aborted,
            Ok(ending) => ending,
            Err(_) if cancel.is_cancelled() => Ending::Failed,
            Err(problem) => {
                self.away(problem).await;
                Ending::Failed
            }
        };
        self.count(work, ending);
        ending
    }

    async fn attempt(&mut self, work: Work, cancel: &CancellationToken) -> Result<Ending, Problem> {
        let mut link = match (work, self.link.take()) {
            (Work::Join, None) => self.open(cancel).await?,
            (_, Some(link)) => link,
            (_, None) => {
                self.hear(Event::Disconnected);
                return Err(no_session());
            }
        };
        let watching = self.watching.as_ref().filter(|_| work == Work::Glance);
        let changes = watching.map(Watching::take).unwrap_or_default();
        let done = match link.is_usable() {
            true => self.work_on(work, &changes, &mut link, cancel).await,
            false => Err(no_session()),
        };
        if changes.are_only_paths() && link.is_usable() && self.known.away.is_none() {
            // Services that register below the managed tree must not cause a reading of all hosts each.
            self.link = Some(link);
            return done.map(|(ending, _)| ending);
        }
        // Servers that don't answer must not keep a daemon that is asked to end.
        let read = cancel.run_until_cancelled(self.observe(&link)).await;
        match link.is_usable() {
            true => self.link = Some(link),
            false => {
                link.close().await;
                self.hear(Event::Disconnected);
            }
        }
        let (ending, drift) = done?;
        let (cluster, contenders) = read.unwrap_or_else(|| Err(Failure::interrupted().into()))?;
        if work.is_look() || work == Work::Obey {
            self.known.behind = self.behind(&cluster).await;
        }
        self.read(&cluster, &contenders, drift);
        Ok(ending)
    }

    async fn open(&mut self, cancel: &CancellationToken) -> Result<Link, Problem> {
        let opened = cancel.run_until_cancelled(Link::open(self.syncer.access())).await;
        let link = opened.ok_or_else(Failure::interrupted)??;
        self.measures.connected();
        // Another daemon may have led meanwhile.
        self.heals = None;
        Ok(link.remembering())
    }

    async fn work_on(
        &mut self,
        work: Work,
        changes: &WatchedChanges,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<(Ending, Drift), Problem> {
        if !self.reconciler.is_comparing() {
            // No comparison does it, and no cache is believed for ever.
            link.rescan(self.settings.borrow().schedule.rescan);
        }
        let request = SyncRequest::default();
        match work {
            Work::Join => Ok((Ending::Succeeded, self.drift())),
            Work::Deploy => self.look(Mode::Apply, &request, link, cancel).await,
            Work::Plan => self.look(Mode::Plan, &request, link, cancel).await,
            Work::Compare => self.compare(None, link, cancel).await,
            Work::Heal => {
                // A restore pauses healing a moment before it writes.
                let held = pause::paused(link.session()).await?;
                self.compare(Some(Bounds { held, within: None }), link, cancel)
                    .await
            }
            Work::Glance => self.glance(changes, link, cancel).await,
            Work::Obey => self.obey(link, cancel).await,
            Work::Forward => Ok((self.forward(link.session()).await?, self.drift())),
        }
    }

    /// Reads what the cluster says of itself, and what is asked of its daemons.
    async fn observe(&mut self, link: &Link) -> Result<(ClusterReading, Vec<Contender>), Problem> {
        let session = link.session();
        let read = status::look(session, self.syncer.policy.lock).await?;
        // What is written from now on is reported, so that nothing is missed between the reading and the watch.
        self.watch(session, &read.0).await;
        self.attend(session, &read.0).await?;
        Ok(read)
    }

    /// Returns how many commits the deployed one is behind the newest, as git said last.
    async fn behind(&self, cluster: &ClusterReading) -> Option<usize> {
        let target = self.known.look.as_ref().and_then(|look| look.commit.clone());
        if target.is_some() && target == cluster.deployed().map(|deployed| deployed.to_string()) {
            return Some(0);
        }
        let (cluster, repository) = (cluster.clone(), self.repository.clone());
        let ahead = move || status::ahead(&cluster, &repository, false).ok().flatten();
        let ahead = tokio::task::spawn_blocking(ahead).await.ok()?;
        ahead.map(|ahead| ahead.commits)
    }

    /// Looks at the newest commit, and deploys it unless it is only to be planned.
    pub(super) async fn look(
        &mut self,
        mode: Mode,
        request: &SyncRequest,
        link: &mut Link,
        cancel: &CancellationToken,
    ) -> Result<(Ending, Drift), Problem> {
        let began = Instant::now();
        let request = &SyncRequest {
            held: pause::held(link.session()).await?,
            ..request.clone()
        };
        let job = sync::sync(&self.syncer, &self.repository, request, mode);
        let receipt = self.drive(job, link, cancel).await;
        let look = ending::Ending::of(&receipt, &self.syncer.policy.secret_names);
        let known = self.known.look.as_ref().and_then(|known| known.commit.as_ref());
        if look.commit.is_some() && known != look.commit.as_ref() {
            self.known.seen_at = Some(now());
        }
        self.known.look = Some(look);
        let drift = match (&receipt.outcome, &receipt.plan) {
            // What was deployed just now was read back.
            (Outcome::Applied, Some(plan)) => self.drift_after(plan),
            _ => self.drift(),
        };
        let ending = ended(&receipt);
        self.git_answered(&receipt);
        self.measures.looked(&receipt, began);
        self.announce(Notice::Looked(Box::new(receipt))).await;
        Ok((ending, drift))
    }

    /// Notes whether git has answered, as far as a look shows it.
    fn git_answered(&mut self, receipt: &Receipt) {
        match Remote::of(receipt) {
            Remote::Answered => {
                self.known.git_stale_since = None;
                self.hear(Event::GitAnswered);
            }
            Remote::Failed => {
                self.known.git_stale_since.get_or_insert_with(now);
            }
            Remote::NotAsked => {}
        }
    }

    /// Runs a job and passes on its log lines; a person may end it.
    pub(super) async fn drive(&mut self, job: Job, link: &mut Link, cancel: &CancellationToken) -> Receipt {
        let (cancel, mut aborts) = (cancel.child_token(), self.aborts.subscribe());
        let (updates, mut stream) = engine::updates();
        let syncer = self.syncer.clone();
        let driving = async {
            let mut receipt = engine::drive(job, link, &updates, &cancel).await;
            syncer.remember(&mut receipt);
            syncer.follow_up(&mut receipt).await;
            receipt
        };
        tokio::pin!(driving);
        let mut heartbeat = tokio::time::interval(HEARTBEAT);
        let mut is_aborted = false;
        let receipt = loop {
            tokio::select! {
                biased;
                Some(update) = stream.next() => self.pass_on(update).await,
                receipt = &mut driving => break receipt,
                Ok(()) = aborts.changed() => {
                    is_aborted = true;
                    cancel.cancel();
                }
                _ = heartbeat.tick() => self.beat(),
            }
        };
        while let Some(update) = stream.take() {
            self.pass_on(update).await;
        }
        self.was_aborted = is_aborted && !receipt.outcome.is_success();
        receipt
    }

    async fn pass_on(&self, update: Update) {
        if let Update::Event(event) = update {
            if let operation::Event::VcsVersion(revision) = &event {
                self.measures.found(revision);
            }
            let _ = self.notices.send(Notice::Log(event)).await;
        }
    }

    fn read(&mut self, cluster: &ClusterReading, contenders: &[Contender], drift: Drift) {
        let report = StatusReport::of(cluster, contenders, drift);
        self.measures.read(&report);
        let before = self.known.cluster.as_ref().map(|(before, _)| &before.commit);
        let target = self.known.look.as_ref().and_then(|look| look.commit.as_ref());
        if before.is_some_and(|before| *before != report.commit) && target != report.commit.as_ref() {
            self.hear(Event::Overtaken);
        }
        self.known.cluster = Some((report, now()));
        self.known.away = None;
    }

    /// Notes that the cluster can't be reached or read; says so once for each reason.
    async fn away(&mut self, problem: Problem) {
        let message = problem.message().to_owned();
        if self.known.away.replace(message.clone()) != Some(message) {
            self.announce(Notice::Away(problem)).await;
        }
    }

    fn count(&self, work: Work, ending: Ending) {
        if !work.is_look() {
            return;
        }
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

    /// Publishes what is known.
    pub(super) fn publish(&self) {
        let report = DaemonReport::of(&self.known);
        let changed = Topic::differing(&self.published.borrow().report, &report);
        self.published.send_modify(|snapshot| {
            snapshot.report = report;
            snapshot.away.clone_from(&self.known.away);
            snapshot.drifted = match snapshot.report.drift.is_found() {
                true => Arc::clone(&self.drifted),
                false => Arc::default(),
            };
            snapshot.is_leader = !self.known.is_standby;
        });
        self.journal.changed(&changed);
        self.beat();
    }
}

/// Returns what an ending means to the reconciler.
pub(super) fn ended(receipt: &Receipt) -> Ending {
    match &receipt.outcome {
        Outcome::InSync | Outcome::Planned | Outcome::Applied => Ending::Succeeded,
        Outcome::Refused(_) | Outcome::Stale(_) | Outcome::LockHeld(_) => Ending::Blocked,
        Outcome::Invalid(_) => Ending::Rejected,
        Outcome::Failed(_) | Outcome::Unknown(_) => Ending::Failed,
    }
}

/// Returns the time, RFC 3339.
fn now() -> String {
    utc(Timestamp::now())
}
