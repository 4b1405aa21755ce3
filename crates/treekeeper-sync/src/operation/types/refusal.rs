//! The result of a server-side dry run of a plan.

use treekeeper_model::code::Code;
use treekeeper_model::remedy::Remedy;
use treekeeper_model::{ZnodePath, printable};

use super::denial;
use crate::operation::{Denial, OpFault};

/// The result of a server-side dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckOutcome {
    /// The number of transactions that the server checked.
    pub transactions: usize,
    /// The number of operations in them.
    pub operations: usize,
    /// The number of changes that depend on earlier batches: only their ACLs were read.
    pub unasked: usize,
    /// The reason why the server would not accept the plan.
    pub refusal: Option<Refusal>,
}

/// An operation that the server would refuse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The action: `creating`, `setting`, `deleting` or `checking`.
    pub action: &'static str,
    /// The znode; `/` if the request was refused as a whole.
    pub path: ZnodePath,
    pub cause: OpFault,
    /// All known denials, if an ACL is the cause.
    pub denied: Vec<Denial>,
}

impl Refusal {
    /// The code for `explain`.
    pub const CODE: Code = Code::NOT_ACCEPTED;

    /// Returns the refused operation and the reason, without a full stop.
    pub fn message(&self) -> String {
        let path = printable(self.path.as_str());
        let Refusal { action, cause, .. } = self;
        if !self.denied.is_empty() {
            return format!(
                "the server would refuse the plan: ZooKeeper denies {}",
                denial::list(&self.denied)
            );
        }
        format!("the server would refuse the plan: {action} {path}: {cause}")
    }

    /// Returns the next step.
    pub fn remedy(&self) -> Remedy {
        self.cause.remedy()
    }
}
