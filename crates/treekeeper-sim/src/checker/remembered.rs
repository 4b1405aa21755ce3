//! What a daemon remembers of the tree is the tree: its plans are those of a daemon that reads everything.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checker, Operation};

/// The data, the data version and the session of a znode.
type Seen<'a> = (&'a [u8], i32, i64);

impl Checker {
    /// Compares what an operation takes for the subtrees at `roots` with what they are, except for znodes written `since`
    /// its last report.
    pub fn remembers(
        &mut self,
        operation: Operation,
        roots: &[String],
        seen: &BTreeMap<String, Seen<'_>>,
        since: &BTreeSet<String>,
    ) {
        // Only its parent's listing shows an ignored znode, so a comparison that starts there reads nothing.
        let roots = roots.iter().filter(|root| !self.data.ignores(root));
        let live = roots.flat_map(|root| {
            let top = self.mirror.nodes.get_key_value(root);
            top.into_iter().chain(self.mirror.below(root))
        });
        let differing = live
            .filter(|(path, node)| {
                if self.data.ignores(path) {
                    // Only the existence of the topmost ignored znode is known.
                    seen.contains_key(*path) != (path.matches('/').count() == 2)
                } else {
                    seen.get(*path) != Some(&(&node.data[..], node.version, node.owner))
                }
            })
            .map(|(path, _)| path);
        let absent = seen.keys().filter(|path| !self.mirror.nodes.contains_key(*path));
        let wrong = differing.chain(absent).find(|path| !since.contains(*path));
        if let Some(path) = wrong {
            let what = format!("operation {} remembers {path} as it is not", operation.0);
            self.blame("remembered", what);
        }
    }
}
