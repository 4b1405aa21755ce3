//! The part of the live tree that an operation reads.

use std::collections::BTreeSet;

use treekeeper_model::{Ownership, ZnodePath};

/// The part of the live tree to read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    /// Subtrees to read completely.
    pub subtrees: Vec<ZnodePath>,
    /// Nodes to read alone, without their children.
    pub nodes: Vec<ZnodePath>,
    /// The rules for ignored znodes, which appear in the tree unread and without their children.
    pub ignored: Ownership,
}

impl Scope {
    /// Returns the scope of these subtrees and single nodes.
    pub fn new(subtrees: Vec<ZnodePath>, nodes: Vec<ZnodePath>) -> Scope {
        Scope {
            subtrees,
            nodes,
            ignored: Ownership::default(),
        }
    }

    /// Returns whether there is nothing to read.
    pub fn is_empty(&self) -> bool {
        self.subtrees.is_empty() && self.nodes.is_empty()
    }

    /// Excludes the znodes that `ownership` ignores.
    pub fn ignoring(self, ownership: &Ownership) -> Scope {
        let ignored = Some(ownership).filter(|it| it.has_ignores());
        Scope {
            ignored: ignored.cloned().unwrap_or_default(),
            ..self
        }
    }

    /// Returns the scope needed to compare these managed roots, named as in `DesiredTree::roots`.
    pub fn of_roots<'a>(roots: impl IntoIterator<Item = &'a str>) -> Scope {
        let mut roots: Vec<&str> = roots.into_iter().collect();
        if !roots.is_sorted_by(|one, other| one < other) {
            roots.sort_unstable();
            roots.dedup();
        }
        let top = ZnodePath::root();
        let path = |root: &str| top.join(root);
        if !roots.iter().any(|root| root.contains('/')) {
            return Scope::new(roots.into_iter().map(path).collect(), Vec::new());
        }
        let paths: BTreeSet<ZnodePath> = roots.iter().map(|root| path(root)).collect();
        let above = |path: &ZnodePath| {
            path.prefixes()
                .rev()
                .skip(1)
                .any(|root| roots.binary_search(&root).is_ok())
        };
        let subtrees: Vec<ZnodePath> = paths.into_iter().filter(|path| !above(path)).collect();
        // Whether the ancestors of a mount are there decides whether they are created.
        let ancestors = subtrees.iter().flat_map(|path| path.prefixes().rev().skip(1));
        let nodes: BTreeSet<ZnodePath> = ancestors.map(path).collect();
        Scope::new(subtrees, nodes.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(roots: &[&str]) -> String {
        let scope = Scope::of_roots(roots.iter().copied());
        let list = |paths: &[ZnodePath]| paths.iter().map(|path| format!(" {path}")).collect::<String>();
        format!("subtrees{}, nodes{}", list(&scope.subtrees), list(&scope.nodes))
    }

    #[test]
    fn scope_merges_nested_subtrees_and_reads_mount_ancestors_without_children() {
        assert_eq!(read(&["b", "a"]), "subtrees /a /b, nodes");
        assert_eq!(
            read(&["a", "a/b", "a-/b/c", "c"]),
            "subtrees /a /a-/b/c /c, nodes /a- /a-/b"
        );
        assert_eq!(read(&[]), "subtrees, nodes");
    }
}
