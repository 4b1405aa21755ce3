//! Plans that are saved to files and applied later: what the file is, what `apply` does, and what it refuses.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use insta::assert_snapshot;
use serde_json::Value;

use crate::support::fixture::Fixture;

const FIRST: &str = "/a\n  n = 1\n  /b\n  /c\n    password = 'old'\n  /d\n";
const SECOND: &str = "/a\n  n = 2\n  /c\n    password = 'new'\n  /d\n  /e\n    text = 'caf\u{e9}'\n";

/// A synced cluster, and a saved plan of the next commit.
fn planned() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", FIRST)]);
    fixture.commit("second", &[("a.zk", SECOND)]);
    fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
    fixture
}

fn text(fixture: &Fixture) -> String {
    fs::read_to_string(fixture.treekeeper.home().join("plan.json")).expect("a plan was saved")
}

/// Replaces numbers and hashes that differ from run to run.
///
/// This comes first: a hash of decimal digits only would be mistaken for a time in milliseconds.
fn without_numbers(fixture: &Fixture, text: &str) -> String {
    let mut out = text.to_owned();
    for name in ["czxid\":", "data\":\"", "secret\":\"", "sha256:"] {
        let mut chunks = out.split(name);
        let first = chunks.next().unwrap_or_default().to_owned();
        out = chunks.fold(first, |out, chunk| {
            let rest = chunk.trim_start_matches(|digit: char| digit.is_ascii_hexdigit());
            format!("{out}{name}N{rest}")
        });
    }
    fixture.words(&out)
}

#[test]
fn plan_file_is_readable_json_with_mode_0600() {
    let fixture = planned();
    assert_snapshot!(without_numbers(&fixture, &text(&fixture)), @r#"
    {
    "kind":"treekeeper-plan",
    "schema":1,
    "treekeeper":"0.12.0",
    "created":{"at":"TIME","by":"MACHINE"},
    "zookeeper":"SERVER/CHROOT",
    "repository":"<first>",
    "commit":"<second>",
    "options":{"path":".","overlay":"merge","prune_roots":false,"bump":"commit","on_drift":"keep"},
    "key":"HEX",
    "hosts":{"version":"<first>","data_version":1},
    "state":{"data_version":1,"czxid":N},
    "counts":{"create":1,"change":2,"delete":1,"unchanged":1,"managed":4},
    "refused_by":[],
    "operations":[
    {"action":"create","path":"/a/e","parent_czxid":N,"data":"N","properties":{"text":"caf\u00e9"}},
    {"action":"change","path":"/a","version":0,"czxid":N,"data":"N","properties":{"n":2}},
    {"action":"change","path":"/a/c","version":0,"czxid":N,"data":"N","properties":{"password":{"secret":"N"}}},
    {"action":"delete","path":"/a/b","version":0,"czxid":N}],
    "spared":[],
    "orphans":[],
    "digest":"sha256:N"}
    "#);
    let file = fixture.treekeeper.home().join("plan.json");
    let mode = fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let left: Vec<_> = fs::read_dir(fixture.treekeeper.home())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.contains("plan"))
        .collect();
    assert_eq!(left, ["plan.json"]);
}

