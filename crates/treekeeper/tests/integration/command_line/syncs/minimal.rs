//! What a sync leaves alone: everything that already means what the files say, and everything that is not
//! managed.

use insta::assert_snapshot;

use crate::support::fixture::{Fixture, Frozen};
use crate::support::other_client::OtherClient;

const TREE: &str = "/a\n  n = 1\n  name = 'x'\n  link -> /b\n  far => /b n\n  /c\n    n = 2\n/b\n  n = 3\n";

#[test]
fn new_commit_with_the_same_tree_writes_no_managed_znode() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    let before = fixture.freeze_tree();
    fixture.commit("second", &[("a.zk", TREE), ("readme", "new")]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Synced to <second short>: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.freeze_tree(), before);
    let all = fixture.freeze();
    assert_snapshot!(fixture.said(&["sync"]), @"
    INFO VCS Version: <second>
    INFO ZK Version: <second>
    Already at <second short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    ");
    assert_eq!(
        fixture.freeze(),
        all,
        "a sync with nothing to do writes nothing at all"
    );
}

#[test]
fn repair_without_drift_writes_nothing() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    let before = fixture.freeze();
    assert_snapshot!(fixture.said(&["sync", "--repair"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    INFO Importing a.zk
    Synced to <first short>: 0 created, 0 changed, 0 deleted (branch main, "Edit").
    "#);
    assert_eq!(fixture.freeze(), before);
}

#[test]
fn a_dry_run_and_a_plan_write_nothing_on_an_empty_cluster() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", TREE)]);
    let before = fixture.freeze();
    let dry = fixture.treekeeper.run(&["sync", "--dry-run"]).expect(0);
    assert_snapshot!(fixture.both(&dry), @r"
    + /a
        + far => /b n
        + link -> /b
        + n = 1
        + name = 'x'
    + /a/c
        + n = 2
    + /b
        + n = 3
    Plan: 3 to create, 0 to change, 0 to delete (1 transaction, N bytes).
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk (dry run, no action taken)
    ");
    let plan = fixture.treekeeper.run(&["plan"]).expect(0);
    assert_snapshot!(fixture.both(&plan), @r#"
    + /a
        + far => /b n
        + link -> /b
        + n = 1
        + name = 'x'
    + /a/c
        + n = 2
    + /b
        + n = 3
    Plan: 3 to create, 0 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <first short> "Edit" (branch main):
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    assert_eq!(fixture.freeze(), before);
}

/// The same meaning in other JSON: spaces, key order, `\u` escapes against raw UTF-8, numbers, raw values, no data.
#[test]
fn tree_written_by_zc_zk_is_adopted_without_data_writes() {
    let fixture = Fixture::new();
    let text = "/a\n  a = 1\n  b = 2.5\n  name = 'caf\u{e9}'\n  link -> /b\n/b\n  string_value = 'raw'\n/c\n/d\n/e\n  x = 1\n";
    let nodes: [(&str, &[u8]); 6] = [
        (
            "/a",
            "{ \"name\" : \"caf\u{e9}\", \"link ->\": \"/b\",\n\"b\": 2.50, \"a\": 1 }".as_bytes(),
        ),
        ("/b", b"raw"),
        ("/c", b""),
        ("/d", b"{}"),
        ("/e", b"{\"x\":1}\n"),
        ("/hosts", b"{\"version\": \"127\"}"),
    ];
    nodes
        .iter()
        .for_each(|(path, data)| fixture.session().create(path, data));
    fixture.commit("first", &[("a.zk", text)]);
    let before = fixture.freeze_tree();
    assert_snapshot!(fixture.printed(&["plan"]), @"Nothing to change: 5 znodes are in sync.");
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: 127
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Synced to <first short>: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.freeze_tree(), before);
    assert_eq!(
        fixture.session().json("/hosts")["version"],
        fixture.repository.git(&["rev-parse", "HEAD"]).trim()
    );
}

#[test]
fn sync_preserves_host_znodes_and_extra_hosts_properties() {
    let fixture = Fixture::new();
    fixture
        .session()
        .create("/hosts", br#"{"owner":"jim","version":false}"#);
    fixture.session().create("/hosts/web-1", br#"{"version":"old"}"#);
    let id = fixture.commit("first", &[("a.zk", TREE)]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: False
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    + /a
    + /a/c
    + /b
    Synced to <first short>: 3 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(
        fixture.session().json("/hosts"),
        serde_json::json!({"owner": "jim", "version": id})
    );
    assert_eq!(fixture.session().text("/hosts/web-1"), r#"{"version":"old"}"#);
}

#[test]
fn ephemerals_and_their_ancestors_are_spared_and_reported_once() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  /b\n    /c\n    /d\n  /keep\n")]);
    fixture.overwrite_drift();
    fixture.session().create_ephemeral("/a/b/c/alive", b"{}");
    fixture.session().create_ephemeral("/a/direct", b"{}");
    fixture.session().create("/a/b/d/old", b"{}");
    fixture.session().create("/a/b/persistent", b"{}");
    let kept = |fixture: &Fixture| {
        let paths = ["/a", "/a/b", "/a/b/c", "/a/b/c/alive", "/a/direct", "/a/keep"];
        paths.map(|path| {
            fixture
                .session()
                .try_get(path)
                .map(|(_, stat)| (path, stat.czxid, stat.mzxid))
        })
    };
    let before = kept(&fixture);
    fixture.commit("second", &[("a.zk", "/a\n  /keep\n")]);
    assert_snapshot!(fixture.printed(&["plan"]), @"
    Changes in this commit:
    - /a/b/d
    Drift since the last sync:
    - /a/b/d/old
    - /a/b/persistent
    = /a/b is kept: it contains ephemeral znodes
    = /a/b/c/alive is kept: it is ephemeral (session 0xSESSION)
    = /a/direct is kept: it is ephemeral (session 0xSESSION)
    Plan: 0 to create, 0 to change, 3 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Saved 2 znodes in backup 2; `treekeeper restore 2` restores the data.
    - /a/b/d
    - /a/b/d/old
    - /a/b/persistent
    note: /a/b is kept: it contains ephemeral znodes
    note: /a/b/c/alive is kept: it is ephemeral (session 0xSESSION)
    note: /a/direct is kept: it is ephemeral (session 0xSESSION)
    note: drift is overwritten at /a/b/d/old, /a/b/persistent
    Synced to <second short>: 0 created, 0 changed, 3 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(kept(&fixture), before);
    assert_eq!(fixture.session().children("/a/b"), ["c"]);
}

#[test]
fn role_lock_candidates_are_never_deleted() {
    let fixture = Fixture::synced(&[("a.zk", "/role-locks\n  /web\n")]);
    fixture
        .session()
        .create("/role-locks/web/lr-0000000001", b"web-1");
    fixture
        .session()
        .create("/role-locks/web/lr-0000000001/deep", b"");
    let before = fixture.freeze_tree();
    fixture.commit("second", &[("a.zk", "/role-locks\n  /web\n"), ("readme", "x")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.freeze_tree(), before);
    fixture.commit("third", &[("a.zk", "/role-locks\n")]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    note: /role-locks/web is kept: agents are queued for it
    Synced to <third short>: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.freeze_tree(), before);
}

#[test]
fn roots_of_removed_files_are_orphans_until_they_are_pruned() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n"), ("b.zk", "/b\n  /c\n"), ("d.zk", "/d\n")]);
    fixture.session().create("/foreign", b"{}");
    fixture.commit("second", &[("a.zk", "/a\n")]);
    let before = fixture.freeze_tree();
    assert_snapshot!(fixture.printed(&["plan"]), @r"
    ? /b (2 znodes) is no longer in the files and is kept ([ownership] ignore releases it, --prune-roots deletes it)
    ? /d (1 znode) is no longer in the files and is kept ([ownership] ignore releases it, --prune-roots deletes it)
    Nothing to change: 1 znode is in sync.
    ");
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    note: /b, /d are no longer in the files, but are kept; to keep them for good, add them to `ignore` in [ownership]; `treekeeper plan --prune-roots` shows how to delete them
    Synced to <second short>: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.freeze_tree(), before);
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    At version <second short>.
    state     ok
    deployed  <second short> "Edit" by MACHINE, 0s ago
    orphans   /b /d
    branch    main, up to date (fetched 0s ago; --fetch refreshes)
    "#);
    fixture.commit("third", &[("a.zk", "/a\n"), ("d.zk", "/d\n")]);
    assert_snapshot!(fixture.printed(&["plan", "--prune-roots"]), @"
    - /b
    - /b/c
    Plan: 0 to create, 0 to change, 2 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(fixture.said(&["sync", "--prune-roots"]), @r#"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    INFO Importing d.zk
    Saved 2 znodes in backup 3; `treekeeper restore 3` restores the data.
    - /b
    - /b/c
    Synced to <third short>: 0 created, 0 changed, 2 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(
        fixture.session().children("/"),
        ["ZktoolsLocks", "a", "d", "foreign", "hosts", "treekeeper"]
    );
}

#[test]
fn version_false_skips_the_convergence_check() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    fixture.session().create("/hosts/lame", br#"{"version":"old"}"#);
    fixture.commit("second", &[("a.zk", "/a\n/b\n")]);
    fixture.session().set("/hosts", br#"{"version":false}"#);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: False
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    ~ /b
    - /a/c
    Synced to <second short>: 0 created, 2 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
}

#[test]
fn drift_persists_until_sync_repair() {
    let fixture = Fixture::synced(&[("a.zk", TREE)]);
    fixture.overwrite_drift();
    let before = fixture.freeze_tree();
    fixture.session().set("/a", br#"{"n":7}"#);
    fixture.session().delete("/a/c");
    fixture.session().create("/a/extra", b"{}");
    let drifted = fixture.freeze();
    assert_snapshot!(fixture.said(&["sync"]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    ");
    assert_eq!(fixture.freeze(), drifted);
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["plan", "--exit-code"]).expect(2)), @r#"
    Drift since the last sync:
    ~ /a
        + far => /b n
        + link -> /b
        ~ n: live 7, git 1
        + name = 'x'
    + /a/c
        + n = 2
    - /a/extra
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    Plan for commit <first short> "Edit" (branch main):
    note: 2 znodes would be backed up first, to preserve the live data
    note: the cluster is already at <first short>, so these changes are drift, which a plain sync does not revert
    hint: to keep the live values, capture them in a clone and commit: `treekeeper capture`
    hint: if the drift is an application's state, keep that state out of the files and add `ignore = ["/a/c", "/a/extra"]` to [ownership] in treekeeper.toml
    hint: or revert the tree to <first short>, which overwrites all drift (with a backup): `treekeeper sync --revision <first short> --repair`
    "#);
    assert_snapshot!(fixture.said(&["sync", "--repair"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    INFO Importing a.zk
    Saved 2 znodes in backup 2; `treekeeper restore 2` restores the data.
    ~ /a
    + /a/c
    - /a/extra
    note: drift is overwritten at /a, /a/c, /a/extra
    Synced to <first short>: 1 created, 1 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
    let data = |frozen: Frozen| -> Vec<_> {
        frozen
            .into_iter()
            .map(|(path, (data, ..))| (path, data))
            .collect()
    };
    assert_eq!(data(fixture.freeze_tree()), data(before));
}

#[test]
fn sync_does_not_modify_unmanaged_znodes() {
    let fixture = Fixture::new();
    for (path, data) in [
        ("/roles", "{}"),
        ("/roles/web", "raw \u{1}"),
        ("/a", "{}"),
        ("/a/unmanaged", "{}"),
    ] {
        fixture.session().create(path, data.as_bytes());
    }
    fixture.session().create_ephemeral("/roles/web/alive", b"x");
    let watched = ["/roles", "/roles/web", "/roles/web/alive", "/a/unmanaged"];
    let state = |session: &OtherClient| {
        watched.map(|path| {
            session
                .try_get(path)
                .map(|(_, stat)| (stat.czxid, stat.mzxid, stat.pzxid))
        })
    };
    let before = state(fixture.session());
    fixture.commit("first", &[("a.zkx", "/a\n  n = 1\n  /new\n")]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zkx
    Saved 1 znode in backup 1; `treekeeper restore 1` restores the data.
    ~ /a
    + /a/new
    Synced to <first short>: 1 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    fixture.commit("second", &[("a.zkx", "/a\n  n = 2\n")]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zkx
    ~ /a
    Synced to <second short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(state(fixture.session()), before);
    assert!(
        fixture.session().exists("/a/new"),
        "what only a .zkx defines is never trimmed"
    );
}
