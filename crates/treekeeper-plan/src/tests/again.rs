//! The law of the cache: a plan that skips cached subtrees equals the full plan, after any edits between two plans.

use proptest::prelude::*;
use treekeeper_model::Mounted;
use treekeeper_model::protect::{Glob, ProtectedBy, Protection};

use super::*;

const DATA: [&str; 6] = [
    "",
    "{\"x\":1}",
    "{ \"x\" : 1 }",
    "{\"x\":1,\"y ->\":\"/a\"}",
    "{\"x =>\":\"/a x\"}",
    "raw",
];

/// An edit of the files or of the servers.
#[derive(Clone, Debug)]
enum Edit {
    Desire(Vec<u8>, usize),
    Forsake(Vec<u8>),
    /// How far the files reach at a top-level node; not at all from 3 on.
    Reach(u8, u8),
    Mount(Option<(Vec<u8>, bool)>),
    /// The last is whether it is ephemeral.
    Write(Vec<u8>, usize, bool),
    Delete(Vec<u8>),
}

/// What is asked of one plan.
#[derive(Clone, Debug)]
struct Wish {
    prunes: bool,
    within: Option<Vec<u8>>,
    protects: bool,
}

fn path(names: &[u8]) -> ZnodePath {
    let names: Vec<&str> = names
        .iter()
        .map(|name| ["a", "b", "role-locks"][*name as usize])
        .collect();
    ZnodePath::root().join(&names.join("/"))
}

fn edits() -> impl Strategy<Value = Vec<(Vec<Edit>, Wish)>> {
    let names = || proptest::collection::vec(0..3_u8, 1..5);
    let edit = prop_oneof![
        4 => (names(), 0..DATA.len()).prop_map(|(path, data)| Edit::Desire(path, data)),
        1 => names().prop_map(Edit::Forsake),
        1 => (0..3_u8, 0..5_u8).prop_map(|(top, reach)| Edit::Reach(top, reach)),
        1 => proptest::option::of((names(), any::<bool>())).prop_map(Edit::Mount),
        5 => (names(), 0..DATA.len(), proptest::bool::weighted(0.2))
            .prop_map(|(path, data, ephemeral)| Edit::Write(path, data, ephemeral)),
        1 => names().prop_map(Edit::Delete),
    ];
    let wish = (
        any::<bool>(),
        proptest::option::weighted(0.1, names()),
        proptest::bool::weighted(0.2),
    )
        .prop_map(|(prunes, within, protects)| Wish {
            prunes,
            within,
            protects,
        });
    proptest::collection::vec((proptest::collection::vec(edit, 0..6), wish), 1..12)
}

fn put<T: Clone>(tree: &mut Tree<T>, path: &ZnodePath, parent: &T, content: T) {
    let mut at = tree.root();
    for name in path.names() {
        at = match tree.child(at, name) {
            Some(child) => child,
            None => tree.add(at, name, parent.clone()),
        };
    }
    *tree.content_mut(at) = content;
}

fn remove<T: Clone>(tree: &mut Tree<T>, path: &ZnodePath) {
    if let Some(id) = tree.find(path) {
        tree.detach(id);
    }
}

fn happen(edit: Edit, desired: &mut DesiredTree, live: &mut LiveTree, number: i64) {
    let node = |data: &str| DesiredNode {
        data: data.as_bytes().into(),
    };
    match edit {
        Edit::Desire(names, data) => {
            let path = path(&names);
            put(&mut desired.tree, &path, &node("{}"), node(DATA[data]));
            let top = path.names().next().unwrap().into();
            Arc::make_mut(&mut desired.roots)
                .entry(top)
                .or_insert(RootScope::Trim);
        }
        Edit::Forsake(names) => {
            remove(&mut desired.tree, &path(&names));
            Arc::make_mut(&mut desired.roots).remove(&path(&names).as_str()[1..]);
        }
        Edit::Reach(top, reach) => {
            let name: Box<str> = path(&[top]).name().into();
            match [RootScope::Trim, RootScope::Keep, RootScope::Add].get(reach as usize) {
                Some(scope) if desired.tree.child(desired.tree.root(), &name).is_some() => {
                    Arc::make_mut(&mut desired.roots).insert(name, *scope);
                }
                _ => drop(Arc::make_mut(&mut desired.roots).remove(&name)),
            }
        }
        Edit::Mount(mount) => {
            let mount = mount.map(|(names, trims)| Mounted {
                has_content_warnings: true,
                warnings: Default::default(),
                at: path(&names),
                trims,
            });
            desired.mounted = mount.into_iter().collect();
            for mounted in &desired.mounted {
                put(&mut desired.tree, &mounted.at, &node(""), node("raw"));
                let root = mounted.at.as_str()[1..].into();
                Arc::make_mut(&mut desired.roots)
                    .entry(root)
                    .or_insert(RootScope::Trim);
            }
        }
        Edit::Write(names, data, ephemeral) => {
            let content = live_node(DATA[data].as_bytes(), number, ephemeral);
            put(live, &path(&names), &live_node(b"", number, false), content);
        }
        Edit::Delete(names) => remove(live, &path(&names)),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, ..ProptestConfig::default() })]

    #[test]
    fn cached_plan_equals_the_full_plan(steps in edits()) {
        let (mut desired, mut live) = (desired(&[], &[]), live(&[]));
        let (mut memory, mut number) = (DiffCache::default(), 0);
        for (edits, wish) in steps {
            for edit in edits {
                number += 1;
                happen(edit, &mut desired, &mut live, number);
            }
            let roots = names(&["a", "b"]);
            let protection = Protection {
                glob: Glob::parse("/a/**").unwrap(),
                protected_by: ProtectedBy::Configuration,
            };
            let options = DiffOptions {
                prune: if wish.prunes { roots.clone() } else { names(&[]) },
                deployed_roots: roots,
                within: wish.within.map(|names| path(&names)),
                protections: wish.protects.then(|| Protections {
                    globs: vec![protection],
                    deployed: desired.clone().into(),
                }),
                ..DiffOptions::default()
            };
            let plan = diff(&desired, &live, &options);
            let again = diff_cached(&desired, &live, &options, &mut memory);
            prop_assert_eq!(&again, &plan);
            let budget = DeleteBudget { znodes_max: 1, percent_max: 10 };
            prop_assert_eq!(again.over_budget(&budget, None), plan.over_budget(&budget, None));
            // A mapped tree has no digests.
            let unhashed = DesiredTree { tree: desired.tree.clone().map(|node| node), ..desired.clone() };
            let (again, full) = (TreeDigest::of(&desired), TreeDigest::of(&unhashed));
            prop_assert_eq!(again.force(), full.force());
        }
    }
}

#[test]
fn unchanged_subtree_is_served_from_the_diff_cache() {
    let nodes = ["/r", "/r/a", "/r/a/x", "/r/a/y", "/r/b", "/r/b/x", "/r/b/y"].map(|path| (path, "1"));
    let (desired, mut live) = (desired(&nodes, &[]), live(&nodes));
    let (mut memory, options) = (DiffCache::default(), DiffOptions::default());
    assert_eq!(diff_cached(&desired, &live, &options, &mut memory).unchanged, 7);
    // The next plan shows which of the entries it has believed.
    memory.equal.values_mut().for_each(|equal| equal.unchanged += 100);
    *live.content_mut(live.find(&ZnodePath::fixed("/r/a/x")).unwrap()) = live_node(b"2", 9, false);
    let plan = diff_cached(&desired, &live, &options, &mut memory);
    assert_eq!((plan.changes.len(), plan.unchanged), (1, 106));
}
