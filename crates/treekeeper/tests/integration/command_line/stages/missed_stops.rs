//! A cluster that was down during a stop of several clusters gets no commit, wherever the stop is stored.

use serde_json::Value;
use treekeeper_testkit::proxy::{Counted, Fate, Proxy, Script};
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::command_line::incidents::unreadable_hosts::{hide, reveal};
use crate::support::fleet::Fleet;
use crate::support::foreground::Foreground;
use crate::support::other_client;

const PAUSES: &str = "/treekeeper/pauses";
const CLUSTERS: [&str; 4] = ["dev-1", "dev-2", "prod-1", "prod-2"];
const STAGES: &str = "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n";

/// A fleet in which one cluster alone stores a stop for `target`, whose next commit is due.
struct Missed {
    fleet: Fleet,
    target: &'static str,
    witness: &'static str,
    deployed: String,
    due: String,
}

impl Missed {
    fn new(stages: &str, target: &'static str, witness: &'static str) -> Missed {
        let mut fleet = Fleet::new(&CLUSTERS);
        fleet.configure(stages);
        let deploy = |workers, clusters: &[&str]| {
            let commit = fleet.push(workers);
            for name in clusters {
                fleet.run(&format!("sync --wait --cluster {name}")).expect(0);
            }
            commit
        };
        let earlier = if target.starts_with("prod") { 2 } else { 0 };
        let (deployed, due) = (deploy(1, &CLUSTERS), deploy(2, &CLUSTERS[..earlier]));
        let addresses: Vec<String> = fleet.clusters.values().map(|it| it.0.clone()).collect();
        for (name, cluster) in fleet.clusters.iter_mut().filter(|it| it.0 != witness) {
            cluster.0 = format!("127.0.0.1:1/{name}");
        }
        fleet.configure(stages);
        let report: Value =
            serde_json::from_str(&fleet.run("stop --all --reason fire --json").stdout).unwrap();
        assert_eq!(report["stored_in"], 1, "{report}");
        for (cluster, address) in fleet.clusters.values_mut().zip(addresses) {
            cluster.0 = address;
        }
        fleet.configure(stages);
        fleet.run(&format!("resume --cluster {witness}")).expect(0);
        Missed {
            fleet,
            target,
            witness,
            deployed,
            due,
        }
    }

    fn sync(&self, flags: &str, status: i32) -> String {
        let output = self.fleet.run(&format!("sync --cluster {}{flags}", self.target));
        let output = output.expect(status);
        output.stdout + &output.stderr
    }

    fn wait_for_the_stop(&self) {
        wait("the stop", || self.fleet.version(self.target).is_null());
        assert_eq!(self.fleet.json(self.target, "/app")["workers"], 1);
    }

    /// Checks that neither a command nor a daemon deploys until the stop is readable again, and is then applied.
    fn check_held(&self, is_damaged: bool) {
        let Missed {
            fleet,
            target,
            witness,
            ..
        } = self;
        let session = &fleet.clusters[*witness].1;
        let (stored, _) = session.try_get(PAUSES).unwrap();
        if is_damaged {
            session.set(PAUSES, &stored[..stored.len() / 2]);
        } else {
            hide(session, PAUSES);
        }
        let why = format!("{witness} may store a stop for this cluster");
        for flags in [" --dry-run", "", " --force"] {
            let said = self.sync(flags, 3);
            assert!(
                said.contains(&why) && said.contains("grant read permission"),
                "{said}"
            );
        }
        let (_daemon, address) = fleet.serve(&["--poll", "1s"]);
        for command in [format!("status --cluster {target}"), "fleet".to_owned()] {
            for place in [format!(" --server http://{address}"), String::new()] {
                let command = format!("{command}{place}");
                wait(&command, || fleet.run(&command).stdout.contains(&why));
            }
        }
        assert_eq!(fleet.version(target), self.deployed);
        reveal(session, PAUSES);
        session.set(PAUSES, &stored);
        self.wait_for_the_stop();
    }
}

#[test]
fn previews_show_a_stored_stop_and_the_hold_for_unreadable_pauses() {
    let Missed {
        fleet, deployed, due, ..
    } = Missed::new(STAGES, "prod-2", "dev-1");
    let promote = format!("promote prod {due} --reason urgent --dry-run");
    let assert_shown = |text: &str| {
        for command in ["plan --cluster prod-2", "plan --fleet", &promote] {
            let output = fleet.run(command);
            let said = output.stdout + &output.stderr;
            assert!(said.contains(text), "{command}: {said}");
        }
    };

    assert_shown("fire");
    hide(&fleet.clusters["dev-1"].1, PAUSES);
    assert_shown("dev-1 may store a stop for this cluster");

    assert_eq!(fleet.version("prod-2"), deployed);
}

