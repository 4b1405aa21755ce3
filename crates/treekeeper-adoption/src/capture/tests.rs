//! Tests of capture: the edits that are written, and that the edited files match the live tree.

mod laws;
mod spring;

use insta::assert_snapshot;
use treekeeper_model::{Layers, Mount};
use treekeeper_sources::DeclaredMount;

use super::working_copy::{Znodes, znodes};
use super::*;

/// A change of others: the new data, or `None` for a deletion.
type Change<'a> = (&'a str, Option<&'a str>);

/// Returns files as a working copy. Directories called `m`, and files called `keys.*` or `flat.*`, are mounted at `/m`.
fn copy(files: &[(&str, &str)]) -> WorkingCopy {
    let mut copy = WorkingCopy::default();
    copy.rules.layers = Layers::of_path("base:prod");
    for (name, text) in files {
        copy.files.insert((*name).to_owned(), text.as_bytes().into());
        let (layer, rest) = name.split_once('/').unwrap();
        let keys = match rest.split_once(['/', '.']).map_or(rest, |it| it.0) {
            "m" => r#""from":"m","layout":"files","ignore":["*.md"]"#.to_owned(),
            "keys" => format!(r#""from":"{rest}","layout":"leaves","profiles":["prod"]"#),
            "flat" => format!(r#""from":"{rest}","layout":"leaves","separator":".""#),
            _ if rest.contains(".zk") => {
                copy.tree_files.push((*name).to_owned());
                continue;
            }
            _ => continue,
        };
        let mount: Mount = serde_json::from_str(&format!(r#"{{"at":"/m",{keys}}}"#)).unwrap();
        let declared = DeclaredMount::configured(&mount).below(layer);
        if copy.mounts.iter().all(|it| it.mount != declared.mount) {
            copy.mounts.push(declared);
        }
    }
    copy
}

fn desired(copy: &WorkingCopy) -> Znodes {
    znodes(&copy.evaluate(&copy.files).unwrap())
}

/// Captures changes to what was `deployed` into `ours`, and returns the result with the edited copy.
fn run(deployed: &WorkingCopy, ours: &WorkingCopy, changes: &[Change<'_>]) -> (Capture, WorkingCopy) {
    let before = desired(deployed);
    let drifted = |(path, live): &Change<'_>| {
        let path = ZnodePath::parse(path).unwrap();
        DriftedZnode {
            deployed: before.get(&path).cloned(),
            live: live.map(|live| live.as_bytes().into()),
            path,
        }
    };
    let drift: Vec<DriftedZnode> = changes.iter().map(drifted).collect();
    let result = capture(ours, &ours.desired().unwrap(), &drift, &mut |name| {
        deployed.files.get(name).cloned().unwrap_or_default()
    })
    .unwrap();
    let mut edited = ours.clone();
    for (name, bytes) in result.files.clone() {
        match bytes {
            Some(bytes) => edited.files.insert(name, bytes),
            None => edited.files.remove(&name),
        };
    }
    (result, edited)
}

fn shown(result: &Capture) -> String {
    let file = |(name, bytes): (&String, &Option<SharedBytes>)| match bytes {
        None => format!("== {name} is deleted\n"),
        Some(bytes) => {
            let secrets = if result.secret_files.contains(name) {
                " with secrets"
            } else {
                ""
            };
            let text = String::from_utf8_lossy(bytes)
                .replace('\r', "<CR>")
                .replace('\u{feff}', "<BOM>");
            let end = if text.ends_with('\n') { "" } else { "<END>\n" };
            format!("== {name}{secrets}\n{}{end}", text.replace('\t', "<TAB>"))
        }
    };
    let skipped = result
        .skipped
        .iter()
        .map(|(path, reason)| format!("skipped {path}: {reason}\n"));
    result.files.iter().map(file).chain(skipped).collect()
}

fn captured(files: &[(&str, &str)], changes: &[Change<'_>]) -> String {
    shown(&run(&copy(files), &copy(files), changes).0)
}

#[test]
fn capture_preserves_comments_order_and_untouched_lines_in_tree_files() {
    let file = "# Top\n/crm : jvm app\n    zeta=60*60   # an hour\n    url = 'a#b'  # where\n    old = 1  # why\n\n    \
                main -> /db\n    /gone : x\n        n = 1\n    # Last\n/db : sql\n";
    let changes = [
        (
            "/crm",
            Some(r#"{"type":"go app","zeta":3600,"url":"c","main ->":"/crm","a b":[1,null]}"#),
        ),
        ("/crm/gone", None),
        ("/crm/new", Some(r#"{"type":"x","n":"é"}"#)),
        ("/crm/new/a b", Some("text")),
        ("/db", Some(r#"{"password":"p"}"#)),
    ];
    assert_snapshot!(captured(&[("base/a.zk", file)], &changes), @"
    == base/a.zk with secrets
    # Top
    /crm : go app
        zeta=60*60   # an hour
        url = 'c'  # where
        # why

        main -> /crm
        'a b' = [1, None]
        /new : x
            n = 'é'
            / 'a b'
                string_value = 'text'
        # Last
    /db
        password = 'p'
    ");
}

#[test]
fn property_is_edited_in_its_defining_layer_and_removed_from_all_layers() {
    let files = [
        (
            "base/a.zk",
            "/a\n  base = 1\n  both = 1\n  gone = 1\n  /b\n  /c\n",
        ),
        ("prod/a.zk", "/a\n  both = 2\n  gone = 2\n/a/b\n  x = 1\n"),
    ];
    let changes = [
        ("/a", Some(r#"{"base":5,"both":6,"new":7}"#)),
        ("/a/b", None),
        ("/a/c/d", Some("{}")),
    ];
    assert_snapshot!(captured(&files, &changes), @"
    == base/a.zk
    /a
      base = 5
      both = 1
      /c
        /d
    == prod/a.zk
    /a
      both = 6
      new = 7
    ");
}

#[test]
fn capture_preserves_the_form_of_text_and_file_values() {
    let tree = "/a\r\n  xml = @'a.xml'\r\n  /json\r\n    string_value = @'a.json'\r\n  /text\r\n    string_value = 'x'\r\n  \
                /empty\r\n    string_value = ''\r\n  /n\r\n    n = 1";
    let files = [
        ("base/a.zk", tree),
        ("base/a.xml", "<a/>"),
        ("base/a.json", "{ \"n\": 1 }"),
    ];
    let long = "the first line of a text that is long\nthe second line of a text that is long\n";
    let changes = [
        ("/a", Some(r#"{"xml":"<b/>"}"#)),
        ("/a/json", Some("{ \"token\": 2 }\n")),
        ("/a/text", Some(long)),
        ("/a/empty", Some(r#"{"n":1}"#)),
        ("/a/n", Some(r#"{"n":NaN}"#)),
    ];
    assert_snapshot!(captured(&files, &changes), @r#"
    == base/a.json with secrets
    { "token": 2 }
    == base/a.xml
    <b/><END>
    == base/a.zk
    /a<CR>
      xml = @'a.xml'<CR>
      /json<CR>
        string_value = @'a.json'<CR>
      /text<CR>
        string_value = '''\<CR>
    the first line of a text that is long<CR>
    the second line of a text that is long<CR>
    '''<CR>
      /empty<CR>
        n = 1<CR>
      /n<CR>
        string_value = '{"n":NaN}'<END>
    "#);
}

#[test]
fn capture_converts_between_files_and_directories() {
    let files = [
        ("base/m/both", "1"),
        ("base/m/dir/last", "1"),
        ("base/m/file", "data"),
        ("base/m/old/a", "1"),
        ("base/m/own", "1"),
        ("prod/m/both", "2"),
        ("prod/m/x", "1"),
    ];
    let changes = [
        ("/m", Some("root")),
        ("/m/.gitignore", Some("*")),
        ("/m/a.md", Some("")),
        ("/m/both", None),
        ("/m/dir/last", None),
        ("/m/new", Some("")),
        ("/m/new/password", Some("p")),
        ("/m/old", None),
        ("/m/old/a", None),
        ("/m/own", Some("2")),
        (
            "/m/pointer",
            Some("version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n"),
        ),
        ("/m/x/child", Some("c")),
    ];
    assert_snapshot!(captured(&files, &changes), @"
    == base/m/both is deleted
    == base/m/dir/.znode-data
    <END>
    == base/m/dir/last is deleted
    == base/m/old/a is deleted
    == base/m/own
    2<END>
    == prod/m/.znode-data
    root<END>
    == prod/m/both is deleted
    == prod/m/new/password with secrets
    p<END>
    == prod/m/x is deleted
    == prod/m/x/.znode-data
    1<END>
    == prod/m/x/child
    c<END>
    skipped /m/.gitignore: a file with this name has a special meaning to git
    skipped /m/a.md: the mount ignores files with this name
    skipped /m/pointer: the znode's data is a Git LFS pointer, which cannot be mounted
    ");
}

#[test]
fn capture_preserves_yaml_comments_and_styles() {
    let file = "# Top\nserver:\n    port: 8080   # http\n    name: 'it''s'\n    host: \"h\" # quoted\n    gone: 1 # why\n    none:\n\n\
                # Lists\nusers:\n- a\n- name: b\n  role: c\nflow: {a: 1, b: [x, y], c: 3}\nempty: {}\n\
                text: | # block\n  one\n  two\nlast: é\n";
    let changes = [
        ("/m/server/port", Some("9090")),
        ("/m/server/name", Some("o'k")),
        ("/m/server/host", Some("i")),
        ("/m/server/gone", None),
        ("/m/server/none", Some("a: b")),
        ("/m/server/new", Some("")),
        ("/m/server/new/deep", Some("null")),
        ("/m/users[1]/name", None),
        ("/m/users[2]", Some("")),
        ("/m/users[2]/name", Some("d")),
        ("/m/flow/a", None),
        ("/m/flow/b[1]", None),
        ("/m/flow/d", Some("x, y")),
        ("/m/empty/k", Some("v")),
        ("/m/text", Some("three\n\nfour")),
        ("/m/last", Some("")),
        ("/m/list[0]", Some("1")),
    ];
    assert_snapshot!(captured(&[("base/keys.yaml", file)], &changes), @r#"
    == base/keys.yaml
    # Top
    server:
        port: 9090   # http
        name: 'o''k'
        host: "i" # quoted
        # why
        none: "a: b"
        new:
            deep: "null"

    # Lists
    users:
    - a
    - role: c
    - name: d
    flow: {b: [x], c: 3, d: "x, y"}
    empty:
        k: v
    text: |- # block
      three

      four
    last: ""
    list:
        - 1
    "#);
}

#[test]
fn capture_preserves_json_syntax_and_layout() {
    let file = "{\n\t\"port\": 80,\n\t\"on\": true,\n\t\"list\": [\"a\"],\n\t\"map\": {\n\t\t\"x\": null\n\t},\n\t\"last\": 1\n}";
    let changes = [
        ("/m/port", Some("81")),
        ("/m/on", Some("maybe")),
        ("/m/list[1]", Some("b\n")),
        ("/m/map/x", None),
        ("/m/last", None),
        ("/m/new", Some("")),
        ("/m/new/k", Some("010")),
    ];
    assert_snapshot!(captured(&[("base/keys.json", file)], &changes), @r#"
    == base/keys.json
    {
    <TAB>"port": 81,
    <TAB>"on": "maybe",
    <TAB>"list": ["a", "b\n"],
    <TAB>"map": {},
    <TAB>"new": {"k": "010"}
    }<END>
    "#);
}

#[test]
fn capture_preserves_properties_separators_and_line_endings() {
    let file = "# Top\r\na.one = 1\r\na.two: long \\\r\n   value\r\nb.only=1\nflag\r\nz=1";
    let changes = [
        ("/m/a/two", Some(" é\\\n")),
        ("/m/a/three", Some("3")),
        ("/m/b/only", None),
        ("/m/flag", Some("on")),
        ("/m/new", Some("")),
        ("/m/new/a key", Some("x")),
    ];
    assert_snapshot!(captured(&[("base/keys.properties", file)], &changes), @r"
    == base/keys.properties
    # Top<CR>
    a.one = 1<CR>
    a.two: \ \u00e9\\\n<CR>
    a.three: 3
    b=
    flag=on<CR>
    z=1<CR>
    new.a\ key=x<END>
    ");
}

#[test]
fn keys_are_captured_into_their_defining_layer() {
    let files = [
        (
            "base/flat.yaml",
            "db:\n  # The pool\n  pool:\n    size: 1\nport: 1\nboth: 1\ngone: 1\n",
        ),
        ("prod/flat.yaml", "both: 2\ngone: 1\n"),
    ];
    let changes = [
        ("/m/db.pool.size", None),
        ("/m/port", Some("5")),
        ("/m/both", Some("6")),
        ("/m/gone", None),
        ("/m/a.b[0].c", Some("7")),
        ("/m/port/below", Some("x")),
        ("/m", Some("data")),
    ];
    assert_snapshot!(captured(&files, &changes), @r#"
    == base/flat.yaml
    # The pool
    port: 5
    both: 1
    == prod/flat.yaml
    both: 6
    "": data
    a:
      b:
        - c: 7
    "port/below": x
    "#);
}

#[test]
fn capture_never_overwrites_working_copy_changes() {
    let deployed = [
        (
            "base/a.zk",
            "/a\n  x = 1\n  y = 1\n  /b\n    n = 1\n  /c\n  /same\n    n = 1\n",
        ),
        ("base/m/edited", "1"),
        ("base/m/hidden", "1"),
        ("base/m/removed", "1"),
        ("prod/m/hidden", "2"),
        ("prod/m/stays", "2"),
    ];
    let ours = [
        (
            "base/a.zk",
            "/a\n  x = 1\n  y = 9 # mine\n  /b\n    n = 9\n  /c\n    /mine\n  /same\n    n = 2\n",
        ),
        ("base/m/edited", "mine"),
        ("base/m/hidden", "mine"),
        ("base/m/new", "mine"),
        ("prod/m/hidden", "2"),
        ("prod/m/stays", "2"),
    ];
    let changes = [
        ("/a", Some(r#"{"x":2,"y":1}"#)),
        ("/a/b", Some(r#"{"n":2}"#)),
        ("/a/c", None),
        ("/a/same", Some(r#"{"n":2}"#)),
        ("/m/edited", None),
        ("/m/hidden", None),
        ("/m/new", Some("2")),
        ("/m/removed", Some("2")),
    ];
    assert_snapshot!(shown(&run(&copy(&deployed), &copy(&ours), &changes).0), @"
    == base/a.zk
    /a
      x = 2
      y = 9 # mine
      /b
        n = 9
      /c
        /mine
      /same
        n = 2
    skipped /a/b: the working copy has a different, undeployed change to this znode
    skipped /a/c: the working copy still defines descendants of this znode
    skipped /m/edited: the working copy has a different, undeployed change to this znode
    skipped /m/hidden: the working copy has a different, undeployed change to this znode
    skipped /m/new: the working copy has a different, undeployed change to this znode
    skipped /m/removed: the working copy has a different, undeployed change to this znode
    ");
}

#[test]
fn overridden_definition_is_removed_unless_changed_in_the_working_copy() {
    let files = |tree, keys| {
        copy(&[
            ("base/a.zk", tree),
            ("base/keys.yaml", keys),
            ("prod/a.zk", "/a\n  x = 2\n/a/b\n  n = 2\n"),
            ("prod/keys.yaml", "k: 2\nstays: 2\n"),
        ])
    };
    let deployed = files("/a\n  x = 1\n  /b\n    n = 1\n", "k: 1\nj: 1\n");
    let changes = [("/a", Some("{}")), ("/a/b", None), ("/m/k", None)];
    let elsewhere = files("# Mine\n/a\n  x = 1\n  /b\n    n = 1\n", "k: 1\nj: 9\n");
    assert_eq!(run(&deployed, &elsewhere, &changes).0.captured.len(), 3);
    let there = files("/a\n  x = 9\n  /b\n    n = 9\n", "k: 9\nj: 1\n");
    let (result, _) = run(&deployed, &there, &changes);
    assert!(result.files.is_empty() && result.skipped.values().eq([&Reason::Conflict; 3]));
}

#[test]
fn line_ending_conversion_is_not_a_working_copy_change() {
    let (deployed, ours) = (copy(&[("base/m/a", "1\n")]), copy(&[("base/m/a", "1\r\n")]));
    assert_eq!(
        shown(&run(&deployed, &ours, &[("/m/a", Some("2\n"))]).0),
        "== base/m/a\n2\n"
    );
}

#[test]
fn only_the_change_that_would_affect_another_znode_is_skipped() {
    let files = [
        ("base/a.zk", "/a\n  x = @'v'\n  /b\n    x = @'v'\n  /c\n"),
        ("base/v", "1"),
    ];
    let changes = [("/a", Some(r#"{"x":"2"}"#)), ("/a/c", Some(r#"{"n":1}"#))];
    assert_snapshot!(captured(&files, &changes), @"
    == base/a.zk
    /a
      x = @'v'
      /b
        x = @'v'
      /c
        n = 1
    skipped /a: editing the znode's definition would affect other znodes or would not reproduce the live data
    ");
}
