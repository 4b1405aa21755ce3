//! The incremental update of the desired tree: visits the paths at which any source has changed, and merges the sources
//! there.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::{
    DesiredNode, NodeId, Overlay, Pair, Part, RESERVED_ROOTS, RootScope, SharedBytes, Tree, ZnodePath,
};

use super::merge::{self, BASE, Origin};
use crate::{Rules, vault};

/// A tree file or a mount, before and after a commit.
pub(super) struct Source {
    pub origin: Origin,
    pub old: Tree<Part>,
    pub new: Tree<Part>,
}

/// The sources, and the state that is updated from them.
pub(super) struct Walk<'a> {
    pub sources: &'a [Source],
    pub rules: &'a Rules,
    /// Whether the tree is new.
    pub is_first: bool,
    pub tree: &'a mut Tree<DesiredNode>,
    pub tops: &'a mut Arc<BTreeMap<Box<str>, RootScope>>,
    /// `None` if no file is encrypted.
    pub sealed: Option<&'a mut BTreeMap<ZnodePath, SharedBytes>>,
}

/// A source that has or had a znode.
#[derive(Clone, Copy)]
struct Writer<'a> {
    /// The name of the znode.
    name: &'a str,
    /// The index of the source.
    source: usize,
    /// The znode in the source's old and new tree.
    pair: Pair,
}

/// A znode whose children are to be updated.
struct Visit<'a> {
    id: NodeId,
    writers: Vec<Writer<'a>>,
    /// Whether unchanged znodes below it are checked too.
    is_all: bool,
    /// The index of the overlay that first defines the znode; `None` if the znode needs no overlay to exist.
    since: Option<usize>,
    depth: usize,
    path_bytes: usize,
}

impl<'a> Walk<'a> {
    /// Updates the tree; `None` if the sources may be invalid together.
    pub(super) fn run(mut self) -> Option<()> {
        let root = self.tree.root();
        let limits = &self.rules.layer_limits;
        let old = Some(root);
        let new = Some(root);
        // A source is a tree file or a mount, and the writers of a znode are the sources that have or had it.
        // Every source has the root. In a new tree, all znodes are visited, and not only the changed ones.
        let mut stack = vec![Visit {
            id: root,
            writers: (0..self.sources.len())
                .map(|source| Writer {
                    name: "",
                    source,
                    pair: Pair { old, new },
                })
                .collect(),
            is_all: self.is_first,
            since: None,
            depth: 0,
            path_bytes: 0,
        }];

        while let Some(visit) = stack.pop() {
            let mut has_grown = false;
            for writers in self
                .changed_children(&visit)
                .chunk_by(|one, other| one.name == other.name)
            {
                has_grown |= writers.iter().all(|writer| writer.pair.old.is_none());
                stack.extend(self.update(&visit, writers)?);
            }

            // Only a new child can take the names over their limit.
            let names = self
                .tree
                .children(visit.id)
                .map(|child| self.tree.name(child).len());
            if has_grown && names.sum::<usize>() > limits.child_names_bytes {
                return None;
            }
        }

        if self.tree.len() > limits.znodes {
            return None;
        }
        Some(())
    }

    /// Returns the writers of each changed child, sorted by the child's name. A writer is a tree file or a
    /// mount that has or had the znode.
    fn changed_children(&self, visit: &Visit<'a>) -> Vec<Writer<'a>> {
        let sources = self.sources;
        let children = |Writer { source, pair, .. }: Writer<'a>| {
            let pairs = sources[source].new.pairs(&sources[source].old, pair);
            pairs.map(move |(name, pair)| Writer { name, source, pair })
        };
        let is_changed_below = |Writer { source, pair, .. }: &Writer<'_>| {
            visit.is_all || !sources[*source].new.is_same_below(&sources[*source].old, *pair)
        };
        let is_changed =
            |writer: &Writer<'_>| is_changed_below(writer) || self.old_part(writer) != self.new_part(writer);
        let changed = visit.writers.iter().copied().filter(is_changed_below);
        let mut below: Vec<_> = changed.flat_map(children).filter(is_changed).collect();

        // Merging a child needs all of its writers, including those that have not changed it.
        if visit.writers.len() > 1 && !visit.is_all {
            let mut names: Vec<&str> = below.drain(..).map(|writer| writer.name).collect();
            names.sort_unstable();
            names.dedup();
            for writer @ Writer { source, pair, .. } in visit.writers.iter().copied() {
                let Source { old, new, .. } = &sources[source];
                // Of the two lists, the shorter one is searched for in the other.
                if pair.new.is_none_or(|id| new.children(id).len() <= names.len()) {
                    below.extend(children(writer).filter(|child| names.binary_search(&child.name).is_ok()));
                    continue;
                }
                below.extend(names.iter().filter_map(|&name| {
                    let [old, new] =
                        [(old, pair.old), (new, pair.new)].map(|(tree, id)| tree.child(id?, name));
                    if old.is_none() && new.is_none() {
                        return None;
                    }
                    let pair = Pair { old, new };
                    Some(Writer { name, source, pair })
                }));
            }
        }

