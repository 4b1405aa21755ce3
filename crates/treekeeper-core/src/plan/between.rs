//! What one commit changes in the tree of another, whatever is live.

use super::{DiffOptions, Plan, diff};
use crate::model::{DataVersion, DesiredNode, DesiredTree, LiveNode, Tree};

/// Returns the plan for a live tree that is exactly as `before` has it; with `None`, for an empty one.
pub fn between(before: Option<DesiredTree>, after: &DesiredTree) -> Plan {
    let live = |node: DesiredNode| LiveNode {
        data: node.data,
        version: DataVersion(0),
        ..LiveNode::unread()
    };
    let (tree, deployed_roots) = match before {
        Some(before) => (before.tree.map(live), before.roots.keys().cloned().collect()),
        None => (Tree::new(LiveNode::unread()), Default::default()),
    };
    let options = DiffOptions {
        deployed_roots,
        ..DiffOptions::default()
    };
    let mut plan = diff(after, &tree, &options);
    plan.note_neighbors(&tree, Some(after));
    plan
}
