//! Where ACLs hide a host, the roster, the pauses or an owed reload, the health is unknown.

use std::collections::BTreeSet;

use insta::assert_snapshot;
use serde_json::{Value, json};
use treekeeper_testkit::waiting;
use treekeeper_zookeeper::{Acl, Permissions};

use super::unreadable::theirs;
use crate::command_line::stages::staged::{staged, wait_until_shown};
use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::other_client::{OtherClient, wait};
use crate::support::requests::{get, state};

const TREE: &[(&str, &str)] = &[("a.zk", "/a\n  n = 1\n")];
const HEALTH: &str = "[health]\nrun = ['true']\nevery = '1s'\nperiod = '1s'\n";
const NO_PAUSES: &[u8] = br#"{"pauses": []}"#;

pub(crate) fn hide(session: &OtherClient, path: &str) {
    let [owner] = theirs();
    let acl = [owner, Acl::anyone(Permissions::ADMIN)];
    wait(session.client().set_acl(path, &acl, -1)).unwrap();
}

pub(crate) fn reveal(session: &OtherClient, path: &str) {
    wait(session.client().set_acl(path, &Acl::open(), -1)).unwrap();
}

/// Registers a host that runs the current version.
fn register(session: &OtherClient, name: &str) {
    let data = json!({ "version": session.json("/hosts")["version"] });
    session.create(&format!("/hosts/{name}"), data.to_string().as_bytes());
}

/// Creates the roster with these hosts.
fn enroll(session: &OtherClient, names: &[&str]) {
    session.create("/treekeeper/roster", b"");
    for name in names {
        session.create(&format!("/treekeeper/roster/{name}"), b"{}");
    }
}

/// Checks that every command calls the health unknown and names the znode.
#[track_caller]
fn assert_unknown(fixture: &Fixture, path: &str) {
    let why = format!("no permission to read {path}");
    let printed = fixture
        .treekeeper
        .run(&["status", "--json", "--exit-code"])
        .expect(8)
        .stdout;
    crate::command_line::program::json::check("status", &printed, path);
    let status: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(
        status["health"],
        json!({ "status": "unknown", "reason": "no-verdict", "message": why })
    );
    assert_eq!(status["denied"], json!([path]));
    assert_eq!(status["sentence"], format!("The health is unknown: {why}."));
    let line = fixture.treekeeper.run(&["monitor", "--cluster"]).expect(1).stdout;
    assert!(line.contains(&why) && !line.contains("Unconverged"), "{line}");
    let fleet = fixture.treekeeper.run(&["fleet", "--exit-code"]).expect(8).stdout;
    assert!(
        fleet.contains(&why) && !fleet.contains("progressing") && !fleet.contains("unreachable"),
        "{fleet}"
    );
}

