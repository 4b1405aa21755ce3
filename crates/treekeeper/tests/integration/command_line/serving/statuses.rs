//! Commit statuses, as each forge takes them.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use super::receiver::{Received, Receiver, Reply, wait_for_empty_outbox};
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

/// Returns the statuses of a commit, without the one that a slow sync reports before it has written the tree.
fn statuses(server: &Receiver, commit: &str) -> Vec<Received> {
    let is_waiting = |request: &Received| {
        let (state, description) = state(request);
        (state == "pending" || state == "INPROGRESS") && description == "Waiting to be deployed."
    };
    let received = server.received().into_iter();
    received
        .filter(|request| request.line.contains(commit))
        .skip_while(is_waiting)
        .collect()
}

/// Waits until a commit has a status with this text, and no status is left to send.
fn wait_for_status(fixture: &Fixture, server: &Receiver, commit: &str, text: &str) -> Received {
    let status = server.wait_until(text, |request| {
        request.line.contains(commit) && request.text.contains(text)
    });
    wait_for_empty_outbox(fixture);
    status
}

fn head(fixture: &Fixture) -> String {
    fixture.repository.git(&["rev-parse", "main"]).trim().to_owned()
}

#[test]
fn commit_status_uses_the_api_format_of_each_forge() {
    let said = |forge: &str, expected: Value, path: &str, header: (&str, String)| {
        let server = Receiver::start(&[Reply::Status(201)]);
        let fixture = fixture(forge, &server);
        let (mut daemon, _) = fixture.serve(&["--poll", "400ms"]);
        let commit = &head(&fixture);
        let request = wait_for_status(&fixture, &server, commit, "Deployed.");
        let text = request.text.replace(commit, "COMMIT");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), expected, "{forge}");
        let line = request.line.replace(commit, "COMMIT");
        assert_eq!(line, format!("POST {path} HTTP/1.1"));
        assert_eq!(request.header(header.0), header.1);
        let said = daemon.messages_until_ended("-TERM");
        assert!(!said.contains("canary"), "{said}");
        assert_eq!(statuses(&server, commit).len(), 1, "{forge}");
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
fn commit_status_reports_success_after_convergence_and_failure_with_a_reason() {
    let server = Receiver::start(&[Reply::Status(201)]);
    let fixture = fixture("github", &server);
    let (mut daemon, _) = fixture.serve(&["--poll", "400ms", "--rescan", "1s"]);
    wait_for_status(&fixture, &server, &head(&fixture), "Deployed.");
    fixture
        .session()
        .create("/hosts/one", fixture.hosts_text().as_bytes());
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    fixture.wait_for_commit(&commit);
    wait_for_status(&fixture, &server, &commit, "hosts are converging");
    fixture
        .session()
        .set("/hosts/one", fixture.hosts_text().as_bytes());
    wait_for_status(&fixture, &server, &commit, "all hosts");
    let broken = fixture.repository.commit(&[("app.zk", "/app\n  n = (\n")]);
    let failure = wait_for_status(&fixture, &server, &broken, "app.zk:2");
    daemon.messages_until_ended("-TERM");

    let states = |commit| statuses(&server, commit).iter().map(state).collect::<Vec<_>>();
    assert_eq!(
        states(&commit),
        [
            (json!("pending"), json!("Deployed; hosts are converging.")),
            (json!("success"), json!("Deployed to all hosts."))
        ]
    );
    assert_eq!(states(&broken), [(json!("failure"), state(&failure).1)]);
}

#[test]
fn commit_status_is_retried_only_after_a_transient_failure() {
    for (status, attempts) in [(400, 1), (500, 2)] {
        let server = Receiver::start(&[Reply::Status(status), Reply::Status(201)]);
        let fixture = fixture("github", &server);
        // Without a sync to wait for, the first status is the final one.
        fixture.treekeeper.run(&["sync"]).expect(0);
        let (_daemon, _) = fixture.serve(&["--poll", "400ms"]);
        wait_for_status(&fixture, &server, &head(&fixture), "Deployed.");

        let states: Vec<_> = server.received().iter().map(state).collect();
        assert_eq!(states, vec![(json!("success"), json!("Deployed.")); attempts]);
    }
}

#[test]
fn rate_limited_status_is_retried_after_the_requested_delay() {
    for head in [
        "403 x\r\nRetry-After: 2",
        "403 x\r\nx-ratelimit-remaining: 0\r\nx-ratelimit-reset: 2",
    ] {
        let server = Receiver::start(&[Reply::Full(head, "API rate limit exceeded"), Reply::Status(201)]);
        let fixture = fixture("github", &server);
        // A slow sync would report a pending status first, which the next status replaces.
        fixture.treekeeper.run(&["sync"]).expect(0);
        let began = Instant::now();
        let (_daemon, _) = fixture.serve(&["--poll", "400ms"]);
        let received = server.wait_for(2);
        assert!(began.elapsed() >= Duration::from_secs(2), "{head}");
        assert_eq!(received[0].text, received[1].text);
    }
}

#[test]
fn renewed_forge_token_is_used_without_a_reload() {
    let server = Receiver::start(&[Reply::Status(401)]);
    let fixture = fixture("github", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "400ms"]);
    server.wait_for(1);
    fixture.treekeeper.file("token", "renewed\n");
    let is_renewed = |request: &Received| request.header("authorization") == "Bearer renewed";
    wait("the new token", || server.received().iter().any(is_renewed));
}

#[test]
fn commit_unknown_to_the_forge_does_not_block_later_statuses() {
    let server = Receiver::start(&[Reply::Status(404)]);
    let fixture = fixture("gitea", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "400ms"]);
    server.wait_for(1);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let is_next = |request: &Received| request.line.contains(&commit);
    wait("the next status", || server.received().iter().any(is_next));
}

#[test]
fn gitlab_receives_only_valid_state_transitions() {
    let server = Receiver::start(&[Reply::Status(201)]);
    let fixture = fixture("gitlab", &server);
    let (_daemon, _) = fixture.serve(&["--poll", "400ms", "--rescan", "1s"]);
    wait_for_status(&fixture, &server, &head(&fixture), "Deployed.");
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
    wait_for_status(&fixture, &server, &commit, "Waiting");
    fixture.session().set("/hosts/one", first.as_bytes());
    wait_for_status(&fixture, &server, &commit, "hosts are converging");
    fixture
        .session()
        .set("/hosts/one", fixture.hosts_text().as_bytes());
    wait_for_status(&fixture, &server, &commit, "all hosts");
    assert_eq!(states(), ["pending", "running", "success"]);
}

#[test]
fn empty_token_file_is_ignored_while_other_secrets_reload() {
    let server = Receiver::start(&[Reply::Status(201)]);
    let fixture = fixture("github", &server);
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms"]);
    server.wait_for(1);
    fixture.treekeeper.file("token", "");
    daemon.line_with("has a token that is empty");
    fixture
        .treekeeper
        .file("hook-secret", "another secret of some length");
    let head = "POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nX-Gitlab-Token: another secret of some length";
    daemon.line_with("has a token that is empty");
    assert_eq!(request(&address, head, "{}").0, 202);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    assert_eq!(
        wait_for_status(&fixture, &server, &commit, "Deployed.").header("authorization"),
        format!("Bearer {TOKEN}")
    );
}
