//! The lookup of how the files manage a znode: as part of a tree file, of a mount, or as a mount's ancestor.

use std::collections::BTreeMap;

use treekeeper_model::{DesiredTree, NodeId, RootScope};

use super::{Differ, Trim};
use crate::reach::ManagedAs;

/// The mount points of a desired tree.
pub(super) struct Mounts {
    /// Whether each mount trims, keyed by its node.
    trims: BTreeMap<NodeId, bool>,
    /// Whether any mount is a managed root of its own, below a top-level znode.
    is_any_apart: bool,
}

impl Mounts {
    /// Finds the mounts of a tree.
    pub fn of(desired: &DesiredTree) -> Mounts {
        let mounted = desired.mounted.iter();
        let trims = mounted.filter_map(|mounted| Some((desired.tree.find(&mounted.at)?, mounted.trims)));
        Mounts {
            trims: trims.collect(),
            is_any_apart: !desired.mounted.is_empty() && desired.roots.keys().any(|root| root.contains('/')),
        }
    }

    /// Returns whether the descendants of such a znode are compared separately, since they may belong to another root.
    pub(crate) fn are_apart(&self, reach: ManagedAs) -> bool {
        self.is_any_apart
            && matches!(
                reach,
                ManagedAs::MountAncestor | ManagedAs::Files(RootScope::Keep | RootScope::Add)
            )
    }
}

impl Differ<'_> {
    /// Returns how the files manage a node; `above` is the result for its parent, `None` for the base.
    pub(super) fn reach(&self, desired: NodeId, above: Option<ManagedAs>) -> ManagedAs {
        if !self.mounts.trims.is_empty()
            && let Some(trims) = self.mounts.trims.get(&desired)
        {
            return ManagedAs::Bytes { trims: *trims };
        }
        above.unwrap_or_else(|| match self.options.trim {
            Trim::Never => ManagedAs::Files(RootScope::Keep),
            Trim::ByRoot => {
                let scope = self.desired.roots.get(self.desired.tree.name(desired));
                scope.map_or(ManagedAs::MountAncestor, |scope| ManagedAs::Files(*scope))
            }
        })
    }
}