#[test]
fn unreadable_host_is_reported_as_unknown_alongside_readable_hosts() {
    let fixture = Fixture::synced(TREE);
    register(fixture.session(), "web-1");
    register(fixture.session(), "web-2");
    enroll(fixture.session(), &["web-1", "web-2", "web-3"]);
    hide(fixture.session(), "/hosts/web-2");
    assert_snapshot!(fixture.printed(&["hosts"]), @"
    1 of 3 hosts converged, 1 missing; no permission to read /hosts/web-2.
    host   role  version       state
    web-1  -     <first short>  converged
    web-2  -     -             unknown
    web-3  -     -             missing
    ");
    let printed = fixture.treekeeper.stdout(&["hosts", "--json"]);
    crate::command_line::program::json::check("hosts", &printed, "an unreadable host");
    let status = fixture.printed(&["status"]);
    let rows: Vec<&str> = status.lines().filter(|line| line.starts_with("host ")).collect();
    assert_snapshot!(rows.join("\n"), @"
    host      web-1  <first short>
    host      web-2  unknown
    host      web-3  missing
    ");
    assert_unknown(&fixture, "/hosts/web-2");
    let doctor = fixture.treekeeper.run(&["doctor"]).expect(1).stdout;
    assert!(doctor.contains("no permission to read /hosts/web-2"), "{doctor}");
    // Scripts that wait until no host is behind keep waiting.
    let status: Value = serde_json::from_str(&fixture.treekeeper.stdout(&["status", "--json"])).unwrap();
    assert_eq!(status["hosts"][1]["behind"], true);
    reveal(fixture.session(), "/hosts/web-2");
    fixture.treekeeper.run(&["status", "--exit-code"]).expect(0);
}

#[test]
fn a_host_whose_version_links_to_an_unreadable_znode_is_unknown() {
    let fixture = Fixture::synced(TREE);
    fixture.session().create("/private", br#"{"version": "x"}"#);
    for host in ["/hosts/web-1", "/hosts/web-2"] {
        fixture
            .session()
            .create(host, br#"{"version =>": "/private version"}"#);
    }
    hide(fixture.session(), "/private");
    assert_unknown(&fixture, "/private");
    assert_eq!(fixture.printed(&["hosts"]).matches("  unknown").count(), 2);

    fixture.session().create("/hosts/web-3", br#"{"version": "old"}"#);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let said = fixture.words(&fixture.treekeeper.run(&["sync"]).expect(4).stderr);
    for text in [
        "can't resync since host web-2 has not converged (unknown -> <first>)",
        "1 host has not converged",
        "it is unknown whether 2 hosts have converged: no permission to read /private",
        "grant read permission",
    ] {
        assert!(said.contains(text), "{said}");
    }
    assert!(
        !said.contains("no cluster version") && !said.contains("agents"),
        "{said}"
    );

    fixture.treekeeper.run(&["stop"]).expect(0);
    let hosts = fixture.printed(&["hosts"]);
    assert!(
        hosts.contains("on hold: 1 host waiting; no permission"),
        "{hosts}"
    );
    let resumed = fixture.both(&fixture.treekeeper.run(&["resume"]).expect(0));
    assert!(
        resumed.contains("Cannot determine which hosts must still deploy the cluster version"),
        "{resumed}"
    );
    fixture.treekeeper.run(&["sync", "--force"]).expect(0);
    let said = fixture.treekeeper.run(&["rollback", "1"]).expect(4).stderr;
    assert!(said.contains("or roll back anyway to"), "{said}");
}

#[test]
fn next_steps_list_an_unreadable_host_before_a_failed_deploy() {
    let fixture = Fixture::synced(TREE);
    register(fixture.session(), "web-1");
    let failed = br#"{"version": "old", "error": "the disk is full"}"#;
    fixture.session().create("/hosts/web-2", failed);
    hide(fixture.session(), "/hosts/web-1");
    let status = fixture.treekeeper.stdout(&["status"]);
    let first = status.lines().find(|line| line.starts_with("next")).unwrap();
    assert!(
        first.contains("cannot be read") && status.contains("no permission to read /hosts/web-1"),
        "{status}"
    );
}

#[test]
fn commit_state_is_unknown_in_a_stage_with_an_unreadable_roster() {
    let fixture = Fixture::builder().clusters(&["dev-1", "dev-2"]).build();
    fixture.configure_clusters(&format!("{HEALTH}[[stage]]\nname = 'dev'\n"));
    let commit = fixture.push(1);
    fixture.run("sync --cluster dev-1 --wait").expect(0);
    fixture.run("sync --cluster dev-2 --no-wait").expect(0);
    let session = &fixture.clusters["dev-2"].session;
    enroll(session, &[]);
    hide(session, "/treekeeper/roster");
    // A pause is a more serious blocker, but says nothing about the hosts.
    for command in ["status", "pause --sync --until 1h"] {
        fixture.run(&format!("{command} --cluster dev-2")).expect(0);
        let printed = fixture
            .run(&format!("fleet --commit {commit} --json"))
            .expect(0)
            .stdout;
        let stage = &serde_json::from_str::<Value>(&printed).unwrap()["stages"][0];
        let states = [stage, &stage["clusters"][0], &stage["clusters"][1]].map(|it| &it["state"]);
        assert_eq!(states, ["unknown", "passed", "unknown"], "{printed}");
    }
    let wait = format!("fleet --commit {commit} --wait dev --wait-timeout 1s");
    let said = fixture.run(&wait).expect(8).stderr;
    assert!(
        said.contains("no permission to read /treekeeper/roster"),
        "{said}"
    );
}

#[test]
fn commit_state_is_unknown_while_pauses_or_ledger_are_unreadable() {
    for path in ["/treekeeper/pauses", "/treekeeper/promotion"] {
        let fixture = staged(&["dev-1"], "period = '0s'", "[[stage]]\nname = 'dev'\n");
        let session = &fixture.clusters["dev-1"].session;
        fixture
            .run("pause --heal /app --until 1h --cluster dev-1")
            .expect(0);
        hide(session, path);
        let second = fixture.commit_value("second");
        wait_until_shown(&fixture, &format!("fleet --commit {second}"), "dev  unknown  ");
        wait_until_shown(&fixture, &format!("fleet --commit {second}"), path);
        reveal(session, path);
        fixture.wait_for_verdict("dev-1", &second, "passed");
    }
}

#[test]
fn unreadable_roster_or_failure_log_does_not_hide_other_status() {
    let fixture = Fixture::synced(TREE);
    register(fixture.session(), "web-1");
    enroll(fixture.session(), &["web-1", "web-2"]);
    fixture.session().create("/treekeeper/follow-up-failures", b"{}");
    for name in ["roster", "follow-up-failures"] {
        let path = format!("/treekeeper/{name}");
        hide(fixture.session(), &path);
        assert_unknown(&fixture, &path);
        for command in [&["history"][..], &["history", "show", "1"]] {
            let history = fixture.treekeeper.stdout(command);
            assert_eq!(
                history.contains("are not listed"),
                name == "follow-up-failures",
                "{history}"
            );
        }
        reveal(fixture.session(), &path);
    }
    // The host's own znode shows that it has converged.
    hide(fixture.session(), "/treekeeper/roster/web-1");
    let status = fixture
        .treekeeper
        .run(&["status", "--exit-code"])
        .expect(0)
        .stdout;
    assert!(
        status.contains("denied    no permission to read /treekeeper/roster/web-1"),
        "{status}"
    );
}

#[test]
fn no_commit_passes_while_the_roster_is_unreadable() {
    for health in ["", HEALTH] {
        let fixture = Fixture::synced(TREE);
        fixture.configure(health);
        enroll(fixture.session(), &[]);
        hide(fixture.session(), "/treekeeper/roster");
        fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
        let wait = ["sync", "--wait", "--wait-timeout", "2s"];
        let said = fixture.treekeeper.run(&wait).expect(8).stderr;
        assert!(
            said.contains("timed out after 2 s: no permission to read /treekeeper/roster"),
            "{said}"
        );
        let status = fixture.treekeeper.stdout(&["status"]);
        assert_eq!(
            status.contains("has not passed: no permission to read"),
            health == HEALTH,
            "{status}"
        );
        reveal(fixture.session(), "/treekeeper/roster");
        fixture.treekeeper.run(&["sync", "--wait"]).expect(0);
    }
}

#[test]
fn daemon_reports_an_unreadable_host_as_unknown_until_access_is_restored() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    waiting::wait("the first sync", || state(&address)["state"] == "ok");
    register(fixture.session(), "web-1");
    fixture.session().create("/treekeeper/pauses", b"damaged");
    waiting::wait("the doubt", || state(&address)["state"] == "unknown");
    fixture.session().set("/treekeeper/pauses", NO_PAUSES);
    for path in ["/treekeeper/pauses", "/hosts/web-1"] {
        hide(fixture.session(), path);
        let why = format!("no permission to read {path}");
        waiting::wait("the denial", || state(&address)["health"]["message"] == why[..]);
        assert_eq!(state(&address)["state"], "unknown");
    }
    crate::command_line::program::json::check(
        "status",
        &get(&address, "/api/v1/status").1,
        "an unreadable host",
    );
    let metrics = get(&address, "/metrics").1;
    for (state, count) in [("unknown", 1), ("behind", 0), ("converged", 0)] {
        let sample = format!("treekeeper_hosts{{state=\"{state}\"}} {count}\n");
        assert!(metrics.contains(&sample), "{metrics}");
    }
    assert!(!get(&address, "/history").1.contains(">converging<"));
    for page in ["/", "/hosts"] {
        let page = get(&address, page).1;
        assert!(
            page.contains(">unknown</span>") && !page.contains(">behind<"),
            "{page}"
        );
        assert!(page.contains("no permission to read"), "{page}");
    }
    for path in ["/treekeeper/pauses", "/hosts/web-1"] {
        reveal(fixture.session(), path);
    }
    waiting::wait("the recovery", || state(&address)["state"] == "ok");
}

#[test]
fn a_daemon_deploys_nothing_while_the_pauses_are_unreadable() {
    let fixture = Fixture::for_daemon();
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.session().create("/treekeeper/pauses", NO_PAUSES);
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY]);
    waiting::wait("the first poll", || state(&address)["state"] == "ok");
    let first = fixture.hosts_text();
    hide(fixture.session(), "/treekeeper/pauses");
    let second = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let is_held = |address: &str| state(address)["health"]["reason"] == "no-verdict";
    // The running daemon has had no event since the ACL changed.
    crate::command_line::stages::fleet_serve::hook(&address);
    waiting::wait("the running daemon to hold the commit", || is_held(&address));
    daemon.messages_until_ended("-TERM");
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    waiting::wait("a new daemon to hold the commit", || {
        is_held(&address) && state(&address)["sync"]["reason"] == "pending"
    });
    assert_eq!(fixture.hosts_text(), first);
    reveal(fixture.session(), "/treekeeper/pauses");
    fixture.wait_for_commit(&second);
}

#[test]
fn daemon_does_not_report_a_denied_read_as_an_outage() {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration(HEALTH)
        .build();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    waiting::wait("the verdict", || state(&address)["verdict"]["state"] == "passed");
    hide(fixture.session(), "/treekeeper/promotion");
    fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let mut readings = BTreeSet::new();
    waiting::wait("several polls", || {
        let status = state(&address);
        assert_ne!(status["health"]["reason"], "unreachable", "{status}");
        if status["health"]["reason"] == "no-verdict" {
            readings.insert(status["observed_at"].to_string());
        }
        readings.len() >= 3
    });
}