#[test]
fn a_denied_stop_in_an_earlier_stage_holds() {
    Missed::new(STAGES, "prod-2", "dev-1").check_held(false);
}

#[test]
fn a_damaged_stop_in_the_same_stage_holds() {
    Missed::new(STAGES, "prod-2", "prod-1").check_held(true);
}

#[test]
fn a_denied_stop_in_a_later_stage_holds() {
    Missed::new(STAGES, "dev-2", "prod-1").check_held(false);
}

#[test]
fn a_damaged_stop_holds_without_stages() {
    Missed::new("", "dev-2", "prod-1").check_held(true);
}

#[test]
fn a_stop_applies_from_a_later_stage_and_without_stages() {
    for stages in [STAGES, ""] {
        let missed = Missed::new(stages, "dev-2", "prod-1");
        if !stages.is_empty() {
            let wait = format!("fleet --commit {} --wait dev", missed.due);
            missed.fleet.run(&wait).expect(5);
        }
        let said = missed.sync(" --force", 5);
        assert!(said.contains("fire"), "{said}");
        missed.wait_for_the_stop();
    }
}

#[test]
fn a_stop_applies_although_the_other_records_of_its_cluster_are_denied() {
    for (path, has_daemon) in [
        ("/treekeeper/promotion", false),
        ("/treekeeper/promotion", true),
        ("/hosts", true),
    ] {
        let missed = Missed::new(STAGES, "prod-2", "prod-1");
        hide(&missed.fleet.clusters["prod-1"].1, path);
        let _daemon = has_daemon.then(|| missed.fleet.serve(&["--poll", "1s"]));
        if !has_daemon {
            missed.sync("", 5);
        }
        missed.wait_for_the_stop();
    }
}

#[test]
fn a_daemon_goes_on_once_the_damaged_pauses_are_deleted_and_a_rollback_never_waits() {
    for stages in [STAGES, ""] {
        let fleet = Fleet::new(&["dev-1", "prod-1"]);
        fleet.configure(stages);
        let [first, _] = [1, 2].map(|workers| {
            let commit = fleet.push(workers);
            fleet.run("sync --wait --cluster dev-1").expect(0);
            commit
        });
        let session = &fleet.clusters["prod-1"].1;
        session.create_if_absent("/treekeeper", b"");
        session.create(PAUSES, b"{");
        fleet.run("sync --cluster dev-1").expect(0);
        fleet.run("rollback 1 --cluster dev-1").expect(0);
        fleet.run("unpin --cluster dev-1").expect(0);
        let third = fleet.push(3);
        let (_daemon, address) = fleet.serve(&["--poll", "1s"]);
        let status = format!("status --cluster dev-1 --server http://{address}");
        wait("the reason", || {
            fleet.run(&status).stdout.contains("may store a stop")
        });
        assert_eq!(fleet.version("dev-1"), first);
        session.delete(PAUSES);
        wait("the sync", || fleet.version("dev-1") == third);
    }
}

/// Returns a hook that creates the file `began`, and runs until the file `end` exists.
fn slow_hook(fleet: &Fleet) -> String {
    let hook = format!(
        "cd {}; touch began; for i in $(seq 3000); do test -e end && break; sleep 0.1; done",
        fleet.treekeeper.home().display()
    );
    format!("[[after_sync]]\npaths = ['/app/**']\ntimeout = '5min'\nrun = ['sh', '-c', {hook:?}]\n")
}

#[test]
fn the_fleet_view_shows_what_a_running_sync_has_written() {
    let fleet = Fleet::new(&["dev-1"]);
    let stage = "[[stage]]\nname = 'dev'\n";
    fleet.configure(stage);
    let first = fleet.push(1);
    fleet.run("sync --wait --cluster dev-1").expect(0);
    fleet.run("stop --cluster dev-1").expect(0);
    fleet.configure(&(slow_hook(&fleet) + stage));
    let second = fleet.push(2);
    fleet.treekeeper.file("token", fleet.token("ada --role admin"));
    let (_daemon, address) = fleet.serve(&["--poll", "1s", "--tokens", "tokens"]);
    let remote = |command: &str| format!("{command} --server http://{address} --token-file token");
    wait("the stop", || fleet.run(&remote("fleet --exit-code")).status == 5);
    let sync = remote("sync --force --cluster dev-1");
    let _sync = Foreground::start(&fleet.treekeeper, &sync.split(' ').collect::<Vec<_>>());
    wait("the hook", || fleet.treekeeper.home().join("began").exists());
    wait("the written commit", || {
        let shown = fleet.run(&remote("fleet")).stdout;
        shown.contains(&second[..12]) && !shown.contains(&first[..12]) && !shown.contains("stopped")
    });
    let progress = fleet.run(&remote(&format!("fleet --commit {second}"))).stdout;
    assert!(progress.contains("deploying"), "{progress}");
    let status = remote("status --cluster dev-1");
    wait("the running sync", || {
        fleet.run(&status).stdout.contains("running an action")
    });
    fleet.treekeeper.file("end", "");
}

