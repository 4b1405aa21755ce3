//! Keeps the status true while the daemon waits for git, a hook or a long sync.
//!
//! It only reads, on a thread and sessions of its own, and only once a watch has reported something: work that ends within
//! half a second, and a quiet cluster, cost nothing.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use treekeeper_core::model::utc;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::reconciler::Work;
use treekeeper_core::report::drift::{Drift, NoDrift};
use treekeeper_core::report::reading::ReadingReport;
use treekeeper_core::report::status::{Busy, Observations};

use super::board::{Board, Edition};
use crate::app::Problem;
use crate::app::deploy::sync;
use crate::app::deploy::syncer::Syncer;
use crate::app::operate::status;
use crate::app::repository::Repository;
use crate::engine::{self, Link};
use crate::zk::{Session, WatchedChanges, Watching};

/// The time between two readings, and before the first.
pub(super) const PAUSE: Duration = Duration::from_millis(500);
/// After this time the status names the work.
const BUSY_AFTER: Duration = Duration::from_secs(5);
/// How long written znodes may be compared before the status stops saying that the tree is in sync.
const COMPARED_WITHIN: Duration = Duration::from_secs(1);

/// Why nothing is known while the daemon's session is disconnected.
pub(super) const DISCONNECTED: &str = "the connection to ZooKeeper is lost";

/// The observer of one work.
pub(super) struct Observer {
    pub(super) work: Work,
    pub(super) board: Arc<Board>,
    pub(super) syncer: Syncer,
    pub(super) repository: Repository,
    /// The watches of the daemon's session, where the servers have any.
    pub(super) watching: Option<Arc<Watching>>,
    /// Whether the daemon looks for drift at all.
    pub(super) is_comparing: bool,
}

impl Observer {
    /// Observes until `ended` is cancelled.
    pub(super) fn start(self, ended: CancellationToken) {
        let since = utc(Timestamp::now());
        tokio::spawn(async move {
            if ended.run_until_cancelled(sleep(PAUSE)).await.is_some() {
                // The daemon's own thread may be comparing a large tree.
                let runtime = Handle::current();
                tokio::task::spawn_blocking(move || runtime.block_on(Box::pin(self.run(since, &ended))));
            }
        });
    }

    async fn run(self, since: String, ended: &CancellationToken) {
        let (known, edition) = self.board.known();
        let mut session = None;
        let busy = async {
            sleep(BUSY_AFTER).await;
            let work = described(self.work).to_owned();
            self.board
                .amend(edition, |known| known.busy = Some(Busy { work, since }));
        };
        let following = async {
            tokio::join!(
                self.follow_connection(edition, ended),
                self.follow_cluster(&mut session, edition, ended),
                busy
            );
        };
        tokio::join!(
            ended.run_until_cancelled(following),
            self.follow_tree(&known, edition, ended)
        );
        if let Some(session) = session {
            session.close().await;
        }
    }

    fn is_disconnected(&self) -> bool {
        self.watching
            .as_ref()
            .is_some_and(|watching| watching.is_interrupted())
    }

    fn reported(&self) -> Option<WatchedChanges> {
        self.watching.as_ref().map(|watching| watching.peek())
    }

    async fn follow_connection(&self, edition: Edition, ended: &CancellationToken) {
        while !ended.is_cancelled() {
            if self.is_disconnected() {
                self.board.amend(edition, |known| {
                    (known.away, known.is_unverified) = (Some(DISCONNECTED.to_owned()), self.is_comparing)
                });
            }
            sleep(PAUSE).await;
        }
    }

    /// After the first report it reads again and again, since its own server may lag behind the one that reported.
    async fn follow_cluster(
        &self,
        session: &mut Option<Session>,
        edition: Edition,
        ended: &CancellationToken,
    ) {
        while !ended.is_cancelled() {
            let is_written = self
                .reported()
                .is_none_or(|changes| changes.hosts || changes.called);
            if is_written
                && !self.is_disconnected()
                && let Err(problem) = self.read_cluster(session, edition).await
            {
                *session = None;
                self.board
                    .amend(edition, |known| known.away = Some(problem.message().to_owned()));
            }
            sleep(PAUSE).await;
        }
    }

