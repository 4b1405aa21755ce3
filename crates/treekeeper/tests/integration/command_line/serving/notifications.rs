//! Notifications reach people once they are news, at least once, and hold up nothing.

use std::fs;
use std::net::TcpListener;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use super::receiver::{Received, Receiver, Reply, wait_for_empty_outbox};
use super::webhooks::mac;
use crate::command_line::program::json::check;
use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::requests::get;
use crate::support::treekeeper::Treekeeper;

/// Returns a section that posts to `url`.
fn post(treekeeper: &Treekeeper, name: &str, url: &str) -> String {
    let secret = treekeeper
        .file("signing-secret", "a secret that signs requests")
        .display()
        .to_string();
    format!("[[notify]]\nname = {name:?}\nurl = \"{url}/canary\"\nsecret = {{ file = {secret:?} }}\n")
}

/// Returns the events of requests, and checks their ids. The number in an id counts the daemon's observations, of
/// which a slow sync has more.
fn events(received: &[Received]) -> Vec<String> {
    let event = |request: &Received| {
        let (number, rest) = request.header("webhook-id").split_once('-').expect("a number");
        let (event, random) = rest.rsplit_once('-').expect("a random end");
        assert_eq!(request.json()["id"], request.header("webhook-id"));
        assert_eq!(request.json()["event"], event);
        assert_eq!(random.len(), 32);
        (number.parse::<u64>().expect("a number"), event.to_owned())
    };
    let (numbers, events): (Vec<_>, _) = received.iter().map(event).unzip();
    assert!(numbers.is_sorted(), "{numbers:?}");
    events
}

fn wait_for_event(server: &Receiver, event: &str) {
    server.wait_until(event, |request| request.json()["event"] == event);
}

fn wait_for_commit(server: &Receiver, commit: &str) {
    server.wait_until(commit, |request| request.json()["commit"] == commit);
}

#[test]
fn notifications_reach_command_http_and_slack_recipients() {
    let (server, chat) = (
        Receiver::start(&[Reply::Status(204)]),
        Receiver::start(&[Reply::Status(200)]),
    );
    let fixture = Fixture::builder().files(APP_FILES).webhook(SECRET).configuration_with(|treekeeper| {
        let slack = treekeeper.file("slack", format!("{}/services/canary\n", chat.url));
        let slack = slack.display().to_string();
        let post = post(treekeeper, "server", &server.url);
        let log = treekeeper.home().join("notified").display().to_string();
        format!(
            "cluster = 'production'\n{post}[[notify]]\nslack = {{ file = {slack:?} }}\nevents = ['stopped']\n\
             [[notify]]\ncommand = ['sh', '-c', 'cat >> \"$0\"; echo >> \"$0\"', {log:?}]\n"
        )
    }).build();
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms", "--rescan", "1s"]);
    wait_for_event(&server, "synced");
    fixture
        .treekeeper
        .run(&["stop", "--reason", "a <test>"])
        .expect(0);
    wait_for_event(&server, "stopped");
    wait_for_empty_outbox(&fixture);
    let received = server.received();
    assert_eq!(events(&received), ["synced", "stopped"]);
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
    let chat = chat.received();
    assert_eq!(chat.len(), 1);
    let text = chat[0].json()["text"].as_str().unwrap_or_default().to_owned();
    assert!(
        text.starts_with("production: ALL STOP") && text.contains("a &lt;test&gt;"),
        "{text}"
    );
    let log = fixture.treekeeper.home().join("notified");
    let logged = || fs::read_to_string(&log).unwrap_or_default();
    assert_eq!(logged().lines().count(), 2);
    assert_eq!(logged().lines().next(), Some(received[0].text.as_str()));
    let delivered = "treekeeper_notifications_total{sink=\"server\",outcome=\"delivered\"} 2";
    wait("the metric", || get(&address, "/metrics").1.contains(delivered));
    let said = daemon.messages_until_ended("-TERM");
    assert!(!said.contains("canary"), "{said}");
}

