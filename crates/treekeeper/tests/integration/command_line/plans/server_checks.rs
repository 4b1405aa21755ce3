//! `plan --check` and `sync --dry-run --check`: the server itself reports whether it would accept the plan.

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

const FIRST: &str = "/a\n  n = 1\n  /b\n  /c\n";
const SECOND: &str = "/a\n  n = 2\n  /c\n  /d\n    /e\n";

/// Runs a command that must end with `status` and change nothing at all, not even a counter, and returns its
/// output.
fn asked(fixture: &Fixture, arguments: &[&str], status: i32) -> String {
    let counters = |fixture: &Fixture| -> Vec<_> {
        let nodes = fixture.session().dump("/").into_iter();
        nodes
            .map(|node| (node.path, node.data, format!("{:?}", node.stat)))
            .collect()
    };
    let before = counters(fixture);
    let output = fixture.treekeeper.run(arguments).expect(status);
    assert_eq!(
        counters(fixture),
        before,
        "it changed something, and said:\n{}",
        output.stderr
    );
    fixture.both(&output)
}

fn waiting() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", FIRST)]);
    fixture.commit("second", &[("a.zk", SECOND)]);
    fixture
}

fn allow(fixture: &Fixture, path: &str, permission: Permissions) {
    let acl = [Acl::anyone(permission | Permissions::ADMIN)];
    wait(fixture.session().client().set_acl(path, &acl, -1)).expect("the ACL can be set");
}

#[test]
fn server_check_accepts_a_valid_plan_without_writing() {
    let fixture = waiting();
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 0), @r#"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    The server would accept the plan: 1 transaction, 7 operations.
    Plan for commit <second short> "Edit" (branch main):
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    assert_snapshot!(asked(&fixture, &["sync", "--dry-run", "--check"], 0), @"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    The server would accept the plan: 1 transaction, 7 operations.
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk (dry run, no action taken)
    ");
    assert_snapshot!(asked(&fixture, &["plan", "--check", "--exit-code", "--quiet"], 2), @"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    The server would accept the plan: 1 transaction, 7 operations.
    ");
    fixture.said(&["sync"]);
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 0), @r#"
    Nothing to change: 4 znodes are in sync.
    Nothing to check on the server: a sync would write nothing.
    Plan for commit <second short> "Edit" (branch main):
    "#);
}

#[test]
fn server_check_works_before_the_first_sync() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", FIRST)]);
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 0), @r#"
    + /a
        + n = 1
    + /a/b
    + /a/c
    Plan: 3 to create, 0 to change, 0 to delete (1 transaction, N bytes).
    The server would accept the plan: 1 transaction, 7 operations.
    Plan for commit <first short> "Edit" (branch main):
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    allow(&fixture, "/", Permissions::READ);
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 1), @r#"
    + /a
        + n = 1
    + /a/b
    + /a/c
    Plan: 3 to create, 0 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <first short> "Edit" (branch main):
    note: /a and 2 more new znodes get the ACL world:anyone:ra; anyone can read them
    error[TK1122]: the server would refuse the plan: ZooKeeper denies creating in /
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    "#);
    allow(&fixture, "/", Permissions::ALL);
}

#[test]
fn server_check_reports_all_denied_operations() {
    let fixture = waiting();
    allow(&fixture, "/a", Permissions::READ);
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 1), @r#"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    Plan for commit <second short> "Edit" (branch main):
    note: /a/d and another new znode get the ACL world:anyone:ra; anyone can read them
    error[TK1122]: the server would refuse the plan: ZooKeeper denies setting /a, creating in /a, deleting in /a
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    "#);
    assert_snapshot!(asked(&fixture, &["sync", "--dry-run", "--check", "--quiet"], 1), @"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    error[TK1122]: the server would refuse the plan: ZooKeeper denies setting /a, creating in /a, deleting in /a
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    let json = fixture
        .treekeeper
        .run(&["plan", "--check", "--json"])
        .expect(1)
        .stdout;
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_snapshot!(format!("{:#}", json["check"]), @r#"
    {
      "accepted": false,
      "operations": 7,
      "refusal": {
        "action": "creating",
        "cause": "no-auth",
        "denied": [
          "setting /a",
          "creating in /a",
          "deleting in /a"
        ],
        "message": "the server would refuse the plan: ZooKeeper denies setting /a, creating in /a, deleting in /a",
        "path": "/a/d"
      },
      "transactions": 1,
      "unasked": 0
    }
    "#);
}

#[test]
fn server_check_covers_the_hosts_znode() {
    let fixture = waiting();
    allow(&fixture, "/hosts", Permissions::READ);
    assert_snapshot!(asked(&fixture, &["plan", "--check", "--quiet"], 1), @"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    error[TK1122]: the server would refuse the plan: setting /hosts: permission denied by the ACL
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    fixture.treekeeper.run(&["sync"]).expect(1);
}

#[test]
fn server_check_reports_blockers_and_returns_their_exit_code() {
    let fixture = waiting();
    fixture.treekeeper.run(&["stop"]).expect(0);
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 5), @r#"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    The server would accept the plan: 1 transaction, 7 operations.
    Plan for commit <second short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1001] the cluster is stopped by MACHINE since TIME
    hint: once the cause is resolved, lift the stop: `treekeeper resume`
    hint: or deploy <second short>, which lifts ALL STOP: `treekeeper sync --revision <second short> --force=stop`
    "#);
    fixture.treekeeper.run(&["resume"]).expect(0);
    fixture.session().create("/hosts/web-1", b"{\"version\":\"old\"}");
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 4), @r#"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    The server would accept the plan: 1 transaction, 7 operations.
    Plan for commit <second short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1002] host web-1 has not converged (old -> <first>)
    hint: wait until the hosts have converged: `treekeeper hosts`
    hint: or deploy <second short>, which does not wait for the hosts: `treekeeper sync --revision <second short> --force=hosts`
    "#);
}

#[test]
fn server_check_of_a_batched_plan_reports_partly_checked_operations() {
    let fixture = waiting();
    fixture.configure("[limits]\ntransaction_operations = 5\n");
    assert_snapshot!(asked(&fixture, &["plan", "--check"], 0), @r#"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    The server would accept the plan: 4 transactions, 6 operations; only the ACLs were checked for 1 more change, which depends on an earlier transaction.
    Plan for commit <second short> "Edit" (branch main):
    hint: if the plan is as intended, deploy it: `treekeeper sync`
    "#);
    allow(
        &fixture,
        "/a",
        Permissions::READ | Permissions::WRITE | Permissions::CREATE,
    );
    assert_snapshot!(asked(&fixture, &["plan", "--check", "--quiet"], 1), @"
    ~ /a
        ~ n = 1 -> 2
    + /a/d
    + /a/d/e
    - /a/b
    Plan: 2 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    note: /a/d and another new znode get the ACL world:anyone:crwa; anyone can read them
    error[TK1122]: the server would refuse the plan: ZooKeeper denies deleting in /a
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    fixture.treekeeper.run(&["sync"]).expect(1);
}

#[test]
fn sync_check_requires_dry_run() {
    let fixture = Fixture::new();
    let reported = fixture.treekeeper.run(&["sync", "--check"]).expect(64).stderr;
    assert!(reported.contains("--dry-run"), "{reported}");
}
