//! Tests of mounts: the znodes that files become, refusals, and the round trip of an export.

use std::collections::BTreeMap;

use proptest::prelude::*;
use treekeeper_model::{DesiredTree, LiveNode, LiveTree, RootScope, Tree, ZnodePath};

use super::*;
use crate::Rules;

/// Returns what a tree file and mounts, each `AT FROM [no trim]`, desire together; files are `PATH=DATA`.
fn mounted(text: &str, mounts: &[&str], files: &[&str]) -> Result<DesiredTree, Vec<Diagnostic>> {
    let source = SourceFile {
        name: "a.zk".to_owned(),
        bytes: text.as_bytes().to_vec(),
    };
    let (desired, diagnostics) = crate::read(&[Arc::new(source)], &Rules::default());
    assert!(diagnostics.is_empty());
    let mut made = Vec::new();
    let mut wrong = Vec::new();
    for declaration in mounts {
        let words: Vec<&str> = declaration.splitn(3, ' ').collect();
        let json = format!(
            r#"{{"at":"{}","from":"{}","layout":"files","trim":{}}}"#,
            words[0],
            words[1],
            words.len() == 2
        );
        let declared = DeclaredMount::configured(&serde_json::from_str(&json).unwrap());
        let below = files.iter().filter_map(|file| {
            let (path, data) = file.split_once('=').unwrap();
            let rest = path.strip_prefix(declared.mount.from.as_str())?;
            Some((rest.trim_start_matches('/').to_owned(), data))
        });
        let below: Vec<(String, &str)> = below.collect();
        let listed = |(path, data): &(String, &str)| (path.clone().into_bytes(), data.len() as u64);
        let names: Vec<(Vec<u8>, u64)> = below.iter().map(listed).collect();
        let listed: Vec<MountEntry<'_>> = names
            .iter()
            .map(|(path, bytes)| MountEntry {
                path,
                kind: Kind::File,
                bytes: *bytes,
            })
            .collect();
        match select(&declared, &listed, &LayerLimits::default()) {
            Err(found) => wrong.extend(found),
            Ok(chosen) => {
                let file = |place: usize| MountedFile {
                    path: below[place].0.clone(),
                    data: below[place].1.as_bytes().into(),
                };
                made.push((declared, chosen.into_iter().map(file).collect()));
            }
        }
    }
    if wrong.is_empty() {
        let limits = LayerLimits::default();
        let budget = Budget::new(limits.expanded_bytes);
        mount_within(desired.unwrap(), made, &limits, &budget).map(|(desired, _)| desired)
    } else {
        Err(wrong)
    }
}

fn reported(text: &str, mounts: &[&str], files: &[&str]) -> String {
    match mounted(text, mounts, files) {
        Ok(desired) => {
            let tree = &desired.tree;
            let data = |id| String::from_utf8_lossy(&tree.content(id).data).into_owned();
            let nodes = tree.walk().map(|id| format!("{} {}\n", tree.path(id), data(id)));
            let nodes: String = nodes.collect();
            format!("{nodes}managed: {:?}", desired.roots)
        }
        Err(found) => {
            let said = found.iter().map(|one| format!("{} {}", one.code, one.message));
            said.collect::<Vec<_>>().join("\n")
        }
    }
}

