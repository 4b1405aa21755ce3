//! The meaning of an operation's outcome: its word, its reasons and its exit code. The status and the reports share it.

pub mod blockers;
pub mod exit;
pub mod reasons;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The outcome of a command, as one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OutcomeWord {
    /// The command has read or printed the requested information.
    Ok,
    /// Files are not as they should be, and were only checked.
    Differs,
    /// The version was equal; the tree was not compared.
    SameVersion,
    Planned,
    Applied,
    /// A policy refused the operation.
    Refused,
    /// The state that a saved plan is based on has changed.
    Stale,
    /// Someone else holds the lock.
    LockHeld,
    /// The tree files are invalid.
    Invalid,
    Failed,
    /// It is unknown whether the plan was applied.
    Unknown,
    /// The command line is invalid.
    Usage,
}
