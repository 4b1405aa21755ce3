//! `serve` under a service manager: what it reports, how it reads its configuration again, and how it is replaced.

use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use treekeeper_testkit::waiting::{WAIT_MAX, wait};

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

const SERVE: [&str; 5] = ["serve", "--listen", "127.0.0.1:0", "--poll", "1h"];

/// Returns everything that was reported up to a line.
fn reported(socket: &UnixDatagram, last: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut bytes = [0; 4096];
    let began = Instant::now();
    while lines.iter().all(|line| line != last) {
        assert!(began.elapsed() < WAIT_MAX, "{lines:?}");
        let length = socket
            .recv(&mut bytes)
            .unwrap_or_else(|error| panic!("{error} after {lines:?}"));
        let text = String::from_utf8_lossy(&bytes[..length]).into_owned();
        lines.extend(text.lines().map(str::to_owned));
    }
    lines
}

#[test]
fn daemon_sends_ready_status_and_watchdog_messages_to_systemd() {
    let fixture = Fixture::new();
    let commit = fixture.commit("first", &[("a.zk", "/a\n")]);
    let path = fixture.treekeeper.home().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let config = fixture.treekeeper.file("serve.toml", "[serve]\nsync = 'auto'\n");
    let treekeeper = Treekeeper::new(fixture.connect(), fixture.repository.path())
        .with(&["--config", &config.display().to_string()])
        .with_environment("NOTIFY_SOCKET", &path.display().to_string());
    let mut daemon = Foreground::start_with_messages(&treekeeper, &SERVE);
    let state = format!("STATUS=At version {}.", &commit[..12]);
    let lines = reported(&socket, &state);
    let place = |words: &str| lines.iter().position(|line| line.starts_with(words));
    assert!(place("READY=1").unwrap() < place(&state).unwrap(), "{lines:?}");
    assert!(place("WATCHDOG=1").is_some(), "{lines:?}");

    daemon.signal("-HUP");
    let lines = reported(&socket, "READY=1");
    assert!(lines.iter().any(|line| line == "RELOADING=1"), "{lines:?}");
    daemon.line_with("Reloaded the configuration.");
    std::fs::write(&config, "[serve]\nsync = 'sometimes'\n").unwrap();
    daemon.signal("-HUP");
    daemon.line_with("sometimes");
    daemon.line_with("the previous one remains in effect");
    let commit = fixture.commit("second", &[("a.zk", "/a\n  x = 1\n")]);
    std::fs::write(&config, "[serve]\nsync = 'auto'\n").unwrap();
    daemon.signal("-HUP");
    wait("the sync", || fixture.session().text("/hosts").contains(&commit));
    daemon.signal("-TERM");
    reported(&socket, "STOPPING=1");
    assert_eq!(daemon.finish().0, 0);
}

#[test]
fn full_notify_socket_does_not_block_the_daemon() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", "/a\n")]);
    let path = fixture.treekeeper.home().join("notify");
    let _unread = UnixDatagram::bind(&path).unwrap();
    let treekeeper = fixture
        .treekeeper
        .with_environment("NOTIFY_SOCKET", &path.display().to_string());
    let mut daemon = Foreground::start_with_messages(&treekeeper, &SERVE);
    daemon.line_with("Synced to");
    // More reports than a socket holds by default, which are 10.
    for _ in 0..15 {
        daemon.signal("-HUP");
        daemon.line_with("Reloaded the configuration.");
    }
    daemon.signal("-TERM");
    assert_eq!(daemon.finish().0, 0);
}

#[test]
fn standby_takes_over_when_the_leader_is_killed() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", "/a\n")]);
    let start = |name: &str| {
        let mirror = fixture.treekeeper.home().join(name).display().to_string();
        let all = [
            &SERVE[..],
            &["--session-timeout", "2s", "--tree-directory", &mirror],
        ]
        .concat();
        Foreground::start_with_messages(&fixture.treekeeper, &all)
    };
    let mut first = start("one");
    first.line_with("Synced to");
    let mut second = start("two");
    second.line_with("Another replica is the leader");
    let commit = fixture.commit("second", &[("a.zk", "/a\n  x = 1\n")]);
    first.signal("-KILL");
    second.line_with("This replica is the leader");
    wait("the sync", || fixture.session().text("/hosts").contains(&commit));
}
