//! The digest of everything that a commit says about the tree: every node with its data, and what may be trimmed.
//!
//! Most syncs need it only for their last transaction, and hashing takes about as long as parsing. So it is computed when
//! it is first asked for: the shell may ask on another thread while the servers answer.

use std::sync::{Arc, OnceLock};

use sha2::{Digest, Sha256};

use super::digest::hexadecimal;
use crate::model::{DesiredNode, DesiredTree, NodeId, RootScope, RuleSource, Share, Tree};

/// The SHA-256 of a top-level node and everything below it.
type TreeHash = [u8; 32];

/// The digest of a desired tree, computed at most once. A clone shares it.
///
/// It is stored without a key, so it covers the ciphertext of encrypted files and never their plaintext.
#[derive(Clone, Debug)]
pub struct TreeDigest(Arc<Hashing>);

#[derive(Debug)]
struct Hashing {
    desired: DesiredTree,
    /// Of each top-level node, in their order.
    hashes: Vec<OnceLock<TreeHash>>,
    digest: OnceLock<String>,
}

impl TreeDigest {
    /// Returns the digest of a tree, of which nothing is hashed yet.
    pub fn of(desired: &DesiredTree) -> TreeDigest {
        let tops = desired.tree.children(desired.tree.root());
        TreeDigest::knowing(desired.sealed(), tops.map(|_| OnceLock::new()).collect())
    }

    /// Returns the digest of another tree, with the hashes of the top-level nodes that it shares with this one.
    pub fn followed_by(&self, desired: &DesiredTree) -> TreeDigest {
        let known =
            |place: Option<usize>| place.map_or_else(OnceLock::new, |place| self.0.hashes[place].clone());
        let desired = desired.sealed();
        let places = desired.tree.places_in(&self.0.desired.tree);
        TreeDigest::knowing(desired, places.into_iter().map(known).collect())
    }

    fn knowing(desired: DesiredTree, hashes: Vec<OnceLock<TreeHash>>) -> TreeDigest {
        TreeDigest(Arc::new(Hashing {
            desired,
            hashes,
            digest: OnceLock::new(),
        }))
    }

    /// Returns it as 64 hexadecimal digits; the first call computes it, and calls on other threads wait for that.
    pub fn force(&self) -> &str {
        let Hashing {
            desired,
            hashes,
            digest,
        } = &*self.0;
        digest.get_or_init(|| {
            let tops = desired.tree.children(desired.tree.root()).zip(hashes);
            let hashes = tops.map(|(top, hash)| *hash.get_or_init(|| tree_hash(&desired.tree, top)));
            of_tree(desired, hashes)
        })
    }
}

/// Returns the digest of a tree, given the hash of each top-level node: most are the same in the next commit.
fn of_tree(desired: &DesiredTree, hashes: impl Iterator<Item = TreeHash>) -> String {
    let mut parts = Parts::default();
    for (root, scope) in &*desired.roots {
        parts.add(root.as_bytes());
        parts.add(match scope {
            RootScope::Trim => b"trim",
            RootScope::Keep => b"keep",
            RootScope::Add => b"adds",
        });
    }
    for mounted in &desired.mounted {
        parts.add(mounted.at.as_str().as_bytes());
        parts.add(if mounted.trims { b"trimmed mount" } else { b"mount" });
    }
    // What mounts ignore is left out: it was in no digest of 0.2.0, and an upgrade must not look like a new tree.
    for rule in desired.ownership.rules() {
        if rule.source == RuleSource::Repository && rule.share != Share::MountIgnore {
            parts.add(rule.written.as_bytes());
            parts.add(rule.share.key().as_bytes());
        }
    }
    for rule in &*desired.acl_rules {
        parts.add(b"acl");
        rule.paths
            .iter()
            .for_each(|glob| parts.add(glob.as_str().as_bytes()));
        for (principal, permissions) in &rule.grant {
            parts.add(format!("{principal}={permissions}").as_bytes());
        }
    }
    hashes.for_each(|hash| parts.add(&hash));
    hexadecimal(&parts.finish())
}

/// Returns the hash of the nodes from `top` on, with their places.
fn tree_hash(tree: &Tree<DesiredNode>, top: NodeId) -> TreeHash {
    let mut parts = Parts::default();
    let mut stack = vec![(top, 0_u32)];
    while let Some((id, depth)) = stack.pop() {
        parts.add(&depth.to_be_bytes());
        parts.add(tree.name(id).as_bytes());
        parts.add(&tree.content(id).data);
        stack.extend(tree.children(id).rev().map(|child| (child, depth + 1)));
    }
    parts.finish()
}

/// Bytes that are hashed at once: a call for each small part costs more than its hashing.
const WAITING_BYTES_MAX: usize = 4_096;

#[derive(Default)]
struct Parts {
    hasher: Sha256,
    waiting: Vec<u8>,
}

impl Parts {
    #[inline]
    fn add(&mut self, bytes: &[u8]) {
        // The length prefix keeps adjacent parts from being confused.
        self.waiting
            .extend_from_slice(&(bytes.len() as u64).to_be_bytes());
        self.waiting.extend_from_slice(bytes);
        if self.waiting.len() >= WAITING_BYTES_MAX {
            self.hasher.update(&self.waiting);
            self.waiting.clear();
        }
    }

    fn finish(self) -> TreeHash {
        self.hasher.chain_update(self.waiting).finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ZnodePath;

    #[test]
    fn the_digest_of_a_tree_knows_names_data_places_and_scopes() {
        let tree = |scope, nodes: &[(&str, &str)]| {
            let node = |data: &str| DesiredNode {
                data: data.as_bytes().into(),
            };
            let mut tree = Tree::new(node(""));
            for (at, data) in nodes {
                let at = ZnodePath::parse(at).unwrap();
                let parent = tree.find(&at.parent().unwrap()).unwrap();
                tree.add(parent, at.name(), node(data));
            }
            let roots = Arc::new([("a".into(), scope)].into());
            let desired = DesiredTree::new(tree, roots);
            TreeDigest::of(&desired).force().to_owned()
        };
        let all = [
            tree(RootScope::Trim, &[("/a", "x"), ("/a/b", ""), ("/a/c", "")]),
            tree(RootScope::Keep, &[("/a", "x"), ("/a/b", ""), ("/a/c", "")]),
            tree(RootScope::Trim, &[("/a", "x"), ("/a/b", ""), ("/a/b/c", "")]),
            tree(RootScope::Trim, &[("/a", "xb"), ("/a/b", ""), ("/a/c", "")]),
            tree(RootScope::Trim, &[("/a", "x"), ("/a/bc", "")]),
        ];
        let different: std::collections::BTreeSet<_> = all.iter().collect();
        assert_eq!(different.len(), all.len());
        let other_order = tree(RootScope::Trim, &[("/a", "x"), ("/a/c", ""), ("/a/b", "")]);
        assert_eq!(other_order, all[0]);
    }
}
