//! `agent`: failures that pass, agents that are killed, and two of one name.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use serde_json::Value;
use treekeeper_process::system;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Client, ConnectError, End, Options, SessionKey};

use crate::support::commands::machine::{configured, home, host, machine, text};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::other_client;
use crate::support::treekeeper::Treekeeper;

/// Returns the session that has the host's node.
pub fn owner(fixture: &Fixture, name: &str) -> i64 {
    let node = fixture.session().try_get(&format!("/hosts/{name}"));
    node.map_or(0, |(_, stat)| stat.ephemeral_owner)
}

#[test]
fn failed_deploy_is_retried_up_to_the_configured_limit() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let script = "echo try >> HOME/tries; test $(wc -l < HOME/tries) = 3";
    let keys = format!("deploy = ['/bin/sh', '-c', '{script}']\nretry_pause = '1ms'\nretries = ");
    let web = configured(&fixture, "web-1", &format!("{keys}2"));
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(text(&web, "tries"), "try\n".repeat(3));
    let other = configured(&fixture, "web-2", &format!("{keys}1"));
    other.run(&["agent", "--once"]).expect(1);
    assert_eq!(text(&other, "tries"), "try\n".repeat(2));
    assert_eq!(fixture.session().json("/hosts")["version"], Value::Null);
}

#[test]
fn restarted_agent_resumes_its_session_and_the_interrupted_deploy() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let script = "test -e ../go && exit; echo $$ > process; sleep 20";
    let web = machine(&fixture, "web-1", script);
    let killed = Foreground::start(&web, &["agent"]);
    wait("the deploy", || !text(&web, "run/process").is_empty());
    let session = owner(&fixture, "web-1");
    killed.signal("-KILL");
    killed.finish();
    web.file("go", "");
    let mut agent = Foreground::start_with_messages(&web, &["agent"]);
    let version = fixture.session().json("/hosts")["version"].clone();
    wait("the version", || host(&fixture, "web-1")["version"] == version);
    assert_eq!(owner(&fixture, "web-1"), session);
    let id = system::pid(&text(&web, "run/process")).unwrap();
    assert!(system::Process::find(id).is_none(), "the old deploy still runs");
    let said = fixture.words(&agent.messages_until_ended("-TERM"));
    insta::assert_snapshot!(said, @"
    the previous agent was killed; resuming its session
    warning: the previous agent was killed; terminated its command
    deploying <first short> again, because the last attempt was interrupted
    deployed <first short>
    ");
}

/// Notes what begins and ends, and whether another deploy runs.
const WATCHED: &str = "exec 9> ../busy; flock -n 9 || echo $TREEKEEPER_VERSION >> ../overlaps; sleep 0.05; \
                       echo $TREEKEEPER_VERSION >> ../deployed";

#[test]
fn agent_killed_at_any_step_neither_loses_versions_nor_overlaps_deploys() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = machine(&fixture, "web-1", WATCHED);
    let deployed = |version: &Value| {
        let (deployed, version) = (text(&web, "deployed"), version.to_string());
        version == "null" || deployed.lines().any(|line| line == version)
    };
    for step in 0..15 {
        fixture
            .session()
            .set("/hosts", format!("{{\"version\":{step}}}").as_bytes());
        let agent = Foreground::start(&web, &["agent"]);
        // Nothing is waited for: it is killed a little later in its work each time.
        std::thread::sleep(Duration::from_millis(step * 10));
        agent.signal("-KILL");
        agent.finish();
        let reported = &host(&fixture, "web-1")["version"];
        assert!(deployed(reported), "{reported} was never deployed");
    }
    web.run(&["agent", "--once"]).expect(0);
    assert!(deployed(&14.into()));
    assert_eq!(text(&web, "run/host_version"), "14\n");
    assert_eq!(text(&web, "overlaps"), "");
}

/// Ends the agent's session at the servers, by its own key.
pub fn expire(fixture: &Fixture, web: &Treekeeper) {
    let kept: Value = serde_json::from_str(&text(web, "run/session")).unwrap();
    let digits = kept["key"]["password"].as_str().unwrap().as_bytes().chunks(2);
    let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
    let password: Vec<u8> = digits.map(byte).collect();
    let id = kept["key"]["id"].as_i64().unwrap();
    // A client that is dropped closes the session, unless the agent has connected again and taken it back: it is over
    // once the server says so.
    wait("the session to be closed", || {
        let password = password.clone();
        let options = Options {
            resume: Some(SessionKey { id, password }),
            ..Options::new(fixture.connect())
        };
        matches!(
            other_client::wait(Client::connect(options)),
            Err(ConnectError::Ended(End::Expired))
        )
    });
}

