//! The schedule of a daemon: its automatic work, its role, and the holds that suspend that work.

use std::time::Duration;

use super::pace::Moment;

/// The automatic work of the daemon, and its intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// Whether new commits are deployed or only planned.
    pub syncing: Syncing,
    /// Whether the tree is compared with the deployed commit.
    pub drift: Drift,
    /// How often git is asked, give or take a tenth.
    pub poll: Duration,
    /// How often the tree is compared, give or take a tenth.
    pub rescan: Duration,
    /// How long git may be silent before nothing is healed any more: somebody may have meant the change.
    pub stale_max: Duration,
}

impl Default for Schedule {
    fn default() -> Schedule {
        Schedule {
            syncing: Syncing::Auto,
            drift: Drift::Report,
            poll: Duration::from_secs(60),
            rescan: Duration::from_secs(900),
            stale_max: Duration::from_secs(900),
        }
    }
}

/// What happens to a new commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Syncing {
    /// It is deployed.
    #[default]
    Auto,
    /// It is planned; a person deploys it.
    Manual,
}

/// What happens to changes that others make to the tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Drift {
    /// Drift is not detected.
    Off,
    /// They are reported.
    #[default]
    Report,
    /// They are reverted.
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
