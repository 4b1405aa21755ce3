//! `diff`: what others have changed, in the same text and with the same numbers as `plan` and `status`.

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::support::fixture::Fixture;

const FILES: &[(&str, &str)] = &[
    (
        "a.zk",
        "/a\n  n = 1\n  password = 'canary-hunter2'\n  /b\n    m = 1\n  /c\n",
    ),
    ("z.zk", "/z\n"),
];

/// A cluster in which another client has changed `/a`, removed `/a/b` and added `/z/extra`.
fn drifted() -> Fixture {
    let fixture = Fixture::synced(FILES);
    fixture
        .session()
        .set("/a", br#"{"n":2,"password":"canary-changed"}"#);
    fixture.session().delete("/a/b");
    fixture.session().create("/z/extra", b"{}");
    fixture
}

/// Replaces times, transactions and hashes, whose key differs in every run, by words.
fn scrubbed(text: &str) -> String {
    let line = |line: &str| match line.split_once("  (written ") {
        Some((before, _)) => format!("{before}  (written WHEN)\n"),
        None => format!("{}\n", without_hashes(line)),
    };
    text.lines().map(line).collect()
}

fn without_hashes(line: &str) -> String {
    match line.split_once("••• (changed, ") {
        Some((before, _)) => format!("{before}••• (changed, HASHES)"),
        None => line.to_owned(),
    }
}

#[test]
fn diff_shows_drift_with_modification_times() {
    let fixture = drifted();
    let output = fixture.treekeeper.run(&["diff"]).expect(0);
    assert_snapshot!(scrubbed(&fixture.words(&output.stdout)), @"
    Drift since the last sync:
    ~ /a  (written WHEN)
        ~ n: live 2, git 1
        ~ password = ••• (changed, HASHES)
    + /a/b
        + m = 1
    - /z/extra  (written WHEN)
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(fixture.words(&output.stderr), @r#"
    hint: to keep the live values, capture them in a clone and commit: `treekeeper capture`
    hint: if the drift is an application's state, keep that state out of the files and add `ignore = ["/a/b", "/z/extra"]` to [ownership] in treekeeper.toml
    hint: or revert the tree to <first short>, which overwrites all drift (with a backup): `treekeeper sync --revision <first short> --repair`
    "#);
    let (_, stat) = fixture.session().try_get("/a").expect("/a is there");
    assert!(
        output.stdout.contains(&format!("zxid 0x{:x})", stat.mzxid)),
        "{}",
        output.stdout
    );
    let reported: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["diff", "--json"])).expect("JSON");
    assert_eq!(reported["plan"]["changes"][1]["mzxid"], json!(stat.mzxid));
    assert_eq!(reported["plan"]["changes"][1]["mtime"], json!(stat.mtime));
    assert_eq!(
        reported["plan"]["changes"][0].get("mtime"),
        None,
        "what is missing was last at nothing"
    );
}

#[test]
fn plan_diff_status_and_dry_run_report_the_same_drift() {
    let fixture = drifted();
    fixture.overwrite_drift();
    let plain = |text: String| {
        text.lines()
            .map(|line| without_hashes(line.split("  (written").next().unwrap_or_default()) + "\n")
            .collect::<String>()
    };
    let diff = plain(fixture.printed(&["diff"]));
    assert_eq!(diff, plain(fixture.printed(&["plan"])));
    assert_eq!(diff, plain(fixture.printed(&["sync", "--dry-run", "--repair"])));
    let status: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["status", "--json"])).expect("JSON");
    assert_eq!(status["drift"], json!({"changed": 1, "missing": 1, "extra": 1}));
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
    assert_snapshot!(fixture.printed(&["diff"]), @"Nothing to change: 4 znodes are in sync.");
    let status: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["status", "--json"])).expect("JSON");
    assert_eq!(status["drift"], json!({"changed": 0, "missing": 0, "extra": 0}));
}

#[test]
fn diff_compares_against_the_deployed_commit() {
    let fixture = Fixture::synced(FILES);
    fixture.commit("second", &[("a.zk", "/a\n  n = 7\n")]);
    assert_snapshot!(fixture.printed(&["diff"]), @"Nothing to change: 4 znodes are in sync.");
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    fixture.treekeeper.run(&["plan", "--exit-code"]).expect(2);
}

