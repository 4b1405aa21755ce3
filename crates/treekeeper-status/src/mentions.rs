//! The commits, messages and notes that every screen of a status needs.

use treekeeper_model::Phrase;
use treekeeper_promotion::FailedChange;

use super::{ClusterStatus, Condition, Kind};

impl ClusterStatus {
    /// Returns the ids of the commits that are named by their subjects.
    pub fn commits(&self) -> Vec<String> {
        let held_back = self.known.stage.held_back.iter().map(|held| &held.commit);
        let of_incident = self
            .failed_tree()
            .into_iter()
            .flat_map(|failed| failed.last_good.iter().chain([&failed.commit]));
        held_back
            .chain(self.commit())
            .chain(self.target())
            .chain(self.known.pending_release())
            .chain(of_incident)
            .chain(self.reindexes().iter().filter_map(|it| it.commit.as_ref()))
            .chain(self.failed_change().and_then(FailedChange::only_commit))
            .chain(self.verdict().map(|verdict| &verdict.commit))
            .map(ToString::to_string)
            .collect()
    }

    /// Returns the messages that would repeat the cause of an incident.
    pub fn incident_messages(&self) -> Vec<Phrase> {
        if self.failure().is_none() {
            return Vec::new();
        }
        // In a stopped cluster, the first reason for a commit that is not deployed is the stop with its cause.
        let quotes_stop = |condition: &Condition| {
            self.has(Kind::Stopped) && (condition.blocked().is_some() || condition.kind() == Kind::Withheld)
        };
        self.conditions
            .iter()
            .filter(|condition| {
                condition.failed_tree().is_some()
                    || quotes_stop(condition)
                    || self.repeats_rollback(condition)
            })
            .map(Condition::message)
            .collect()
    }

    /// Returns the facts that neither the sync status nor the health shows.
    pub fn notes(&self) -> Vec<Phrase> {
        let unranked = [Kind::StopDue, Kind::OffPin, Kind::Ungated, Kind::HostsHolding]
            .into_iter()
            .filter_map(|kind| self.find(kind));
        unranked
            .map(Condition::message)
            .chain(self.known.git.unfollowed.clone().map(Phrase::from))
            .collect()
    }

    /// Returns whether a condition only says that a commit was rolled back, and is not deployed again.
    fn repeats_rollback(&self, condition: &Condition) -> bool {
        let Some(failed) = self.rolled_back().map(|verdict| &verdict.commit) else {
            return false;
        };
        match condition {
            Condition::RolledBack(_) | Condition::StillUnhealthy(_) => true,
            Condition::HeldBack(held) => held.commit == *failed,
            _ => condition
                .blocked()
                .is_some_and(|next| next.commit.as_ref() == Some(failed)),
        }
    }
}
