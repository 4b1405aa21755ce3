//! The snapshot of a cluster that has deployed a commit, and that no other client has written to.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::cluster::{ClusterReading, ClusterState, HostsNode, StateReading};
use treekeeper_model::protect::Glob;
use treekeeper_model::{DataVersion, DesiredTree, LiveNode, LiveTree, Revision, RootScope, Tree, Zxid};

use super::{Redaction, Snapshot};

impl Snapshot {
    /// Returns the snapshot of a cluster that was never synced.
    pub fn empty() -> Snapshot {
        Snapshot::in_memory(ClusterReading::never_synced(), Tree::new(written()))
    }

    /// Returns the snapshot after the sync of a commit. `state` has the repository and the settings of that sync.
    pub fn of_commit(
        commit: &Revision,
        desired: &DesiredTree,
        protect: &[Glob],
        mut state: ClusterState,
    ) -> Snapshot {
        let roots = desired
            .roots
            .iter()
            .filter(|(_, scope)| **scope == RootScope::Trim);
        state.roots = roots.map(|(root, _)| root.to_string()).collect();
        state.commit = Some(commit.clone());
        state.generation = 1;
        state.protected = Vec::from_iter(protect.iter().map(|glob| glob.as_str().to_owned()));
        state.decrypted.add(&*desired.encrypted);

        let version = serde_json::json!({ "version": commit }).to_string();
        let cluster = ClusterReading {
            hosts_node: Some(HostsNode::new(version.as_bytes(), DataVersion(0))),
            state: StateReading::new(&state.to_bytes(), DataVersion(0), Zxid(1))
                .with_roots(Some((&state.roots_bytes(), DataVersion(0)))),
            ..ClusterReading::never_synced()
        };
        Snapshot::in_memory(cluster, live_tree(desired))
    }

    fn in_memory(cluster: ClusterReading, live: LiveTree) -> Snapshot {
        Snapshot {
            taken: String::new(),
            by: String::new(),
            redaction: Redaction::none(),
            cluster,
            others: BTreeSet::new(),
            live,
        }
    }
}

/// Returns the znodes that the first sync of a tree creates.
fn live_tree(DesiredTree { tree, ownership, .. }: &DesiredTree) -> LiveTree {
    let mut live = Tree::new(written());
    let mut places = BTreeMap::from([(tree.root(), live.root())]);
    for id in tree.walk().filter(|id| *id != tree.root()) {
        if let Some(&parent) = places.get(&tree.parent(id))
            && !ownership.ignores(&tree.path(id))
        {
            let node = LiveNode {
                data: tree.content(id).data.clone(),
                ..written()
            };
            places.insert(id, live.add(parent, tree.name(id), node));
        }
    }
    live
}

fn written() -> LiveNode {
    LiveNode {
        version: DataVersion(0),
        ..LiveNode::unread()
    }
}
