//! Copy-on-write changes to a tree.

use std::sync::{Arc, OnceLock};

use super::{Branch, NodeId, PAGE_NODES, Page, Pages, ROOT, Tree, TreeNode, small};

impl<T: Clone> Tree<T> {
    /// Returns the same nodes with other contents.
    pub fn map<U>(self, mut content: impl FnMut(T) -> U) -> Tree<U> {
        let Pages { pages, attached, .. } = Arc::unwrap_or_clone(self.0);
        let mut of_node = |node: TreeNode<T>| TreeNode {
            name: node.name,
            parent: node.parent,
            branch: node.branch.map(|branch| {
                Arc::new(Branch {
                    children: Arc::unwrap_or_clone(branch).children,
                    digest: OnceLock::new(),
                })
            }),
            content: content(node.content),
        };
        let pages = pages.into_iter().map(|page| {
            let Page { nodes, names } = Arc::unwrap_or_clone(page);
            let nodes = nodes.into_iter().map(&mut of_node).collect();
            Arc::new(Page { nodes, names })
        });
        Tree(Arc::new(Pages {
            pages: pages.collect(),
            attached,
            is_seen: false.into(),
        }))
    }

    /// Adds a child of `parent`, which must not have one of that name, and returns its id.
    ///
    /// Adding children in the order of their names costs least.
    pub fn add(&mut self, parent: NodeId, name: impl AsRef<str>, content: T) -> NodeId {
        let name = name.as_ref();
        let place = self.place(parent, name).unwrap_or_else(|place| place);
        let pages = Arc::make_mut(&mut self.0);
        let id = pages.push(name, parent, content);
        pages.attached += 1;
        pages.renew(parent);
        pages.branch_mut(parent).children.insert(place, id);
        id
    }

    /// Returns the child of `parent` called `name`, which is added with `content` if it is absent.
    pub fn child_or(&mut self, parent: NodeId, name: &str, content: T) -> NodeId {
        let child = self.child(parent, name);
        child.unwrap_or_else(|| self.add(parent, name, content))
    }

    /// Removes a node and its descendants from its parent; its id stays valid.
    pub fn detach(&mut self, id: NodeId) {
        let parent = self.parent(id);
        let Ok(place) = self.place(parent, self.name(id)) else {
            return;
        };
        if self.find(&self.path(id)) != Some(id) {
            return;
        }

        let count = self.walk_from(id).count();
        let pages = Arc::make_mut(&mut self.0);
        pages.attached -= count;
        pages.renew(parent);
        let children = &mut pages.branch_mut(parent).children;
        children.remove(place);
        if children.is_empty() {
            pages.node_mut(parent).branch = None;
        }
    }

    /// Returns the node's content, mutably.
    pub fn content_mut(&mut self, id: NodeId) -> &mut T {
        let parent = self.parent(id);
        let pages = Arc::make_mut(&mut self.0);
        if id != ROOT {
            pages.renew(parent);
        }
        &mut pages.node_mut(id).content
    }

    /// Copies a subtree of another tree below `parent`, replacing the child with the same name.
    pub fn graft(&mut self, parent: NodeId, from: &Tree<T>, top: NodeId) {
        if let Some(old) = self.child(parent, from.name(top)) {
            self.detach(old);
        }
        let mut stack = vec![(top, parent)];
        while let Some((id, parent)) = stack.pop() {
            let copy = self.add(parent, from.name(id), from.content(id).clone());
            stack.extend(from.children(id).rev().map(|child| (child, copy)));
        }
    }

    /// Frees the detached nodes once they are the majority, which invalidates all node ids.
    pub fn tidy(&mut self) {
        if self.0.next_id() > 2 * (self.len() + 1) {
            let mut copy = Tree::new(self.content(ROOT).clone());
            self.children(ROOT).for_each(|top| copy.graft(ROOT, self, top));
            *self = copy;
        }
    }
}

impl<T: Clone> Pages<T> {
    fn next_id(&self) -> usize {
        (self.pages.len() - 1) * PAGE_NODES + self.pages.last().map_or(0, |page| page.nodes.len())
    }

    fn push(&mut self, name: &str, parent: NodeId, content: T) -> NodeId {
        let id = self.next_id();
        if id.is_multiple_of(PAGE_NODES) {
            self.pages.push(Arc::new(Page {
                nodes: Vec::with_capacity(PAGE_NODES),
                names: String::new(),
            }));
        }
        let page = Arc::make_mut(&mut self.pages[id / PAGE_NODES]);
        let start = small(page.names.len());
        page.names.push_str(name);
        page.nodes.push(TreeNode {
            name: (start, small(page.names.len())),
            parent,
            branch: None,
            content,
        });
        if page.nodes.len() == PAGE_NODES {
            page.names.shrink_to_fit();
        }
        NodeId(small(id))
    }

