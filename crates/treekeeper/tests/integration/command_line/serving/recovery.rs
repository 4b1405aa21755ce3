//! The daemon after a restore of ZooKeeper, without git, and during its shutdown.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::requests::state;

/// Returns a pinned cluster, its commit, and its state from before the bad commit.
fn rolled_back() -> (Fixture, String, Vec<u8>) {
    let fixture = Fixture::builder().clusters(&["a"]).build();
    let session = &fixture.clusters["a"].session;
    fixture.configure_clusters("");
    let good = fixture.push(1);
    fixture.run("sync").expect(0);
    let copy = session.get("/treekeeper/state");
    fixture.push(2);
    fixture.run("sync").expect(0);
    fixture.run("rollback 1").expect(0);
    (fixture, good, copy)
}

#[test]
fn restarted_daemon_restores_a_lost_pin() {
    let (fixture, good, copy) = rolled_back();
    let (mut daemon, _) = fixture.serve(&[]);
    daemon.line_with("TK1006");
    daemon.messages_until_ended("-TERM");

    fixture.clusters["a"].session.set("/treekeeper/state", &copy);
    let _daemon = fixture.serve(&[]);
    wait("the pin", || {
        fixture.json("a", "/treekeeper/state")["pinned"]["commit"] == good
    });

    assert_eq!(fixture.version_of("a"), good);
}

#[test]
fn daemon_rewrites_a_pin_lost_in_a_zookeeper_restore() {
    let (fixture, good, copy) = rolled_back();
    let (mut daemon, address) = fixture.serve_on_webhooks(&[]);
    daemon.line_with("TK1006");

    fixture.clusters["a"].session.set("/treekeeper/state", &copy);
    let other = fixture.push(3);

    let is_reported = || {
        state(&address)["problems"]
            .to_string()
            .contains("restored from an older copy")
    };
    wait("the notice", is_reported);
    wait("the poll", || state(&address)["target"] == other);
    assert_eq!(fixture.json("a", "/treekeeper/state")["pinned"]["commit"], good);
    assert_eq!(fixture.version_of("a"), good);

    for command in ["unpin", "resume --sync", "resume --heal"] {
        fixture.run(command).expect(0);
    }
    let fix = fixture.push(4);
    wait("the fix", || fixture.version_of("a") == fix && !is_reported());
}

#[test]
fn a_standby_reports_that_the_leader_cannot_fetch() {
    let fixture = Fixture::builder().clusters(&["a"]).build();
    fixture.configure_clusters("git.retries = 0");
    let commit = fixture.push(1);
    let link = fixture.treekeeper.home().join("link");
    let (_leader, leader) =
        fixture.serve(&["--poll", "400ms", "--url", &format!("file://{}", link.display())]);
    wait("the election", || !state(&leader)["leader"].is_null());
    let (_standby, standby) = fixture.serve(&["--poll", "400ms"]);

    let is_reported = || {
        state(&standby)["problems"]
            .to_string()
            .contains("the leader's git fetch")
    };
    wait("the problem", is_reported);
    assert_eq!(state(&standby)["is_leader"], false);

    std::os::unix::fs::symlink(fixture.repository.path(), link).unwrap();
    wait("the recovery", || {
        fixture.version_of("a") == commit && !is_reported()
    });
}

#[test]
fn command_interrupted_by_daemon_shutdown_does_not_fail_the_commit() {
    let run =
        "run = ['sh', '-c', 'test -e ~/pid || exit 0; pid=$(cat ~/pid); rm ~/pid; kill $pid; exit 143']";
    for section in [
        "[[after_sync]]\npaths = ['/app']\nrequired = true",
        "[health]\nfailures = 1\nperiod = '0s'",
    ] {
        let fixture = Fixture::builder().clusters(&["a"]).build();
        fixture.configure_clusters(&format!("{section}\n{run}"));
        let first = fixture.push(1);
        let (daemon, _) = fixture.serve(&["--poll", "400ms"]);
        fixture.wait_for_verdict("a", &first, "passed");

        fixture.treekeeper.file("pid", daemon.id().to_string());
        let second = fixture.push(2);
        daemon.finish();

        assert_ne!(fixture.verdict("a", &second)["state"], "failed");
        let _restarted = fixture.serve(&[]);
        fixture.wait_for_verdict("a", &second, "passed");
    }
}

#[test]
fn rejected_commit_stays_suspect_after_another_cluster_rolls_back() {
    for (rolled_back, other) in [("dev-1", "dev-2"), ("dev-2", "dev-1")] {
        let fixture = Fixture::builder().clusters(&["dev-1", "dev-2"]).build();
        fixture.configure_clusters("[[stage]]\nname = 'dev'\n");
        let [_, bad] = [1, 2].map(|workers| {
            let commit = fixture.push(workers);
            for name in [rolled_back, other] {
                fixture.run(&format!("sync --wait --cluster {name}")).expect(0);
            }
            commit
        });
        fixture
            .run(&format!("rollback 1 --cluster {rolled_back}"))
            .expect(0);
        fixture.run(&format!("reject {bad}")).expect(0);

        let shown = fixture.run("fleet").stdout;
        assert!(
            shown
                .lines()
                .any(|line| line.contains(other) && line.contains("suspect")),
            "{shown}"
        );
    }
}
