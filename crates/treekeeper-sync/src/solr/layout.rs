//! Solr's znodes as `init` adopts them: which are configuration, and which Solr writes itself.

use crate::model::{LiveTree, NodeData, NodeId, ZnodePath, decode};

/// The top-level znodes of a Solr that are configuration, separated by spaces.
pub const CONFIGURATION: &str = "configs security.json solr.xml";

/// The top-level znodes of a Solr that are runtime state, separated by spaces.
pub const STATE: &str = "aliases.json autoscaling autoscaling.json clusterprops.json clusterstate.json collections \
    live_nodes node_roles overseer overseer_elect packages.json packagestore packageStore roles.json";

/// The file that every configset has at its top.
pub const CONFIG_FILE: &str = "solrconfig.xml";

/// Returns whether a Solr keeps its top-level znodes below this znode.
pub fn is_home(tree: &LiveTree, id: NodeId) -> bool {
    let has = |name| tree.child(id, name).is_some();
    if has("live_nodes") || has("overseer_elect") {
        return true;
    }

    let Some(configs) = tree.child(id, "configs") else {
        return false;
    };
    id == tree.root()
        || has("collections")
        || tree
            .children(configs)
            .any(|configset| tree.child(configset, CONFIG_FILE).is_some())
}

/// Returns the globs below a subtree that Solr's Config API, managed resources and Schema Designer write.
pub fn api_writes(subtree: &ZnodePath) -> &'static [&'static str] {
    match subtree.name() {
        "configs" => &[
            "._designer_*",
            "*/configoverlay.json",
            "*/params.json",
            "*/_*.json",
        ],
        _ => &[],
    }
}

/// Returns whether a znode is the empty `security.json` that Solr creates at its first start.
pub fn is_placeholder(tree: &LiveTree, id: NodeId) -> bool {
    tree.name(id) == "security.json"
        && matches!(decode(&tree.content(id).data), NodeData::Properties(properties) if properties.entries().is_empty())
}
