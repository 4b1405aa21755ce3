//! `history`, `rollback` and `unpin`: back to an earlier deploy, pinned there, and forward again.

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::support::fixture::{Fixture, Frozen};

const ONE: &[(&str, &str)] = &[("a.zk", "/a\n  n = 1\n  /old\n")];
const TWO: &[(&str, &str)] = &[("a.zk", "/a\n  n = 2\n  /new\n    password = 'canary-hunter2'\n")];
const THREE: &[(&str, &str)] = &[("a.zk", "/a\n  n = 3\n  /new\n")];

/// A cluster that was at `first` and is at `second`.
fn fixture() -> Fixture {
    let fixture = Fixture::synced(ONE);
    fixture.commit("second", TWO);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
}

fn history(fixture: &Fixture) -> Value {
    serde_json::from_str(&fixture.treekeeper.stdout(&["history", "--json"])).expect("JSON")
}

/// Returns the table without what differs from run to run.
fn table(fixture: &Fixture) -> String {
    let words = |line: &str| {
        let mut columns: Vec<&str> = line.split_whitespace().collect();
        if let Some(author) = columns.iter().position(|word| *word == "MACHINE") {
            columns.remove(author - 1);
        }
        columns.join(" ")
    };
    let printed = fixture.printed(&["history"]);
    printed.lines().map(words).collect::<Vec<_>>().join("\n")
}

fn entries(fixture: &Fixture) -> Vec<String> {
    let paths = fixture
        .session()
        .dump("/treekeeper/history")
        .into_iter()
        .map(|node| node.path);
    paths.filter(|path| path != "/treekeeper/history").collect()
}