#[test]
fn deploy_result_is_reported_after_session_expiry() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.session().set("/hosts", br#"{"version":0}"#);
    let script = "echo $TREEKEEPER_VERSION >> ../begun; test $TREEKEEPER_VERSION = 0 && exit; until test -e ../go; do sleep 0.05; done; test $TREEKEEPER_VERSION != 2";
    let web = machine(&fixture, "web-1", script);
    let agent = Foreground::start(&web, &["agent"]);
    wait("the first version", || host(&fixture, "web-1")["version"] == 0);
    for version in [1, 2] {
        fixture
            .session()
            .set("/hosts", format!("{{\"version\":{version}}}").as_bytes());
        wait("the deploy", || {
            text(&web, "begun").ends_with(&format!("{version}\n"))
        });
        let session = owner(&fixture, "web-1");
        expire(&fixture, &web);
        wait("the next session", || {
            ![0, session].contains(&owner(&fixture, "web-1"))
        });
        assert_eq!(host(&fixture, "web-1")["state"], "deploying");
        web.file("go", "");
        wait("the report", || {
            host(&fixture, "web-1")["version"] == 1 && host(&fixture, "web-1")["state"] != "deploying"
        });
        std::fs::remove_file(web.home().join("go")).unwrap();
    }
    // The second one has failed: that is said on the next session, and stops all.
    wait("the stop", || {
        fixture.session().json("/hosts")["version"] == Value::Null
    });
    assert_eq!(host(&fixture, "web-1")["state"], "error");
    let begun = text(&web, "begun");
    assert_eq!(
        begun.lines().filter(|line| *line == "1" || *line == "2").count(),
        2,
        "{begun}"
    );
    drop(agent);
}

#[test]
fn duplicate_agent_waits_for_running_deploy_after_session_expiry() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let place = fixture.treekeeper.home().display().to_string();
    // It fails unless it is alone.
    let script =
        format!("mkdir {place}/busy && until test -e {place}/go; do sleep 0.05; done; rmdir {place}/busy");
    let keys = format!("session_timeout = '2s'\ndeploy = ['/bin/sh', '-c', '{script}']");
    let machines = [0, 1].map(|_| configured(&fixture, "web-1", &keys));
    let first = Foreground::start(&machines[0], &["agent"]);
    wait("the deploy", || fixture.treekeeper.home().join("busy").exists());
    first.signal("-STOP");
    wait("the end of the session", || owner(&fixture, "web-1") == 0);
    let second = Foreground::start(&machines[1], &["agent"]);
    wait("the other to wait", || {
        host(&fixture, "web-1")["state"] == "waiting"
    });
    first.signal("-CONT");
    fixture.treekeeper.file("go", "");
    let version = fixture.session().json("/hosts")["version"].clone();
    wait("the version", || host(&fixture, "web-1")["version"] == version);
    assert_eq!(
        fixture.session().json("/hosts")["version"],
        version,
        "nothing failed"
    );
    drop((first, second));
}

#[test]
fn rollback_after_partial_deploy_redeploys_the_old_version() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let old = fixture.session().json("/hosts")["version"].clone();
    let script = "echo $TREEKEEPER_VERSION > ../installed; test $TREEKEEPER_VERSION != new";
    let web = machine(&fixture, "web-1", script);
    web.run(&["agent", "--once"]).expect(0);
    fixture.session().set("/hosts", br#"{"version":"new"}"#);
    web.run(&["agent", "--once"]).expect(1);
    assert_eq!(text(&web, "installed"), "new\n");
    fixture
        .session()
        .set("/hosts", format!("{{\"version\":{old}}}").as_bytes());
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(text(&web, "installed").trim(), old.as_str().unwrap());
    std::fs::remove_file(web.home().join("installed")).unwrap();
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(text(&web, "installed"), "", "once is enough");
}

#[test]
fn unwritable_run_directory_fails_the_deploy() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = machine(&fixture, "web-1", "touch ../deployed");
    // Like a full disk: no file can take this place.
    std::fs::create_dir_all(web.home().join("run/host_version/full")).unwrap();
    let failed = web.run(&["agent", "--once"]).expect(1);
    assert!(
        failed.stderr.contains("could not be deployed: cannot write "),
        "{}",
        failed.stderr
    );
    assert!(text(&web, "run/status").ends_with(" error"));
    assert_eq!(fixture.session().json("/hosts")["version"], Value::Null);
}

