//! The status of `serve` stays true while git or a hook hangs, and its blockers come and go with their causes.

use std::collections::BTreeSet;

use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::other_client;
use crate::support::requests::{get, state};

#[test]
fn status_reports_stops_and_drift_while_git_hangs() {
    let mut fixture = Fixture::for_daemon();
    let (hang, hangs) = (
        fixture.repository.place("hang"),
        fixture.repository.place("hangs"),
    );
    let script = format!(
        "case \"$*\" in *ls-remote*|*fetch*) for _ in $(seq 1200); do [ -e {hang:?} ] || break; touch {hangs:?}; sleep 0.1; done;; esac"
    );
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("PATH", &fixture.repository.path_with_git(&script));
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms", "--rescan", RARELY]);
    wait("the first look", || state(&address)["state"] == "ok");
    let observed = state(&address)["observed"].clone();
    assert!(
        ["cluster", "drift", "git"]
            .iter()
            .all(|fact| observed[fact].is_string()),
        "{observed}"
    );
    std::fs::write(&hang, "").expect("a file");
    wait("git to hang", || hangs.exists());
    let looks = || {
        get(&address, "/metrics")
            .1
            .lines()
            .filter(|line| line.starts_with("treekeeper_reconcile_total"))
            .map(str::to_owned)
            .collect::<BTreeSet<_>>()
    };
    let before = looks();

    fixture.session().set("/app", br#"{"n":7}"#);
    wait("the drift", || state(&address)["state"] == "drifted");
    fixture.treekeeper.run(&["stop", "--reason", "fire"]).expect(0);
    wait("the stop", || {
        get(&address, "/metrics").1.contains("\ntreekeeper_stopped 1\n")
    });
    assert!(get(&address, "/").1.contains("fire"));
    fixture.treekeeper.run(&["resume"]).expect(0);
    wait("the resume", || state(&address)["state"] == "drifted");
    assert_eq!(looks(), before, "the same look has hung all the time");

    std::fs::remove_file(&hang).expect("it is there");
    let line = daemon.line_with_time("the tree has drifted");
    assert!(
        line.split(' ')
            .next()
            .is_some_and(|time| time.parse::<jiff::Timestamp>().is_ok()),
        "{line}"
    );
}

#[test]
fn unreadable_commit_is_blocked_with_a_single_notification() {
    let log = std::cell::OnceCell::new();
    let fixture = Fixture::builder().files(APP_FILES).webhook(SECRET).configuration_with(|treekeeper| {
        let log = log.get_or_init(|| treekeeper.file("notified", ""));
        format!(
            "[[notify]]\nevents = ['refused']\ncommand = ['sh', '-c', 'echo refused >> \"$0\"', {log:?}]\n"
        )
    }).build();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the first look", || state(&address)["state"] == "ok");
    let bad = fixture
        .repository
        .commit(&[("app.zk", "/app\n"), ("treekeeper.toml", "nonsense = 1\n")]);
    wait("the blocker", || state(&address)["state"] == "blocked");
    assert_eq!(state(&address)["target"], bad);
    wait("more looks", || {
        get(&address, "/metrics")
            .1
            .contains("treekeeper_reconcile_total{outcome=\"blocked\"} 3")
    });
    assert_eq!(
        std::fs::read_to_string(log.get().expect("a file")).expect("a file"),
        "refused\n"
    );
    fixture.wait_for_commit(&fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]));
    wait("the end of the blocker", || {
        state(&address)["blockers"][0].is_null()
    });
}

