//! `blame`: lines, layers, commits, what is deployed and what is live.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const BASE: &str = "# The CRM\n/crm : jvm\n  threads = 1\n  password = 'canary-7f3a'\n  /providers\n";

fn fixture() -> Fixture {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", BASE)]);
    fixture.commit(
        "second",
        &[
            ("a.zk", BASE),
            ("o.zkx", "/crm\n  threads = 2\n  /data\n    n = 1\n"),
        ],
    );
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
}

#[test]
fn blame_shows_file_line_commit_and_overridden_definitions() {
    let fixture = fixture();
    assert_snapshot!(fixture.printed(&["blame", "/crm", "threads"]), @r"
    /crm  threads = 2
    file    o.zkx:2 (overlay)
    over    a.zk:3
    commit  <second>  TIME  Ada <ada@example.com>
            Edit
    synced  <second> by MACHINE at TIME
    live    matches the files
    ");
    assert_snapshot!(fixture.printed(&["blame", "/crm", "password"]), @r"
    /crm  password = •••
    file    a.zk:4
    commit  <first>  TIME  Ada <ada@example.com>
            Edit
    synced  <second> by MACHINE at TIME
    live    matches the files
    ");
    assert_snapshot!(fixture.printed(&["blame", "/crm"]), @"
    /crm
    file    a.zk:2
    and     o.zkx:1 (overlay)
    commit  <second>  TIME  Ada <ada@example.com>
            Edit
    synced  <second> by MACHINE at TIME
    live    matches the files
      password = •••  (a.zk:4)
      threads = 2  (o.zkx:2 (overlay))
      type = 'jvm'  (a.zk:2)
    ");
    assert_snapshot!(fixture.printed(&["blame", "/crm/data", "n", "--json"]), @r#"
    {
      "codes": [],
      "commit": "<second>",
      "defined": true,
      "deployed": {
        "at": "TIME",
        "by": "MACHINE",
        "commit": "<second>"
      },
      "key": "n",
      "last_change": {
        "author": "Ada <ada@example.com>",
        "commit": "<second>",
        "date": "TIME",
        "line": 4,
        "subject": "Edit"
      },
      "live": "same",
      "others": [],
      "outcome": "ok",
      "path": "/crm/data",
      "place": {
        "file": "o.zkx",
        "layer": "overlay",
        "line": 4
      },
      "properties": [],
      "schema": 3
    }
    "#);
}

#[test]
fn blame_skips_commits_that_leave_the_value_alone() {
    let settings = "[[mount]]\nat = '/config'\nfrom = 'a.yaml'\nlayout = 'leaves'\n";
    let commit = |fixture: &Fixture, name, tree, leaves| {
        fixture.commit(
            name,
            &[("treekeeper.toml", settings), ("a.zk", tree), ("a.yaml", leaves)],
        )
    };
    let fixture = Fixture::new();
    let leaves = "size: 1\ntext: |\n  one\n  two\n";
    commit(&fixture, "first", "/crm\n  a = 1\n  b = 1\n", leaves);
    let leaves = "size: 1\ntext: |\n  one\n";
    commit(&fixture, "second", "/crm\n  a = 1\n  b = 2\n", leaves);
    let leaves = "text: |\n  one\nsize:  1  # Why\n";
    commit(&fixture, "third", "/crm\n    b = 2\n    a = 1  # Why\n", leaves);
    let leaves = "text: |\n    one\nsize: 1\n";
    commit(&fixture, "fourth", "/crm \n  b  =  2\n  a  =  1\n", leaves);
    fixture.treekeeper.run(&["sync"]).expect(0);

    for (arguments, expected) in [
        (&["blame", "/crm"][..], "<second>"),
        (&["blame", "/crm", "a"], "<first>"),
        (&["blame", "/crm", "b"], "<second>"),
        (&["blame", "/config/size"], "<first>"),
        (&["blame", "/config/text"], "<second>"),
    ] {
        let printed = fixture.printed(arguments);
        assert!(printed.contains(&format!("commit  {expected}")), "{printed}");
    }

    let settings = settings.replace("a.yaml", "b.yaml");
    let renamed = [
        ("treekeeper.toml", &settings[..]),
        ("a.zk", "/crm\n"),
        ("b.yaml", leaves),
    ];
    fixture.commit("renamed", &renamed);
    let printed = fixture.printed(&["blame", "/config/size", "--revision", "main"]);
    assert!(printed.contains("commit  <fourth>"), "{printed}");
}

#[test]
fn blame_credits_the_commit_that_last_changed_the_value() {
    let fixture = Fixture::new();
    let [one, two] = ["one", "two"].map(|last| format!("/a\n  text = '''first\n{last}'''\n"));
    let [both, only] = ["/b\n  x = 1\n  y = 2\n", "/b\n  x = 1\n"];
    let moving = "/c\n  z = 1\n";
    fixture.commit("first", &[("a.zk", &format!("{one}{both}{moving}"))]);
    fixture.commit("edited", &[("a.zk", &format!("{two}{both}{moving}"))]);
    fixture.commit("removed", &[("a.zk", &format!("{two}{only}{moving}"))]);
    fixture.commit("moved", &[("a.zk", &format!("{two}{only}")), ("b.zk", moving)]);
    fixture.treekeeper.run(&["sync"]).expect(0);

    for (arguments, expected) in [
        (&["blame", "/a"][..], "<edited>"),
        (&["blame", "/a", "text"], "<edited>"),
        (&["blame", "/b"], "<removed>"),
        (&["blame", "/b", "x"], "<first>"),
        (&["blame", "/c"], "<first>"),
        (&["blame", "/c", "z"], "<first>"),
    ] {
        let printed = fixture.printed(arguments);
        assert!(
            printed.contains(&format!("commit  {expected}")),
            "{arguments:?}: {printed}"
        );
    }
}

#[test]
fn blame_credits_the_revert_of_a_later_line_of_a_text() {
    let fixture = Fixture::new();
    for (name, last) in [("first", "one"), ("edited", "two"), ("reverted", "one")] {
        fixture.commit(
            name,
            &[("a.zk", &format!("/a\n  text = '''first\n{last}'''\n/b\n"))],
        );
    }
    fixture.treekeeper.run(&["sync"]).expect(0);

    let printed = fixture.printed(&["blame", "/a", "text"]);
    assert!(printed.contains("commit  <reverted>"), "{printed}");
}

#[test]
fn blame_finds_a_removal_behind_many_changes_of_other_znodes() {
    let fixture = Fixture::new();
    let commit = |name: &str, parent: &str, extra: &str, busy: usize| {
        let text = format!("/a\n  x = 1\n{extra}/{parent}\n  /child\n    y = 1\n/busy\n  n = {busy}\n");
        fixture.commit(name, &[("a.zk", &text)]);
    };
    commit("first", "old", "", 0);
    commit("added", "old", "\n  debug = True\n", 0);
    commit("removed", "old", "", 0);
    for busy in 1..=110 {
        commit(&format!("busy{busy}"), "old", "", busy);
    }
    commit("renamed", "new", "", 110);
    commit("last", "new", "", 111);
    fixture.treekeeper.run(&["sync"]).expect(0);

    for (path, expected) in [
        ("/a", "<removed>"),
        ("/new/child", "<renamed>"),
        ("/busy", "<last>"),
    ] {
        let printed = fixture.printed(&["blame", path]);
        assert!(
            printed.contains(&format!("commit  {expected}")),
            "{path}: {printed}"
        );
    }
}

#[test]
fn blame_shows_the_sync_that_deployed_a_line() {
    let fixture = Fixture::synced(&[("a.zk", BASE)]);
    let changed = BASE.replace("threads = 1", "threads = 4");
    fixture.commit("second", &[("a.zk", &changed)]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit("third", &[("a.zk", &changed), ("b.zk", "/b\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let brought = |arguments: &[&str]| {
        let printed = fixture.printed(&[&["blame"], arguments].concat());
        let line = printed.lines().find(|line| line.starts_with("synced"));
        line.unwrap_or_default()
            .split(" by ")
            .next()
            .unwrap_or_default()
            .to_owned()
    };
    assert_eq!(brought(&["/crm", "password"]), "synced  <first>");
    assert_eq!(brought(&["/crm", "threads"]), "synced  <second>");
    assert_eq!(brought(&["/b"]), "synced  <third>");
}

#[test]
fn blame_reports_drift_and_undeployed_changes() {
    let fixture = fixture();
    fixture.treekeeper.run(&["set", "/crm", "threads=5"]).expect(0);
    let live = |arguments: &[&str]| {
        let printed = fixture.printed(&[&["blame"], arguments].concat());
        let lines = printed
            .lines()
            .filter(|line| line.starts_with("live") || line.starts_with("synced"));
        lines.collect::<Vec<_>>().join("\n")
    };
    assert_snapshot!(live(&["/crm", "threads"]), @"
    synced  <second> by MACHINE at TIME
    live    differs: `treekeeper diff` shows the drift and how to repair it
    ");
    fixture.session().delete("/crm/data");
    assert_snapshot!(live(&["/crm/data", "n"]), @"
    synced  <second> by MACHINE at TIME
    live    missing: `treekeeper diff` shows how to repair the znode
    ");
    let third = fixture.commit("third", &[("a.zk", BASE), ("o.zkx", "/crm\n  threads = 3\n")]);
    assert_snapshot!(live(&["/crm", "threads", "--revision", &third]), @"
    synced  not yet
    live    differs
    ");
}

#[test]
fn blame_explains_znodes_not_defined_in_git() {
    let fixture = fixture();
    let printed = |arguments: &[&str]| fixture.printed(&[&["blame"], arguments].concat());
    fixture.session().create("/scratch", b"{}");
    fixture.session().create("/crm/extra", b"{\"x\":1}");
    fixture.session().create_ephemeral("/crm/providers/a", b"{}");
    fixture.treekeeper.run(&["set", "/crm", "colour='red'"]).expect(0);
    assert_snapshot!(printed(&["/scratch"]), @"No file in <second short> defines /scratch: the znode is not managed, so treekeeper never writes it.");
    assert_snapshot!(printed(&["/crm/extra"]), @"No file in <second short> defines /crm/extra: the znode was created outside git; `treekeeper plan` shows whether the next sync deletes it.");
    assert_snapshot!(printed(&["/crm/providers/a"]), @"No file in <second short> defines /crm/providers/a: the znode is ephemeral and will be deleted when session 0xSESSION ends.");
    assert_snapshot!(printed(&["/hosts"]), @"No file in <second short> defines /hosts: the znode is reserved for treekeeper, hosts or locks.");
    assert_snapshot!(printed(&["/crm", "colour"]), @"No file in <second short> sets colour of /crm. The property was set outside git; `treekeeper plan` shows whether the next sync removes it.");
    assert_snapshot!(printed(&["/scratch", "--json"]), @r#"
    {
      "codes": [],
      "commit": "<second>",
      "defined": false,
      "outcome": "ok",
      "path": "/scratch",
      "schema": 3,
      "why": "foreign"
    }
    "#);
    fixture.commit("none", &[("b.zk", "/b\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_snapshot!(printed(&["/crm"]), @"No file in <none short> defines /crm: an earlier commit defined the znode; `ignore` in [ownership] releases it, and `treekeeper plan --prune-roots` shows how to delete it.");
}

#[test]
fn blame_fails_for_nonexistent_znodes_and_properties() {
    let fixture = fixture();
    assert_snapshot!(fixture.refusal(&["blame", "/nowhere"], 1), @"error[TK1106]: znode /nowhere does not exist");
    assert_snapshot!(fixture.refusal(&["blame", "/crm", "colour"], 1), @r"
    error[TK1119]: /crm has no property colour in the files or in the live tree
    hint: list the znode's properties with `treekeeper blame /crm`
    ");
    assert_snapshot!(fixture.refusal(&["blame", "crm"], 64), @r#"error: "crm" is not a valid znode path: it does not start with /"#);
    let wrong = fixture.commit("wrong", &[("a.zk", "/crm\n  n = \n")]);
    assert_snapshot!(fixture.refusal(&["blame", "/crm", "--revision", &wrong], 1), @r"
    error: the tree files of <wrong short> have 1 error
    hint: list the errors with `treekeeper plan --revision <wrong short>`
    ");
    let empty = Fixture::new();
    empty.commit("only", &[("a.zk", BASE)]);
    assert_snapshot!(empty.refusal(&["blame", "/crm"], 1), @r"
    error[TK1205]: no commit is deployed
    hint: pass a commit: `treekeeper blame PATH --revision REV`
    ");
}
