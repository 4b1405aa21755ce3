//! A daemon beside an Apache ZooKeeper whose data directory is replaced by an older copy.

use tempfile::TempDir;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::machine;
use crate::support::fixture::{APP_FILES, Cluster, Fixture};
use crate::support::foreground::Foreground;
use crate::support::requests::state;

const SETTINGS: &str = "limits.session_timeout = '6s'\n\
    [[notify]]\nname = 'file'\nevents = ['restored']\ncommand = ['sh', '-c', 'echo sent >> ~/sent']";

/// A synced cluster, and a copy of its server's files.
struct BackedUp {
    fixture: Fixture,
    server: ZooKeeper,
    copy: TempDir,
}

impl BackedUp {
    fn new() -> BackedUp {
        let server = ZooKeeper::start();
        let fixture = Fixture::builder()
            .on(&server.chroot())
            .files(APP_FILES)
            .synced()
            .build();
        fixture.configure(SETTINGS);
        BackedUp {
            copy: server.back_up(),
            fixture,
            server,
        }
    }

    /// Returns a cluster whose copy was made before its first sync.
    fn before_the_first_sync() -> BackedUp {
        let server = ZooKeeper::start();
        let fixture = Fixture::builder().on(&server.chroot()).files(APP_FILES).build();
        let copy = server.back_up();
        fixture.run("sync").expect(0);
        BackedUp {
            fixture,
            server,
            copy,
        }
    }

    fn restore(&mut self) {
        self.server.kill();
        self.server.restore(&self.copy);
        self.server.start_again();
        wait("the server", || self.server.role().is_some());
        let cluster = Cluster::on(self.fixture.connect());
        self.fixture.clusters.insert(String::new(), cluster);
    }

    /// Starts a replica with its own memory, and waits until it has read the cluster.
    fn replica(&self, name: &str) -> Foreground {
        let (daemon, address) = self.fixture.serve(&["--poll", "1s", "--tree-directory", name]);
        wait("the first reading", || !state(&address)["observed_at"].is_null());
        daemon
    }

    /// Lets a replica see the cluster, and ends it.
    fn visit(&self, name: &str) {
        self.replica(name).messages_until_ended("-TERM");
    }

    fn holds(&self) -> Vec<String> {
        let status: serde_json::Value =
            serde_json::from_str(&self.fixture.run("status --json").stdout).unwrap();
        let holds = status["holds"].as_array().unwrap().iter();
        holds
            .map(|hold| hold["kind"].as_str().unwrap().to_owned())
            .collect()
    }

    fn run(&self, commands: &[&str]) {
        for command in commands {
            self.fixture.run(command).expect(0);
        }
    }
}

#[test]
fn daemon_reapplies_a_stop_lost_in_a_restore_exactly_once() {
    let mut cluster = BackedUp::new();
    cluster.run(&["stop --reason fire"]);
    let held_back = cluster.fixture.push(2);
    cluster.visit("away");
    let _daemon = cluster.replica("running");

    cluster.restore();
    let sent = cluster.fixture.treekeeper.home().join("sent");
    wait("the notification", || sent.exists());
    assert_eq!(cluster.holds(), ["stop", "sync", "heal"]);
    let status = cluster.fixture.printed(&["status"]);
    assert!(
        status.contains("fire") && status.contains("history rewound"),
        "{status}"
    );
    assert_ne!(cluster.fixture.state()["commit"], held_back);

    cluster.run(&["resume", "resume --sync", "resume --heal"]);
    cluster.fixture.wait_for_commit(&held_back);
    cluster.visit("away");
    assert!(cluster.holds().is_empty());
    assert_eq!(text_of(&sent), "sent\n");
}

#[test]
fn each_restore_is_handled_once_across_replicas() {
    let mut cluster = BackedUp::new();
    cluster.fixture.push(2);
    cluster.run(&["sync"]);
    cluster.visit("early");
    cluster.run(&["stop"]);
    cluster.visit("late");
    cluster.visit("away");

    // The second restore of the same copy loses only the response to the first.
    for _ in 0..2 {
        cluster.restore();
        cluster.visit("early");
        assert_eq!(cluster.holds(), ["sync", "heal"]);
    }

    // Only this replica knows of the stop.
    cluster.visit("late");
    assert_eq!(cluster.holds(), ["stop", "sync", "heal"]);

    cluster.run(&["resume", "resume --sync", "resume --heal"]);
    cluster.visit("away");
    assert!(cluster.holds().is_empty());
}

#[test]
fn stop_lifted_while_the_daemon_was_offline_is_not_reapplied() {
    let mut cluster = BackedUp::new();
    cluster.fixture.push(2);
    cluster.run(&["sync", "stop"]);
    cluster.visit("only");
    cluster.run(&["resume"]);
    cluster.visit("only");
    assert!(cluster.holds().is_empty());

    cluster.run(&["stop"]);
    cluster.visit("only");
    cluster.restore();
    cluster.run(&["stop", "resume"]);
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["sync", "heal"]);
}

