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
    /// The interval between polls of git, with 10% jitter.
    #[default(Duration::from_secs(60))]
    pub poll: Duration,
    /// The interval between comparisons of the tree, with 10% jitter.
    #[default(Duration::from_secs(900))]
    pub rescan: Duration,
    /// How long git may be unreachable before self-healing stops, since the drift may be intended.
    #[default(Duration::from_secs(900))]
    pub stale_max: Duration,
    /// The unit of the daemon's fixed pauses: between fetches, between checks of changed znodes, after a failure and
    /// in its rate limit. Only tests change it.
    #[default(Duration::from_secs(1))]
    pub pace: Duration,
}

/// The policy for new commits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Syncing {
    /// Deploy each new commit.
    #[default]
    Auto,
    /// Plan each new commit, and wait for a sync action.
    Manual,
}

/// The policy for changes that other clients make to the tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Drift {
    /// Do not check for drift.
    Off,
    /// Report drift.
    #[default]
    Report,
    /// Revert drift, at most three times an hour per znode.
    Heal,
}

/// The role of a replica in the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The replica deploys, heals and runs actions.
    Leader,
    /// The replica plans and reports, but writes nothing to the tree.
    Standby,
}

/// The pauses that operators have set, and their end times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Holds {
    /// Whether host deploys are paused. Any write to the tree would end that pause, so only an operator may write.
    pub hosts: bool,
    /// The end of the pause of automatic syncs.
    pub syncing: Option<Moment>,
    /// The end of the pause of all self-healing.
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
