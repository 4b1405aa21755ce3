//! `serve` in an incident: it stays closed, says what it does not know, and does what was reviewed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use treekeeper_testkit::proxy::relay::Relay;
use treekeeper_testkit::waiting::wait;

use super::serve_access::serve;
use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::requests::{get, request, state};

#[test]
fn revoking_the_last_token_keeps_authentication_enabled() {
    let fixture = Fixture::for_daemon();
    fixture.token("ada --role admin");
    let (mut daemon, address) = serve(&fixture);
    wait("the first look", || get(&address, "/readyz").0 == 200);
    fixture.treekeeper.file("tokens", "# nobody\n");
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration.");
    assert_eq!(get(&address, "/api/v1/status").0, 401);
}

#[test]
fn disconnected_replica_reports_neither_in_sync_nor_leadership() {
    let fixture = Fixture::for_daemon();
    let is_cut = Arc::new(AtomicBool::new(false));
    let cut = Arc::clone(&is_cut);
    let relay = Relay::start(fixture.connect(), move |pair| {
        if cut.load(Ordering::Relaxed) {
            pair.close()
        } else {
            pair.carry(|frame| frame.bytes().to_vec(), |frame| frame.bytes().to_vec())
        }
    });
    let (_daemon, address) =
        fixture.serve(&["--poll", RARELY, "--zookeeper", &relay.connect(fixture.connect())]);
    wait("the first look", || state(&address)["state"] == "ok");
    is_cut.store(true, Ordering::Relaxed);
    relay.cut();
    wait("the loss", || state(&address)["state"] == "unreachable");
    assert_eq!(get(&address, "/readyz").0, 503);
    assert!(get(&address, "/metrics").1.contains("treekeeper_leader 0"));
    let server = format!("http://{address}");
    fixture
        .treekeeper
        .run(&["status", "--exit-code", "--server", &server])
        .expect(8);
    fixture.session().set("/app", b"{\"n\":7}");
    is_cut.store(false, Ordering::Relaxed);
    wait("the edit that was made meanwhile", || {
        state(&address)["state"] == "drifted"
    });
}

#[test]
fn drift_is_detected_right_after_a_sync_adds_a_root() {
    let hook = r#"[[after_sync]]
paths = ["/new"]
run = ["sh", "-c", "touch synced; until test -e edited; do sleep 0.05; done"]
"#;
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration(hook)
        .build();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--rescan", RARELY]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.repository.commit(&[("app.zk", "/app\n  n = 1\n/new\n")]);
    wait("the command", || {
        fixture.treekeeper.home().join("synced").exists()
    });
    fixture.session().set("/app", b"{\"n\":7}");
    fixture.treekeeper.file("edited", "");
    wait("the drift", || state(&address)["state"] == "drifted");
}

#[test]
fn sync_from_the_plan_page_deploys_only_the_reviewed_commit() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    fixture.treekeeper.run(&["sync"]).expect(0);
    let push = |n: usize| {
        fixture
            .repository
            .commit(&[("app.zk", &format!("/app\n  n = {n}\n"))])
    };
    let reviewed = push(2);
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--sync", "manual", "--tokens", "tokens"]);
    let send = |line: &str, body: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {admin}");
        request(&address, &head, body).1
    };
    let link = format!("/orders/sync?commit={reviewed}");
    wait("the plan", || send("GET /plan", "").contains(&link));
    assert!(send(&format!("GET {link}"), "").contains("n = 1 -&#62; 2"));
    let unseen = push(3);
    for (action, which) in [("sync", "newest"), ("heal", "deployed")] {
        send(
            &format!("POST /api/v1/{action}"),
            &format!("{{\"commit\":\"{reviewed}\"}}"),
        );
        let refusal = format!("but the {which} commit is now");
        wait("the refusal", || {
            send("GET /api/v1/activity", "").contains(&refusal)
        });
    }
    assert_eq!(fixture.session().json("/app")["n"], 1);
    send("POST /api/v1/sync", &format!("{{\"commit\":\"{unseen}\"}}"));
    fixture.wait_for_commit(&unseen);
}

