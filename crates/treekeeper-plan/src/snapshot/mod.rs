//! Snapshots: the parts of the live tree that a plan needs, in a file, so that a commit can be planned without access
//! to ZooKeeper.
//!
//! Every value is redacted with a key that is in the file, so anyone who has the file can guess weak values. This
//! module writes and parses snapshots; file access is up to the shell.

mod of_commit;
mod read;
#[cfg(test)]
mod tests;
mod write;

use std::collections::BTreeSet;

use jiff::Timestamp;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{LiveNode, LiveTree, NodeId, Tree, ZnodePath};
use treekeeper_secrets::Redaction;

pub use read::SnapshotError;

/// The value of the file's format field.
const FORMAT: &str = "treekeeper-snapshot";

/// The schema number, raised when a field changes its meaning or is removed.
pub(crate) const SCHEMA: u32 = 2;

/// A cluster's state at one time.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The time at which the snapshot was taken, in RFC 3339 format.
    pub taken: String,
    pub by: String,
    /// The redaction of its values.
    pub redaction: Redaction,
    /// `/hosts`, the hosts and treekeeper's state.
    pub cluster: ClusterReading,
    /// Live top-level znodes of which only the name is known.
    pub others: BTreeSet<String>,
    /// The managed subtrees, redacted.
    pub live: LiveTree,
}

impl Snapshot {
    /// Redacts the values in `live`, and returns it as a snapshot. `others` names the top-level znodes that
    /// were not read.
    pub fn new(
        taken: String,
        by: String,
        redaction: Redaction,
        cluster: ClusterReading,
        others: BTreeSet<String>,
        mut live: LiveTree,
    ) -> Snapshot {
        let all: Vec<NodeId> = live.walk().collect();
        let decrypted = cluster.state.decrypted();
        for id in all {
            // Decrypted data are dropped: the file holds the hash key, so even a hash would let a weak secret
            // be guessed.
            let is_decrypted = !decrypted.is_empty() && decrypted.has(&live.path(id));
            let content = live.content_mut(id);
            content.data = redaction
                .over(if is_decrypted { &[] } else { &content.data })
                .into();
        }

        Snapshot {
            taken,
            by,
            redaction,
            cluster,
            others,
            live,
        }
    }

    /// Returns the snapshot's age in seconds; `None` if its time can't be parsed.
    pub fn age_seconds(&self, now: Timestamp) -> Option<i64> {
        let taken: Timestamp = self.taken.parse().ok()?;
        Some(now.as_second() - taken.as_second())
    }

    /// Returns these subtrees, and these nodes without their children, as a server would have returned them; znodes
    /// that do not exist are omitted.
    ///
    /// # Errors
    /// The first top-level znode of which only the name is known.
    pub fn observe(&self, subtrees: &[ZnodePath], nodes: &[ZnodePath]) -> Result<LiveTree, ZnodePath> {
        let mut found = Tree::new(LiveNode::unread());
        for path in subtrees {
            if path.names().next().is_some_and(|top| self.others.contains(top)) {
                return Err(path.clone());
            }
            let Some(top) = self.live.find(path) else {
                continue;
            };

            // Add the ancestors as unread placeholders, and copy the subtree below them.
            let parent = unread_znode(&mut found, &path.parent().unwrap_or_else(ZnodePath::root));
            found.graft(parent, &self.live, top);
        }

        for path in nodes {
            let Some(live) = self.live.find(path) else {
                continue;
            };
            let node = unread_znode(&mut found, path);
            *found.content_mut(node) = self.live.content(live).clone();
        }
        Ok(found)
    }
}

/// Returns the znode at `path`, after adding it and its ancestors as unread if they are missing.
fn unread_znode(tree: &mut LiveTree, path: &ZnodePath) -> NodeId {
    let mut id = tree.root();
    for name in path.names() {
        id = tree.child_or(id, name, LiveNode::unread());
    }
    id
}
