//! The terms on which the configsets of a plan are checked.

use treekeeper_model::{DesiredTree, SecretPaths, ZnodePath};

/// The terms on which a plan is checked.
pub struct CheckRules<'a> {
    /// The generation of the cluster's state.
    pub generation: u64,
    /// The names of the configsets that may lose essential files.
    pub removable: &'a [String],
    /// Whether treekeeper reloads the collections.
    pub automatic: bool,
    /// Whether the plan is a rollback or a restore.
    pub goes_back: bool,
    /// Whether the plan only reverts drift.
    pub is_repair: bool,
    /// The names of the configsets whose indexes may break.
    pub reindexed: Vec<String>,
    /// The commit that the plan deploys, if any.
    pub desired: Option<&'a DesiredTree>,
    /// The last commit that Solr has loaded, if that is not the deployed one.
    pub last_loaded: Option<&'a DesiredTree>,
    /// The znodes that hold decrypted data.
    pub secret: &'a SecretPaths,
}

impl CheckRules<'_> {
    pub(super) fn allows_removal(&self, configset: &ZnodePath) -> bool {
        self.removable.iter().any(|name| name == configset.name())
    }

    pub(super) fn allows_reindex(&self, configset: &ZnodePath) -> bool {
        self.reindexed
            .iter()
            .any(|name| name == configset.name() || name == configset.as_str())
    }
}
