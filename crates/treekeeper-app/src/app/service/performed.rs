//! The result of an action.

use serde::Serialize;
use serde_json::Value;
use treekeeper_core::operation::{Outcome, Receipt};
use treekeeper_core::report::Command;
use treekeeper_core::report::conclusion::Conclusion;

use crate::app::problem::Problem;

/// The result of an action that has run.
pub struct ActionResult {
    pub conclusion: Conclusion,
    /// The error of a failed or refused action that ran no operation.
    pub problem: Option<Problem>,
    pub detail: Detail,
}

/// The machine-readable result of an action.
pub enum Detail {
    /// The receipt of the action's operation, and the command whose wording reports it.
    Operation(Box<Receipt>, Command),
    Reply(Value),
}

impl ActionResult {
    pub(super) fn of(conclusion: Conclusion, reply: &impl Serialize) -> ActionResult {
        let reply = serde_json::to_value(reply).unwrap_or_else(|_| unreachable!("it is plain JSON"));
        ActionResult {
            conclusion,
            problem: None,
            detail: Detail::Reply(reply),
        }
    }

    /// Returns the receipt of its operation, if it had one.
    pub fn receipt(&self) -> Option<&Receipt> {
        match &self.detail {
            Detail::Operation(receipt, _) => Some(receipt),
            Detail::Reply(_) => None,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.receipt().is_some_and(|receipt| {
            receipt.transactions == 0
                && matches!(
                    receipt.outcome,
                    Outcome::InSync | Outcome::Invalid(_) | Outcome::Failed(_)
                )
        })
    }
}