#[test]
fn manual_daemon_clears_blockers_once_they_are_resolved() {
    let fixture = Fixture::for_daemon();
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
        .session()
        .create("/hosts/web-1", br#"{"version":"older"}"#);
    fixture.treekeeper.run(&["stop"]).expect(0);
    fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--sync", "manual"]);
    let codes = || state(&address)["codes"].to_string();
    wait("the stop", || codes().contains("TK1001"));
    fixture.treekeeper.run(&["resume"]).expect(0);
    wait("the host alone", || codes() == r#"["TK1002"]"#);
    fixture.session().delete("/hosts/web-1");
    wait("no blocker", || codes() == "[]");
}

#[test]
fn unwritable_znode_does_not_block_healing_of_other_znodes() {
    let fixture = Fixture::for_daemon();
    fixture.repository.commit(&[("app.zk", "/app\n  /a\n  /b\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.session().set("/app/a", b"edited");
    fixture.session().set("/app/b", b"edited");
    let read_only = [Acl {
        permissions: Permissions::READ,
        ..Acl::open().remove(0)
    }];
    other_client::wait(fixture.session().client().set_acl("/app/a", &read_only, -1)).expect("the ACL is set");
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--drift", "heal"]);
    wait("the other heal", || fixture.session().get("/app/b") != b"edited");
    wait("the reason", || {
        state(&address)["problems"]
            .to_string()
            .contains("denies setting /app/a")
    });
}

#[test]
fn drift_is_detected_in_a_root_defined_only_by_an_overlay() {
    let fixture = Fixture::for_daemon();
    fixture
        .repository
        .commit(&[("app.zk", "/app\n"), ("site.zkx", "/site\n  n = 1\n")]);
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.session().set("/site", br#"{"n":7}"#);
    wait("the drift", || state(&address)["state"] == "drifted");
}

#[test]
fn plan_and_drift_remain_available_while_a_fetch_hangs() {
    let mut fixture = Fixture::for_daemon();
    let (hang, hangs) = (
        fixture.repository.place("hang"),
        fixture.repository.place("hangs"),
    );
    let script = format!(
        "case \"$*\" in *' fetch '*) for _ in $(seq 1200); do [ -e {hang:?} ] || break; touch {hangs:?}; sleep 0.1; done;; esac"
    );
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("PATH", &fixture.repository.path_with_git(&script));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--rescan", RARELY]);
    wait("the first look", || state(&address)["state"] == "ok");
    std::fs::write(&hang, "").expect("a file");
    fixture.repository.commit(&[("new.zk", "/new\n")]);
    wait("the fetch to hang", || hangs.exists());
    let server = format!("http://{address}");
    for command in [&["diff"][..], &["history", "show", "1"], &["status"]] {
        fixture.treekeeper.run(command).expect(0);
        fixture
            .treekeeper
            .run(&[command, &["--server", &server]].concat())
            .expect(0);
    }
    let plan = fixture.treekeeper.run(&["plan", "--server", &server]).expect(0);
    assert!(
        plan.stderr.contains("the branch may have commits newer than"),
        "{}",
        plan.stderr
    );
    assert!(hang.exists());
    std::fs::remove_file(&hang).expect("it is there");
}

/// Reads a status as a script would, wherever it comes from.
fn read_by_script(fixture: &Fixture, options: &str) -> String {
    let output = fixture.run(format!("status --json --exit-code {options}").trim_end());
    crate::command_line::program::json::check("status", &output.stdout, options);
    let status: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
    format!(
        "exit {}, schema {}, {}: {}, sync {}, health {}, {} changed, hold {}, orphans {}",
        output.status,
        status["schema"],
        status["outcome"],
        status["state"],
        status["sync"]["status"],
        status["health"]["status"],
        status["drift"]["changed"],
        status["holds"][0]["kind"],
        status["orphans"],
    )
    .replace('"', "")
}

#[test]
fn one_script_reads_the_status_with_and_without_a_daemon() {
    let mut fixture = Fixture::for_daemon();
    fixture.start_daemon(&["--poll", "400ms"]);
    let server = format!("--server http://{}", fixture.address());
    let expect = |expected: &str| {
        wait(expected, || read_by_script(&fixture, &server) == expected);
        assert_eq!(read_by_script(&fixture, ""), expected);
    };

    expect("exit 0, schema 3, ok: ok, sync synced, health healthy, 0 changed, hold null, orphans []");
    fixture.session().set("/app", b"{\"n\":99}");
    expect(
        "exit 2, schema 3, ok: drifted, sync out-of-sync, health healthy, 1 changed, hold null, orphans []",
    );
    fixture.run("stop").expect(0);
    wait("the stop", || state(fixture.address())["state"] == "stopped");
    for options in ["", &server] {
        let read = read_by_script(&fixture, options);
        assert!(
            read.starts_with("exit 5, schema 3, ok: stopped") && read.contains("hold stop"),
            "{read}"
        );
    }

    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("TREEKEEPER_LIMITS_CONNECT_TIMEOUT", "300ms");
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let unreachable = read_by_script(&fixture, &format!("--zookeeper {closed}"));
    assert!(
        unreachable.starts_with("exit 8, schema 3, failed: unreachable"),
        "{unreachable}"
    );
}
