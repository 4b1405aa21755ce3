//! The observer, which keeps the status current while the daemon waits for git, a hook or a long sync.
//!
//! The observer only reads, on its own sessions, and only after a watch has reported a change. It costs nothing if the
//! task finishes within half a second or the cluster is quiet.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join3};
use treekeeper_convergence::agent::first;
use treekeeper_model::{Problem, utc, whole_seconds};
use treekeeper_reconciler::Work;
use treekeeper_status::drift::{Drift, UnknownDrift};
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::{Busy, StatusInputs};
use treekeeper_sync::operation::Timestamp;

use super::process::{CancelOf, ConnectionOf, Process, RuntimeOf, WatchesOf};
use super::publisher::{PublicationId, Reader, StatusPublisher};
use super::refresh::Refreshes;
use crate::connection::{Connection, WatchedChanges, Watches};
use crate::membership::Membership;
use crate::runtime::Runtime;
use crate::service::{Run, Service, Task};
use crate::store::status;

/// The delay between two reads, and before the first.
pub(super) const PAUSE: Duration = Duration::from_millis(500);
/// The time after which the status names the running task.
const BUSY_AFTER: Duration = Duration::from_secs(5);
/// How long the comparison of written znodes may take before the status stops reporting the tree as in sync.
const COMPARED_WITHIN: Duration = Duration::from_secs(1);

/// The reason that the status gives while the daemon's session is disconnected.
pub(super) const DISCONNECTED: &str = "the connection to ZooKeeper was lost";

/// Runs observers, on another thread if available: the daemon's thread may be busy comparing a large tree.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait ObserverTask<P: Process> {
    /// Runs the observer while awaiting `work`, and stops the observer afterwards.
    async fn beside<T>(&self, observer: Observer<P>, work: impl Future<Output = T>) -> T;
}

/// Keeps the status current during one task of the daemon.
pub struct Observer<P: Process> {
    pub(super) work: Work,
    /// When the task began.
    pub(super) since: Timestamp,
    pub(super) publisher: Arc<StatusPublisher<P>>,
    pub(super) service: P::Service,
    /// The watches of the daemon's session, if the servers support them.
    pub(super) watching: Option<Arc<WatchesOf<P>>>,
    /// The fleet, whose other clusters depend on the stops that this one stores.
    pub(super) membership: Option<Membership>,
    pub(super) refreshes: Refreshes,
    /// Whether drift detection is enabled.
    pub(super) is_comparing: bool,
    /// The token that stops the observer.
    pub ended: CancelOf<P>,
}

impl<P: Process> Observer<P> {
    /// The delay between the start of the task and the start of the observer.
    pub const DELAY: Duration = PAUSE;

    /// Runs until `ended` is cancelled.
    pub async fn run(self) {
        let ended = &self.ended;
        let since = utc(self.since);
        let (known, edition) = self.publisher.known();
        let mut session = None;
        let busy = async {
            self.runtime().sleep(BUSY_AFTER).await;
            let work = described(self.work).to_owned();
            self.publisher
                .amend(edition, |known| known.daemon.busy = Some(Busy { work, since }));
        };

        let following = join3(
            self.follow_connection(edition, ended),
            self.follow_cluster(&mut session, edition, ended),
            busy,
        );
        let following = self.runtime().until_cancelled(ended, following);
        join(following, Box::pin(self.follow_tree(&known, edition, ended))).await;

        if let Some(session) = session {
            session.close().await;
        }
    }

    fn runtime(&self) -> &RuntimeOf<P> {
        self.service.runtime()
    }

    fn is_disconnected(&self) -> bool {
        self.watching
            .as_ref()
            .is_some_and(|watching| watching.is_interrupted())
    }

    fn reported(&self) -> Option<WatchedChanges> {
        self.watching.as_ref().map(|watching| watching.peek())
    }

    async fn follow_connection(&self, edition: PublicationId, ended: &CancelOf<P>) {
        while !self.runtime().is_cancelled(ended) {
            if self.is_disconnected() {
                self.publisher.amend(edition, |known| {
                    known.outage = Some(DISCONNECTED.to_owned());
                    known.tree.is_unverified = self.is_comparing;
                });
            }
            self.runtime().sleep(PAUSE).await;
        }
    }

    /// Reads the cluster repeatedly after the first watch event, since the observer's server may lag behind the server
    /// that sent the event.
    async fn follow_cluster(
        &self,
        session: &mut Option<ConnectionOf<P>>,
        edition: PublicationId,
        ended: &CancelOf<P>,
    ) {
        while !self.runtime().is_cancelled(ended) {
            let is_written = self
                .reported()
                .is_none_or(|changes| changes.hosts || changes.coordination);
            if (is_written || self.refreshes.is_pending())
                && !self.is_disconnected()
                && let Err(problem) = self.read_cluster(session, edition).await
            {
                *session = None;
                self.publisher
                    .amend(edition, |known| known.outage = Some(problem.message().to_owned()));
            }
            self.runtime().sleep(PAUSE).await;
        }
    }