        below.sort_by_key(|writer| writer.name);
        below
    }

    fn old_part(&self, writer: &Writer<'_>) -> Option<&'a Part> {
        Some(self.sources[writer.source].old.content(writer.pair.old?))
    }

    fn new_part(&self, writer: &Writer<'_>) -> Option<&'a Part> {
        Some(self.sources[writer.source].new.content(writer.pair.new?))
    }

    /// Merges one child again from its writers, the sources that have or had it. Returns `None` if the full
    /// evaluation is needed, and `Some(None)` if the child has no descendants to visit.
    fn update(&mut self, parent: &Visit<'a>, writers: &[Writer<'a>]) -> Option<Option<Visit<'a>>> {
        let name = writers[0].name;
        let sources = self.sources;
        let limits = &self.rules.layer_limits;
        let defines = |writer: &&Writer<'_>| self.new_part(writer).is_some_and(Part::is_defined);
        let mut definers = writers.iter().filter(defines).map(|writer| writer.source);
        let first = definers.next();
        let second = definers.next();
        // The first file that defines a top-level znode decides whether a sync may delete below it.
        if parent.depth == 0 {
            self.set_scope(name, first.map(|first| sources[first].origin))?;
        }

        let known = self.tree.child(parent.id, name);
        if writers.iter().all(|writer| writer.pair.new.is_none()) {
            if let Some(id) = known {
                self.tree.detach(id);
            }
            return Some(None);
        }

        // `since` is the overlay that first defines the znode, or `None` for a base file. A definition that
        // precedes its parent's must wait for it. That is left to the full evaluation if it is in a base
        // file, or if waiting could change its order relative to the second definition.
        let since = first.filter(|first| sources[*first].origin != BASE);
        if first.is_some()
            && since < parent.since
            && (since.is_none() || second.is_some_and(|it| Some(it) <= parent.since))
        {
            return None;
        }

        let parts = writers
            .iter()
            .filter_map(|writer| Some((sources[writer.source].origin, self.new_part(writer)?)));
        let data = merge::data(parts, self.rules.overlay)?;
        let depth = parent.depth + 1;
        let path_bytes = parent.path_bytes + 1 + name.len();
        if depth > limits.depth || path_bytes > limits.path_bytes || data.len() > limits.node_data_bytes {
            return None;
        }
        let id = self.write(parent.id, name, known, data);

        let has_children = |Writer { source, pair, .. }: &Writer<'_>| {
            let Source { old, new, .. } = &sources[*source];
            [(old, pair.old), (new, pair.new)]
                .iter()
                .any(|(tree, id)| id.is_some_and(|id| !tree.children(id).is_empty()))
        };
        if !writers.iter().any(has_children) {
            return Some(None);
        }

        let defined = |writer: &&Writer<'_>| self.old_part(writer).is_some_and(Part::is_defined);
        Some(Some(Visit {
            id,
            writers: writers.to_vec(),
            // If another source now defines the znode first, the order check applies to all descendants
            // again.
            is_all: parent.is_all || writers.iter().find(defined).map(|writer| writer.source) != first,
            since: since.max(parent.since),
            depth,
            path_bytes,
        }))
    }

    /// Records the scope of a top-level znode, given the first file that defines it.
    fn set_scope(&mut self, name: &str, first: Option<Origin>) -> Option<()> {
        let scope = first.map(|origin| match (origin, self.rules.overlay) {
            (Origin::File { is_zkx: false, .. }, _) => RootScope::Trim,
            (_, Overlay::Replace) => RootScope::Keep,
            (_, Overlay::Merge) => RootScope::Add,
        });
        match scope {
            _ if self.tops.get(name) == scope.as_ref() => {}
            Some(_) if RESERVED_ROOTS.contains(&name) => return None,
            Some(scope) => drop(Arc::make_mut(self.tops).insert(name.into(), scope)),
            None => drop(Arc::make_mut(self.tops).remove(name)),
        }
        Some(())
    }

    /// Sets the data of a znode if they differ: an unchanged subtree must keep its stamp and its digest.
    fn write(&mut self, parent: NodeId, name: &str, known: Option<NodeId>, data: SharedBytes) -> NodeId {
        // Track the sealed znodes, whose data hold placeholders for the plaintext of encrypted files.
        let mut was_sealed = None;
        if let Some(sealed) = &mut self.sealed {
            if vault::has_placeholder(&data) {
                was_sealed = sealed.insert(self.tree.path(parent).join(name), data.clone());
            } else if let Some(id) = known {
                was_sealed = sealed.remove(&self.tree.path(id));
            }
        }

        // A single changed value must not keep the buffer of its whole file in memory.
        let node = || DesiredNode {
            data: if self.is_first {
                data.clone()
            } else {
                data[..].into()
            },
        };
        match known {
            None => self.tree.add(parent, name, node()),
            Some(id) => {
                // The tree holds the plaintext of a sealed znode, so compare its placeholders instead.
                if *was_sealed.as_ref().unwrap_or(&self.tree.content(id).data) != data {
                    *self.tree.content_mut(id) = node();
                }
                id
            }
        }
    }
}