    async fn read_cluster(&self, session: &mut Option<Session>, edition: Edition) -> Result<(), Problem> {
        let session = match session {
            Some(session) => session,
            none => none.insert(Session::open(&self.syncer.connection).await?),
        };
        let at = utc(Timestamp::now());
        let (cluster, contenders) = status::look(session, self.syncer.policy.lock).await?;
        let pauses = status::pauses(session).await;
        let mut read = ReadingReport::of(&cluster, &contenders, Drift::Unknown(NoDrift::NotCompared))
            .with_follow_ups(&status::follow_ups(session).await?);
        self.board.amend(edition, |known| {
            match known.cluster.take() {
                Some((before, at)) if read.zxid().is_some() && read.zxid() < before.zxid() => {
                    known.cluster = Some((before, at));
                    return;
                }
                Some((before, _)) if before.commit == read.commit => {
                    read = read.with_ledger(before.ledger);
                    (read.drift, read.files) = (before.drift, before.files)
                }
                // The work has deployed a commit, and its look has not ended.
                _ => {
                    read.commit
                        .iter()
                        .for_each(|commit| known.note_newest(commit, &at));
                    (known.look, known.behind, known.is_unverified) = (None, None, true);
                }
            }
            known.cluster = Some((read, at));
            known.away = known.away.take().filter(|_| self.is_disconnected());
            if let Ok(pauses) = pauses {
                known.pauses = pauses;
            }
        });
        Ok(())
    }

    /// Compares the znodes that others write while a tree without drift is published; a comparison does that itself.
    async fn follow_tree(&self, before: &Observations, edition: Edition, ended: &CancellationToken) {
        let Some((cluster, _)) = before
            .cluster
            .as_ref()
            .filter(|(cluster, _)| !cluster.drift.is_found())
        else {
            return;
        };
        let compares = matches!(self.work, Work::Compare | Work::Heal | Work::Glance);
        let (mut link, mut pause) = (None, PAUSE);
        while self.is_comparing && ended.run_until_cancelled(sleep(pause)).await.is_some() {
            let Some(changes) = self.reported().filter(WatchedChanges::are_of_the_tree) else {
                continue;
            };
            let doubt = || self.board.amend(edition, |known| known.is_unverified = true);
            if changes.everything || compares || before.is_unverified {
                doubt();
                break;
            }
            let (began, at) = (Instant::now(), utc(Timestamp::now()));
            let mut measuring = Box::pin(self.measure(&mut link, cluster, &changes, ended));
            let drift = match timeout(COMPARED_WITHIN, &mut measuring).await {
                Ok(drift) => drift,
                Err(_) => {
                    doubt();
                    measuring.await
                }
            };
            let Some(drift) = drift.filter(|drift| matches!(drift, Drift::Known(_))) else {
                doubt();
                break;
            };
            self.board.amend(edition, |known| {
                if let Some((now, _)) = known
                    .cluster
                    .as_mut()
                    .filter(|(now, _)| now.commit == cluster.commit)
                {
                    if drift.is_found() {
                        known.drift_at = Some(at);
                    }
                    (now.drift, known.is_unverified) = (drift, false);
                }
            });
            pause = PAUSE.max(began.elapsed() * 2);
        }
        if let Some(link) = link {
            link.close().await;
        }
    }

    /// Returns the drift at the written znodes; nothing if another commit is deployed by now, or is on its way.
    async fn measure(
        &self,
        link: &mut Option<Link>,
        before: &ReadingReport,
        changes: &WatchedChanges,
        ended: &CancellationToken,
    ) -> Option<Drift> {
        let link = match link {
            Some(link) => link,
            none => none.insert(
                ended
                    .run_until_cancelled(Link::open(self.syncer.access()))
                    .await?
                    .ok()?,
            ),
        };
        let deployed = ended
            .run_until_cancelled(status::deployed(link.session()))
            .await?
            .ok()?;
        if before.commit.as_deref() != Some(deployed.revision.as_str()) {
            return None;
        }
        let job = sync::drift(&self.syncer, &self.repository, &deployed, changes.common());
        let receipt = engine::drive(job, link, &engine::updates().0, ended).await;
        let after = ended
            .run_until_cancelled(status::deployed(link.session()))
            .await?
            .ok()?;
        (after == deployed).then(|| Drift::measured(&receipt))
    }
}

fn described(work: Work) -> &'static str {
    match work {
        Work::Join => "connecting to ZooKeeper",
        Work::Deploy => "fetching and deploying the newest commit",
        Work::Plan => "fetching and planning the newest commit",
        Work::Compare | Work::Glance => "comparing the tree",
        Work::Heal => "comparing and healing the tree",
        Work::Obey => "running an action",
        Work::Forward => "forwarding a webhook to the leader",
    }
}
