//! Reads the znodes in which Solr keeps its collections and live nodes.

use treekeeper_core::exchange::ReadMethod;
use treekeeper_core::model::{LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_core::operation::Scope;

use crate::zk::{ExpectedChildren, Session, ZkError, child_names, observe_more};

/// Reads the live nodes and the collections below these znodes, with each collection's `state.json`.
///
/// A znode that may not be read is marked as unread in the tree.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn read_collections(session: &Session, roots: &[ZnodePath]) -> Result<LiveTree, ZkError> {
    let mut nodes = Vec::new();
    for parent in roots
        .iter()
        .flat_map(|root| ["collections", "live_nodes"].map(|name| root.join(name)))
    {
        let names = match child_names(session, &parent).await {
            Err(ZkError::NoNode(_)) => continue,
            // Reading the znode itself is denied in the same way, which leaves it unread.
            Err(ZkError::Denied { .. }) => Vec::new(),
            listed => listed?,
        };
        nodes.push(parent.clone());
        for child in names.iter().map(|name| parent.join(name)) {
            let state = (parent.name() == "collections").then(|| child.join("state.json"));
            nodes.extend([child].into_iter().chain(state));
        }
    }
    // A `state.json` can have a megabyte, so they are not read in batches.
    let (tree, scope) = (Tree::new(LiveNode::unread()), Scope::new(Vec::new(), nodes));
    observe_more(
        session,
        tree,
        &scope,
        ReadMethod::Single,
        &ExpectedChildren::default(),
    )
    .await
}
