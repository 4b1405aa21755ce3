//! A grow-only set of subtrees, optimized for repeated queries with the same paths.

use std::collections::HashSet;

use crate::ZnodePath;

/// A set of subtrees, each given by its root.
#[derive(Clone, Debug, Default)]
pub struct Subtrees {
    roots: HashSet<ZnodePath>,
    /// A long list that is known to be covered: comparing with it is cheaper than a lookup for each.
    covered: Vec<ZnodePath>,
}

impl Subtrees {
    /// Adds a subtree.
    pub fn insert(&mut self, root: ZnodePath) {
        self.roots.insert(root);
    }

    /// Returns whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.roots.is_empty()
    }

    /// Returns whether a path is in any of the subtrees.
    pub fn covers(&self, path: &ZnodePath) -> bool {
        !self.is_empty()
            && (self.roots.contains(path) || path.ancestors().any(|path| self.roots.contains(&path)))
    }

    /// Returns the `paths` that are in none of the subtrees.
    pub fn lacking(&mut self, paths: &[ZnodePath]) -> Vec<ZnodePath> {
        if self.covered == paths {
            return Vec::new();
        }
        let lacking: Vec<_> = paths.iter().filter(|path| !self.covers(path)).cloned().collect();
        if lacking.is_empty() && paths.len() > 1 {
            self.covered = paths.to_vec();
        }
        lacking
    }
}

impl Extend<ZnodePath> for Subtrees {
    fn extend<I: IntoIterator<Item = ZnodePath>>(&mut self, roots: I) {
        self.roots.extend(roots);
    }
}