#[test]
fn history_show_prints_the_changes_of_a_deployment() {
    let fixture = fixture();
    // What others do to the tree, and what is deployed now, is not part of it.
    fixture.session().create("/later", b"");
    let shown = |number: &str| {
        let text = fixture.printed(&["history", "show", number]);
        text.split(" in ").next().unwrap_or_default().to_owned()
    };
    assert_snapshot!(shown("2"), @"
    <second short>, deployed by MACHINE at TIME (sync)
    ~ /a
        ~ n = 1 -> 2
    + /a/new
        + password = •••
    - /a/old
    1 created, 1 changed, 1 deleted
    ");
    assert_snapshot!(shown("1"), @"
    <first short>, deployed by MACHINE at TIME (sync)
    + /a
        + n = 1
    + /a/old
    2 created, 0 changed, 0 deleted
    ");
    assert_snapshot!(fixture.refusal(&["history", "show", "3"], 1), @"
    error[TK1120]: deployment 3 is not in the history or cannot be read
    hint: `treekeeper history` lists the recorded deployments; to use an older commit, run `treekeeper rollback REV`
    ");
}

#[test]
fn history_lists_deployments_newest_first() {
    let fixture = fixture();
    assert_snapshot!(table(&fixture), @r#"
    <second short> "Edit"
    TIME sync +1 ~1 -1 MACHINE
    <first short> "Edit"
    TIME sync +2 ~0 -0 MACHINE
    To roll back, specify a commit id: `treekeeper rollback COMMIT`
    "#);
    let reported = history(&fixture);
    let mut newest = reported["deployments"][0].clone();
    assert!(
        newest["duration_ms"]
            .as_i64()
            .is_some_and(|ms| (1..600_000).contains(&ms)),
        "{newest}"
    );
    newest["duration_ms"] = json!("some");
    newest["inverse"] = json!(newest["inverse"].as_str().map(str::len));
    assert_eq!(reported["schema"], 3);
    assert_snapshot!(fixture.words(&format!("{newest:#}")), @r#"
    {
      "acls": 0,
      "at": "TIME",
      "by": "MACHINE",
      "changed": 1,
      "commit": "<second>",
      "created": 1,
      "deleted": 1,
      "duration_ms": "some",
      "from": "<first>",
      "inverse": 64,
      "kind": "sync",
      "number": 2,
      "saved": 0
    }
    "#);
    assert_eq!(reported["deployments"][1]["from"], "initial");
}

#[test]
fn history_omits_no_op_syncs_and_dry_runs() {
    let fixture = fixture();
    let before = fixture.freeze();
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
    fixture
        .treekeeper
        .run(&["sync", "--dry-run", "--repair"])
        .expect(0);
    fixture.treekeeper.run(&["rollback", "1", "--dry-run"]).expect(0);
    let tree = |frozen: &Frozen| {
        let mut frozen = frozen.clone();
        // The lock's own node counts its candidates.
        frozen.retain(|path, _| !path.starts_with("/ZktoolsLocks"));
        frozen
    };
    assert_eq!(tree(&fixture.freeze()), tree(&before));
    fixture.treekeeper.run(&["set", "/a", "n=7"]).expect(0);
    assert_eq!(entries(&fixture).len(), 2);
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
    assert_snapshot!(table(&fixture).lines().nth(1).unwrap_or_default(), @"TIME repair +0 ~1 -0, backup 4 MACHINE");
}

#[test]
fn never_synced_cluster_has_empty_history_and_no_rollback_target() {
    let fixture = Fixture::new();
    assert_snapshot!(fixture.said(&["history"]), @"No deployments recorded yet.");
    assert_snapshot!(fixture.printed(&["history", "--json"]), @r#"
    {
      "codes": [],
      "commits": {},
      "deployments": [],
      "outcome": "ok",
      "schema": 3
    }
    "#);
    fixture.commit("first", ONE);
    assert_snapshot!(fixture.refusal(&["rollback", "1"], 1), @"error[TK1120]: nothing has been deployed yet, so there is nothing to roll back to");
}

#[test]
fn sync_recreates_a_deleted_history() {
    let fixture = fixture();
    for path in entries(&fixture) {
        fixture.session().delete(&path);
    }
    fixture.session().delete("/treekeeper/history");
    fixture.commit("third", THREE);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(entries(&fixture), ["/treekeeper/history/0000000001"]);
    assert_snapshot!(fixture.refusal(&["rollback", "2"], 1), @r"
    error[TK1120]: the history contains only 0 deployments before <third short>, but the rollback requires 2
    hint: `treekeeper history` lists the recorded deployments; to use an older commit, run `treekeeper rollback REV`
    ");
}

#[test]
fn the_history_keeps_a_hundred_deployments() {
    let fixture = fixture();
    for number in 3..=103 {
        fixture
            .session()
            .create(&format!("/treekeeper/history/{number:010}"), b"{}");
    }
    // An entry that can't be deleted is skipped.
    fixture
        .session()
        .create("/treekeeper/history/0000000001/child", b"");
    fixture.commit("third", THREE);
    assert_snapshot!(fixture.said(&["sync", "--quiet"]), @"");
    let left = entries(&fixture);
    assert!(
        left.contains(&"/treekeeper/history/0000000104".to_owned()),
        "{left:?}"
    );
    assert!(
        left.contains(&"/treekeeper/history/0000000001".to_owned()),
        "{left:?}"
    );
    // 103 were there: four are dropped for the new one, except the undeletable one.
    assert_eq!(left.iter().filter(|path| !path.ends_with("child")).count(), 100);
    fixture.session().delete("/treekeeper/history/0000000001/child");
    fixture.treekeeper.run(&["set", "/a", "n=7"]).expect(0);
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
    assert_eq!(entries(&fixture).len(), 100);
}

#[test]
fn rollback_prints_its_plan_applies_it_and_pins_the_cluster() {
    let fixture = fixture();
    let output = fixture.treekeeper.run(&["rollback", "1"]).expect(0);
    assert_snapshot!(fixture.words(&output.stdout), @r"
    ~ /a
        ~ n = 2 -> 1
    + /a/old
    - /a/new
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(fixture.words(&output.stderr), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: <second>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Rolled back to <first short>: 1 created, 1 changed, 1 deleted in 1 transaction ("Edit").
    The cluster is pinned at <first short>, which blocks a plain sync.
    hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    "#);
    assert_snapshot!(fixture.printed(&["tree", "/a"]), @r"
    /a
      n = 1
      /old
    ");
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Rolled back and pinned.
    state     pinned
    pinned    at <first short> by MACHINE since TIME
    next      review the next sync; if it reintroduces a change that was rolled back, push a revert first: `treekeeper plan`
    next      once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    branch    main, 1 commit ahead, at <second short> "Edit" (fetched 0s ago)
    "#);
    assert_snapshot!(table(&fixture).lines().nth(1).unwrap_or_default(), @"TIME rollback +1 ~1 -1 MACHINE");
    // The command that the last deployment suggested for undoing it is what was run.
    let reported = history(&fixture);
    let undo = |place: usize| reported["deployments"][place]["inverse"].clone();
    assert!(undo(0).is_string() && undo(1).is_string() && undo(0) != undo(1));
}

#[test]
fn pinned_cluster_refuses_sync_and_reports_the_pin_author() {
    let fixture = fixture();
    fixture.treekeeper.run(&["rollback", "1"]).expect(0);
    let refused = r"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    refused[TK1006]: the cluster is pinned at <first short> by MACHINE since TIME
    hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    ";
    let lines = |text: &str| {
        text.lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .collect::<Vec<_>>()
            .join("\n")
    };
    for arguments in [
        &["sync"][..],
        &["sync", "--dry-run"],
        &["sync", "--repair"],
        &["sync", "--force", "--allow-rewind"],
    ] {
        assert_eq!(
            lines(&fixture.refusal(arguments, 3)),
            lines(refused),
            "{arguments:?}"
        );
    }
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["plan"]).expect(0)), @r#"
    ~ /a
        ~ n = 1 -> 2
    + /a/new
        + password = •••
    - /a/old
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    Plan for commit <second short> "Edit" (branch main):
    warning: this commit reintroduces the change to /a, /a/new, /a/old from <first short>..<second short>, which was rolled back
    A sync would be blocked now:
      - [TK1006] the cluster is pinned at <first short> by MACHINE since TIME
    hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    "#);
    // Drift is repaired while the cluster is pinned.
    let first = fixture.repository.git(&["rev-parse", "HEAD~1"]);
    fixture.treekeeper.run(&["set", "/a", "n=7"]).expect(0);
    fixture
        .treekeeper
        .run(&["sync", "--repair", "--revision", first.trim()])
        .expect(0);
    assert_eq!(fixture.session().text("/a"), r#"{"n":1}"#);
    fixture.refusal(&["sync"], 3);
}

#[test]
fn unpin_lets_syncs_follow_the_branch_again() {
    let fixture = fixture();
    assert_snapshot!(fixture.said(&["unpin"]), @"The cluster is not pinned.");
    fixture.treekeeper.run(&["rollback", "1"]).expect(0);
    fixture.commit("third", THREE);
    fixture.refusal(&["sync"], 3);
    let before = fixture.freeze_tree();
    assert_snapshot!(fixture.said(&["unpin"]), @"
    Unpinned: the cluster was pinned at <first short> by MACHINE since TIME.
    Syncs follow the branch again; `treekeeper plan` previews the next sync.
    warning: the next commit, <third short>, reintroduces the change to /a/old from <first short>..<second short>, which was rolled back; push a revert unless that is intended
    ");
    assert_eq!(fixture.freeze_tree(), before);
    assert_eq!(fixture.session().json("/treekeeper/state")["pinned"], json!(null));
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <third>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    warning: this commit reintroduces the change to /a/old from <first short>..<second short>, which was rolled back
    ~ /a
    + /a/new
    - /a/old
    Synced to <third short>: 1 created, 1 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
    fixture.treekeeper.run(&["rollback", "1"]).expect(0);
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.said(&["unpin"]), @"
    Unpinned: the cluster was pinned at <first short> by MACHINE since TIME.
    The cluster is still stopped; once it is resumed, syncs follow the branch again.
    warning: the next commit, <third short>, reintroduces the change to /a, /a/new, /a/old from <first short>..<third short>, which was rolled back; push a revert unless that is intended
    ");
    assert_eq!(fixture.session().text("/hosts"), r#"{"version":null}"#);
}

#[test]
fn repeated_rollbacks_skip_rolled_back_commits() {
    let fixture = fixture();
    fixture.commit("third", THREE);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let went_to = |arguments: &[&str]| {
        fixture.treekeeper.run(arguments).expect(0);
        fixture.words(&fixture.session().text("/hosts"))
    };
    assert_eq!(went_to(&["rollback", "1"]), r#"{"version":"<second>"}"#);
    assert_eq!(went_to(&["rollback", "1"]), r#"{"version":"<first>"}"#);
    assert_snapshot!(fixture.refusal(&["rollback", "1"], 1), @r"
    error[TK1120]: the history contains only 0 deployments before <first short>, but the rollback requires 1
    hint: `treekeeper history` lists the recorded deployments; to use an older commit, run `treekeeper rollback REV`
    ");
    // Going forward step by step only takes naming the commit.
    let second = fixture.repository.git(&["rev-parse", "--short=12", "HEAD~1"]);
    assert_eq!(went_to(&["rollback", second.trim()]), r#"{"version":"<second>"}"#);
    assert_snapshot!(fixture.refusal(&["rollback", "no-such-tag"], 1), @"
    error[TK1205]: no-such-tag is not a branch, tag or commit of the repository
    hint: if the commit is not pushed, push it; `git ls-remote URL` lists the branches and tags
    ");
}

#[test]
fn rollback_to_the_deployed_commit_pins_the_cluster() {
    let fixture = fixture();
    let tree = fixture.freeze_tree();
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["rollback", "main"]).expect(0)), @r#"
    Nothing to change: 2 znodes are in sync.
    INFO VCS Version: <second>
    INFO ZK Version: <second>
    INFO Importing a.zk
    Rolled back to <second short>: 0 created, 0 changed, 0 deleted in 1 transaction ("Edit").
    The cluster is pinned at <second short>, which blocks a plain sync.
    hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    "#);
    assert_eq!(fixture.freeze_tree(), tree);
    let all = fixture.freeze();
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["rollback", "main"]).expect(0)), @"
    INFO VCS Version: <second>
    INFO ZK Version: <second>
    Already at <second short>. The live tree was not compared; `treekeeper diff` checks for drift.
    The cluster is pinned at <second short>, which blocks a plain sync.
    hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    ");
    assert_eq!(fixture.freeze(), all, "it is pinned there already");
    fixture.commit("third", THREE);
    fixture.refusal(&["sync"], 3);
}

#[test]
fn a_rollback_passes_the_same_gates_as_a_sync() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let children: String = (0..30).map(|number| format!("  /c{number}\n")).collect();
    fixture.commit("second", &[("a.zk", &format!("/a\n{children}"))]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    // Untouched znodes would not count against the limit.
    for number in 0..30 {
        fixture.write(&format!("/a/c{number}"), "{}");
    }
    fixture.session().create("/hosts/web", br#"{"version":"older"}"#);
    assert_snapshot!(fixture.refusal(&["rollback", "1"], 4), @"
    INFO VCS Version: <first>
    INFO ZK Version: <second>
    ERROR Version mismatch detected, can't resync since host web has not converged (older -> <second>)
    refused[TK1002]: 1 host has not converged
    The operation would also be blocked by:
      - [TK1007] the plan deletes 97% of /a (30 of 31 znodes); the limit is 30%
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: review the deletions in the plan
    hint: or roll back anyway to <first short>, which does not wait for the hosts, allows the deletions once and pins the cluster until you unpin it: `treekeeper rollback <first short> --force=hosts --allow-delete 30`
    ");
    let output = fixture.treekeeper.run(&["rollback", "1", "--force"]).expect(3);
    assert!(
        output.stdout.ends_with("\n") && output.stdout.contains("- /a/c0\n"),
        "the plan is shown first"
    );
    assert_snapshot!(fixture.words(&output.stderr), @r"
    INFO VCS Version: <first>
    INFO ZK Version: <second>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1007]: the plan deletes 97% of /a (30 of 31 znodes); the limit is 30%
    hint: review the deletions in the plan
    hint: or roll back anyway to <first short>, which overrides ALL STOP, unconverged hosts, misread files and the commit's earlier failure, allows the deletions once and pins the cluster until you unpin it: `treekeeper rollback <first short> --force --allow-delete 30`
    ");
    fixture.said(&["stop"]);
    assert_snapshot!(fixture.refusal(&["rollback", "1"], 5), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped by MACHINE since TIME
    The operation would also be blocked by:
      - [TK1007] the plan deletes 97% of /a (30 of 31 znodes); the limit is 30%
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: review the deletions in the plan
    hint: or roll back anyway to <first short>, which lifts ALL STOP, allows the deletions once and pins the cluster until you unpin it: `treekeeper rollback <first short> --force=stop --allow-delete 30`
    ");
    assert_snapshot!(fixture.said(&["rollback", "1", "--force", "--allow-delete", "30"]), @r#"
    CRITICAL ALL STOP, cluster version is None
    INFO VCS Version: <first>
    INFO ZK Version: None
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Rolled back to <first short>: 0 created, 0 changed, 30 deleted in 1 transaction ("Edit").
    The cluster is pinned at <first short>, which blocks a plain sync.
    hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
    "#);
}

#[test]
fn rollback_dry_run_prints_the_plan_without_writing() {
    let fixture = fixture();
    let before = fixture.freeze();
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["rollback", "1", "--dry-run"]).expect(0)), @r#"
    ~ /a
        ~ n = 2 -> 1
    + /a/old
    - /a/new
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    Plan for a rollback to <first short> "Edit":
    hint: roll back to <first short>, which pins the cluster until you unpin it: `treekeeper rollback <first short>`
    "#);
    assert_eq!(fixture.freeze(), before);
    let json: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["rollback", "1", "--json"])).expect("JSON");
    assert_eq!(
        (&json["outcome"], &json["plan"]["counts"]["deleted"]),
        (&json!("applied"), &json!(1))
    );
}

/// Hosts that lag hide nothing: what they hold up is shown.
#[test]
fn the_plan_of_a_refused_rollback_is_shown() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.session().create("/hosts/web-1", br#"{"version":"old"}"#);
    let shown = fixture.treekeeper.run(&["rollback", "1", "--dry-run"]).expect(4);
    assert_snapshot!(fixture.both(&shown), @r#"
    ~ /a
        ~ n = 2 -> 1
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Plan for a rollback to <first short> "Edit":
    The rollback would be blocked now:
      - [TK1002] host web-1 has not converged (old -> <second>)
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or roll back anyway to <first short>, which does not wait for the hosts and pins the cluster until you unpin it: `treekeeper rollback <first short> --force=hosts`
    "#);
}
