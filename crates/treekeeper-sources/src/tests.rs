//! Tests of layers: files are written in a small notation; results and refusals are compared as text.
//!
//! The notation is not the tree-file language: properties hold JSON, and `b"..."` is a byte string.

use std::fmt::Write;
use std::sync::Arc;

use proptest::prelude::*;
use treekeeper_model::{RootScope, SourceFile, Text, Value, json_value};
use treekeeper_treefile::{FileNode, FileProperty};

use super::*;

/// Reads the notation: two blanks per level, `/name` a node, `key = JSON` a property.
fn file(name: &str, text: &str) -> FileTree {
    let node = |name: &str, at| FileNode {
        name: name.into(),
        properties: vec![],
        children: vec![],
        at,
    };
    let mut nodes = vec![node("", 0)];
    let mut path = vec![0];
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        let content = line.trim();
        let indent = line.len() - line.trim_start().len();
        let here = at + indent as u32;
        at += line.len() as u32;
        path.truncate(indent / 2 + 1);
        let parent = *path.last().unwrap();
        if let Some(name) = content.strip_prefix('/') {
            path.push(nodes.len());
            let id = nodes.len() as u32;
            nodes[parent].children.push(id);
            nodes.push(node(name, here));
        } else if let Some((key, value)) = content.rsplit_once(" = ") {
            let value = match value.strip_prefix("b\"") {
                Some(bytes) => Value::Bytes(bytes.trim_end_matches('"').as_bytes().into()),
                None if value == "BAD" => Value::Bytes(Box::from(&b"\xff"[..])),
                // Not every JSON text is an object, so the value is parsed as part of one.
                None => match json_value(format!("{{\"x\":{value}}}").as_bytes()).unwrap() {
                    Value::Object(mut entries) => entries.remove(0).1,
                    other => other,
                },
            };
            nodes[parent].properties.push(FileProperty {
                key: Text::from(key),
                value,
                at: here,
            });
        }
    }
    FileTree {
        source: Arc::new(SourceFile {
            name: name.into(),
            bytes: text.as_bytes().into(),
        }),
        nodes,
    }
}

fn show(desired: &DesiredTree) -> String {
    let mut out = String::new();
    for id in desired.tree.walk() {
        let data = String::from_utf8_lossy(&desired.tree.content(id).data).into_owned();
        writeln!(out, "{} {data}", desired.tree.path(id)).unwrap();
    }
    for (name, scope) in &*desired.roots {
        write!(out, "{name}: {scope:?}, ").unwrap();
    }
    out
}

fn refusals(diagnostics: &[Diagnostic]) -> String {
    let place = |label: &treekeeper_treefile::Label| {
        let start = label.span.start;
        let line = label.source.bytes[..start]
            .iter()
            .filter(|byte| **byte == b'\n')
            .count()
            + 1;
        let text = String::from_utf8_lossy(&label.source.bytes[label.span.clone()]).into_owned();
        format!("{}:{line} `{text}` {}", label.source.name, label.text)
    };
    let mut out = String::new();
    for found in diagnostics {
        writeln!(out, "{} {}", found.code.as_str(), found.message).unwrap();
        writeln!(out, "  at {}", place(&found.primary)).unwrap();
        if let Some(secondary) = &found.secondary {
            writeln!(out, "  and {}", place(secondary)).unwrap();
        }
        writeln!(out, "  help: {}", found.help.as_deref().unwrap_or("-")).unwrap();
    }
    out
}

fn merged_with(overlay: Overlay, limits: &LayerLimits, files: &[(&str, &str)]) -> String {
    let files = files.iter().map(|(name, text)| file(name, text)).collect();
    match merge(files, overlay, limits) {
        Ok(desired) => show(&desired),
        Err(diagnostics) => refusals(&diagnostics),
    }
}

fn merged(overlay: Overlay, files: &[(&str, &str)]) -> String {
    merged_with(overlay, &LayerLimits::default(), files)
}

