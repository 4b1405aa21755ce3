//! What a daemon remembers of the tree is the tree: its plans are those of a daemon that reads everything.

use std::collections::{BTreeMap, BTreeSet};

use super::mirror::Node;
use super::{Checker, Operation};

/// The data, the data version and the session of a znode.
type Seen = (Vec<u8>, i32, i64);

impl Checker {
    /// Compares what an operation takes for the subtrees at `roots` with what they are, except for znodes written `since`
    /// its last report.
    pub fn remembers(
        &mut self,
        operation: Operation,
        roots: &[String],
        seen: &BTreeMap<String, Seen>,
        since: &BTreeSet<String>,
    ) {
        let live = roots.iter().flat_map(|root| {
            let top = self.mirror.nodes.get_key_value(root);
            top.into_iter().chain(self.mirror.below(root))
        });
        let live: BTreeMap<&String, &Node> = live.collect();
        let is_wrong = |path: &&String| match (live.get(*path), seen.get(*path)) {
            (Some(node), Some((data, version, owner))) => {
                node.version != *version || node.owner != *owner || node.data[..] != data[..]
            }
            (live, seen) => live.is_some() != seen.is_some(),
        };
        let mut paths = live
            .keys()
            .copied()
            .chain(seen.keys().filter(|path| !live.contains_key(path)));
        let wrong = paths
            .find(|path| !since.contains(*path) && is_wrong(path))
            .cloned();
        if let Some(path) = wrong {
            let what = format!("operation {} remembers {path} as it is not", operation.0);
            self.blame("remembered", what);
        }
    }
}
