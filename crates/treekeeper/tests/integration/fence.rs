//! One transaction on a real server: applied completely or not at all, never over ALL STOP, never without the
//! lock, never over an edit that it has not seen, and reported correctly when connections break.

mod locks;
mod lost;
use treekeeper_testkit::waiting::{side_by_side, wait};

use crate::support::fixture::{Fixture, LOCK, PATIENT, talk};
use crate::support::proxy::Fate;
use crate::support::server::Server;

const BEFORE: &str = "/app\n  /changed\n    v = 1\n  /gone\n    v = 1\n  /same\n    v = 1\n";
const AFTER: &str = "/app\n  /changed\n    v = 2\n  /new\n    v = 2\n  /same\n    v = 1\n";
const TREE_BEFORE: &str = "/app {}\n/app/changed {\"v\":1}\n/app/gone {\"v\":1}\n/app/same {\"v\":1}\n";
const TREE_AFTER: &str = "/app {}\n/app/changed {\"v\":2}\n/app/new {\"v\":2}\n/app/same {\"v\":1}\n";
const CRITICAL: &str = "CRITICAL ALL STOP, cluster version is None";

/// A cluster at BEFORE, and AFTER committed.
fn fixture() -> (Fixture, [String; 2]) {
    fixture_with(None)
}

fn fixture_with(config: Option<&str>) -> (Fixture, [String; 2]) {
    let fixture = Fixture::builder()
        .proxy()
        .configuration(config.unwrap_or(PATIENT))
        .build();
    let before = fixture.deploy(BEFORE);
    let after = fixture.commit_tree(AFTER);
    (fixture, [before, after])
}

fn expect_before(fixture: &Fixture, commit: &str) {
    assert_eq!(fixture.tree("/app"), TREE_BEFORE);
    assert_eq!(fixture.state()["commit"], commit);
    assert_eq!(fixture.phase(), "clean 0/0");
}

fn expect_after(fixture: &Fixture, commit: &str) {
    assert_eq!(fixture.tree("/app"), TREE_AFTER);
    fixture.expect_clean(commit);
}

#[test]
fn small_plan_updates_tree_hosts_state_and_lock_in_one_transaction() {
    let (fixture, [_, after]) = fixture();
    let untouched = fixture.stat("/app/same").mzxid;
    fixture.sync(&[]).expect(0);
    expect_after(&fixture, &after);
    assert_eq!(fixture.proxy().counted(), 1);
    let stat = |path: &str| fixture.stat(path);
    let zxid = stat("/hosts").mzxid;
    let all = [
        stat("/treekeeper/state").mzxid,
        stat("/app/changed").mzxid,
        stat("/app/new").czxid,
        stat("/app").pzxid,
        stat(LOCK).pzxid,
    ];
    assert_eq!(all, [zxid; 5]);
    assert_eq!(stat("/app/same").mzxid, untouched);
}

#[test]
fn all_stop_between_plan_and_commit_aborts_the_sync() {
    let (fixture, [before, _]) = fixture();
    let output = fixture
        .sync_with(&[], 0, || fixture.set_version("null"))
        .expect(5);
    assert_eq!(output.log().last().unwrap(), CRITICAL);
    assert_eq!(fixture.session().text("/hosts"), "{\"version\": null}");
    expect_before(&fixture, &before);
    assert_eq!(fixture.candidates(), Vec::<String>::new());
}

#[test]
fn all_stop_raised_during_a_forced_sync_is_not_overwritten() {
    let (fixture, [before, _]) = fixture();
    let output = fixture
        .sync_with(&["--force"], 0, || fixture.set_version("null"))
        .expect(5);
    assert_eq!(output.log().last().unwrap(), CRITICAL);
    assert_eq!(fixture.session().text("/hosts"), "{\"version\": null}");
    expect_before(&fixture, &before);
}

