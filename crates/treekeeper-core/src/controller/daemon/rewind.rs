//! The daemon's reaction to a restore of ZooKeeper from an older copy, which shows as a lower generation of the state.

use super::Daemon;
use super::process::{CancelOf, ConnectionOf, Process};
use crate::controller::connection::{ClusterClient, Connection};
use crate::controller::runtime::Runtime;
use crate::controller::service::{LastState, Service};
use crate::intervention::{Command, Ending};
use crate::model::cluster::ClusterReading;
use crate::operation::Depth;
use crate::reconciler::{Event, Role};
use crate::report::conclusion::Conclusion;
use crate::report::problem::Problem;
use crate::report::status::Rewind;

impl<P: Process> Daemon<P> {
    /// Compares a reading with the last one, and notes a restore.
    pub(super) fn note_generation(&mut self, cluster: &ClusterReading) {
        // A cluster without a sync is a new one at the same address.
        if cluster.state.is_absent() {
            self.last_state = LastState::default();
        }
        let Some(state) = cluster.state.state() else {
            return;
        };
        let commit = cluster.current();

        let last = std::mem::take(&mut self.last_state);

        // The generation only grows, unless ZooKeeper was restored from a backup.
        if (1..last.generation).contains(&state.generation) {
            // A pin keeps the cluster at a commit after a rollback. If the restore lost it, `keep_pin` writes
            // it again.
            let lost = last.pin.clone().filter(|pin| Some(pin) != cluster.pin());
            let rewind = Rewind {
                noticed_at: self.time(),
                before: last.commit.clone(),
                after: commit.clone(),
                lost_pin: lost.as_ref().map(|pin| pin.commit.clone()),
            };
            self.runtime.warn(&rewind.to_string());
            self.known.rewind = Some(rewind);
            self.repin = lost
                .map(|pin| Command::Repin {
                    pin,
                    generation: last.generation,
                })
                .or(self.repin.take());
            self.handle_event(Event::CoordinationChanged);
        }

        // The notice stays until the cluster has moved on.
        self.known
            .rewind
            .take_if(|rewind| commit != rewind.before && commit != rewind.after);
        self.last_state = LastState {
            generation: state.generation,
            commit,
            pin: cluster.pin().cloned(),
        };
        // Until the pin is written, a restarted daemon must notice the restore too.
        if self.last_state != last && self.repin.is_none() {
            self.service.store_last_state(&self.last_state);
        }
    }

    /// Writes a pin again that a restore has lost. A standby does so too, since a new leader may not know the pin.
    ///
    /// # Errors
    /// Fails on the leader while the pin is missing, so that it deploys nothing.
    pub(super) async fn keep_pin(
        &mut self,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<(), Problem> {
        // A session can survive a restore, so the last observation may be older than that.
        if self.last_state.pin.is_some() {
            let read = async { Ok(connection.session().read_cluster(Depth::Permitted).await?) };
            let cluster = self.runtime.unless_cancelled(cancel, read).await?;
            self.note_generation(&cluster);
        }
        let Some(command) = self.repin.take() else {
            return Ok(());
        };

        let ending = Box::pin(self.service.intervene(connection, command.clone(), cancel)).await;
        if matches!(ending, Ending::Repinned) {
            self.service.store_last_state(&self.last_state);
            return Ok(());
        }
        self.repin = Some(command);
        if self.reconciler.role() != Some(Role::Leader) {
            return Ok(());
        }
        let why = Conclusion::of_intervention(&ending, &[]).result;
        Err(Problem::error(format!(
            "cannot write the pin that the restore has lost: {why}"
        )))
    }
}
