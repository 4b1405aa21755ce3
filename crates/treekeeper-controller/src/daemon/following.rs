//! The daemon's part in a fleet: choosing the commit to poll, and applying the stops that the other clusters store.

use std::sync::Arc;

use treekeeper_convergence::agent::first;
use treekeeper_model::{Problem, Revision};
use treekeeper_promotion::{ClusterDecision, SyncTarget};
use treekeeper_reconciler::{Event, Role};
use treekeeper_status::StageFacts;
use treekeeper_sync::operation::Timestamp;

use super::process::{CancelOf, ConnectionOf, Process};
use super::{Daemon, Notice};
use crate::admission::{StopResult, Trigger};
use crate::membership::Membership;
use crate::runtime::Runtime;
use crate::signal::Receiver;
use crate::source::{Fetched, Source};
use crate::{Service as _, fleet_stop};

/// A cluster's view of its source and its stage.
pub(super) struct FleetSubscription {
    membership: Membership,
    source: Arc<Source>,
    fetched: Receiver<Fetched>,
    decision: Receiver<Option<ClusterDecision>>,
    /// The target that triggered the last poll.
    target: Option<SyncTarget>,
    /// Whether a poll was skipped, and is due after the next fetch or decision.
    is_deferred: bool,
    /// A deployed commit that the branch lacked, and the number of the fetch that was requested for it.
    sought: Option<(Revision, u64)>,
}

impl FleetSubscription {
    pub(super) fn of(membership: Option<&Membership>) -> Option<FleetSubscription> {
        let membership = membership?.clone();
        let source = membership.source.clone()?;
        let mut fetched = source.subscribe();
        fetched.mark_changed();
        Some(FleetSubscription {
            fetched,
            decision: membership.promoter.decision(&membership.name),
            membership,
            source,
            target: None,
            is_deferred: false,
            sought: None,
        })
    }

    /// Waits for a fetch or a decision.
    pub(super) async fn changed(following: Option<&FleetSubscription>) {
        let Some(FleetSubscription {
            fetched, decision, ..
        }) = following
        else {
            return std::future::pending().await;
        };
        first(fetched.changed(), decision.changed()).await;
    }

    /// Returns whether the fetched branch is recent enough to contain the cluster's commit, which another process may
    /// have fetched.
    fn knows(&mut self, current: Option<&Revision>) -> bool {
        let fetched = self.fetched.get();
        let unknown = current.filter(|current| fetched.branch.age(current).is_none());
        match (unknown, &self.sought) {
            _ if fetched.branch.tip().is_none() => false,
            (None, _) => true,
            (Some(unknown), Some((sought, number))) if unknown == sought => fetched.answered >= *number,
            (Some(unknown), _) => {
                self.sought = Some((unknown.clone(), self.source.request()));
                false
            }
        }
    }

    /// Returns the target of an automatic sync.
    fn automatic_target(&self, now: Timestamp) -> Option<SyncTarget> {
        let Membership {
            name,
            promoter,
            stage,
            ..
        } = &self.membership;
        // Another cluster may store a stop for this cluster, or a verdict that affects it.
        if promoter.is_starting() {
            return None;
        }
        if stage.is_none() {
            return self
                .fetched
                .get()
                .branch
                .tip()
                .cloned()
                .map(|commit| SyncTarget { commit, wait: None });
        }
        promoter.about(name, |facts, member| {
            let target = facts.decide(member.stage?, now).targets.remove(name);
            target.or_else(|| facts.sync_target(member, member.current(), now))
        })?
    }
}