#[test]
fn diff_with_a_path_shows_only_that_subtree() {
    let fixture = drifted();
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(2);
    fixture.treekeeper.run(&["diff", "/a/c", "--exit-code"]).expect(0);
    assert_snapshot!(fixture.printed(&["diff", "/a/c"]), @"Nothing to change: 1 znode is in sync.");
    let shown = |path: &str| scrubbed(&fixture.printed(&["diff", path]));
    assert_snapshot!(shown("/a/b"), @"
    Drift since the last sync:
    + /a/b
        + m = 1
    Plan: 1 to create, 0 to change, 0 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(shown("/z"), @"
    Drift since the last sync:
    - /z/extra  (written WHEN)
    Plan: 0 to create, 0 to change, 1 to delete (1 transaction, N bytes).
    ");
    assert_snapshot!(shown("/z/extra"), @"
    Drift since the last sync:
    - /z/extra  (written WHEN)
    Plan: 0 to create, 0 to change, 1 to delete (1 transaction, N bytes).
    ");
    fixture.session().create("/free", b"{}");
    assert_snapshot!(fixture.refusal(&["diff", "/free"], 1), @r"
    error[TK1127]: /free is not managed: no file in <first short> defines it, and no sync would delete it
    hint: `treekeeper diff` without a path shows the drift of all managed znodes
    ");
}

#[test]
fn diff_fails_without_a_fully_deployed_commit() {
    let fixture = Fixture::new();
    fixture.commit("first", FILES);
    assert_snapshot!(fixture.refusal(&["diff"], 1), @r"
    error[TK1127]: cannot compare the live tree with a commit: no commit is deployed
    hint: `treekeeper plan` shows what a sync would do
    ");
    fixture.treekeeper.run(&["sync"]).expect(0);
    let mut state = fixture.session().json("/treekeeper/state");
    state["phase"] = json!("applying");
    fixture
        .session()
        .set("/treekeeper/state", state.to_string().as_bytes());
    assert_snapshot!(fixture.refusal(&["diff"], 1), @r"
    error[TK1127]: cannot compare the live tree with a commit: a sync is incomplete
    hint: `treekeeper plan` shows what a sync would do
    ");
}

#[test]
fn diff_reports_errors_in_every_format() {
    let fixture = Fixture::synced(FILES);
    let mut state = fixture.session().json("/treekeeper/state");
    (state["commit"], state["seen"]) = (json!("1".repeat(40)), Value::Null);
    fixture
        .session()
        .set("/treekeeper/state", state.to_string().as_bytes());
    let hosts = json!({"version": "1".repeat(40)});
    fixture.session().set("/hosts", hosts.to_string().as_bytes());
    let failed = |arguments: &[&str]| fixture.treekeeper.run(arguments).expect(1);
    let text = failed(&["diff"]);
    assert_eq!(text.stdout, "");
    let reported: Value = serde_json::from_str(&failed(&["diff", "--json"]).stdout).expect("JSON");
    assert_eq!(reported["outcome"], json!("failed"));
    let comment = failed(&["diff", "--format", "markdown"]);
    assert_snapshot!(comment.stdout, @"
    **Failed: `1111111111111111111111111111111111111111` is not a branch, tag or commit of the repository (TK1205).**

    Hint: if the commit is not pushed, push it; `git ls-remote URL` lists the branches and tags
    ");
    assert_eq!(comment.stderr, text.stderr);
}

#[test]
fn sync_at_the_deployed_commit_reports_that_drift_was_not_checked() {
    let fixture = drifted();
    fixture.overwrite_drift();
    assert_snapshot!(fixture.said(&["sync"]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    ");
    assert_snapshot!(fixture.said(&["sync", "--dry-run"]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    ");
    assert_eq!(fixture.said(&["sync", "--quiet"]), "");
    let reported: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["sync", "--json"])).expect("JSON");
    assert_eq!(reported["outcome"], json!("same-version"));
    let output = fixture.treekeeper.run(&["plan"]).expect(0);
    assert_snapshot!(fixture.words(&output.stderr), @r#"
    Plan for commit <first short> "Edit" (branch main):
    note: 2 znodes would be backed up first, to preserve the live data
    note: the cluster is already at <first short>, so these changes are drift, which a plain sync does not revert
    hint: to keep the live values, capture them in a clone and commit: `treekeeper capture`
    hint: if the drift is an application's state, keep that state out of the files and add `ignore = ["/a/b", "/z/extra"]` to [ownership] in treekeeper.toml
    hint: or revert the tree to <first short>, which overwrites all drift (with a backup): `treekeeper sync --revision <first short> --repair`
    "#);
    fixture.configure("repair = true\n");
    assert!(
        !fixture.said(&["plan"]).contains("hint"),
        "now a sync does repair it"
    );
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    INFO Importing a.zk
    INFO Importing z.zk
    Saved 2 znodes in backup 2; `treekeeper restore 2` restores the data.
    ~ /a
    + /a/b
    - /z/extra
    note: drift is overwritten at /a, /a/b, /z/extra
    Synced to <first short>: 1 created, 1 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.session().json("/a")["n"], json!(1));
}

#[test]
fn a_plan_separates_drift_from_the_changes_of_the_commit() {
    let fixture = drifted();
    fixture.overwrite_drift();
    fixture.commit(
        "second",
        &[
            (
                "a.zk",
                "/a\n  n = 1\n  password = 'canary-first'\n  /b\n    m = 1\n  /c\n    new = 'yes'\n",
            ),
            ("z.zk", "/z\n"),
        ],
    );
    assert_snapshot!(scrubbed(&fixture.printed(&["plan"])), @"
    Changes in this commit:
    ~ /a
        ~ password = ••• (changed, HASHES)
    ~ /a/c
        + new = 'yes'
    Drift since the last sync:
    ~ /a
        ~ n: live 2, git 1
    + /a/b
        + m = 1
    - /z/extra
    Plan: 1 to create, 2 to change, 1 to delete (1 transaction, N bytes).
    ");
    let reported: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["plan", "--json"])).expect("JSON");
    let changes = reported["plan"]["changes"].as_array().expect("a list");
    let origins: Vec<_> = changes
        .iter()
        .map(|change| (&change["path"], &change["origin"]))
        .collect();
    assert!(
        origins.contains(&(&json!("/a/c"), &json!("commit"))),
        "{origins:?}"
    );
    assert!(
        origins.contains(&(&json!("/z/extra"), &json!("drift"))),
        "{origins:?}"
    );
}

#[test]
fn status_has_an_exit_code_for_monitoring() {
    let fixture = Fixture::synced(FILES);
    let exits_with = |status| {
        let output = fixture.treekeeper.run(&["status", "--exit-code"]).expect(status);
        fixture.treekeeper.run(&["status"]).expect(0);
        output
    };
    exits_with(0);
    fixture.session().set("/a/c", br#"{"by":"hand"}"#);
    exits_with(2);
    fixture.session().create("/hosts/web-1", br#"{"version":"old"}"#);
    exits_with(2);
    fixture.treekeeper.run(&["sync", "--repair", "--force"]).expect(0);
    exits_with(4);
    fixture.treekeeper.run(&["stop"]).expect(0);
    exits_with(5);
}

#[test]
fn set_on_a_managed_znode_prints_a_drift_note() {
    let fixture = Fixture::synced(FILES);
    fixture.session().create("/free", b"{}");
    assert_snapshot!(fixture.said(&["set", "/a/c", "x=1"]), @"
    Saved 1 znode in backup 2; `treekeeper restore 2` restores the data.
    note: /a is managed: a later sync can revert any difference from <first short> as drift, unless [ownership] allows the difference
    Done: 0 created, 1 changed, 0 deleted in 1 transaction.
    ");
    assert_snapshot!(fixture.said(&["set", "/free", "x=1"]), @"
    Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.
    Done: 0 created, 1 changed, 0 deleted in 1 transaction.
    ");
    let unchanged = fixture.said(&["set", "/a/c", "x=1"]);
    assert!(!unchanged.contains("drift"), "{unchanged}");
}

/// What is missing has no transaction id that tells when it went: its parent has.
#[test]
fn manually_deleted_znode_is_classified_as_drift() {
    let a = "/a\n  n = 1\n  password = 'canary-hunter2'\n  /b\n    m = 1\n  /c\n    x = 1\n";
    for path in ["/a/b", "/z"] {
        let fixture = Fixture::synced(FILES);
        fixture.overwrite_drift();
        fixture.session().delete(path);
        fixture.commit("second", &[("a.zk", a), ("z.zk", "/z\n")]);
        let reported: Value =
            serde_json::from_str(&fixture.treekeeper.stdout(&["plan", "--json"])).expect("JSON");
        let changes = reported["plan"]["changes"].as_array().expect("a list");
        let origin = |change: &Value| format!("{} {}", change["path"], change["origin"]);
        let origins: Vec<_> = changes.iter().map(origin).collect();
        assert_eq!(
            origins,
            [format!("\"{path}\" \"drift\""), "\"/a/c\" \"commit\"".to_owned()]
        );
    }
}

#[test]
fn status_leads_to_the_diff_that_offers_the_repair() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    fixture.session().set("/a", br#"{"n":2}"#);

    let status: Value = serde_json::from_str(&fixture.run("status --json").stdout).unwrap();
    assert_eq!(status["next_steps"].as_array().unwrap().len(), 1);
    assert_eq!(status["next_steps"][0]["command"], "treekeeper diff");

    let hints = fixture.run("diff").stderr;
    let repair = hints.split('`').find(|span| span.contains("--repair")).unwrap();
    fixture.run(repair.strip_prefix("treekeeper ").unwrap()).expect(0);
    assert_eq!(fixture.session().json("/a")["n"], 1);
}