#[test]
fn notification_is_retried_until_acknowledged() {
    let replies = [
        Reply::Status(404),
        Reply::Lost,
        Reply::Busy,
        Reply::Late,
        Reply::Status(200),
    ];
    let server = Receiver::start(&replies);
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| post(treekeeper, "server", &server.url))
        .build();
    let (_daemon, _) = fixture.serve(&["--poll", "400ms"]);
    wait_for_event(&server, "synced");
    wait_for_empty_outbox(&fixture);
    assert_eq!(events(&server.received()), ["synced"; 4]);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    wait_for_commit(&server, &commit);
    wait_for_empty_outbox(&fixture);
    let received = server.received();
    assert_eq!(received[0].text, received[3].text);
    assert_eq!(events(&received[4..]), ["synced"]);
    assert_eq!(received[4].json()["commit"], commit);
}

#[test]
fn failing_or_hanging_recipient_does_not_block_other_recipients() {
    let (gone, hanging, well) = (
        Receiver::start(&[Reply::Status(410)]),
        Receiver::start(&[Reply::Never]),
        Receiver::start(&[Reply::Status(200)]),
    );
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| {
            let servers = [("gone", &gone), ("hanging", &hanging), ("well", &well)];
            servers
                .map(|(name, server)| post(treekeeper, name, &server.url))
                .concat()
        })
        .build();
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms"]);
    let line = daemon.line_with("notifications to gone");
    let line = line.replace(&gone.url, "http://HOST");
    assert_snapshot!(line, @"warning: notifications to gone are disabled until the configuration is reloaded: http://HOST answered 410");
    hanging.wait_for(1);
    // Another file's change enables nobody again.
    fixture
        .treekeeper
        .file("hook-secret", "another secret of some length");
    daemon.line_with("Reloaded the changed");
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    fixture.wait_for_commit(&commit);
    wait_for_commit(&well, &commit);
    assert_eq!(events(&well.received()), ["synced"; 2]);
    assert_eq!((gone.received().len(), hanging.received().len()), (1, 1));

    let has_metric = |sample: &str| get(&address, "/metrics").1.contains(sample);
    assert!(has_metric("treekeeper_notifications_disabled{sink=\"gone\"} 1"));
    daemon.signal("-HUP");
    wait("the reload", || {
        has_metric("treekeeper_notifications_disabled{sink=\"gone\"} 0")
    });
}

#[test]
fn restarted_daemon_sends_pending_notifications() {
    let server = Receiver::start(&[Reply::Never, Reply::Status(200)]);
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| post(treekeeper, "server", &server.url))
        .build();
    let (daemon, _) = fixture.serve(&["--poll", RARELY]);
    server.wait_for(1);
    daemon.signal("-KILL");
    let (_daemon, _) = fixture.serve(&["--poll", RARELY]);
    wait_for_empty_outbox(&fixture);
    let received = server.received();
    assert_eq!(events(&received), ["synced"; 2]);
    assert_eq!(received[0].text, received[1].text);
}

#[test]
fn ids_differ_between_clusters_and_a_whsec_secret_is_decoded() {
    let server = Receiver::start(&[Reply::Status(200)]);
    let fixture = || {
        Fixture::builder()
            .files(APP_FILES)
            .webhook(SECRET)
            .configuration_with(|treekeeper| {
                let section = post(treekeeper, "server", &server.url);
                treekeeper.file("signing-secret", format!("whsec_{}\n", STANDARD.encode([7; 32])));
                section
            })
            .build()
    };
    let fixtures = [fixture(), fixture()];
    let _daemons = fixtures
        .each_ref()
        .map(|fixture| fixture.serve(&["--poll", RARELY]));
    let received = server.wait_for(2);
    let [id, time] = ["webhook-id", "webhook-timestamp"].map(|name| received[0].header(name));
    assert_ne!(id, received[1].header("webhook-id"));
    let signature = mac(&[7; 32], format!("{id}.{time}.{}", received[0].text).as_bytes());
    assert_eq!(
        received[0].header("webhook-signature"),
        format!("v1,{}", STANDARD.encode(signature))
    );
}