impl<P: Process> Daemon<P> {
    /// Handles new fetch results and stage decisions, and schedules a poll if they affect this cluster.
    pub(super) async fn handle_fleet_updates(&mut self) {
        let newest = self.known.git.newest.as_ref().map(|newest| &newest.commit);
        let is_at_newest = newest.is_some() && newest == self.current().as_ref();
        let Some(following) = &mut self.following else {
            return;
        };
        let is_fetched = following.fetched.has_changed();
        if !is_fetched && !following.decision.has_changed() {
            return;
        }

        let fetched = following.fetched.take().clone();
        let in_stage = following.decision.take().clone().unwrap_or_default();
        let before = std::mem::replace(&mut self.known.stage, StageFacts::of(&in_stage));
        let target = if following.membership.stage.is_some() {
            in_stage.next
        } else {
            following.automatic_target(self.runtime.time())
        };

        // A target that has just been reached needs no further poll.
        let is_reached = target.is_none() && is_at_newest;
        let is_other = std::mem::replace(&mut following.target, target) != following.target && !is_reached;
        let withheld = match &following.target {
            Some(SyncTarget {
                commit,
                wait: Some(wait),
            }) if is_other => Some((commit.clone(), wait.clone())),
            _ => None,
        };

        // Poll now if the target has changed, or an earlier poll was skipped for lack of a target.
        if std::mem::take(&mut following.is_deferred) || is_other {
            self.handle_event(Event::PollBy(self.now()));
        }
        // Another cluster stores a stop that this one has yet to apply.
        if in_stage.is_stop_due {
            self.handle_event(Event::CoordinationChanged);
        }
        if let Some((commit, wait)) = withheld {
            self.process.announce(Notice::Withheld(commit, wait)).await;
        }

        if is_fetched {
            if fetched.failure.is_none() && fetched.branch.tip().is_some() {
                self.handle_event(Event::GitAnswered);
            }
            // The leader tells the other replicas when it next takes part in the election.
            if fetched.failure.is_some() != self.known.git.failure.is_some() {
                self.handle_event(Event::CoordinationChanged);
            }
            self.known.git.fetched_at = fetched.at;
            self.known.git.failure = fetched
                .failure
                .map(|(since, failure)| P::Service::git_failure(since, &failure));
            self.known.git.behind = self.behind_source();
        }

        if is_fetched || self.known.stage != before {
            self.publish();
        }
    }

    /// Reads the stops of the other clusters after an outage, which may also have cut the daemon off from them.
    pub(super) async fn read_fleet_stops(&self, cancel: &CancelOf<P>) {
        if let Some(membership) = &self.membership {
            let read = fleet_stop::read_stops(&self.service, membership);
            self.runtime.until_cancelled(cancel, read).await;
        }
    }

    /// Applies a stop that was requested while this cluster was unreachable. Does nothing on a standby.
    pub(super) async fn apply_fleet_stop(
        &self,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<(), Problem> {
        if self.reconciler.role() != Some(Role::Leader) {
            return Ok(());
        }
        let Some(membership @ Membership { name, promoter, .. }) = &self.membership else {
            return Ok(());
        };

        let due = promoter.about(name, |facts, member| facts.stop_due(member).cloned());
        if let Some(stop) = due.flatten()
            && Box::pin(fleet_stop::apply(&self.service, name, &stop, connection, cancel)).await?
                == StopResult::Applied
        {
            let note = Box::pin(fleet_stop::note_taken(&self.service, membership, &stop));
            self.runtime.until_cancelled(cancel, note).await;
        }
        Ok(())
    }

    /// Requests a fetch after this or another replica has received a webhook.
    pub(super) fn fetch_soon(&mut self) {
        match &self.following {
            Some(following) => drop(following.source.request()),
            None => self.handle_event(Event::Hook),
        }
    }

    /// Returns how many commits the cluster is behind its source.
    pub(super) fn behind_source(&self) -> Option<usize> {
        self.following
            .as_ref()?
            .fetched
            .get()
            .branch
            .age(&self.current()?)
    }

    /// Returns the trigger of a poll; `None` if the poll has to wait for the source or the stage.
    pub(super) fn poll_trigger(&mut self) -> Option<Trigger> {
        let current = self.current();
        let mut target = None;
        if let Some(following) = &mut self.following {
            if following.knows(current.as_ref()) {
                target = following.automatic_target(self.runtime.time());
            }
            following.is_deferred = target.is_none();
            if following.is_deferred {
                return None;
            }
        }

        Some(match self.reconciler.role() {
            Some(Role::Leader) => Trigger::LeaderPoll(target),
            Some(Role::Standby) | None => Trigger::StandbyPoll(target),
        })
    }

    pub(super) fn is_staged(&self) -> bool {
        self.membership.as_ref().is_some_and(|it| it.stage.is_some())
    }

    fn current(&self) -> Option<Revision> {
        let observation = self.known.observation()?;
        match observation.known_verdicts() {
            Some(ledger) => ledger.current.clone(),
            None => observation.cluster.current(),
        }
    }
}
