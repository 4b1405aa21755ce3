//! `serve`: a push goes live, drift is reported, machines can ask, and nobody else can do anything.

use std::sync::{Arc, Mutex};

use insta::assert_snapshot;
use treekeeper_testkit::proxy::relay::Relay;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{Fixture, RARELY, SECRET};
use crate::support::foreground::Foreground;
use crate::support::requests::{get, request, state};
use crate::support::treekeeper::Treekeeper;

#[test]
fn push_is_deployed_after_a_poll_or_a_webhook() {
    let fixture = Fixture::for_daemon();
    let (polling, _) = fixture.serve(&["--poll", "400ms"]);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    fixture.wait_for_commit(&commit);
    polling.signal("-TERM");
    assert_eq!(polling.finish().0, 0);

    let (daemon, address) = fixture.serve(&["--poll", RARELY]);
    wait("the first look", || state(&address)["state"] == "ok");
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 3\n")]);
    let hook = |secret: &str| {
        let head = format!("POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nX-Gitlab-Token: {secret}");
        request(&address, &head, "{}").0
    };
    assert_eq!(hook("wrong"), 401);
    assert_eq!(hook(SECRET), 202);
    fixture.wait_for_commit(&commit);
    assert_eq!(fixture.session().text("/app"), r#"{"n":3}"#);
    wait("the new state", || state(&address)["commit"] == commit);
    daemon.signal("-INT");
    assert_eq!(daemon.finish().0, 0);
}

#[test]
fn daemon_in_manual_mode_plans_without_syncing() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--sync", "manual"]);
    wait("the plan", || state(&address)["state"] == "pending");
    assert_eq!(fixture.hosts_text(), "");
    fixture.treekeeper.run(&["sync"]).expect(0);
    wait("the sync of another", || state(&address)["state"] == "ok");
}

