//! `serve` with tokens: who may do what, how a browser shows a token, and what becomes of those who have none.

use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::TcpStream;

use insta::assert_snapshot;
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{Fixture, RARELY};
use crate::support::foreground::Foreground;
use crate::support::requests::{exchange, get, request};

/// Starts a daemon that knows the tokens of the file.
pub fn serve(fixture: &Fixture) -> (Foreground, String) {
    fixture.serve(&["--poll", RARELY, "--tokens", "tokens"])
}

/// Sends a request with one more header, and returns the status.
fn status(address: &str, line: &str, header: &str) -> u16 {
    request(
        address,
        &format!("{line} HTTP/1.1\r\nHost: localhost{header}"),
        "",
    )
    .0
}

fn bearer(token: &str) -> String {
    format!("\r\nAuthorization: Bearer {token}")
}

#[test]
fn unauthenticated_requests_reach_only_public_routes() {
    let fixture = Fixture::for_daemon();
    let viewer = bearer(&fixture.token("vera --role viewer"));
    let (_daemon, address) = serve(&fixture);
    wait("the first look", || status(&address, "GET /readyz", "") == 200);
    let mut table = String::new();
    for line in [
        "GET /livez",
        "GET /metrics",
        "GET /api/v1/status",
        "GET /api/v1/nothing",
        "POST /api/v1/status",
        "GET /",
        "GET /login",
        "POST /hooks/git",
    ] {
        let unknown = status(&address, line, "");
        let known = status(&address, line, &viewer);
        writeln!(table, "{line}: {unknown}, viewer {known}").expect("a String takes it");
    }
    assert_snapshot!(table, @"
    GET /livez: 200, viewer 200
    GET /metrics: 401, viewer 200
    GET /api/v1/status: 401, viewer 200
    GET /api/v1/nothing: 401, viewer 404
    POST /api/v1/status: 401, viewer 405
    GET /: 303, viewer 200
    GET /login: 200, viewer 200
    POST /hooks/git: 401, viewer 401
    ");
    let (_, body) = get(&address, "/api/v1/status");
    assert_snapshot!(body, @r#"
    {
      "codes": [],
      "hints": [
        "send a token as `Authorization: Bearer TOKEN`; the daemon's administrator can create a token with `token new`"
      ],
      "notes": [],
      "outcome": "refused",
      "reasons": [
        "a token is required"
      ],
      "schema": 3,
      "warnings": []
    }
    "#);
}

#[test]
fn repeated_failed_logins_are_rate_limited() {
    let fixture = Fixture::for_daemon();
    let viewer = bearer(&fixture.token("vera --role viewer"));
    let (_daemon, address) = serve(&fixture);
    let login = |_| status(&address, "POST /login", "\r\nOrigin: http://localhost");
    let wrong: Vec<u16> = (0..12).map(login).collect();
    assert_eq!(wrong[..10], [401; 10]);
    assert_eq!(wrong[11], 429);
    // Programs share the address of their proxy with whoever tries.
    let read = |header: &str| status(&address, "GET /api/v1/status", header);
    assert_eq!((read(&bearer("tk_wrong")), read(&viewer)), (401, 200));
}

#[test]
fn sighup_reloads_the_token_file() {
    let fixture = Fixture::for_daemon();
    let first = bearer(&fixture.token("vera --role viewer"));
    let (mut daemon, address) = serve(&fixture);
    let read = |header: &str| status(&address, "GET /api/v1/status", header);
    fixture.treekeeper.file("tokens", "nonsense");
    daemon.signal("-HUP");
    assert_snapshot!(daemon.line_with("remains in effect"), @"The new configuration is invalid; the previous one remains in effect.");
    assert_eq!(read(&first), 200);
    fixture.treekeeper.file("tokens", "");
    let second = bearer(&fixture.token("ben --role viewer"));
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    assert_eq!((read(&first), read(&second)), (401, 200));
}

#[test]
fn login_exchanges_a_token_for_a_session_cookie() {
    let fixture = Fixture::for_daemon();
    let token = fixture.token("vera --role viewer");
    let (daemon, address) = serve(&fixture);
    let login = |token: &str, from: &str| {
        let head = format!("POST /login HTTP/1.1\r\nHost: localhost\r\nSec-Fetch-Site: {from}");
        exchange(&address, &head, &format!("token={token}"))
    };
    assert!(login("tk_wrong", "same-origin").starts_with("HTTP/1.1 401"));
    assert!(login(&token, "cross-site").starts_with("HTTP/1.1 403"));
    let answer = login(&token, "same-origin");
    let cookie = answer
        .lines()
        .find_map(|line| line.strip_prefix("set-cookie: "))
        .expect("a cookie");
    let (session, rest) = cookie.split_once(';').expect("its attributes");
    assert_snapshot!(rest, @" Path=/; Max-Age=43200; Secure; HttpOnly; SameSite=Strict");
    assert!(!answer.contains(&token), "{answer}");

    let cookie = format!("\r\nCookie: {session}");
    let (code, page) = request(
        &address,
        &format!("GET / HTTP/1.1\r\nHost: localhost{cookie}"),
        "",
    );
    assert!(code == 200 && page.contains("vera"), "{page}");
    assert_eq!(status(&address, "GET /api/v1/status", &cookie), 200);
    assert_eq!(status(&address, "POST /logout", &cookie), 403);
    let same = format!("{cookie}\r\nOrigin: http://localhost");
    assert_eq!(status(&address, "POST /logout", &same), 303);
    assert_eq!(status(&address, "GET /api/v1/status", &cookie), 401);
    daemon.signal("-TERM");
    assert_eq!(daemon.finish().0, 0);
}

#[test]
fn revoking_a_token_ends_its_browser_session() {
    let fixture = Fixture::for_daemon();
    let token = fixture.token("vera --role viewer");
    let (mut daemon, address) = serve(&fixture);
    let head = "POST /login HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost";
    let answer = exchange(&address, head, &format!("token={token}"));
    let (_, cookie) = answer.split_once("set-cookie: ").expect("a cookie");
    let cookie = format!("\r\nCookie: {}", cookie.split(';').next().expect("a value"));
    assert_eq!(status(&address, "GET /", &cookie), 200);
    fixture
        .treekeeper
        .file("tokens", format!("ben viewer {}", "0".repeat(64)));
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    assert_eq!(status(&address, "GET /", &cookie), 303);
}

#[test]
fn requests_from_a_single_peer_are_rate_limited() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", RARELY]);
    let mut stream = TcpStream::connect(&address).expect("the server listens");
    let request = "GET /api/v1/status HTTP/1.1\r\nHost: localhost\r\n";
    let asked = format!("{request}\r\n").repeat(1_000) + request + "Connection: close\r\n\r\n";
    let mut sending = stream.try_clone().expect("a socket can be shared");
    let sender = std::thread::spawn(move || {
        // The server may have closed it.
        let _ = sending.write_all(asked.as_bytes());
    });
    let mut answers = Vec::new();
    stream.read_to_end(&mut answers).expect("answers");
    sender.join().expect("it sends");
    let answers = String::from_utf8_lossy(&answers);
    assert!(
        answers.contains("HTTP/1.1 200") && answers.contains("HTTP/1.1 429"),
        "{answers}"
    );
}

/// Only another address needs a restart; whatever else changes counts at once.
#[test]
fn reload_applies_every_setting_except_the_listen_address() {
    let fixture = Fixture::for_daemon();
    let heard = fixture.treekeeper.home().join("heard");
    let configure = |serve: &str| {
        let text = format!(
            "[[notify]]\nname = 'file'\ncommand = ['tee', '-a', {:?}]\n[serve]\ntokens = 'tokens'\n{serve}\n",
            heard.display().to_string()
        );
        fixture.treekeeper.file("treekeeper.toml", text);
    };
    fixture.token("ada --role admin");
    fixture.treekeeper.file(
        "treekeeper.toml",
        "[serve]\nlisten = '127.0.0.1:0'\ntokens = 'tokens'\n",
    );
    let mut daemon = Foreground::start_with_messages(&fixture.treekeeper, &["serve"]);
    let line = daemon.line_with("treekeeper serves http://");
    let address = line.rsplit('/').next().expect("an address");
    let answers = || {
        [("tk.example.com", "/login"), ("localhost", "/metrics")].map(|(name, path)| {
            let head = format!("GET {path} HTTP/1.1\r\nHost: {name}");
            request(address, &head, "").0
        })
    };
    assert_eq!(answers(), [421, 401]);

    configure("listen = '127.0.0.1:1'\nmetrics = 'open'");
    daemon.signal("-HUP");
    assert_snapshot!(daemon.line_with("requires a restart"), @"error[TK1110]: changing the listen address to 127.0.0.1:1 requires a restart");
    daemon.line_with("remains in effect");
    assert_eq!(answers(), [421, 401]);

    configure("listen = '127.0.0.1:0'\nmetrics = 'open'\nhosts = ['tk.example.com']");
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    assert_eq!(answers(), [200, 200]);
    let commit = fixture.repository.commit(&[("app.zk", "/app\n  n = 7\n")]);
    daemon.signal("-HUP");
    fixture.wait_for_commit(&commit);
    wait("the notification", || text_of(&heard).contains(&commit));
}
