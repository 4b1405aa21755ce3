//! The result of a server check.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::counted;
use treekeeper_sync::operation::{CheckOutcome, Denial, Refusal};
use treekeeper_sync::remedies::{Command, sentence};

use crate::line::Line;

/// The result of a server check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ServerCheck {
    /// Whether the server would accept the plan.
    pub accepted: bool,
    /// The number of transactions that were checked.
    pub transactions: usize,
    /// The number of operations in those transactions.
    pub operations: usize,
    /// The number of changes for which only the ACLs were read.
    pub unasked: usize,
    /// The operation that the server would refuse.
    pub refusal: Option<CheckRefusal>,
}

/// An operation that the server would refuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct CheckRefusal {
    /// `creating`, `setting`, `deleting` or `checking`.
    pub action: &'static str,
    pub path: String,
    /// The cause, as one word.
    pub cause: &'static str,
    /// All known ACL denials, if ACLs are the cause.
    pub denied: Vec<Denial>,
    pub message: String,
}

impl ServerCheck {
    /// Returns the report of an outcome.
    pub fn of(found: &CheckOutcome) -> ServerCheck {
        let refusal = |refusal: &Refusal| CheckRefusal {
            action: refusal.action,
            path: refusal.path.as_str().to_owned(),
            cause: refusal.cause.code(),
            denied: refusal.denied.clone(),
            message: refusal.message(),
        };
        ServerCheck {
            accepted: found.refusal.is_none(),
            transactions: found.transactions,
            operations: found.operations,
            unasked: found.unasked,
            refusal: found.refusal.as_ref().map(refusal),
        }
    }
}

/// Returns `The server would accept it: 1 transaction, 12 operations.`
pub(crate) fn accepted(found: &CheckOutcome) -> String {
    if found.transactions == 0 {
        return "Nothing to check on the server: a sync would write nothing.".to_owned();
    }
    let summary = format!(
        "The server would accept the plan: {}, {}",
        counted(found.transactions, "transaction"),
        counted(found.operations, "operation")
    );
    match found.unasked {
        0 => format!("{summary}."),
        1 => format!(
            "{summary}; only the ACLs were checked for 1 more change, which depends on an earlier \
             transaction."
        ),
        more => {
            format!(
                "{summary}; only the ACLs were checked for {more} more changes, which depend on earlier \
                 transactions."
            )
        }
    }
}

/// Returns the error about the operation that the server would refuse, with hints.
pub fn refused(refusal: &Refusal, command: Command) -> Vec<Line> {
    vec![
        Line::failed(Refusal::CODE, refusal.message()),
        Line::Hint(sentence(&refusal.remedy(), command)),
    ]
}
