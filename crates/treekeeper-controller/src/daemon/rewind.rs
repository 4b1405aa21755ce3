//! The daemon's response to a restore of ZooKeeper from an older copy: it pauses, and writes lost holds again.
//!
//! A cluster that is empty, and had no hold, is refilled instead; the record of that only causes a notification.
//!
//! Any replica responds, since a new leader may not know what was lost. A record in the cluster keeps the others from
//! repeating the response.

use std::sync::Arc;

use futures_util::future::join;
use jiff::{SignedDuration, Timestamp};
use treekeeper_model::code::Code;
use treekeeper_model::pauses::{Hold, Pause, UNTIL_RESUMED};
use treekeeper_model::rewind::{Emptied, REWOUND, Rewind};
use treekeeper_model::{NAMED_REVIEW_MAX, Problem, listed, printable};
use treekeeper_report::conclusion::ActionState;
use treekeeper_secrets::masked_reason;
use treekeeper_status::observation::Records;
use treekeeper_sync::exchange::{Client, Transport, ZkReply, ZkRequest};
use treekeeper_sync::intervention::Command;
use treekeeper_sync::operation::Depth;

use super::Daemon;
use super::process::{CancelOf, ConnectionOf, Process, SessionOf};
use crate::connection::{ClusterClient, Connection};
use crate::last_state::LastState;
use crate::operate::hold;
use crate::runtime::Runtime;
use crate::service::Service;
use crate::store::{audit, pauses, records};

impl<P: Process> Daemon<P> {
    /// Remembers a state, unless it may be that of a restore; returns whether it was remembered.
    pub(super) fn advance_last_state(&mut self, state: LastState) -> bool {
        self.recognize(&state);
        if self.is_rewound || state.precedes(&self.last_state) || state.is_emptied(&self.last_state) {
            return false;
        }
        self.set_last_state(state);
        true
    }

    /// Continues from the state that was stored under another address, if the data is that cluster's.
    fn recognize(&mut self, state: &LastState) {
        if self.last_state.generation > 0 || state.generation == 0 {
            return;
        }
        let stored = self.service.all_last_states().into_iter();
        let same = stored.filter(|seen| seen.generation > 0 && state.is_of_same_cluster(seen));
        if let Some(newest) = same.max_by_key(|seen| (seen.rewound_at, seen.hosts_modified_ms)) {
            self.last_state = newest;
            self.service.store_last_state(&self.last_state);
        }
    }

    /// Remembers a hold that only the observer has seen, during a long task.
    pub(super) fn adopt_observed_hold(&mut self) {
        let (published, _) = self.publisher.known();
        if let (Some(observed), Some(own)) = (published.reading(), self.known.reading())
            && !Arc::ptr_eq(&observed.observation, &own.observation)
        {
            let state =
                self.last_state
                    .updated(observed.cluster(), &observed.observation.records, self.time());
            if state.has_hold() {
                self.advance_last_state(state);
            }
        }
    }

