//! The request for one sync, and its trigger.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::{Intent, OnDrift, Problem, Revision};
use treekeeper_plan::saved::SavedPlan;
use treekeeper_promotion::SyncTarget;
use treekeeper_report::problem::repair_must_overwrite;
use treekeeper_sync::action::Overrides;
use treekeeper_sync::operation::Mode;

/// The parameters and permissions of one sync.
#[derive(Clone, Debug, Default)]
pub struct SyncRequest {
    pub mode: Mode,
    pub intent: Intent,
    pub overrides: Overrides,
    /// A commit, tag or branch instead of the branch's tip.
    pub revision: Option<String>,
    /// Runs the server check on a plan that is not applied.
    pub check: bool,
    /// Whether `revision` is a commit id that is read from the mirror if it is there.
    pub is_fetched: bool,
    /// The minimum time to wait for the lock, regardless of the configuration.
    pub lock_wait_min: Duration,
    /// The commit whose plan was reviewed. Any other commit is refused.
    pub reviewed: Option<Revision>,
    /// Whether the request is a rollback of the cluster's whole stage.
    pub is_of_stage: bool,
    /// For a preview: the commits whose failures a retry would clear first.
    pub retried: Vec<Revision>,
    /// The saved plan to apply instead of a new one.
    pub saved: Option<Arc<SavedPlan>>,
}

/// The caller of a sync. docs/reference/gates.md lists the gates that apply to each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// An operator's sync or rollback, or its preview, without a daemon.
    Command,
    /// The same through a daemon.
    DaemonRequest,
    /// The leader's poll, with the commit that its fleet has chosen. A daemon without a fleet fetches the newest commit.
    LeaderPoll(Option<SyncTarget>),
    /// A standby's poll, which only plans.
    StandbyPoll(Option<SyncTarget>),
    /// The plan by which `status` finds the blockers of the next commit.
    Status(SyncTarget),
    /// The plan of a named commit that need not be on the branch yet.
    PullRequest,
    /// The plan of one commit for several clusters, as it would be once the commit has reached their stages.
    FleetPlan,
    /// The preview of `promote` for this commit.
    Promotion(Revision),
    /// The health watch's response to a failed commit.
    AutomaticRollback {
        failed: Revision,
        /// See [`treekeeper_sync::gate::Admission::undone_syncs`].
        undone_syncs: Vec<RangeInclusive<i64>>,
        /// See [`treekeeper_sync::gate::Admission::overwritten`].
        overwritten: Vec<OriginalZnode>,
    },
}

impl SyncRequest {
    /// Returns whether the cluster is to forget the stage and the safeguards that the configuration lacks.
    pub(crate) fn drops_lacking(&self) -> bool {
        self.overrides.outside_stages && self.overrides.adopt
    }

    /// Returns whether the request leaves the choice of the commit to the branch or the stage.
    pub(crate) fn names_no_commit(&self) -> bool {
        self.revision.is_none() && self.reviewed.is_none() && self.saved.is_none()
    }

    /// Returns whether a requested sync yields to pauses. A plan does not, so that it can be reviewed during one.
    pub(crate) fn obeys_pauses(&self, trigger: &Trigger) -> bool {
        matches!(trigger, Trigger::Command | Trigger::DaemonRequest)
            && self.mode != Mode::Plan
            && self.names_no_commit()
            && !self.overrides.force.pause
    }

    /// Returns whether the request names this commit by its id.
    pub fn names(&self, commit: &Revision) -> bool {
        self.revision.as_deref().is_some_and(|name| commit.has_id(name))
    }
}

impl Trigger {
    /// Returns the commit that the caller has already chosen by the rules of its fleet.
    pub fn chosen(&self) -> Option<&SyncTarget> {
        match self {
            Trigger::LeaderPoll(target) | Trigger::StandbyPoll(target) => target.as_ref(),
            Trigger::Status(target) => Some(target),
            _ => None,
        }
    }

    /// Returns whether this is a poll of the leader or of a standby.
    pub fn is_poll(&self) -> bool {
        matches!(self, Trigger::LeaderPoll(_) | Trigger::StandbyPoll(_))
    }

    /// Returns whether the sync runs on a daemon's session, with its configuration.
    pub fn is_served(&self) -> bool {
        self.is_poll() || *self == Trigger::DaemonRequest
    }
}

/// Returns the request of a sync, or of a rollback, with these options.
///
/// # Errors
/// Fails if the options contradict each other.
pub fn sync_request(
    intent: Intent,
    revision: Option<String>,
    overrides: &Overrides,
) -> Result<SyncRequest, Problem> {
    if overrides.repair
        && overrides
            .on_drift
            .is_some_and(|requested| requested != OnDrift::Overwrite)
    {
        return Err(repair_must_overwrite());
    }
    Ok(SyncRequest {
        intent: if overrides.repair { Intent::Repair } else { intent },
        overrides: overrides.clone(),
        revision,
        ..SyncRequest::default()
    })
}
