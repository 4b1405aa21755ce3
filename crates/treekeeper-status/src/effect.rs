//! The effect of an action on a copy of the facts, from which a preview learns the holds and the gates that remain.

use treekeeper_model::Observed;
use treekeeper_model::cluster::Drained;
use treekeeper_model::pauses::{Pause, RESUMED};
use treekeeper_sync::action::{Action, DrainBody, HostBody, PauseBody};
use treekeeper_sync::intervention::Command;
use treekeeper_sync::operation::Timestamp;

use crate::observation::ReadingWithRecords;
use crate::reading::ReadingWithDrift;
use crate::{ClusterStatus, Condition, Kind};

impl ClusterStatus {
    /// Returns the status after an action that lifts a hold, or takes a host out of service.
    pub fn after(&self, action: &Action, now: Timestamp) -> ClusterStatus {
        self.amended(|known| {
            if let Some((reading, _)) = &mut known.cluster {
                let mut observation = ReadingWithRecords::clone(&reading.observation);
                apply(action, &mut observation, now);
                *reading = ReadingWithDrift::of(observation, reading.drift.clone(), now);
            }
        })
    }

    /// Returns whether the status has a hold of an earlier status.
    pub fn keeps(&self, hold: &Condition) -> bool {
        match hold.kind() {
            // Any write of `/hosts` renews the note of a stop.
            Kind::Stopped => self.has(Kind::Stopped),
            Kind::PausedUnderStop => self.has(Kind::PausedUnderStop) || self.has(Kind::HostsPaused),
            _ => self.conditions.contains(hold),
        }
    }
}

fn apply(
    action: &Action,
    ReadingWithRecords { cluster, records, .. }: &mut ReadingWithRecords,
    now: Timestamp,
) {
    if let Some(intervention) = Command::of(action, None) {
        return intervention.apply_to(cluster, now);
    }

    let roster = cluster.host_records.as_mut().map(|records| &mut records.roster);
    match (action, roster) {
        (Action::Pause(PauseBody(hold)), _) => {
            let end = Pause {
                hold: hold.map_end(|_| RESUMED),
                by: String::new(),
                reason: None,
                at: now,
            };
            records.pauses = records.pauses.map(|pauses| pauses.with(end.clone(), now));
        }
        (Action::Drain(DrainBody { host, end }), Some(Observed::Known(roster))) => {
            if let Some(Observed::Known(entry)) = roster.get_mut(host) {
                entry.drained = (!end).then(Drained::default);
            }
        }
        (Action::RemoveHost(HostBody { host }), Some(Observed::Known(roster))) => drop(roster.remove(host)),
        _ => {}
    }
}
