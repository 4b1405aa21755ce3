//! Two replicas behind nginx, below a path, with nginx's default settings.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use treekeeper_testkit::http::{exchange, request};
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::wait;

use crate::parts::{nginx, serve};
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

#[test]
fn login_works_on_both_replicas_and_events_are_not_buffered() {
    let repository = Repository::new();
    repository.commit(&[("app.zk", "/app\n  n = 1\n")]);
    let treekeeper = Treekeeper::new(&Server::shared().chroot(), repository.path());
    let made = treekeeper
        .run(&["token", "new", "vera", "--role", "viewer"])
        .expect(0);
    treekeeper.file("tokens", &made.stdout);
    let token = made.stderr.trim_end().rsplit(' ').next().unwrap();
    let arguments = ["--tokens", "tokens", "--base-path", "/zk"];
    let ((_one, first), (_other, second)) = (serve(&treekeeper, &arguments), serve(&treekeeper, &arguments));
    let port = free_ports(1)[0];
    let site = format!(
        "upstream replicas {{ server {first}; server {second}; }}\n\
         server {{ listen 127.0.0.1:{port}; add_header Replica $upstream_addr;\n\
           location /zk/ {{ proxy_pass http://replicas; proxy_set_header Host $http_host; }} }}"
    );
    let _nginx = nginx(treekeeper.home(), port, &site);
    let address = format!("127.0.0.1:{port}");
    let head = |line: &str, more: &str| format!("{line} HTTP/1.1\r\nHost: {address}\r\n{more}");

    let answer = exchange(&address, &head("GET /zk/", "Accept: text/html"), "").unwrap();
    assert!(answer.to_lowercase().contains("location: /zk/login"), "{answer}");
    let login = head("POST /zk/login", &format!("Origin: http://{address}"));
    let answer = exchange(&address, &login, &format!("token={token}")).unwrap();
    let (_, cookie) = answer.split_once("set-cookie: ").unwrap();
    let cookie = format!("Cookie: {}", cookie.split(';').next().unwrap());

    let pages = [(); 2].map(|()| exchange(&address, &head("GET /zk/", &cookie), "").unwrap());
    for replica in [&first, &second] {
        let page = pages
            .iter()
            .find(|page| page.contains(&format!("Replica: {replica}")))
            .unwrap();
        assert!(
            page.starts_with("HTTP/1.1 200") && page.contains("vera"),
            "{page}"
        );
        for link in page
            .split("=\"/")
            .skip(1)
            .filter(|link| link.contains(".css") || link.contains(".js"))
        {
            let line = format!("GET /{}", link.split('"').next().unwrap());
            assert_eq!(
                request(&address, &head(&line, &cookie), "").unwrap().0,
                200,
                "{line}"
            );
        }
    }

    let status = || {
        request(&address, &head("GET /zk/api/v1/status", &cookie), "")
            .unwrap()
            .1
    };
    wait("the first sync", || status().contains(r#""state": "ok""#));
    let mut stream = TcpStream::connect(&address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    write!(stream, "{}\r\n\r\n", head("GET /zk/api/v1/events", &cookie)).unwrap();
    let mut lines = BufReader::new(stream).lines().take(1000).map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("retry:")));
    treekeeper.run(&["stop", "--reason", "a test"]).expect(0);
    assert!(lines.any(|line| line.starts_with("data:") && line.contains("status")));
}