#[test]
fn a_forced_sync_replaces_only_the_all_stop_that_it_read() {
    let (fixture, [before, after]) = fixture();
    fixture.set_version("null");
    fixture
        .sync_with(&["--force"], 0, || fixture.set_version("null"))
        .expect(5);
    assert_eq!(fixture.session().text("/hosts"), "{\"version\": null}");
    expect_before(&fixture, &before);
    let output = fixture.sync(&["--force"]).expect(0);
    assert_eq!(output.log()[0], CRITICAL);
    expect_after(&fixture, &after);
}

#[test]
fn sync_writes_nothing_after_its_lock_candidate_is_deleted() {
    let (fixture, [before, _]) = fixture();
    let output = fixture
        .sync_with(&[], 0, || fixture.session().delete(&fixture.candidate()))
        .expect(1);
    insta::assert_snapshot!(talk(&output), @"
    error[TK1111]: the cluster lock was lost while the plan was being applied
    hint: nothing was written; check the lock with `treekeeper lock show`, then run the same command again
    ");
    expect_before(&fixture, &before);
    assert_eq!(fixture.version(), before);
    assert_eq!(fixture.proxy().counted(), 1);
}

#[test]
fn sync_writes_nothing_after_an_unlock_request() {
    let (fixture, [before, _]) = fixture();
    let output = fixture.sync_with(&[], 0, || fixture.write(&fixture.candidate(), "unlock"));
    insta::assert_snapshot!(talk(&output.expect(1)), @"
    error[TK1111]: the cluster lock was lost while the plan was being applied
    hint: nothing was written; check the lock with `treekeeper lock show`, then run the same command again
    ");
    expect_before(&fixture, &before);
    assert_eq!(fixture.version(), before);
    assert_eq!(fixture.proxy().counted(), 1);
    fixture.wait_unlocked();
}

#[test]
fn concurrent_edit_of_a_managed_znode_triggers_a_replan() {
    let (fixture, [_, after]) = fixture();
    fixture
        .sync_with(&[], 0, || fixture.write("/app/changed", "{\"v\":9}"))
        .expect(0);
    assert_eq!(fixture.proxy().counted(), 2);
    // Two writes: the edit, then ours over what the second plan has read.
    assert_eq!(fixture.stat("/app/changed").version, 2);
    expect_after(&fixture, &after);
}

#[test]
fn concurrent_edit_of_an_unmanaged_znode_does_not_affect_the_sync() {
    let (fixture, [_, after]) = fixture();
    fixture.session().create("/other", b"{}");
    fixture
        .sync_with(&[], 0, || fixture.write("/other", "mine"))
        .expect(0);
    assert_eq!(fixture.proxy().counted(), 1);
    assert_eq!(fixture.session().text("/other"), "mine");
    expect_after(&fixture, &after);
}

#[test]
fn sync_fails_after_five_replans_under_continuous_edits() {
    let (fixture, [before, _]) = fixture();
    (0..6).for_each(|multi| fixture.proxy().hold(multi));
    let running = fixture.start_sync(&[]);
    for multi in 0..6 {
        let edit = format!("{{\"v\":{}}}", 100 + multi);
        fixture.proxy().at(multi, || fixture.write("/app/changed", &edit));
    }
    let output = running.finish().expect(1);
    insta::assert_snapshot!(talk(&output), @"
    error[TK1009]: other clients kept changing the tree: 5 plans had conflicts, most recently at /app/changed
    hint: find the client that writes to that znode, then run the same command again
    ");
    assert_eq!(fixture.proxy().counted(), 6);
    assert_eq!(
        fixture.tree("/app"),
        TREE_BEFORE.replace("changed {\"v\":1}", "changed {\"v\":105}")
    );
    fixture.expect_clean(&before);
}

#[test]
fn concurrent_child_under_a_planned_delete_triggers_a_replan() {
    let (fixture, [_, after]) = fixture();
    fixture
        .sync_with(&["--on-drift", "overwrite"], 0, || {
            fixture.session().create("/app/gone/child", b"")
        })
        .expect(0);
    assert_eq!(fixture.proxy().counted(), 2);
    expect_after(&fixture, &after);
}

#[test]
fn concurrently_deleted_znode_is_recreated() {
    let (fixture, [_, after]) = fixture();
    fixture
        .sync_with(&[], 0, || fixture.session().delete("/app/changed"))
        .expect(0);
    assert_eq!(fixture.proxy().counted(), 2);
    expect_after(&fixture, &after);
}

#[test]
fn concurrently_created_znode_is_overwritten() {
    let (fixture, [_, after]) = fixture();
    fixture
        .sync_with(&[], 0, || fixture.session().create("/app/new", b"{\"v\":7}"))
        .expect(0);
    assert_eq!(fixture.proxy().counted(), 2);
    expect_after(&fixture, &after);
}

#[test]
fn concurrent_delete_of_a_planned_delete_does_not_fail_the_sync() {
    let (fixture, [_, after]) = fixture();
    fixture
        .sync_with(&[], 0, || fixture.session().delete("/app/gone"))
        .expect(0);
    assert_eq!(fixture.proxy().counted(), 2);
    expect_after(&fixture, &after);
}

#[test]
fn sync_preserves_other_properties_of_the_hosts_znode() {
    let (fixture, [before, after]) = fixture();
    let with = |note: &str| format!("{{\"version\": \"{before}\", \"note\": \"{note}\", \"n\": 1}}");
    fixture.session().set("/hosts", with("old").as_bytes());
    fixture
        .sync_with(&[], 0, || fixture.write("/hosts", &with("new")))
        .expect(0);
    assert_eq!(
        fixture.session().text("/hosts"),
        format!("{{\"n\":1,\"note\":\"new\",\"version\":\"{after}\"}}")
    );
    assert_eq!(fixture.proxy().counted(), 2);
    expect_after(&fixture, &after);
}

#[test]
fn state_records_the_deployed_commit_and_repository() {
    let (fixture, [before, after]) = fixture();
    fixture.sync(&[]).expect(0);
    let mut state = fixture.state();
    assert_eq!(state["outcomes"][1]["sync_id"], state["sync_id"]);
    assert!(state["by"].as_str().is_some_and(|by| !by.is_empty()));
    for key in ["sync_id", "by", "at", "outcomes", "tree_sha256", "seen_sha256"] {
        state.as_object_mut().unwrap().remove(key);
    }
    let text = serde_json::to_string_pretty(&state).unwrap();
    // The repository's identity is its root commit.
    insta::assert_snapshot!(text.replace(&before, "BEFORE").replace(&after, "AFTER"), @r#"
    {
      "branch": "main",
      "commit": "AFTER",
      "from": null,
      "generation": 2,
      "grants": {
        "adopt": false,
        "allow_delete": null,
        "allow_rewind": false,
        "commit": "",
        "prune_roots": false
      },
      "lock": "zktools",
      "meaning": {
        "overlay": "merge",
        "path": "."
      },
      "phase": "clean",
      "pinned": null,
      "repository": "BEFORE",
      "schema": 1,
      "seen": "AFTER",
      "step": 0,
      "steps": 0,
      "stop": null,
      "to": null
    }
    "#);
}

#[test]
fn import_writes_nothing_after_all_stop_or_lock_loss() {
    let (fixture, [before, _]) = fixture();
    let file = fixture
        .treekeeper
        .file("one.zk", "/app/changed\n  v = 5\n")
        .display()
        .to_string();
    let import = |multi: usize, work: &dyn Fn()| {
        fixture.proxy().hold(multi);
        let running = fixture.treekeeper.start(&["import", &file]);
        fixture.proxy().at(multi, work);
        running.finish()
    };
    import(0, &|| fixture.session().delete(&fixture.candidate())).expect(1);
    expect_before(&fixture, &before);
    import(1, &|| fixture.set_version("null")).expect(5);
    expect_before(&fixture, &before);
}
