//! A request for one sync.

use std::time::Duration;

use crate::gate::Admission;
use crate::model::{Intent, OnDrift, Revision, SyncGrants, ZnodePath};
use crate::operation::HeldDrift;
use crate::promotion::SyncTarget;

/// The parameters and permissions of one sync.
#[derive(Clone, Debug, Default)]
pub struct SyncRequest {
    pub intent: Intent,
    pub grants: SyncGrants,
    /// Top-level znodes, besides the configured ones, whose first sync may delete znodes that no file defines.
    pub take_over: Vec<ZnodePath>,
    /// Names of configsets that may be deleted although Solr uses them.
    pub removable_configsets: Vec<String>,
    /// A commit, tag or branch instead of the branch's tip.
    pub revision: Option<String>,
    /// Runs the server check on a plan that is not applied.
    pub check: bool,
    /// The drift policy, overriding the configured one.
    pub on_drift: Option<OnDrift>,
    /// Znodes that the commit overwrites under every drift policy.
    pub overwrite: Vec<ZnodePath>,
    pub held: HeldDrift,
    /// Overwrites without a backup.
    pub no_backup: bool,
    /// Whether `revision` is a commit id that is read from the mirror if it is there.
    pub is_fetched: bool,
    /// Whether a stage or a daemon has chosen `revision`.
    pub is_chosen: bool,
    /// Deploys although the cluster belongs to a stage that the configuration lacks.
    pub outside_stages: bool,
    pub admission: Admission,
    /// The commit that a daemon has chosen for an automatic sync.
    pub aim: Option<SyncTarget>,
    /// Whether this is a poll by the cluster's leader, which releases a turn that the cluster does not use.
    pub is_of_leader: bool,
    /// The minimum time to wait for the lock, regardless of the configuration.
    pub lock_wait_min: Duration,
    /// The commit whose plan was reviewed. Any other commit is refused.
    pub reviewed: Option<Revision>,
}

impl SyncRequest {
    /// Returns whether a person named the commit, as opposed to a stage or a daemon.
    pub fn is_named(&self) -> bool {
        self.revision.is_some() && !self.is_chosen
    }
}
