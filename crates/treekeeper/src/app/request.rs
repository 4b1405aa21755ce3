//! A request for one sync.

use treekeeper_core::model::{Grants, Intent, OnDrift, ZnodePath};

/// What one sync is asked and permitted to do.
#[derive(Clone, Debug, Default)]
pub struct SyncRequest {
    pub intent: Intent,
    pub grants: Grants,
    /// Top-level znodes that may lose what no file names at their first sync, beside the configured ones.
    pub take_over: Vec<ZnodePath>,
    /// A commit, tag or branch instead of the branch's tip.
    pub revision: Option<String>,
    /// Runs the server check on a plan that is not applied.
    pub check: bool,
    /// What to do with drift, instead of what is configured.
    pub on_drift: Option<OnDrift>,
    /// Subtrees whose drift stays in every mode.
    pub held: Vec<ZnodePath>,
    /// Overwrites without a backup.
    pub no_backup: bool,
}