#[test]
fn restore_that_lost_only_a_pause_is_detected() {
    let mut cluster = BackedUp::new();
    cluster.visit("only");
    cluster.copy = cluster.server.back_up();
    cluster.run(&["pause --sync --until 1h"]);
    cluster.visit("only");

    cluster.restore();
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["sync", "heal"]);
}

#[test]
fn lost_pause_is_detected_after_a_new_replica_joins() {
    let mut cluster = BackedUp::new();
    cluster.run(&["pause --sync --until 1h"]);
    cluster.visit("only");

    cluster.restore();
    // Every session takes transaction ids, so the znodes of a new replica become newer than the lost pause.
    cluster.run(&["history"; 5]);
    cluster.visit("new");
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["sync", "heal"]);
}

#[test]
fn a_pause_of_a_cluster_that_was_never_synced_survives_a_restore() {
    let mut cluster = BackedUp::before_the_first_sync();
    cluster.restore();
    cluster.run(&["pause --sync --until 1h"]);
    cluster.visit("only");

    cluster.restore();
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["sync", "heal"]);
}

#[test]
fn deleting_the_pauses_znode_is_not_treated_as_a_restore() {
    let cluster = BackedUp::new();
    cluster.run(&["pause --sync --until 1h"]);
    cluster.visit("only");

    cluster.fixture.session().delete("/treekeeper/pauses");
    cluster.visit("only");
    assert!(cluster.holds().is_empty());
}

#[test]
fn status_after_a_restore_suggests_a_plan_before_resuming() {
    let mut cluster = BackedUp::new();
    cluster.run(&["pause --sync --until 1h"]);
    cluster.fixture.push(2);
    cluster.visit("only");

    cluster.restore();
    cluster.visit("only");
    let status = cluster.fixture.printed(&["status", "-v"]);
    let steps = Vec::from_iter(status.lines().filter(|line| line.starts_with("next")));
    insta::assert_snapshot!(steps.join("\n"), @"
    next      review the next sync; before it runs, revert any commit that had failed or was held back: `treekeeper plan`
    next      end the pause of automatic syncs, which deploys the newest commit, even if it failed before the restore: `treekeeper resume --sync`
    next      end the pause of self-healing: `treekeeper resume --heal`
    ");
}

#[test]
fn earlier_resume_from_a_fast_clock_does_not_lift_a_lost_stop() {
    let mut cluster = BackedUp::new();
    cluster.run(&["stop", "resume"]);
    let session = cluster.fixture.session();
    for name in session.children("/treekeeper/audit") {
        let path = format!("/treekeeper/audit/{name}");
        let mut entry = session.json(&path);
        entry["at"] = "2100-01-01T00:00:00Z".into();
        session.set(&path, entry.to_string().as_bytes());
    }
    cluster.copy = cluster.server.back_up();
    cluster.fixture.push(2);
    cluster.run(&["sync", "stop"]);
    cluster.visit("only");

    cluster.restore();
    let version = cluster.fixture.session().get("/hosts");
    cluster.fixture.session().set("/hosts", &version);
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["stop", "sync", "heal"]);
}

#[test]
fn restore_is_detected_even_after_a_later_sync() {
    let mut cluster = BackedUp::new();
    let new = cluster.fixture.push(2);
    cluster.run(&["sync", "stop"]);
    cluster.visit("only");

    cluster.restore();
    cluster.run(&[&format!("sync --revision {new}")]);
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["stop", "sync", "heal"]);
}

#[test]
fn stop_survives_a_restore_from_before_the_first_sync() {
    let mut cluster = BackedUp::before_the_first_sync();
    cluster.run(&["stop"]);
    cluster.visit("only");

    cluster.restore();
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["stop", "sync", "heal"]);
}

#[test]
fn pause_survives_a_restore_from_before_the_first_sync() {
    let mut cluster = BackedUp::before_the_first_sync();
    cluster.run(&["pause --sync --until 1h"]);
    let held_back = cluster.fixture.push(2);
    cluster.visit("only");

    // The second restore loses only the response to the first.
    for _ in 0..2 {
        cluster.restore();
        cluster.visit("only");
        assert_eq!(cluster.holds(), ["sync", "heal"]);
    }

    cluster.run(&["resume --sync"]);
    let _daemon = cluster.replica("only");
    cluster.fixture.wait_for_commit(&held_back);
    assert_eq!(cluster.holds(), ["heal"]);
}

