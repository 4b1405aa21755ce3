//! The settings of a cluster that admission and the controller depend on.

use treekeeper_model::Revision;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::safeguards::Safeguards;
use treekeeper_promotion::{OnFailure, StageRecord, WatchRules};
use treekeeper_sync::gate::HostRules;

/// The settings of a service that affect the controller's decisions.
#[derive(Clone, Debug, Default)]
pub struct ServiceRules {
    /// The acting user, such as `user@machine`.
    pub actor: String,
    pub lock: LockStyle,
    pub hosts: HostRules,
    /// `None` if this configuration does not watch deployments. The verdicts that others have stored still count.
    pub watch: Option<WatchRules>,
    /// Whether the files are a working tree, to which no verdict applies.
    pub is_of_worktree: bool,
    pub safeguards: Safeguards,
    /// Whether a check runs a program or requests a URL; otherwise only the hosts decide.
    pub has_probe: bool,
    /// Whether any reloads or commands can follow a write.
    pub has_steps: bool,
    /// The configured response to a commit that a reload or a required command refuses.
    pub on_refusal: Option<OnFailure>,
    /// Whether a commit that passes here is promoted.
    pub is_in_stage: bool,
    /// The stage whose gates apply.
    pub stage: Option<StageRecord>,
    /// The name of the cluster's section, if the gates of a fleet apply to it.
    pub section: Option<String>,
    /// The tip of the branch, if the caller has fetched it.
    pub newest: Option<Revision>,
}
