//! A request for one sync.

use std::time::Duration;

use crate::gate::Admission;
use crate::model::{Grants, Intent, OnDrift, Revision, ZnodePath};
use crate::promotion::Aim;

/// What one sync is asked and permitted to do.
#[derive(Clone, Debug, Default)]
pub struct SyncRequest {
    pub intent: Intent,
    pub grants: Grants,
    /// Top-level znodes that may lose what no file names at their first sync, beside the configured ones.
    pub take_over: Vec<ZnodePath>,
    /// Names of configsets that may be deleted although Solr uses them.
    pub removable_configsets: Vec<String>,
    /// A commit, tag or branch instead of the branch's tip.
    pub revision: Option<String>,
    /// Runs the server check on a plan that is not applied.
    pub check: bool,
    /// What to do with drift, instead of what is configured.
    pub on_drift: Option<OnDrift>,
    /// Znodes at which the commit wins in every mode.
    pub overwrite: Vec<ZnodePath>,
    /// Subtrees whose drift stays in every mode.
    pub held: Vec<ZnodePath>,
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
    pub aim: Option<Aim>,
    /// Whether it is the look of a cluster's leader, which gives up a turn that the cluster does not use.
    pub is_of_leader: bool,
    /// Waits at least this long for the lock, whatever is configured.
    pub lock_wait_min: Duration,
    /// The commit whose plan was reviewed: any other is refused.
    pub reviewed: Option<Revision>,
}

impl SyncRequest {
    /// Returns whether a person has named its commit, and neither a stage nor a daemon has chosen it.
    pub fn is_named(&self) -> bool {
        self.revision.is_some() && !self.is_chosen
    }
}
