//! A cluster that was down during a stop of several clusters gets no commit, wherever the stop is stored.

use serde_json::Value;
use treekeeper_testkit::proxy::{Counted, Fate, Proxy, Script};
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::command_line::incidents::unreadable_hosts::{hide, reveal};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::other_client;

const PAUSES: &str = "/treekeeper/pauses";
const CLUSTERS: [&str; 4] = ["dev-1", "dev-2", "prod-1", "prod-2"];
const STAGES: &str = "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n";

/// A fleet in which one cluster alone stores a stop for `target`, whose next commit is due.
struct Missed {
    fixture: Fixture,
    target: &'static str,
    witness: &'static str,
    deployed: String,
    due: String,
}

impl Missed {
    fn new(stages: &str, target: &'static str, witness: &'static str) -> Missed {
        let mut fixture = Fixture::builder().clusters(&CLUSTERS).build();
        fixture.configure_clusters(stages);
        let deploy = |workers, clusters: &[&str]| {
            let commit = fixture.push(workers);
            for name in clusters {
                fixture.run(&format!("sync --wait --cluster {name}")).expect(0);
            }
            commit
        };
        let earlier = if target.starts_with("prod") { 2 } else { 0 };
        let (deployed, due) = (deploy(1, &CLUSTERS), deploy(2, &CLUSTERS[..earlier]));
        let addresses: Vec<String> = fixture
            .clusters
            .values()
            .map(|cluster| cluster.connect.clone())
            .collect();
        for (name, cluster) in fixture.clusters.iter_mut().filter(|it| it.0 != witness) {
            cluster.connect = format!("127.0.0.1:1/{name}");
        }
        fixture.configure_clusters(stages);
        let report: Value =
            serde_json::from_str(&fixture.run("stop --all --reason fire --json").stdout).unwrap();
        assert_eq!(report["stored_in"], 1, "{report}");
        for (cluster, address) in fixture.clusters.values_mut().zip(addresses) {
            cluster.connect = address;
        }
        fixture.configure_clusters(stages);
        fixture.run(&format!("resume --cluster {witness}")).expect(0);
        Missed {
            fixture,
            target,
            witness,
            deployed,
            due,
        }
    }

    fn sync(&self, flags: &str, status: i32) -> String {
        let output = self
            .fixture
            .run(&format!("sync --cluster {}{flags}", self.target));
        let output = output.expect(status);
        output.stdout + &output.stderr
    }

    fn wait_for_the_stop(&self) {
        wait("the stop", || self.fixture.version_of(self.target).is_null());
        assert_eq!(self.fixture.json(self.target, "/app")["workers"], 1);
    }

    /// Checks that neither a command nor a daemon deploys until the stop is readable again, and is then applied.
    fn check_held(&self, is_damaged: bool) {
        let Missed {
            fixture,
            target,
            witness,
            ..
        } = self;
        let session = &fixture.clusters[*witness].session;
        let (stored, _) = session.try_get(PAUSES).unwrap();
        if is_damaged {
            session.set(PAUSES, &stored[..stored.len() / 2]);
        } else {
            hide(session, PAUSES);
        }
        let why = format!("{witness} stores a stop for this cluster");
        for flags in [" --dry-run", "", " --force"] {
            let said = self.sync(flags, 3);
            assert!(
                said.contains(&why) && said.contains("grant read permission"),
                "{said}"
            );
        }
        let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
        for command in [format!("status --cluster {target}"), "fleet".to_owned()] {
            for place in [format!(" --server http://{address}"), String::new()] {
                let command = format!("{command}{place}");
                wait(&command, || fixture.run(&command).stdout.contains(&why));
            }
        }
        assert_eq!(fixture.version_of(target), self.deployed);
        reveal(session, PAUSES);
        session.set(PAUSES, &stored);
        self.wait_for_the_stop();
    }
}

