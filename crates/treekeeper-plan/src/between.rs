//! The plan between the trees of two commits, independent of the live tree.

use std::sync::Arc;

use treekeeper_model::{DataVersion, DesiredNode, DesiredTree, LiveNode, SecretPaths, Tree};

use super::{Change, DiffOptions, Plan, diff};

/// Returns the plan for a live tree that equals `before`, or for an empty tree if `before` is `None`.
///
/// The data of the znodes in `secret`, and of the encrypted znodes of both trees, are concealed.
pub fn between(before: Option<DesiredTree>, after: &DesiredTree, mut secret: SecretPaths) -> Plan {
    secret.add(before.iter().chain([after]).flat_map(|tree| &*tree.encrypted));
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
    for change in &plan.changes {
        if let Change::Delete { path, .. } = change
            && !secret.has(path)
            && let Some(id) = tree.find(path)
        {
            plan.deleted_data
                .insert(path.clone(), tree.content(id).data.clone());
        }
    }
    plan.secret = secret;
    Arc::unwrap_or_clone(Arc::new(plan).concealed())
}
