//! Detection of nested clusters, which a treekeeper or the original manages in a chroot below our managed roots.
//!
//! A nested cluster's version, state and locks are ordinary znodes to us, and a sync that trims would delete them.

use std::collections::BTreeMap;

use serde::Deserialize;
use treekeeper_model::cluster::{HOSTS_PATH, STATE_PATH};
use treekeeper_model::{LiveTree, NodeData, NodeId, ZnodePath, decode};

use super::{Change, Plan};

/// Siblings that identify a `hosts` znode as the one that hosts follow, rather than an unrelated znode of that name.
const COMPANIONS: [&str; 3] = ["treekeeper", "ZktoolsLocks", "hosts-lock"];

/// A nested cluster whose own znodes a plan changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NestedCluster {
    /// The root of the cluster's tree: the chroot of its syncs.
    pub root: ZnodePath,
    /// The last writer of the cluster's state, if recorded.
    pub by: Option<String>,
}

/// Returns the znodes that show whether `path` is the `/hosts` of a nested cluster; none if the path rules that out.
pub fn nested_cluster_markers(path: &ZnodePath) -> Vec<ZnodePath> {
    let root = path.as_str().strip_suffix(HOSTS_PATH);
    let root = root.and_then(|root| ZnodePath::parse(root).ok());
    let beside = |root: &ZnodePath| {
        let state = STATE_PATH.trim_start_matches('/').split('/');
        let state = state.fold(root.clone(), |path, name| path.join(name));
        let companions = COMPANIONS.iter().map(|name| root.join(name));
        companions.chain([state]).collect()
    };
    root.as_ref().map(beside).unwrap_or_default()
}

/// Returns the clusters whose version or state `plan` changes or deletes, in the order of their paths.
pub fn nested(plan: &Plan, live: &LiveTree) -> Vec<NestedCluster> {
    let (_, sets, deletes) = plan.parts();
    let roots = sets.iter().chain(deletes).filter_map(|change| root(change, live));
    let found: BTreeMap<String, NestedCluster> = roots
        .map(|root| {
            let by = by(live, &root);
            (root.as_str().to_owned(), NestedCluster { root, by })
        })
        .collect();
    found.into_values().collect()
}

/// Returns the root of a nested cluster if the change is to that cluster's `/hosts` or state.
fn root(change: &Change, live: &LiveTree) -> Option<ZnodePath> {
    let path = change.path();
    let begins = |own: &str| {
        let root = path.as_str().strip_suffix(own).filter(|root| !root.is_empty())?;
        ZnodePath::parse(root).ok()
    };
    if let Some(root) = begins(STATE_PATH) {
        return Some(root);
    }
    let root = begins(HOSTS_PATH)?;
    let id = live.find(&root)?;
    let has_companion = COMPANIONS.iter().any(|name| live.child(id, name).is_some());
    (has_companion && has_version(live, live.child(id, path.name())?)).then_some(root)
}

fn has_version(live: &LiveTree, id: NodeId) -> bool {
    match decode(&live.content(id).data) {
        NodeData::Properties(properties) => properties.get("version").is_some(),
        NodeData::Raw(_) => false,
    }
}

fn by(live: &LiveTree, root: &ZnodePath) -> Option<String> {
    #[derive(Deserialize)]
    struct Written {
        by: String,
    }
    let state = ZnodePath::parse(&format!("{}{STATE_PATH}", root.as_str())).ok()?;
    let data = &live.content(live.find(&state)?).data;
    let written: Written = serde_json::from_slice(data).ok()?;
    Some(written.by)
}
