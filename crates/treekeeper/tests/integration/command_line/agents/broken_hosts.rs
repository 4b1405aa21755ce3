//! Whose failure a failed deploy is, and the one meaning of "converged".

use insta::assert_snapshot;
use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use crate::support::commands::machine::{host, machine};
use crate::support::fixture::{APP_FILES, Fixture};
use crate::support::foreground::Foreground;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const DEPLOY: &str =
    "while [ -e ~/hang ]; do sleep 0.05; done; if [ -e ~/full ]; then echo disk full; exit 1; fi";

fn start(fixture: &Fixture, name: &str) -> (Foreground, Treekeeper) {
    let machine = machine(fixture, name, DEPLOY);
    let agent = Foreground::start_with_messages(&machine, &["agent"]);
    wait("the deploy", || {
        host(fixture, name)["version"] == fixture.version()
    });
    (agent, machine)
}

/// Lets a host fail once, and leave.
fn join_broken(fixture: &Fixture) {
    let broken = machine(fixture, "new", DEPLOY);
    broken.file("full", "");
    broken.run(&["agent", "--once"]).expect(1);
}

fn status(fixture: &Fixture) -> Value {
    serde_json::from_str(&fixture.run("status --json").stdout).unwrap()
}

/// Returns the headline, the cause and the steps of the status.
fn advice(fixture: &Fixture) -> String {
    let text = fixture.printed(&["status"]);
    let rows = text
        .lines()
        .filter(|line| line.starts_with("next") || line.starts_with("cause"));
    Vec::from_iter(text.lines().take(1).chain(rows)).join("\n")
}

#[test]
fn draining_a_broken_new_host_unblocks_its_role() {
    let fixture = Fixture::synced(APP_FILES);
    fixture.session().create("/role-locks", b"");
    fixture.session().create("/role-locks/web", b"");
    let _healthy = start(&fixture, "web-1");
    join_broken(&fixture);

    assert_snapshot!(advice(&fixture), @"
    ALL STOP: host new cannot deploy <first short>: /bin/sh exited with code 1: disk full.
    next      repair new, then lift the stop: `treekeeper resume`
    next      or stop the agent on new and drain the host before you resume: `treekeeper hosts drain new`
    next      if new is permanently out of service, remove the host instead: `treekeeper hosts remove new`
    ");
    assert!(!fixture.printed(&["history"]).contains("failed"));

    fixture.run("hosts drain new").expect(0);
    assert!(!fixture.said(&["resume"]).contains("failed"));
    fixture.push(2);
    fixture.run("sync --wait --wait-timeout 60s").expect(0);
}

#[test]
fn status_suggests_rollback_when_the_first_host_fails_a_passed_commit() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "report"));
    let commits = [1, 2].map(|workers| {
        let commit = fixture.push(workers);
        fixture.run("sync --wait").expect(0);
        commit
    });
    join_broken(&fixture);

    assert_eq!(status(&fixture)["verdict"]["state"], "failed");
    let step = &status(&fixture)["next_steps"][0];
    assert_eq!(
        (&step["action"], &step["commit"]),
        (&json!("rollback"), &json!(commits[0]))
    );
}

#[test]
fn status_blames_the_host_when_the_rollback_also_fails() {
    let fixture = Fixture::synced(APP_FILES);
    let _healthy = start(&fixture, "web-1");
    let (mut agent, broken) = start(&fixture, "web-2");
    broken.file("full", "");
    let hang = broken.file("hang", "");
    let commit = fixture.commit_value("second");
    fixture.run("sync").expect(0);
    wait("the healthy host", || {
        host(&fixture, "web-1")["version"] == commit
    });
    std::fs::remove_file(hang).unwrap();
    wait("the stop", || fixture.version().is_null());
    assert_snapshot!(advice(&fixture), @r#"
    ALL STOP: the deployed commit failed and is still live.
    cause     the deploy failed on web-2: /bin/sh exited with code 1: disk full; 1 host succeeded
    next      roll back to <first short> "Edit", which lifts ALL STOP and pins the cluster until you unpin it: `treekeeper rollback <first short> --force=stop`
    next      push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    "#);

    // The target does not depend on the hosts that happen to be online.
    let before = advice(&fixture);
    agent.messages_until_ended("-TERM");
    assert_eq!(advice(&fixture), before);

    fixture.run("rollback 1 --force").expect(0);
    broken.run(&["agent", "--once"]).expect(1);
    wait("the stop", || fixture.version().is_null());
    fixture.run("unpin").expect(0);
    assert_eq!(status(&fixture)["next_steps"][0]["action"], "resume");
}

#[test]
fn retry_resets_the_failed_verdict_without_lifting_the_stop() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "report"));
    fixture.push(1);
    fixture.run("sync --wait").expect(0);
    let (_agent, broken) = start(&fixture, "web-1");
    let full = broken.file("full", "");
    let commit = fixture.push(2);
    fixture.run("sync --wait").expect(9);
    wait("the stop", || fixture.version().is_null());

    fixture.run(&format!("retry {commit}")).expect(0);
    let retried = status(&fixture);
    assert_eq!(retried["verdict"]["state"], "watching");
    assert_eq!(retried["state"], "stopped");

    std::fs::remove_file(full).unwrap();
    fixture.run("resume").expect(0);
    fixture.run("sync --wait").expect(0);
    assert_eq!(status(&fixture)["state"], "ok");
}