    /// Reads the cluster, and responds if it was restored. Returns whether a restore or a loss has come to light.
    ///
    /// # Errors
    /// Fails if a read or a write fails. The next call then continues the response.
    pub(super) async fn respond_to_restore(
        &mut self,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<bool, Problem> {
        let (mut state, mut records) = self.read_state(connection.session()).await?;
        self.recognize(&state);
        let rewound_at = self.last_state.rewound_at;
        if state.precedes(&self.last_state) || state.is_emptied(&self.last_state) {
            // A new session can be on a server that lags behind.
            connection.session().await_leader().await?;
            (state, records) = self.read_state(connection.session()).await?;
        }
        if self.advance_last_state(state.clone()) {
            return Ok(state.rewound_at > rewound_at);
        }

        // An empty cluster counts as restored only if it had a hold.
        self.is_rewound |= state.precedes(&self.last_state);
        let other = records.rewind.known().ok().and_then(Option::as_ref);
        let is_answered = state.rewound_at > rewound_at;
        match other {
            // Another replica has refilled the cluster, which is right unless this one knows of a hold.
            Some(other) if is_answered && !other.has_paused() && !self.last_state.has_hold() => {}
            // Another replica has paused. Until an operator resumes, add the holds that it did not know of.
            Some(other) if is_answered && other.has_paused() => {
                let is_paused = records.pauses.known()?.syncing_until(self.time()) == Some(UNTIL_RESUMED);
                if is_paused && other.known_until_ms < self.last_state.hosts_modified_ms {
                    self.rewrite_holds(&state, connection, cancel).await?;
                }
            }
            // The record comes last, so that a response is repeated after a crash.
            _ => {
                if self.is_rewound {
                    self.pause_for_restore(connection.session()).await?;
                    self.rewrite_holds(&state, connection, cancel).await?;
                }
                self.record_restore(&state, connection.session()).await?;
            }
        }

        let (state, _) = self.read_state(connection.session()).await?;
        self.is_rewound = false;
        self.set_last_state(state);
        Ok(true)
    }

    async fn read_state(&self, session: &SessionOf<P>) -> Result<(LastState, Records), Problem> {
        let (cluster, records) = join(session.read_cluster(Depth::Permitted), records::read(session)).await;
        let records = records?;
        Ok((self.last_state.updated(&cluster?, &records, self.time()), records))
    }

    fn set_last_state(&mut self, state: LastState) {
        if state != self.last_state {
            self.service.store_last_state(&state);
            self.last_state = state;
        }
    }

    /// Pauses automatic syncs and self-healing until an operator resumes them.
    async fn pause_for_restore(&self, session: &SessionOf<P>) -> Result<(), Problem> {
        let now = self.time();
        let reason = match &self.last_state.commit {
            Some(commit) => format!("{REWOUND}; the cluster was previously at {commit:.12}"),
            None => REWOUND.to_owned(),
        };
        let pause = |hold| Pause {
            hold,
            by: self.rules.actor.clone(),
            reason: Some(masked_reason(&reason)),
            at: now,
        };

        let until = UNTIL_RESUMED;
        pauses::update(session, |stored| {
            stored
                .with(pause(Hold::Sync { until }), now)
                .with(pause(Hold::Heal { path: None, until }), now)
        })
        .await?;
        self.runtime.warn(&format!(
            "history rewound: {reason}; automatic syncs and self-healing are paused"
        ));
        Ok(())
    }

    /// Writes the pin and the stop that the `restored` state lacks.
    async fn rewrite_holds(
        &self,
        restored: &LastState,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<(), Problem> {
        let last = &self.last_state;
        // A cluster without a sync has no commit to stay at.
        let pin = if restored.generation > 0 {
            last.pin.clone()
        } else {
            None
        };
        let mut commands = Vec::from_iter(pin.map(|pin| Command::Repin {
            pin,
            generation: last.generation,
        }));
        let note = last.stop.as_ref();
        if last.is_stopped
            && !restored.is_stopped
            && !self.is_stop_lifted(restored, connection.session()).await?
        {
            let reason = note
                .and_then(|note| note.reason.as_deref())
                .unwrap_or("no reason given");
            commands.push(Command::Stop {
                reason: Some(format!("{reason} (reapplied after a restore of ZooKeeper)")),
            });
        }

        // The stop keeps its author.
        let by = note.map_or(&self.rules.actor, |note| &note.by);
        let failed = |why| {
            Problem::error(format!(
                "cannot reapply a hold that was lost in the restore: {why}"
            ))
        };
        for command in commands {
            hold(&self.service, by, command, connection, cancel)
                .await
                .map_err(failed)?;
        }
        Ok(())
    }

    /// Returns whether an operator has stopped or resumed the running cluster since the stop that the daemon remembers.
    async fn is_stop_lifted(&self, restored: &LastState, session: &SessionOf<P>) -> Result<bool, Problem> {
        let stopped_ms = self.last_state.hosts_modified_ms;
        if restored.hosts_modified_ms <= stopped_ms {
            return Ok(false);
        }

        // A sync from a timer also writes `/hosts`, but only the audit log shows a decision. Without it, the stop holds.
        // Both times are the server's: transaction ids repeat after a restore, and an entry's own time is an operator's.
        let entries = match audit::written_since(session, stopped_ms).await {
            Err(problem) if problem.code() == Some(Code::DENIED) => return Ok(false),
            entries => entries?,
        };
        Ok(entries.iter().any(|entry| {
            matches!(&entry.action[..], "stop" | "resume") && entry.state == ActionState::Succeeded
        }))
    }

    /// Returns the znodes that the last commit ignores and that do not exist; `None` if they are unknown.
    async fn missing_ignored(&self, session: &SessionOf<P>) -> Option<String> {
        let mut missing = Vec::new();
        for path in self
            .service
            .ignored_znodes(self.last_state.commit.as_ref()?)
            .await?
        {
            if let ZkReply::Stat(None, _) = session.send(&ZkRequest::Stat(path.clone())).await.ok()? {
                missing.push(path);
            }
        }
        Some(printable(&listed(&missing, NAMED_REVIEW_MAX)).into_owned())
    }

    /// Stores the record of the restore, unless another replica has just done so.
    async fn record_restore(&self, restored: &LastState, session: &SessionOf<P>) -> Result<(), Problem> {
        let mut emptied = None;
        if restored.is_emptied(&self.last_state) {
            let found = emptied.insert(Emptied {
                has_paused: self.is_rewound,
                missing: self.missing_ignored(session).await,
            });
            self.runtime.warn(&found.losses());
        }

        // The last record may come from a machine whose clock was ahead.
        let earlier = self.last_state.rewound_at.max(restored.rewound_at);
        let after_earlier = earlier.and_then(|at| at.checked_add(SignedDuration::from_secs(1)).ok());
        let record = Rewind {
            noticed_at: self.time().max(after_earlier.unwrap_or(Timestamp::MIN)),
            known_until_ms: self.last_state.hosts_modified_ms,
            emptied,
        };

        records::replace(session, async |stored: Option<&Rewind>| {
            let is_first = stored.map(|stored| stored.noticed_at) <= earlier;
            Ok(((), is_first.then(|| record.clone())))
        })
        .await
    }
}