#[test]
fn previews_show_a_stored_stop_and_the_hold_for_unreadable_pauses() {
    let Missed {
        fixture,
        deployed,
        due,
        ..
    } = Missed::new(STAGES, "prod-2", "dev-1");
    let promote = format!("promote prod {due} --reason urgent --dry-run");
    let assert_shown = |text: &str| {
        for command in ["plan --cluster prod-2", "plan --fleet", &promote] {
            let output = fixture.run(command);
            let said = output.stdout + &output.stderr;
            assert!(said.contains(text), "{command}: {said}");
        }
    };

    assert_shown("fire");
    hide(&fixture.clusters["dev-1"].session, PAUSES);
    assert_shown("dev-1 stores a stop for this cluster");

    assert_eq!(fixture.version_of("prod-2"), deployed);
}

#[test]
fn unreadable_stop_in_an_earlier_stage_blocks_the_sync() {
    Missed::new(STAGES, "prod-2", "dev-1").check_held(false);
}

#[test]
fn corrupt_stop_in_the_same_stage_blocks_the_sync() {
    Missed::new(STAGES, "prod-2", "prod-1").check_held(true);
}

#[test]
fn unreadable_stop_in_a_later_stage_blocks_the_sync() {
    Missed::new(STAGES, "dev-2", "prod-1").check_held(false);
}

#[test]
fn corrupt_stop_blocks_the_sync_without_stages() {
    Missed::new("", "dev-2", "prod-1").check_held(true);
}

#[test]
fn stored_stop_applies_from_a_later_stage_and_without_stages() {
    for stages in [STAGES, ""] {
        let missed = Missed::new(stages, "dev-2", "prod-1");
        if !stages.is_empty() {
            let wait = format!("fleet --commit {} --wait dev", missed.due);
            missed.fixture.run(&wait).expect(5);
        }
        let said = missed.sync(" --force", 5);
        assert!(said.contains("fire"), "{said}");
        missed.wait_for_the_stop();
    }
}

#[test]
fn stored_stop_applies_when_other_records_are_unreadable() {
    for (path, has_daemon) in [
        ("/treekeeper/promotion", false),
        ("/treekeeper/promotion", true),
        ("/hosts", true),
    ] {
        let missed = Missed::new(STAGES, "prod-2", "prod-1");
        hide(&missed.fixture.clusters["prod-1"].session, path);
        let _daemon = has_daemon.then(|| missed.fixture.serve(&["--poll", "400ms"]));
        if !has_daemon {
            missed.sync("", 5);
        }
        missed.wait_for_the_stop();
    }
}

#[test]
fn corrupt_pauses_block_daemon_syncs_until_deleted_but_not_rollbacks() {
    for stages in [STAGES, ""] {
        let fixture = Fixture::builder().clusters(&["dev-1", "prod-1"]).build();
        fixture.configure_clusters(stages);
        let [first, _] = [1, 2].map(|workers| {
            let commit = fixture.push(workers);
            fixture.run("sync --wait --cluster dev-1").expect(0);
            commit
        });
        let session = &fixture.clusters["prod-1"].session;
        session.create_if_absent("/treekeeper", b"");
        session.create(PAUSES, b"{");
        fixture.run("sync --cluster dev-1").expect(0);
        fixture.run("rollback 1 --cluster dev-1").expect(0);
        fixture.run("unpin --cluster dev-1").expect(0);
        let third = fixture.push(3);
        let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
        let status = format!("status --cluster dev-1 --server http://{address}");
        wait("the reason", || {
            fixture.run(&status).stdout.contains("stores a stop")
        });
        assert_eq!(fixture.version_of("dev-1"), first);
        session.delete(PAUSES);
        wait("the sync", || fixture.version_of("dev-1") == third);
    }
}

/// Returns a hook that creates the file `began`, and runs until the file `end` exists.
fn slow_hook(fixture: &Fixture) -> String {
    let hook = format!(
        "cd {}; touch began; for i in $(seq 3000); do test -e end && break; sleep 0.1; done",
        fixture.treekeeper.home().display()
    );
    format!("[[after_sync]]\npaths = ['/app/**']\ntimeout = '5min'\nrun = ['sh', '-c', {hook:?}]\n")
}

