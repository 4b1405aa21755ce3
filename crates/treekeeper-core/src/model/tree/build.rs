//! Trees from many nodes at once, and from other trees.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{NodeId, OF_ROOT, Piece, ROOT, Tops, Tree, small, sort};

impl<T> Tree<T> {
    /// Returns a tree of these nodes, of each its name and parent, and of their contents; `None` if two children of one
    /// node have one name. Their order does not matter.
    ///
    /// A parent is given by its number, from 1 on, and comes before its children; 0 is the root.
    pub fn of_children(
        root: T,
        nodes: &[(&str, u32)],
        contents: impl IntoIterator<Item = T>,
    ) -> Option<Tree<T>> {
        let mut counts = vec![0_u32; nodes.len() + 1];
        // Of each piece, its nodes and the bytes of their names; of each node, its piece and its number there.
        let mut sizes: Vec<(usize, usize)> = Vec::new();
        let mut places: Vec<NodeId> = Vec::with_capacity(nodes.len() + 1);
        places.push(ROOT);
        for (name, parent) in nodes {
            counts[*parent as usize] += 1;
            let piece = match places[*parent as usize].piece {
                OF_ROOT => {
                    sizes.push((0, 0));
                    small(sizes.len() - 1)
                }
                piece => piece,
            };
            let size = &mut sizes[piece as usize];
            places.push(NodeId {
                piece,
                node: small(size.0),
            });
            *size = (size.0 + 1, size.1 + name.len());
        }
        let empty = |(nodes, names): &(usize, usize)| Piece::with_capacity(*nodes, *names);
        let mut pieces: Vec<Piece<T>> = sizes.iter().map(empty).collect();
        for (number, ((name, parent), content)) in nodes.iter().zip(contents).enumerate() {
            let piece = &mut pieces[places[number + 1].piece as usize];
            let children = Vec::with_capacity(counts[number + 1] as usize);
            let id = piece.push(name, places[*parent as usize].node, children, content);
            if id != 0 {
                let parent = places[*parent as usize].node;
                piece.nodes[parent as usize].children.push(id);
            }
        }
        let are_apart = |piece: &mut Piece<T>| (0..piece.nodes.len()).all(|node| piece.sort_children(node));
        if !pieces.iter_mut().all(are_apart) {
            return None;
        }
        Tree::of_pieces(pieces.into_iter().map(Arc::new).collect(), root)
    }

    /// Replaces the top-level nodes with these names by those of `part`, which has no others; one that it lacks is removed.
    pub fn replace_tops(&mut self, names: &BTreeSet<Box<str>>, part: &Tree<T>) {
        let both = |name: &str| Some((self.child(ROOT, name)?, part.child(ROOT, name)?));
        let Some(pairs) = names.iter().map(|name| both(name)).collect::<Option<Vec<_>>>() else {
            let others = self.pieces().filter(|piece| !names.contains(piece.name(0)));
            let mut pieces: Vec<_> = others.chain(part.pieces()).cloned().collect();
            pieces.sort_by(|one, other| one.name(0).cmp(other.name(0)));
            let order = (0..small(pieces.len())).collect();
            self.tops = Arc::new(Tops::of(pieces, order));
            return;
        };
        for (old, new) in pairs {
            let (tops, new) = (
                Arc::make_mut(&mut self.tops),
                &part.tops.pieces[new.piece as usize],
            );
            let old = std::mem::replace(&mut tops.pieces[old.piece as usize], Arc::clone(new));
            tops.nodes = tops.nodes + new.nodes.len() - old.nodes.len();
        }
    }

    /// Returns the pieces that are in the tree, by name.
    fn pieces(&self) -> impl Iterator<Item = &Arc<Piece<T>>> {
        self.tops.order.iter().map(|top| &self.tops.pieces[*top as usize])
    }

    /// Returns the tree of all these pieces; `None` if two have one name.
    fn of_pieces(pieces: Vec<Arc<Piece<T>>>, content: T) -> Option<Tree<T>> {
        let mut tops: Vec<u32> = (0..small(pieces.len())).collect();
        let are_apart = sort(&mut tops, |top| pieces[top as usize].name(0));
        are_apart.then(|| Tree {
            content,
            tops: Arc::new(Tops::of(pieces, tops)),
        })
    }

    /// Returns one tree of all that is below the roots of `trees`, and `content` at its own; `None` if two of them have
    /// a top-level node of one name.
    pub fn joined<'a>(trees: impl Iterator<Item = &'a Tree<T>> + Clone, content: T) -> Option<Tree<T>>
    where
        T: 'a,
    {
        let mut pieces = Vec::with_capacity(trees.clone().map(|tree| tree.tops.order.len()).sum());
        for tree in trees {
            pieces.extend(tree.pieces().cloned());
        }
        Tree::of_pieces(pieces, content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_trees_are_one_in_the_order_of_names() {
        let tree = |names: [&str; 2]| {
            let mut tree = Tree::new(0);
            for name in names {
                let top = tree.add(tree.root(), name, 1);
                tree.add(top, "z", 2);
                tree.add(top, "a", 3);
            }
            tree
        };
        let paths = |tree: &Tree<i32>| {
            let reported = |id| format!("{} {}", tree.path(id), tree.content(id));
            tree.walk().map(reported).collect::<Vec<_>>().join(", ")
        };
        let joined = Tree::joined([tree(["d", "a"]), tree(["c", "b"])].iter(), 0).unwrap();
        let expected = ["a", "b", "c", "d"].map(|top| format!("/{top} 1, /{top}/a 3, /{top}/z 2"));
        assert_eq!(paths(&joined), expected.join(", "));
        assert_eq!(joined.len(), 12);
        assert!(Tree::joined([tree(["d", "a"]), tree(["a", "b"])].iter(), 0).is_none());
        assert_eq!(
            paths(&joined.map(|number| number * 2)),
            expected
                .join(", ")
                .replace(" 3", " 6")
                .replace(" 2", " 4")
                .replace(" 1", " 2")
        );
    }
}
