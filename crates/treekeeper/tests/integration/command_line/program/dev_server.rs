//! `dev-server`: who can use it, its initial content, what it refuses.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use insta::assert_snapshot;
use memkeeper::database::{Connect, SessionId};
use memkeeper::wire::Wants;
use treekeeper_testkit::wire::{decode_connected, encode_connect};

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::treekeeper::Treekeeper;

/// Writes tree files into a directory and returns it.
fn trees(treekeeper: &Treekeeper, files: &[(&str, &str)]) -> String {
    let directory = treekeeper.home().join("trees");
    std::fs::create_dir(&directory).expect("a new directory");
    for (name, text) in files {
        std::fs::write(directory.join(name), text).expect("a new file");
    }
    directory.display().to_string()
}

/// Starts a server and returns its address.
fn serve(treekeeper: &Treekeeper, arguments: &[&str]) -> (Foreground, String) {
    let all = [&["dev-server", "--listen", "127.0.0.1:0"], arguments].concat();
    let mut server = Foreground::start(treekeeper, &all);
    let line = server.line_with("serves");
    let address = line
        .strip_prefix("memkeeper serves at ")
        .and_then(|rest| rest.strip_suffix(" (development and tests only: everything is in memory)"));
    let address = address.unwrap_or_else(|| panic!("scripts wait for another line than {line:?}"));
    (server, address.to_owned())
}

/// Runs a server that must not start, and returns its output.
fn refusal(treekeeper: &Treekeeper, arguments: &[&str], status: i32) -> String {
    let output = treekeeper
        .run(&[&["dev-server"], arguments].concat())
        .expect(status);
    assert_eq!(output.stdout, "");
    output
        .stderr
        .replace(&treekeeper.home().display().to_string(), "HOME")
}