#[test]
fn fleet_view_shows_the_progress_of_a_running_sync() {
    let fixture = Fixture::builder().clusters(&["dev-1"]).build();
    let stage = "[[stage]]\nname = 'dev'\n";
    fixture.configure_clusters(stage);
    let first = fixture.push(1);
    fixture.run("sync --wait --cluster dev-1").expect(0);
    fixture.run("stop --cluster dev-1").expect(0);
    fixture.configure_clusters(&(slow_hook(&fixture) + stage));
    let second = fixture.push(2);
    fixture
        .treekeeper
        .file("token", fixture.token("ada --role admin"));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--tokens", "tokens"]);
    let remote = |command: &str| format!("{command} --server http://{address} --token-file token");
    wait("the stop", || {
        fixture.run(&remote("fleet --exit-code")).status == 5
    });
    let sync = remote("sync --force --cluster dev-1");
    let _sync = Foreground::start(&fixture.treekeeper, &sync.split(' ').collect::<Vec<_>>());
    wait("the hook", || fixture.treekeeper.home().join("began").exists());
    wait("the written commit", || {
        let shown = fixture.run(&remote("fleet")).stdout;
        shown.contains(&second[..12]) && !shown.contains(&first[..12]) && !shown.contains("stopped")
    });
    let progress = fixture.run(&remote(&format!("fleet --commit {second}"))).stdout;
    assert!(progress.contains("deploying"), "{progress}");
    let status = remote("status --cluster dev-1");
    wait("the running sync", || {
        fixture.run(&status).stdout.contains("running an action")
    });
    fixture.treekeeper.file("end", "");
}

#[test]
fn daemon_finds_a_stop_stored_in_a_busy_cluster() {
    let mut fixture = Fixture::builder().clusters(&["a", "b"]).build();
    let (home, more) = (fixture.treekeeper.home().to_owned(), slow_hook(&fixture));
    fixture.configure_clusters("");
    fixture.push(1);
    for command in [
        "sync --cluster a",
        "sync --cluster b",
        "pause --sync --until 1h --cluster b",
    ] {
        fixture.run(command).expect(0);
    }
    fixture.configure_clusters(&more);
    fixture.push(2);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the hook", || home.join("began").exists());
    fixture.clusters.get_mut("b").unwrap().connect = "127.0.0.1:1".to_owned();
    fixture.configure_clusters(&more);
    assert!(
        fixture
            .run("stop --all")
            .stderr
            .contains("stored in 1 other cluster")
    );
    wait("the stop", || fixture.version_of("b").is_null());
    let status = format!("status --cluster a --server http://{address}");
    wait("the running sync", || {
        fixture.run(&status).stdout.contains("deploying the newest")
    });
    fixture.treekeeper.file("end", "");
}

#[test]
fn stop_remains_lifted_when_only_a_busy_cluster_stores_the_resume() {
    let fixture = Fixture::builder().clusters(&["busy", "stale", "target"]).build();
    fixture.configure_clusters("");
    fixture.push(1);
    fixture.run("sync --cluster busy").expect(0);
    for name in ["stale", "target"] {
        for command in ["sync", "pause --sync --until 1h"] {
            fixture.run(&format!("{command} --cluster {name}")).expect(0);
        }
    }
    fixture.configure_clusters(&slow_hook(&fixture));
    let due = fixture.push(2);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the hook", || fixture.treekeeper.home().join("began").exists());
    fixture.run("stop --all").expect(0);
    let stale = &fixture.clusters["stale"].session;
    let stop = stale.get(PAUSES);
    stale.set(PAUSES, b"{");
    fixture.run("resume --all").expect(0);
    let status = format!("status --cluster target --server http://{address}");
    wait("the hold", || {
        fixture.run(&status).stdout.contains("stores a stop")
    });
    fixture.clusters["target"].session.delete(PAUSES);
    stale.set(PAUSES, &stop);
    wait("the sync", || fixture.version_of("target") == due);
    fixture.treekeeper.file("end", "");
}

