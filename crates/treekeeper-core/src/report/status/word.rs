//! The one word for a cluster's state, which `status`, `fleet` and the dashboard all show.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::{ClusterStatus, HealthReason, SyncReason};
use crate::code::Code;

/// The state of a cluster in the fleet, the most troubled first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum ClusterCondition {
    Unreachable,
    Stopped,
    /// The newest commit that the cluster deployed has failed.
    Failed,
    /// The cluster's commit has failed in another cluster of the stage, or an operator has rejected it.
    Suspect,
    Blocked,
    Pinned,
    /// The cluster's commit was deployed without the gates of the stage.
    Ungated,
    Drifted,
    Paused,
    /// The cluster's next commit is due.
    Pending,
    Converging,
    /// The cluster's commit is in the health period or the soak.
    Watching,
    /// The cluster's next commit waits for an approval, a window or its turn.
    Waiting,
    Ok,
    /// The cluster's tree cannot be compared, or its health is not known.
    #[serde(other)]
    Unknown,
}

impl ClusterCondition {
    /// Returns the states that the sync status and the health of a cluster call for.
    pub(crate) fn of(status: &ClusterStatus) -> (Option<ClusterCondition>, Option<ClusterCondition>) {
        use ClusterCondition as Is;
        let sync = &status.sync;
        let health = &status.health;

        let of_sync = sync.reason.and_then(|reason| match reason {
            SyncReason::Unreachable => Some(Is::Unreachable),
            SyncReason::Blocked if status.waits_for_hosts => Some(Is::Converging),
            // The health already reports a stop.
            SyncReason::Blocked if status.codes == [Code::STOPPED] => None,
            SyncReason::Blocked | SyncReason::Stalled => Some(Is::Blocked),
            SyncReason::Pinned => Some(Is::Pinned),
            SyncReason::Drifted => Some(Is::Drifted),
            SyncReason::Applying | SyncReason::Pending => Some(Is::Pending),
            SyncReason::Waiting | SyncReason::Observing => Some(Is::Waiting),
            SyncReason::Incomparable => Some(Is::Unknown),
        });

        let of_health = health.reason.map(|reason| match reason {
            HealthReason::Unreachable => Is::Unreachable,
            HealthReason::Failed | HealthReason::RolledBack => Is::Failed,
            HealthReason::Stopped => Is::Stopped,
            HealthReason::Paused => Is::Paused,
            HealthReason::Converging => Is::Converging,
            HealthReason::Watching => Is::Watching,
            HealthReason::NeverSynced => Is::Waiting,
            HealthReason::NoVerdict => Is::Unknown,
        });
        (of_sync, of_health)
    }

    /// Returns whether the cluster needs an operator's attention.
    pub fn is_troubled(self) -> bool {
        self <= ClusterCondition::Paused || self == ClusterCondition::Unknown
    }

    /// Returns the key that sorts the most troubled state first.
    pub(crate) fn rank(self) -> impl Ord {
        (!self.is_troubled(), self)
    }
}

impl ClusterStatus {
    /// Returns the most troubled of the states that apply.
    pub fn word(&self) -> ClusterCondition {
        use ClusterCondition as Is;

        let reading = self.reading.as_deref();
        let staged = reading
            .and_then(|reading| reading.ledger())
            .filter(|ledger| ledger.stage.is_some());
        let verdict = staged.and_then(|ledger| ledger.current_verdict());
        let is_held_back = self
            .held_back
            .iter()
            .any(|held| Some(&held.commit) == self.target.as_ref());
        // These states can apply beside the sync status and the health. A suspect cluster has a commit that
        // was rejected or has failed elsewhere, and an ungated one got its commit without the gates of its
        // stage.
        let aspects = [
            (Is::Stopped, self.is_stopped),
            (
                Is::Suspect,
                staged.is_some_and(|ledger| ledger.rejection_warning().is_some()),
            ),
            (
                Is::Pinned,
                reading.is_some_and(|reading| reading.reading().pin().is_some()),
            ),
            (Is::Ungated, verdict.is_some_and(|verdict| verdict.outside_stages)),
            (Is::Drifted, self.drift.is_found()),
            (Is::Pending, staged.is_some() && self.is_behind && !is_held_back),
        ];

        let (of_sync, of_health) = ClusterCondition::of(self);
        let others = aspects
            .into_iter()
            .filter(|(_, applies)| *applies)
            .map(|(state, _)| state);
        let states = others.chain(of_sync).chain(of_health);
        states.min_by_key(|state| state.rank()).unwrap_or(Is::Ok)
    }
}
