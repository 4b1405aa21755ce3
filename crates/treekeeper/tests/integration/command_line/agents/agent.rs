//! `agent`: a version goes live on hosts, and trouble stops it.

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::{host, machine};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;

#[test]
fn agent_deploys_each_synced_version_and_remembers_it_after_a_restart() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let web = machine(
        &fixture,
        "web-1",
        "echo \"$TREEKEEPER_VERSION for $TREEKEEPER_HOST\" > deployed; cat >> deployed",
    );
    let agent = Foreground::start_with_messages(&web, &["agent"]);
    let first = fixture.session().json("/hosts")["version"].clone();
    wait("the first version", || {
        host(&fixture, "web-1")["version"] == first
    });
    let commit = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    wait("the second version", || {
        host(&fixture, "web-1")["version"] == commit.as_str()
    });
    let record = host(&fixture, "web-1");
    assert_eq!(
        (&record["state"], &record["role"]),
        (&"done".into(), &"web".into())
    );
    let deployed = std::fs::read_to_string(web.home().join("run/deployed")).expect("it was deployed");
    let (line, assignment) = deployed.split_once('\n').expect("two lines");
    assert_eq!(line, format!("{commit} for web-1"));
    let assignment: Value = serde_json::from_str(assignment).expect("JSON");
    assert_eq!(
        (&assignment["version"], &assignment["previous"]),
        (&commit.as_str().into(), &first)
    );

    let second = machine(&fixture, "web-1", "true");
    std::fs::remove_dir_all(second.home().join("run")).ok();
    std::os::unix::fs::symlink(web.home().join("run"), second.home().join("run")).expect("a link");
    let refused = second.run(&["agent"]).expect(6);
    assert!(
        refused
            .stderr
            .starts_with("error: another agent is running (pid "),
        "{}",
        refused.stderr
    );

    assert_eq!(web.run(&["monitor"]).expect(0).stdout, format!("{commit}\n"));
    agent.signal("-TERM");
    assert_eq!(agent.finish().0, 0);
    wait("the host to be gone", || host(&fixture, "web-1") == Value::Null);
    // What runs is known after a restart.
    std::fs::remove_file(web.home().join("run/deployed")).expect("it is there");
    let held = web.run(&["agent", "--once"]).expect(0);
    assert_snapshot!(held.stderr, @"");
    assert!(!web.home().join("run/deployed").exists());
}

#[test]
fn failed_deploy_on_one_host_raises_all_stop() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let web = machine(
        &fixture,
        "web-1",
        "echo no room left, password=canary-7 >&2; exit 3",
    );
    let mut agent = Foreground::start_with_messages(&web, &["agent"]);
    wait("the stop", || {
        fixture.session().json("/hosts")["version"] == Value::Null
    });
    let record = host(&fixture, "web-1");
    assert_eq!(record["error"], "/bin/sh exited with code 3");
    assert_eq!(record["error_tail"], "no room left, password=•••");
    assert_eq!(record["version"], Value::Null);
    assert_snapshot!(fixture.words(&agent.messages_until_ended("-TERM").replace(&web.home().display().to_string(), "HOME")), @"
    deploying <first short>
    warning: <first short> could not be deployed: /bin/sh exited with code 3: no room left, password=•••
    the full output is in HOME/run/output.log
    warning: raised ALL STOP, so no other host deploys this cluster version
    ");
    assert_eq!(web.run(&["monitor"]).expect(2).stdout, "Host not registered\n");
    let status = fixture.treekeeper.run(&["status", "--exit-code"]).expect(5);
    assert!(status.stdout.contains("ALL STOP"), "{}", status.stdout);
}

#[test]
fn agent_once_exits_with_an_error_when_the_deploy_fails() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let web = machine(&fixture, "web-1", "exit 3");
    let failed = web.run(&["agent", "--once"]).expect(1);
    let expected = "error: the cluster version could not be deployed\n";
    assert!(failed.stderr.ends_with(expected), "{}", failed.stderr);
    assert_eq!(fixture.session().json("/hosts")["version"], Value::Null);
}

#[test]
fn agent_does_not_deploy_while_paused() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.said(&["pause"]);
    let web = machine(&fixture, "web-1", "touch deployed");
    web.run(&["agent", "--once"]).expect(0);
    assert!(!web.home().join("run/deployed").exists());
}

#[test]
fn history_records_host_convergence_time() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let web = machine(&fixture, "web-1", "sleep 0.3");
    let _agent = Foreground::start_with_messages(&web, &["agent"]);
    let converged = || {
        wait("the host", || {
            host(&fixture, "web-1")["version"] == fixture.session().json("/hosts")["version"]
        });
    };
    converged();
    for number in [2, 3] {
        fixture.commit("next", &[("a.zk", &format!("/a\n  n = {number}\n"))]);
        fixture.said(&["sync"]);
        converged();
    }
    let history: Value =
        serde_json::from_str(&fixture.treekeeper.stdout(&["history", "--json"])).expect("JSON");
    let took = |index: usize| history["deployments"][index]["converge_ms"].as_i64();
    assert!(took(1) >= Some(300), "{history}");
    // The agent started after the first deployment, so that time says nothing about the deploy.
    assert_eq!(took(2), None);
}

#[test]
fn agent_reports_again_after_its_host_znode_is_reverted() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let web = machine(&fixture, "web-1", "true");
    let _agent = Foreground::start_with_messages(&web, &["agent"]);
    let version = fixture.session().json("/hosts")["version"].clone();
    wait("the deploy", || host(&fixture, "web-1")["state"] == "done");
    // A restore from a snapshot does this to a session that survives it, and wakes the agent.
    fixture.session().set("/hosts/web-1", br#"{"state":"deploying"}"#);
    fixture.session().set("/hosts", &fixture.session().get("/hosts"));
    wait("the report", || host(&fixture, "web-1")["version"] == version);
}