#[test]
fn dev_server_serves_the_imported_tree_to_any_client() {
    let offline = Treekeeper::offline();
    let directory = trees(
        &offline,
        &[
            ("a.zk", "/a\n  n = 1\n  /b\n"),
            ("over.zkx", "/a\n  n = 2\n/c\n  link -> /a\n"),
            ("readme.md", "no tree file"),
        ],
    );
    let (server, address) = serve(&offline, &["--import", &directory]);

    let ours = Treekeeper::without_repository(&address);
    assert_snapshot!(ours.stdout(&["tree"]), @r"
    /a
      n = 2
      /b
    /c
      link -> /a
    ");
    let other_client = OtherClient::connect(&address);
    assert_eq!(other_client.children("/"), ["a", "c", "zookeeper"]);
    assert_eq!(other_client.text("/a"), r#"{"n":2}"#);
    ours.run(&["set", "/a", "n=3"]).expect(0);
    assert_eq!(other_client.text("/a"), r#"{"n":3}"#);

    server.signal("-TERM");
    assert_eq!(server.finish(), (0, "Imported 2 files, 3 znodes.\n".to_owned()));
}

#[test]
fn dev_server_starts_empty_and_exits_on_sigint() {
    let (server, address) = serve(&Treekeeper::offline(), &[]);
    assert_eq!(OtherClient::connect(&address).children("/"), ["zookeeper"]);
    server.signal("-INT");
    assert_eq!(server.finish(), (0, String::new()));
}

#[test]
fn restarted_dev_server_reports_old_sessions_as_expired() {
    let offline = Treekeeper::offline();
    let (server, address) = serve(&offline, &[]);
    let other_client = OtherClient::connect(&address);
    other_client.create("/a", b"");
    let connect = Connect {
        last_zxid_seen: other_client.set("/a", b"x").mzxid,
        timeout: 10_000,
        session: SessionId(other_client.session_id()),
        password: vec![0; 16],
        read_only: false,
    };
    server.signal("-TERM");
    server.finish();

    let mut next = Foreground::start(&offline, &["dev-server", "--listen", &address]);
    next.line_with("serves");
    let mut stream = TcpStream::connect(&address).expect("it accepts");
    stream
        .set_read_timeout(Some(Duration::from_secs(20)))
        .expect("a timeout");
    let greeting = encode_connect(&connect, Wants::ReadOnlyByte);
    stream.write_all(&greeting).expect("it reads");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("it answers and hangs up");
    let answer = answer.get(4..).expect("it does not hang up without a word");
    let refused = decode_connected(answer).expect("a greeting");
    assert_eq!(refused.session, SessionId::NONE);
}

#[test]
fn listening_on_a_public_address_requires_allow_remote() {
    let offline = Treekeeper::offline();
    assert_snapshot!(refusal(&offline, &["--listen", "0.0.0.0:0"], 64), @r"
    error: other machines can reach 0.0.0.0:0, and this server has no access control
    hint: listen on 127.0.0.1, or add --allow-remote on a trusted network
    ");
    let mut server = Foreground::start(
        &offline,
        &["dev-server", "--listen", "0.0.0.0:0", "--allow-remote"],
    );
    server.line_with("memkeeper serves at 0.0.0.0:");
}

#[test]
fn invalid_or_occupied_listen_address_is_reported() {
    let offline = Treekeeper::offline();
    assert_snapshot!(refusal(&offline, &["--listen", "nonsense"], 64), @r#"
    error: cannot listen on "nonsense": invalid socket address
    hint: use an address and a port, such as 127.0.0.1:2181 or [::1]:0
    "#);
    let (_server, address) = serve(&offline, &[]);
    let said = refusal(&offline, &["--listen", &address], 1);
    assert_snapshot!(said.replace(&address, "ADDRESS"), @r"
    error: cannot listen on ADDRESS: Address already in use (os error 98)
    hint: `--listen 127.0.0.1:0` picks a free port and prints it
    ");
}

#[test]
fn dev_server_does_not_start_when_the_import_fails() {
    let offline = Treekeeper::offline();
    let import = |directory: &str| refusal(&offline, &["--listen", "127.0.0.1:0", "--import", directory], 1);
    assert_snapshot!(import("nowhere"), @"error[TK1209]: cannot stat nowhere: No such file or directory (os error 2)");
    assert_snapshot!(import(&offline.home().display().to_string()), @"
    error[TK1210]: no tree files in HOME
    hint: pass a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml that mounts ordinary files
    ");
    let wrong = trees(&offline, &[("a.zk", "/a\n  n = open()\n"), ("b.zk", "/a\n")]);
    assert_snapshot!(import(&wrong), @"
    error[TK0203]: function calls are not supported
     --> HOME/trees/a.zk:2:7
      |
    2 |   n = open()
      |       ^^^^^^
      = help: use only literal values and operators

    error[TK0302]: the top-level znode /a is defined in two .zk files
     --> HOME/trees/b.zk:1:1
      |
    1 | /a
      | ^^ defined again here
     ::: HOME/trees/a.zk:1:1
      |
    1 | /a
      | -- first defined here
      = help: merge the two definitions, or rename this file to .zkx to make it an overlay

    error: found 2 errors in the files; no server was started
    ");
}

#[test]
fn sync_works_with_the_clickhouse_keeper_dialects() {
    for dialect in ["keeper", "old-keeper"] {
        let (_server, address) = serve(&Treekeeper::offline(), &["--dialect", dialect]);
        let fixture = Fixture::builder().on(&address).build();
        fixture.configure("[limits]\ntransaction_bytes = 4096\n");
        let many: String = (0..100)
            .map(|number| format!("  /n{number}\n    x = {number}\n"))
            .collect();
        fixture.commit("first", &[("a.zk", &format!("/a\n{many}"))]);
        fixture.treekeeper.run(&["sync"]).expect(0);
        assert_eq!(fixture.session().children("/a").len(), 100, "{dialect}");
        fixture.treekeeper.run(&["set", "/a/n1", "x=7"]).expect(0);
        fixture.treekeeper.run(&["diff", "--exit-code"]).expect(2);
        fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
        fixture.treekeeper.run(&["status", "--exit-code"]).expect(0);
        let judged = fixture.treekeeper.run(&["doctor"]).expect(0).stdout;
        assert!(judged.contains(" runs ClickHouse Keeper v2"), "{judged}");
        assert!(
            !judged.contains("ZooKeeper") && !judged.contains("zoo.cfg"),
            "{judged}"
        );
    }
}
