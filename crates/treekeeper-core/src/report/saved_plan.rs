//! The error about a file that is not an applicable plan.

use crate::plan::saved::SavedFault;

/// Returns why the file is not a plan that can be applied.
pub fn fault(fault: &SavedFault) -> String {
    match fault {
        SavedFault::NotAPlan(why) => format!("it is not a plan written by `treekeeper plan --out` ({why})"),
        SavedFault::Schema { .. } | SavedFault::Digest => fault.to_string(),
    }
}
