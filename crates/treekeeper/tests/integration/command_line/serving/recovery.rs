//! The daemon after a restore of ZooKeeper, without git, and during its shutdown.

use treekeeper_testkit::waiting::wait;

use crate::support::commands::desk::state;
use crate::support::fleet::Fleet;

/// Returns a pinned cluster, its commit, and its state from before the bad commit.
fn rolled_back() -> (Fleet, String, Vec<u8>) {
    let fleet = Fleet::new(&["a"]);
    let session = &fleet.clusters["a"].1;
    fleet.configure("");
    let good = fleet.push(1);
    fleet.run("sync").expect(0);
    let copy = session.get("/treekeeper/state");
    fleet.push(2);
    fleet.run("sync").expect(0);
    fleet.run("rollback 1").expect(0);
    (fleet, good, copy)
}

#[test]
fn a_daemon_remembers_a_pin_across_its_restart() {
    let (fleet, good, copy) = rolled_back();
    let (mut daemon, _) = fleet.serve(&[]);
    daemon.line_with("TK1006");
    daemon.messages_until_ended("-TERM");

    fleet.clusters["a"].1.set("/treekeeper/state", &copy);
    fleet.serve(&[]).0.line_with("TK1006");

    assert_eq!(fleet.version("a"), good);
}

#[test]
fn a_pin_that_a_restore_has_lost_is_written_again() {
    let (fleet, good, copy) = rolled_back();
    let (mut daemon, address) = fleet.serve_on_webhooks(&[]);
    daemon.line_with("TK1006");

    fleet.clusters["a"].1.set("/treekeeper/state", &copy);
    let other = fleet.push(3);

    let is_reported = || {
        state(&address)["problems"]
            .to_string()
            .contains("restored from an older copy")
    };
    wait("the notice", is_reported);
    wait("the poll", || state(&address)["target"] == other);
    assert_eq!(fleet.json("a", "/treekeeper/state")["pinned"]["commit"], good);
    assert_eq!(fleet.version("a"), good);

    fleet.run("unpin").expect(0);
    let fix = fleet.push(4);
    wait("the fix", || fleet.version("a") == fix && !is_reported());
}

#[test]
fn a_standby_reports_that_the_leader_cannot_fetch() {
    let fleet = Fleet::new(&["a"]);
    fleet.configure("git.retries = 0");
    let commit = fleet.push(1);
    let link = fleet.treekeeper.home().join("link");
    let (_leader, leader) = fleet.serve(&["--poll", "1s", "--url", &format!("file://{}", link.display())]);
    wait("the election", || !state(&leader)["leader"].is_null());
    let (_standby, standby) = fleet.serve(&["--poll", "1s"]);

    let is_reported = || {
        state(&standby)["problems"]
            .to_string()
            .contains("the leader's git fetch")
    };
    wait("the problem", is_reported);
    assert_eq!(state(&standby)["is_leader"], false);

    std::os::unix::fs::symlink(fleet.repository.path(), link).unwrap();
    wait("the recovery", || fleet.version("a") == commit && !is_reported());
}

#[test]
fn a_command_that_ends_with_the_daemon_gives_no_verdict() {
    let run =
        "run = ['sh', '-c', 'test -e ~/pid || exit 0; pid=$(cat ~/pid); rm ~/pid; kill $pid; exit 143']";
    for section in [
        "[[after_sync]]\npaths = ['/app']\nrequired = true",
        "[health]\nfailures = 1\nperiod = '0s'",
    ] {
        let fleet = Fleet::new(&["a"]);
        fleet.configure(&format!("{section}\n{run}"));
        let first = fleet.push(1);
        let (daemon, _) = fleet.serve(&["--poll", "1s"]);
        fleet.wait_for("a", &first, "passed");

        fleet.treekeeper.file("pid", daemon.id().to_string());
        let second = fleet.push(2);
        daemon.finish();

        assert_ne!(fleet.verdict("a", &second)["state"], "failed");
        let _restarted = fleet.serve(&[]);
        fleet.wait_for("a", &second, "passed");
    }
}

#[test]
fn a_rollback_in_one_cluster_does_not_hide_a_rejection_from_the_other() {
    for (rolled_back, other) in [("dev-1", "dev-2"), ("dev-2", "dev-1")] {
        let fleet = Fleet::new(&["dev-1", "dev-2"]);
        fleet.configure("[[stage]]\nname = 'dev'\n");
        let [_, bad] = [1, 2].map(|workers| {
            let commit = fleet.push(workers);
            for name in [rolled_back, other] {
                fleet.run(&format!("sync --wait --cluster {name}")).expect(0);
            }
            commit
        });
        fleet
            .run(&format!("rollback 1 --cluster {rolled_back}"))
            .expect(0);
        fleet.run(&format!("reject {bad}")).expect(0);

        let shown = fleet.run("fleet").stdout;
        assert!(
            shown
                .lines()
                .any(|line| line.contains(other) && line.contains("suspect")),
            "{shown}"
        );
    }
}
