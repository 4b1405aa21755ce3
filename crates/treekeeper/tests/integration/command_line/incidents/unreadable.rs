//! One znode that may not be read hides nothing else, and never counts as in sync.
//!
//! Since 3.8.4 and 3.9.2 even `exists` needs READ, so `make test-all` runs these on a 3.9 release too.

use serde_json::Value;
use treekeeper_testkit::waiting;
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::support::fixture::{Fixture, LOCK};
use crate::support::other_client::{OtherClient, wait};
use crate::support::requests::{get, state};

const GOOD: &str = "/a\n  n = 1\n  /b\n";

pub fn theirs() -> [Acl; 1] {
    [Acl::new(Permissions::ALL, "digest", "ada:none")]
}

fn create_unreadable(session: &OtherClient, path: &str, mode: CreateMode) -> String {
    wait(session.client().create(path, b"x", &theirs(), mode))
        .unwrap()
        .path
}

#[test]
fn unreadable_lock_holder_is_shown_blocks_sync_and_can_be_removed() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let holder = create_unreadable(
        fixture.session(),
        &format!("{LOCK}/lock-"),
        CreateMode::EphemeralSequential,
    );
    for command in [&["status"][..], &["lock", "show"]] {
        let said = fixture.treekeeper.stdout(command);
        assert!(said.contains(&holder) && !said.contains("manually"), "{said}");
    }
    for (schema, line) in [("status", "status --json"), ("lock-show", "lock show --json")] {
        let printed = fixture.treekeeper.stdout(&line.split(' ').collect::<Vec<_>>());
        crate::command_line::program::json::check(schema, &printed, line);
    }
    fixture.treekeeper.run(&["doctor"]).expect(0);
    fixture.commit("second", &[("a.zk", "/a\n")]);
    let refusal = fixture
        .treekeeper
        .run(&["sync", "--lock-wait", "1s"])
        .expect(6)
        .stderr;
    assert!(
        refusal.contains(&holder) && !refusal.contains("manually"),
        "{refusal}"
    );
    fixture.treekeeper.run(&["lock", "break", &holder]).expect(0);
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn read_commands_succeed_with_an_unreadable_root_znode() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let all_but_read = Permissions::CREATE | Permissions::DELETE | Permissions::WRITE | Permissions::ADMIN;
    wait(
        fixture
            .session()
            .client()
            .set_acl("/", &[Acl::anyone(all_but_read)], -1),
    )
    .unwrap();
    for command in [&["status", "--exit-code"][..], &["lock", "show"], &["history"]] {
        fixture.treekeeper.run(command).expect(0);
    }
}

#[test]
fn unreadable_managed_znode_is_not_reported_as_in_sync() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    wait(fixture.session().client().set_acl("/a/b", &theirs(), -1)).unwrap();
    let said = fixture
        .treekeeper
        .run(&["status", "--exit-code"])
        .expect(8)
        .stdout;
    assert!(said.contains("/a/b"), "{said}");
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(1);
}

#[test]
fn unreadable_parent_blocks_no_sync_or_rollback_of_other_znodes() {
    let tree = |n: u8| format!("/a\n  n = {n}\n  /b\n    /c\n");
    let fixture = Fixture::synced(&[("a.zk", &tree(1))]);
    wait(fixture.session().client().set_acl("/a/b", &theirs(), -1)).unwrap();

    // `/a/b/c` seems to be missing, but neither plan creates it.
    fixture.commit("second", &[("a.zk", &tree(2))]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.session().json("/a")["n"], 2);
    fixture.treekeeper.run(&["rollback", "1"]).expect(0);
    assert_eq!(fixture.session().json("/a")["n"], 1);
}

#[test]
fn the_dashboard_shows_the_siblings_of_an_unreadable_znode() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--rescan", "1s"]);
    waiting::wait("the first sync", || state(&address)["state"] == "ok");
    for path in ["/tokens", "/app/private"] {
        create_unreadable(fixture.session(), path, CreateMode::Persistent);
    }
    let (status, level) = get(&address, "/api/v1/tree?path=/");
    assert_eq!(status, 200, "{level}");
    crate::command_line::program::json::check("serve-tree", &level, "a level");
    let level: Value = serde_json::from_str(&level).unwrap();
    let names: Vec<&Value> = level["children"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["name"])
        .collect();
    assert_eq!(names, ["ZktoolsLocks", "app", "hosts", "tokens", "treekeeper"]);
    for page in ["/tree", "/tree?path=/app", "/tree?text=app"] {
        assert_eq!(get(&address, page).0, 200, "{page}");
    }
    waiting::wait("a rescan to meet it", || state(&address)["state"] == "unknown");
    let sentence = state(&address)["sentence"].to_string();
    assert!(sentence.contains("/app/private"), "{sentence}");
}

#[test]
fn unreadable_lock_or_state_is_reported_as_unknown() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--rescan", "1s"]);
    waiting::wait("the first sync", || state(&address)["state"] == "ok");
    wait(fixture.session().client().set_acl(LOCK, &theirs(), -1)).unwrap();
    let said = fixture.treekeeper.stdout(&["status"]);
    assert!(
        said.contains("lock      unknown") && said.contains(LOCK),
        "{said}"
    );
    wait(
        fixture
            .session()
            .client()
            .set_acl("/treekeeper/state", &theirs(), -1),
    )
    .unwrap();
    waiting::wait("the daemon to notice", || state(&address)["state"] == "unknown");
}

#[test]
fn daemon_detects_a_new_unreadable_znode_without_a_rescan() {
    let fixture = Fixture::for_daemon();
    fixture.repository.commit(&[("app.zk", GOOD)]);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    waiting::wait("the first sync", || state(&address)["state"] == "ok");
    create_unreadable(fixture.session(), "/a/b/hidden", CreateMode::Persistent);
    waiting::wait("the doubt", || state(&address)["state"] == "unknown");
    assert!(state(&address)["problems"].to_string().contains("/a/b/hidden"));
}

#[test]
fn replica_without_election_permission_reports_pauses() {
    let fixture = Fixture::for_daemon();
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
        .treekeeper
        .run(&["pause", "--sync", "--until", "1h"])
        .expect(0);
    create_unreadable(fixture.session(), "/treekeeper/leader", CreateMode::Persistent);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    waiting::wait("the pause", || {
        let status = state(&address);
        status["state"] == "paused" && status["is_leader"] == false
    });
}