#[test]
fn daemon_rereads_stored_stops_when_a_cluster_reconnects() {
    let mut missed = Missed::new("", "dev-2", "prod-1");
    let script = Script {
        counted: Counted::Frames,
        fates: [(0, Fate::BeforeAndDark)].into(),
        ..Script::default()
    };
    let connect = &mut missed.fixture.clusters.get_mut("dev-2").unwrap().connect;
    let proxy = Proxy::start_with(connect, script);
    *connect = proxy.connect(connect);
    let fixture = &missed.fixture;
    fixture.configure_clusters("limits.connect_timeout = '3s'\n");
    let session = &fixture.clusters["prod-1"].session;
    let stored = session.get(PAUSES);
    session.set(PAUSES, br#"{"pauses": []}"#);
    let (_daemon, address) = fixture.serve(&["--poll", "1h"]);
    let shows = |cluster: &str, text: &str| {
        let output = fixture.run(&format!("status --cluster {cluster} --server http://{address}"));
        (output.stdout + &output.stderr).contains(text)
    };
    wait("the outage", || shows("dev-2", "cannot reach"));
    wait("the other cluster", || {
        fixture.version_of("prod-1") == missed.due && shows("prod-1", "state     ok")
    });
    // No event reports a write to a znode that the daemon may not read.
    let write_only = [Acl::anyone(Permissions::WRITE | Permissions::ADMIN)];
    other_client::wait(session.client().set_acl(PAUSES, &write_only, -1)).unwrap();
    session.set(PAUSES, &stored);
    reveal(session, PAUSES);
    proxy.light();
    missed.wait_for_the_stop();
}

#[test]
fn stored_stop_is_applied_while_git_is_unreachable() {
    let missed = Missed::new(STAGES, "dev-1", "prod-1");
    let repository = &missed.fixture.repository;
    std::fs::rename(repository.path(), repository.place("away")).unwrap();

    assert!(missed.sync(" --dry-run", 5).contains("fire"));
    assert_eq!(missed.fixture.version_of("dev-1"), missed.deployed);
    missed.sync(" --force", 5);
    assert!(missed.fixture.version_of("dev-1").is_null());
}

#[test]
fn stop_that_a_cluster_has_taken_is_not_due_in_its_next_outage() {
    let mut missed = Missed::new(STAGES, "prod-2", "dev-1");
    let fleet_in_an_outage = |fixture: &mut Fixture| {
        let cluster = fixture.clusters.get_mut("prod-2").unwrap();
        let address = std::mem::replace(&mut cluster.connect, "127.0.0.1:1".to_owned());
        fixture.configure_clusters(&format!("limits.connect_timeout = '1s'\n{STAGES}"));
        let shown = fixture.run("fleet").stdout;
        fixture.clusters.get_mut("prod-2").unwrap().connect = address;
        fixture.configure_clusters(STAGES);
        shown
    };
    let shown = fleet_in_an_outage(&mut missed.fixture);
    assert!(shown.contains("; a stop is stored"), "{shown}");

    missed.fixture.run("stop --all --reason flood").expect(0);
    missed.fixture.run("resume --cluster prod-2").expect(0);
    let shown = fleet_in_an_outage(&mut missed.fixture);
    assert!(
        shown.contains("unreachable") && !shown.contains("; a stop is stored"),
        "{shown}"
    );
}

#[test]
fn stop_that_arrives_late_is_in_the_audit_log() {
    let missed = Missed::new(STAGES, "prod-2", "dev-1");
    missed.sync("", 5);

    let log = missed.fixture.run("audit --cluster prod-2").expect(0).stdout;
    assert!(
        log.lines()
            .any(|line| line.contains("stop") && line.contains("fire")),
        "{log}"
    );
}

#[test]
fn unreachable_cluster_waits_for_no_approval() {
    let stages = "limits.connect_timeout = '1s'\n[[stage]]\nname = 'prod'\napprove = true\n";
    let mut fixture = Fixture::builder().clusters(&["prod-1", "prod-2"]).build();
    fixture.configure_clusters(stages);
    let commit = fixture.push(1);
    fixture.run(&format!("approve prod {commit}")).expect(0);
    for name in ["prod-1", "prod-2"] {
        fixture.run(&format!("sync --wait --cluster {name}")).expect(0);
    }

    fixture.clusters.get_mut("prod-2").unwrap().connect = "127.0.0.1:1".to_owned();
    fixture.configure_clusters(stages);
    for command in ["fleet".to_owned(), format!("fleet --commit {commit}")] {
        let shown = fixture.run(&command).stdout;
        assert!(
            shown.contains("unreachable") && !shown.contains("approv"),
            "{shown}"
        );
    }
}
