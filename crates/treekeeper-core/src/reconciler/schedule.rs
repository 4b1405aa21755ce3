//! The schedule of a daemon: its automatic work, its role, and the holds that suspend that work.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::pace::Moment;

/// The automatic work of the daemon, and its intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct Schedule {
    /// Whether new commits are deployed or only planned.
    pub syncing: Syncing,
    /// Whether the tree is compared with the deployed commit.
    pub drift: Drift,
    /// How often git is asked, give or take a tenth.
    #[default(Duration::from_secs(60))]
    pub poll: Duration,
    /// How often the tree is compared, give or take a tenth.
    #[default(Duration::from_secs(900))]
    pub rescan: Duration,
    /// How long git may be silent before nothing is healed any more: somebody may have meant the change.
    #[default(Duration::from_secs(900))]
    pub stale_max: Duration,
}

/// What happens to a new commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Syncing {
    /// Deploy each new commit.
    #[default]
    Auto,
    /// Plan each new commit, and wait for a sync action.
    Manual,
}

/// What happens to changes that others make to the tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Drift {
    /// Do not check for drift.
    Off,
    /// Report drift.
    #[default]
    Report,
    /// Revert drift; if it recurs, at most three times an hour.
    Heal,
}

/// The role of a replica in the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It deploys, heals and carries out orders.
    Leader,
    /// It looks and reports, and writes nothing to the tree.
    Standby,
}

/// What people hold, and until when.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Holds {
    /// Whether the hosts are held: whatever is written to the tree would end that, so a person must.
    pub hosts: bool,
    /// The deployment of new commits.
    pub syncing: Option<Moment>,
    /// All healing.
    pub healing: Option<Moment>,
}

impl Holds {
    pub(super) fn is_syncing_held(&self) -> bool {
        self.hosts || self.syncing.is_some()
    }

    pub(super) fn is_healing_held(&self) -> bool {
        self.hosts || self.healing.is_some()
    }
}
