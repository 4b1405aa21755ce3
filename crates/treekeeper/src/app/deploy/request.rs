//! A request for one sync.

use treekeeper_core::action::Overrides;
use treekeeper_core::gate::Admission;
use treekeeper_core::model::{Grants, Intent, OnDrift, Revision, ZnodePath};
use treekeeper_core::promotion::Aim;

use crate::app::problem::Problem;
use crate::app::znode_path::{live_path, managed_root};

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
    /// Deploys although the cluster belongs to a stage that the configuration lacks.
    pub outside_stages: bool,
    pub admission: Admission,
    /// The commit that a daemon has chosen for an automatic sync.
    pub aim: Option<Aim>,
    /// The commit whose plan was reviewed: any other is refused.
    pub reviewed: Option<Revision>,
}

impl SyncRequest {
    /// Returns whether a person has named its commit, and neither a stage nor a daemon has chosen it.
    pub fn is_named(&self) -> bool {
        self.revision.is_some() && !self.is_fetched
    }

    /// Returns the request of a sync, or of a rollback, with these options.
    ///
    /// # Errors
    /// Options that contradict each other; a path that cannot be taken over.
    pub fn new(
        intent: Intent,
        revision: Option<String>,
        overrides: &Overrides,
    ) -> Result<SyncRequest, Problem> {
        if overrides.repair
            && overrides
                .on_drift
                .is_some_and(|asked| asked != OnDrift::Overwrite)
        {
            return Err(Problem::usage(
                "--repair overwrites drift, so --on-drift can only be `overwrite`",
            ));
        }
        let take_over = overrides.take_over.iter().map(|root| managed_root(root));
        Ok(SyncRequest {
            intent: if overrides.repair { Intent::Repair } else { intent },
            grants: Grants {
                force: overrides.force,
                adopt: overrides.adopt,
                rewind: overrides.allow_rewind,
                prune_roots: overrides.prune_roots,
                allow_delete: overrides.allow_delete,
            },
            removable_configsets: overrides.remove_configset.clone(),
            take_over: take_over.collect::<Result<_, _>>()?,
            revision,
            on_drift: overrides.on_drift,
            overwrite: overrides
                .overwrite
                .iter()
                .map(|path| live_path(path))
                .collect::<Result<_, _>>()?,
            no_backup: overrides.no_backup,
            outside_stages: overrides.outside_stages,
            ..SyncRequest::default()
        })
    }
}
