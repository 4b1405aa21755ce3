//! A cluster's verdicts count on a machine whose configuration has no health check.

use serde_json::Value;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

/// Returns a cluster in which a good commit has passed and a later one has failed, and that commit.
fn after_failure(on_failure: &str) -> (Fixture, String) {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("400ms", on_failure));
    fixture.push(2);
    fixture.run("sync").expect(0);
    let failed = fixture.push(0);
    fixture.run("sync").expect(9);
    (fixture, failed)
}

fn word(machine: &Treekeeper) -> Value {
    let status: Value = serde_json::from_str(&machine.stdout(&["status", "--fetch", "--json"])).unwrap();
    status["state"].clone()
}

#[test]
fn live_failed_commit_is_failed_on_every_machine() {
    let (fixture, _) = after_failure("report");
    let laptop = fixture.other_machine();

    assert_eq!(word(&laptop), "failed");
    laptop.run(&["status", "--exit-code"]).expect(2);
    laptop.run(&["sync", "--wait"]).expect(9);
}

#[test]
fn rolled_back_commit_is_refused_on_every_machine_until_it_is_retried() {
    let (fixture, failed) = after_failure("rollback");
    let laptop = fixture.other_machine();

    let refusal = laptop.run(&["sync"]).expect(3).stderr;
    assert!(refusal.contains("TK1025"), "{refusal}");
    assert!(!refusal.contains("`treekeeper sync"), "{refusal}");
    let refusal = laptop.run(&["sync", "--outside-stages"]).expect(3).stderr;
    assert!(refusal.contains("TK1025"), "{refusal}");
    assert_ne!(fixture.version(), failed);

    laptop.run(&["retry", &failed]).expect(0);
    laptop.run(&["sync", "--outside-stages"]).expect(0);
    assert_eq!(fixture.version(), failed);
}

#[test]
fn machine_without_the_check_gives_no_verdict() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("400ms", "report"));
    fixture.push(2);
    fixture.run("sync").expect(0);
    fixture.push(0);
    fixture.run("sync --no-wait").expect(0);

    let laptop = fixture.other_machine();
    for configuration in ["", "[health]\nperiod = '1s'"] {
        laptop.configure(configuration);
        let said = laptop.run(&["sync", "--wait"]).expect(8).stderr;
        assert!(said.contains("on a configured machine"), "{said}");
        assert_eq!(word(&laptop), "watching");
    }
    fixture.run("sync").expect(9);
}

#[test]
fn commit_waits_for_no_verdict_once_the_health_check_is_dropped() {
    let (fixture, _) = after_failure("report");
    fixture.configure("");
    fixture.run("sync --outside-stages --adopt").expect(0);
    assert_eq!(word(&fixture.treekeeper), "failed");

    fixture.push(3);
    fixture.run("sync").expect(0);
    assert_eq!(word(&fixture.treekeeper), "ok");
}
