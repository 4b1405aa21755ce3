//! Solr's znodes as `init` adopts them: which are configuration, and which Solr writes itself.

use treekeeper_model::protect::name_matches;
use treekeeper_model::{DesiredTree, LiveTree, NodeData, NodeId, ZnodePath, decode};

/// The top-level znodes of a Solr that are configuration, separated by spaces.
pub const CONFIGURATION: &str = "configs security.json solr.xml";

/// The top-level znodes of a Solr that are runtime state, separated by spaces.
pub const STATE: &str = "aliases.json autoscaling autoscaling.json clusterprops.json clusterstate.json \
                         collections live_nodes node_roles overseer overseer_elect packages.json \
                         packagestore packageStore roles.json";

/// The file that every configset has at its top.
pub const CONFIG_FILE: &str = "solrconfig.xml";
/// The directory in which many repositories keep the files of a configset.
pub const CONF: &str = "conf";

/// The warning for a [`CONFIG_FILE`] in a subdirectory.
pub(super) const MISPLACED: &str = "is not at the top of its configset, so Solr does not read it: mount the \
                                    directory that contains the file, or set `subdirectory = \"conf\"` in \
                                    the mount of all configsets";

/// The globs below `configs` that only Solr's APIs write.
const API_WRITES: [&str; 5] = [
    "._designer_*",
    "*/configoverlay.json",
    "*/params.json",
    "*/_*.json",
    "*/dataimport.properties",
];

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

/// Returns the globs below a subtree that Solr's Config API, managed resources, Schema Designer and data imports write.
pub fn api_writes(subtree: &ZnodePath) -> &'static [&'static str] {
    match subtree.name() {
        "configs" => &API_WRITES,
        _ => &[],
    }
}

/// Returns whether a znode is the empty `security.json` that Solr creates at its first start.
pub fn is_placeholder(tree: &LiveTree, id: NodeId) -> bool {
    tree.name(id) == "security.json"
        && matches!(decode(&tree.content(id).data), NodeData::Properties(properties) if properties.entries().is_empty())
}

/// Returns whether Solr's APIs write this znode, in or beside a configset that a mount defines.
pub fn is_api_file(desired: &DesiredTree, path: &ZnodePath) -> bool {
    let Some(configset) = configset_of(path) else {
        return false;
    };
    if !desired.is_mounted(path) {
        return false;
    }
    if configset.name().starts_with("._designer_") {
        return true;
    }

    let mut patterns = API_WRITES.iter().filter_map(|glob| glob.strip_prefix("*/"));
    desired.tree.find(&configset.join(CONFIG_FILE)).is_some()
        && path.parent() == Some(configset)
        && patterns.any(|pattern| name_matches(pattern.as_bytes(), path.name().as_bytes()))
}

/// Returns the configset at or above a znode.
pub fn configset_of(path: &ZnodePath) -> Option<ZnodePath> {
    path.and_ancestors()
        .find(|above| above.names().nth_back(1) == Some("configs"))
}