#[test]
fn plan_out_reports_whether_the_plan_was_saved() {
    let fixture = Fixture::synced(&[("a.zk", FIRST)]);
    let run = |arguments: &[&str], status| fixture.both(&fixture.treekeeper.run(arguments).expect(status));
    assert_snapshot!(run(&["plan", "--out", "plan.json"], 0), @r#"
    Nothing to change: 4 znodes are in sync.
    Plan for commit <first short> "Edit" (branch main):
    Saved: `treekeeper apply plan.json` applies exactly this plan, unless the cluster changes first.
    "#);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    assert_snapshot!(run(&["plan", "--out", "plan.json", "--exit-code"], 2), @r#"
    ~ /a
        ~ n = 1 -> 2
    - /a/b
    - /a/c
    - /a/d
    Plan: 0 to create, 1 to change, 3 to delete (1 transaction, N bytes).
    Plan for commit <second short> "Edit" (branch main):
    Saved: `treekeeper apply plan.json` applies exactly this plan, unless the cluster changes first.
    "#);
    fixture.treekeeper.run(&["stop"]).expect(0);
    assert_snapshot!(run(&["plan", "--out", "plan.json"], 0), @r#"
    ~ /a
        ~ n = 1 -> 2
    - /a/b
    - /a/c
    - /a/d
    Plan: 0 to create, 1 to change, 3 to delete (1 transaction, N bytes).
    Plan for commit <second short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1001] the cluster is stopped by MACHINE since TIME
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <second short>, which lifts ALL STOP: `treekeeper sync --revision <second short> --force=stop`
    Saved, but `treekeeper apply plan.json` is currently blocked for the same reasons as a sync.
    "#);
    assert_snapshot!(run(&["plan", "--out", "nowhere/plan.json"], 1), @"
    error: cannot write nowhere/plan.json: No such file or directory (os error 2)
    hint: choose a file in a writable directory: `treekeeper plan --out FILE`
    ");
    assert_snapshot!(run(&["plan", "--out", "/"], 1), @"
    error: cannot write /: the path is a directory
    hint: choose a file in a writable directory: `treekeeper plan --out FILE`
    ");
    fixture.commit("bad", &[("a.zk", "/a\n  n =\n")]);
    assert_snapshot!(run(&["plan", "--out", "bad.json", "--quiet"], 1), @"
    error[TK0101]: expected a znode, a property or a link
     --> a.zk:2:3
      |
    2 |   n =
      |   ^^^
      = help: write a value after `=`: `name = 'text'`

    error: found 1 error in the files; nothing was written
    No plan was saved.
    ");
    assert!(!fixture.treekeeper.home().join("bad.json").exists());
}

#[test]
fn saved_plan_is_applied_unchanged_and_only_once() {
    let fixture = planned();
    // What the branch points to meanwhile doesn't matter.
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    assert_snapshot!(fixture.said(&["apply", "plan.json"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    ~ /a/c
    + /a/e
    - /a/b
    Synced to <second short>: 1 created, 2 changed, 1 deleted in 1 transaction ("Edit").
    "#);
    assert_eq!(fixture.printed(&["get", "/a/c", "password"]).trim(), "\"new\"");
    assert_snapshot!(fixture.refusal(&["apply", "plan.json"], 7), @"
    INFO VCS Version: <second>
    INFO ZK Version: <second>
    refused[TK1009]: the plan has already been applied: the cluster is at the plan's commit, and the tree matches
    hint: nothing is left to do; `treekeeper plan` shows what the newest commit would change
    ");
    let json = fixture
        .treekeeper
        .run(&["apply", "plan.json", "--json"])
        .expect(7)
        .stdout;
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["outcome"], "stale");
    assert_eq!(json["moved"][0]["path"], "/hosts");
}

#[test]
fn stale_plan_reports_every_change_and_writes_nothing() {
    let fixture = planned();
    fixture.run("plan --on-drift overwrite --out plan.json").expect(0);
    fixture.session().set("/a", b"{\"n\":5}");
    fixture.session().set("/a/b", b"{\"by\":\"hand\"}");
    fixture.session().delete("/a/c");
    fixture.session().create("/a/c", b"");
    fixture.session().delete("/a/d");
    fixture.session().create("/a/e", b"");
    fixture.session().create("/a/f", b"");
    let reported = fixture.refusal(&["apply", "plan.json"], 7);
    assert_snapshot!(without_numbers(&fixture, &reported), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    refused[TK1009]: the plan is stale: the cluster changed in several places after the plan was created
      - /a: expected data version 0, found data version 1
      - /a/b: expected data version 0, found data version 1
      - /a/c: expected data version 0 of the znode created at zxid 0xSESSION, found data version 0 of a znode created at zxid 0xSESSION (deleted and recreated)
      - /a/d: expected nothing to do, found a missing znode that must be created
      - /a/e: expected no znode, found data version 0
      - /a/f: expected nothing to do, found data version 0 of a znode that the files do not define
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out plan.json` (no flag overrides this check)
    ");
}

#[test]
fn ephemeral_child_of_a_planned_delete_makes_the_plan_stale() {
    let fixture = planned();
    fixture.session().create_ephemeral("/a/b/session", b"");
    assert_snapshot!(fixture.refusal(&["apply", "plan.json"], 7), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    refused[TK1009]: the plan is stale: the cluster changed after the plan was created
      - /a/b: expected a znode that can be deleted, found descendants that must be kept: ephemeral znodes or queued agents
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out plan.json` (no flag overrides this check)
    ");
}

#[test]
fn concurrent_sync_or_manual_version_change_makes_the_plan_stale() {
    let fixture = planned();
    fixture.session().set("/hosts", b"{\"version\":\"by hand\"}");
    assert_snapshot!(without_numbers(&fixture, &fixture.refusal(&["apply", "plan.json"], 7)), @"
    INFO VCS Version: <second>
    INFO ZK Version: by hand
    refused[TK1009]: the plan is stale: the cluster changed after the plan was created
      - /hosts: expected cluster version <first> at data version 1, found cluster version by hand at data version 2
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out plan.json` (no flag overrides this check)
    warning: the cluster version was changed manually after the last sync
    ");
    fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let reported = fixture.refusal(&["apply", "plan.json"], 7);
    assert_snapshot!(without_numbers(&fixture, &reported), @"
    INFO VCS Version: <second>
    INFO ZK Version: <third>
    refused[TK1009]: the plan is stale: the cluster changed in several places after the plan was created
      - /hosts: expected cluster version by hand at data version 2, found cluster version <third> at data version 3
      - /treekeeper/state: expected data version 1, found data version 2
      - /a: expected data version 0, found data version 1
      - /a/b: expected data version 0, found no znode
      - /a/c: expected data version 0, found no znode
      - /a/d: expected nothing to do, found a missing znode that must be created
    hint: nothing was written; review the changes, then create a new plan with `treekeeper plan --out plan.json` (no flag overrides this check)
    ");
}

#[test]
fn apply_rejects_edited_or_invalid_plan_files() {
    let fixture = planned();
    let text = text(&fixture);
    let run = |name: &str, text: &str| {
        fixture.treekeeper.file(name, text);
        fixture.refusal(&["apply", name], 1)
    };
    assert_snapshot!(run("edited.json", &text.replace("/a/b", "/a/c")), @"
    error[TK1121]: cannot apply edited.json: the digest does not match the content: the file was edited or damaged
    hint: a saved plan can only be applied unmodified; create a new plan with `treekeeper plan --out edited.json`
    ");
    assert_snapshot!(run("newer.json", &text.replace("\"schema\":1", "\"schema\":9")), @"
    error[TK1121]: cannot apply newer.json: unsupported schema version 9 (this release supports 1)
    hint: create a new plan with this release: `treekeeper plan --out newer.json`
    ");
    assert_snapshot!(run("half.json", &text[..100]), @"
    error[TK1121]: cannot apply half.json: the file is not a plan written by `plan --out` (line 5, column 37)
    hint: pass a file written by `plan --out`
    ");
    assert_snapshot!(run("other.json", "{\"kind\":\"other\",\"schema\":1}"), @"
    error[TK1121]: cannot apply other.json: the file is not a plan written by `plan --out` (the kind field is `other`)
    hint: pass a file written by `plan --out`
    ");
    assert_snapshot!(fixture.refusal(&["apply", "absent.json"], 1), @"
    error[TK1121]: cannot read the plan absent.json: No such file or directory (os error 2)
    hint: pass a file written by `plan --out`
    ");
    // Other line endings and indents are the same plan.
    fixture
        .treekeeper
        .file("spaced.json", text.replace(",\n", ",\r\n  "));
    fixture.said(&["apply", "spaced.json"]);
}

#[test]
fn apply_has_the_same_gates_as_sync() {
    let fixture = planned();
    fixture.session().create("/hosts/web-1", b"{\"version\":\"old\"}");
    assert_snapshot!(fixture.refusal(&["apply", "plan.json"], 4), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    ERROR Version mismatch detected, can't resync since host web-1 has not converged (old -> <first>)
    refused[TK1002]: 1 host has not converged
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or deploy <second short>, which does not wait for the hosts: `treekeeper apply plan.json --force=hosts`
    ");
    assert_snapshot!(fixture.said(&["apply", "plan.json", "--force"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    ~ /a/c
    + /a/e
    - /a/b
    Synced to <second short>: 1 created, 2 changed, 1 deleted in 1 transaction ("Edit").
    "#);
    fixture.treekeeper.run(&["stop", "--reason", "a fire"]).expect(0);
    fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
    assert_snapshot!(fixture.refusal(&["apply", "plan.json"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME: a fire
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    ");
    let candidate = "/ZktoolsLocks/,hosts/0123456789abcdef0123456789abcdef-lock--";
    let candidate = fixture.session().create_candidate(candidate, b"somebody");
    let reported = fixture.refusal(&["apply", "plan.json", "--force"], 6);
    assert!(reported.contains("the lock is held by"), "{reported}");
    fixture.session().delete(&candidate);
    fixture.said(&["apply", "plan.json", "--force"]);
}

#[test]
fn delete_limit_is_enforced_and_overridden_at_apply_time() {
    let children = (0..30)
        .map(|number| format!("  /c{number}\n"))
        .collect::<String>();
    let fixture = Fixture::synced(&[("a.zk", &format!("/a\n{children}"))]);
    fixture.commit("second", &[("a.zk", "/a\n")]);
    fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
    assert_snapshot!(fixture.refusal(&["apply", "plan.json"], 3), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1007]: the plan deletes 97% of /a (30 of 31 znodes); the limit is 30%
    hint: review the deletions in the plan
    hint: or deploy <second short>, which allows the deletions once: `treekeeper apply plan.json --allow-delete 30`
    ");
    assert_snapshot!(fixture.said(&["apply", "plan.json", "--allow-delete", "30"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    - /a/c0
    - /a/c1
    - /a/c10
    - /a/c11
    - /a/c12
    - /a/c13
    - /a/c14
    - /a/c15
    - /a/c16
    - /a/c17
    and 20 more znodes: -v shows the full list
    Synced to <second short>: 0 created, 0 changed, 30 deleted in 1 transaction ("Edit").
    "#);
}

#[test]
fn saved_plan_can_perform_the_first_sync() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", FIRST)]);
    fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
    // A refused attempt creates the lock's nodes, /hosts and the state: the plan is still valid.
    fixture.session().create("/ZktoolsLocks", b"");
    fixture.session().create("/ZktoolsLocks/,hosts", b"");
    let candidate = "/ZktoolsLocks/,hosts/0123456789abcdef0123456789abcdef-lock--";
    let candidate = fixture.session().create_candidate(candidate, b"somebody");
    fixture.treekeeper.run(&["apply", "plan.json"]).expect(6);
    fixture.session().delete(&candidate);
    assert_snapshot!(fixture.said(&["apply", "plan.json"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: initial
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    + /a
    + /a/b
    + /a/c
    + /a/d
    Synced to <first short>: 4 created, 0 changed, 0 deleted in 1 transaction ("Edit").
    "#);
}

#[test]
fn apply_rejects_a_plan_for_a_different_repository_or_cluster() {
    let fixture = planned();
    let other = Fixture::synced(&[("a.zk", FIRST)]);
    let plan = fixture.treekeeper.home().join("plan.json");
    let plan = plan.to_str().unwrap();
    let url = other.repository.url();
    let reported = fixture.treekeeper.run(&["apply", plan, "--url", &url]);
    let reported = reported.expect(1).stderr;
    assert!(
        reported.contains("is not a branch, tag or commit of the repository"),
        "{reported}"
    );
    let reported = other.treekeeper.run(&["apply", plan]).expect(1).stderr;
    assert!(
        reported.starts_with("error[TK1121]: the plan was created for "),
        "{reported}"
    );
}
