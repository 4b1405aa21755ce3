//! The events that a daemon logs.

use crate::model::Revision;
use crate::operation::{Event, Receipt};
use crate::promotion::{Verdict, Wait};
use crate::reconciler::Role;
use crate::report::audit::AuditEntry;
use crate::report::drift::Drift;
use crate::report::problem::Problem;

/// An event for the log.
#[derive(Debug)]
pub enum Notice {
    /// A line of a running operation.
    Log(Event),
    /// A look at the newest commit has ended.
    Looked(Box<Receipt>),
    /// The tree was compared with the deployed commit, and the result is another one than before.
    Compared(Drift),
    /// Changes of others were reverted, or not.
    Healed(Box<Receipt>),
    /// A watched deployment has passed, failed or been rolled back.
    Judged(Box<Verdict>),
    /// The cluster's stage holds back its next commit, for another reason than before.
    Withheld(Revision, Wait),
    /// This replica has rolled back a failed deployment.
    RolledBack(Box<Receipt>),
    /// This replica has run steps that an earlier operation left owed.
    Retried(Box<Receipt>),
    /// Znodes that others change back after every heal: they are left to a person.
    Contested(Vec<String>),
    /// This replica has another role than before.
    Elected(Role),
    /// The leader begins an action, or has ended it.
    Action(Box<AuditEntry>),
    /// The cluster can't be reached, or not be read.
    Away(Problem),
}
