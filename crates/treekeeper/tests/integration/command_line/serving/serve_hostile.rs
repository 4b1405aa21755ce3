//! `serve` among clients that mean it no good: whatever they send, it answers or hangs up, and goes on.

use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use insta::assert_snapshot;

use super::serve_access::serve;
use crate::support::fixture::{Fixture, RARELY};
use crate::support::requests::get;

/// Sends bytes and returns the status of the answer, or that there was none.
fn sent(address: &str, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).expect("the server listens");
    let patience = Some(Duration::from_secs(60));
    stream.set_read_timeout(patience).expect("a time");
    // It may have hung up already.
    let _ = stream.write_all(bytes);
    answer(stream)
}

/// Reads until the server hangs up, which it must.
fn answer(mut stream: TcpStream) -> String {
    let mut answer = Vec::new();
    if let Err(error) = stream.read_to_end(&mut answer) {
        let is_reset = error.kind() == std::io::ErrorKind::ConnectionReset;
        assert!(is_reset, "it neither answers nor hangs up: {error}");
    }
    let answer = String::from_utf8_lossy(&answer);
    assert!(!answer.contains("canary"), "{answer}");
    let status = answer.split(' ').nth(1).unwrap_or("hangs up");
    status.to_owned()
}

/// A request of the API with more lines in its head, and a body.
fn request(line: &str, more: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!("{line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\nConnection: close\r\n{more}\r\n{body}")
        .into_bytes()
}

