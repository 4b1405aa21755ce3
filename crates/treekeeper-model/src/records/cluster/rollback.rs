//! The records of the state about a rollback, and about the changes that return after one.
//!
//! A stored state can have them from an earlier deployment, so each names the commit that it belongs to.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Revision;

/// The deployment that a rollback has undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UndoneDeployment {
    /// The target of the rollback.
    pub at: Revision,
    /// The commit that the cluster had before.
    pub commit: Revision,
    /// The hosts that could not deploy that commit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_hosts: Vec<String>,
    /// Whether all of them have failed on the target too, which points to a fault of the hosts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub have_hosts_failed_again: bool,
    /// The first znodes at which the rollback has overwritten other clients' writes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overwritten: Vec<String>,
}

/// The warnings of a sync about the failed changes that it has brought back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReturnedChanges {
    /// The commit of that sync.
    pub at: Revision,
    pub warnings: Vec<String>,
}
