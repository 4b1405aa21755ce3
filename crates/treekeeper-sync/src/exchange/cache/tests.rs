//! A cache with concurrent writers: in any order of writes, its answer equals the tree.

use std::collections::{BTreeMap, VecDeque};

use proptest::prelude::*;
use treekeeper_model::{DataVersion, SharedBytes, Zxid};

use super::*;

/// A server with one watcher, whose reports are on their way for a while.
#[derive(Default)]
struct Server {
    znodes: BTreeMap<ZnodePath, LiveNode>,
    zxid: i64,
    reports: VecDeque<ZnodePath>,
}

impl Server {
    fn has_children(&self, path: &ZnodePath) -> bool {
        let mut below = self.znodes.keys().filter(|other| other.is_within(path));
        below.nth(1).is_some()
    }

    /// Creates or writes a znode, or deletes it, if the real server would.
    fn edit(&mut self, path: &ZnodePath, deletes: bool) {
        let parent = path.parent().filter(|parent| !parent.is_root());
        let is_possible = if deletes {
            self.znodes.contains_key(path) && !self.has_children(path)
        } else {
            parent.is_none_or(|parent| self.znodes.contains_key(&parent))
        };
        if !is_possible {
            return;
        }
        self.zxid += 1;
        self.reports.push_back(path.clone());
        if deletes {
            self.znodes.remove(path);
            return;
        }
        let zxid = Zxid(self.zxid);
        let new = LiveNode {
            czxid: zxid,
            version: DataVersion(-1),
            ..LiveNode::unread()
        };
        let node = self.znodes.entry(path.clone()).or_insert(new);
        node.version.0 += 1;
        (node.mzxid, node.data) = (zxid, SharedBytes::from(self.zxid.to_string().into_bytes()));
    }

    /// Reads some of the missing znodes, as one request does, or the rest.
    fn read(&self, scope: &Scope, tree: &mut LiveTree, part: std::ops::Range<usize>) {
        let subtrees = scope.subtrees.iter().map(|path| (path, true));
        let reads = subtrees.chain(scope.nodes.iter().map(|path| (path, false)));
        for (wanted, descends) in reads.skip(part.start).take(part.len()) {
            let is_read = |path: &ZnodePath| path == wanted || (descends && path.is_within(wanted));
            for (path, node) in self.znodes.iter().filter(|(path, _)| is_read(path)) {
                put(tree, path, node);
            }
        }
    }

    fn paths(&self, scope: &Scope) -> Vec<String> {
        let is_in = |path: &&ZnodePath| scope.subtrees.iter().any(|subtree| path.is_within(subtree));
        let shown = |path: &ZnodePath| format!("{path} {:?}", self.znodes[path]);
        self.znodes.keys().filter(is_in).map(shown).collect()
    }
}

fn put(tree: &mut LiveTree, path: &ZnodePath, node: &LiveNode) {
    let mut at = tree.root();
    for name in path.names() {
        at = match tree.child(at, name) {
            Some(child) => child,
            None => tree.add(at, name, LiveNode::unread()),
        };
    }
    *tree.content_mut(at) = node.clone();
}

fn paths(tree: &LiveTree, scope: &Scope) -> Vec<String> {
    let mut found: Vec<(ZnodePath, String)> = Vec::new();
    for top in scope.subtrees.iter().filter_map(|path| tree.find(path)) {
        let shown = |id| (tree.path(id), format!("{} {:?}", tree.path(id), tree.content(id)));
        found.extend(tree.walk_from(top).map(shown));
    }
    found.sort();
    found.into_iter().map(|(_, shown)| shown).collect()
}

#[derive(Clone, Debug)]
enum Event {
    Edit(Vec<u8>, bool),
    /// This many reports arrive.
    Arrive(usize),
    /// A look at these roots, with these edits between the requests.
    Look(Vec<u8>, Vec<(Vec<u8>, bool)>),
    /// The connection breaks: reports that are on their way are lost.
    Break,
}