#[test]
fn a_daemon_finds_a_stop_in_a_cluster_that_is_busy() {
    let mut fleet = Fleet::new(&["a", "b"]);
    let (home, more) = (fleet.treekeeper.home().to_owned(), slow_hook(&fleet));
    fleet.configure("");
    fleet.push(1);
    for command in [
        "sync --cluster a",
        "sync --cluster b",
        "pause --sync --until 1h --cluster b",
    ] {
        fleet.run(command).expect(0);
    }
    fleet.configure(&more);
    fleet.push(2);
    let (_daemon, address) = fleet.serve(&["--poll", "1s"]);
    wait("the hook", || home.join("began").exists());
    fleet.clusters.get_mut("b").unwrap().0 = "127.0.0.1:1".to_owned();
    fleet.configure(&more);
    assert!(
        fleet
            .run("stop --all")
            .stderr
            .contains("stored in 1 other cluster")
    );
    wait("the stop", || fleet.version("b").is_null());
    let status = format!("status --cluster a --server http://{address}");
    wait("the running sync", || {
        fleet.run(&status).stdout.contains("deploying the newest")
    });
    fleet.treekeeper.file("end", "");
}

#[test]
fn a_stop_stays_lifted_if_only_a_busy_cluster_stores_the_resume() {
    let fleet = Fleet::new(&["busy", "stale", "target"]);
    fleet.configure("");
    fleet.push(1);
    fleet.run("sync --cluster busy").expect(0);
    for name in ["stale", "target"] {
        for command in ["sync", "pause --sync --until 1h"] {
            fleet.run(&format!("{command} --cluster {name}")).expect(0);
        }
    }
    fleet.configure(&slow_hook(&fleet));
    let due = fleet.push(2);
    let (_daemon, address) = fleet.serve(&["--poll", "1s"]);
    wait("the hook", || fleet.treekeeper.home().join("began").exists());
    fleet.run("stop --all").expect(0);
    let stale = &fleet.clusters["stale"].1;
    let stop = stale.get(PAUSES);
    stale.set(PAUSES, b"{");
    fleet.run("resume --all").expect(0);
    let status = format!("status --cluster target --server http://{address}");
    wait("the hold", || {
        fleet.run(&status).stdout.contains("may store a stop")
    });
    fleet.clusters["target"].1.delete(PAUSES);
    stale.set(PAUSES, &stop);
    wait("the sync", || fleet.version("target") == due);
    fleet.treekeeper.file("end", "");
}

#[test]
fn a_daemon_reads_the_stops_again_when_a_cluster_returns() {
    let mut missed = Missed::new("", "dev-2", "prod-1");
    let script = Script {
        counted: Counted::Frames,
        fates: [(0, Fate::BeforeAndDark)].into(),
        ..Script::default()
    };
    let connect = &mut missed.fleet.clusters.get_mut("dev-2").unwrap().0;
    let proxy = Proxy::start_with(connect, script);
    *connect = proxy.connect(connect);
    let fleet = &missed.fleet;
    fleet.configure("limits.connect_timeout = '3s'\n");
    let session = &fleet.clusters["prod-1"].1;
    let stored = session.get(PAUSES);
    session.set(PAUSES, br#"{"pauses": []}"#);
    let (_daemon, address) = fleet.serve(&["--poll", "1h"]);
    let shows = |cluster: &str, text: &str| {
        let output = fleet.run(&format!("status --cluster {cluster} --server http://{address}"));
        (output.stdout + &output.stderr).contains(text)
    };
    wait("the outage", || shows("dev-2", "cannot reach"));
    wait("the other cluster", || {
        fleet.version("prod-1") == missed.due && shows("prod-1", "state     ok")
    });
    // No event reports a write to a znode that the daemon may not read.
    let write_only = [Acl::anyone(Permissions::WRITE | Permissions::ADMIN)];
    other_client::wait(session.client().set_acl(PAUSES, &write_only, -1)).unwrap();
    session.set(PAUSES, &stored);
    reveal(session, PAUSES);
    proxy.light();
    missed.wait_for_the_stop();
}
