//! Mounts: files of the repository that are znodes as they are, through every command that knows the desired tree.

use std::os::unix::fs::symlink;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const SETTINGS: &str = "[[mount]]
at = \"/configs/shop\"
from = \"solr/shop\"
layout = \"files\"
ignore = [\"*.md\"]
";
const SCHEMA: &str = "<schema name=\"shop\" version=\"1.6\">\n  <field name=\"id\" type=\"string\"/>\n  <field name=\"price\" type=\"pint\"/>\n  <uniqueKey>id</uniqueKey>\n  <fieldType name=\"string\" class=\"solr.StrField\"/>\n  <fieldType name=\"pint\" class=\"solr.IntPointField\"/>\n  <fieldType name=\"plong\" class=\"solr.LongPointField\"/>\n</schema>\n";

/// Returns the files of a configset beside a tree file, with this schema.
fn files(schema: &str) -> Vec<(&str, &str)> {
    vec![
        ("a.zk", "/a\n  n = 1\n"),
        ("treekeeper.toml", SETTINGS),
        ("solr/shop/schema.xml", schema),
        ("solr/shop/lang/stop.txt", "the\r\nand\r\n"),
        ("solr/shop/params.json", "{ \"b\": 1,\n  \"a\": 2 }\n"),
        ("solr/shop/empty", ""),
        ("solr/shop/README.md", "not a znode"),
    ]
}

/// A cluster with a configset of others, on which the files are synced.
fn synced() -> Fixture {
    let fixture = Fixture::new();
    fixture.session().create("/configs", b"");
    fixture.session().create("/configs/other", b"of others");
    fixture.commit("first", &files(SCHEMA));
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
}

fn data(fixture: &Fixture, path: &str) -> String {
    let (data, _) = fixture
        .session()
        .try_get(path)
        .unwrap_or_else(|| panic!("{path} is absent"));
    String::from_utf8(data).expect("it is text")
}

#[test]
fn mounted_files_are_synced_byte_for_byte() {
    let fixture = synced();
    assert_eq!(data(&fixture, "/configs/shop/schema.xml"), SCHEMA);
    assert_eq!(data(&fixture, "/configs/shop/lang/stop.txt"), "the\r\nand\r\n");
    assert_eq!(
        data(&fixture, "/configs/shop/params.json"),
        "{ \"b\": 1,\n  \"a\": 2 }\n"
    );
    assert_eq!(data(&fixture, "/configs/shop/empty"), "");
    assert_eq!(data(&fixture, "/configs/shop"), "");
    assert_eq!(
        fixture.session().children("/configs/shop"),
        ["empty", "lang", "params.json", "schema.xml"]
    );
    assert_eq!(data(&fixture, "/configs/other"), "of others");
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 7 znodes are in sync.");
    let before = fixture.freeze();
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.freeze(), before, "a second sync writes nothing");
}