#[test]
fn tree_files_are_combined_and_overlays_add_without_trimming() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        ("x.zkx", "/foo\n  /beep\n    a = 1\n/only\n"),
        ("foo.zk", "/foo\n  b = 2\n  a = 1\n  /bar\n"),
        ("bar.zk", "/bar\n  string_value = b\"raw\"\n"),
    ]), @r#"
    /bar raw
    /foo {"a":1,"b":2}
    /foo/bar {}
    /foo/beep {"a":1}
    /only {}
    bar: Trim, foo: Trim, only: Add,
    "#);
}

const BASE: (&str, &str) = ("a.zk", "/foo\n  a = 1\n  b = 2\n  /bar\n    c = 3\n");

#[test]
fn merge_overlay_changes_only_the_properties_it_sets() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        BASE,
        ("x.zkx", "/foo\n  /bar\n    c = 4\n    d = 5\n"),
        ("y.zkx", "/foo\n  b = 9\n  /bar\n    c = 4\n"),
    ]), @r#"
    /foo {"a":1,"b":9}
    /foo/bar {"c":4,"d":5}
    foo: Trim,
    "#);
}

#[test]
fn replace_overlay_replaces_all_properties_even_when_empty() {
    insta::assert_snapshot!(merged(Overlay::Replace, &[
        BASE,
        ("y.zkx", "/foo\n  b = 9\n"),
        ("x.zkx", "/foo\n  z = 1\n  /bar\n"),
    ]), @r#"
    /foo {"b":9}
    /foo/bar {}
    foo: Trim,
    "#);
}

#[test]
fn conflicting_overlays_are_rejected_with_both_locations() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        BASE,
        ("x.zkx", "/foo\n  a = 1\n  n = 1\n  l -> = \"/x\"\n"),
        ("y.zkx", "/foo\n  a = 2\n  n = 1.0\n  l -> = \"/y\"\n"),
    ]), @"
    TK0303 two overlays set a of /foo to different values
      at y.zkx:2 `a` set to a different value here
      and x.zkx:2 `a` first set here
      help: set the property in only one of the two files
    TK0303 two overlays set l -> of /foo to different values
      at y.zkx:4 `l` set to a different value here
      and x.zkx:4 `l` first set here
      help: set the property in only one of the two files
    TK0303 two overlays set n of /foo to different values
      at y.zkx:3 `n` set to a different value here
      and x.zkx:3 `n` first set here
      help: set the property in only one of the two files
    ");
}

#[test]
fn all_errors_in_all_files_are_reported() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        ("a.zk", "/foo\n/hosts\n  /x\n/treekeeper/x\n/role-locks\n  /db\n"),
        ("b.zk", "/bar\n/foo\n  /quux\n/p/q\n"),
        ("x.zkx", "/hosts-lock\n/bar\n  string_value = 7\n  /c\n    string_value = \"text\"\n"),
    ]), @"
    TK0301 the top-level znode /treekeeper is reserved
      at a.zk:4 `/treekeeper/x` cannot be defined in a tree file
      help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks
    TK0301 the top-level znode /hosts is reserved
      at a.zk:2 `/hosts` cannot be defined in a tree file
      help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks
    TK0302 the top-level znode /foo is defined in two .zk files
      at b.zk:2 `/foo` defined again here
      and a.zk:1 `/foo` first defined here
      help: merge the two definitions, or rename this file to .zkx to make it an overlay
    TK0304 the parent of /p/q is not defined
      at b.zk:4 `/p/q` no file defines /p
      help: define /p in this file, and indent this znode below it
    TK0301 the top-level znode /hosts-lock is reserved
      at x.zkx:1 `/hosts-lock` cannot be defined in a tree file
      help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks
    TK0113 the properties of /bar cannot be stored: string_value must be a byte string if it is the only property
      at x.zkx:3 `string_value` this property
      help: remove the string's u prefix, or add another property
    TK0113 the properties of /bar/c cannot be stored: string_value must be a byte string if it is the only property
      at x.zkx:5 `string_value` this property
      help: remove the string's u prefix, or add another property
    ");
}

