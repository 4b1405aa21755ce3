//! The events that a daemon logs.

use treekeeper_model::{Problem, Revision};
use treekeeper_promotion::{Verdict, Wait};
use treekeeper_reconciler::Role;
use treekeeper_report::audit::AuditEntry;
use treekeeper_status::drift::Drift;
use treekeeper_sync::operation::{Event, Receipt};

/// An event for the log.
#[derive(Debug)]
pub enum Notice {
    /// A log line of a running operation.
    Log(Event),
    /// A poll of the newest commit has finished.
    Polled(Box<Receipt>),
    /// A comparison with the deployed commit had a different result than the previous one.
    Compared(Drift),
    /// An attempt to revert drift has finished.
    Healed(Box<Receipt>),
    /// A watched deployment has passed, failed or been rolled back.
    Judged(Box<Verdict>),
    /// The cluster's stage holds back its next commit, for a new reason.
    Withheld(Revision, Wait),
    /// This replica has rolled back a failed deployment.
    RolledBack(Box<Receipt>),
    /// This replica has run steps that an earlier operation left owed.
    Retried(Box<Receipt>),
    /// Self-healing skips these znodes, because they drift again after every heal.
    Contested(Vec<String>),
    /// The configuration lacks a safeguard of the cluster, as this sentence says.
    Unguarded(String),
    /// The role of this replica has changed.
    Elected(Role),
    /// The leader has started or finished an action.
    Action(Box<AuditEntry>),
    /// The cluster is unreachable or unreadable.
    Unreachable(Problem),
}
