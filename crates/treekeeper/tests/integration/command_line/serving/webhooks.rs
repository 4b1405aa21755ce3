//! Webhooks as forges send them: signed each in its way, about this branch or another.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, Mac};
use sha2::Sha256;
use treekeeper_testkit::waiting::wait;

use super::receiver::{Receiver, Reply};
use crate::support::documents::{blocks, root};
use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::requests::{get, request, state};

const GITHUB: &str = include_str!("../../../../../treekeeper-daemon/src/server/hook/payloads/github.json");
const GITLAB: &str = include_str!("../../../../../treekeeper-daemon/src/server/hook/payloads/gitlab.json");
const GITEA: &str = include_str!("../../../../../treekeeper-daemon/src/server/hook/payloads/gitea.json");
const FORGEJO: &str = include_str!("../../../../../treekeeper-daemon/src/server/hook/payloads/forgejo.json");
const BITBUCKET: &str =
    include_str!("../../../../../treekeeper-daemon/src/server/hook/payloads/bitbucket-cloud.json");
const BITBUCKET_SERVER: &str =
    include_str!("../../../../../treekeeper-daemon/src/server/hook/payloads/bitbucket-server.json");

pub fn mac(key: &[u8], text: &[u8]) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("any key will do");
    mac.update(text);
    mac.finalize().into_bytes().to_vec()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn signed(body: &str) -> String {
    hex(&mac(SECRET.as_bytes(), body.as_bytes()))
}

/// Sends a webhook and returns the status and the words of the answer.
fn deliver(address: &str, headers: &[String], body: &str) -> (u16, String) {
    let head = format!(
        "POST /hooks/git HTTP/1.1\r\nHost: localhost\r\n{}",
        headers.join("\r\n")
    );
    request(address, &head, body)
}

/// Returns how many webhooks a forge has sent that had this verdict.
fn counted(address: &str, forge: &str, verdict: &str) -> String {
    let metrics = get(address, "/metrics").1;
    let sample = format!("treekeeper_webhook_total{{forge=\"{forge}\",verdict=\"{verdict}\"}} ");
    let count = metrics.lines().find_map(|line| line.strip_prefix(&sample));
    count.unwrap_or("0").to_owned()
}

#[test]
fn webhooks_from_every_forge_are_accepted_and_counted() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY, "--branch", "main"]);
    let header = |name: &str, value: &str| format!("{name}: {value}");
    let event = |header: &str, event: &str, id: &str, name: &str| {
        vec![format!("{header}: {event}"), format!("{id}: {name}-1")]
    };
    let of = |forge: &str, mut headers: Vec<String>, signature: String, body: &str| {
        headers.push(signature);
        let looking = (202, "looking\n".to_owned());
        assert_eq!(deliver(&address, &headers, body), looking, "{forge}");
        let repeated = (202, "duplicate delivery\n".to_owned());
        assert_eq!(deliver(&address, &headers, body), repeated, "{forge}");
        assert_eq!(counted(&address, forge, "repeated"), "1");
        assert_eq!(deliver(&address, &headers, &format!("{body} ")).0, 401, "{forge}");
        assert_eq!(counted(&address, forge, "refused"), "1");
    };
    let github = event("X-GitHub-Event", "push", "X-GitHub-Delivery", "github");
    let value = format!("sha256={}", signed(GITHUB));
    of("github", github, header("X-Hub-Signature-256", &value), GITHUB);
    let gitea = event("X-Gitea-Event", "push", "X-Gitea-Delivery", "gitea");
    of("gitea", gitea, header("X-Gitea-Signature", &signed(GITEA)), GITEA);
    let forgejo = event("X-Forgejo-Event", "push", "X-Forgejo-Delivery", "forgejo");
    let value = signed(FORGEJO);
    of("forgejo", forgejo, header("X-Forgejo-Signature", &value), FORGEJO);
    let bitbucket = event("X-Event-Key", "repo:push", "X-Request-UUID", "cloud");
    let value = format!("sha256={}", signed(BITBUCKET));
    of(
        "bitbucket",
        bitbucket,
        header("X-Hub-Signature", &value),
        BITBUCKET,
    );
    let mut server = event("X-Event-Key", "repo:refs_changed", "X-Request-Id", "server");
    let value = format!("sha256={}", signed(BITBUCKET_SERVER));
    server.push(header("X-Hub-Signature", &value));
    assert_eq!(deliver(&address, &server, BITBUCKET_SERVER).0, 202);
    let mut gitlab = event("X-Gitlab-Event", "Push Hook", "Idempotency-Key", "gitlab");
    gitlab.push(header("X-Gitlab-Token", SECRET));
    assert_eq!(deliver(&address, &gitlab, GITLAB).0, 202);
    assert_eq!(counted(&address, "gitlab", "accepted"), "1");
}

#[test]
fn gitlab_signature_with_a_stale_timestamp_is_rejected() {
    let key = [7; 32];
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(&format!("whsec_{}\n", STANDARD.encode(key)))
        .build();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY]);
    let now = std::time::UNIX_EPOCH
        .elapsed()
        .expect("a time after 1970")
        .as_secs();
    let sent = |time: u64| {
        let signature = mac(&key, format!("a.{time}.{GITLAB}").as_bytes());
        let headers = [
            "webhook-id: a".to_owned(),
            format!("webhook-timestamp: {time}"),
            format!("webhook-signature: v1,{}", STANDARD.encode(signature)),
        ];
        deliver(&address, &headers, GITLAB).0
    };
    assert_eq!(sent(now - 3600), 401);
    assert_eq!(sent(now), 202);
}

