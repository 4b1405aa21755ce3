//! Laws of mounts over random trees of bytes: what is exported plans to nothing, what is applied reads back, layers are
//! associative, and a renamed file is one delete and one create.

// An invalid case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use treekeeper_model::{DataVersion, DesiredTree, LiveNode, LiveTree, ZnodePath, Zxid};
use treekeeper_plan::{Change, DiffOptions, Plan, diff};
use treekeeper_sources::{self as layer, DeclaredMount, LayerLimits, MountedFile, Rules, export_files};
use treekeeper_treefile::budget::Budget;

/// Data by the path of their znode, from the mount on.
type Bytes = BTreeMap<String, Vec<u8>>;

/// Files of up to three directories above each other; no file is also a directory.
fn files() -> impl Strategy<Value = Bytes> {
    let path = "([ab]d/){0,3}([a-c]|é x|a\\.b|\\.h)";
    btree_map(path, vec(any::<u8>(), 1..4), 1..12)
}

fn node(data: &[u8], number: usize) -> LiveNode {
    LiveNode {
        acl_version: 0,
        data: data.into(),
        version: DataVersion(number as i32),
        czxid: Zxid(1 + number as i64),
        mzxid: Zxid(1 + number as i64),
        mtime_ms: 0,
        ephemeral_owner: None,
    }
}

/// Returns a live tree of `/m` and what is below it.
fn live(below: &Bytes) -> LiveTree {
    let mut tree = LiveTree::new(node(b"", 0));
    let top = tree.add(tree.root(), "m", node(b"", 1));
    for (number, (path, data)) in below.iter().enumerate() {
        let mut at = top;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            at = match tree.child(at, name) {
                Some(child) => child,
                None => tree.add(at, name, node(b"", number + 2)),
            };
        }
        tree.content_mut(at).data = data.as_slice().into();
    }
    tree
}

fn mounted_file((path, data): (&String, &Vec<u8>)) -> MountedFile {
    MountedFile {
        path: path.clone(),
        data: data.as_slice().into(),
    }
}

/// Returns what layers of files desire at `/m`, the lowest first.
fn desired(layers: &[&Bytes]) -> DesiredTree {
    let mount = r#"{"at":"/m","from":"x","layout":"files"}"#;
    let mounts = layers.iter().enumerate().map(|(place, files)| {
        let declared = DeclaredMount::configured(&serde_json::from_str(mount).unwrap());
        let files = files.iter().map(mounted_file).collect();
        (declared.below(&format!("layer{place}")), files)
    });
    let (empty, _) = layer::read(&[], &Rules::default());
    let limits = LayerLimits::default();
    let budget = Budget::new(limits.expanded_bytes);
    layer::mount_within(empty.unwrap(), mounts.collect(), &limits, &budget)
        .unwrap()
        .0
}

fn data_of(desired: &DesiredTree) -> Bytes {
    let tree = &desired.tree;
    let node = |id| (tree.path(id).to_string(), tree.content(id).data.to_vec());
    tree.walk().map(node).collect()
}

fn plan(desired: &DesiredTree, live: &LiveTree) -> Plan {
    diff(desired, live, &DiffOptions::default())
}

/// Returns the znodes after the changes, as a server makes them one by one.
fn applied(live: &LiveTree, changes: &[Change]) -> Result<Bytes, TestCaseError> {
    let node = |id| (live.path(id).to_string(), live.content(id).data.to_vec());
    let mut znodes: Bytes = live.walk().map(node).collect();
    for change in changes {
        let path = change.path().to_string();
        let above = path.rsplit_once('/').map_or("", |(above, _)| above).to_owned();
        match change.data() {
            None => {
                let below = format!("{path}/");
                prop_assert!(
                    !znodes.keys().any(|known| known.starts_with(&below)),
                    "{path} has children"
                );
                prop_assert!(znodes.remove(&path).is_some(), "{path} is absent");
            }
            Some(data) => {
                prop_assert!(
                    above.is_empty() || znodes.contains_key(&above),
                    "{path} has no parent"
                );
                let was_there = znodes.insert(path, data.to_vec()).is_some();
                prop_assert_eq!(was_there, matches!(change, Change::Set { .. }));
            }
        }
    }
    Ok(znodes)
}

/// Returns what is at `/m`, exported as files.
fn exported(live: &LiveTree) -> Bytes {
    let start = live.find(&ZnodePath::parse("/m").unwrap()).unwrap();
    let exported = export_files(live, start, &LayerLimits::default());
    assert!(exported.left_out.is_empty(), "{:?}", exported.left_out);
    exported
        .files
        .into_iter()
        .map(|(path, data)| (path, data.to_vec()))
        .collect()
}

/// Returns the files that mean the same as several layers.
fn joined(layers: &[&Bytes]) -> Bytes {
    let below = data_of(&desired(layers)).into_iter();
    let below = below.filter_map(|(path, data)| Some((path.strip_prefix("/m/")?.to_owned(), data)));
    exported(&live(&below.collect()))
}

proptest! {
    #[test]
    fn exported_files_produce_an_empty_plan(znodes in btree_map("[a-c](/[a-c]){0,3}", vec(any::<u8>(), 0..4), 1..12)) {
        let live = live(&znodes);
        prop_assert_eq!(plan(&desired(&[&exported(&live)]), &live).changes, []);
    }

    #[test]
    fn applying_a_plan_produces_the_desired_tree(files in files(), before in files()) {
        let (desired, before) = (desired(&[&files]), live(&before));
        let after = applied(&before, &plan(&desired, &before).changes)?;
        prop_assert_eq!(after, data_of(&desired));
    }

    #[test]
    fn layers_are_associative(a in files(), b in files(), c in files()) {
        let all = data_of(&desired(&[&a, &b, &c]));
        prop_assert_eq!(&data_of(&desired(&[&joined(&[&a, &b]), &c])), &all);
        prop_assert_eq!(&data_of(&desired(&[&a, &joined(&[&b, &c])])), &all);
    }

    #[test]
    fn renaming_a_file_plans_one_delete_and_one_create(files in files(), place: prop::sample::Index) {
        let live = live(&files);
        let mut renamed = files.clone();
        let old = place.get(&files.keys().cloned().collect::<Vec<_>>()).clone();
        let data = renamed.remove(&old).unwrap();
        let new = format!("{old}-new");
        renamed.insert(new.clone(), data.clone());
        let changes = plan(&desired(&[&renamed]), &live).changes;
        let said: Vec<_> = changes.iter().map(|change| (change.action(), change.path().to_string())).collect();
        prop_assert_eq!(said.len(), 2, "{:?}", said);
        prop_assert!(said.contains(&("delete", format!("/m/{old}"))), "{:?}", said);
        let create = changes.iter().find(|change| change.path().as_str() == format!("/m/{new}"));
        prop_assert_eq!(create.and_then(Change::data), Some(data.as_slice()));
    }
}
