//! Reads the znodes in which Solr keeps its collections, live nodes and configsets.

use std::collections::BTreeSet;

use treekeeper_model::{LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_sync::exchange::ReadMethod;
use treekeeper_sync::operation::Scope;
use treekeeper_sync::solr::layout::CONFIG_FILE;
use treekeeper_sync::solr::{Reads, SolrCloud, Znodes};

use crate::zk::{ExpectedChildren, Session, ZkError, child_names, has_lost_children, observe_more};

/// Reads the live nodes and the collections below these znodes, with each collection's `state.json` and its
/// children.
///
/// A znode that may not be read is marked as unread in the tree.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn read_collections(session: &Session, roots: &[ZnodePath]) -> Result<LiveTree, ZkError> {
    let mut nodes = Vec::new();
    let mut states = Vec::new();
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
            if parent.name() == "collections" {
                states.push(child.join("state.json"));
            }
            nodes.push(child);
        }
    }

    // A `state.json` can have a megabyte, so they are not read in batches.
    let mut tree = Tree::new(LiveNode::unread());
    for scope in [Scope::new(Vec::new(), nodes), Scope::new(states, Vec::new())] {
        tree = observe_more(
            session,
            tree,
            &scope,
            ReadMethod::Single,
            &ExpectedChildren::default(),
        )
        .await?;
    }
    Ok(tree)
}

/// Reads the live nodes and the state of one collection.
pub(super) async fn read_collection(
    session: &Session,
    root: &ZnodePath,
    name: &str,
) -> Result<LiveTree, ZkError> {
    let collection = root.join("collections").join(name);
    let scope = Scope::new(
        vec![root.join("live_nodes"), collection.join("state.json")],
        vec![collection],
    );
    observe_more(
        session,
        Tree::new(LiveNode::unread()),
        &scope,
        ReadMethod::Single,
        &ExpectedChildren::default(),
    )
    .await
}

/// Reads the znodes that the check of a plan needs.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn read_for_plan(
    session: &Session,
    reads: Reads,
    expected: &ExpectedChildren,
) -> Result<Znodes, ZkError> {
    let Reads {
        roots,
        mut configsets,
        parents,
    } = reads;

    // Keep only the configsets with a `solrconfig.xml` or a collection: other applications also use the name `configs`.
    let scope = Scope::new(
        Vec::new(),
        configsets.iter().map(|path| path.join(CONFIG_FILE)).collect(),
    );
    let found = observe_more(
        session,
        Tree::new(LiveNode::unread()),
        &scope,
        ReadMethod::Batched,
        expected,
    )
    .await?;
    let collections = read_collections(session, &Vec::from_iter(roots.clone())).await?;
    let clouds: Vec<_> = roots
        .iter()
        .map(|root| SolrCloud::of(root, &collections))
        .collect();
    configsets.retain(|path| {
        found.find(&path.join(CONFIG_FILE)).is_some()
            || clouds.iter().any(|cloud| cloud.users(path).next().is_some())
    });

    let scope = Scope::new(configsets, Vec::new());
    let tree = observe_more(session, collections, &scope, ReadMethod::Batched, expected).await?;

    // Where a child was ever deleted, a znode that the plan creates may have existed before.
    let mut with_deletions = BTreeSet::new();
    for parent in parents {
        if has_lost_children(session, &parent).await? {
            with_deletions.insert(parent);
        }
    }
    Ok(Znodes { tree, with_deletions })
}
