//! Reasons and versions that are too long for the records that store them.

use serde_json::{Value, json};
use treekeeper_testkit::http;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

fn long_reason() -> String {
    format!("start {} end", "word ".repeat(20_000))
}

#[track_caller]
fn assert_shortened(reason: &Value) {
    let reason = reason.as_str().expect("a reason is stored");
    assert!(reason.len() <= 1_000, "{} bytes", reason.len());
    assert!(
        reason.starts_with("start ") && reason.ends_with(" end"),
        "{reason}"
    );
}

fn twice_synced() -> Fixture {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.said(&["sync"]);
    fixture
}

#[test]
fn long_reasons_are_shortened_and_block_nothing() {
    let fixture = twice_synced();
    let reason = &long_reason();

    fixture.said(&["stop", "--reason", reason]);
    assert_shortened(&fixture.state()["stop"]["reason"]);
    fixture.said(&["resume", "--reason", reason]);

    fixture.said(&["pause", "--reason", reason]);
    assert_shortened(&fixture.state()["pause"]["reason"]);
    fixture.said(&["resume"]);

    fixture.said(&["pause", "--heal", "--until", "1h", "--reason", reason]);
    assert_shortened(&fixture.session().json("/treekeeper/pauses")["pauses"][0]["reason"]);

    fixture.said(&["rollback", "1", "--reason", reason]);
    assert_shortened(&fixture.state()["pinned"]["reason"]);
    fixture.said(&["unpin", "--reason", reason]);

    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    fixture.said(&["sync", "--reason", reason]);
    assert_eq!(fixture.session().json("/a"), json!({"n": 3}));
}

#[test]
fn daemon_stops_for_a_long_reason() {
    let fixture = twice_synced();
    let token = fixture.token("jim --role admin");
    fixture.treekeeper.file("token", &token);
    let (_daemon, address) = fixture.serve(&["--tokens", "tokens"]);
    let server = format!("http://{address}");
    let remotely =
        |words: &[&str]| fixture.said(&[words, &["--server", &server, "--token-file", "token"]].concat());

    remotely(&["stop", "--reason", &long_reason()]);
    assert_shortened(&fixture.state()["stop"]["reason"]);
    remotely(&["resume"]);

    let head = format!(
        "POST /api/v1/stop HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\nContent-Type: \
         application/json"
    );
    let body = json!({"reason": long_reason()}).to_string();
    let (status, answer) = http::request(&address, &head, &body).unwrap();
    assert!(status < 300, "{answer}");
    wait("the stop", || fixture.version().is_null());
    assert_shortened(&fixture.state()["stop"]["reason"]);
}

#[test]
fn cluster_with_a_stored_long_reason_rolls_back_and_syncs() {
    let fixture = twice_synced();
    fixture.said(&["stop", "--reason", "fire"]);
    let mut state = fixture.state();
    state["stop"]["reason"] = long_reason().into();
    fixture.write("/treekeeper/state", &state.to_string());

    assert!(fixture.printed(&["status"]).len() < 5_000);
    fixture.said(&["resume"]);
    fixture.said(&["rollback", "1"]);
    assert_eq!(fixture.session().json("/a"), json!({"n": 1}));

    let mut state = fixture.state();
    state["pinned"]["reason"] = long_reason().into();
    fixture.write("/treekeeper/state", &state.to_string());
    fixture.said(&["unpin"]);
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().json("/a"), json!({"n": 3}));
}

#[test]
fn long_version_is_refused_and_a_stored_one_blocks_no_sync() {
    let fixture = twice_synced();
    let version = "v".repeat(70_000);
    fixture.said(&["stop"]);
    let refusal = fixture.refusal(&["resume", &version], 64);
    assert!(
        refusal.contains("the version is 70000 bytes; the limit is 1000"),
        "{refusal}"
    );

    fixture.write("/hosts", &json!({"version": version}).to_string());
    let third = fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    fixture.said(&["sync", "--force"]);
    assert_eq!(fixture.version(), third);
}

#[test]
fn paused_paths_cannot_fill_the_record_of_stops() {
    let fixture = twice_synced();
    let path = |name: &str| format!("/{}", name.repeat(100_000));
    for name in ["a", "b"] {
        fixture.said(&["pause", "--heal", &path(name), "--until", "1h"]);
    }
    let output = fixture
        .treekeeper
        .run(&["pause", "--heal", &path("c"), "--until", "1h"]);
    assert!(
        output
            .stderr
            .contains("the paused paths would exceed the limit of 262144 bytes")
    );
}
