//! The result of an action.

use serde::Serialize;
use serde_json::Value;
use treekeeper_model::Problem;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_sync::action::Overrides;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::Command;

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

    fn is_idle(&self) -> bool {
        self.receipt().is_some_and(|receipt| {
            receipt.writes.transactions == 0
                && matches!(
                    receipt.outcome,
                    Outcome::InSync | Outcome::Invalid(_) | Outcome::Failed(_)
                )
        })
    }
}

/// When a command is recorded in the audit log. Routine syncs from cron would push everything else out of it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Audit {
    Always,
    /// An operation that neither reached a gate nor wrote anything has overridden nothing.
    UnlessIdle,
    /// An option for drift may have overridden a conflict.
    IfZnodesChanged,
    Never,
}

impl Audit {
    pub(super) fn of_sync(overrides: &Overrides, reason: Option<&str>) -> Audit {
        if overrides.lifts_a_check() || reason.is_some() {
            Audit::UnlessIdle
        } else if overrides.overrides_anything() {
            Audit::IfZnodesChanged
        } else {
            Audit::Never
        }
    }

    pub(super) fn covers(self, result: &ActionResult) -> bool {
        match self {
            Audit::Always => true,
            Audit::UnlessIdle => !result.is_idle(),
            Audit::IfZnodesChanged => result.receipt().is_some_and(|receipt| {
                receipt.writes.transactions > 0 && receipt.plan.as_ref().is_some_and(|plan| !plan.is_empty())
            }),
            Audit::Never => false,
        }
    }
}