    fn node_mut(&mut self, id: NodeId) -> &mut TreeNode<T> {
        let page = Arc::make_mut(&mut self.pages[id.0 as usize / PAGE_NODES]);
        &mut page.nodes[id.0 as usize % PAGE_NODES]
    }

    fn branch_mut(&mut self, id: NodeId) -> &mut Branch {
        Arc::make_mut(self.node_mut(id).branch.get_or_insert_default())
    }

    /// Gives a node and its ancestors branches of their own, without digests.
    fn renew(&mut self, id: NodeId) {
        if !*self.is_seen.get_mut() {
            return;
        }

        let mut next = Some(id);
        while let Some(id) = next {
            let node = self.node_mut(id);
            if let Some(branch) = &mut node.branch {
                Arc::make_mut(branch).digest = OnceLock::new();
            }
            next = (id != ROOT).then_some(node.parent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(tree: &Tree<u32>) -> String {
        let reported = |id| format!("{} {}", tree.path(id), tree.content(id));
        tree.walk().map(reported).collect::<Vec<_>>().join(", ")
    }

    fn tree(paths: &[&str]) -> Tree<u32> {
        let mut tree = Tree::new(0);
        for (number, path) in paths.iter().enumerate() {
            let (parent, name) = path.rsplit_once('/').unwrap();
            let names = parent.split('/').filter(|name| !name.is_empty());
            let parent = names.fold(tree.root(), |at, name| tree.child(at, name).unwrap());
            tree.add(parent, name, number as u32 + 1);
        }
        tree
    }

    #[test]
    fn edit_rehashes_only_the_ancestors_of_the_changed_znode() {
        let old = tree(&["/r", "/r/a", "/r/a/b", "/r/c", "/r/c/d"]);
        let id = |path| old.find(&crate::ZnodePath::fixed(path)).unwrap();
        let hashed = |tree: &Tree<u32>| {
            let asked = std::cell::RefCell::new(Vec::new());
            tree.digest(|id| {
                asked.borrow_mut().push(tree.path(id).to_string());
                [0; 32]
            });
            asked.into_inner().join(" ")
        };
        assert_eq!(hashed(&old), "/r/a /r/c /r /");
        let mut new = old.clone();
        *new.content_mut(id("/r/a/b")) = 9;
        assert_eq!(hashed(&new), "/r/a /r /");
        let is_kept = |path| new.has_stamp(id(path), &old.stamp(id(path)).unwrap());
        assert_eq!(["/r", "/r/a", "/r/c"].map(is_kept), [false, false, true]);
        assert_eq!(new.changed_since(&old), [id("/r/a/b")]);
        assert_eq!(paths(&old), "/r 1, /r/a 2, /r/a/b 3, /r/c 4, /r/c/d 5");
        new.detach(id("/r/c/d"));
        assert_eq!((hashed(&new), new.len()), ("/r /".to_owned(), 4));
        assert_eq!(new.changed_since(&old), [id("/r/c"), id("/r/a/b")]);
    }

    #[test]
    fn graft_replaces_the_existing_subtree() {
        let from = tree(&["/a", "/a/x", "/a/x/y"]);
        let a = from.child(from.root(), "a").unwrap();
        let mut onto = tree(&["/a", "/a/old", "/b", "/b/x", "/b/x/old"]);
        onto.graft(onto.root(), &from, a);
        assert_eq!(paths(&onto), "/a 1, /a/x 2, /a/x/y 3, /b 3, /b/x 4, /b/x/old 5");
        let b = onto.child(onto.root(), "b").unwrap();
        onto.graft(b, &from, from.child(a, "x").unwrap());
        assert_eq!(paths(&onto), "/a 1, /a/x 2, /a/x/y 3, /b 3, /b/x 2, /b/x/y 3");
    }

    #[test]
    fn tidy_reclaims_detached_nodes() {
        let mut tree = tree(&["/a", "/a/b", "/c"]);
        for number in 0..1_000 {
            for parent in [tree.root(), tree.child(tree.root(), "a").unwrap()] {
                let top = tree.add(parent, "new", number);
                tree.add(top, "below", number);
                tree.detach(top);
            }
            tree.tidy();
            assert!(tree.contents().count() < 20, "after {number} rounds");
        }
        assert_eq!(paths(&tree), "/a 1, /a/b 2, /c 3");
    }
}
