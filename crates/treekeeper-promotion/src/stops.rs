//! The stops that clusters store for those that a stop of several clusters did not reach.
//!
//! Any cluster may be the only one that stores a stop, so a cluster that is online with unreadable pauses holds back
//! the deployments of all others. A cluster that cannot be reached does not: one outage would halt the whole fleet.

use treekeeper_model::fleet_stop::FleetStop;

use super::facts::{Facts, Member};
use super::wait::Wait;

impl Facts {
    /// Returns the stop that other clusters store for this cluster, if it has not been applied yet.
    ///
    /// A stop is due unless a record is known to have come after it.
    pub fn stop_due(&self, member: &Member) -> Option<&FleetStop> {
        let own = member.known_stops().iter().find(|it| it.names(&member.name));
        let all = self.members.iter().flat_map(|it| it.known_stops().iter());
        let records = all.filter(|it| it.names(&member.name));

        let mut stops = records.clone().filter(|it| !it.is_lifted && it.is_after(own));
        let is_taken = |stop: &FleetStop| {
            let mut copies = records.clone().filter(|it| it.id == stop.id);
            member.stops.is_none() && copies.any(|it| it.taken_by.contains(&member.name))
        };
        stops.find(|stop| !is_taken(stop) && !records.clone().any(|other| other.supersedes(stop)))
    }

    /// Returns whether a cluster stores the stop of this id, or has stored it.
    pub fn has_stored_stop(&self, id: &str) -> bool {
        let records = self.members.iter().flat_map(Member::known_stops);
        let mut ids = records.flat_map(|it| it.replaced.iter().flatten().chain([&it.id]));
        ids.any(|it| it == id)
    }

    /// Returns the wait of a cluster for which another cluster may store a stop that cannot be read.
    pub fn unread_stops(&self, member: &Member) -> Option<Wait> {
        let mut others = self.members.iter().filter(|it| it.name != member.name);
        others.find_map(|it| {
            Some(Wait::UnreadStops {
                why: it.stops.as_ref()?.fault()?.to_string(),
                cluster: it.name.clone(),
            })
        })
    }
}