#[test]
fn manually_registered_host_keeps_its_version() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let version = fixture.session().json("/hosts")["version"].clone();
    let node = serde_json::json!({"name": "by hand", "version": version});
    fixture
        .session()
        .create("/hosts/web-1", node.to_string().as_bytes());
    let web = machine(&fixture, "web-1", "touch deployed");
    let agent = Foreground::start(&web, &["agent"]);
    wait("the agent", || owner(&fixture, "web-1") != 0);
    wait("its version", || host(&fixture, "web-1")["version"] == version);
    agent.signal("-TERM");
    assert_eq!(agent.finish().0, 0);
    assert!(!web.home().join("run/deployed").exists());
}

#[test]
fn agent_recreates_its_deleted_znode_and_duplicate_agent_is_rejected() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = configured(&fixture, "web-1", "deploy = ['true']\nsession_timeout = '2s'");
    let first = Foreground::start(&web, &["agent"]);
    wait("the agent", || owner(&fixture, "web-1") != 0);
    let session = owner(&fixture, "web-1");
    let other = configured(&fixture, "web-1", "deploy = ['true']\nsession_timeout = '2s'");
    let refused = other.run(&["agent", "--once"]).expect(6);
    let last = refused.stderr.lines().next_back().unwrap_or_default();
    assert_eq!(last, "error: another agent is running and holds /hosts/web-1");
    assert_eq!(owner(&fixture, "web-1"), session);
    // Deleted by hand, it is there again with the next deploy at the latest.
    fixture.session().delete("/hosts/web-1");
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    wait("the node", || owner(&fixture, "web-1") == session);
    drop(first);
}

#[test]
fn hosts_sharing_a_lock_deploy_sequentially() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let place = fixture.treekeeper.home().display().to_string();
    let script = format!("mkdir {place}/busy && sleep 0.2 && rmdir {place}/busy");
    let keys = format!("lock = '/shop'\ndeploy = ['/bin/sh', '-c', '{script}']");
    let hosts = ["web-1", "web-2", "web-3"];
    let machines = hosts.map(|name| configured(&fixture, name, &keys));
    let running: Vec<_> = machines
        .iter()
        .map(|web| web.start(&["agent", "--once"]))
        .collect();
    for machine in running {
        machine.finish().expect(0);
    }
    assert_eq!(
        fixture.session().children("/agent-locks/,shop"),
        Vec::<String>::new()
    );
}

#[test]
fn deploy_lock_survives_session_expiry() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let place = fixture.treekeeper.home().display().to_string();
    let script =
        format!("mkdir {place}/busy && until test -e {place}/go; do sleep 0.05; done && rmdir {place}/busy");
    let keys = format!("lock = '/shop'\ndeploy = ['/bin/sh', '-c', '{script}']");
    let [one, two] = ["web-1", "web-2"].map(|name| configured(&fixture, name, &keys));
    let _first = Foreground::start(&one, &["agent"]);
    wait("the deploy", || fixture.treekeeper.home().join("busy").exists());
    let mut second = Foreground::start_with_messages(&two, &["agent"]);
    second.line_with("waiting in the deploy queue");
    expire(&fixture, &one);
    second.line_with("a host with the same lock may still be deploying: web-1");
    fixture.treekeeper.file("go", "");
    let version = fixture.session().json("/hosts")["version"].clone();
    wait("both", || {
        ["web-1", "web-2"]
            .iter()
            .all(|name| host(&fixture, name)["version"] == version)
    });
    wait("the release", || {
        fixture.session().children("/agent-locks/held,shop").is_empty()
    });
}

#[test]
fn killed_agent_reacquires_its_lock_without_waiting() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let keys =
        "lock = '/shop'\ndeploy = ['/bin/sh', '-c', 'test -e ../begun || { touch ../begun; sleep 60; }']";
    let web = configured(&fixture, "web-1", keys);
    let killed = Foreground::start(&web, &["agent"]);
    wait("the deploy", || web.home().join("begun").exists());
    killed.signal("-KILL");
    drop(killed);
    let said = web.run(&["agent", "--once"]).expect(0).stderr;
    assert!(
        said.contains("resuming its session") && !said.contains("waits"),
        "{said}"
    );
}

#[test]
fn agent_releases_only_its_own_slots() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = configured(&fixture, "web-1", "deploy = ['true']");
    fixture.session().create("/treekeeper/slots", b"{}");
    let of_twin = br#"{"host":"web-1","at":"elsewhere:/run","seconds":600}"#;
    fixture.session().create("/treekeeper/slots/0", of_twin);
    fixture
        .session()
        .create("/treekeeper/slots/1", br#"{"host":"web-1","seconds":600}"#);
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(fixture.session().children("/treekeeper/slots"), ["0"]);
    fixture.said(&["hosts", "remove", "web-1"]);
    assert!(fixture.session().children("/treekeeper/slots").is_empty());
}