#[test]
fn resume_ends_each_kind_of_pause() {
    let fixture = Fixture::for_daemon();
    let run = |line: &str| {
        fixture
            .treekeeper
            .run(&line.split(' ').collect::<Vec<_>>())
            .expect(0)
            .stderr
    };
    let pauses = || fixture.treekeeper.stdout(&["status"]).matches(" until ").count();
    run("sync");
    for held in ["--sync", "--heal /app", "--heal /app/a", "--heal /other"] {
        run(&format!("pause {held} --until 1h"));
    }
    assert!(
        run("resume --heal /app/b")
            .starts_with("A wider pause still applies. Self-healing of /app is paused")
    );
    assert!(
        run("resume --sync")
            .starts_with("Automatic syncs are no longer paused. Ended: automatic syncs until")
    );
    assert_eq!(pauses(), 3);
    assert!(run("resume --heal /app").contains("the remaining 1 narrower pause"));
    assert_eq!(pauses(), 2);
    run("resume --heal");
    assert_eq!(pauses(), 0);
    assert_eq!(
        run("resume --heal /typo"),
        "Nothing changed: there is no such pause.\n"
    );
    run("pause --sync --until 1h --reason token=hunter2");
    run("stop --reason password=hunter2");
    let shown = fixture.treekeeper.stdout(&["status"]) + &fixture.treekeeper.stdout(&["audit", "--json"]);
    assert!(shown.contains("token=") && !shown.contains("hunter2"), "{shown}");
    run("resume");
    run("resume --sync");
}

#[test]
fn drift_is_healed_when_its_pause_ends() {
    let fixture = Fixture::for_daemon();
    fixture.repository.commit(&[("app.zk", "/app\n  /a\n  /b\n")]);
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY, "--drift", "heal"]);
    wait("the first look", || state(&address)["state"] == "ok");
    let run = |line: &str| fixture.treekeeper.stdout(&line.split(' ').collect::<Vec<_>>());
    let is_edited = |path| fixture.session().get(path) == b"edited";
    run("pause --heal /app/a --until 1h");
    run("pause --heal /app/b --until 3s");
    fixture.session().set("/app/a", b"edited");
    fixture.session().set("/app/b", b"edited");
    wait("the pause that runs out", || !is_edited("/app/b"));
    assert!(is_edited("/app/a"));
    let status = run(&format!("status --server http://{address}"));
    assert!(status.contains("healing of /app/a until"), "{status}");
    run("resume --heal /app/a");
    wait("the pause that is lifted", || !is_edited("/app/a"));
}

#[test]
fn blocked_heal_is_retried_when_the_stop_or_the_lock_ends() {
    let fixture = Fixture::for_daemon();
    fixture.repository.commit(&[("app.zk", "/app\n  /a\n  /b\n")]);
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY, "--drift", "heal"]);
    wait("the first look", || state(&address)["state"] == "ok");
    let edit = |path, blocker: &str| {
        fixture.session().set(path, b"edited");
        wait("the refusal", || {
            state(&address)
                .to_string()
                .contains(&format!("self-healing failed: {blocker}"))
        });
    };
    let is_healed = |path| fixture.session().get(path) != b"edited";

    fixture.run("stop").expect(0);
    edit("/app/a", "the cluster is stopped");
    fixture.run("resume").expect(0);
    wait("the heal after the stop", || is_healed("/app/a"));

    let candidate = fixture
        .session()
        .create_candidate("/ZktoolsLocks/,hosts/other-lock--", b"0");
    wait("the end of the drift", || state(&address)["state"] == "ok");
    edit("/app/b", "");
    fixture.session().delete(&candidate);
    wait("the heal after the lock", || is_healed("/app/b"));
}

#[test]
fn self_healing_continues_past_a_refusal_and_skips_contested_znodes() {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration("[delete]\nznodes_max = 1\n")
        .build();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--drift", "heal"]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.treekeeper.stdout(&["pause", "--heal", "--until", "1h"]);
    fixture.session().create("/app/job", b"");
    fixture.session().create("/app/other-job", b"");
    fixture.treekeeper.stdout(&["resume", "--heal"]);
    wait("the reason", || {
        state(&address)["sentence"]
            .to_string()
            .contains("Self-healing failed: ")
    });
    for n in 2..5 {
        fixture.session().set("/app", format!("{{\"n\":{n}}}").as_bytes());
        wait("the heal", || fixture.session().json("/app")["n"] == 1);
    }
    fixture.session().set("/app", b"{\"n\":5}");
    wait("the end of the fight", || {
        state(&address)["contested"][0] == "/app"
    });
    assert_eq!(fixture.session().json("/app")["n"], 5);
    assert!(fixture.session().try_get("/app/job").is_some());
}