fn path(names: &[u8]) -> ZnodePath {
    let names: Vec<String> = names.iter().map(|name| format!("n{name}")).collect();
    ZnodePath::root().join(&names.join("/"))
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let edit = || {
        (
            proptest::collection::vec(0..3_u8, 1..4),
            proptest::bool::weighted(0.3),
        )
    };
    let event = prop_oneof![
        6 => edit().prop_map(|(path, deletes)| Event::Edit(path, deletes)),
        1 => (0..4_usize).prop_map(Event::Arrive),
        2 => (proptest::collection::vec(0..3_u8, 1..4), proptest::collection::vec(edit(), 0..4))
            .prop_map(|(roots, edits)| Event::Look(roots, edits)),
        1 => Just(Event::Break),
    ];
    proptest::collection::vec(event, 0..80)
}

/// Reads `scope` while other clients write, and returns the result.
fn look(cache: &mut TreeCache, server: &mut Server, scope: &Scope, edits: &[(Vec<u8>, bool)]) -> LiveTree {
    server.reports.drain(..).for_each(|path| cache.wrote(path));
    let missing = cache.missing(scope);
    let mut read = Tree::new(LiveNode::unread());
    for (number, (names, deletes)) in edits.iter().enumerate() {
        server.read(&missing.scope, &mut read, number..number + 1);
        server.edit(&path(names), *deletes);
    }
    server.read(&missing.scope, &mut read, edits.len()..usize::MAX);
    cache
        .take(missing, &read)
        .expect("nothing was forgotten meanwhile")
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, ..ProptestConfig::default() })]

    #[test]
    fn cache_matches_the_live_tree_after_any_sequence_of_writes(events in events()) {
        let (mut cache, mut server) = (TreeCache::default(), Server::default());
        for event in events {
            match event {
                Event::Edit(names, deletes) => server.edit(&path(&names), deletes),
                Event::Arrive(count) => {
                    let count = count.min(server.reports.len());
                    server.reports.drain(..count).for_each(|path| cache.wrote(path));
                }
                Event::Break => {
                    server.reports.clear();
                    cache.forget();
                }
                Event::Look(roots, edits) => {
                    let roots: BTreeSet<ZnodePath> = roots.iter().map(|root| path(&[*root])).collect();
                    let scope = Scope { ignored: Default::default(), subtrees: roots.into_iter().collect(), nodes: Vec::new() };
                    look(&mut cache, &mut server, &scope, &edits);
                    // The next read sees the writes made during this read.
                    let seen = look(&mut cache, &mut server, &scope, &[]);
                    prop_assert_eq!(paths(&seen, &scope), server.paths(&scope));
                }
            }
        }
    }
}

#[test]
fn only_modified_znodes_are_reread() {
    let (mut cache, mut server) = (TreeCache::default(), Server::default());
    let scope = Scope::new(vec![path(&[1]), path(&[2])], Vec::new());
    for names in [&[1_u8][..], &[1, 1], &[2], &[2, 1]] {
        server.edit(&path(names), false);
    }
    look(&mut cache, &mut server, &scope, &[]);
    server.edit(&path(&[2, 1]), false);
    server.reports.drain(..).for_each(|path| cache.wrote(path));
    let missing = cache.missing(&scope).scope;
    assert_eq!((missing.subtrees, missing.nodes), (vec![], vec![path(&[2, 1])]));
}

#[test]
fn invalidated_znodes_stay_pending_until_they_are_read() {
    let (mut cache, mut server) = (TreeCache::default(), Server::default());
    let scope = Scope::new(vec![path(&[1])], Vec::new());
    server.edit(&path(&[1]), false);
    look(&mut cache, &mut server, &scope, &[]);
    cache.wrote(path(&[1]));
    assert_eq!(cache.missing(&scope).scope.nodes, [path(&[1])]);
    cache.wrote(path(&[1, 1]));
    assert_eq!(cache.missing(&scope).scope.nodes, [path(&[1]), path(&[1, 1])]);
}

#[test]
fn read_started_before_a_cache_reset_is_discarded() {
    let (mut cache, scope) = (TreeCache::default(), Scope::default());
    let missing = cache.missing(&scope);
    cache.forget();
    assert!(cache.take(missing, &Tree::new(LiveNode::unread())).is_none());
}

#[test]
fn unreadable_znodes_are_never_cached() {
    let mut cache = TreeCache::default();
    let scope = Scope::new(vec![path(&[1])], Vec::new());
    let missing = cache.missing(&scope);
    let mut read = Tree::new(LiveNode::unread());
    read.add(read.root(), "n1", LiveNode::unread());
    cache.take(missing, &read);
    assert_eq!(cache.missing(&scope).scope, scope);
}