    /// Reads the cluster on the observer's own session, and amends the published status.
    async fn read_cluster(
        &self,
        session: &mut Option<ConnectionOf<P>>,
        edition: PublicationId,
    ) -> Result<(), Problem> {
        let session = match session {
            Some(connection) => connection.session(),
            none => none.insert(self.service.connect().await?).session(),
        };
        let at = whole_seconds(self.runtime().time());
        // This read satisfies only the refresh requests that were made before it began.
        let refresh = self.refreshes.newest();
        let order = self.publisher.begin_read(Reader::Observer);
        let mut observation =
            Membership::observe(self.membership.as_ref(), session, &self.service.rules()).await?;

        // The amendment is dropped if the daemon has published a newer status than `edition`.
        self.publisher.amend(edition, |known| {
            if let Some(earlier) = known.observation() {
                // If the pauses have become unreadable, keep their last known value.
                observation.records.pauses.remember(&earlier.records.pauses);
            }
            let read = ReadingWithDrift::of(
                observation,
                Drift::Unknown(UnknownDrift::NotCompared),
                self.runtime().time(),
            );
            // A task that has deployed a commit has not finished yet.
            known.daemon.is_deploying |= known.advance(read, at, order);
            if known.outage.is_some() && !self.is_disconnected() {
                known.outage = None;
            }
        });
        self.refreshes.note_published(refresh);
        Ok(())
    }

    /// Compares the znodes that other clients write while the status shows no drift. If the task is itself a
    /// comparison, only marks the tree as unverified.
    async fn follow_tree(&self, before: &StatusInputs, edition: PublicationId, ended: &CancelOf<P>) {
        let Some((cluster, _)) = before
            .cluster
            .as_ref()
            .filter(|(cluster, _)| !cluster.drift.is_found())
        else {
            return;
        };

        let compares = matches!(self.work, Work::Compare | Work::Heal | Work::CheckChangedZnodes);
        let mut connection = None;
        let mut pause = PAUSE;
        while self.is_comparing
            && self
                .runtime()
                .until_cancelled(ended, self.runtime().sleep(pause))
                .await
                .is_some()
        {
            let Some(changes) = self.reported().filter(WatchedChanges::may_affect_tree) else {
                continue;
            };
            // "Unverified" tells readers of the status that the tree may have changed since its comparison.
            let mark_unverified = || {
                self.publisher
                    .amend(edition, |known| known.tree.is_unverified = true)
            };
            if changes.everything || compares || before.tree.is_unverified {
                mark_unverified();
                break;
            }

            let began = self.runtime().now();
            let at = whole_seconds(self.runtime().time());
            // This timer marks the tree during a slow comparison. It never finishes, so it cancels nothing.
            let slow = async {
                self.runtime().sleep(COMPARED_WITHIN).await;
                mark_unverified();
                pending().await
            };
            let drift = first(
                Box::pin(self.measure(&mut connection, cluster, &changes, ended)),
                slow,
            )
            .await;
            let Some(drift) = drift.filter(|drift| matches!(drift, Drift::Known(..))) else {
                mark_unverified();
                break;
            };

            self.publisher.amend(edition, |known| {
                if let Some((now, _)) = known
                    .cluster
                    .as_mut()
                    .filter(|(now, _)| now.commit == cluster.commit)
                {
                    if drift.is_found() {
                        known.tree.compared_at = Some(at);
                    }
                    now.drift = drift;
                    known.tree.is_unverified = false;
                }
            });

            // The pause keeps slow comparisons from running back to back.
            pause = PAUSE.max(self.runtime().since(began) * 2);
        }

        if let Some(connection) = connection {
            connection.close().await;
        }
    }

    /// Returns the drift at the written znodes; `None` if another commit has been deployed or is being deployed.
    async fn measure(
        &self,
        connection: &mut Option<ConnectionOf<P>>,
        before: &ReadingWithDrift,
        changes: &WatchedChanges,
        ended: &CancelOf<P>,
    ) -> Option<Drift> {
        let connection = match connection {
            Some(connection) => connection,
            none => none.insert(
                self.runtime()
                    .until_cancelled(ended, self.service.connect())
                    .await?
                    .ok()?,
            ),
        };

        let deployed = self
            .runtime()
            .until_cancelled(ended, status::deployed(connection.session()))
            .await?
            .ok()?;
        if before.commit.as_ref() != Some(&deployed.revision) {
            return None;
        }

        let updates = &P::Service::unread_updates();
        let mut run = Run::new(connection, updates, ended);
        let receipt = self
            .service
            .drive(Task::Compare(&deployed, changes.common()), &mut run)
            .await;
        Drift::measured_from(&deployed, &receipt)
    }
}

fn described(work: Work) -> &'static str {
    match work {
        Work::Join => "connecting to ZooKeeper",
        Work::Deploy => "fetching and deploying the newest commit",
        Work::Plan => "fetching and planning the newest commit",
        Work::Compare | Work::CheckChangedZnodes => "comparing the tree",
        Work::Heal => "comparing and healing the tree",
        Work::RunAction => "running an action",
        Work::Forward => "forwarding a webhook to the leader",
    }
}
