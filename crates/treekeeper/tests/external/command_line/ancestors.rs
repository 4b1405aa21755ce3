//! `agent`, `monitor` and `sync` in one cluster with the original's, which a script plays with kazoo.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::{configured, home, host, text};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::locks::{KazooHolder, Style, python};
use crate::support::treekeeper::Treekeeper;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/ancestor.py");

fn command(fixture: &Fixture, what: &str, argument: &str) -> Command {
    let mut command = Command::new(python());
    command.args([SCRIPT, what, fixture.connect(), argument]);
    command
}

/// An original agent or locker; it ends when this is dropped.
struct Original(Child);

impl Original {
    /// Starts it, and waits until it says that it runs.
    fn start(fixture: &Fixture, what: &str, argument: &str) -> Original {
        let mut command = command(fixture, what, argument);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        assert!(!line.is_empty(), "{what} ended: see above");
        Original(child)
    }
}

impl Drop for Original {
    fn drop(&mut self) {
        // It ends with its input.
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

/// Returns what the original's monitor or syncer says, and its exit code.
fn said(fixture: &Fixture, what: &str, argument: &str) -> (String, i32) {
    let output = command(fixture, what, argument).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (
        String::from_utf8(text).unwrap().trim().to_owned(),
        output.status.code().unwrap(),
    )
}

/// Writes the configuration of an original agent, and returns its path.
fn original(machine: &Treekeeper, name: &str, more: &str) -> String {
    let run = home(machine) + "/run";
    let text = format!("[zkdeployment]\nhost-id = {name}\nrun-directory = {run}\n{more}\n");
    machine.file("agent.cfg", text).display().to_string()
}

fn is_at(fixture: &Fixture, name: &str, version: &Value) -> bool {
    host(fixture, name)["version"] == *version
}

#[test]
fn legacy_syncer_drives_and_waits_for_new_agents() {
    let fixture = Fixture::new();
    fixture.session().create("/hosts", br#"{"version": "1"}"#);
    let keys = "deploy = ['/bin/sh', '-c', 'test -e ../go || sleep 20']\nrole = 'web'";
    let web = configured(&fixture, "web-1", keys);
    web.file("go", "");
    let agent = Foreground::start(&web, &["agent"]);
    wait("the first version", || is_at(&fixture, "web-1", &json!("1")));
    std::fs::remove_file(web.home().join("go")).unwrap();
    assert_eq!(said(&fixture, "sync", "2"), (String::new(), 0));
    wait("the deploy", || host(&fixture, "web-1")["state"] == "deploying");
    assert_eq!(said(&fixture, "sync", "3"), ("web-1 is at 1".to_owned(), 1));
    // It ends its deploy, too.
    agent.signal("-TERM");
    assert_eq!(agent.finish().0, 0);
}

#[test]
fn new_syncer_drives_and_waits_for_legacy_agents() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let first = fixture.session().json("/hosts")["version"].clone();
    let machine = Treekeeper::without_repository(fixture.connect());
    let second = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let config = original(&machine, "old-1", &format!("role = web\nfails = {second}"));
    let agent = Original::start(&fixture, "agent", &config);
    wait("the first version", || is_at(&fixture, "old-1", &first));
    fixture.said(&["sync"]);
    // It fails, and stops all: the next sync says why.
    wait("the stop", || {
        host(&fixture, "old-1")["error"] == "it fails on purpose"
    });
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    let refused = fixture.treekeeper.run(&["sync"]).expect(5);
    insta::assert_snapshot!(fixture.words(&refused.stderr), @"
    CRITICAL ALL STOP, cluster version is None
    refused[TK1001]: the cluster is stopped since TIME (by a host or a manual edit)
      host old-1 at <first short> reports: it fails on purpose
    hint: roll back to <first short>, which lifts ALL STOP and pins the cluster until you unpin it: `treekeeper rollback <first short> --force=stop`
    hint: if the commit contains the fix, deploy <third short>, which lifts ALL STOP: `treekeeper sync --revision <third short> --force=stop`
    ");
    fixture.said(&["sync", "--force"]);
    let third = fixture.session().json("/hosts")["version"].clone();
    wait("the third version", || is_at(&fixture, "old-1", &third));
    drop(agent);
}

#[test]
fn legacy_and_new_monitors_agree_on_both_kinds_of_agent() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let version = fixture.session().json("/hosts")["version"].clone();
    let new = configured(
        &fixture,
        "new-1",
        "deploy = ['/bin/sh', '-c', 'test ! -e ../fail']",
    );
    let new_config = original(&new, "new-1", "");
    let old = Treekeeper::without_repository(fixture.connect());
    let old_config = original(&old, "old-1", "");
    let both = |config: &str| {
        let ours = new.run(&["monitor", "--zkdeployment", config]);
        let theirs = said(&fixture, "monitor", config);
        assert_eq!(theirs, (ours.stdout.trim().to_owned(), ours.status));
        format!("{} {}\n", theirs.1, fixture.words(&theirs.0))
    };
    let mut lines = both(&new_config);
    let agents = (
        Foreground::start(&new, &["agent"]),
        Original::start(&fixture, "agent", &old_config),
    );
    wait("both", || {
        is_at(&fixture, "new-1", &version) && is_at(&fixture, "old-1", &version)
    });
    wait("the last word", || {
        text(&old, "run/status").ends_with("done") && text(&new, "run/status").ends_with("done")
    });
    lines += &both(&new_config);
    lines += &both(&old_config);
    new.file("fail", "");
    // Agents read a version as it is: a number here.
    fixture.session().set("/hosts", br#"{"version": 2}"#);
    wait("the stop", || {
        fixture.session().json("/hosts")["version"] == Value::Null
    });
    lines += &both(&new_config);
    fixture
        .session()
        .set("/hosts", br#"{"version": 3, "hold": true}"#);
    std::fs::remove_file(new.home().join("fail")).unwrap();
    wait("the next version", || {
        is_at(&fixture, "new-1", &json!(3)) && is_at(&fixture, "old-1", &json!(3))
    });
    wait("the last word", || {
        text(&old, "run/status").ends_with("done") && text(&new, "run/status").ends_with("done")
    });
    lines += &both(&new_config);
    lines += &both(&old_config);
    insta::assert_snapshot!(lines, @"
    2 Host not registered
    0 <first>
    0 <first>
    1 Cluster version is None
    0 3
    0 3
    ");
    drop(agents);
}

#[test]
fn new_agent_waits_for_a_lock_held_by_a_legacy_agent() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = configured(&fixture, "web-1", "deploy = ['true']\nlock = '/shop/web'");
    let old = Original::start(&fixture, "lock", "/shop/web");
    let new = web.start(&["agent", "--once"]);
    wait("a second candidate", || {
        fixture.session().children("/agent-locks/,shop,web").len() == 2
    });
    assert!(new.is_running());
    drop(old);
    new.finish().expect(0);
}

#[test]
fn a_sync_is_refused_while_kazoo_holds_the_lock() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let kazoo = KazooHolder::start(Style::Zktools, fixture.connect());
    assert!(kazoo.is_held());

    let refused = fixture.treekeeper.run(&["sync"]).expect(6);
    assert_eq!(
        refused.log().last().unwrap(),
        "ERROR Refused to update zookeeper tree, couldn't obtain cluster lock"
    );

    kazoo.release();
    fixture.treekeeper.run(&["sync"]).expect(0);
}
