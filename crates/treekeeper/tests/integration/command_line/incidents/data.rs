//! `get`, `set`, `ln`, `resolve`, `tree`, `export` and `import`: the live tree by hand, in both directions.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::locks::{OtherClientLock, Style};

const TREE: &str = "\
/app : service
  name = 'x'
  threads = 3
  far => /db port
  main -> /db
  /web
    n = 1
/db
  port = 5432
  /one
";

#[test]
fn get_prints_properties_and_follows_links() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    assert_snapshot!(fixture.printed(&["get", "/app"]), @r#"{"far =>":"/db port","main ->":"/db","name":"x","threads":3,"type":"service"}"#);
    assert_snapshot!(fixture.printed(&["get", "/app", "name"]), @r#""x""#);
    assert_snapshot!(fixture.printed(&["get", "/app", "far"]), @"5432");
    assert_snapshot!(fixture.printed(&["get", "/app/main"]), @r#"{"port":5432}"#);
    assert_snapshot!(fixture.printed(&["get", "/app/main/one"]), @"{}");
    assert_snapshot!(fixture.printed(&["get", "/app/web/../../db/", "port"]), @"5432");
    assert_snapshot!(fixture.printed(&["resolve", "/app/main/one"]), @"/db/one");
    assert_snapshot!(fixture.printed(&["resolve", "/app/../db"]), @"/db");
}

#[test]
fn read_commands_report_missing_znodes_and_invalid_paths() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    fixture.session().create(
        "/loop",
        br#"{"a ->":"/loop/b","b ->":"/loop/a","bad =>":"/nowhere x"}"#,
    );
    assert_snapshot!(fixture.refusal(&["get", "/nowhere"], 1), @"error[TK1106]: there is no znode /nowhere");
    assert_snapshot!(fixture.refusal(&["get", "/app", "colour"], 1), @"error[TK1119]: /app has no property colour");
    assert_snapshot!(fixture.refusal(&["get", "/loop", "bad"], 1), @r#"error[TK1118]: the property link "bad =>" cannot be followed: there is no znode /nowhere"#);
    assert_snapshot!(fixture.refusal(&["resolve", "/loop/a"], 1), @"error[TK1118]: circular links: /loop/a -> /loop/b -> /loop/a");
    assert_snapshot!(fixture.refusal(&["resolve", "/app/nothing"], 1), @"error[TK1106]: there is no znode /app/nothing");
    assert_snapshot!(fixture.refusal(&["tree", "/nowhere"], 1), @"error[TK1106]: znode /nowhere does not exist");
    assert_snapshot!(fixture.refusal(&["export", "/nowhere"], 1), @"error[TK1106]: znode /nowhere does not exist");
    assert_snapshot!(fixture.refusal(&["get", "app"], 64), @r#"error: "app" is not a valid znode path: it does not start with /"#);
    assert_snapshot!(fixture.refusal(&["tree", "app"], 64), @r#"error: "app" is not a valid znode path: it does not start with /"#);
    assert_snapshot!(fixture.refusal(&["tree", "/a//b"], 1), @"error[TK1106]: znode /a/b does not exist");
}

#[test]
fn path_option_is_rejected_as_a_znode_path() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    let file = fixture.treekeeper.file("b.zk", "/b\n").display().to_string();
    assert_snapshot!(fixture.refusal(&["import", &file, "--path", "/app"], 64), @"
    error: --path selects a directory of the repository, which this command does not read
    hint: use `--at PATH` to choose the parent znode
    ");
    fixture.refusal(&["--path", "sub", "import", &file], 64);
    assert_snapshot!(fixture.refusal(&["tree", "--path", "/app"], 64), @"
    error: --path selects a directory of the repository, which this command does not read
    hint: pass the znode path as an argument, without `--path`
    ");
    fixture
        .treekeeper
        .run(&["--path", "sub", "tree", "/app"])
        .expect(0);
}

#[test]
fn set_changes_only_the_given_properties() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    assert_snapshot!(fixture.said(&["set", "/app", "threads=4", "colour='red'"]), @"
    Saved 1 znode in backup 2; `treekeeper restore 2` restores the data.
    note: /app is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 0 created, 1 changed, 0 deleted in 1 transaction.
    ");
    assert_snapshot!(fixture.printed(&["get", "/app"]), @r#"{"colour":"red","far =>":"/db port","main ->":"/db","name":"x","threads":4,"type":"service"}"#);
    assert_snapshot!(fixture.said(&["set", "/app", "threads=4"]), @"Done: 0 created, 0 changed, 0 deleted.");
    assert_snapshot!(fixture.said(&["set", "/app/main", "port = 1"]), @"
    Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.
    note: /db is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 0 created, 1 changed, 0 deleted in 1 transaction.
    ");
    assert_snapshot!(fixture.printed(&["get", "/db"]), @r#"{"port":1}"#);
}

#[test]
fn set_rejects_reserved_znodes_and_invalid_input() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    assert_snapshot!(fixture.refusal(&["set", "/hosts", "version='x'"], 3), @"
    refused[TK1010]: the cluster version cannot be set as a property
    hint: use `treekeeper stop`, `resume VERSION` or `pause`
    ");
    assert_snapshot!(fixture.refusal(&["set", "/treekeeper/state", "schema=1"], 3), @"refused[TK1010]: /treekeeper/state is reserved and cannot be edited");
    assert_snapshot!(fixture.refusal(&["set", "/ZktoolsLocks", "x=1"], 3), @"refused[TK1010]: /ZktoolsLocks is reserved and cannot be edited");
    assert_snapshot!(fixture.refusal(&["set", "/nowhere", "x=1"], 1), @"error[TK1106]: there is no znode /nowhere");
    assert_snapshot!(fixture.refusal(&["set", "/app", "x"], 64), @r#"
    error: "x" is not of the form KEY=EXPR
    hint: to replace the znode's data, pipe it to `treekeeper set PATH --raw -`
    "#);
    assert_snapshot!(fixture.refusal(&["set", "/app", "=1"], 64), @r#"
    error: "=1" has no key before the =
    hint: to replace the znode's data, pipe it to `treekeeper set PATH --raw -`
    "#);
    assert_snapshot!(fixture.refusal(&["set", "/app"], 64), @r"
    error: the following required arguments were not provided:
      <KEY=EXPR>...

    Usage: treekeeper set <PATH> <KEY=EXPR>...

    For more information, try '--help'.
    ");
    fixture.session().create("/broken", br#"{"bad =>":"/nowhere x"}"#);
    assert_snapshot!(fixture.refusal(&["set", "/broken", "x=1"], 1), @r#"error[TK1118]: the property link "bad =>" cannot be followed: there is no znode /nowhere"#);
}

#[test]
fn set_can_add_properties_to_host_znodes() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    fixture.session().create("/hosts/web-1", b"{\"version\":\"old\"}");
    fixture.said(&["set", "/hosts/web-1", "note='x'"]);
    assert_eq!(
        fixture.session().text("/hosts/web-1"),
        r#"{"note":"x","version":"old"}"#
    );
    fixture.said(&["set", "/hosts", "owner='jim'"]);
    assert_eq!(fixture.session().json("/hosts")["owner"], "jim");
}

#[test]
fn ln_creates_links_at_the_given_path() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    assert_snapshot!(fixture.said(&["ln", "/db/one", "/app/first"]), @"
    Saved 1 znode in backup 2; `treekeeper restore 2` restores the data.
    note: /app is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 0 created, 1 changed, 0 deleted in 1 transaction.
    ");
    fixture.said(&["ln", "/db/", "/app/one"]);
    fixture.said(&["ln", "../db", "/app/relative"]);
    assert_snapshot!(fixture.printed(&["get", "/app"]), @r#"{"far =>":"/db port","first ->":"/db/one","main ->":"/db","name":"x","one ->":"/db/one","relative ->":"../db","threads":3,"type":"service"}"#);
    assert_snapshot!(fixture.printed(&["resolve", "/app/first"]), @"/db/one");
    assert_snapshot!(fixture.printed(&["resolve", "/app/relative/one"]), @"/db/one");
    assert_snapshot!(fixture.refusal(&["ln", "", "/app/x"], 64), @"error: a link's name and target must not be empty and must not contain spaces");
    assert_snapshot!(fixture.refusal(&["ln", "/db", "/app/"], 64), @r#"error: "/app/" is not a valid link path: expected a znode path, a slash and the link's name"#);
    assert_snapshot!(fixture.refusal(&["ln", "/db", "/nowhere/x"], 1), @r"
    error[TK1106]: there is no znode /nowhere
    hint: create the znode first, or correct the path
    ");
    assert_snapshot!(fixture.refusal(&["ln", "/db", "/hosts-lock/x"], 3), @"refused[TK1010]: /hosts-lock is reserved and cannot be edited");
}

#[test]
fn export_and_import_round_trip() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    let text = fixture.treekeeper.stdout(&["export", "/app"]);
    assert_snapshot!(text, @"
    /app : service
      far => /db port
      name = 'x'
      threads = 3
      main -> /db
      /web
        n = 1
    ");
    assert_eq!(fixture.treekeeper.stdout(&["tree", "/app"]), text);
    let file = fixture.treekeeper.home().join("app.zk");
    fixture
        .treekeeper
        .stdout(&["export", "/app", "--output", file.to_str().unwrap()]);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), text);
    let before = fixture.freeze_tree();
    assert_snapshot!(fixture.said(&["import", file.to_str().unwrap(), "--trim"]), @"Done: 0 created, 0 changed, 0 deleted.");
    assert_eq!(fixture.freeze_tree(), before);
    fixture.session().create("/elsewhere", b"{}");
    assert_snapshot!(fixture.said(&["import", file.to_str().unwrap(), "--at", "/elsewhere"]), @"Done: 2 created, 0 changed, 0 deleted in 1 transaction.");
    assert_eq!(fixture.treekeeper.stdout(&["export", "/elsewhere/app"]), text);
}

#[test]
fn import_deletes_only_with_trim_and_within_imported_subtrees() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    let file = fixture.treekeeper.file("f.zk", "/app\n  n = 2\n  /new\n");
    let file = file.to_str().unwrap();
    let before = fixture.freeze();
    let dry = fixture
        .treekeeper
        .run(&["import", file, "--trim", "--dry-run"])
        .expect(0);
    assert_snapshot!(fixture.both(&dry), @"
    ~ /app
        - far => /db port
        - main -> /db
        + n = 2
        - name = 'x'
        - threads = 3
        - type = 'service'
    + /app/new
    - /app/web
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    note: 2 znodes would be backed up first, to preserve the live data
    ");
    assert_eq!(fixture.freeze(), before);
    assert_snapshot!(fixture.said(&["import", file]), @"
    Saved 1 znode in backup 2; `treekeeper restore 2` restores the data.
    note: /app is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 1 created, 1 changed, 0 deleted in 1 transaction.
    ");
    assert_eq!(fixture.session().children("/app"), ["new", "web"]);
    assert_snapshot!(fixture.said(&["import", file, "--trim"]), @"
    Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.
    note: /app is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 0 created, 0 changed, 1 deleted in 1 transaction.
    ");
    assert_eq!(fixture.session().children("/app"), ["new"]);
    assert!(fixture.session().exists("/db/one"));
}

#[test]
fn import_has_the_same_gates_as_sync() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    let import = |text: &str, arguments: &[&str], status| {
        let file = fixture.treekeeper.file("f.zk", text);
        fixture.refusal(&[&["import", file.to_str().unwrap()], arguments].concat(), status)
    };
    assert_snapshot!(import("/app\n  what is this\n", &[], 1), @"
    error[TK0101]: expected a znode, a property or a link
     --> HOME/f.zk:2:3
      |
    2 |   what is this
      |   ^^^^^^^^^^^^
      = help: write `/name`, `name = value`, `name -> /target` or `name => /target property`

    error: found 1 error in the files; nothing was written
    ");
    assert_snapshot!(import("/hosts\n", &[], 1), @"
    error[TK0301]: the top-level znode /hosts is reserved
     --> HOME/f.zk:1:1
      |
    1 | /hosts
      | ^^^^^^ cannot be defined in a tree file
      = help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks

    error: found 1 error in the files; nothing was written
    ");
    assert_snapshot!(import("/x\n", &["--at", "/hosts"], 3), @"refused[TK1010]: /hosts is reserved and cannot be edited");
    assert_snapshot!(import("/x\n", &["--at", "/nowhere"], 1), @"error[TK1113]: /nowhere does not exist, and no file defines it");
    assert_snapshot!(fixture.refusal(&["import", "absent.zk"], 1), @"error: cannot read absent.zk: No such file or directory (os error 2)");
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    assert_snapshot!(import("/x\n", &[], 6), @r#"
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    refused[TK1008]: the lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE (session 0xSESSION, data "0") for Ns
    hint: `treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run `treekeeper lock break /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE` if the holder is stuck
    "#);
    assert_snapshot!(fixture.refusal(&["set", "/app", "n=1"], 6), @r#"
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    refused[TK1008]: the lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE (session 0xSESSION, data "0") for Ns
    hint: `treekeeper lock show` shows the queue; add `--lock-wait 5min` to wait, or run `treekeeper lock break /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE` if the holder is stuck
    "#);
    lock.release();
    fixture.said(&["stop", "--reason", "fire"]);
    assert_snapshot!(import("/x\n", &[], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: fire
    hint: see why the cluster is stopped and how to lift the stop: `treekeeper status`
    ");
    assert_snapshot!(fixture.refusal(&["set", "/app", "n=1"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: fire
    hint: see why the cluster is stopped and how to lift the stop: `treekeeper status`
    ");
    assert_snapshot!(fixture.refusal(&["ln", "/db", "/app/l"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: fire
    hint: see why the cluster is stopped and how to lift the stop: `treekeeper status`
    ");
}

#[test]
fn import_enforces_the_delete_limit() {
    let children: String = (0..30).map(|number| format!("  /c{number}\n")).collect();
    let fixture = Fixture::synced(&[("a.zk", &format!("/a\n{children}"))]);
    let file = fixture.treekeeper.file("f.zk", "/a\n");
    let file = file.to_str().unwrap();
    assert_snapshot!(fixture.refusal(&["import", file, "--trim"], 3), @"
    refused[TK1007]: the plan deletes 97% of /a (30 of 31 znodes); the limit is 30%
    hint: review the plan (`--dry-run`), then add `--allow-delete 30` to allow the deletions once
    ");
    assert_snapshot!(fixture.said(&["import", file, "--trim", "--allow-delete", "30"]), @"
    Saved 30 znodes in backup 2; `treekeeper restore 2` restores the data.
    note: /a is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 0 created, 0 changed, 30 deleted in 1 transaction.
    ");
}

#[test]
fn import_never_creates_or_modifies_the_hosts_znode() {
    let fixture = Fixture::new();
    let file = fixture.treekeeper.file("f.zk", "/a\n");
    fixture.said(&["import", file.to_str().unwrap()]);
    assert_eq!(fixture.session().children("/"), ["ZktoolsLocks", "a"]);
    fixture.session().create("/hosts", br#"{"version":"v1"}"#);
    let file = fixture.treekeeper.file("g.zk", "/b\n");
    fixture.said(&["import", file.to_str().unwrap()]);
    assert_eq!(fixture.session().text("/hosts"), r#"{"version":"v1"}"#);
}

#[test]
fn tree_shows_ephemerals_and_export_does_not() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.session().create_ephemeral("/a/alive", b"{\"pid\": 1}");
    fixture.session().create("/raw", b"bytes \xff");
    assert_snapshot!(fixture.printed(&["tree", "/a"]), @r"
    /a
      /alive
        pid = 1
    ");
    assert_snapshot!(fixture.printed(&["export", "/a"]), @"/a");
    assert_snapshot!(fixture.printed(&["export", "/a", "--ephemeral", "--name", "b"]), @r"
    /b
      /alive
        pid = 1
    ");
    assert_snapshot!(fixture.printed(&["tree", "/raw"]), @r"
    /raw
      string_value = 'bytes \xff'
    ");
    let tree = fixture.printed(&["tree"]);
    assert!(
        !tree.contains("/treekeeper") && tree.contains("version = '<first>'"),
        "{tree}"
    );
    assert!(
        fixture
            .printed(&["tree", "--all"])
            .contains("/treekeeper\n  /history\n")
    );
}

#[test]
fn tree_and_resolve_support_json_output() {
    let fixture = Fixture::new();
    fixture.session().create("/a", br#"{"n":1,"link ->":"/b"}"#);
    fixture.session().create("/a/raw", b"\xff\x1b[31m");
    fixture.session().create_ephemeral("/a/web-1", b"");
    assert_snapshot!(fixture.printed(&["tree", "--json"]), @r#"{"codes":[],"outcome":"ok","path":"/","schema":3,"unread":0,"tree":{"name":"","ephemeral":false,"properties":{},"children":[{"name":"a","ephemeral":false,"properties":{"link ->":"/b","n":1},"children":[{"name":"raw","ephemeral":false,"properties":{"string_value":"\ufffd\u001b[31m"},"children":[]},{"name":"web-1","ephemeral":true,"properties":{},"children":[]}]}]}}"#);
    assert_snapshot!(fixture.printed(&["tree", "/a/raw", "--json"]), @r#"{"codes":[],"outcome":"ok","path":"/a/raw","schema":3,"unread":0,"tree":{"name":"raw","ephemeral":false,"properties":{"string_value":"\ufffd\u001b[31m"},"children":[]}}"#);
    assert_snapshot!(fixture.printed(&["resolve", "/a/raw", "--json"]), @r#"
    {
      "codes": [],
      "outcome": "ok",
      "path": "/a/raw",
      "schema": 3
    }
    "#);
}

#[test]
fn export_prints_a_hint_when_it_includes_reserved_znodes() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.session().create("/agent-locks", b"");
    let hint = "hint: `import` skips /ZktoolsLocks, /agent-locks, /hosts, and a sync refuses them: for a \
     repository, remove those lines, or export one top-level znode, as with `treekeeper export /crm`\n";
    assert_eq!(fixture.said(&["export"]), hint);
    assert_eq!(fixture.said(&["export", "--output", "all.zk"]), hint);
    assert_eq!(fixture.said(&["export", "-q"]), "");
    assert_eq!(fixture.said(&["export", "/a"]), "");
}

#[test]
fn raw_get_and_set_preserve_exact_bytes() {
    let fixture = Fixture::synced(&[("z.zk", "/z\n")]);
    fixture.session().create("/a", b"{\"n\": 1}");
    assert_eq!(fixture.printed(&["get", "--raw", "/a"]), "{\"n\": 1}");
    let file = fixture.treekeeper.file("data", "<a/>\r\n\0");
    let file = file.to_str().expect("UTF-8");
    fixture.treekeeper.run(&["set", "--raw", file, "/a"]).expect(0);
    assert_eq!(fixture.session().get("/a"), b"<a/>\r\n\0");
    assert_eq!(fixture.printed(&["get", "--raw", "/a"]), "<a/>\r\n\0");
    let refused = |arguments: &[&str], status| fixture.refusal(arguments, status);
    assert_snapshot!([
        refused(&["set", "--raw", file, "/none"], 1),
        refused(&["set", "--raw", file, "/hosts"], 3),
        refused(&["set", "--raw", "none", "/a"], 1),
        refused(&["get", "--raw", "--quiet", "/none"], 1),
    ].join(""), @"
    error[TK1106]: there is no znode /none
    refused[TK1010]: /hosts is reserved and cannot be edited
    error: cannot read none: No such file or directory (os error 2)
    error[TK1106]: there is no znode /none
    ");
}