#[test]
fn path_name_is_attached_to_its_parent_wherever_the_parent_is_defined() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        ("a.zk", "/b/c/d\n  /e/f\n/b/c\n  /d/e\n"),
        ("b.zk", "/b\n  x = 1\n"),
        ("x.zkx", "/b/c/d\n  y = 2\n/b//c\n  z = 3\n"),
    ]), @r#"
    /b {"x":1}
    /b/c {"z":3}
    /b/c/d {"y":2}
    /b/c/d/e {}
    /b/c/d/e/f {}
    b: Trim,
    "#);
}

#[test]
fn duplicate_znodes_written_as_paths_are_rejected() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        ("a.zk", "/a\n  /b\n/a/b\n//\n"),
        ("x.zkx", "/c\n  /d\n/c/d\n  p = 1\n"),
    ]), @"
    TK0108 a znode has no name
      at a.zk:4 `//` the path contains only slashes
      help: write the name after the slash
    TK0305 the znode /a/b is defined twice
      at a.zk:3 `/a/b` defined again here
      and a.zk:2 `/b` first defined here
      help: merge the two definitions
    TK0305 the znode /c/d is defined twice
      at x.zkx:3 `/c/d` defined again here
      and x.zkx:2 `/d` first defined here
      help: merge the two definitions
    ");
}