#[test]
fn offline_canary_still_deploys_first() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let [canary, other] = ["canary", "other"].map(|name| configured(&fixture, name, "deploy = ['true']"));
    for machine in [&canary, &other] {
        machine.run(&["agent", "--once"]).expect(0);
    }
    fixture.configure("[hosts]\ncanary = ['canary']\n");
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    Foreground::start_with_messages(&other, &["agent"])
        .line_with("the canary canary must deploy this version first");
}

#[test]
fn deploying_host_does_not_count_as_converged() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let version = fixture.session().json("/hosts")["version"].clone();
    let node = serde_json::json!({"version": version, "state": "deploying"});
    fixture
        .session()
        .create("/hosts/web-1", node.to_string().as_bytes());
    fixture.treekeeper.run(&["status", "--exit-code"]).expect(4);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(4);
}

#[test]
fn role_lock_serializes_deploys_and_stays_held_after_a_failure() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.session().create("/role-locks", b"");
    fixture.session().create("/role-locks/web", b"");
    machine(&fixture, "web-1", "true")
        .run(&["agent", "--once"])
        .expect(0);
    assert_eq!(
        fixture.session().children("/role-locks/web"),
        Vec::<String>::new()
    );
    let failing = machine(&fixture, "web-2", "test -e ../go");
    failing.run(&["agent", "--once"]).expect(1);
    assert_eq!(fixture.session().children("/role-locks/web"), ["lr-0000000001"]);
    let data = fixture.session().json("/role-locks/web/lr-0000000001");
    assert_eq!(data["requestor"], "web-2");
    fixture.said(&["resume"]);
    let last = machine(&fixture, "web-3", "true");
    let waiting = last.start(&["agent", "--once"]);
    wait("its turn", || {
        fixture.session().children("/role-locks/web").len() == 2
    });
    assert!(waiting.is_running());
    failing.file("go", "");
    failing.run(&["agent", "--once"]).expect(0);
    waiting.finish().expect(0);
    assert_eq!(
        fixture.session().children("/role-locks/web"),
        Vec::<String>::new()
    );
}

#[test]
fn metrics_endpoint_reports_the_deploy_count() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = configured(&fixture, "web-1", "deploy = ['true']\nmetrics = '127.0.0.1:0'");
    let mut agent = Foreground::start_with_messages(&web, &["agent"]);
    let line = agent.line_with("serving metrics at");
    let address = line
        .split("http://")
        .nth(1)
        .unwrap()
        .trim_end_matches("/metrics")
        .to_owned();
    agent.line_with("deployed");
    let get = |path: &str| {
        let mut stream = TcpStream::connect(&address).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    let metrics = get("/metrics");
    assert!(
        metrics.contains("\ntreekeeper_agent_deploys_total{outcome=\"done\"} 1\n"),
        "{metrics}"
    );
    assert!(get("/").starts_with("HTTP/1.1 404"));
}

#[test]
fn agent_reports_its_status_to_systemd() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = machine(&fixture, "web-1", "true");
    let socket = web.home().join("notify");
    let heard = UnixDatagram::bind(&socket).unwrap();
    let web = web.with_environment("NOTIFY_SOCKET", &socket.display().to_string());
    web.run(&["agent", "--once"]).expect(0);
    heard.set_nonblocking(true).unwrap();
    let mut words = String::new();
    let mut message = [0; 200];
    while let Ok(length) = heard.recv(&mut message) {
        words = words + String::from_utf8_lossy(&message[..length]).trim_end() + "\n";
    }
    insta::assert_snapshot!(fixture.words(&words), @"
    READY=1
    STATUS=deploying <first short>
    STATUS=runs <first short>
    STOPPING=1
    ");
}

#[test]
fn monitor_needs_no_deploy_command_and_reads_zkdeployment_config() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let bare = configured(&fixture, "web-1", "");
    assert_eq!(bare.run(&["monitor"]).expect(2).stdout, "Host not registered\n");
    let web = configured(&fixture, "other", "deploy = ['true']");
    let place = home(&web);
    let after = "echo after >> after";
    let ini = format!("[zkdeployment]\nhost-id: web-7\nrun-directory: {place}/old\nafter: {after}\n");
    let ini = web.file("agent.cfg", ini).display().to_string();
    let agent = Foreground::start(&web, &["agent", "--zkdeployment", &ini]);
    let version = fixture.session().json("/hosts")["version"].clone();
    wait("the deploy", || host(&fixture, "web-7")["version"] == version);
    let said = web.run(&["monitor", "--zkdeployment", &ini]).expect(0).stdout;
    assert_eq!(said.trim(), version.as_str().unwrap());
    assert_eq!(text(&web, "old/after"), "after\n");
    drop(agent);
}
