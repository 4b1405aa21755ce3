//! Tests of `leaves` files: parsing, errors and their locations, and the round trip of printed files.

mod spring;

use std::collections::BTreeMap;

use proptest::prelude::*;
use treekeeper_formats::{Document, Format};
use treekeeper_model::{DataVersion, LiveNode, LiveTree, Tree};

use super::*;

/// Reads a file with a mount that has these further keys.
fn read(name: &str, bytes: &[u8], keys: &str) -> Result<Leaves, Vec<Diagnostic>> {
    let file = SourceFile {
        name: name.to_owned(),
        bytes: bytes.to_vec(),
    };
    let mount = format!(r#"{{"at":"/a","from":"{name}","layout":"leaves"{keys}}}"#);
    leaves(
        &Arc::new(file),
        &serde_json::from_str(&mount).unwrap(),
        &LayerLimits::default(),
    )
}

const SLASH: &str = "";
const DOT: &str = r#","separator":".""#;

fn lines(leaves: &[Leaf], diagnostics: &[Diagnostic]) -> String {
    let leaves = leaves
        .iter()
        .map(|leaf| format!("{} = {:?}", leaf.path, leaf.text));
    let said = diagnostics.iter().map(|one| {
        let (line, column) = one.place();
        format!("{} {line}:{column} {}", one.code, one.message)
    });
    leaves.chain(said).collect::<Vec<_>>().join("\n")
}

fn reported(name: &str, text: impl AsRef<[u8]>, keys: &str) -> String {
    match read(name, text.as_ref(), keys) {
        Ok(read) => lines(&read.leaves, &read.warnings),
        Err(found) => lines(&[], &found),
    }
}

#[test]
fn scalars_keep_their_source_spelling() {
    let text = "# Spring\nserver:\n  port: 8080\n  ratio: 1.50\n  since: 2026-01-02\n  on: true\n  quoted: \"a\\n'b'\"\n  none:\n  empty: {}\n  text: |\n    one\n    two\nhosts: [a, {b: 1}]\n";
    insta::assert_snapshot!(reported("a.yaml", text, SLASH), @r#"
    server/port = "8080"
    server/ratio = "1.50"
    server/since = "2026-01-02"
    server/on = "true"
    server/quoted = "a\n'b'"
    server/none = ""
    server/empty = ""
    server/text = "one\ntwo\n"
    hosts[0] = "a"
    hosts[1]/b = "1"
    "#);
    insta::assert_snapshot!(reported("a.yaml", text, DOT), @r#"
    server.port = "8080"
    server.ratio = "1.50"
    server.since = "2026-01-02"
    server.on = "true"
    server.quoted = "a\n'b'"
    server.none = ""
    server.empty = ""
    server.text = "one\ntwo\n"
    hosts[0] = "a"
    hosts[1].b = "1"
    "#);
}

#[test]
fn json_and_properties_files_are_parsed_into_leaves() {
    insta::assert_snapshot!(reported("a.json", "{\n\t\"a\": {\"b\": 1.50, \"c\": null},\n\t\"smile\": \"\\ud83d\\ude00 \\\\u0041\"\n}\n", SLASH), @r#"
    a/b = "1.50"
    a/c = ""
    smile = "😀 \\u0041"
    "#);
    let text = "# comment\n! another\nserver.port=8080\nserver.host : a b \\\n    c\nempty\nodd\\ key\\=x = \\u00e9\\t\n";
    insta::assert_snapshot!(reported("a.properties", text, SLASH), @r#"
    server/port = "8080"
    server/host = "a b c"
    empty = ""
    odd key=x = "é\t"
    "#);
    insta::assert_snapshot!(reported("a.properties", text, DOT), @r#"
    server.port = "8080"
    server.host = "a b c"
    empty = ""
    odd key=x = "é\t"
    "#);
}

#[test]
fn ambiguous_or_invalid_files_are_rejected_with_their_position() {
    let of = |text: &str| reported("a.yaml", text, SLASH);
    insta::assert_snapshot!([
        of("a: 1\nb: 2\na: 3\n"),
        of("a: !!int 1\n"),
        of("a/b: 1\n"),
        of("? [a]\n: 1\n"),
        of("- a\n"),
        of("text\n"),
        of("a: [1\n"),
        of("a: 1\n \tb: 2\n"),
        of("\"\": {a: 1}\n"),
        of("..: 1\n"),
        of("a: [1]\n'a[0]': 2\n"),
        of("a: {\"\": {b: 1}}\n"),
        of("a: 1\n\0b: 2\n"),
        of("a: 1\n---\ntext\n"),
        reported("a.yaml", "a.b: 1\na: {b: 2}\n", DOT),
        reported("a.yaml", "cors: {'[/api]': 1}\n", DOT),
        reported("a.properties", "cors[/api]=1\n", DOT),
        reported("a.properties", "a.b=1\na/b=2\n", SLASH),
        reported("a.properties", "a..b=1\n", SLASH),
        reported("a.properties", "a=\\u+041\n", SLASH),
        reported("a.properties", "a=1\nb=\\ud83d\n", SLASH),
        reported("a.properties", "a\0=\x001\0", SLASH),
        reported("a.properties", "<<<<<<< HEAD\na=1\n=======\na=2\n>>>>>>> topic\n", SLASH),
        reported("a.properties", "<?xml version='1.0'?>\n<properties/>\n", SLASH),
        reported("a.properties", "{\n  \"a\": 1\n}\n", SLASH),
        reported("a.json", "{\n  \"port\": 80 // for now\n}\n", SLASH),
        reported("a.json", "{\"a\": 1,}", SLASH),
        reported("a.json", "{'a': 1}", SLASH),
        reported("a.json", "{\"a\": tru}", SLASH),
        reported("a.json", "{\"a\": \"\\ud83d\"}", SLASH),
        reported("a.json", "{\"a\": 1}\n{\"b\": 2}", SLASH),
        reported("a.json", "{\"a\": 1, \"a\": 2}", SLASH),
        reported("a.json", "a: 1\n", SLASH),
        reported("a.json", format!("{{\"a\":{}{}}}", "[".repeat(10_000), "]".repeat(10_000)), SLASH),
        reported("a.properties", "a..b=1\n=2\nc=\\u12\n", SLASH),
        reported("a.ini", "a=1\n", SLASH),
        reported("a.yaml", "[".repeat(10_000), SLASH),
        reported("a.yaml", format!("a: {}", "[".repeat(10_000)), SLASH),
    ].join("\n"), @r"
    TK1308 3:1 duplicate key a
    TK1310 1:4 YAML tags are not supported
    TK1308 1:1 the key a/b contains /, which is the key separator
    TK1307 1:3 a key must be a string, not a map or a list
    TK1307 1:1 the file contains a list, not a map of keys
    TK1307 1:1 the file contains a single value, not a map of keys
    TK1307 2:1 while parsing a flow sequence, expected ',' or ']'
    TK1307 2:4 mapping values are not allowed in this context
    TK1307 1:1 a key is empty
    TK1306 1:1 .. is not a valid znode name
    TK1308 2:1 a[0] is already defined
    TK1307 1:5 a key is empty
    TK0112 2:1 the file contains a NUL byte
    TK1307 3:1 the file contains a single value, not a map of keys
    TK1308 2:5 a.b is already defined
    TK1308 1:8 the key [/api] contains /, which is the key separator
    TK1308 1:1 the key cors[/api] contains /, which is the key separator
    TK1308 2:1 a/b is already defined
    TK1306 1:1 the key has an empty segment, and a znode name cannot be empty
    TK1307 1:3 \u must be followed by four hexadecimal digits
    TK1307 2:1 a \u escape encodes an unpaired surrogate
    TK0112 1:2 the file contains a NUL byte
    TK0117 1:1 the file contains an unresolved merge conflict
    TK1307 1:1 the file is XML or HTML, not a properties file
    TK1307 1:1 the file is JSON, not a properties file
    TK1307 2:14 the file is not valid JSON: comments are not allowed
    TK1307 1:9 the file is not valid JSON: trailing commas are not allowed
    TK1307 1:2 the file is not valid JSON: key must be a string
    TK1307 1:10 the file is not valid JSON: expected ident
    TK1307 1:14 the file is not valid JSON: unexpected end of hex escape
    TK1307 2:1 the file is not valid JSON: trailing characters
    TK1308 1:10 duplicate key a
    TK1307 1:1 the file is not valid JSON: expected value
    TK1307 1:261 the document is nested more than 256 levels deep
    TK1307 3:3 \u must be followed by four hexadecimal digits
    TK1307 1:1 cannot determine the file's format from its extension
    TK1307 1:256 recursion limit exceeded
    TK1307 1:259 recursion limit exceeded
    ");
}

#[test]
fn a_file_without_keys_has_no_leaves() {
    for (name, text) in [
        ("a.yaml", "# later\n---\n"),
        ("a.json", "{}"),
        ("a.properties", "# later\n"),
    ] {
        assert_eq!(
            [reported(name, text, SLASH), reported(name, "", SLASH)],
            ["", ""],
            "{name}"
        );
    }
}

#[test]
fn validation_and_leaves_accept_the_same_syntax() {
    for (name, text, is_valid) in [
        (
            "a.yaml",
            "a: &a {x: 1}\nb: &b {x: 2}\nc: {<<: *a, <<: *b}\n",
            true,
        ),
        ("a.yaml", "a: &a [*a]\n", false),
        ("a.yaml", "a: &a 1\n---\nb: *a\n", false),
        ("a.yaml", "a: {<<: 1}\n", false),
        ("a.yaml", "a: 1\n'a': 2\n", false),
        ("a.yaml", "a: 1\n\0", false),
        ("a.properties", "a=\\u00\\\n  41\n\\\n\n\\\n# b\nc=1\\", true),
        ("a.properties", "a=\\u00\n", false),
    ] {
        let format = if name.ends_with("yaml") {
            Format::Yaml
        } else {
            Format::Properties
        };
        assert_eq!(
            Document::new(text.as_bytes(), format).check().is_ok(),
            is_valid,
            "{text}"
        );
        assert_eq!(read(name, text.as_bytes(), SLASH).is_ok(), is_valid, "{text}");
    }
}

fn live(nodes: &BTreeMap<String, String>) -> LiveTree {
    let node = |data: &str| LiveNode {
        data: data.as_bytes().into(),
        version: DataVersion(1),
        ..LiveNode::unread()
    };
    let mut tree = Tree::new(node(""));
    for (path, data) in nodes {
        let mut at = tree.root();
        for name in path.split('/') {
            at = match tree.child(at, name) {
                Some(child) => child,
                None => tree.add(at, name, node("")),
            };
        }
        tree.content_mut(at).data = data.as_bytes().into();
    }
    tree
}

proptest! {
    #[test]
    fn printed_leaves_parse_back_to_the_same_values(
        nodes in prop::collection::btree_map("(null|~|<<|a|a\\[0\\]|[a-c: é#'\\-]{1,3})(/(x|[a-c.]{1,3}x)){0,2}", "(null|~|- a|[ -~\\n\\té\u{2028}]{0,6})", 1..10)
    ) {
        let live = live(&nodes);
        let printed = print_leaves(&live, live.root(), &LayerLimits::default());
        prop_assert!(printed.left_out.is_empty(), "{:?}", printed.left_out);
        let read = read("a.yaml", printed.text.as_bytes(), SLASH);
        let read = read.map_err(|found| found[0].render());
        prop_assert!(read.is_ok(), "{}\n{}", read.unwrap_err(), printed.text);
        let mut read: Vec<(String, String)> = read.unwrap().leaves.into_iter().map(|leaf| (leaf.path, leaf.text)).collect();
        read.sort();
        let ids = live.walk().filter(|id| live.children(*id).is_empty() || !live.content(*id).data.is_empty());
        let text = |id| (live.path(id).as_str()[1..].to_owned(), String::from_utf8(live.content(id).data.to_vec()).unwrap());
        let mut expected: Vec<(String, String)> = ids.map(text).collect();
        expected.sort();
        prop_assert_eq!(read, expected);
    }
}

#[test]
fn znodes_that_cannot_be_exported_as_keys_are_reported() {
    let nodes = [("a", "1"), ("a/x", "2"), ("b", ""), ("spring/profiles", "dev")]
        .map(|(path, data)| (path.to_owned(), data.to_owned()));
    let mut tree = live(&BTreeMap::from(nodes));
    let (a, b) = (
        tree.child(tree.root(), "a").unwrap(),
        tree.child(tree.root(), "b").unwrap(),
    );
    let bytes = LiveNode {
        data: b"\xff".as_slice().into(),
        version: DataVersion(1),
        ..LiveNode::unread()
    };
    tree.add(a, "below", bytes.clone());
    tree.add(b, "bytes", bytes);
    let printed = print_leaves(&tree, tree.root(), &LayerLimits::default());
    let said = printed
        .left_out
        .iter()
        .map(|one| format!("{} {}: {}\n", one.path, one.below, one.reason));
    insta::assert_snapshot!(said.collect::<String>() + &printed.text, @r#"
    /a/below 0: the znode's data is not UTF-8
    /b/bytes 0: the znode's data is not UTF-8
    /spring/profiles 0: as a key, the znode would restrict the file to certain profiles
    a:
      "": 1
      x: 2
    b:
    spring:
    "#);
}