#[test]
fn missing_host_blocks_convergence_until_it_is_drained() {
    let fixture = Fixture::synced(APP_FILES);
    fixture.configure("hosts.gate = 'seen'");
    machine(&fixture, "gone", "true")
        .run(&["agent", "--once"])
        .expect(0);
    fixture
        .treekeeper
        .file("token", fixture.token("ops --role admin"));
    let (_daemon, address) = fixture.serve(&["--tokens", "tokens"]);
    let remote = format!("sync --wait --server http://{address} --token-file token");

    assert_eq!(status(&fixture)["convergence"]["missing"], json!(["gone"]));
    fixture.run("sync --wait --wait-timeout 1s").expect(4);
    fixture.run(&format!("{remote} --wait-timeout 1s")).expect(4);
    fixture.run("status --exit-code").expect(4);
    assert!(
        fixture
            .run("monitor --cluster")
            .stdout
            .starts_with("Unconverged (gone")
    );
    assert_snapshot!(advice(&fixture), @"
    Converging: 0 of 1 hosts at <first short>, 1 missing.
    next      restart the agent on gone, or drain the host: `treekeeper hosts drain gone`
    next      if gone is permanently out of service, remove the host instead: `treekeeper hosts remove gone`
    ");

    fixture.run("hosts drain gone").expect(0);
    for command in ["sync --wait", &remote, "status --exit-code"] {
        fixture.run(command).expect(0);
    }
}

#[test]
fn commit_is_not_blamed_when_the_host_also_fails_the_rollback() {
    let health = "[health]\nrun = ['true']\nevery = '100ms'\nperiod = '0s'\non_failure = 'stop'";
    for (configuration, first_action) in [(health, "retry"), ("", "unpin")] {
        let fixture = Fixture::synced(APP_FILES);
        fixture.configure(configuration);
        let (_agent, machine) = start(&fixture, "web");
        fixture.run("sync --wait").expect(0);
        let full = machine.file("full", "");
        fixture.push(2);
        fixture.run("sync --wait").expect(9);

        fixture.run("rollback 1 --force").expect(0);
        wait("the second failure", || advice(&fixture).contains("repair web"));
        std::fs::remove_file(full).unwrap();
        fixture.run("resume").expect(0);
        wait("the hosts", || {
            status(&fixture)["convergence"]["state"] == "converged"
        });
        assert_eq!(
            status(&fixture)["next_steps"][0]["action"],
            first_action,
            "{}",
            advice(&fixture)
        );
    }
}

#[test]
fn status_suggests_the_running_commit_when_no_host_can_deploy_the_target() {
    let fixture = Fixture::synced(APP_FILES);
    let running = fixture.push(2);
    fixture.run("sync").expect(0);
    let (_agent, machine) = start(&fixture, "web");
    let full = machine.file("full", "");
    fixture.run("rollback 1").expect(0);

    let offer = format!("rollback {running:.12} --force=stop,hosts");
    wait("the offer", || fixture.run("status").stdout.contains(&offer));
    std::fs::remove_file(full).unwrap();
    fixture.run(&offer).expect(0);
    wait("the hosts", || {
        status(&fixture)["convergence"]["state"] == "converged"
    });
}

#[test]
fn stage_waits_for_a_retry_once_the_hosts_have_deployed_the_failed_commit() {
    let fixture = Fixture::synced(APP_FILES);
    let health = "[health]\nrun = ['true']\nevery = '100ms'\nperiod = '0s'\non_failure = 'stop'\n";
    fixture.configure(health);
    let (_agent, machine) = start(&fixture, "web");
    let cluster = format!(
        "[clusters.web]\nzookeeper = '{}'\nstage = 'prod'\n",
        fixture.connect()
    );
    fixture.configure(&format!("{health}{cluster}[[stage]]\nname = 'prod'\n"));
    fixture.run("sync --wait --cluster web").expect(0);
    let full = machine.file("full", "");
    fixture.push(2);
    fixture.run("sync --wait --cluster web").expect(9);

    std::fs::remove_file(full).unwrap();
    fixture.run("resume --cluster web").expect(0);
    wait("the retry", || {
        fixture.run("fleet").stdout.contains("prod: Waiting for a retry")
    });
}

#[test]
fn suspect_cluster_is_not_rolled_back_first_for_the_broken_hosts_of_another() {
    let fixture = Fixture::synced(APP_FILES);
    let (_agent, machine) = start(&fixture, "web");
    let health = "[health]\nrun = ['true']\nevery = '100ms'\nperiod = '0s'\non_failure = 'stop'\n";
    let cluster =
        |name: &str, connect: &str| format!("[clusters.{name}]\nzookeeper = '{connect}'\nstage = 'prod'\n");
    let clusters = cluster("one", fixture.connect()) + &cluster("two", &Server::shared().chroot());
    let url = fixture.repository.url();
    let operator = Treekeeper::offline();
    operator.configure(&format!(
        "git.url = {url:?}\n{health}{clusters}[[stage]]\nname = 'prod'\n"
    ));
    let run = |command: &str| operator.run(&Vec::from_iter(command.split(' ')));
    let status = || serde_json::from_str::<Value>(&run("status --json --cluster two").stdout).unwrap();
    run("sync --wait --cluster one").expect(0);
    run("sync --wait --cluster two").expect(0);

    machine.file("full", "");
    fixture.push(2);
    run("sync --wait --cluster two").expect(0);
    run("sync --wait --cluster one").expect(9);
    assert_eq!(status()["next_steps"][0]["action"], "rollback");

    run("rollback 1 --force --cluster one").expect(0);
    wait("the second failure", || {
        status()["next_steps"][0]["action"] == "retry"
    });
    assert_eq!(status()["state"], "suspect");
    let rows = run("status --cluster two").stdout;
    let steps = rows.lines().filter(|row| row.starts_with("next"));
    let steps = Vec::from_iter(steps.map(|row| row.split('`').next().unwrap())).join("\n");
    assert!(
        steps.contains("repair the hosts of one") && steps.contains("roll back to"),
        "{rows}"
    );
}
