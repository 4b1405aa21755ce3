//! `on_drift`: what a sync does with changes that others made.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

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
    ! conflict: /app/both (n) was also changed in ZooKeeper, and the commit takes precedence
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
    note: conflict: /app/both (n) was also changed in ZooKeeper, and the commit takes precedence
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

/// Returns whether the cluster of `drifted` has the commit's changes, and still the drift in other znodes.
fn keeps_drift(fixture: &Fixture) -> bool {
    let value = |name: &str| fixture.session().json(&format!("/app/{name}"))["n"].clone();
    assert_eq!([value("both"), value("ours")], [2, 2]);
    let kept = [
        value("theirs") == 7,
        fixture.session().exists("/app/new"),
        !fixture.session().exists("/app/gone"),
    ];
    assert_eq!(kept, [kept[0]; 3]);
    kept[0]
}

/// Adds a repository file to the commit of `drifted`.
fn commit_settings(fixture: &Fixture, settings: &str) {
    let tree = FIRST.replacen("n = 1", "n = 2", 2);
    fixture.commit("settings", &[("a.zk", &tree), ("treekeeper.toml", settings)]);
}

#[test]
fn drift_is_kept_unless_a_configuration_file_says_overwrite() {
    const OVERWRITE: &str = "on_drift = 'overwrite'\n";
    for (machine, repository, is_kept) in [
        ("", "", true),
        (OVERWRITE, "", false),
        ("", OVERWRITE, false),
        ("on_drift = 'keep'\n", OVERWRITE, true),
    ] {
        for commands in [&["sync"][..], &["plan --out plan.json", "apply plan.json"]] {
            let fixture = drifted();
            fixture.configure(machine);
            commit_settings(&fixture, repository);
            for command in commands {
                fixture.run(command).expect(0);
            }
            assert_eq!(
                keeps_drift(&fixture),
                is_kept,
                "{machine} {repository} {commands:?}"
            );
        }
    }
}

#[test]
fn layer_without_on_drift_leaves_the_mode_to_the_others() {
    for (upper, is_kept) in [("", false), ("on_drift = 'keep'\n", true)] {
        let fixture = Fixture::new();
        fixture.configure("git.path = ['base', 'prod']\n");
        let mut files = vec![
            ("base/a.zk", "/app\n"),
            ("base/treekeeper.toml", "on_drift = 'overwrite'\n"),
            ("prod/treekeeper.toml", upper),
        ];
        fixture.commit("first", &files);
        fixture.said(&["sync"]);

        fixture.session().create("/app/new", b"only here");
        files.push(("README.md", "words"));
        fixture.commit("second", &files);
        fixture.said(&["sync"]);
        assert_eq!(fixture.session().exists("/app/new"), is_kept);
    }
}

#[test]
fn daemon_keeps_drift_unless_it_heals_or_the_repository_says_overwrite() {
    for (drift, repository, is_kept) in [
        ("off", "", true),
        ("report", "", true),
        ("heal", "", false),
        ("report", "on_drift = 'overwrite'\n", false),
    ] {
        let fixture = drifted();
        commit_settings(&fixture, repository);
        let _daemon = fixture.serve_on_webhooks(&["--drift", drift]);
        wait("the sync", || fixture.session().json("/app/ours")["n"] == 2);
        wait("the heal", || is_kept || !fixture.session().exists("/app/new"));
        fixture.wait_until_idle();
        assert_eq!(keeps_drift(&fixture), is_kept, "{drift} {repository}");
    }
}

#[test]
fn rollback_keeps_drift_by_default() {
    let fixture = drifted();
    fixture.said(&["sync"]);
    fixture.said(&["rollback", "1"]);
    assert_eq!(fixture.session().json("/app/ours")["n"], 1);
    assert_eq!(fixture.session().json("/app/theirs")["n"], 7);
}

#[test]
fn sync_names_the_drift_that_it_overwrites() {
    let notes = |fixture: &Fixture, flags: &[&str]| {
        let said = fixture.said(&[&["sync"], flags].concat());
        Vec::from_iter(said.lines().filter(|line| line.starts_with("note:"))).join("\n")
    };
    let fixture = drifted();
    assert_snapshot!(notes(&fixture, &["--on-drift", "overwrite"]), @"
    note: drift is overwritten at /app/gone, /app/gone/child, /app/new, /app/theirs
    note: conflict: /app/both was also changed in ZooKeeper, and the commit takes precedence
    ");

    fixture.session().delete_tree("/app/ours");
    assert_snapshot!(notes(&fixture, &["--repair"]), @"note: drift is overwritten at /app/ours");
}

#[test]
fn stricter_machine_refuses_the_conflicts_of_a_saved_plan() {
    let fixture = drifted();
    fixture.printed(&["plan", "--out", "plan.json"]);
    for mode in ["refuse", "never-overwrite"] {
        fixture.configure(&format!("on_drift = '{mode}'\n"));
        let said = fixture.refusal(&["apply", "plan.json"], 3);
        assert!(
            said.contains("both git and another client changed /app/both"),
            "{said}"
        );
    }
    fixture.said(&["apply", "plan.json", "--on-drift", "keep"]);
    assert!(keeps_drift(&fixture));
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
    hint: to keep the live values, capture them in a clone and commit: `treekeeper capture`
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
    fixture.printed(&["plan", "--on-drift", "overwrite", "--out", "all.json"]);
    fixture.refusal(&["apply", "all.json", "--on-drift", "refuse"], 3);
    fixture.refusal(&["apply", "keep.json", "--on-drift", "refuse"], 64);
    fixture.said(&["apply", "keep.json"]);
    assert_eq!(fixture.session().text("/app/new"), "only here");
}

#[test]
fn adopting_sync_overwrites_and_backs_up_drift_without_the_deployed_commit() {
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
        "--adopt",
        "--tree-directory",
        other_mirror,
    ]);
    assert!(said.contains("on_drift = \"keep\" does not apply"), "{said}");
    assert!(said.contains("Saved 4 znodes in backup 3"), "{said}");
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
}
