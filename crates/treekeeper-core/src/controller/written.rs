//! The znodes that a deployment wrote, which the watch compares with the live tree.

use std::collections::BTreeSet;

use crate::model::{DesiredTree, Revision, SecretPaths, ZnodePath};
use crate::plan::{Change, Plan, between};

/// The znodes that the deployment of a commit wrote.
#[derive(Debug)]
pub struct Written {
    pub commit: Revision,
    paths: BTreeSet<ZnodePath>,
}

impl Written {
    /// Returns the znodes in which the tree of a commit differs from an earlier one; without that, all of its znodes.
    pub fn between(commit: Revision, before: Option<DesiredTree>, after: &DesiredTree) -> Written {
        let plan = between(before, after, SecretPaths::default());
        let paths = plan.changes.iter().map(Change::path).cloned().collect();
        Written { commit, paths }
    }

    /// Returns the smallest subtree that has all of them; `None` if there are none.
    pub(super) fn subtree(&self) -> Option<ZnodePath> {
        let mut common = self.paths.first()?.clone();
        while !self.paths.iter().all(|path| path.is_within(&common)) {
            common = common.parent()?;
        }
        Some(common)
    }

    /// Returns those of them that the plan of the same commit would change.
    pub(super) fn differing(&self, drift: &Plan) -> Vec<String> {
        let paths = drift
            .changes
            .iter()
            .map(Change::path)
            .filter(|path| self.paths.contains(path));
        paths.map(|path| path.as_str().to_owned()).collect()
    }
}
