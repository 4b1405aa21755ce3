//! `bump = "tree"`: commits that leave the tree as it is leave `/hosts` as it is.

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::support::fixture::Fixture;

const FILES: &[(&str, &str)] = &[("a.zk", "/a\n  n = 1\n")];
const README: &[(&str, &str)] = &[("a.zk", "# A comment.\n/a\n  n = 1\n"), ("README.md", "words")];

/// A cluster at `first`, and a commit `readme` with the same tree.
fn fixture(config: &str) -> Fixture {
    let fixture = Fixture::synced(FILES);
    fixture.configure(config);
    fixture.commit("readme", README);
    fixture
}

fn version(fixture: &Fixture) -> String {
    fixture.words(&fixture.session().text("/hosts"))
}

#[test]
fn unchanged_tree_does_not_bump_the_version() {
    let fixture = fixture("bump = 'tree'\n");
    // Nothing is deployed, so no host has to converge.
    fixture.session().create("/hosts/web", br#"{"version":"older"}"#);
    let hosts = fixture.freeze()["/hosts"].clone();
    let tree = fixture.freeze_tree();
    let said = r"
    INFO VCS Version: <readme>
    INFO ZK Version: <first>
    <readme short> has the same tree as the deployed commit <first short>, so the cluster version is unchanged (bump = TREE).
    ";
    let lines = |text: &str| {
        text.replace("\"tree\"", "TREE")
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .collect::<Vec<_>>()
            .join("\n")
    };
    let before = fixture.freeze();
    assert_eq!(lines(&fixture.said(&["sync", "--dry-run"])), lines(said));
    assert_eq!(fixture.freeze(), before, "a dry run writes nothing");
    assert_eq!(lines(&fixture.said(&["sync"])), lines(said));
    assert_eq!(
        (fixture.freeze()["/hosts"].clone(), fixture.freeze_tree()),
        (hosts, tree)
    );
    let noted = fixture.freeze();
    assert_eq!(lines(&fixture.said(&["sync"])), lines(said));
    assert_eq!(fixture.freeze(), noted, "what is noted is not noted again");
    assert_snapshot!(fixture.printed(&["status"]), @r#"
    Converging: 0 of 1 hosts at <first short>.
    state     converging
    next      wait until the hosts have converged: `treekeeper hosts`
    deployed  <first short> "Edit" by MACHINE, 0s ago
    seen      <readme short>, which has the same tree
    branch    main, 1 commit ahead, with the same tree (fetched 0s ago)
    host      web  older  behind
    "#);
    let reported: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["history", "--json"])).expect("JSON");
    assert_eq!(
        reported["deployments"].as_array().map(Vec::len),
        Some(1),
        "nothing was deployed"
    );
    let plan = fixture.both(&fixture.treekeeper.run(&["plan", "--exit-code"]).expect(0));
    assert_snapshot!(plan, @r#"
    Nothing to change: 1 znode is in sync.
    Plan for commit <readme short> "Edit" (branch main):
    <readme short> has the same tree as the deployed commit <first short>, so the cluster version is unchanged (bump = "tree").
    "#);
    let json: Value = serde_json::from_str(&fixture.treekeeper.stdout(&["sync", "--json"])).expect("JSON");
    assert_eq!(fixture.words(&json["stays_at"].to_string()), "\"<first>\"");
}

#[test]
fn every_commit_bumps_the_version_by_default() {
    let fixture = fixture("");
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(version(&fixture), r#"{"version":"<readme>"}"#);
}

#[test]
fn changed_tree_bumps_the_version_after_an_unchanged_commit() {
    let fixture = fixture("bump = 'tree'\n");
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit("third", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(version(&fixture), r#"{"version":"<third>"}"#);
    assert_eq!(fixture.session().text("/a"), r#"{"n":2}"#);
    // Also after a commit that undoes the change: the comparison is with what is deployed.
    fixture.commit("fourth", FILES);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(version(&fixture), r#"{"version":"<fourth>"}"#);
}

#[test]
fn repair_of_an_unchanged_tree_does_not_bump_the_version() {
    let fixture = fixture("bump = 'tree'\n");
    fixture.overwrite_drift();
    fixture.session().set("/a", br#"{"n":7}"#);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(
        fixture.session().text("/a"),
        r#"{"n":7}"#,
        "a plain sync mends no drift"
    );
    fixture.treekeeper.run(&["plan", "--exit-code"]).expect(2);
    let hosts = fixture.freeze()["/hosts"].clone();
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
    assert_eq!(fixture.session().text("/a"), r#"{"n":1}"#);
    assert_eq!(fixture.freeze()["/hosts"], hosts);
    let reported: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["history", "--json"])).expect("JSON");
    let newest = &reported["deployments"][0];
    assert_eq!(newest["kind"], json!("repair"));
    assert_eq!(fixture.words(&newest["commit"].to_string()), "\"<first>\"");
}

#[test]
fn sync_after_a_pause_restores_the_deployed_version() {
    let fixture = fixture("bump = 'tree'\n");
    fixture.said(&["pause"]);
    fixture.treekeeper.run(&["sync", "--revision", "main"]).expect(0);
    assert_eq!(version(&fixture), r#"{"version":"<first>"}"#);
}

#[test]
fn unchanged_tree_is_still_blocked_by_a_pin() {
    let fixture = fixture("bump = 'tree'\n");
    fixture.treekeeper.run(&["rollback", "1"]).expect(1);
    let first = fixture.repository.git(&["rev-parse", "HEAD~1"]);
    fixture.treekeeper.run(&["rollback", first.trim()]).expect(0);
    fixture.treekeeper.run(&["sync"]).expect(3);
    fixture.said(&["unpin"]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(version(&fixture), r#"{"version":"<first>"}"#);
}

#[test]
fn protection_change_is_recorded_without_a_version_bump() {
    let fixture = fixture("bump = 'tree'\n");
    fixture.commit(
        "protect",
        &[FILES[0], ("treekeeper.toml", "[delete]\nprotect = ['/a/**']\n")],
    );
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(
        fixture.session().json("/treekeeper/state")["protected"],
        json!(["/a/**"])
    );
    assert_eq!(version(&fixture), r#"{"version":"<first>"}"#);
}

#[test]
fn saved_plan_keeps_its_original_bump_setting() {
    let saved = |made: &str, applied: &str| {
        let fixture = fixture(made);
        fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
        fixture.configure(applied);
        fixture.treekeeper.run(&["apply", "plan.json"]).expect(0);
        version(&fixture)
    };
    let (tree, commit) = ("bump = 'tree'\n", "bump = 'commit'\n");
    assert_eq!(saved(tree, commit), r#"{"version":"<first>"}"#);
    assert_eq!(saved(commit, tree), r#"{"version":"<readme>"}"#);
}

#[test]
fn on_drift_keep_survives_a_force_push_with_the_same_tree() {
    let fixture = Fixture::synced(FILES);
    fixture.configure("bump = 'tree'\non_drift = 'keep'\n");
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    fixture
        .repository
        .git(&["commit", "--amend", "--message", "Reworded"]);
    fixture.said(&["sync", "--allow-rewind"]);
    fixture.session().create("/a/theirs", b"only copy");
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    let said = fixture.said(&["sync"]);
    assert!(!said.contains("warning"), "{said}");
    assert_eq!(fixture.session().json("/a")["n"], 3);
    assert_eq!(fixture.session().text("/a/theirs"), "only copy");
}
