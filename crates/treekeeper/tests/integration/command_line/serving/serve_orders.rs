//! `serve`: orders over HTTP, by those who may give them, and `--server` for people without ZooKeeper.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use insta::assert_snapshot;
use serde_json::{Value, json};

use super::serve_access::serve;
use crate::command_line::program::json::check_by;
use crate::support::fixture::Fixture;
use crate::support::requests::request;
use crate::support::treekeeper::Treekeeper;

/// Returns the newest commit.
fn head(fixture: &Fixture) -> String {
    fixture.repository.git(&["rev-parse", "HEAD"]).trim().to_owned()
}

/// Sends a request with a token and returns the status and the answer.
fn send(address: &str, line: &str, token: &str, body: &str) -> (u16, String) {
    let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}");
    request(address, &head, body)
}

#[test]
fn actions_are_authorized_by_role() {
    let fixture = Fixture::for_daemon();
    let [viewer, operator, admin] =
        ["viewer", "operator", "admin"].map(|role| fixture.token(&format!("{role} --role {role}")));
    let (_daemon, address) = serve(&fixture);
    let first = head(&fixture);
    fixture.wait_for_commit(&first);
    let order = |name: &str, token: &str, body: &str| {
        let (status, answer) = send(&address, &format!("POST /api/v1/{name}"), token, body);
        let answer: Value = serde_json::from_str(&answer).expect("JSON");
        let reason = answer["reasons"][0].as_str().unwrap_or_default();
        format!("{name} {body}: {status} {reason}").trim_end().to_owned()
    };
    let said = [
        order("stop", &viewer, ""),
        order("stop", &operator, r#"["fire"]"#),
        order("stop", &operator, r#"{"reason":"fire"}"#),
        order("resume", &operator, "{}"),
        order("sync", &operator, r#"{"force":true}"#),
        order("rollback", &operator, r#"{"target":"1"}"#),
        order("resume", &admin, r#"{"version":"nonsense"}"#),
    ];
    assert_snapshot!(said.join("\n"), @r#"
    stop : 403 viewer has the role viewer, but this action requires operator
    stop ["fire"]: 400 invalid request body: invalid type: sequence, expected a map at line 1 column 0
    stop {"reason":"fire"}: 202
    resume {}: 403 operator has the role operator, but this action requires admin
    sync {"force":true}: 403 operator has the role operator, but this action requires admin
    rollback {"target":"1"}: 403 operator has the role operator, but this action requires admin
    resume {"version":"nonsense"}: 404 "nonsense" is not a commit that was deployed to this cluster
    "#);
    assert!(!fixture.hosts_text().contains(&first), "{}", fixture.hosts_text());
    let stop = fixture.session().json("/treekeeper/state")["stop"].clone();
    assert_eq!(
        (&stop["by"], &stop["reason"]),
        (&json!("operator"), &json!("fire"))
    );
    assert_eq!(order("resume", &admin, ""), "resume : 202");
    fixture.wait_for_commit(&first);
}

#[test]
fn stop_unconfirmed_by_zookeeper_reports_an_unknown_outcome() {
    let fixture = Fixture::for_daemon();
    let token = fixture.token("ada --role admin");
    // It takes connections and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let connect = silent.local_addr().expect("an address").to_string();
    let (_daemon, address) = fixture.serve(&["--tokens", "tokens", "--zookeeper", &connect]);
    let server = format!("http://{address}");
    let person = Treekeeper::offline().with_environment("TREEKEEPER_TOKEN", &token);
    assert_snapshot!(person.run(&["stop", "--server", &server]).expect(8).stderr, @"
    error[TK1101]: ZooKeeper did not confirm the action within 4 s: the action may or may not run
    hint: check the status when ZooKeeper is reachable again, and repeat the action if necessary
    ");
}

#[test]
fn every_route_matches_the_openapi_document() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    let (_daemon, address) = serve(&fixture);
    fixture.wait_for_commit(&head(&fixture));
    let (_, document) = send(&address, "GET /api/v1/openapi.json", &admin, "");
    let document: Value = serde_json::from_str(&document).expect("JSON");
    let mut seen = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().expect("paths") {
        for (method, operation) in methods.as_object().expect("methods") {
            // A stream has no end.
            if path.ends_with("/events") {
                continue;
            }
            let query = match path.rsplit('/').next() {
                Some("tree" | "znode" | "blame") => "?path=/app",
                Some("search") => "?text=n",
                _ => "",
            };
            let line = format!(
                "{} {}{query}",
                method.to_uppercase(),
                path.replace("{number}", "1")
            );
            for (token, body) in [(&admin[..], "{}"), ("nobody's", "{}"), (&admin, "[")] {
                let (status, answer) = send(&address, &line, token, body);
                let responses = &operation["responses"];
                let response = responses.get(status.to_string()).unwrap_or(&responses["default"]);
                let schema = &response["content"]["application/json"]["schema"];
                let mut schema = schema.clone();
                schema["components"] = document["components"].clone();
                check_by(&schema, &answer, &format!("{line}: {status}"));
                seen.insert(status);
            }
        }
    }
    assert!(
        seen.is_superset(&BTreeSet::from([200, 202, 400, 401])),
        "{seen:?}"
    );
}

#[test]
fn event_stream_delivers_changes_until_the_token_is_revoked() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    let (mut daemon, address) = serve(&fixture);
    fixture.wait_for_commit(&head(&fixture));
    let mut stream = TcpStream::connect(&address).expect("the server listens");
    stream
        .set_read_timeout(Some(Duration::from_secs(60)))
        .expect("a time");
    let request = format!(
        "GET /api/v1/events HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {admin}\r\nLast-Event-ID: 1\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).expect("the server reads");
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let mut next = || lines.find(|line| line.starts_with("data: "));
    assert_snapshot!(next().expect("what it has missed"), @r#"data: ["status","plan","drift","hosts","history","activity"]"#);
    assert_eq!(send(&address, "POST /api/v1/stop", &admin, "").0, 202);
    let mut news = std::iter::from_fn(&mut next);
    assert!(news.any(|data| data.contains("activity")));
    // Whoever has lost its token learns nothing more.
    fixture
        .treekeeper
        .file("tokens", format!("ben viewer {}", "0".repeat(64)));
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    news.for_each(drop);
}
