//! `serve` behind a reverse proxy: several replicas, several daemons on one host name, a sub-path, foreign credentials.

use treekeeper_testkit::waiting::wait;

use super::serve_access::serve;
use crate::support::fixture::{Fixture, RARELY};
use crate::support::requests::{exchange, request};

/// Signs in, and returns the cookie as `NAME=VALUE`.
pub fn sign_in(address: &str, path: &str, token: &str) -> String {
    let head = format!("POST {path} HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost");
    let answer = exchange(address, &head, &format!("token={token}"));
    let (_, cookie) = answer.split_once("set-cookie: ").expect("a cookie");
    cookie.split(';').next().expect("a value").to_owned()
}

pub fn ask(address: &str, line: &str, headers: &str) -> (u16, String) {
    request(
        address,
        &format!("{line} HTTP/1.1\r\nHost: localhost\r\n{headers}"),
        "",
    )
}

#[test]
fn login_and_logout_apply_to_every_replica() {
    let fixture = Fixture::for_daemon();
    let token = fixture.token("vera --role viewer");
    let ((_one, first), (_other, second)) = (serve(&fixture), serve(&fixture));
    for address in [&first, &second] {
        wait("the first look", || {
            ask(address, "GET /readyz", "Accept: */*").0 == 200
        });
    }
    let [cookie, kept] = [(); 2].map(|()| format!("Cookie: {}", sign_in(&first, "/login", &token)));
    let read = |address: &str, cookie: &str| ask(address, "GET /api/v1/status", cookie).0;
    assert_eq!(read(&second, &cookie), 200);
    let same = format!("{cookie}\r\nOrigin: http://localhost");
    assert_eq!(ask(&second, "POST /logout", &same).0, 303);
    wait("the logout", || read(&first, &cookie) == 401);
    assert_eq!(read(&first, &kept), 200);
}

#[test]
fn daemons_on_the_same_hostname_use_separate_cookies() {
    let fixtures = [Fixture::for_daemon(), Fixture::for_daemon()];
    let [(_one, first, one), (_other, second, other)] = fixtures.each_ref().map(|fixture| {
        let token = fixture.token("vera --role viewer");
        let (daemon, address) = serve(fixture);
        let cookie = sign_in(&address, "/login", &token);
        (daemon, address, cookie)
    });
    assert_ne!(one.split('=').next(), other.split('=').next());
    for address in [&first, &second] {
        assert_eq!(ask(address, "GET /", &format!("Cookie: {one}; {other}")).0, 200);
    }
    assert_eq!(ask(&second, "GET /", &format!("Cookie: {one}")).0, 303);
}

#[test]
fn proxy_credentials_do_not_interfere_with_login() {
    let fixture = Fixture::for_daemon();
    let token = fixture.token("vera --role viewer");
    let (_daemon, address) = serve(&fixture);
    let cookie = sign_in(&address, "/login", &token);
    let large = "x".repeat(12_000);
    for theirs in ["Basic YTpi", "Bearer eyJhbGciOiJSUzI1NiJ9.e30.c2ln"] {
        let headers = format!("Authorization: {theirs}\r\nCookie: proxy={large}");
        assert_eq!(ask(&address, "GET /", &headers).0, 303, "{theirs}");
        assert_eq!(
            ask(&address, "GET /", &format!("{headers}; {cookie}")).0,
            200,
            "{theirs}"
        );
    }
}

#[test]
fn links_include_the_base_path() {
    let fixture = Fixture::for_daemon();
    let (_one, configured) = fixture.serve(&["--poll", RARELY, "--base-path", "/zk/"]);
    let (_other, told) = fixture.serve(&["--poll", RARELY]);
    for (address, path, header) in [
        (&configured, "/zk/history", "Accept: */*"),
        (&configured, "/history", "Accept: */*"),
        (&told, "/history", "X-Forwarded-Prefix: /zk"),
    ] {
        let (status, page) = ask(address, &format!("GET {path}"), header);
        assert_eq!(status, 200, "{path}");
        let links = page.matches("=\"/").count();
        assert!(links > 5 && links == page.matches("=\"/zk/").count(), "{page}");
    }
    let (_, document) = ask(&configured, "GET /zk/api/v1/openapi.json", "Accept: */*");
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&document).unwrap()["servers"][0]["url"],
        "/zk"
    );
    let (_, page) = ask(&told, "GET /history", "X-Forwarded-Prefix: //example.com/\"><b>");
    assert!(!page.contains("//example.com"), "{page}");
}