#[test]
fn failed_commit_is_not_redeployed_after_a_restore_to_an_empty_cluster() {
    let mut cluster = BackedUp::before_the_first_sync();
    cluster
        .fixture
        .configure("[health]\nrun = ['false']\nevery = '1s'\nfailures = 1");
    cluster.fixture.push(2);
    cluster.fixture.run("sync --wait").expect(9);
    cluster.visit("only");
    assert!(cluster.holds().is_empty());

    cluster.restore();
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["sync", "heal"]);
}

#[test]
fn empty_server_is_treated_as_a_new_cluster_if_there_were_no_holds() {
    let mut cluster = BackedUp::before_the_first_sync();
    cluster.run(&["pause --sync --until 1h", "resume --sync"]);
    cluster.visit("only");

    cluster.restore();
    let commit = cluster.fixture.push(2);
    let _daemon = cluster.replica("only");
    cluster.fixture.wait_for_commit(&commit);
    assert!(cluster.holds().is_empty());
}

#[test]
fn restore_that_lost_only_a_host_pause_is_detected() {
    let mut cluster = BackedUp::new();
    cluster.run(&["pause"]);
    cluster.visit("only");
    cluster.restore();
    cluster.visit("only");
    assert_eq!(cluster.holds(), ["sync", "heal"]);
}

#[test]
fn a_cluster_at_a_new_address_is_recognized_by_its_data() {
    let mut cluster = BackedUp::new();
    cluster.run(&["stop"]);
    cluster.visit("only");
    cluster.restore();

    let visit = |connect: &str| {
        let (mut daemon, address) =
            cluster
                .fixture
                .serve(&["--tree-directory", "only", "--zookeeper", connect]);
        wait("the first poll", || !state(&address)["target"].is_null());
        daemon.messages_until_ended("-TERM")
    };
    assert!(!visit(&cluster.server.chroot()).contains("restored"));
    assert!(visit(&cluster.fixture.connect().replace("127.0.0.1", "localhost")).contains("restored"));
    assert_eq!(cluster.holds(), ["stop", "sync", "heal"]);
}

#[test]
fn agent_reverts_to_the_restored_version_only_when_it_is_named_explicitly() {
    let mut cluster = BackedUp::new();
    let old = cluster.fixture.version().as_str().unwrap().to_owned();
    let new = cluster.fixture.push(2);
    let web = machine(&cluster.fixture, "web-1", "true");
    let runs = || {
        web.run(&["agent", "--once"]).expect(0);
        text_of(&web.home().join("run/host_version"))
    };

    for release in ["resume", "rollback"] {
        cluster.run(&[&format!("sync --revision {new}")]);
        assert!(runs().contains(&new));
        cluster.restore();
        cluster.run(&["stop", "resume", "pause", "resume"]);
        assert!(runs().contains(&new));

        cluster.run(&[&format!("{release} {old}")]);
        assert!(runs().contains(&old), "{release}");
    }
}

/// Returns a cluster without a daemon, restored from a copy that lacks a commit and the rollback from it.
fn restored_without_its_rollback() -> BackedUp {
    let mut cluster = BackedUp::new();
    cluster.fixture.push(2);
    cluster.run(&["sync", "rollback 1"]);
    cluster.restore();
    cluster
}

#[test]
fn sync_that_names_no_commit_is_refused_after_a_restore_and_writes_nothing() {
    let cluster = restored_without_its_rollback();
    let fixture = &cluster.fixture;

    let said = fixture.refusal(&["sync"], 3);
    assert!(
        said.contains("TK1037") && said.contains("resume --sync"),
        "{said}"
    );
    fixture.run("sync --force").expect(3);
    assert!(cluster.holds().is_empty());

    // An edit is no decision on the branch.
    fixture.run("set /app note=1").expect(0);
    fixture.run("sync").expect(3);
}

#[test]
fn named_commit_rollback_or_resume_accepts_a_restore_on_any_machine() {
    for command in ["sync --revision main", "rollback main", "resume --sync"] {
        for is_elsewhere in [false, true] {
            let cluster = restored_without_its_rollback();
            let fixture = &cluster.fixture;
            fixture.run("sync").expect(3);

            let laptop = fixture.other_machine();
            let machine = if is_elsewhere {
                &laptop
            } else {
                &fixture.treekeeper
            };
            machine.run(&Vec::from_iter(command.split(' '))).expect(0);
            fixture.run("sync").expect(0);
            assert!(!fixture.said(&["sync"]).contains("rewound"), "{command}");
        }
    }
}

#[test]
fn restore_that_loses_only_the_rollback_is_noticed() {
    let mut cluster = BackedUp::new();
    cluster.fixture.push(2);
    cluster.run(&["sync"]);
    cluster.copy = cluster.server.back_up();
    cluster.run(&["rollback 1"]);
    cluster.restore();

    cluster.fixture.push(3);
    assert!(cluster.fixture.refusal(&["sync"], 3).contains("TK1037"));
}
