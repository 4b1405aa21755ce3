//! Reads the znodes in which Solr keeps its collections, live nodes and configsets.

use std::collections::BTreeSet;

use futures_util::future::{join, try_join3};
use treekeeper_model::{LiveNode, LiveTree, Tree, ZnodePath};
use treekeeper_session::{ExpectedChildren, Session, ZkError, child_names, has_lost_children, observe_more};
use treekeeper_solr::layout::CONFIG_FILE;
use treekeeper_solr::{Reads, SolrCloud, Znodes};
use treekeeper_sync::exchange::ReadMethod;
use treekeeper_sync::operation::Scope;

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
    let mut lists = Vec::new();
    for root in roots {
        let [collections, live_nodes] = ["collections", "live_nodes"].map(|name| root.join(name));
        let listed = join(
            child_names(session, &collections),
            child_names(session, &live_nodes),
        )
        .await;
        lists.extend([(collections, listed.0), (live_nodes, listed.1)]);
    }
    for (parent, listed) in lists {
        let names = match listed {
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
    read_singly(session, &Scope::new(states, nodes)).await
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
    read_singly(session, &scope).await
}

/// Reads a scope with one request for each znode.
async fn read_singly(session: &Session, scope: &Scope) -> Result<LiveTree, ZkError> {
    let tree = Tree::new(LiveNode::unread());
    let expected = ExpectedChildren::default();
    observe_more(session, tree, scope, ReadMethod::Single, &expected).await
}

/// Reads the znodes that the check of a plan needs. A configset within `uncached`, the scope and tree that the plan
/// has just read from the servers, is not read again.
///
/// # Errors
/// A lost session, the request deadline.
pub(crate) async fn read_for_plan(
    session: &Session,
    reads: Reads,
    uncached: Option<&(Scope, LiveTree)>,
    expected: &ExpectedChildren,
) -> Result<Znodes, ZkError> {
    let Reads {
        roots,
        mut configsets,
        parents,
    } = reads;

    let is_known = |path: &ZnodePath| {
        uncached.is_some_and(|(scope, _)| scope.subtrees.iter().any(|it| path.is_within(it)))
    };
    let known: Vec<ZnodePath> = configsets.extract_if(.., |path| is_known(path)).collect();

    let config_files = configsets.iter().map(|path| path.join(CONFIG_FILE));
    let scope = Scope::new(Vec::new(), config_files.collect());
    let roots = Vec::from_iter(roots);
    let (found, mut tree, with_deletions) = try_join3(
        observe_more(
            session,
            Tree::new(LiveNode::unread()),
            &scope,
            ReadMethod::Batched,
            expected,
        ),
        read_collections(session, &roots),
        with_deleted_children(session, parents),
    )
    .await?;

    // Keep only the configsets with a `solrconfig.xml` or a collection: other applications also use the name `configs`.
    let clouds: Vec<_> = roots.iter().map(|root| SolrCloud::of(root, &tree)).collect();
    let is_solrs = |path: &ZnodePath, files: &LiveTree| {
        files.find(&path.join(CONFIG_FILE)).is_some()
            || clouds.iter().any(|cloud| cloud.users(path).next().is_some())
    };
    configsets.retain(|path| is_solrs(path, &found));
    tree = observe_more(
        session,
        tree,
        &Scope::new(configsets, Vec::new()),
        ReadMethod::Batched,
        expected,
    )
    .await?;
    if let Some((_, live)) = uncached {
        for path in known.iter().filter(|path| is_solrs(path, live)) {
            copy_subtree(live, path, &mut tree);
        }
    }
    Ok(Znodes { tree, with_deletions })
}

/// Returns the znodes of which a child was ever deleted: a znode that the plan creates there may have existed before.
async fn with_deleted_children(
    session: &Session,
    parents: BTreeSet<ZnodePath>,
) -> Result<BTreeSet<ZnodePath>, ZkError> {
    let mut found = BTreeSet::new();
    for parent in parents {
        if has_lost_children(session, &parent).await? {
            found.insert(parent);
        }
    }
    Ok(found)
}

fn copy_subtree(from: &LiveTree, path: &ZnodePath, to: &mut LiveTree) {
    let (Some(top), Some(above)) = (from.find(path), path.parent()) else {
        return;
    };
    let mut parent = to.root();
    for name in above.names() {
        parent = to.child_or(parent, name, LiveNode::unread());
    }
    to.graft(parent, from, top);
}