#[test]
fn push_to_another_branch_does_not_trigger_a_fetch() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--rescan", RARELY, "--branch", "main"]);
    let looks = |count: usize| {
        let metrics = get(&address, "/metrics").1;
        metrics.contains(&format!(
            "\ntreekeeper_reconcile_total{{outcome=\"succeeded\"}} {count}\n"
        ))
    };
    wait("the first look", || state(&address)["state"] == "ok" && looks(1));
    let token = [format!("X-Gitlab-Token: {SECRET}")];
    let other = GITLAB.replace("refs/heads/main", "refs/heads/next");
    let answer = (202, "ignored: another branch\n".to_owned());
    assert_eq!(deliver(&address, &token, &other), answer);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    assert_eq!(deliver(&address, &token, GITLAB).0, 202);
    fixture.wait_for_commit(&commit);
    wait("the second look", || looks(2));
}

#[test]
fn webhook_matches_a_branch_configured_as_a_full_ref() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY, "--branch", "refs/heads/main"]);
    let token = [format!("X-Gitlab-Token: {SECRET}")];
    assert_eq!(deliver(&address, &token, GITLAB), (202, "looking\n".to_owned()));
}

#[test]
fn signature_check_covers_an_entire_25_mb_payload() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY]);
    let body = format!(
        r#"{{"ref":"refs/heads/main","commits":"{}"}}"#,
        "x".repeat(25_000_000)
    );
    let signature = [format!("X-Hub-Signature-256: sha256={}", signed(&body))];
    assert_eq!(
        deliver(&address, &signature, &body),
        (202, "looking\n".to_owned())
    );
    assert_eq!(deliver(&address, &signature, &(body + " ")).0, 401);
}

#[test]
fn each_webhook_rejection_cause_is_logged_once() {
    let fixture = Fixture::for_daemon();
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY]);
    for header in [
        "X-Gitlab-Token: wrong",
        "X-Gitlab-Token: wrong",
        "X-GitHub-Event: push",
    ] {
        assert_eq!(deliver(&address, &[header.to_owned()], "{}").0, 401);
    }
    let said = daemon.messages_until_ended("-TERM");
    let causes: Vec<&str> = said
        .lines()
        .filter_map(|line| Some(line.split_once("ejected a webhook: ")?.1))
        .collect();
    assert_eq!(
        causes,
        [
            "the signature does not match the secret in [webhook]",
            "the request has no signature; configure the secret from [webhook] in the forge"
        ]
    );
}

#[test]
fn guide_shows_the_log_lines_of_a_webhook_and_the_slack_message() {
    let page = std::fs::read_to_string(root().join("docs/deploy/notifications.md")).expect("the page exists");
    let fixture = Fixture::synced(APP_FILES);
    let slack = Receiver::start(&[Reply::Status(200)]);
    let url = fixture.treekeeper.file("slack", &slack.url);
    let secret = fixture.treekeeper.file("secret", SECRET);
    let notify = blocks("toml", &page)[1].replace("/etc/treekeeper/slack", &url.display().to_string());
    fixture.configure(&format!(
        "serve.hosts = ['tk.example.com']\nwebhook.secret.file = {secret:?}\n{notify}"
    ));
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY]);
    slack.wait_until("the first sync", |request| request.text.contains("Deployed"));

    std::fs::write(fixture.repository.path().join("app.zk"), "/app\n  n = 4\n")
        .expect("the file can be written");
    let commit = fixture.commit_work_tree("Four threads");
    let post = |host: &str, signature: &str| {
        let head =
            format!("POST /hooks/git HTTP/1.1\r\nHost: {host}\r\nX-Hub-Signature-256: sha256={signature}");
        request(&address, &head, "{}").0
    };
    assert_eq!(post("tk.example.com:7070", &signed("[]")), 401);
    assert_eq!(post("git.example.com:7070", &signed("{}")), 421);
    assert_eq!(post("tk.example.com:7070", &signed("{}")), 202);
    slack.wait_until("the second sync", |request| request.text.contains("Four threads"));

    let message = slack.received().last().expect("a message").json()["text"].clone();
    let seen = daemon.messages_until_ended("-TERM") + message.as_str().expect("a text");
    // The first block is the forge's form.
    for line in blocks("text", &page)[1..].concat().lines() {
        assert!(
            seen.contains(&line.replace("40fe527c3781", &commit[..12])),
            "{line}\n{seen}"
        );
    }
}

#[test]
fn new_webhook_secret_takes_effect_without_a_reload() {
    let fixture = Fixture::for_daemon();
    let (mut daemon, address) = fixture.serve(&["--poll", RARELY]);
    fixture
        .treekeeper
        .file("hook-secret", "another secret of some length");
    daemon.line_with("Reloaded the changed");
    let sent = |secret: &str| deliver(&address, &[format!("X-Gitlab-Token: {secret}")], "{}").0;
    assert_eq!((sent(SECRET), sent("another secret of some length")), (401, 202));
}
