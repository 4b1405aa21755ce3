//! Coordination between the replicas of one cluster: the leader election, queued requests and pauses.

use std::time::Duration;

use futures_util::future::join;
use treekeeper_model::cluster::OWN_PATH;
use treekeeper_model::pauses::{Hold, Pause};
use treekeeper_model::{Failure, Problem, Zxid, utc};
use treekeeper_reconciler::replica::Elected;
use treekeeper_reconciler::requests::Request;
use treekeeper_reconciler::{Event, Holds, Moment, Role};
use treekeeper_status::observation::ReadingWithRecords;
use treekeeper_sync::exchange::{Client, Found};
use treekeeper_sync::operation::Timestamp;

use super::actions::{QueueEntry, aborted};
use super::process::{Process, Progress, SessionOf};
use super::{Daemon, Notice};
use crate::runtime::Runtime;

/// How long unreadable pauses hold the daemon. Every read renews or ends the hold, so it only has to outlast a poll.
const UNREADABLE_HOLD: Duration = Duration::from_secs(365 * 24 * 3600);

impl<P: Process> Daemon<P> {
    /// Takes part in the election, applies the pauses and, on the leader, reads the queued requests.
    pub(super) async fn coordinate_replicas(
        &mut self,
        session: &SessionOf<P>,
        observation: &ReadingWithRecords,
    ) -> Result<(), Problem> {
        // The election also shares the leader's name and its git failure, which a standby shows in its
        // status.
        let data = self.process.identity(&self.rules.actor);
        let git_failure = self
            .known
            .git
            .failure
            .as_ref()
            .map(|failure| (utc(failure.since), failure.reason.clone()));
        let electing = self.replica.elect(session, data.as_bytes(), git_failure.as_ref());
        let (elected, ()) = join(electing, self.process.read_shared(session)).await;
        let elected = match elected {
            // A replica with read-only access never leads.
            Err(error) if SessionOf::<P>::is_denied(&error) => {
                if self.replica.is_demoted(session.id()) {
                    self.runtime.warn(
                        "this daemon may no longer write to ZooKeeper, so it gives up the leadership; \
                         reload it with the credentials of a syncer",
                    );
                }
                self.known.daemon.leader = None;
                self.elected(Role::Standby).await;
                self.hold(observation);
                return Ok(());
            }
            elected => elected?,
        };

        self.known.daemon.leader.clone_from(&elected.leader);
        self.known
            .daemon
            .leader_git_failure
            .clone_from(&elected.git_failure);
        self.elected(elected.role).await;
        self.hold(observation);

        if elected.role == Role::Leader {
            self.read_requests(session, &elected).await?;
        }
        Ok(())
    }

    /// Returns whether this replica is a candidate, although it may read neither treekeeper's znodes nor the hosts'.
    ///
    /// Such a replica can do nothing, and must not count as a running daemon.
    pub(super) async fn is_locked_out(&self, session: &SessionOf<P>) -> bool {
        let Some(observation) = self.known.observation() else {
            return false;
        };
        if !self.replica.is_candidate(session.id()) {
            return false;
        }

        let hosts = observation.cluster.hosts_path.path().as_str();
        let found = session.get_all_permitted([OWN_PATH, hosts]).await;
        found.is_ok_and(|found| found.iter().all(|znode| matches!(znode, Found::Refused(_))))
    }

    async fn elected(&mut self, role: Role) {
        self.handle_event(Event::Elected(role));
        let is_standby = role == Role::Standby;
        if std::mem::replace(&mut self.known.daemon.is_standby, is_standby) != is_standby {
            self.process.announce(Notice::Elected(role)).await;
        }
    }

    /// Applies the pauses. While they are unreadable, automatic syncs and self-healing count as paused.
    fn hold(&mut self, ReadingWithRecords { cluster, records, .. }: &ReadingWithRecords) {
        let now = self.runtime.time();
        let hosts = cluster.are_hosts_paused();
        let pauses = match records.pauses.known() {
            Ok(pauses) => pauses,
            Err(fault) => {
                let until = Some(self.now() + UNREADABLE_HOLD);
                self.handle_event(Event::Held(Holds {
                    hosts,
                    syncing: until,
                    healing: until,
                }));
                self.process.record(Progress::Unreadable(&fault.into()));
                return;
            }
        };

        // Pauses end at a time of day, but the reconciler counts from the daemon's start.
        let moment = |until: Timestamp| -> Moment {
            let left = until.duration_since(now);
            self.now() + left.try_into().unwrap_or_default()
        };
        let holds = Holds {
            hosts,
            syncing: pauses.syncing_until(now).map(moment),
            healing: pauses.healing_until(now).map(moment),
        };

        let lasting: Vec<Pause> = pauses.lasting(now).cloned().collect();
        // Drift below a path is healed when its pause is lifted or runs out.
        let path_pauses = self.known.pauses().iter().chain(&lasting);
        let ends = path_pauses.filter_map(|pause| match pause.hold {
            Hold::Heal { path: Some(_), until } if lasting.contains(pause) => Some(moment(until)),
            Hold::Heal { path: Some(_), .. } => Some(self.now()),
            _ => None,
        });
        if let Some(end) = ends.min() {
            self.handle_event(Event::CompareBy(end));
        }
        self.handle_event(Event::Held(holds));
    }

    /// Reads the queued requests. An action stays queued until it has run.
    async fn read_requests(&mut self, session: &SessionOf<P>, elected: &Elected) -> Result<(), Problem> {
        let found = elected.requests(session).await?;
        self.actions.clear();

        for (stat, path, request) in found {
            let queued = |id, request| QueueEntry {
                id,
                request,
                created_ms: stat.ctime_ms,
                created: Zxid(stat.czxid),
            };
            match request {
                Request::Action(id, request) => {
                    self.actions.push_back(queued(id, request));
                    continue;
                }
                // The branch may have moved, for example because a standby has received a webhook.
                Request::Poll => self.fetch_soon(),
                Request::Expired(id, request) => {
                    let expired =
                        Problem::error("the action expired: no leader started it within ten minutes");
                    self.conclude(session, &queued(id, request), &(&expired).into())
                        .await;
                }
                // The ZooKeeper watch on the queue has already aborted the operation, so only the result is
                // recorded.
                Request::Abort(abort) => {
                    self.conclude(
                        session,
                        &queued(abort.id, abort.request),
                        &aborted(self.was_aborted),
                    )
                    .await;
                }
                // An invalid request has no id to answer, so it is only deleted.
                Request::Unknown => {}
            }
            session.delete(&path).await?;
        }

        self.handle_event(Event::ActionsQueued(self.actions.len()));
        Ok(())
    }
}

/// Returns the error of a task whose session was lost.
pub(super) fn no_session() -> Problem {
    Failure::new("the ZooKeeper session was lost").into()
}