#[test]
fn drift_is_reported_but_not_healed_by_default() {
    let fixture = Fixture::for_daemon();
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", "1s"]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.session().set("/app", br#"{"n":99}"#);
    assert_snapshot!(daemon.line_with("drifted"), @"warning: the tree has drifted: 1 changed, 0 missing, 0 extra");
    wait("the report", || state(&address)["state"] == "drifted");
    assert_eq!(state(&address)["drift"]["changed"], 1);
    let (status, metrics) = get(&address, "/metrics");
    assert_eq!(status, 200);
    assert!(metrics.contains("\ntreekeeper_drift_znodes 1\n"), "{metrics}");
    assert_eq!(fixture.session().text("/app"), r#"{"n":99}"#);
}

/// Nothing but a watch can tell within an hour.
#[test]
fn drift_is_detected_by_a_watch_and_healed() {
    let fixture = Fixture::for_daemon();
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY, "--drift", "heal"]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.session().set("/app", br#"{"n":99}"#);
    wait("the heal", || fixture.session().text("/app") == r#"{"n":1}"#);
    let healed = daemon.line_with("Healed");
    assert!(healed.contains("1 changed, 0 deleted"), "{healed}");
    // The same change comes again: it is healed later.
    fixture.session().set("/app", br#"{"n":99}"#);
    fixture.session().create("/app/extra", b"");
    wait("the other heal", || !fixture.session().exists("/app/extra"));
    assert_eq!(fixture.session().text("/app"), r#"{"n":99}"#);
    wait("the report", || state(&address)["drift"]["changed"] == 1);
    // The tree is healed before the heal is counted.
    let counted = "\ntreekeeper_heals_total{outcome=\"applied\"} 2\n";
    wait("the count", || get(&address, "/metrics").1.contains(counted));
}

/// What stood before the connection broke has to be asked for again.
#[test]
fn drift_is_detected_after_a_reconnect() {
    let fixture = Fixture::for_daemon();
    let connections = Arc::new(Mutex::new(Vec::new()));
    let accepted = connections.clone();
    let relay = Relay::start(fixture.connect(), move |pair| {
        accepted.lock().expect("no panic").push(pair.clone());
        pair.carry(|frame| frame.bytes().to_vec(), |frame| frame.bytes().to_vec());
    });
    let through = relay.connect(fixture.connect());
    let rarely = ["--poll", RARELY, "--rescan", RARELY, "--zookeeper", &through];
    let (_daemon, address) = fixture.serve(&rarely);
    wait("the first look", || state(&address)["state"] == "ok");
    for pair in connections.lock().expect("no panic").drain(..) {
        pair.close();
    }
    wait("the new connection", || {
        !connections.lock().expect("no panic").is_empty()
    });
    // The first change may be seen by the look that follows a broken connection; the others only by watches.
    for (data, expected) in [(99, "drifted"), (1, "ok"), (98, "drifted"), (1, "ok")] {
        fixture
            .session()
            .set("/app", format!("{{\"n\":{data}}}").as_bytes());
        wait("the change", || state(&address)["state"] == expected);
    }
}

/// A commit waits for hosts, and for nothing else.
#[test]
fn host_convergence_triggers_a_blocked_sync() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.session().create("/hosts/one", br#"{"version":"older"}"#);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let head = format!("POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nX-Gitlab-Token: {SECRET}");
    assert_eq!(request(&address, &head, "{}").0, 202);
    wait("the refusal", || state(&address)["sync"]["reason"] == "blocked");
    fixture
        .session()
        .set("/hosts/one", fixture.hosts_text().as_bytes());
    fixture.wait_for_commit(&commit);
}

#[test]
fn logs_and_api_responses_contain_no_secrets() {
    let fixture = Fixture::for_daemon();
    let tree = |value: &str| format!("/app\n  password = 'canary-{value}'\n");
    fixture.repository.commit(&[("app.zk", &tree("one"))]);
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms", "--rescan", "1s", "--verbose"]);
    wait("the first look", || state(&address)["state"] == "ok");
    fixture.session().set("/app", br#"{"password":"canary-two"}"#);
    wait("the report", || state(&address)["state"] == "drifted");
    let answers = [
        "/api/v1/status",
        "/api/v1/activity",
        "/api/v1/plan",
        "/api/v1/drift",
        "/metrics",
        "/readyz",
    ]
    .map(|path| get(&address, path).1);
    let said = daemon.messages_until_ended("-TERM");
    assert!(said.contains("Synced to") && said.contains("drifted"), "{said}");
    for text in answers.iter().chain([&said]) {
        assert!(!text.contains("canary") && !text.contains(SECRET), "{text}");
    }
}

#[test]
fn daemon_is_live_but_not_ready_while_zookeeper_is_unreachable() {
    let fixture = Fixture::for_daemon();
    let nobody = ["--zookeeper", "127.0.0.1:1", "--poll", "400ms"];
    let offline = Treekeeper::offline().with(&["--url", &fixture.repository.url()]);
    let all = [&["serve", "--listen", "127.0.0.1:0"], &nobody[..]].concat();
    let mut daemon = Foreground::start_with_messages(&offline, &all);
    let line = daemon.line_with("treekeeper serves http://");
    let address = line.rsplit('/').next().expect("an address").to_owned();
    daemon.line_with("127.0.0.1:1");
    assert_eq!(get(&address, "/livez"), (200, "ok\n".to_owned()));
    wait("the reason", || {
        get(&address, "/readyz").1.contains("127.0.0.1:1")
    });
    assert_eq!(get(&address, "/readyz").0, 503);
    assert_eq!(state(&address)["state"], "unreachable");
}

#[test]
fn daemon_starts_during_a_git_outage_and_recovers() {
    let fixture = Fixture::for_daemon();
    let away = fixture.repository.place("away");
    std::fs::rename(fixture.repository.path(), &away).expect("it is ours");
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms"]);
    daemon.line_with("error[");
    wait("the reason", || {
        get(&address, "/readyz")
            .1
            .starts_with("git has been unreachable since ")
    });
    let (status, verbose) = get(&address, "/readyz?verbose");
    assert!(
        status == 200 && verbose.starts_with("zookeeper: ok\ngit: git has been unreachable"),
        "{verbose}"
    );
    std::fs::rename(&away, fixture.repository.path()).expect("it is ours");
    fixture.wait_for_commit(&fixture.repository.git(&["rev-parse", "HEAD"]));
    wait("all of it", || {
        get(&address, "/readyz") == (200, "ok\n".to_owned())
    });
}

#[test]
fn invalid_requests_are_rejected_with_4xx_statuses() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY]);
    let elsewhere = "GET /api/v1/status HTTP/1.1\r\nHost: evil.example.com";
    assert_eq!(request(&address, elsewhere, "").0, 421);
    assert_eq!(get(&address, "/api/v1/nothing").0, 404);
    let read = "GET /hooks/git HTTP/1.1\r\nHost: localhost";
    assert_eq!(request(&address, read, "").0, 405);
    let unsigned = "POST /hooks/git HTTP/1.1\r\nHost: localhost";
    assert_eq!(request(&address, unsigned, "{}").0, 401);
    let long = "x".repeat(25 * 1024 * 1024 + 1);
    assert_eq!(request(&address, unsigned, &long).0, 413);
}

#[test]
fn invalid_serve_options_are_rejected_at_startup() {
    let fixture = Fixture::for_daemon();
    let refused = |arguments: &[&str], status| {
        let all = [&["serve"], arguments].concat();
        fixture.treekeeper.run(&all).expect(status).stderr
    };
    assert_snapshot!(refused(&["--listen", "0.0.0.0:7070"], 64), @"
    error: other machines can reach 0.0.0.0:7070, and no tokens are configured to authenticate users
    hint: create a token with `treekeeper token new NAME --role admin`, save the token's line in a file, and set `tokens` in [serve] to that file; alternatively, listen on 127.0.0.1
    ");
    fixture
        .treekeeper
        .file("tokens", format!("ada admin {}", "0".repeat(64)));
    fixture
        .treekeeper
        .file("wrong", "ada admin tk_0123456789abcdef0123456789abcdef");
    let reachable = |tokens| ["--listen", "0.0.0.0:7070", "--tokens", tokens];
    assert_snapshot!(refused(&reachable("tokens"), 64), @"
    error: other machines can reach 0.0.0.0:7070, and tokens would be sent unencrypted
    hint: configure a certificate in [serve.tls], or set `allow_plaintext = true` in [serve] if a proxy terminates TLS
    ");
    assert_snapshot!(refused(&reachable("wrong"), 1), @"
    error[TK1110]: wrong:1: expected the SHA-256 hash of a token, found the token itself
    hint: `treekeeper token new NAME --role viewer` prints a token and its line for the tokens file
    ");
    assert_snapshot!(refused(&[&reachable("tokens")[..], &["--allow-plaintext", "--check"]].concat(), 0), @"The configuration is valid.");
    assert_snapshot!(refused(&["--listen", "somewhere"], 64), @r#"
    error: cannot listen on "somewhere": expected an address with a port
    hint: use an address such as 127.0.0.1:7070 or [::1]:0
    "#);
    assert_snapshot!(refused(&["--poll", "0s"], 1), @"error[TK1110]: serve.poll and serve.rescan must be at least 1s");
    assert_snapshot!(refused(&["--check"], 0), @"The configuration is valid.");
}
