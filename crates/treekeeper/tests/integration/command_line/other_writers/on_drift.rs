//! `on_drift`: what a sync does with changes that others made.

use insta::assert_snapshot;

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;

const FIRST: &str =
    "/app\n  /both\n    n = 1\n  /ours\n    n = 1\n  /theirs\n    n = 1\n  /gone\n    /child\n      n = 1\n";

/// Returns a cluster with drift of every kind, and a commit that changes `both` and `ours`.
fn drifted() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", FIRST)]);
    fixture.session().set("/app/both", b"{\"n\":7}");
    fixture.session().set("/app/theirs", b"{\"n\":7}");
    fixture.session().create("/app/new", b"only here");
    fixture.session().delete_tree("/app/gone");
    fixture.commit("second", &[("a.zk", &FIRST.replacen("n = 1", "n = 2", 2))]);
    fixture
}

#[test]
fn keep_policy_applies_commit_changes_and_reports_conflicts() {
    let fixture = drifted();
    assert_snapshot!(fixture.printed(&["plan", "--on-drift", "keep"]), @"
    ~ /app/both
        ~ n = 7 -> 2
    ~ /app/ours
        ~ n = 1 -> 2
    = drift is kept at /app/gone, /app/gone/child, /app/new, /app/theirs
    ! conflict: /app/both was also changed in ZooKeeper, and the commit takes precedence
    Plan: 0 to create, 2 to change, 0 to delete (1 transaction, N bytes).
    ");
    check(
        "plan",
        &fixture
            .treekeeper
            .stdout(&["plan", "--on-drift", "keep", "--json"]),
        "keep",
    );
    fixture.configure("on_drift = \"keep\"\n");
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Saved 1 znode in backup 2; `treekeeper restore 2` restores the data.
    ~ /app/both
    ~ /app/ours
    note: drift is kept at /app/gone, /app/gone/child, /app/new, /app/theirs
    note: conflict: /app/both was also changed in ZooKeeper, and the commit takes precedence
    Synced to <second short>: 0 created, 2 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(
        fixture.session().children("/app"),
        ["both", "new", "ours", "theirs"]
    );
    let texts =
        ["both", "ours", "theirs"].map(|name| fixture.session().json(&format!("/app/{name}"))["n"].clone());
    assert_eq!(texts, [2, 2, 7]);
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(2);
    fixture
        .treekeeper
        .run(&["sync", "--repair", "--on-drift", "keep"])
        .expect(64);
    fixture.said(&["sync", "--repair"]);
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
}

#[test]
fn keep_policy_recreates_the_deleted_parent_of_a_changed_znode() {
    let fixture = drifted();
    fixture.commit("third", &[("a.zk", &FIRST.replace("      n = 1", "      n = 3"))]);
    fixture.said(&["sync", "--on-drift", "keep"]);
    assert_eq!(fixture.session().json("/app/gone/child")["n"], 3);
    assert_eq!(fixture.session().json("/app/both")["n"], 7);
}

#[test]
fn refuse_policy_lists_drift_and_writes_nothing() {
    let fixture = drifted();
    assert_snapshot!(fixture.refusal(&["sync", "--on-drift", "refuse", "--quiet"], 3), @"
    refused[TK1019]: the sync would overwrite drift at /app/both and 4 more znodes
      /app/both
      /app/gone
      /app/gone/child
      /app/theirs
      /app/new
    hint: see what was changed outside git: `treekeeper diff`
    hint: to keep the live values, capture them in a clone and commit, which discards your undeployed edits of those znodes: `treekeeper capture --take-live`
    hint: or deploy <second short>, which replaces the configured drift policy and overwrites all drift (with a backup): `treekeeper sync --revision <second short> --on-drift overwrite`
    ");
    let clean = Fixture::synced(&[("a.zk", FIRST)]);
    clean.commit("second", &[("a.zk", "/app\n  /both\n    n = 2\n  /other\n")]);
    clean.said(&["sync", "--on-drift", "refuse"]);
    assert!(!clean.session().exists("/treekeeper/backups") && !clean.session().exists("/treekeeper/edits"));
}

#[test]
fn saved_plan_records_the_keep_policy() {
    let fixture = drifted();
    fixture.printed(&["plan", "--on-drift", "keep", "--out", "keep.json"]);
    fixture.printed(&["plan", "--out", "all.json"]);
    fixture.refusal(&["apply", "all.json", "--on-drift", "refuse"], 3);
    fixture.refusal(&["apply", "keep.json", "--on-drift", "refuse"], 64);
    fixture.said(&["apply", "keep.json"]);
    assert_eq!(fixture.session().text("/app/new"), "only here");
}

#[test]
fn keep_policy_overwrites_and_backs_up_drift_without_the_deployed_commit() {
    let fixture = drifted();
    fixture.said(&["sync", "--on-drift", "keep"]);
    fixture.repository.git(&["reset", "--hard", "HEAD~1"]);
    fixture.commit("rewritten", &[("a.zk", &FIRST.replace("n = 1", "n = 5"))]);
    let other_mirror = fixture.repository.place("other-mirror");
    let other_mirror = other_mirror.to_str().unwrap();
    let said = fixture.said(&[
        "sync",
        "--on-drift",
        "keep",
        "--allow-rewind",
        "--tree-directory",
        other_mirror,
    ]);
    assert!(said.contains("on_drift = \"keep\" does not apply"), "{said}");
    assert!(said.contains("Saved 4 znodes in backup 3"), "{said}");
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
}
