//! A confirmed pause holds, whatever the daemon was doing when it was set.

use std::fs;

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::requests::{request, state};
use crate::support::treekeeper::Treekeeper;

/// Waits while the file `slow` exists, and says so with the file `waiting`.
const STALL: &str = "while [ -e ~/slow ]; do touch ~/waiting; sleep 0.05; done";

/// Runs `work` while the daemon's next sync is stalled.
fn while_stalled(fixture: &Fixture, work: impl FnOnce()) {
    fixture.wait_until_idle();
    let slow = fixture.treekeeper.file("slow", "");
    fixture.push_files(&[("app.zk", "/app\n  n = 1\n/other\n")]);
    wait("the daemon", || {
        fixture.treekeeper.home().join("waiting").exists()
    });
    work();
    fs::remove_file(slow).unwrap();
}

fn with_slow_git() -> Fixture {
    let mut fixture = Fixture::for_daemon();
    fixture.run("sync").expect(0);
    let path = fixture.repository.path_with_git(STALL);
    fixture.treekeeper = fixture.treekeeper.with_environment("PATH", &path);
    fixture
}

#[test]
fn pause_during_a_fetch_blocks_the_fetched_commit() {
    for (pause, resume) in [("pause", "resume"), ("pause --sync --until 1h", "resume --sync")] {
        let fixture = with_slow_git();
        let (_daemon, address) = fixture.serve_on_webhooks(&[]);
        let mut later = String::new();
        while_stalled(&fixture, || {
            fixture.run(pause).expect(0);
            later = fixture.push(2);
        });
        wait("the poll", || state(&address)["target"] == later);
        fixture.wait_until_idle();

        let status = state(&address);
        assert_eq!(status["state"], "paused", "{status}");
        assert_ne!(status["commit"], later);

        fixture.run(resume).expect(0);
        fixture.wait_for_commit(&later);
    }
}

#[test]
fn heal_pause_during_a_fetch_preserves_a_hotfix() {
    let fixture = with_slow_git();
    let (_daemon, _) = fixture.serve_on_webhooks(&["--drift", "heal"]);
    while_stalled(&fixture, || {
        fixture.run("pause --heal /app --until 1h").expect(0);
        fixture.write("/app", r#"{"n":7}"#);
    });

    wait("the sync", || fixture.session().exists("/other"));
    fixture.wait_until_idle();
    assert_eq!(fixture.session().json("/app")["n"], 7);
}

#[test]
fn pause_fails_during_a_batched_sync() {
    let limits = "[limits]\nsession_timeout = '60s'\ntransaction_operations = 10\nbatch_bytes = 2000";
    let fixture = Fixture::builder().proxy().configuration(limits).build();
    fixture.deploy("/app\n");
    let leaves: String = (0..60).map(|leaf| format!("  /leaf{leaf}\n")).collect();
    fixture.commit_tree(&format!("/app\n{leaves}"));

    let synced = fixture.sync_with(&[], 3, || {
        wait("the marker", || fixture.version() == false);
        let refusal = fixture.direct().run(&["pause"]).expect(1).stderr;
        assert!(refusal.contains("the hosts were not paused"), "{refusal}");
    });
    synced.expect(0);
}

#[test]
fn pauses_by_different_authors_coexist_until_explicitly_cleared() {
    let fixture = Fixture::new();
    let run_as = |actor: &str, command: &str| {
        let treekeeper =
            Treekeeper::without_repository(fixture.connect()).with_environment("TREEKEEPER_ACTOR", actor);
        treekeeper.run(&Vec::from_iter(command.split(' ')))
    };
    run_as("ada", "pause --sync --until 1d").expect(0);
    let said = run_as("bob", "pause --sync --until 1h").expect(0).stderr;
    assert!(
        said.contains("A longer pause still applies") && said.contains("ada"),
        "{said}"
    );

    let said = run_as("bob", "pause --sync --until 2020-01-01T00:00Z")
        .expect(64)
        .stderr;
    assert!(said.contains("is in the past"), "{said}");
    let said = run_as("eve", "pause --sync --until 0s").expect(0).stderr;
    assert!(said.contains("by ada") && said.contains("by bob"), "{said}");
    assert!(!fixture.run("status").stdout.contains("paused"));
}

#[test]
fn slow_task_does_not_overwrite_a_published_stop_status() {
    let mut fixture = Fixture::for_daemon();
    fixture.run("sync").expect(0);
    let stall = format!("case \"$*\" in *'rev-list --count'*) {STALL};; esac");
    let path = fixture.repository.path_with_git(&stall);
    fixture.treekeeper = fixture.treekeeper.with_environment("PATH", &path);
    let (_daemon, address) = fixture.serve_on_webhooks(&["--sync", "manual"]);

    while_stalled(&fixture, || {
        fixture.run("stop").expect(0);
        wait("the stop", || state(&address)["stopped"] == true);
    });
    wait("the end of the task", || {
        let status = state(&address);
        assert_eq!(status["stopped"], true);
        status["behind"] == 1
    });
}

#[test]
fn pause_through_the_api_never_ends_the_pause_of_another_author() {
    let fixture = Fixture::for_daemon();
    fixture.run("sync").expect(0);
    fixture.run("pause --sync --until 2h").expect(0);
    let token = fixture.token("ada --role operator");
    let (_daemon, address) = fixture.serve(&["--tokens", "tokens"]);
    let post = |until: &str| {
        let head = format!("POST /api/v1/pause HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}");
        request(
            &address,
            &head,
            &json!({ "what": "sync", "until": until }).to_string(),
        )
    };
    let lasting = || {
        let status: Value = serde_json::from_str(&fixture.run("status --json").stdout).unwrap();
        status["pauses"].as_array().unwrap().len()
    };

    // A slow clock sends a time that is already over.
    let (status, answer) = post("2020-01-01T00:00:00Z");
    assert!(
        status >= 400 && answer.contains("but it is already"),
        "{status} {answer}"
    );
    assert_eq!(lasting(), 1);

    // The command leaves its duration to the daemon's clock.
    let ada = Treekeeper::offline().with_environment("TREEKEEPER_TOKEN", &token);
    let server = format!("http://{address}");
    ada.run(&["pause", "--sync", "--until", "30m", "--server", &server])
        .expect(0);
    let audit: Value = serde_json::from_str(&fixture.run("audit --json").stdout).unwrap();
    assert_eq!(audit["entries"][0]["request"], "pause automatic syncs for 30m");
    assert_eq!(lasting(), 2);

    // A time in the past ends only the caller's own pause.
    assert!(
        post("2020-01-01T00:00:00Z")
            .1
            .contains("Another pause still applies")
    );
    assert_eq!(lasting(), 1);
    post("2100-01-01T00:00:00Z");
    assert_eq!(lasting(), 2);
}
