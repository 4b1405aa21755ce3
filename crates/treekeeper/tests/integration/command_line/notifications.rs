//! Notifications reach people once they are news, at least once, and hold up nothing.

use std::fs;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use super::json::check;
use super::receiver::{Received, Receiver, Reply};
use super::serve::{Desk, RARELY, SECRET, get};
use super::webhooks::mac;
use crate::support::treekeeper::Treekeeper;

/// Returns a section that posts to `url`.
fn post(treekeeper: &Treekeeper, name: &str, url: &str) -> String {
    let secret = treekeeper
        .file("signing-secret", "a secret that signs requests")
        .display()
        .to_string();
    format!("[[notify]]\nname = {name:?}\nurl = \"{url}/canary\"\nsecret = {{ file = {secret:?} }}\n")
}

/// Returns the events of requests.
fn events(received: &[Received]) -> Vec<String> {
    let event = |request: &Received| request.json()["id"].as_str().unwrap_or_default().to_owned();
    received.iter().map(event).collect()
}

#[test]
fn a_command_a_server_and_a_chat_are_notified() {
    let (server, chat) = (
        Receiver::start(&[Reply::Status(204)]),
        Receiver::start(&[Reply::Status(200)]),
    );
    let desk = Desk::configured(SECRET, |treekeeper| {
        let slack = treekeeper.file("slack", format!("{}/services/canary\n", chat.url));
        let slack = slack.display().to_string();
        let post = post(treekeeper, "server", &server.url);
        let log = treekeeper.home().join("notified").display().to_string();
        format!(
            "cluster = 'production'\n{post}[[notify]]\nslack = {{ file = {slack:?} }}\nevents = ['stopped']\n\
             [[notify]]\ncommand = ['sh', '-c', 'cat >> \"$0\"; echo >> \"$0\"', {log:?}]\n"
        )
    });
    let (mut daemon, address) = desk.serve(&["--poll", "1s", "--rescan", "1s"]);
    server.wait_for(1);
    desk.treekeeper.run(&["stop", "--reason", "a <test>"]).expect(0);
    let received = server.wait_for(2);
    assert_eq!(events(&received), ["1-synced", "2-stopped"]);
    for request in &received {
        check("notification", &request.text, "a request");
        let signed = format!(
            "{}.{}.{}",
            request.header("webhook-id"),
            request.header("webhook-timestamp"),
            request.text
        );
        let signature = STANDARD.encode(mac(b"a secret that signs requests", signed.as_bytes()));
        assert_eq!(request.header("webhook-signature"), format!("v1,{signature}"));
    }
    assert_eq!(received[0].json()["cluster"], "production");
    let chat = chat.wait_for(1);
    assert_eq!(chat.len(), 1);
    let text = chat[0].json()["text"].as_str().unwrap_or_default().to_owned();
    assert!(
        text.starts_with("production: ALL STOP") && text.contains("a &lt;test&gt;"),
        "{text}"
    );
    let log = desk.treekeeper.home().join("notified");
    let logged = || fs::read_to_string(&log).unwrap_or_default();
    wait("the command", || logged().lines().count() == 2);
    assert_eq!(logged().lines().next(), Some(received[0].text.as_str()));
    let delivered = "treekeeper_notifications_total{sink=\"server\",outcome=\"delivered\"} 2";
    wait("the metric", || get(&address, "/metrics").1.contains(delivered));
    let said = daemon.messages_until_ended("-TERM");
    assert!(!said.contains("canary"), "{said}");
}

#[test]
fn a_notification_is_sent_until_it_is_answered() {
    let replies = [
        Reply::Status(500),
        Reply::Lost,
        Reply::Busy,
        Reply::Late,
        Reply::Status(200),
    ];
    let server = Receiver::start(&replies);
    let desk = Desk::configured(SECRET, |treekeeper| post(treekeeper, "server", &server.url));
    let (_daemon, _) = desk.serve(&["--poll", "1s"]);
    assert_eq!(events(&server.wait_for(4)), ["1-synced"; 4]);
    let commit = desk.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    let received = server.wait_for(5);
    assert_eq!(received[4].json()["id"], "2-synced");
    assert_eq!(received[4].json()["commit"], commit);
}

#[test]
fn who_refuses_or_hangs_holds_up_nobody() {
    let (gone, hanging, well) = (
        Receiver::start(&[Reply::Status(404)]),
        Receiver::start(&[Reply::Never]),
        Receiver::start(&[Reply::Status(200)]),
    );
    let desk = Desk::configured(SECRET, |treekeeper| {
        let servers = [("gone", &gone), ("hanging", &hanging), ("well", &well)];
        servers
            .map(|(name, server)| post(treekeeper, name, &server.url))
            .concat()
    });
    let (mut daemon, _) = desk.serve(&["--poll", "1s"]);
    let line = daemon.line_with("gone is notified");
    let line = line.replace(&gone.url, "http://HOST");
    assert_snapshot!(line, @"warning: gone is notified of nothing more until the configuration is read again: http://HOST answered 404");
    hanging.wait_for(1);
    let commit = desk.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    desk.wait_for(&commit);
    assert_eq!(events(&well.wait_for(2)), ["1-synced", "2-synced"]);
    assert_eq!((gone.received().len(), hanging.received().len()), (1, 1));
}

#[test]
fn who_comes_next_sends_what_waits() {
    let server = Receiver::start(&[Reply::Never, Reply::Status(200)]);
    let desk = Desk::configured(SECRET, |treekeeper| post(treekeeper, "server", &server.url));
    let (daemon, _) = desk.serve(&["--poll", RARELY]);
    server.wait_for(1);
    daemon.signal("-KILL");
    let (_daemon, _) = desk.serve(&["--poll", RARELY]);
    assert_eq!(events(&server.wait_for(2)), ["1-synced"; 2]);
    wait("an empty outbox", || {
        desk.session
            .text("/treekeeper/outbox")
            .contains("\"messages\":[]")
    });
}
