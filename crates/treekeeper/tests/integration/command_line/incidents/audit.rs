//! `audit`: what the command line records, and how much of it is kept.

use insta::assert_snapshot;
use serde_json::Value;

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;

fn entries(fixture: &Fixture) -> Vec<Value> {
    let log = fixture.treekeeper.stdout(&["audit", "--json"]);
    check("audit", &log, "audit");
    let log: Value = serde_json::from_str(&log).expect("JSON");
    log["entries"].as_array().expect("entries").clone()
}

#[test]
fn audit_log_records_interventions_but_not_routine_syncs() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let run = |line: &str, status| {
        drop(
            fixture
                .treekeeper
                .run(&line.split(' ').collect::<Vec<_>>())
                .expect(status),
        )
    };
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    run("stop --reason fire", 0);
    run("sync", 5);
    run("rollback 1 --dry-run", 1);
    run("sync --force --reason fixed", 0);
    run("sync --force", 0);
    run("pause --sync --until 2099-01-01T00:00Z", 0);
    run("resume --sync", 0);
    run("resume", 1);
    run("rollback 1", 0);
    run("unpin", 0);
    run("restore 9", 1);
    fixture.session().create_if_absent("/hosts-lock", b"");
    fixture.session().create("/hosts-lock/x__lock__0000000001", b"");
    run("lock break x__lock__0000000001", 0);
    let line = |entry: &Value| {
        format!(
            "{}: {} ({}) {} {}\n",
            entry["action"], entry["request"], entry["reason"], entry["state"], entry["exit_code"]
        )
    };
    let entries = entries(&fixture);
    assert_snapshot!(entries.iter().rev().map(line).collect::<String>().replace('"', ""), @"
    stop: stop (fire) succeeded 0
    sync: sync by force (fixed) succeeded 0
    pause: pause automatic syncs until 2099-01-01T00:00:00Z (null) succeeded 0
    resume: resume automatic syncs (null) succeeded 0
    resume: resume (null) refused 1
    rollback: rollback 1 (null) succeeded 0
    unpin: unpin (null) succeeded 0
    restore: restore backup 9 (null) failed 1
    lock-break: lock break of x__lock__0000000001 (null) succeeded 0
    ");
    let rollback = fixture
        .treekeeper
        .stdout(&["audit", entries[3]["id"].as_str().expect("an id")]);
    assert!(
        rollback.contains("rollback 1: Rolled back to ") && rollback.contains("~ /a"),
        "{rollback}"
    );
}

#[test]
fn audit_log_keeps_1000_entries_and_warns_about_corrupt_entries() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.said(&["stop", "--reason", "the oldest"]);
    let first = fixture.session().children("/treekeeper/audit").remove(0);
    let data = fixture.session().text(&format!("/treekeeper/audit/{first}"));
    let id = first.split('-').next().expect("an id");
    for number in 1..1_000 {
        let copy = data
            .replace(id, &number.to_string())
            .replace("the oldest", "a copy");
        fixture
            .session()
            .create_candidate(&format!("/treekeeper/audit/{number}-"), copy.as_bytes());
    }
    fixture.said(&["resume"]);
    let kept = entries(&fixture);
    assert_eq!(
        (kept.len(), &kept[0]["action"], &kept[999]["id"]),
        (1_000, &"resume".into(), &"1".into())
    );
    assert_eq!(fixture.session().children("/treekeeper/audit").len(), 1_000);
    fixture
        .session()
        .create_candidate("/treekeeper/audit/x-", b"not JSON");
    let said = fixture.treekeeper.run(&["audit"]).expect(0).stderr;
    assert_eq!(said, "warning: The audit log has 1 znode that cannot be read.\n");
}
