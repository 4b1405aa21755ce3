//! The digest of a commit's desired tree: every node with its data, and the scope of trimming.
//!
//! The digest is a Merkle tree whose inner digests are stored in the tree itself, so the digest of the next commit
//! costs only the paths that changed. It is computed lazily, so that the shell can compute it on another thread while
//! it waits for the servers.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use sha2::{Digest, Sha256};

use crate::strings::spelling::hex;
use crate::{DesiredTree, NodeId, OwnershipRule, RootScope, RuleSource, Share, SharedBytes};

type TreeHash = [u8; 32];

/// The last digits of every digest. They distinguish it from digests of releases up to 0.2.0, which hashed whole
/// subtrees.
const FORMAT: &str = "00000002";

/// The digest of a desired tree, computed at most once. A clone shares it.
///
/// It is stored without a key, so it covers the ciphertext of encrypted files and never their plaintext.
#[derive(Clone, Debug)]
pub struct TreeDigest(Arc<Hashing>);

#[derive(Debug)]
struct Hashing {
    desired: DesiredTree,
    /// The sealed data, which is hashed instead of the plaintext.
    sealed: HashMap<NodeId, SharedBytes>,
    digest: OnceLock<String>,
    /// The digests in the formats of 0.1.0 and 0.2.0.
    older_formats: [OnceLock<String>; 2],
}

impl TreeDigest {
    /// Returns the digest of a tree, which is not computed yet.
    pub fn of(desired: &DesiredTree) -> TreeDigest {
        let sealed = desired.encrypted.iter();
        let sealed = sealed.filter_map(|(path, it)| Some((desired.tree.find(path)?, it.sealed.clone())));
        TreeDigest(Arc::new(Hashing {
            desired: desired.clone(),
            sealed: sealed.collect(),
            digest: OnceLock::new(),
            older_formats: Default::default(),
        }))
    }

    /// Returns the digest as 64 hexadecimal digits. The first call computes it, and calls on other threads wait.
    pub fn force(&self) -> &str {
        let Hashing { desired, digest, .. } = &*self.0;
        digest.get_or_init(|| {
            let below = desired.tree.digest(|id| self.0.hash_children(id));
            let mut digits = of_tree(desired, below.copied().into_iter());
            digits.replace_range(digits.len() - FORMAT.len().., FORMAT);
            digits
        })
    }

    /// Returns whether a state's digest, which any release may have written, is that of this tree.
    pub fn is_recorded_as(&self, recorded: &str) -> bool {
        if recorded.ends_with(FORMAT) {
            return self.force() == recorded;
        }
        let Hashing {
            desired,
            older_formats,
            ..
        } = &*self.0;
        let tops = desired.tree.children(desired.tree.root());
        let second = || of_tree(desired, tops.map(|top| self.0.whole(Parts::default(), top)));
        older_formats[1].get_or_init(second) == recorded
            || older_formats[0].get_or_init(|| self.0.of_first_release()) == recorded
    }
}

impl Hashing {
    fn data(&self, id: NodeId) -> &SharedBytes {
        self.sealed
            .get(&id)
            .unwrap_or(&self.desired.tree.content(id).data)
    }

    /// Returns the hash of a node's children, each with the digest of its descendants.
    fn hash_children(&self, id: NodeId) -> TreeHash {
        let tree = &self.desired.tree;
        let mut parts = Parts::default();
        for child in tree.children(id) {
            parts.add(tree.name(child).as_bytes());
            parts.add(self.data(child));
            parts.add(tree.digest_below(child).map_or(&[], |digest| digest));
        }
        parts.finish()
    }

    /// Returns the digest of 0.1.0, which knew tree files only; empty for a tree with anything else.
    fn of_first_release(&self) -> String {
        let desired = &self.desired;
        let mut parts = Parts::default();
        let is_own = |rule: &OwnershipRule| rule.source == RuleSource::Repository;
        if !desired.mounted.is_empty()
            || !desired.acl_rules.is_empty()
            || !desired.ownership.json().is_empty()
            || desired.ownership.rules().iter().any(is_own)
        {
            return String::new();
        }
        for (root, scope) in &*desired.roots {
            parts.add(root.as_bytes());
            parts.add(if *scope == RootScope::Trim {
                b"trim"
            } else {
                b"keep"
            });
        }
        hex(&self.whole(parts, desired.tree.root()))
    }

    /// Returns the hash of `parts` and of all nodes from `top` on, as releases up to 0.2.0 computed it.
    fn whole(&self, mut parts: Parts, top: NodeId) -> TreeHash {
        let tree = &self.desired.tree;
        let mut stack = vec![(top, 0_u32)];
        while let Some((id, depth)) = stack.pop() {
            parts.add(&depth.to_be_bytes());
            parts.add(tree.name(id).as_bytes());
            parts.add(self.data(id));
            stack.extend(tree.children(id).rev().map(|child| (child, depth + 1)));
        }
        parts.finish()
    }
}

/// Returns the digest of a tree, given the hashes of its nodes.
fn of_tree(desired: &DesiredTree, hashes: impl Iterator<Item = TreeHash>) -> String {
    let mut parts = Parts::default();
    // Equal nodes can still give different plans, so the digest also covers where undefined znodes are
    // deleted (trimmed), the ownership rules and the ACL rules.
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

    // The ignore rules of mounts are left out: no digest of 0.2.0 covered them, and an upgrade must not look like a new
    // tree.
    for rule in desired.ownership.rules() {
        if rule.source == RuleSource::Repository && rule.share != Share::MountIgnore {
            parts.add(rule.written.as_bytes());
            parts.add(rule.share.key().as_bytes());
        }
    }

    for rule in desired.ownership.json() {
        parts.add(b"json");
        parts.add(rule.glob.as_str().as_bytes());
        for key in &rule.keys {
            parts.add(key.as_bytes());
        }
    }

    for rule in &*desired.acl_rules {
        parts.add(b"acl");
        for glob in &rule.paths {
            parts.add(glob.as_str().as_bytes());
        }
        for (principal, permissions) in &rule.grant {
            parts.add(format!("{principal}={permissions}").as_bytes());
        }
    }

    for hash in hashes {
        parts.add(&hash);
    }
    hex(&parts.finish())
}

/// The size of the hash buffer: a call for each small part costs more than hashing the part.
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
    use crate::{DesiredNode, Tree, ZnodePath};

    #[test]
    fn tree_digest_depends_on_names_data_structure_and_scope() {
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