#[test]
fn malformed_requests_cause_no_panic_or_leak() {
    let fixture = Fixture::for_daemon();
    let admin = format!("Authorization: Bearer {}\r\n", fixture.token("ada --role admin"));
    let (mut daemon, address) = serve(&fixture);
    let read = |path: &str, more: &str| request(&format!("GET {path}"), &format!("{admin}{more}"), "");
    let order = |path: &str, body: &str| request(&format!("POST /api/v1/{path}"), &admin, body);
    let long = "x".repeat(20_000);
    let deep = "[".repeat(100_000);
    let many = "X-Canary: canary\r\n".repeat(500);
    let cases: Vec<(&str, Vec<u8>)> = vec![
        ("nothing", Vec::new()),
        ("noise", (0..=255).cycle().take(5_000).collect()),
        ("HTTP/2", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec()),
        (
            "TLS",
            b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03canary".to_vec(),
        ),
        ("no host", b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        ("two hosts", read("/api/v1/status", "Host: evil.example\r\n")),
        (
            "another host in the line",
            read("http://evil.example/api/v1/status", ""),
        ),
        ("a long path", read(&format!("/{}", long.repeat(5)), "")),
        (
            "a long header",
            read("/api/v1/status", &format!("X-Long: {}\r\n", long.repeat(5))),
        ),
        ("many headers", read("/api/v1/status", &many)),
        ("a folded header", read("/api/v1/status", "X-A: b\r\n c\r\n")),
        ("a NUL in a header", read("/api/v1/status", "X-A: \0\r\n")),
        ("two lengths", read("/api/v1/status", "Content-Length: 7\r\n")),
        (
            "a length and chunks",
            order_with(&admin, "Transfer-Encoding: chunked\r\n", "0\r\n\r\n"),
        ),
        (
            "a token that is no text",
            request("GET /api/v1/status", "Authorization: Bearer \u{ff}canary\r\n", ""),
        ),
        (
            "a long token",
            request(
                "GET /api/v1/status",
                &format!("Authorization: Bearer {}\r\n", &long[..8_000]),
                "",
            ),
        ),
        (
            "a password",
            request(
                "GET /api/v1/status",
                "Authorization: Basic Y2FuYXJ5OmNhbmFyeQ==\r\n",
                "",
            ),
        ),
        (
            "a cookie of nobody",
            request("GET /api/v1/status", "Cookie: __Host-treekeeper=canary\r\n", ""),
        ),
        ("dots", read("/api/v1/../../etc/passwd", "")),
        ("encoded dots", read("/assets/%2e%2e/%2e%2e/etc/passwd", "")),
        ("a NUL in a path", read("/api/v1/znode?path=/%00", "")),
        ("bytes in a path", read("/api/v1/znode?path=/%ff%fe", "")),
        ("half an escape", read("/api/v1/znode?path=/%f", "")),
        ("a path with dots", read("/api/v1/znode?path=/a/../b", "")),
        (
            "a long znode",
            read(&format!("/api/v1/znode?path=/{}", &long[..10_000]), ""),
        ),
        ("two paths", read("/api/v1/znode?path=/a&path=/b", "")),
        (
            "the number of no deployment",
            read("/api/v1/history/99999999999999999999", ""),
        ),
        ("another method", request("DELETE /api/v1/status", &admin, "")),
        (
            "TRACE",
            request("TRACE /api/v1/status", &format!("{admin}X-A: canary\r\n"), ""),
        ),
        ("CONNECT", request("CONNECT localhost:1", &admin, "")),
        ("every option", request("OPTIONS *", &admin, "")),
        (
            "an upgrade",
            read("/api/v1/status", "Connection: Upgrade\r\nUpgrade: websocket\r\n"),
        ),
        ("no JSON", order("stop", "canary")),
        ("deep JSON", order("stop", &deep)),
        ("no text", order("stop", "{\"reason\":\"\\ud800\"}")),
        ("another kind", order("stop", "{\"reason\":7}")),
        (
            "more than is asked for",
            order("stop", "{\"reason\":null,\"force\":true}"),
        ),
        (
            "a time that is none",
            order(
                "pause",
                "{\"what\":\"sync\",\"until\":\"9999999-01-01T00:00:00Z\"}",
            ),
        ),
        (
            "a login with nothing",
            request("POST /login", "Origin: http://localhost\r\n", ""),
        ),
        (
            "a login with noise",
            request(
                "POST /login",
                "Origin: http://localhost\r\n",
                "token=%00%ff&&&=canary",
            ),
        ),
    ];
    let mut table = String::new();
    for (name, bytes) in cases {
        writeln!(table, "{name}: {}", sent(&address, &bytes)).expect("a String takes it");
        assert_eq!(get(&address, "/livez").0, 200, "after {name}");
    }
    assert_snapshot!(table, @"
    nothing: hangs up
    noise: 400
    HTTP/2: hangs up
    TLS: 400
    no host: 421
    two hosts: 421
    another host in the line: 421
    a long path: 431
    a long header: 431
    many headers: 431
    a folded header: 400
    a NUL in a header: 400
    two lengths: 400
    a length and chunks: 202
    a token that is no text: 401
    a long token: 401
    a password: 401
    a cookie of nobody: 401
    dots: 404
    encoded dots: 404
    a NUL in a path: 400
    bytes in a path: 400
    half an escape: 404
    a path with dots: 400
    a long znode: 404
    two paths: 400
    the number of no deployment: 400
    another method: 405
    TRACE: 405
    CONNECT: 404
    every option: 404
    an upgrade: 200
    no JSON: 400
    deep JSON: 400
    no text: 400
    another kind: 400
    more than is asked for: 400
    a time that is none: 400
    a login with nothing: 401
    a login with noise: 401
    ");
    let said = daemon.messages_until_ended("-TERM");
    assert!(!said.contains("panicked") && !said.contains("canary"), "{said}");
}

/// An order with another head than its body has.
fn order_with(admin: &str, more: &str, body: &str) -> Vec<u8> {
    request("POST /api/v1/stop", &format!("{admin}{more}"), body)
}

#[test]
fn incomplete_requests_time_out() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = serve_slowly(&fixture);
    let open = |bytes: &str| {
        let mut stream = TcpStream::connect(&address).expect("the server listens");
        stream
            .set_read_timeout(Some(Duration::from_secs(60)))
            .expect("a time");
        stream.write_all(bytes.as_bytes()).expect("the server reads");
        stream
    };
    // All wait together.
    let streams = [
        open(""),
        open("GET / HTTP/1.1\r\nHost: loc"),
        open("POST /hooks/git HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nhalf"),
        open(
            "POST /login HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nContent-Length: 10\r\n\r\nhalf",
        ),
    ];
    assert_snapshot!(streams.map(answer).join(", "), @"hangs up, hangs up, 408, 408");
}

fn serve_slowly(fixture: &Fixture) -> (crate::support::foreground::Foreground, String) {
    fixture.serve(&["--poll", RARELY])
}
