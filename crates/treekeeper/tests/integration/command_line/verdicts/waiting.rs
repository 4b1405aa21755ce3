//! With `[health]` and no running daemon, a command gives the verdict on its own deployment.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

/// Returns a cluster with a health check, and its commit, which has passed.
fn checked() -> (Fixture, String) {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("400ms", "rollback"));
    let good = fixture.push(2);
    fixture.run("sync").expect(0);
    (fixture, good)
}

#[test]
fn plain_sync_and_apply_roll_an_unhealthy_commit_back() {
    for command in ["sync", "apply plan.json"] {
        let (fixture, good) = checked();
        fixture.push(0);
        fixture.run("plan --out plan.json").expect(0);

        fixture.run(command).expect(9);
        assert_eq!(fixture.version(), good, "{command}");
    }
}

#[test]
fn no_wait_leaves_the_verdict_to_the_next_sync() {
    for command in ["sync --no-wait", "apply plan.json --no-wait"] {
        let (fixture, good) = checked();
        let bad = fixture.push(0);
        fixture.run("plan --out plan.json").expect(0);

        fixture.run(command).expect(0);
        assert_eq!(fixture.version(), bad, "{command}");
        let status = fixture.printed(&["status"]);
        assert!(
            status.contains("get the verdict") && !status.contains("--wait"),
            "{status}"
        );

        fixture.run("sync").expect(9);
        assert_eq!(fixture.version(), good, "{command}");
    }
}

#[test]
fn sync_leaves_the_verdict_to_a_running_daemon() {
    let (mut fixture, _) = checked();
    fixture.configure(&fixture.health("1h", "rollback"));
    fixture.start_daemon(&["--sync", "manual"]);
    wait("the election", || {
        fixture.run("status --json").stdout.contains(r#""running""#)
    });

    let next = fixture.push(3);
    fixture.run("sync --lock-wait 30s").expect(0);
    assert_eq!(fixture.version(), next);
}
