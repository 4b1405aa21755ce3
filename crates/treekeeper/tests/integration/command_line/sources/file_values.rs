//! Values that are files of the commit, and keys and names in quotes: all of what a live node may hold.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const TREE: &str = "/shop\n  schema = @\"solr/schema.xml\"\n  'max rows' = 10\n  /banner\n    string_value = @'banner.txt'\n";

fn files(schema: &str) -> Vec<(&str, &str)> {
    vec![
        ("shop.zk", TREE),
        ("solr/schema.xml", schema),
        ("banner.txt", "Welcome!\n"),
    ]
}

#[test]
fn file_reference_resolves_to_the_file_content() {
    let fixture = Fixture::new();
    fixture.commit("first", &files("<schema>\n  <a/>\n</schema>\n"));
    fixture.treekeeper.run(&["sync"]).expect(0);
    let text = |path: &str| String::from_utf8(fixture.session().get(path)).expect("it is text");
    assert_eq!(
        text("/shop"),
        r#"{"max rows":10,"schema":"<schema>\n  <a/>\n</schema>\n"}"#
    );
    assert_eq!(text("/shop/banner"), "Welcome!\n");
    assert!(fixture.printed(&["plan"]).starts_with("Nothing to change"));
    // Only the file changes, and not the tree file.
    fixture.commit("second", &files("<schema>\n  <b/>\n</schema>\n"));
    assert_snapshot!(fixture.printed(&["plan"]), @"
    ~ /shop
        ~ schema: 1 of 3 lines changed
              1  <schema>
            - 2    <a/>
            + 2    <b/>
              3  </schema>
          (1 unchanged)
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    ");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_snapshot!(fixture.printed(&["blame", "/shop", "schema"]), @r"
    /shop  schema = '<schema>\n  <b/>\n</schema>\n'
    file    solr/schema.xml:1
    over    shop.zk:2
    commit  <second>  TIME  Ada <ada@example.com>
            Edit
    synced  <second> by MACHINE at TIME
    live    matches the files
    ");
    assert_snapshot!(fixture.printed(&["blame", "/shop", "max rows"]), @"
    /shop  max rows = 10
    file    shop.zk:3
    commit  <first>  TIME  Ada <ada@example.com>
            Edit
    synced  <first> by MACHINE at TIME
    live    matches the files
    ");
    let directory = fixture.repository.path().display().to_string();
    assert_snapshot!(fixture.printed(&["validate", &directory]), @"Valid: 1 file, 2 znodes.");
    assert_snapshot!(fixture.printed(&["fmt", "--check", &directory]), @"");
}

#[test]
fn invalid_file_references_are_rejected() {
    let fixture = Fixture::new();
    let refused = |value: &str| {
        let tree = format!("/shop\n  schema = {value}\n");
        fixture.commit("bad", &[("shop.zk", &tree), ("a/b.txt", "b"), ("lfs", POINTER)]);
        let said = fixture.treekeeper.run(&["sync"]).expect(1).stderr;
        let from = said.find("error[").unwrap_or_default();
        let first = said[from..].split("\n\n").next().unwrap_or_default();
        fixture.words(first)
    };
    assert_snapshot!([
        refused("@\"../secret\""),
        refused("@\"/etc/passwd\""),
        refused("@\"none.txt\""),
        refused("@\"a\""),
        refused("@\"lfs\""),
        refused("@a/b.txt"),
        refused("@\"a/b.txt\" + 'c'"),
    ].join("\n"), @r#"
    error[TK0215]: ../secret is outside the directory of this tree file
     --> shop.zk:2:12
      |
    2 |   schema = @"../secret"
      |            ^^^^^^^^^^^^
      = help: use a path in or below the directory of the tree file
    error[TK0215]: /etc/passwd is outside the directory of this tree file
     --> shop.zk:2:12
      |
    2 |   schema = @"/etc/passwd"
      |            ^^^^^^^^^^^^^^
      = help: use a path in or below the directory of the tree file
    error[TK0215]: the file none.txt does not exist
     --> shop.zk:2:12
      |
    2 |   schema = @"none.txt"
      |            ^^^^^^^^^^^
      = help: the path is relative to the directory of this tree file
    error[TK0215]: the file a does not exist
     --> shop.zk:2:12
      |
    2 |   schema = @"a"
      |            ^^^^
      = help: the path is relative to the directory of this tree file
    error[TK0116]: lfs is a Git LFS pointer, not the file itself
     --> shop.zk:2:12
      |
    2 |   schema = @"lfs"
      |            ^^^^^^
      = help: commit the file itself: remove its pattern from .gitattributes, and add the file again
    error[TK0215]: @ must be followed by a quoted file path and nothing else
     --> shop.zk:2:12
      |
    2 |   schema = @a/b.txt
      |            ^^^^^^^^
      = help: write `name = @"directory/file"`
    error[TK0215]: @ must be followed by a quoted file path and nothing else
     --> shop.zk:2:12
      |
    2 |   schema = @"a/b.txt" + 'c'
      |            ^^^^^^^^^^^^^^^^
      = help: write `name = @"directory/file"`
    "#);
    assert!(fixture.session().children("/").is_empty());
}

const POINTER: &str = "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n";

#[test]
fn every_json_object_can_be_exported_and_committed() {
    let fixture = Fixture::new();
    let objects = [
        (
            "/a",
            r##"{"":1,"#":2,"a b":3,"a=b c":4,"'q'":5,"x ->":6,"y =>":"a b c d","new\nline":7}"##,
        ),
        ("/a/b c", r#"{"type":"t"}"#),
        ("/a/ds=2026-01-01", r#"{"string_value":"x"}"#),
        ("/a/surrogate", r#"{"a":"\ud800"}"#),
        ("/a/text", "plain"),
    ];
    for (path, data) in objects {
        fixture.session().create(path, data.as_bytes());
    }
    let tree = fixture.printed(&["export", "/a"]);
    assert_snapshot!(tree, @r#"
    /a
      '' '' = 1
      '' '#' = 2
      'q' = 5
      'a b' = 3
      '' 'a=b c' = 4
      '' 'new\nline' = 7
      '' 'y =>' = 'a b c d'
      'x ->' = 6
      / 'b c' : t
      / 'ds=2026-01-01'
        string_value = '{"string_value":"x"}'
      /surrogate
        string_value = '{"a":"\\ud800"}'
      /text
        string_value = 'plain'
    "#);
    fixture.commit("adopted", &[("a.zk", &(tree + "\n"))]);
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 5 znodes are in sync.");
    fixture.treekeeper.run(&["sync"]).expect(0);
    for (path, data) in objects {
        assert_eq!(fixture.session().get(path), data.as_bytes(), "{path}");
    }
}

#[test]
fn export_writes_long_values_to_separate_files() {
    let fixture = Fixture::new();
    let long = "line\n".repeat(20);
    let object = serde_json::json!({"schema": long, "n": 1}).to_string();
    fixture.session().create("/a", object.as_bytes());
    fixture.session().create("/a/raw", b"\xff\xfe");
    fixture.session().create("/a/short", b"text");
    let place = |name: &str| fixture.repository.path().join(name).display().to_string();
    fixture.commit("first", &[("b.zk", "/b\n")]);
    let (file, values) = (place("trees/a.zk"), place("trees/values"));
    std::fs::create_dir(place("trees")).expect("the work tree is ours");
    fixture
        .treekeeper
        .run(&["export", "/a", "--output", &file, "--values", &values])
        .expect(0);
    assert_snapshot!(std::fs::read_to_string(&file).expect("it was written"), @r#"
    /a
      n = 1
      schema = @"values/a.schema"
      /raw
        string_value = @"values/a/raw"
      /short
        string_value = 'text'
    "#);
    fixture.repository.git(&["add", "--all"]);
    fixture.repository.commit_index("adopted");
    fixture.configure("[git]\npath = 'trees'\n");
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 3 znodes are in sync.");
}

#[test]
fn total_size_of_repeated_file_references_is_limited() {
    let fixture = Fixture::new();
    let tree: String = (0..3_000).map(|it| format!("/n{it}\n  v = @'large'\n")).collect();
    fixture.commit("first", &[("a.zk", &tree), ("large", &"x".repeat(900_000))]);
    let said = fixture.treekeeper.run(&["plan"]).expect(1).stderr;
    let cause = "large is referenced 3000 times; all repeated files total 2700000000 bytes";
    assert!(said.contains(cause) && said.contains("limits.repeated_file_bytes"));
}