#[test]
fn plan_diff_and_history_show_line_diffs_of_text_files() {
    let fixture = synced();
    let changed = SCHEMA.replacen("pint", "plong", 1);
    fixture.commit("second", &files(&changed));
    assert_snapshot!(fixture.printed(&["plan"]), @r#"
    ~ /configs/shop/schema.xml
        ~ text: 1 of 8 lines changed
              1  <schema name="shop" version="1.6">
              2    <field name="id" type="string"/>
            - 3    <field name="price" type="pint"/>
            + 3    <field name="price" type="plong"/>
              4    <uniqueKey>id</uniqueKey>
              5    <fieldType name="string" class="solr.StrField"/>
              6    <fieldType name="pint" class="solr.IntPointField"/>
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    "#);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let shown = fixture.printed(&["history", "show", "2"]);
    // The last line says how long it took.
    let (shown, _) = shown.trim_end().rsplit_once('\n').expect("several lines");
    assert_snapshot!(shown, @r#"
    <second short>, deployed by MACHINE at TIME (sync)
    ~ /configs/shop/schema.xml
        ~ text: 1 of 8 lines changed
              1  <schema name="shop" version="1.6">
              2    <field name="id" type="string"/>
            - 3    <field name="price" type="pint"/>
            + 3    <field name="price" type="plong"/>
              4    <uniqueKey>id</uniqueKey>
              5    <fieldType name="string" class="solr.StrField"/>
              6    <fieldType name="pint" class="solr.IntPointField"/>
    "#);
    fixture
        .session()
        .set("/configs/shop/schema.xml", SCHEMA.as_bytes());
    fixture.session().create("/configs/shop/extra", b"x");
    fixture
        .session()
        .set("/configs/shop/params.json", b"{\"b\":1,\"a\":2}");
    let drift = fixture.printed(&["diff"]);
    let without_times = |line: &str| line.split("  (written").next().unwrap_or_default().to_owned() + "\n";
    assert_snapshot!(drift.lines().map(without_times).collect::<String>(), @r#"
    Drift since the last sync:
    ~ /configs/shop/params.json
        ~ string_value: live '{"b":1,"a":2}', git '{ "b": 1,\n  "a": 2 }\n'
    ~ /configs/shop/schema.xml
        ~ text: 1 of 8 lines changed (- live, + git)
              1  <schema name="shop" version="1.6">
              2    <field name="id" type="string"/>
            - 3    <field name="price" type="pint"/>
            + 3    <field name="price" type="plong"/>
              4    <uniqueKey>id</uniqueKey>
              5    <fieldType name="string" class="solr.StrField"/>
              6    <fieldType name="pint" class="solr.IntPointField"/>
    - /configs/shop/extra
    Plan: 0 to create, 2 to change, 1 to delete (1 transaction, N bytes).
    "#);
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
    assert_eq!(data(&fixture, "/configs/shop/schema.xml"), changed);
    assert_eq!(fixture.session().try_get("/configs/shop/extra"), None);
    fixture.treekeeper.run(&["rollback", "1"]).expect(0);
    assert_eq!(data(&fixture, "/configs/shop/schema.xml"), SCHEMA);
}

#[test]
fn blame_reports_the_mounted_file() {
    let fixture = synced();
    assert_snapshot!(fixture.printed(&["blame", "/configs/shop/schema.xml"]), @"
    /configs/shop/schema.xml
    file    solr/shop/schema.xml:1
    commit  <first>  TIME  Ada <ada@example.com>
            Edit
    synced  <first> by MACHINE at TIME
    live    matches the files
    ");
    assert_snapshot!(fixture.printed(&["blame", "/configs/other"]), @"No file in <first short> defines /configs/other: the znode is not managed, so treekeeper never writes it.");
}

#[test]
fn plan_against_a_snapshot_matches_the_live_plan() {
    let fixture = synced();
    let snapshot = fixture.treekeeper.home().join("tree.json").display().to_string();
    fixture
        .treekeeper
        .run(&["export", "--snapshot", &snapshot])
        .expect(0);
    fixture.commit("second", &files("<schema/>\n"));
    let plan = |arguments: &[&str]| fixture.printed(&[&["plan"], arguments].concat());
    let offline = plan(&["--against", &snapshot]);
    assert!(offline.contains("~ /configs/shop/schema.xml"), "{offline}");
    let paths = |plan: &str| plan.lines().filter(|line| line.contains(" /")).count();
    assert_eq!(paths(&offline), paths(&plan(&[])));
}

#[test]
fn first_sync_of_a_mount_refuses_to_delete_existing_znodes() {
    let fixture = Fixture::new();
    fixture.session().create("/configs", b"");
    fixture.session().create("/configs/shop", b"");
    fixture.session().create("/configs/shop/stale.txt", b"x");
    fixture.commit("first", &files(SCHEMA));
    assert_snapshot!(fixture.first_refusal(&["sync"], 3), @"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    INFO Importing solr/shop
    refused[TK1015]: /configs/shop was never synced by treekeeper and contains 1 znode that is not in git
      /configs/shop/stale.txt
    hint: to keep znodes, add them to git or list them in `protect` under [delete]
    hint: or deploy <first short>, which deletes the data that is not in git: `treekeeper sync --revision <first short> --take-over /configs/shop`
    ");
    fixture
        .treekeeper
        .run(&["sync", "--take-over", "/configs/shop"])
        .expect(0);
    assert_eq!(fixture.session().try_get("/configs/shop/stale.txt"), None);
    // Given up, it stays until that is asked for, and what is beside it always.
    fixture.session().create("/configs/other", b"");
    fixture.commit("without", &[("a.zk", "/a\n")]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <without>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    note: /configs/shop is no longer in the files, but is kept; to keep it for good, add it to `ignore` in [ownership]; `treekeeper plan --prune-roots` shows how to delete it
    Synced to <without short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    fixture
        .treekeeper
        .run(&["sync", "--repair", "--prune-roots"])
        .expect(0);
    assert_eq!(fixture.session().children("/configs"), ["other"]);
}

#[test]
fn configured_mounts_are_synced_and_changing_them_requires_adopt() {
    let fixture = Fixture::new();
    fixture.configure("[[mount]]\nat = '/dubbo/config'\nfrom = 'dubbo'\nlayout = 'files'\n");
    fixture.commit("first", &[("dubbo/shop.yaml", "timeout: 3000\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(data(&fixture, "/dubbo/config/shop.yaml"), "timeout: 3000\n");
    fixture.configure("");
    fixture.commit("second", &[("a.zk", "/a\n"), ("dubbo/shop.yaml", "timeout: 1\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1014]: earlier syncs of this tree read [[mount]] at /dubbo/config, but this sync would read no configured mounts
    hint: use the repository and the settings of the earlier syncs
    hint: or deploy <second short> with `--adopt`, which takes over the cluster
    ");
}

/// Commits what `make` leaves in the work tree beside a mount of `solr`, and returns how a sync and `validate` refuse it.
fn refused(at: &str, from: &str, make: impl FnOnce(&Fixture)) -> String {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let settings = format!("[[mount]]\nat = \"{at}\"\nfrom = \"{from}\"\nlayout = \"files\"\n");
    fixture.commit(
        "bad",
        &[
            ("a.zk", "/a\n  n = 1\n"),
            ("treekeeper.toml", &settings),
            ("solr/good", "x"),
        ],
    );
    make(&fixture);
    fixture.repository.git(&["add", "--all", "--force", "."]);
    fixture.name("worse", fixture.repository.commit_index("worse").trim());
    let said = fixture.refusal(&["sync"], 1);
    let diagnostics = said.lines().skip_while(|line| !line.starts_with("error["));
    let lines = diagnostics.take_while(|line| !line.is_empty());
    lines.map(|line| format!("{line}\n")).collect()
}

#[test]
fn invalid_mounts_are_rejected_with_their_position_before_any_write() {
    let nothing = |_: &Fixture| {};
    let with = |name: &'static str, text: &'static str| {
        move |fixture: &Fixture| {
            std::fs::write(fixture.repository.path().join(name), text).expect("the work tree is ours");
        }
    };
    let link = |fixture: &Fixture| {
        symlink("/etc/passwd", fixture.repository.path().join("solr/link")).expect("the work tree is ours");
    };
    assert_snapshot!([
        refused("/configs", "slor", nothing),
        refused("/configs", "../solr", nothing),
        refused("/hosts/x", "solr", nothing),
        refused("/brokers", "solr", nothing),
        refused("/a", "solr", nothing),
        refused("/configs", "solr", link),
        refused("/configs", "solr", with("solr/a\u{1}b", "x")),
        refused("/configs", "solr", with("solr/big", "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n")),
    ].join("\n"), @r#"
    error[TK1302]: slor does not exist or is an empty directory
     --> treekeeper.toml:3:1
      |
    3 | from = "slor"
      | ^^^^^^^^^^^^^ nothing to mount
      = help: `from` is relative to this file's directory; git does not store empty directories or ignored files

    error[TK1301]: ../solr is outside the directory of the tree files
     --> treekeeper.toml:3:1
      |
    3 | from = "../solr"
      | ^^^^^^^^^^^^^^^^ outside the directory
      = help: use a path in or below the directory of the tree files

    error[TK0301]: the top-level znode /hosts is reserved
     --> treekeeper.toml:2:1
      |
    2 | at = "/hosts/x"
      | ^^^^^^^^^^^^^^^ cannot be mounted
      = help: choose another name; the reserved names are /zookeeper, /keeper, /treekeeper, /hosts, /ZktoolsLocks, /hosts-lock, /agent-locks

    error[TK1303]: /brokers contains runtime state, which a sync would overwrite or delete
     --> treekeeper.toml:2:1
      |
    2 | at = "/brokers"
      | ^^^^^^^^^^^^^^^ mounted here
      = help: mount only configuration, such as Solr's /configs; to mount this znode anyway, add `i_know = true`

    error[TK1304]: a tree file and a mount both define /a
     --> treekeeper.toml:2:1
      |
    2 | at = "/a"
      | ^^^^^^^^^ mounted here
      = help: a znode can be defined only once: mount at another znode, or remove one of the definitions

    error[TK1305]: solr/link is a symbolic link, not a regular file
     --> treekeeper.toml:3:1
      |
    3 | from = "solr"
      | ^^^^^^^^^^^^^ mounted here
      = help: replace the link with the file itself, or add the link to `ignore`

    error[TK1306]: the file name of solr/a\u{1}b is not a valid znode name
     --> treekeeper.toml:3:1
      |
    3 | from = "solr"
      | ^^^^^^^^^^^^^ mounted here
      = help: rename the file with `git mv`, or add it to `ignore`; names must be UTF-8 without control characters

    error[TK0116]: solr/big is a Git LFS pointer, not the file itself
     --> treekeeper.toml:3:1
      |
    3 | from = "solr"
      | ^^^^^^^^^^^^^ mounted here
      = help: commit the file itself: remove its pattern from .gitattributes, and add the file again
    "#);
}

#[test]
fn a_directory_is_validated_with_its_mounts() {
    let fixture = Fixture::new();
    fixture.commit("first", &files(SCHEMA));
    let directory = fixture.repository.path().display().to_string();
    assert_snapshot!(fixture.printed(&["validate", &directory]), @"Valid: 1 file, 1 mount, 8 znodes.");
    std::fs::remove_dir_all(fixture.repository.path().join("solr")).expect("the work tree is ours");
    let refused = fixture.treekeeper.run(&["validate", &directory]).expect(1);
    assert_snapshot!(fixture.words(&refused.stderr), @r#"
    error[TK1302]: solr/shop does not exist or is an empty directory
     --> REPOSITORY/treekeeper.toml:3:1
      |
    3 | from = "solr/shop"
      | ^^^^^^^^^^^^^^^^^^ nothing to mount
      = help: `from` is relative to this file's directory; git does not store empty directories or ignored files

    error: found 1 error in the files
    "#);
}

#[test]
fn leaves_mount_syncs_each_key_as_a_znode() {
    let fixture = Fixture::new();
    let settings =
        "[[mount]]\nat = '/config/application'\nfrom = 'spring/application.yaml'\nlayout = 'leaves'\n";
    let commit = |name: &str, yaml: &str| {
        fixture.commit(
            name,
            &[("treekeeper.toml", settings), ("spring/application.yaml", yaml)],
        );
    };
    commit("first", "server:\n  port: 8080\n  ratio: 1.50\nhosts: [a, b]\n");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(data(&fixture, "/config/application/server/port"), "8080");
    assert_eq!(data(&fixture, "/config/application/server/ratio"), "1.50");
    assert_eq!(data(&fixture, "/config/application/hosts[1]"), "b");
    commit("second", "server:\n  port: 9090\n");
    assert_snapshot!(fixture.printed(&["plan"]), @"
    ~ /config/application/server/port: 8080 -> 9090
    - /config/application/hosts[0]
    - /config/application/hosts[1]
    - /config/application/server/ratio
    Plan: 0 to create, 1 to change, 3 to delete (1 transaction, N bytes).
    ");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_snapshot!(fixture.printed(&["blame", "/config/application/server/port"]), @"
    /config/application/server/port
    file    spring/application.yaml:2
    commit  <second>  TIME  Ada <ada@example.com>
            Edit
    synced  <second> by MACHINE at TIME
    live    matches the files
    ");
    commit("bad", "server:\n  port: 1\n  port: 2\n");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    INFO VCS Version: <bad>
    INFO ZK Version: <second>
    error[TK1308]: duplicate key port
     --> spring/application.yaml:3:3
      |
    3 |   port: 2
      |   ^^^^
      = help: define each key only once

    error: found 1 error in the files; nothing was written
    ");
}

#[test]
fn after_sync_command_runs_only_when_its_paths_change() {
    let fixture = synced();
    let out = fixture.treekeeper.home().join("reloaded");
    let shown = out.display();
    fixture.configure(&format!(
        "[secrets]\nnames = ['pin']\n[[after_sync]]\npaths = ['/configs/**']\n\
         run = ['sh', '-c', 'cat >> {shown}; echo no Solr, pin=canary >&2; exit 3']\n"
    ));
    let mut others = files(SCHEMA);
    others[0].1 = "/a\n  n = 2\n";
    fixture.commit("other", &others);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert!(!out.exists(), "nothing below /configs has changed");
    fixture.commit("second", &files("<schema/>\n"));
    let said = fixture.said(&["sync"]);
    assert!(said.contains("no Solr, pin=•••"), "{said}");
    assert_eq!(
        std::fs::read_to_string(&out).expect("it was run"),
        "/configs/shop/schema.xml\n"
    );
    assert_eq!(
        data(&fixture, "/configs/shop/schema.xml"),
        "<schema/>\n",
        "nothing is undone"
    );
    fixture.configure("[[after_sync]]\npaths = ['/configs/**']\nrun = []\n");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"error[TK1110]: the machine configuration: [[after_sync]]: the section requires a glob in `paths` and a program in `run`");
}

#[test]
fn tree_file_cannot_define_runtime_state_unless_allowed() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.commit("solr", &[("a.zk", "/a\n/collections\n  /shop\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @r#"
    INFO VCS Version: <solr>
    INFO ZK Version: <first>
    error[TK1303]: a tree file defines /collections: a sync would delete the runtime state in /collections
    hint: rename the znode; to manage the znode anyway, add it to [roots] in the machine configuration: allow = ["/collections"]
    "#);
    fixture.configure("[roots]\nallow = ['/collections']\n");
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.configure("");
    fixture.commit("again", &[("a.zk", "/a\n/collections\n  /shop\n  /next\n")]);
    let said = fixture.said(&["sync"]);
    assert!(said.contains("a tree file owns /collections"), "{said}");
}

#[test]
fn overlays_and_mounts_are_read_together() {
    let fixture = Fixture::new();
    let with_overlay = [files(SCHEMA), vec![("b.zkx", "/a\n  m = 2\n")]].concat();
    fixture.commit("first", &with_overlay);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(data(&fixture, "/a"), r#"{"m":2,"n":1}"#);
    assert_eq!(data(&fixture, "/configs/shop/schema.xml"), SCHEMA);
}

#[test]
fn nested_orphans_are_pruned_once() {
    let mount = |at: &str| format!("[[mount]]\nat = '/{at}'\nfrom = '{at}'\nlayout = 'files'\n");
    let commit = |fixture: &Fixture, mounts: &str| {
        fixture.commit(
            "any",
            &[("a.zk", "/app\n"), ("c/shop/f", "x"), ("treekeeper.toml", mounts)],
        );
    };
    let fixture = Fixture::new();
    for mounts in [mount("c"), mount("c/shop"), String::new()] {
        commit(&fixture, &mounts);
        fixture.said(&["sync", "--prune-roots"]);
    }
    assert!(!fixture.session().exists("/c"));
}