#[test]
fn files_become_znodes_with_data_and_directories_become_empty_znodes() {
    let files = [
        "s/a/.znode-data=of a",
        "s/a/b=1",
        "s/a-b=2",
        "s/b/c/d=",
        "other=x",
    ];
    insta::assert_snapshot!(reported("/x\n", &["/configs/shop s"], &files), @r#"
    /configs 
    /configs/shop 
    /configs/shop/a of a
    /configs/shop/a/b 1
    /configs/shop/a-b 2
    /configs/shop/b 
    /configs/shop/b/c 
    /configs/shop/b/c/d 
    /x {}
    managed: {"configs/shop": Trim, "x": Trim}
    "#);
    insta::assert_snapshot!(reported("", &["/one other no trim"], &files), @r#"
    /one x
    managed: {"one": Keep}
    "#);
}

#[test]
fn mount_below_a_tree_file_root_belongs_to_that_root() {
    let files = ["s/a=1", "t/b=2"];
    let text = "/crm\n  n = 1\n";
    insta::assert_snapshot!(reported(text, &["/crm/files s", "/crm/files/more t"], &files), @r#"
    /crm {"n":1}
    /crm/files 
    /crm/files/a 1
    /crm/files/more 
    /crm/files/more/b 2
    managed: {"crm": Trim}
    "#);
    let roots = BTreeMap::from([("crm".into(), RootScope::Trim)]);
    assert_eq!(
        mounted(text, &["/crm/files s"], &files).unwrap().roots,
        roots.into()
    );
}

#[test]
fn znode_defined_by_two_sources_is_rejected() {
    let files = ["s/a=1", "s/t/b=2"];
    let of = |text, mounts: &[&str]| reported(text, mounts, &files);
    insta::assert_snapshot!([
        of("/a\n  /b\n", &["/a/b s"]),
        of("/a\n", &["/a s"]),
        of("", &["/a s", "/a s/t"]),
        of("", &["/a/t/b s", "/a s"]),
    ].join("\n"), @r"
    TK1304 a tree file and a mount both define /a/b
    TK1304 a tree file and a mount both define /a
    TK1304 two mounts define /a
    TK1304 two mounts define /a/t/b
    ");
}

#[test]
fn files_that_cannot_become_znodes_are_reported() {
    let pointer = "s/big=version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 9\n";
    assert_eq!(
        reported("", &["/a s"], &[pointer, "s/good=1"]),
        "TK0116 s/big is a Git LFS pointer, not the file itself"
    );
    let large = format!("s/large={}", "x".repeat(1_040_001));
    insta::assert_snapshot!(reported("", &["/a s"], &[&large, "s/x\u{1}=1"]).replace('\u{1}', "^A"), @"
    TK0406 s/large is 1040001 bytes; the limit for a znode is 1040000
    TK1306 the file name of s/x^A is not a valid znode name
    ");
    insta::assert_snapshot!(reported("", &["/a none"], &["s/x=1"]), @"TK1302 none does not exist or is an empty directory");
    let deep = format!("s/{}x=1", "d/".repeat(300));
    insta::assert_snapshot!(reported("", &["/a s"], &[&deep]).split('/').next_back().unwrap(), @"d is 257 levels deep; the limit is 256");
}

#[test]
fn mount_declarations_are_validated_before_listing_files() {
    let judged = |at: &str, from: &str, more: &str| {
        let text = format!("[[mount]]\nlayout = \"files\"\n  at = \"{at}\"\nfrom = \"{from}\"\n");
        let json = format!(r#"{{"at":"{at}","from":"{from}","layout":"files"{more}}}"#);
        let source = SourceFile {
            name: "treekeeper.toml".to_owned(),
            bytes: text.clone().into_bytes(),
        };
        let mount = serde_json::from_str(&json).unwrap();
        let declared = DeclaredMount::new(mount, Arc::new(source), 0);
        refused(&[declared])
            .iter()
            .map(Diagnostic::render)
            .collect::<String>()
    };
    assert_eq!(judged("/configs/shop", "x", ""), "");
    assert_eq!(judged("/brokers", "x", r#","i_know":true"#), "");
    insta::assert_snapshot!(judged("/configs", "../x", ""), @r#"
    error[TK1301]: ../x is outside the directory of the tree files
     --> treekeeper.toml:4:1
      |
    4 | from = "../x"
      | ^^^^^^^^^^^^^ outside the directory
      = help: use a path in or below the directory of the tree files
    "#);
    insta::assert_snapshot!(judged("/hosts/web", "x", ""), @r#"
    error[TK0301]: the top-level znode /hosts is reserved
     --> treekeeper.toml:3:3
      |
    3 |   at = "/hosts/web"
      |   ^^^^^^^^^^^^^^^^^ cannot be mounted
      = help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks
    "#);
    insta::assert_snapshot!(judged("/clickhouse", "x", ""), @r#"
    error[TK1303]: /clickhouse/tables contains runtime state, which a sync would overwrite or delete
     --> treekeeper.toml:3:3
      |
    3 |   at = "/clickhouse"
      |   ^^^^^^^^^^^^^^^^^^ mounted here
      = help: mount only configuration, such as Solr's /configs; to mount this znode anyway, add `i_know = true`
    "#);
}

fn live(nodes: &BTreeMap<String, Vec<u8>>) -> LiveTree {
    let node = |data: &[u8]| LiveNode {
        data: data.into(),
        version: treekeeper_model::DataVersion(1),
        ..LiveNode::unread()
    };
    let mut tree = Tree::new(node(b""));
    for (path, data) in nodes {
        let names: Vec<&str> = path.split('/').collect();
        let mut at = tree.root();
        for name in &names {
            at = match tree.child(at, name) {
                Some(child) => child,
                None => tree.add(at, name, node(b"")),
            };
        }
        tree.content_mut(at).data = data.as_slice().into();
    }
    tree
}

/// Returns the tree that the exported files of `/a` mount back to, and its paths.
fn mounted_back(live: &LiveTree) -> Vec<(String, Vec<u8>)> {
    let start = live.find(&ZnodePath::fixed("/a")).unwrap();
    let exported = export_files(live, start, &LayerLimits::default());
    assert!(exported.left_out.is_empty(), "{:?}", exported.left_out);
    let mount = r#"{"at":"/a","from":"x","layout":"files"}"#;
    let declared = DeclaredMount::configured(&serde_json::from_str(mount).unwrap());
    let files = exported.files.iter();
    let listed: Vec<MountEntry<'_>> = files
        .map(|(path, data)| MountEntry {
            path: path.as_bytes(),
            kind: Kind::File,
            bytes: data.len() as u64,
        })
        .collect();
    let chosen = select(&declared, &listed, &LayerLimits::default()).unwrap();
    assert_eq!(chosen.len(), listed.len());
    let files = exported.files.clone().into_iter();
    let files = files.map(|(path, data)| MountedFile { path, data }).collect();
    let (empty, _) = crate::read(&[], &Rules::default());
    let desired = mount_all(empty.unwrap(), declared, files);
    let node = |id| {
        (
            desired.tree.path(id).to_string(),
            desired.tree.content(id).data.to_vec(),
        )
    };
    desired.tree.walk().map(node).collect()
}

fn mount_all(empty: DesiredTree, declared: DeclaredMount, files: Vec<MountedFile>) -> DesiredTree {
    let limits = LayerLimits::default();
    let budget = Budget::new(limits.expanded_bytes);
    mount_within(empty, vec![(declared, files)], &limits, &budget)
        .unwrap()
        .0
}

proptest! {
    #[test]
    fn exported_files_mount_back_to_the_same_bytes(
        nodes in prop::collection::btree_map("a(/(\\.?[a-c]|é x)){0,4}", prop::collection::vec(any::<u8>(), 0..4), 1..12)
    ) {
        let live = live(&nodes);
        let node = |id| (live.path(id).to_string(), live.content(id).data.to_vec());
        let expected: Vec<_> = live.walk().map(node).collect();
        prop_assert_eq!(mounted_back(&live), expected);
    }
}

#[test]
fn znodes_that_cannot_be_exported_as_files_are_reported() {
    let names = [
        "a/.GIT",
        "a/git~1",
        "a/.gitignore",
        "a/.znode-data",
        "a/b/.git. /x",
        "a/good",
    ];
    let nodes = names.map(|name| (name.to_owned(), b"1".to_vec()));
    let tree = live(&BTreeMap::from(nodes));
    let start = tree.find(&ZnodePath::fixed("/a")).unwrap();
    let exported = export_files(&tree, start, &LayerLimits::default());
    let said = exported
        .left_out
        .iter()
        .map(|one| format!("{} {}: {}\n", one.path, one.below, one.reason));
    insta::assert_snapshot!(said.collect::<String>(), @"
    /a/.GIT 0: git cannot store a file with this name
    /a/.gitignore 0: a file with this name has a special meaning to git
    /a/.znode-data 0: this file name is reserved for the data of its directory
    /a/b/.git.  1: git cannot store a file with this name
    /a/git~1 0: git cannot store a file with this name
    ");
    let files: Vec<&str> = exported.files.iter().map(|(path, _)| path.as_str()).collect();
    assert_eq!(files, ["b", "good"]);
}