#[test]
fn a_redirect_is_followed_within_the_origin_only() {
    let elsewhere = Receiver::start(&[Reply::Status(200)]);
    let away = format!("307 x\r\nLocation: {}/canary", elsewhere.url).leak();
    let replies = [
        Reply::Full(away, ""),
        Reply::Full("308 x\r\nLocation: /moved", ""),
        Reply::Status(200),
    ];
    let server = Receiver::start(&replies);
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| post(treekeeper, "server", &server.url))
        .build();
    let (_daemon, _) = fixture.serve(&["--poll", RARELY]);
    let received = server.wait_for(3);
    assert_eq!(received[2].line, "POST /moved HTTP/1.1");
    assert_eq!(received[2].text, received[0].text);
    assert!(elsewhere.received().is_empty());
}

#[test]
fn proxy_is_bypassed_only_for_no_proxy_and_loopback_http() {
    let (proxy, plain) = (
        Receiver::start(&[Reply::Status(502)]),
        Receiver::start(&[Reply::Status(200)]),
    );
    let excepted = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = excepted.local_addr().unwrap().port();
    let mut fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| {
            post(treekeeper, "proxied", "https://127.0.0.1:1")
                + &post(treekeeper, "plain", &plain.url)
                + &post(treekeeper, "excepted", &format!("https://localhost:{port}"))
        })
        .build();
    for (name, value) in [
        ("HTTPS_PROXY", &*proxy.url),
        ("http_proxy", &proxy.url),
        ("NO_PROXY", "a.example,localhost"),
    ] {
        fixture.treekeeper = fixture.treekeeper.with_environment(name, value);
    }
    let (_daemon, _) = fixture.serve(&["--poll", RARELY]);
    assert_eq!(plain.wait_for(1)[0].line, "POST /canary HTTP/1.1");
    excepted.set_nonblocking(true).unwrap();
    wait("a direct connection", || excepted.accept().is_ok());
    for request in proxy.wait_for(1) {
        assert_eq!(request.line, "CONNECT 127.0.0.1:1 HTTP/1.1");
    }
}

#[test]
fn loss_of_all_data_is_notified_with_or_without_a_pause() {
    for has_hold in [false, true] {
        let server = Receiver::start(&[Reply::Status(204)]);
        let ignore = "[ownership]\nignore = ['/app/password', '/kept']\n";
        let fixture = Fixture::builder()
            .files(&[("app.zk", "/app\n"), ("treekeeper.toml", ignore)])
            .configuration_with(|treekeeper| post(treekeeper, "server", &server.url))
            .build();
        fixture.run("sync").expect(0);
        fixture.session().create("/app/password", b"example");
        fixture.session().create("/kept", b"");
        if has_hold {
            fixture.run("pause --heal /app --until 1h").expect(0);
        }
        let (mut daemon, _) = fixture.serve(&[]);
        wait_for_event(&server, "synced");
        daemon.messages_until_ended("-TERM");

        for root in ["/app", "/hosts", "/treekeeper"] {
            fixture.session().delete_tree(root);
        }
        let _daemon = fixture.serve(&[]);
        wait_for_event(&server, "restored");

        let mut events = server.received().into_iter().map(|request| request.json());
        let restored = events.find(|event| event["event"] == "restored").unwrap();
        let text = restored["text"].as_str().unwrap();
        assert_eq!(restored["paused"], has_hold, "{restored}");
        assert!(
            text.contains("its history, its backups and any hardening are gone"),
            "{text}"
        );
        assert!(text.contains("which are missing: /app/password. "), "{text}");
        if has_hold {
            assert!(!fixture.session().exists("/app"));
        } else {
            wait("the refill", || fixture.session().exists("/app"));
        }
    }
}
