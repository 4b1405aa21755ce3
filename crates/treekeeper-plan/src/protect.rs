//! Detection of protected znodes that a plan deletes.
//!
//! A glob forbids a deletion and never skips it: a plan that deletes a protected znode is refused entirely, so that the
//! live tree is never mistaken for the commit's.

use treekeeper_model::ZnodePath;
use treekeeper_model::protect::Protection;

use super::{Change, Plan};

/// A protected znode that the plan deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protected {
    pub path: ZnodePath,
    /// The first glob that protects the znode.
    pub by: Protection,
}

/// Returns the protected znodes that `plan` deletes, in the order of paths.
pub fn protected(plan: &Plan, protections: &[Protection]) -> Vec<Protected> {
    if protections.is_empty() {
        return Vec::new();
    }
    let (_, _, deletes) = plan.parts();
    deletes
        .iter()
        .rev()
        .map(Change::path)
        .filter_map(|path| {
            let by = protections
                .iter()
                .find(|protection| protection.glob.matches(path))?;
            Some(Protected {
                path: path.clone(),
                by: by.clone(),
            })
        })
        .collect()
}
