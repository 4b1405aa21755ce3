//! Commit statuses, as each forge takes them.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use super::receiver::{Received, Receiver, Reply};
use crate::support::fixture::{APP_FILES, Fixture, SECRET};
use crate::support::requests::request;

const TOKEN: &str = "canary-of-a-token";

/// Returns a fixture whose commits have statuses at this forge.
fn fixture(forge: &str, server: &Receiver) -> Fixture {
    Fixture::builder().files(APP_FILES).webhook(SECRET).configuration_with(|treekeeper| {
        let token = treekeeper.file("token", TOKEN).display().to_string();
        format!(
            "cluster = 'production'\n[commit_status]\nforge = {forge:?}\nurl = {:?}\nrepository = 'acme/trees'\n\
             token = {{ file = {token:?} }}\n",
            server.url
        )
    }).build()
}

/// Returns the state and the description of a status.
fn state(request: &Received) -> (Value, Value) {
    let body = request.json();
    (body["state"].clone(), body["description"].clone())
}

#[test]
fn every_forge_gets_a_status_in_its_way() {
    let said = |forge: &str, expected: Value, path: &str, header: (&str, String)| {
        let server = Receiver::start(&[Reply::Status(201)]);
        let fixture = fixture(forge, &server);
        let (mut daemon, _) = fixture.serve(&["--poll", "1s"]);
        let request = server.wait_for(1).remove(0);
        let commit = fixture.hosts_text();
        let commit = commit.split('"').nth(3).expect("a version");
        let text = request.text.replace(commit, "COMMIT");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), expected, "{forge}");
        let line = request.line.replace(commit, "COMMIT");
        assert_eq!(line, format!("POST {path} HTTP/1.1"));
        assert_eq!(request.header(header.0), header.1);
        let said = daemon.messages_until_ended("-TERM");
        assert!(!said.contains("canary"), "{said}");
    };
    let context = "treekeeper/production";
    let of_github = json!({"state": "success", "context": context, "description": "Deployed."});
    let bearer = || ("authorization", format!("Bearer {TOKEN}"));
    said(
        "github",
        of_github.clone(),
        "/repos/acme/trees/statuses/COMMIT",
        bearer(),
    );
    let token = ("authorization", format!("token {TOKEN}"));
    said(
        "forgejo",
        of_github,
        "/api/v1/repos/acme/trees/statuses/COMMIT",
        token,
    );
    said(
        "gitlab",
        json!({"state": "success", "name": context, "description": "Deployed.", "ref": "main"}),
        "/api/v4/projects/acme%2Ftrees/statuses/COMMIT",
        ("private-token", TOKEN.to_owned()),
    );
    said(
        "bitbucket",
        json!({
            "state": "SUCCESSFUL", "key": context, "name": context, "description": "Deployed.",
            "url": "https://bitbucket.org/acme/trees/commits/COMMIT"
        }),
        "/2.0/repositories/acme/trees/commit/COMMIT/statuses/build",
        bearer(),
    );
}

#[test]
fn a_commit_is_a_success_when_hosts_have_it_and_a_failure_for_a_reason() {
    // One is refused for good, and one is taken later.
    let replies = [Reply::Status(400), Reply::Status(500), Reply::Status(201)];
    let server = Receiver::start(&replies);
    let fixture = fixture("github", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "1s", "--rescan", "1s"]);
    server.wait_for(1);
    fixture
        .session()
        .create("/hosts/one", fixture.hosts_text().as_bytes());
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    fixture.wait_for_commit(&commit);
    let pending = (json!("pending"), json!("Deployed; hosts are converging."));
    let last = |count: usize| state(&server.wait_for(count)[count - 1]);
    assert_eq!(last(3), pending);
    fixture
        .session()
        .set("/hosts/one", fixture.hosts_text().as_bytes());
    assert_eq!(last(4), (json!("success"), json!("Deployed to all hosts.")));
    fixture.repository.commit(&[("app.zk", "/app\n  n = (\n")]);
    let (state, why) = last(5);
    assert_eq!(state, "failure");
    assert!(why.as_str().is_some_and(|why| why.contains("app.zk:2")), "{why}");
}

#[test]
fn a_rate_limit_is_waited_out() {
    for head in [
        "403 x\r\nRetry-After: 2",
        "403 x\r\nx-ratelimit-remaining: 0\r\nx-ratelimit-reset: 2",
    ] {
        let server = Receiver::start(&[Reply::Full(head, "API rate limit exceeded"), Reply::Status(201)]);
        let fixture = fixture("github", &server);
        // A slow sync would report a pending status first, which the next status replaces.
        fixture.treekeeper.run(&["sync"]).expect(0);
        let began = Instant::now();
        let (_daemon, _) = fixture.serve(&["--poll", "1s"]);
        let received = server.wait_for(2);
        assert!(began.elapsed() >= Duration::from_secs(2), "{head}");
        assert_eq!(received[0].text, received[1].text);
    }
}

#[test]
fn a_refused_token_is_replaced_without_a_reload() {
    let server = Receiver::start(&[Reply::Status(401)]);
    let fixture = fixture("github", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "1s"]);
    server.wait_for(1);
    fixture.treekeeper.file("token", "renewed\n");
    let is_renewed = |request: &Received| request.header("authorization") == "Bearer renewed";
    wait("the new token", || server.received().iter().any(is_renewed));
}

#[test]
fn a_commit_that_the_forge_does_not_know_holds_up_no_other() {
    let server = Receiver::start(&[Reply::Status(404)]);
    let fixture = fixture("gitea", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "1s"]);
    server.wait_for(1);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let is_next = |request: &Received| request.line.contains(&commit);
    wait("the next status", || server.received().iter().any(is_next));
}

#[test]
fn gitlab_gets_only_the_transitions_that_it_allows() {
    let server = Receiver::start(&[Reply::Status(201)]);
    let fixture = fixture("gitlab", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "1s", "--rescan", "1s"]);
    server.wait_for(1);
    let first = fixture.hosts_text();
    fixture.session().create("/hosts/one", br#"{"version":"older"}"#);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let states = || -> Vec<Value> {
        let of_commit = server
            .received()
            .into_iter()
            .filter(|request| request.line.contains(&commit));
        of_commit.map(|request| state(&request).0).collect()
    };
    wait("the blocked commit", || states().len() == 1);
    fixture.session().set("/hosts/one", first.as_bytes());
    wait("the deployed commit", || states().len() == 2);
    fixture
        .session()
        .set("/hosts/one", fixture.hosts_text().as_bytes());
    wait("the converged commit", || states().len() == 3);
    assert_eq!(states(), ["pending", "running", "success"]);
}

#[test]
fn an_empty_token_file_is_not_taken_and_holds_up_no_other_file() {
    let server = Receiver::start(&[Reply::Status(201)]);
    let fixture = fixture("github", &server);
    let (mut daemon, address) = fixture.serve(&["--poll", "1s"]);
    server.wait_for(1);
    fixture.treekeeper.file("token", "");
    daemon.line_with("has a token that is empty");
    fixture
        .treekeeper
        .file("hook-secret", "another secret of some length");
    let head = "POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nX-Gitlab-Token: another secret of some length";
    daemon.line_with("has a token that is empty");
    assert_eq!(request(&address, head, "{}").0, 202);
    fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    assert_eq!(
        server.wait_for(2)[1].header("authorization"),
        format!("Bearer {TOKEN}")
    );
}
