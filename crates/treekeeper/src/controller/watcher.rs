//! Watches new deployments on the leader, beside its other work and on a session of its own.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use treekeeper_core::model::cluster::ClusterReading;
use treekeeper_core::model::follow_up::FollowUps;
use treekeeper_core::operation::{Failure, Timestamp};
use treekeeper_core::promotion::{Ledger, Standing, Verdict, VerdictState};
use treekeeper_core::reconciler::Role;

use super::{Daemon, Notice, Settings};
use crate::app::Problem;
use crate::app::operate::ledger::Stored;
use crate::app::promotion::watch::Watch;
use crate::engine::Link;
use crate::progress::NOTE;
use crate::zk::Session;

/// The pause after a step that failed.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The task that runs the health checks of one cluster.
pub(super) struct Watcher {
    pub(super) settings: watch::Receiver<Settings>,
    /// Whether there is anything to watch; it is sent again after every reading of the cluster.
    pub(super) is_due: watch::Receiver<bool>,
    pub(super) notices: mpsc::Sender<Notice>,
}

impl Watcher {
    /// Watches until `cancel` is cancelled; a rollback then finishes its transaction in flight.
    pub(super) async fn run(mut self, cancel: &CancellationToken) {
        let (mut link, mut last_failure) = (None::<Link>, None);
        while !cancel.is_cancelled() {
            let is_due = *self.is_due.borrow_and_update();
            let next = match is_due {
                true => Box::pin(self.step(&mut link, cancel)).await,
                false => Ok(None),
            };
            let failure = next.as_ref().err().map(|problem| problem.message().to_owned());
            if let Some(why) = failure
                .as_ref()
                .filter(|_| failure != last_failure && !cancel.is_cancelled())
            {
                tracing::warn!(target: NOTE, "cannot watch the deployment: {why}");
            }
            if let Some(link) = link.take_if(|_| !is_due || failure.is_some()) {
                link.close().await;
            }
            last_failure = failure;
            let pause = next.unwrap_or(Some(RETRY_PAUSE)).unwrap_or(Duration::MAX);
            let waited = cancel
                .run_until_cancelled(tokio::time::timeout(pause, self.is_due.changed()))
                .await;
            if matches!(waited, Some(Ok(Err(_)))) {
                break;
            }
        }
        if let Some(link) = link {
            link.close().await;
        }
    }

    async fn step(
        &self,
        link: &mut Option<Link>,
        cancel: &CancellationToken,
    ) -> Result<Option<Duration>, Problem> {
        let Settings {
            syncer,
            repository,
            health,
            ..
        } = &self.settings.borrow().clone();
        let Some(check) = health else {
            return Ok(None);
        };
        let link = match link {
            Some(link) => link,
            none => {
                let opened = cancel.run_until_cancelled(Link::open(syncer.access())).await;
                none.insert(opened.ok_or_else(Failure::interrupted)??)
            }
        };
        let watched = Watch {
            check,
            syncer,
            repository,
        }
        .step(link, cancel)
        .await?;
        if let Some(receipt) = watched.retried {
            let _ = self.notices.send(Notice::Retried(receipt)).await;
        }
        if let Some(receipt) = watched.rollback {
            let _ = self.notices.send(Notice::RolledBack(receipt)).await;
        }
        Ok(watched.next)
    }
}

impl Daemon {
    /// Reads the stored ledger if the cluster is watched; this must precede the reading of the cluster.
    pub(super) async fn stored_ledger(&self, session: &Session) -> Option<Result<Stored, Problem>> {
        self.health.as_ref()?;
        Some(Stored::read(session).await)
    }

    /// Notes the verdicts of a reading, announces a new one, and wakes the watcher if it has work.
    pub(super) async fn note_verdicts(
        &mut self,
        session: &Session,
        stored: Option<Result<Stored, Problem>>,
        (cluster, steps): (&ClusterReading, &FollowUps),
    ) {
        let (ledger, is_stored) = match stored {
            None => (
                Ok(Ledger {
                    current: cluster.current(),
                    ..Ledger::default()
                }),
                true,
            ),
            Some(Err(problem)) => (Err(problem), true),
            Some(Ok(stored)) => {
                let ledger = stored.followed(session, cluster).await;
                let is_stored = ledger.as_ref().is_ok_and(|ledger| stored.is(ledger));
                (ledger, is_stored)
            }
        };
        let is_open = |verdict: &Verdict| verdict.state == VerdictState::Watching || verdict.is_responding();
        let has_work = ledger
            .as_ref()
            .is_ok_and(|it| !is_stored || it.is_open() || it.due_follow_ups(steps).is_some());
        self.is_watch_due
            .send_replace(has_work && self.reconciler.role() == Some(Role::Leader));

        let (was_read, before) = (self.standing.is_some(), self.verdict());
        let standing =
            ledger.map(|ledger| Standing::of(cluster, ledger, &self.syncer.policy.hosts, Timestamp::now()));
        self.standing = Some(standing.map_err(|problem| problem.message().to_owned()));
        self.known.watch_failure = self.standing.clone().and_then(Result::err);
        let news = self.verdict().filter(|now| {
            was_read
                && !is_open(now)
                && before.is_none_or(|it| is_open(&it) || it.sentence() != now.sentence())
        });
        if let Some(verdict) = news {
            self.announce(Notice::Judged(Box::new(verdict))).await;
        }
    }

    /// Returns the ledger, as it was read last.
    pub(super) fn ledger(&self) -> Option<Arc<Ledger>> {
        Some(Arc::clone(&self.standing.as_ref()?.as_ref().ok()?.ledger))
    }

    /// Returns the verdict on the newest deployment.
    pub(super) fn verdict(&self) -> Option<Verdict> {
        self.ledger()?.latest().cloned()
    }
}
