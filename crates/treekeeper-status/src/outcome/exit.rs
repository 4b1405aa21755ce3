//! The exit codes of all commands, and their mapping from outcomes.

use treekeeper_convergence::monitor::Level;
use treekeeper_model::code::Code;
use treekeeper_model::problem::Kind;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::intervention::{Ending, Refusal};
use treekeeper_sync::operation::{FollowUpEnd, Outcome, Receipt};

/// The exit codes, one table for all commands (docs/reference/exit-codes.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::FromRepr)]
#[repr(u8)]
pub enum Exit {
    /// Done, or in sync.
    Done = 0,
    Error = 1,
    /// There are differences, and the command was asked to signal them.
    Differences = 2,
    /// Refused by policy.
    Refused = 3,
    NotConverged = 4,
    /// ALL STOP.
    Stopped = 5,
    LockHeld = 6,
    /// A saved plan is stale.
    Stale = 7,
    /// The outcome is unknown.
    Unknown = 8,
    /// A deployment was refused by its application, or was waited for and has failed.
    Unhealthy = 9,
    /// A pause holds a sync that names no commit.
    Paused = 10,
    Usage = 64,
    /// Terminated by SIGINT, as shells report it.
    Interrupted = 130,
    /// Terminated by SIGTERM.
    Terminated = 143,
}

impl Exit {
    /// Returns the exit code with this number; any other number is an error.
    pub fn from_number(number: u8) -> Exit {
        match Exit::from_repr(number) {
            // A signal ends only the process that receives it.
            Some(Exit::Interrupted | Exit::Terminated) | None => Exit::Error,
            Some(exit) => exit,
        }
    }

    /// Returns the exit code of an operation.
    pub fn of(outcome: &Outcome) -> Exit {
        match outcome {
            Outcome::InSync | Outcome::Planned | Outcome::Applied => Exit::Done,
            Outcome::Refused(found) => Exit::of_refusal(found),
            Outcome::Stale(_) => Exit::Stale,
            Outcome::LockHeld(_) => Exit::LockHeld,
            Outcome::Invalid(_) | Outcome::Failed(_) => Exit::Error,
            Outcome::Unknown(_) => Exit::Unknown,
        }
    }

    /// Returns the exit code of an operation with the steps after it.
    pub fn of_receipt(receipt: &Receipt) -> Exit {
        follow_up_failure(receipt).map_or_else(|| Exit::of(&receipt.outcome), |(exit, ..)| exit)
    }

    /// Returns the exit code of an intervention.
    pub fn of_intervention(ending: &Ending) -> Exit {
        match ending {
            Ending::Stopped { .. }
            | Ending::Resumed { .. }
            | Ending::Held { .. }
            | Ending::Paused
            | Ending::Repinned
            | Ending::Unpinned { .. } => Exit::Done,
            Ending::Refused(Refusal::Stopped | Refusal::NotOnlyPaused) => Exit::Stopped,
            Ending::Refused(Refusal::OtherHold) => Exit::Stale,
            Ending::Refused(_) | Ending::Failed(_) => Exit::Error,
            Ending::Unknown(_) => Exit::Unknown,
        }
    }

    /// Returns the exit code of `monitor`, which is that of a Nagios plugin.
    pub fn of_level(level: Level) -> Exit {
        Exit::from_number(level as u8)
    }

    /// Returns the exit code of a refusal: the first of 5, 10, 4, 3 that applies.
    pub fn of_refusal(found: &[Blocker]) -> Exit {
        let any = |is: fn(&Blocker) -> bool| found.iter().any(is);
        if any(|blocker| matches!(blocker, Blocker::Stopped { .. })) {
            Exit::Stopped
        } else if any(|blocker| blocker.code() == Code::PAUSED) {
            Exit::Paused
        } else if any(Blocker::is_of_hosts) {
            Exit::NotConverged
        } else {
            Exit::Refused
        }
    }
}

/// Returns the exit code, the code and the reason of an operation that succeeded but whose steps did not.
pub fn follow_up_failure(receipt: &Receipt) -> Option<(Exit, Code, &str)> {
    match &receipt.follow_up.end {
        _ if !receipt.outcome.is_success() => None,
        FollowUpEnd::Done => None,
        FollowUpEnd::Refused(why) => Some((Exit::Unhealthy, Code::DEPLOYMENT_FAILED, why)),
        FollowUpEnd::Owed(why) => Some((Exit::Unknown, Code::RELOAD_OWED, why)),
    }
}

impl From<Kind> for Exit {
    fn from(kind: Kind) -> Exit {
        match kind {
            Kind::Error | Kind::Absent | Kind::Denied => Exit::Error,
            Kind::Usage => Exit::Usage,
            Kind::Refused => Exit::Refused,
            Kind::Stopped => Exit::Stopped,
            Kind::Busy => Exit::LockHeld,
            Kind::Unknown => Exit::Unknown,
        }
    }
}