#[test]
fn merge_at_a_base_path_allows_live_parents_and_reserved_names() {
    let base = ZnodePath::parse("/base").unwrap();
    let files = || vec![file("-", "/a/b/c\n  p = 1\n/hosts\n/a/b/d\n")];
    let graft = merge_at(files(), Overlay::Merge, &LayerLimits::default(), &base).unwrap();
    insta::assert_snapshot!(format!("{}\n{:?}", show(&graft.desired), graft.live_parents), @r#"
    /a 
    /a/b 
    /a/b/c {"p":1}
    /a/b/d {}
    /hosts {}
    a: Trim, hosts: Trim, 
    ["/a", "/a/b"]
    "#);
    let reserved = ZnodePath::parse("/hosts/x").unwrap();
    let refused = merge_at(files(), Overlay::Merge, &LayerLimits::default(), &reserved).unwrap_err();
    assert_eq!(
        refused
            .iter()
            .filter(|found| found.code.as_str() == "TK0301")
            .count(),
        3
    );
}

#[test]
fn limits_are_enforced_at_their_exact_boundaries() {
    let text = "/ab\n  p = 1\n  /cd\n    /ef\n  /gh\n";
    let exact = LayerLimits {
        znodes: 4,
        depth: 3,
        path_bytes: 9,
        node_data_bytes: 7,
        child_names_bytes: 4,
        ..LayerLimits::default()
    };
    let judge = |limits: LayerLimits| merged_with(Overlay::Merge, &limits, &[("a.zk", text)]);
    assert!(judge(exact.clone()).starts_with("/ab"));
    let below = [
        judge(LayerLimits {
            znodes: 3,
            ..exact.clone()
        }),
        judge(LayerLimits {
            depth: 2,
            ..exact.clone()
        }),
        judge(LayerLimits {
            path_bytes: 8,
            ..exact.clone()
        }),
        judge(LayerLimits {
            node_data_bytes: 6,
            ..exact.clone()
        }),
        judge(LayerLimits {
            child_names_bytes: 3,
            ..exact
        }),
    ];
    insta::assert_snapshot!(below.concat(), @"
    TK0405 the files define 4 znodes
      at a.zk:5 `/gh` the limit is 3
      help: the limit is set by limits.znodes
    TK0403 /ab/cd/ef is 3 levels deep
      at a.zk:4 `/ef` the limit is 2
      help: the limit is set by limits.depth
    TK0404 the path /ab/cd/ef is 9 bytes
      at a.zk:4 `/ef` the limit is 8
      help: the limit is set by limits.path_bytes
    TK0406 the data of /ab is 7 bytes
      at a.zk:1 `/ab` the limit is 6
      help: the limit is set by limits.node_data_bytes
    TK0407 the child names of /ab total 4 bytes
      at a.zk:1 `/ab` the limit is 3
      help: the limit is set by limits.child_names_bytes
    ");
}

#[test]
fn non_utf8_bytes_in_json_properties_are_rejected() {
    insta::assert_snapshot!(merged(Overlay::Merge, &[
        ("a.zk", "/a\n  string_value = BAD\n"),
        ("x.zkx", "/a\n  other = 1\n"),
    ]), @r#"
    TK0114 the properties of /a cannot be stored: the byte string in "string_value" is not UTF-8
      at a.zk:2 `string_value` this property
      help: remove the bytes that are not UTF-8, or remove the znode's other properties
    "#);
}

/// Nodes of a file, as paths and properties, including each node's parents.
fn definitions() -> impl Strategy<Value = std::collections::BTreeMap<Vec<u8>, Vec<(u8, u8)>>> {
    let path = proptest::collection::vec(0..3u8, 1..4);
    let properties =
        proptest::collection::btree_map(0..3u8, 0..2u8, 0..3).prop_map(|map| map.into_iter().collect());
    proptest::collection::btree_map(path, properties, 0..8).prop_map(|nodes| {
        let mut all = nodes.clone();
        for path in nodes.keys() {
            for length in 1..path.len() {
                all.entry(path[..length].to_vec()).or_default();
            }
        }
        all
    })
}

/// Writes definitions as a file; `flat` writes each node as a path of its own.
fn written(name: &str, nodes: &std::collections::BTreeMap<Vec<u8>, Vec<(u8, u8)>>, flat: bool) -> FileTree {
    let mut text = String::new();
    for (path, properties) in nodes {
        let names: Vec<String> = path.iter().map(|name| format!("n{name}")).collect();
        let (indent, name) = if flat {
            (0, names.join("/"))
        } else {
            (2 * (path.len() - 1), names.last().unwrap().clone())
        };
        writeln!(text, "{:indent$}/{name}", "").unwrap();
        for (key, value) in properties {
            writeln!(text, "{:indent$}  k{key} = {value}", "").unwrap();
        }
    }
    file(name, &text)
}

proptest! {
    #[test]
    fn overlay_result_matches_a_map_merging_model(
        base in definitions(),
        first in definitions(),
        second in definitions(),
        replace in any::<bool>(),
        flat in any::<bool>(),
    ) {
        let mut expected: std::collections::BTreeMap<Vec<u8>, std::collections::BTreeMap<u8, u8>> = base
            .iter().map(|(path, properties)| (path.clone(), properties.iter().copied().collect())).collect();
        for (path, properties) in first.iter().chain(&second) {
            let node = expected.entry(path.clone()).or_default();
            if replace {
                node.clear();
            }
            node.extend(properties.iter().copied());
        }
        let conflict = !replace && first.iter().any(|(path, properties)| {
            let other = second.get(path).map_or(&[][..], |found| found);
            properties.iter().any(|(key, value)| other.iter().any(|(k, v)| k == key && v != value))
        });
        let files = vec![
            written("c.zkx", &second, flat),
            written("b.zkx", &first, false),
            written("a.zk", &base, flat),
        ];
        let overlay = if replace { Overlay::Replace } else { Overlay::Merge };
        match merge(files, overlay, &LayerLimits::default()) {
            Err(found) => prop_assert!(conflict && found.iter().all(|it| it.code.as_str() == "TK0303")),
            Ok(desired) => {
                prop_assert!(!conflict);
                let mut text = String::new();
                for (path, properties) in &expected {
                    let pairs: Vec<_> = properties.iter().map(|(k, v)| format!("\"k{k}\":{v}")).collect();
                    path.iter().for_each(|name| write!(text, "/n{name}").unwrap());
                    writeln!(text, " {{{}}}", pairs.join(",")).unwrap();
                }
                prop_assert!(show(&desired).starts_with(&text), "{}\n{text}", show(&desired));
                prop_assert_eq!(desired.tree.len(), expected.len());
                for (name, scope) in &*desired.roots {
                    let number: u8 = name[1..].parse().unwrap();
                    prop_assert_eq!(*scope == RootScope::Trim, base.contains_key(&vec![number]));
                }
            }
        }
    }
}
